//go:build wavetank

package main

// This file has the steps that add and remove messages.

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const (
	// This header identifies a message, since the server writes the body of a counter.
	labelHeader = "Label"
	// The label of a message in an atomic batch has the batch's ID, a position and the batch's size.
	batchLabel = "%s %d/%d"
	largeBody  = 7000
	burstSize  = 6
	// A wrong last ID stops a replicated stream (see known.ron), which would end most runs early.
	lastIDOdds = 1000
)

var producerSteps = []step{
	{"burst", 0, (*session).burst},
	{"compare-and-set", 0, (*session).compareAndSet},
	{"publish-with-headers", 0, (*session).publishWithHeaders},
	{"remove", 0, (*session).remove},
	{"trim", 0, (*session).trim},
	{"atomic-batch", 12, (*session).atomicBatch},
	{"fast-batch", 14, (*session).fastBatch},
}

func (s *session) newID() string { return fmt.Sprintf("%08x", s.Uint32()) }

func newMessage(subject, label string, size int) *nats.Msg {
	message := &nats.Msg{Subject: subject, Header: nats.Header{labelHeader: {label}}}
	if workloadIs("counter") {
		message.Header.Set("Nats-Incr", "+1")
	} else {
		message.Data = bytes.Repeat([]byte("x"), size)
	}
	return message
}

func (s *session) message(subject string) *nats.Msg {
	return newMessage(subject, s.newID(), pick(s, 0, 10, 100, largeBody))
}

func (s *session) anyMessage() *nats.Msg {
	return s.message(pick(s, s.subject(), s.subject(), s.stream+".kept"))
}

func (s *session) publish(message *nats.Msg) (uint64, error) {
	var ack struct {
		Seq       uint64
		Val       string
		Duplicate bool
	}
	err := request(s.ctx, client.Load(), message, &ack)
	if err == nil && !ack.Duplicate {
		s.record(event{
			Kind: stored, Sequence: ack.Seq, Subject: message.Subject, Label: message.Header.Get(labelHeader),
			Count: ack.Val, Expected: message.Header.Get(nats.ExpectedLastSubjSeqHdr),
		})
	}
	return ack.Seq, err
}

// burst does not wait for every message, so that several share a Raft entry.
func (s *session) burst() (err error) {
	for i := 0; i < burstSize && err == nil; i++ {
		if s.oneIn(2) {
			err = client.Load().PublishMsg(s.anyMessage())
		} else {
			_, err = s.publish(s.anyMessage())
		}
	}
	return err
}

// compareAndSet tries twice to replace the same message.
func (s *session) compareAndSet() error {
	subject := s.stream + ".kept"
	var last server.JSApiMsgGetResponse
	if err := api(s.ctx, "STREAM.MSG.GET."+s.stream, object{"last_by_subj": subject}, &last); err != nil {
		return err
	}
	for range 2 {
		message := s.message(subject)
		message.Header.Set(nats.ExpectedLastSubjSeqHdr, fmt.Sprint(last.Message.Sequence))
		_, err := s.publish(message)
		s.log("set", err)
	}
	return nil
}

// withHeaders returns a message that uses some feature. The stream refuses those that it has not enabled.
func (s *session) withHeaders() *nats.Msg {
	soon := time.Now().Add(5 * time.Second).Format(time.RFC3339)
	choices := []object{
		{nats.MsgIdHdr: s.newID()},
		{nats.ExpectedLastSeqHdr: s.last},
		{nats.ExpectedStreamHdr: pick(s, workStream, scratchStream)},
		{nats.ExpectedLastSubjSeqHdr: pick(s, 0, s.last), "Nats-Expected-Last-Subject-Sequence-Subject": s.filter()},
		{"Nats-TTL": pick(s, "2s", "6s", "15s", "never")},
	}
	if s.oneIn(lastIDOdds) {
		choices = append(choices, object{nats.ExpectedLastMsgIdHdr: s.newID()})
	}
	if s.mayRemove() {
		// A copy may drop a repeated ID that its origin has already forgotten.
		choices = append(choices, object{nats.MsgIdHdr: s.IntN(2)})
	}
	if s.mayRemoveAny() {
		schedule := object{"Nats-Schedule": pick(s, "@at "+soon, "@every 7s", "*/9 * * * * *"), "Nats-Schedule-Target": s.subject()}
		choices = append(choices, schedule, object{nats.MsgRollup: pick(s, "sub", "all")}, schedule.with(pick(s,
			object{"Nats-Schedule-TTL": "6s"}, object{"Nats-Schedule-Source": s.subject()}, object{"Nats-Schedule-Rollup": "sub"})),
			object{"Nats-Schedule-Next": "purge", "Nats-Scheduler": s.subject()})
	}
	message := s.message(s.subject())
	for name, value := range pick(s, choices...) {
		message.Header.Set(name, fmt.Sprint(value))
	}
	return message
}

func (s *session) publishWithHeaders() error {
	for range burstSize {
		if _, err := s.publish(s.withHeaders()); err != nil && !errors.As(err, new(*server.ApiError)) {
			return err
		}
	}
	return nil
}

// remove publishes a message, and removes it in one of three ways.
func (s *session) remove() error {
	subject := s.subject()
	sequence, err := s.publish(s.message(subject))
	if err != nil || !s.mayRemove() {
		return err
	}
	switch pick(s, "delete", "purge", "rollup") {
	case "delete":
		err = s.api("STREAM.MSG.DELETE."+s.stream, object{"seq": sequence, "no_erase": s.oneIn(2)})
	case "purge":
		err = s.api("STREAM.PURGE."+s.stream, object{"filter": subject})
	case "rollup":
		message := s.message(subject)
		message.Header.Set(nats.MsgRollup, nats.MsgRollupSubject)
		_, err = s.publish(message)
	}
	if err == nil {
		s.record(event{Kind: removed, Sequence: sequence})
	}
	return err
}

// trim purges old messages.
func (s *session) trim() error {
	if !s.mayRemove() {
		return nil
	}
	body := pick(s, object{}, object{"keep": 1 + s.IntN(burstSize)}, object{"seq": s.sequence()})
	if !s.mayRemoveAny() || s.oneIn(3) {
		body["filter"] = s.filter()
	}
	return s.api("STREAM.PURGE."+s.stream, body)
}

// atomicBatch sometimes leaves a message out. The server must then store none.
func (s *session) atomicBatch() (err error) {
	id, size := s.newID(), 2+s.IntN(burstSize)
	omitted := s.IntN(4 * size)
	commit := "1"
	length := size
	if release >= 14 && s.oneIn(3) {
		// This commit is an additional message, which is not stored.
		commit, length = "eob", size+1
	}
	for i := 1; i <= length && err == nil; i++ {
		message := s.anyMessage()
		if s.oneIn(2 * size) {
			message = s.withHeaders()
		}
		message.Header.Set(labelHeader, fmt.Sprintf(batchLabel, id, i, size))
		message.Header.Set("Nats-Batch-Id", id)
		message.Header.Set("Nats-Batch-Sequence", fmt.Sprint(i))
		if i == length {
			message.Header.Set("Nats-Batch-Commit", commit)
		}
		switch {
		case i == omitted:
		case i == 1 || i > size:
			err = request(s.ctx, client.Load(), message, nil)
		case i < length:
			err = client.Load().PublishMsg(message)
		default:
			_, err = s.publish(message)
		}
	}
	return err
}

// fastBatch publishes with flow control, whose parameters are in the reply subject.
func (s *session) fastBatch() error {
	const start, add, commit, commitEmpty, ping = 0, 1, 2, 3, 4
	const messagesPerAck = 2
	id, onGap, position := s.newID(), pick(s, "ok", "fail"), 0
	return receive(s.ctx, func(inbox string) (err error) {
		for _, operation := range []int{start, add, add, pick(s, add, ping), add, pick(s, commit, commitEmpty, ping)} {
			if operation != ping {
				position++
			}
			message := pick(s, s.anyMessage, s.anyMessage, s.anyMessage, s.withHeaders)()
			message.Reply = fmt.Sprintf("%s.%s.%d.%s.%d.%d.$FI", inbox, id, messagesPerAck, onGap, position, operation)
			if isOmitted := s.oneIn(12); !isOmitted && err == nil {
				err = client.Load().PublishMsg(message)
			}
		}
		return err
	}, func(reply *nats.Msg) bool { return !bytes.Contains(reply.Data, []byte(`"stream"`)) })
}
