// Package labrpc replaces the course's labrpc package. It omits the simulated network, which only the
// course's tester uses.
package labrpc

import (
	"bytes"
	"fmt"

	"wavetank/lab/labgob"
)

// The delays of the course's network, in milliseconds.
const (
	SHORTDELAY = 27
	LONGDELAY  = 7000
	MAXDELAY   = LONGDELAY + 100
)

// A ClientEnd is the connection to one peer.
type ClientEnd struct {
	call func(method string, args, reply any) bool
}

// NewClientEnd returns a connection that passes each call to a function.
func NewClientEnd(call func(method string, args, reply any) bool) *ClientEnd {
	return &ClientEnd{call}
}

// Call invokes a method such as "Raft.RequestVote" and reports whether a reply was received.
func (e *ClientEnd) Call(method string, args, reply any) bool {
	return e.call(method, args, reply)
}

// Marshall encodes the arguments or the reply of an RPC. It panics if gob cannot encode them.
func Marshall(value any) []byte {
	var data bytes.Buffer
	if err := labgob.NewEncoder(&data).Encode(value); err != nil {
		panic(fmt.Errorf("labrpc cannot encode %T: %w", value, err))
	}
	return data.Bytes()
}

// Unmarshall decodes the output of [Marshall] into pointer. It panics if gob cannot decode it.
func Unmarshall(data []byte, pointer any) {
	if err := labgob.NewDecoder(bytes.NewReader(data)).Decode(pointer); err != nil {
		panic(fmt.Errorf("labrpc cannot decode into %T: %w", pointer, err))
	}
}
