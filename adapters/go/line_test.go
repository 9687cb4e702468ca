package wavetank

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"wavetank/internal/fastjson"
	"wavetank/internal/preempt"
)

var sampleEnvelopes = []envelope{
	{},
	{Message: Message{Type: "Ping", Term: 1<<64 - 1, Data: []byte{255}}, Call: 1<<32 - 1},
	{Message: Message{Type: "Pong", Note: 7}},
	{Message{"All", 1, 2, 3, map[string]any{`"},\`: []any{"]", struct{}{}}}, []byte("data")}, 4, 5},
}

func TestAnswersAreWrittenAsByJSON(t *testing.T) {
	entries := []Entry{{1, "aa", &Change{Steps: []Step{{Remove, 2}}}}, {Term: 2}}
	full := answer{
		Role: PreCandidate, Term: 1, Vote: 2, Leader: 3, Commit: 4, Ticks: 5,
		Log:      &newEntries{After: 1, Entries: entries},
		Store:    map[string][]byte{"a/1": {1}, "b": nil, "c": {}, "<": {2}},
		Reads:    []read{{Read: 1}},
		Refuse:   "<\"no\">\n…",
		Pending:  true,
		Refused:  []string{"aa"},
		Reached:  []string{"here"},
		Threads:  []preempt.Thread{{}},
		Progress: []Progress{{To: 2, Match: 5, Next: 6}},
		News:     preempt.News{Places: []string{"f#1"}, Preempted: []preempt.Preempted{{Place: "f#1", Before: "it"}}},
	}
	for i, e := range sampleEnvelopes {
		full.Send = append(full.Send, send{To: ID(i), Early: i == 1, Message: e})
	}
	var codec fastjson.Codec
	for _, line := range []any{&answer{Role: Leader}, &full, new(Program).declare(&full, &start{})} {
		got, err := codec.Append(nil, line)
		if want, _ := json.Marshal(line); string(got) != string(want) || err != nil {
			t.Errorf("got %s and error %v, want %s", got, err, want)
		}
	}
}

func TestAMessageArrivesWithoutItsNote(t *testing.T) {
	var codec fastjson.Codec
	for _, want := range sampleEnvelopes {
		message, _ := json.Marshal(want)
		line := fmt.Appendf(nil, `{"server":7,"receive":{"from":2,"message":%s}}`, message)
		var in input
		err := codec.Unmarshal(line, &in)
		want.Note = nil
		if err != nil || !reflect.DeepEqual(in.Receive.Message.envelope, want) {
			t.Errorf("%s: got %+v and error %v", line, in.Receive, err)
		}
	}
}
