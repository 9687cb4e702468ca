// Package lines connects a Raft library without goroutines or I/O to wavetank. It is the input loop
// for the JSON line protocol of docs/protocol.md, and needs only `go build`. See docs/go.md for a
// guide, and examples/etcd-raft for a whole adapter.
//
// A loop around a json.Decoder and a json.Encoder exchanges the same bytes, but its runs take
// longer, since it writes each answer separately and involves Go's scheduler in each read.
package lines

import (
	"io"
	"os"
	"runtime"
	"runtime/debug"

	"wavetank/internal/pipe"
)

// gcPercent lets the heap grow to 16 MiB. An adapter keeps little, so with the default of 4 MiB it
// would collect very often.
const gcPercent = 400

// Serve calls handle for each line of standard input, and writes the result to standard output. A
// nil result writes nothing, which is the answer to a stop. Serve returns nil when the input ends.
//
// Inputs and answers are the caller's own types, with the rules of encoding/json. The next line
// overwrites the Input, but nothing that its fields refer to. An answer is encoded before the next
// call, so handle may return the same pointer each time.
//
// Serve takes over the process. It limits Go to one processor, and collects garbage less often unless
// GOGC is set. Other goroutines may not run while it waits for input.
func Serve[Input, Answer any](handle func(*Input) *Answer) error {
	runtime.GOMAXPROCS(1)
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	return serve(pipe.Standard(), handle)
}

func serve[Input, Answer any](conn *pipe.Conn, handle func(*Input) *Answer) error {
	// After a panic, wavetank blames the first input that has no answer.
	defer conn.Flush()
	var in Input
	for {
		if err := conn.Read(&in); err == io.EOF {
			return conn.Flush()
		} else if err != nil {
			return err
		}
		if answer := handle(&in); answer != nil {
			if err := conn.Write(answer); err != nil {
				return err
			}
		}
	}
}
