package fastjson

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"
)

// A sample has each form, and each kind of type that is left to encoding/json.
type sample struct {
	Server uint64
	Small  int32   `json:"small,omitempty"`
	Count  uint32  `json:"count,omitempty"`
	Ticks  int     `json:"ticks"`
	Stop   bool    `json:"stop,omitempty"`
	Text   string  `json:"text,omitempty"`
	Data   []byte  `json:"data"`
	Index  *uint64 `json:"index,omitempty"`
	Parts  []part  `json:"parts,omitempty"`
	Lists  [][]int `json:"lists"`
	Part   part    `json:"part,omitempty"`
	embedded
	*Optional

	Tiny    int8              `json:"tiny,omitempty"`
	Ratio   float64           `json:"ratio,omitempty"`
	Note    any               `json:"note,omitempty"`
	Store   map[string][]byte `json:"store,omitempty"`
	Raw     json.RawMessage   `json:"raw,omitempty"`
	Number  json.Number       `json:"number,omitempty"`
	Time    *time.Time        `json:"time,omitempty"`
	Pair    [2]uint64         `json:"pair"`
	Shout   shout             `json:"shout"`
	Next    *sample           `json:"next,omitempty"`
	Quoted  quoted            `json:"quoted"`
	Twins   twins             `json:"twins"`
	Ignored int               `json:"-"`
	private int
}

type part struct {
	Term    uint64 `json:"term,omitempty"`
	Command string `json:"command,omitempty"`
}

type embedded struct {
	Call uint32 `json:"call,omitempty"`
	Text int    `json:"text"` // hidden by the outer field
}

type Optional struct {
	Voters []uint64 `json:"voters"`
}

type quoted struct {
	Number int `json:"number,string"`
}

type twins struct{ Id, ID int }

// A shout has methods that only its pointer has.
type shout string

func (s *shout) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(*s))), nil }

func (s *shout) UnmarshalText(text []byte) error {
	*s = shout(text) + "!"
	return nil
}

// texts has inputs, and whether they are read without leaving the whole to encoding/json.
var texts = []struct {
	text    string
	isQuick bool
}{
	{`{}`, true},
	{`null`, true},
	{`{"server":18446744073709551615,"ticks":0,"stop":true,"index":0}`, true},
	{`{"SERVER":7,"stop":false,"small":2147483647,"count":4294967295,"call":5}`, true},
	{`{"text":"9f 02","data":"YQ==","parts":[{"term":1,"command":null},{}],"lists":[[],null,[1,2]]}`, true},
	{`{"data":"","index":null,"parts":[],"part":null}`, true},
	{`{"index":1,"index":null,"part":{"term":1},"part":{"command":"a"}}`, true},
	{`{"other":{"\"},\\":["]",{},[],-1.5e+3,true,null,"…",18446744073709551616]},"ticks":1}`, true},
	{`{"tiny":-3,"ratio":0.5,"note":{"a":[1]},"store":{"a":"YQ==","b":null},"raw":[1],"number":1e9}`, true},
	{`{"time":"2020-01-02T03:04:05Z","pair":[1],"shout":"hey","next":{"ticks":-1}}`, true},
	{`{"quoted":{"number":"5"},"twins":{"ID":1,"id":2},"Ignored":1,"-":2,"private":3,"":4}`, true},

	{` { "server" : 7 } `, false},
	{`{"t\u0069cks":1}`, false},
	{`{"ſtop":true}`, false},
	{`{"text":"<\"\n…\ud800\u2028"}`, false},
	{"{\"text\":\"\xff\"}", false},
	{`{"data":"\/w=="}`, false},
	{`{"data":[1,2]}`, false},
	{`{"ticks":-1,"small":-2147483648}`, false},
	{`{"voters":[1]}`, false},
	{`{"parts":[{"term":1}],"parts":[{"command":"a"}]}`, false},
	{`{"other":` + strings.Repeat("[", maxDepth+1) + strings.Repeat("]", maxDepth+1) + `}`, false},

	{`{"server":18446744073709551616}`, false},
	{`{"count":4294967296}`, false},
	{`{"small":2147483648}`, false},
	{`{"server":01}`, false},
	{`{"server":1.0}`, false},
	{`{"server":"1"}`, false},
	{`{"other":01}`, false},
	{`{"other":"\x"}`, false},
	{`{"other":[1,]}`, false},
	{`{"ticks":1,}`, false},
	{`{"ticks":1}}`, false},
	{`{"data":"YQ"}`, false},
	{"{\"data\":\"YQ\r==\"}", false},
}

// checkReading compares the two ways to read a text, and to write what was read.
func checkReading(t *testing.T, c *Codec, text string) {
	t.Helper()
	var want sample
	wantErr := json.Unmarshal([]byte(text), &want)
	// Nothing may remain of the line before, and nothing may refer to the buffer.
	got := sample{Server: 1, Data: []byte{1}, Optional: &Optional{}}
	buffer := []byte(text)
	err := c.Unmarshal(buffer, &got)
	clear(buffer)
	if !reflect.DeepEqual(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Errorf("%s: got %+v and error %v, want %+v and error %v", text, got, err, want, wantErr)
	}
	checkWriting(t, c, &want)
}

func checkWriting(t *testing.T, c *Codec, value any) {
	t.Helper()
	want, wantErr := json.Marshal(value)
	got, err := c.Append([]byte("before"), value)
	if string(got) != "before"+string(want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Errorf("got %s and error %v, want %s and error %v", got, err, want, wantErr)
	}
}

func TestReadingAgreesWithJSON(t *testing.T) {
	var c Codec
	for _, test := range texts {
		for length := range len(test.text) + 1 {
			checkReading(t, &c, test.text[:length])
		}
		if isQuick := c.decode([]byte(test.text), reflect.ValueOf(&sample{}).Elem()); isQuick != test.isQuick {
			t.Errorf("%s: read quickly: %v, want %v", test.text, isQuick, test.isQuick)
		}
	}
}

func TestWritingAgreesWithJSON(t *testing.T) {
	type level byte
	type namedPointer *shout
	cycle := &sample{}
	cycle.Next = cycle
	var c Codec
	for _, value := range []any{
		nil,
		(*sample)(nil),
		sample{Shout: "not addressable"},
		&sample{Shout: "addressable", Optional: &Optional{}, Data: []byte{}, Parts: []part{}},
		&sample{Store: map[string][]byte{}, Note: (*part)(nil), Ratio: math.Copysign(0, -1)},
		&sample{Ratio: math.NaN()},
		&sample{Raw: json.RawMessage("{")},
		cycle,
		&struct{}{},
		&struct{ Empty []struct{} }{make([]struct{}, 2)},
		&struct{ time.Time }{},
		&struct{ Levels []level }{[]level{1}},
		&struct{ Pointer namedPointer }{new(shout)},
		&struct{ level }{1},
		&struct {
			part `json:"named"`
		}{},
		&struct {
			Zero part `json:",omitzero"`
			Dash int  `json:"-,"`
		}{},
		&struct {
			Function func() `json:",omitempty"`
		}{},
	} {
		checkWriting(t, &c, value)
	}
}

func TestUsualValuesAreWrittenWithoutAllocations(t *testing.T) {
	var c Codec
	usual := &struct {
		Parts []part
		Data  []byte
		Note  any            `json:",omitempty"`
		Store map[string]int `json:",omitempty"`
		*Optional
	}{Parts: []part{{1, "aa"}}, Data: []byte{1}, Optional: &Optional{Voters: []uint64{1, 2}}}
	buffer := make([]byte, 0, 1000)
	if count := testing.AllocsPerRun(10, func() { _, _ = c.Append(buffer, usual) }); count != 0 {
		t.Errorf("got %v allocations", count)
	}
}

func FuzzReading(f *testing.F) {
	for _, test := range texts {
		f.Add(test.text)
	}
	var c Codec
	f.Fuzz(func(t *testing.T, text string) { checkReading(t, &c, text) })
}

func FuzzWriting(f *testing.F) {
	f.Add("plain", []byte{255}, int64(math.MinInt64), true)
	f.Add("<\"\\\n\x7f\xff…", []byte{}, int64(1<<32), false)
	var c Codec
	f.Fuzz(func(t *testing.T, text string, data []byte, number int64, stop bool) {
		checkWriting(t, &c, &sample{
			Server: uint64(number),
			Small:  int32(number),
			Count:  uint32(number),
			Ticks:  int(number),
			Stop:   stop,
			Text:   text,
			Data:   data,
			Parts:  []part{{uint64(number), text}},
		})
	})
}
