// Package pipe is a program's end of the JSON line protocol: it reads inputs and writes answers.
// Packages wavetank and lines share it.
//
// A switch between wavetank and the program costs more than most inputs. So a [Conn] keeps its
// answers until it has to wait for input, and then writes them together.
package pipe

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"reflect"
)

// bufferBytes is what a pipe usually holds.
const bufferBytes = 64 << 10

// A Conn exchanges lines with wavetank.
type Conn struct {
	inputs  *bufio.Scanner
	unsent  *bufio.Writer
	answers *json.Encoder // writes to unsent
}

// Standard returns the connection on the standard streams. The program must have only one processor
// (see [runtime.GOMAXPROCS]), and its other goroutines do not run while it waits for wavetank.
func Standard() *Conn {
	// The overlay turns os.Stdout into standard error, so that a library may print.
	return New(direct(os.Stdin.Fd(), os.Stdin), direct(1, os.NewFile(1, "answers")))
}

// New returns a connection on these streams.
func New(inputs io.Reader, answers io.Writer) *Conn {
	c := &Conn{unsent: bufio.NewWriterSize(answers, bufferBytes)}
	c.answers = json.NewEncoder(c.unsent)
	c.inputs = bufio.NewScanner(flushingReader{inputs, c})
	// A start contains a whole log, so no line is too long.
	c.inputs.Buffer(make([]byte, bufferBytes), math.MaxInt)
	return c
}

// Read replaces the value behind the pointer by the next input. After the last, it returns [io.EOF].
func (c *Conn) Read(input any) error {
	if !c.inputs.Scan() {
		if err := c.inputs.Err(); err != nil {
			return err
		}
		return io.EOF
	}
	// Unmarshal would keep the fields that the line lacks, and overwrite what the others refer to.
	reflect.ValueOf(input).Elem().SetZero()
	if err := json.Unmarshal(c.inputs.Bytes(), input); err != nil {
		return fmt.Errorf("this program is meant to be started by wavetank: try `wavetank exam %s` (%w)", os.Args[0], err)
	}
	return nil
}

// Write adds an answer to those that are not sent yet.
func (c *Conn) Write(answer any) error {
	if err := c.answers.Encode(answer); err != nil {
		return fmt.Errorf("cannot encode an answer as JSON, or write it: %w", err)
	}
	return nil
}

// Flush sends the answers so far.
func (c *Conn) Flush() error {
	if err := c.unsent.Flush(); err != nil {
		return fmt.Errorf("writing an answer: %w", err)
	}
	return nil
}

// A flushingReader sends the answers so far before it waits for more input.
type flushingReader struct {
	inputs io.Reader
	conn   *Conn
}

func (r flushingReader) Read(buffer []byte) (int, error) {
	if err := r.conn.Flush(); err != nil {
		return 0, err
	}
	return r.inputs.Read(buffer)
}
