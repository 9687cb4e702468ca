package wavetank

import (
	"errors"
	"fmt"
	"time"

	"wavetank/internal/codec"
)

// A Message is a request or a reply. Its first four fields are used by wavetank's checks and are
// documented in docs/protocol.md.
type Message struct {
	Type string `json:"type"` // as in the paper: RequestVote, AppendEntriesReply
	Term uint64 `json:"term"` // the sender's term
	// VotesFor identifies the candidate, if this message grants a vote.
	VotesFor ID `json:"votes_for,omitempty"`
	// Holds is set in acknowledgements. It is the index up to which the sender's log matches the
	// leader's.
	Holds uint64 `json:"holds,omitempty"`
	// Note is shown in traces as JSON. It is not delivered to the receiver.
	Note any `json:"note,omitempty"`
	// Data is the library's own message: see [Encode].
	Data []byte `json:"data,omitempty"`
}

// Encode serializes the exported fields of a value. Unlike encoding/gob, it produces the same bytes
// in every process. It panics if the value cannot be encoded (a channel, for example).
func Encode(value any) []byte {
	data, err := codec.Append(nil, value)
	if err != nil {
		panic(fmt.Errorf("wavetank.Encode: %w", err))
	}
	return data
}

// Register records the type of value so that [Encode] and [Decode] can handle it inside an interface,
// like gob.Register. Call it before [Main].
func Register(value any) { codec.Register(value) }

// Decode deserializes the output of [Encode] into pointer, which must point to a zero value. It panics if
// the types do not match. wavetank never corrupts data, so a mismatch is a bug in the adapter.
func Decode(data []byte, pointer any) {
	if _, err := codec.Read(data, pointer); err != nil {
		panic(fmt.Errorf("wavetank.Decode: %w", err))
	}
}

// ErrTimeout is returned when a reply does not arrive in time. The request may still have been handled.
var ErrTimeout = errors.New("no reply in time")

// A Call is a request that has been sent.
type Call struct {
	server *Server
	number uint32
	reply  chan *Message
}

// Send sends a one-way message.
func (s *Server) Send(to ID, m *Message) {
	s.send(to, envelope{Message: *m})
}

// Call sends a request and blocks until the reply arrives or the timeout expires. Late replies are
// discarded, so using a shorter timeout than the library's real transport hides bugs.
func (s *Server) Call(to ID, request *Message, timeout time.Duration) (*Message, error) {
	return s.Begin(to, request).Wait(timeout)
}

// Begin sends a request without waiting for the reply.
func (s *Server) Begin(to ID, request *Message) *Call {
	s.lastCall++
	call := &Call{server: s, number: s.lastCall, reply: make(chan *Message, 1)}
	s.calls[call.number] = call
	s.send(to, envelope{Message: *request, Call: call.number})
	return call
}

// Wait blocks until the reply arrives, or returns [ErrTimeout] if the timeout expires first. It must
// not be called more than once.
func (c *Call) Wait(timeout time.Duration) (*Message, error) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case reply := <-c.reply:
		return reply, nil
	case <-timer.C:
		delete(c.server.calls, c.number)
		return nil, ErrTimeout
	}
}

func (s *Server) send(to ID, e envelope) {
	if to == s.ID {
		// A copy, so that other messages need no place on the heap.
		own := e
		own.Note = nil
		s.receive(to, &own)
		return
	}
	// A library that syncs must itself wait for its disk before it sends.
	early := s.program.Semantics.Writes != "before_next_input"
	s.out.Send = append(s.out.Send, send{To: to, Early: early, Message: e})
}

func (s *Server) receive(from ID, e *envelope) {
	if e.Answers == 0 {
		go s.serve(from, e)
		return
	}
	// A reply that comes late, or twice, finds no call.
	if call, ok := s.calls[e.Answers]; ok {
		delete(s.calls, e.Answers)
		call.reply <- &e.Message
	}
}

func (s *Server) serve(from ID, request *envelope) {
	growStack(0)
	<-s.started
	if reply := s.raft.Serve(from, &request.Message); reply != nil {
		s.send(from, envelope{Message: *reply, Answers: request.Call})
	}
}
