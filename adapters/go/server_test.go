//go:build wavetank

package wavetank

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"wavetank/internal/pipe"
)

// A puppet does what its commands say.
type puppet struct{ *Server }

func (p puppet) Status() Status { return Status{Role: Follower} }

func (p puppet) Serve(_ ID, request *Message) *Message {
	p.SetTerm(request.Term, 0)
	p.Sync()
	return &Message{Type: "Reply", Term: p.Term()}
}

func (p puppet) Propose(command string) error {
	switch command {
	case "refuse":
		return errors.New("no, 0xc000123")
	case "call":
		_, err := p.Call(2, &Message{Type: "Ping"}, time.Second)
		return err
	case "put":
		p.Put("new", []byte("a"))
		p.Put("old", nil)
	case "undo":
		p.SetTerm(9, 0)
		p.SetTerm(1, 0)
	default:
		p.ReplaceLog(0, Entry{Term: 1, Command: "aa"}, Entry{Term: 1, Command: command})
	}
	return nil
}

func (p puppet) Transfer(ID) error {
	time.Sleep(time.Second)
	return nil
}

// answersOf returns the answers of one server to its start and to further inputs.
func answersOf(t *testing.T, p Program, start string, inputs []string) []string {
	t.Helper()
	var questions, answers strings.Builder
	for _, in := range append([]string{start}, inputs...) {
		questions.WriteString(`{"server":4,` + in + "}\n")
	}
	if err := p.serve(pipe.New(strings.NewReader(questions.String()), &answers)); err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(answers.String()), "\n")
}

func TestAnswers(t *testing.T) {
	const start = `"start":{"id":1,"seed":1,"term":1,"log":[{"term":1,"command":"aa"}],"store":{"old":"YQ=="}}`
	const request = `"receive":{"from":2,"message":{"type":"Ping","term":2,"call":5}}`
	tests := []struct {
		name   string
		inputs []string
		want   string // in the last answer only
	}{
		{"a start declares", nil, `"own_snapshots":true`},
		{"only new entries are written", []string{`"propose":"bb"`}, `"log":{"after":1,"entries":[{"term":1,"command":"bb"}]}`},
		{"the store shows changed keys", []string{`"propose":"put"`}, `"store":{"new":"YQ==","old":null}`},
		{"a change that is undone is a write", []string{`"propose":"undo"`}, `"log":{"after":1,"entries":[]}`},
		{"a refusal has no address", []string{`"propose":"refuse"`}, `"refuse":"no, 0x…"`},
		{"a call asks for its timeout", []string{`"propose":"call"`}, `"ticks":10}`},
		{"a refusal may come later", []string{`"propose":"call"`, `"ticks":9`, `"ticks":1`}, `"refused":[{"command":"call","reason":"`},
		{"a sync waits for its own write", []string{`"propose":"bb"`, request, `"durable":2`, `"durable":2`}, `"answers":5`},
		{"what a Raft lacks is refused", []string{`"campaign":true`}, `no method Campaign()`},
	}
	for _, test := range tests {
		p := Program{Start: func(s *Server) (Raft, error) { return puppet{s}, nil }}
		for i, line := range answersOf(t, p, start, test.inputs) {
			if strings.Contains(line, test.want) != (i == len(test.inputs)) {
				t.Errorf("%s: answer %d is %s", test.name, i, line)
			}
		}
	}
}

func TestARequestThatHasReturnedIsNotPending(t *testing.T) {
	p := Program{Start: func(s *Server) (Raft, error) { return puppet{s}, nil }}
	answers := answersOf(t, p, `"start":{"id":1}`, []string{`"transfer":2`, `"ticks":9`, `"ticks":1`})
	for i, want := range []bool{false, true, true, false} {
		if strings.Contains(answers[i], `"pending"`) != want {
			t.Errorf("answer %d is %s", i, answers[i])
		}
	}
}

// A dialogue gives one turn to each read, and notes what happens: 0 for a read, and the number of
// lines for a write.
type dialogue struct {
	turns []string
	noted []int
}

func (d *dialogue) Read(buffer []byte) (int, error) {
	d.noted = append(d.noted, 0)
	if len(d.turns) == 0 {
		return 0, io.EOF
	}
	turn := d.turns[0]
	d.turns = d.turns[1:]
	return copy(buffer, turn+"\n"), nil
}

func (d *dialogue) Write(lines []byte) (int, error) {
	d.noted = append(d.noted, strings.Count(string(lines), "\n"))
	return len(lines), nil
}

func TestLinesThatComeTogetherAreAnsweredTogether(t *testing.T) {
	d := &dialogue{turns: []string{
		`{"server":1,"start":{"id":1}}`,
		`{"server":1,"ticks":1}` + "\n" + `{"server":1,"propose":"aa"}`,
		`{"server":1,"stop":true}`,
	}}
	p := Program{Start: func(s *Server) (Raft, error) { return puppet{s}, nil }}
	if err := p.serve(pipe.New(d, d)); err != nil {
		t.Fatal(err)
	}
	if want := []int{0, 1, 0, 2, 0, 0}; !slices.Equal(d.noted, want) {
		t.Errorf("got the reads and writes %v, want %v", d.noted, want)
	}
}

// A racer sends messages from many goroutines, in the order in which they run.
type racer struct{ puppet }

func (r racer) Propose(string) error {
	for to := range ID(8) {
		go r.Send(to+2, &Message{Type: "Ping"})
	}
	return nil
}

// A scenario has no step for a refused order, and lets time pass in other pieces than its run did.
func TestTheOrderOfGoroutinesDependsOnlyOnTimeAndArrivals(t *testing.T) {
	race := func(before ...string) string {
		p := Program{Start: func(s *Server) (Raft, error) { return racer{puppet{s}}, nil }}
		answers := answersOf(t, p, `"start":{"id":1,"seed":1}`, append(before, `"propose":"aa"`))
		return answers[len(answers)-1]
	}
	plain := race(`"ticks":3`)
	if other := race(`"ticks":1`, `"campaign":true`, `"ticks":2`); other != plain {
		t.Errorf("after a refused order: %s\nwithout it: %s", other, plain)
	}
	if later := race(`"ticks":4`); later == plain {
		t.Errorf("the order is the same at another time: %s", later)
	}
}
