package wavetank

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
)

var sampleEnvelopes = []envelope{
	{},
	{Message: Message{Type: "Ping", Term: 1<<64 - 1, Data: []byte{255}}, Call: 1<<32 - 1},
	{Message: Message{Type: "Pong", Note: 7}},
	{Message{"All", 1, 2, 3, map[string]any{`"},\`: []any{"]", struct{}{}}}, []byte("data")}, 4, 5},
}

func TestAMessageArrivesWithoutItsNote(t *testing.T) {
	for _, want := range sampleEnvelopes {
		message, _ := json.Marshal(want)
		line := fmt.Appendf(nil, `{"server":7,"receive":{"from":2,"message":%s}}`, message)
		var in input
		err := json.Unmarshal(line, &in)
		want.Note = nil
		if err != nil || !reflect.DeepEqual(in.Receive.Message.envelope, want) {
			t.Errorf("%s: got %+v and error %v", line, in.Receive, err)
		}
	}
}
