package wavetank

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"wavetank/internal/preempt"
)

var sampleEnvelopes = []envelope{
	{},
	{Message: Message{Type: "Ping", Term: 1<<64 - 1, Data: []byte{255}}, Call: 1<<32 - 1},
	{Message: Message{Type: "Pong", Note: 7}},
	{Message{"All", 1, 2, 3, map[string]any{`"},\`: []any{"]", struct{}{}}}, []byte("data")}, 4, 5},
}

var sampleEntries = []Entry{{1, "aa", &Change{Steps: []Step{{Remove, 2}}}}, {Term: 2}}

func TestWriterAgreesWithJSON(t *testing.T) {
	full := answer{
		Role: PreCandidate, Term: 1, Vote: 2, Leader: 3, Commit: 4, Ticks: 5,
		Log: &newEntries{After: 1, Entries: sampleEntries},
		Store: map[string][]byte{
			"a/1": {1}, "b": nil, "c": {},
			"<": {2}, ">": {3}, "&": {4}, `\`: {5}, `"`: {6}, "\t": {7}, "\u2028": {8},
		},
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
	// A field that is added later must get into the samples, and so into the writer.
	message := full.Send[3].Message
	for _, sample := range []any{full, *full.Log, sampleEntries[0], full.Send[1], message, message.Message} {
		v := reflect.ValueOf(sample)
		for i := range v.NumField() {
			if v.Field(i).IsZero() {
				t.Errorf("the sample of %s lacks %s", v.Type(), v.Type().Field(i).Name)
			}
		}
	}
	for _, a := range []answer{{Role: Leader}, {Log: &newEntries{Entries: []Entry{}}}, full} {
		var w writer
		w.answer(&a)
		if want, _ := json.Marshal(a); string(w.line) != string(want) || w.err != nil {
			t.Errorf("got %s and error %v, want %s", w.line, w.err, want)
		}
	}
}

func TestReaderAgreesWithJSON(t *testing.T) {
	const message = `{"server":7,"receive":{"from":2,"message":%s}}`
	isCommon := map[string]bool{
		`{"server":7,"ticks":12}`:                       true,
		`{"server":7,"durable":0}`:                      true,
		`{"server":7,"propose":"9f"}`:                   true,
		`{"server":7,"propose":"\""}`:                   false,
		`{"server":7,"stop":true}`:                      false,
		`{"ticks":12, "server":7}`:                      false,
		fmt.Sprintf(message, `{"term":1,"type":"A"}`):   false,
		fmt.Sprintf(message, `{"type":"\t","term":1}`):  false,
		fmt.Sprintf(message, `{"type":"A","other":{}}`): false,
	}
	for _, e := range sampleEnvelopes {
		data, _ := json.Marshal(e)
		isCommon[fmt.Sprintf(message, data)] = true
	}
	// One input takes all lines, and must keep nothing of the line before.
	var got input
	for line, common := range isCommon {
		var want input
		if err := json.Unmarshal([]byte(line), &want); err != nil {
			t.Fatal(err)
		}
		if err := got.read([]byte(line)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v and error %v", line, got, err)
		}
		if ok := new(input).readCommon([]byte(line)); ok != common {
			t.Errorf("%s: read without encoding/json: %v", line, ok)
		}
		for length := range len(line) {
			if err := new(input).read([]byte(line[:length])); err == nil {
				t.Errorf("%s was read", line[:length])
			}
		}
	}
}
