package lab

import (
	"reflect"
	"strings"
	"testing"
)

type testEntry struct {
	Term    int
	Command any
}

// appendOf returns a request with the entries between two positions.
func appendOf(first, last uint64) reflect.Value {
	var args struct{ Entries []testEntry }
	for position := first; position <= last; position++ {
		args.Entries = append(args.Entries, testEntry{1, label(position, "x")})
	}
	return reflect.ValueOf(args)
}

// trialWith returns a trial that has seen this reply to entries 3 to 5.
func trialWith(reply any, commitOffset int64) *trial {
	tr := &trial{exchanges: []exchange{{appendOf(3, trialCommands), reflect.ValueOf(reply)}}}
	tr.commitOffset = commitOffset
	tr.log.value = reflect.ValueOf([]testEntry{})
	tr.entry, _ = entriesIn(tr.log.value)
	tr.recogniseReply(trialCommands)
	return tr
}

func TestTheDescriptionSaysWhatRepliesAcknowledge(t *testing.T) {
	type reply struct {
		Success     bool
		XLen, Match int
	}
	type tagged struct {
		Upto int `wavetank:"match"`
	}
	tests := []struct {
		reply        any
		commitOffset int64
		want         string
	}{
		{reply{true, 6, 5}, 0, "or fewer if Match is lower."},
		{reply{true, 6, 0}, 0, "all entries in the request. If it has a match index"},
		{tagged{5}, 0, "Upto alone determines what a reply to AppendEntries acknowledges.\n"},
		{tagged{4}, -1, "Set it to -1 when rejecting"},
	}
	for _, test := range tests {
		if got := trialWith(test.reply, test.commitOffset).String(); !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %q, want %q", test.reply, got, test.want)
		}
	}
}

func TestAcknowledged(t *testing.T) {
	type figure2 struct {
		Success          bool
		CommitIndex, Len int
	}
	type indexed struct {
		Success bool
		Index   int
	}
	type hinted struct {
		Success      bool
		XLen, Backup int
	}
	type named struct {
		Success   bool
		LastMatch int
	}
	type flagless struct{ Index int }
	type taggedMatch struct {
		Index int `wavetank:"match"`
	}
	type taggedNext struct {
		Success bool
		Index   int `wavetank:"next"`
	}
	type taggedSuccess struct {
		Fits bool `wavetank:"success"`
		OK   bool
	}
	type lowerCase struct{ success bool }
	tests := []struct {
		name         string
		commitOffset int64
		inTrial      any // the reply to entries 3 to 5
		reply        any // to entries 7 to 9
		isHeld       bool
		want         uint64
	}{
		{"a success", 0, figure2{true, 2, 3}, figure2{true, 6, 7}, true, 9},
		{"a success without the entries", 0, figure2{true, 2, 3}, figure2{true, 6, 7}, false, 9},
		{"a refusal", 0, indexed{true, 5}, indexed{false, 9}, true, 0},
		{"a lower match index", 0, indexed{true, 5}, indexed{true, 8}, true, 8},
		{"a higher one, which may be unused", 0, indexed{true, 5}, indexed{true, 12}, true, 9},
		{"a next index", 0, indexed{true, 6}, indexed{true, 8}, true, 7},
		{"a log from index 0", -1, indexed{true, 4}, indexed{true, 7}, true, 8},
		{"hints in every reply", 0, hinted{true, 6, 5}, hinted{true, 2, 1}, false, 9},
		{"a named match index", 0, named{true, 5}, named{true, 8}, true, 8},
		{"no flag", 0, flagless{5}, flagless{9}, true, 9},
		{"no flag, and a hint", 0, flagless{5}, flagless{9}, false, 0},
		{"a tagged match index", 0, taggedMatch{}, taggedMatch{12}, false, 12},
		{"a tagged refusal", 0, taggedMatch{}, taggedMatch{0}, false, 0},
		{"a tagged refusal in a log from index 0", -1, taggedMatch{}, taggedMatch{-1}, false, 0},
		{"a tagged match index of 0 in such a log", -1, taggedMatch{}, taggedMatch{0}, true, 1},
		{"a tagged next index", -1, taggedNext{}, taggedNext{true, 8}, true, 8},
		{"a tagged flag", 0, taggedSuccess{}, taggedSuccess{true, false}, true, 9},
		{"a flag that is not sent", 0, lowerCase{true}, lowerCase{true}, true, 0},
	}
	for _, test := range tests {
		tr := trialWith(test.inTrial, test.commitOffset)
		holds := func(uint64) bool { return test.isHeld }
		got := tr.acknowledged(sentFields(appendOf(7, 9)), sentFields(reflect.ValueOf(test.reply)), holds)
		if got != test.want {
			t.Errorf("%s: got %d, want %d", test.name, got, test.want)
		}
	}
}
