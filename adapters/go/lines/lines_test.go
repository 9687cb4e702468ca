package lines

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"os/exec"
	"strings"
	"testing"
)

type input struct {
	Propose string
	Stop    bool
}

type answer struct {
	Command string  `json:"command"`
	Ratio   float64 `json:"ratio,omitempty"`
}

// echo answers with the command, unless that asks for something else.
func echo(in *input) *answer {
	switch {
	case in.Stop:
		return nil
	case in.Propose == "panic":
		panic("as requested")
	case in.Propose == "nan":
		return &answer{Ratio: math.NaN()}
	}
	return &answer{Command: in.Propose}
}

// programVariable makes the test binary a program, so that the tests use real standard streams.
const programVariable = "WAVETANK_LINES_TEST"

func TestMain(m *testing.M) {
	if os.Getenv(programVariable) == "" {
		os.Exit(m.Run())
	}
	if err := Serve(echo); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func TestServe(t *testing.T) {
	propose := func(command string) string { return `{"server":1,"propose":"` + command + "\"}\n" }
	echoed := func(command string) string { return `{"command":"` + command + "\"}\n" }
	long := strings.Repeat("a", 1<<20)
	tests := []struct {
		name    string
		inputs  string
		answers string
		stderr  string // a part of it; empty if the program succeeds
	}{
		{"no input", "", "", ""},
		{"a stop has no answer", "{\"stop\":true}\n" + propose("a"), echoed("a"), ""},
		{"nothing remains of a line", propose("a") + "{}\n", echoed("a") + echoed(""), ""},
		{"any JSON is read", `{ "propose": "\u0061" }`, echoed("a"), ""},
		{"a line may exceed the pipe", propose(long) + propose("a"), echoed(long) + echoed("a"), ""},
		{"a panic keeps the earlier answers", propose("a") + propose("panic"), echoed("a"), "panic: as requested"},
		{"an answer must be JSON", propose("a") + propose("nan"), echoed("a"), "cannot encode an answer"},
		{"an input must be JSON", "help\n", "", "meant to be started by wavetank"},
	}
	for _, test := range tests {
		var stderr bytes.Buffer
		program := exec.Command(os.Args[0])
		program.Env = append(os.Environ(), programVariable+"=1")
		program.Stdin = strings.NewReader(test.inputs)
		program.Stderr = &stderr
		answers, err := program.Output()
		if string(answers) != test.answers {
			t.Errorf("%s: got %.100q, want %.100q", test.name, answers, test.answers)
		}
		if (err == nil) != (test.stderr == "") || !strings.Contains(stderr.String(), test.stderr) {
			t.Errorf("%s: got the error %v and %q", test.name, err, &stderr)
		}
	}
}
