package labgob

import (
	"bytes"
	"slices"
	"strconv"
	"testing"

	"wavetank/lab/internal/warning"
)

type term struct{ n int }

func (t *term) GobEncode() ([]byte, error) { return []byte(strconv.Itoa(t.n)), nil }

func (t *term) GobDecode(data []byte) (err error) {
	t.n, err = strconv.Atoi(string(data))
	return err
}

func TestTypeThatEncodesItself(t *testing.T) {
	var stream bytes.Buffer
	if err := NewEncoder(&stream).Encode(&term{7}); err != nil {
		t.Fatal(err)
	}
	var got term
	if err := NewDecoder(&stream).Decode(&got); err != nil || got.n != 7 {
		t.Errorf("got %v and error %v", got, err)
	}
}

func TestWarnings(t *testing.T) {
	type entry struct{ Term, index int }
	type args struct{ Entries map[int][]*entry }
	type reply struct {
		Term  int
		Inner struct{ Hint int }
	}
	lowerCase := "labgob error: lower-case field index of entry in RPC or persist/snapshot will break your Raft"
	nonDefault := func(name string) string {
		return "labgob warning: Decoding into a non-default variable/field " + name + " may not work"
	}
	votedFor := -1
	tests := []struct {
		name       string
		from, into any
		want       []string
	}{
		{"a lower-case field", args{}, &args{}, []string{lowerCase}},
		{"the same type again", args{}, &args{}, []string{lowerCase}},
		{"a new reply", reply{}, &reply{}, nil},
		{"a reused reply", reply{}, &reply{Term: 1}, []string{nonDefault("Term")}},
		{"a field that is too deep", reply{}, &reply{Inner: struct{ Hint int }{1}}, nil},
		{"a variable", 0, &votedFor, []string{nonDefault("int")}},
	}
	for _, test := range tests {
		warning.Take()
		var stream bytes.Buffer
		if NewEncoder(&stream).Encode(test.from) != nil || NewDecoder(&stream).Decode(test.into) != nil {
			t.Errorf("%s: gob has failed", test.name)
		}
		if got := warning.Take(); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q", test.name, got)
		}
	}
}
