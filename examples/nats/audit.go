//go:build wavetank

package main

// Each server has a private stream with one replica and one client. Its requests need no network, so an audit
// can send hundreds of them, and can predict the exact effect of each.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"wavetank/service"
)

const (
	auditSteps = 80
	// This many bodies fit into a small stream, so the limit on bytes removes nothing.
	auditMessages, auditBody = 30, 3500
	// The reader is the consumer of a private stream.
	reader = "reader"
)

var auditing sync.Mutex

func privateStream() string { return "P" + running.Load().Name() }

func audit(ctx context.Context, choice uint64) error {
	return runSession(ctx, choice, "", func(s *session) {
		if !auditing.TryLock() {
			return
		}
		s.stream = privateStream()
		err := s.audit()
		s.log("audit", err)
		if !errors.Is(err, errPendingChange) {
			auditing.Unlock()
		}
	})
}

// After this error, the process can predict nothing more, so its lock is never released.
var errPendingChange = errors.New("a change may still take effect")

func (s *session) audit() error {
	config, err := s.openPrivateStream()
	for i := 0; i < auditSteps && err == nil; i++ {
		if err = s.auditChange(config); err == nil && s.oneIn(2) {
			err = s.auditQuery()
		}
		if s.oneIn(auditSteps / 4) {
			s.log("read", s.pull(reader, object{}))
			// Faults get time to strike, and caches to expire.
			time.Sleep(pick(s, 0, longestPause, 3*longestPause))
		}
	}
	return err
}

func (s *session) openPrivateStream() (server.StreamConfig, error) {
	if replica(s.stream) == nil {
		s.log("create", s.api("STREAM.CREATE."+s.stream, streamConfig(s.stream).with(object{
			"num_replicas": 1, "placement": object{"tags": []string{running.Load().Name()}},
			"storage": pick(s, "file", "file", "memory"), "first_seq": pick(s, 0, 0, 100),
			"max_bytes": smallStream, "max_msgs": auditMessages, "max_msgs_per_subject": pick(s, -1, -1, 1, 2, 5),
		})))
		s.log("create-reader", s.putConsumer(reader, s.consumerFilter().with(object{
			"durable_name": reader, "ack_policy": pick(s, "explicit", "all", "none"),
			"ack_wait": pullWait, "max_deliver": pick(s, -1, 1, 2),
		})))
	}
	var info server.StreamInfo
	err := api(s.ctx, "STREAM.INFO."+s.stream, nil, &info)
	return info.Config, err
}

func (s *session) auditChange(config server.StreamConfig) error {
	before, err := scan(s.stream)
	if err != nil || s.ctx.Err() != nil {
		return errors.Join(err, s.ctx.Err())
	}
	record := func(point checkpoint) {
		if config.Storage == server.FileStorage {
			service.Record(s.ctx, point)
		}
	}
	// Record this before the request, because a crash may prevent the checkpoint after it.
	record(checkpoint{Stream: s.stream, Sequences: before.sequences()})
	var request string
	var expected, deleted contents
	switch {
	case len(before) == 0 || !s.oneIn(4):
		request, expected, err = s.publishAndPredict(before, config)
	case s.oneIn(3):
		request, expected, err = s.purgeAndPredict(before)
		deleted = before.without(expected...)
	default:
		victim := pick(s, before...)
		request, expected, deleted = "a deletion", before.without(victim), contents{victim}
		err = s.api("STREAM.MSG.DELETE."+s.stream, object{"seq": victim.sequence, "no_erase": s.oneIn(2)})
	}
	if errors.Is(err, nats.ErrNoResponders) {
		return err
	} else if err != nil {
		// Even a refusal may come from another server, while this one carries the request out.
		return fmt.Errorf("%w: %w", errPendingChange, err)
	}
	after, err := scan(s.stream)
	if err != nil {
		return err
	}
	record(checkpoint{Stream: s.stream, Sequences: after.sequences(), Deleted: deleted.sequences(), IsSettled: true})
	if lost := expected.without(after...); len(lost) > 0 {
		service.Fail(s.ctx, request+" removes too much", "%s lacks %v", s.stream, lost)
	} else if !slices.Equal(after, expected) {
		service.Fail(s.ctx, request+" leaves too much", "%s should not have %v", s.stream, after.without(expected...))
	}
	return nil
}

// publishAndPredict publishes a message. It returns the kind of that request, and what the stream should then contain.
func (s *session) publishAndPredict(before contents, config server.StreamConfig) (string, contents, error) {
	message := nats.NewMsg(s.subject())
	message.Data = make([]byte, pick(s, 0, auditBody, auditBody))
	request, limit := "a publish", int(config.MaxMsgsPer)
	// On a full stream, the effect of a rollup would depend on the order of the removals.
	if len(before) < auditMessages && s.oneIn(12) {
		message.Header.Set(nats.MsgRollup, nats.MsgRollupSubject)
		request, limit = "a rollup", 1
	}
	sequence, err := s.publish(message)
	after := append(before, position{sequence, message.Subject})
	if limit > 0 {
		after = after.without(after.matching(message.Subject).exceptLast(limit)...)
	}
	return request, after.without(after.exceptLast(auditMessages)...), err
}

// purgeAndPredict purges messages. It returns the kind of that request, and what the stream should then contain.
func (s *session) purgeAndPredict(before contents) (string, contents, error) {
	request, body, purged := "a purge", object{}, before
	if !s.oneIn(3) {
		request = "a filtered purge"
		filter := s.filter()
		body["filter"], purged = filter, before.matching(filter)
	}
	switch pick(s, "keep", "keep", "seq", "seq", "all") {
	case "keep":
		request += " with keep"
		kept := 1 + s.IntN(len(before))
		body["keep"], purged = kept, purged.exceptLast(kept)
	case "seq":
		request += " by sequence number"
		end := pick(s, before...).sequence + 1
		body["seq"], purged = end, purged.without(purged.from(end)...)
	}
	return request, before.without(purged...), s.api("STREAM.PURGE."+s.stream, body)
}
