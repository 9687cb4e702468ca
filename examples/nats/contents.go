//go:build wavetank

package main

// NATS answers queries from indexes and counters. This file computes the same answers from the messages.

import (
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"wavetank/service"
)

// An answer is one fact that NATS has reported. Each topic has its own signature, so that a known bug in one
// counter does not excuse the others.
type answer struct {
	topic           string
	given, expected any
}

func (a answer) isWrong() bool { return fmt.Sprint(a.given) != fmt.Sprint(a.expected) }

type position struct {
	sequence uint64
	subject  string
}

// The contents of a stream are its messages in ascending order.
type contents []position

// scan loads every message of this server's replica.
func scan(name string) (found contents, err error) {
	store := replica(name)
	if store == nil {
		return nil, errNoReplica
	}
	var buffer server.StoreMsg
	for sequence := range lastSequence(store) {
		if _, err := store.LoadMsg(sequence+1, &buffer); err == nil {
			found = append(found, position{sequence + 1, subjectOf(&buffer)})
		} else if !isRemoved(err) {
			return nil, err
		}
	}
	// A store in memory is emptied when it is closed.
	if replica(name) != store || isStopping.Load() {
		return nil, errNoReplica
	}
	return found, nil
}

func (c contents) where(keep func(position) bool) contents {
	return slices.DeleteFunc(slices.Clone(c), func(p position) bool { return !keep(p) })
}

func (c contents) matching(filters ...string) contents {
	return c.where(func(p position) bool {
		return slices.ContainsFunc(filters, func(filter string) bool { return server.SubjectsCollide(filter, p.subject) })
	})
}

func (c contents) from(start uint64) contents {
	return c.where(func(p position) bool { return p.sequence >= start })
}

func (c contents) without(removed ...position) contents {
	return c.where(func(p position) bool { return !slices.Contains(removed, p) })
}

func (c contents) exceptLast(count int) contents { return c[:max(0, len(c)-count)] }

// ends returns the first and the last sequence number, or zeros.
func (c contents) ends() (first, last uint64) {
	if len(c) == 0 {
		return 0, 0
	}
	return c[0].sequence, c[len(c)-1].sequence
}

func (s *session) auditQuery() error {
	before, err := scan(s.stream)
	if err != nil || len(before) == 0 {
		return err
	}
	filter := pick(s, s.filter(), s.filter(), s.stream+".>")
	query := pick(s, s.queryLast, s.queryNext, s.queryState)
	if s.oneIn(8) {
		query = s.queryConsumer
	}
	answers, err := query(before, filter)
	first := slices.IndexFunc(answers, answer.isWrong)
	if err != nil || first < 0 {
		return err
	}
	// The stream may have been closed during the query.
	after, err := scan(s.stream)
	if err == nil && slices.Equal(before, after) {
		a := answers[first]
		service.Fail(s.ctx, a.topic+" is wrong", "%v instead of %v, for %s in %v", a.given, a.expected, filter, before)
	}
	return err
}

func (s *session) queryLast(c contents, filter string) ([]answer, error) {
	_, expected := c.matching(filter).ends()
	given, err := s.find(object{"last_by_subj": filter})
	return []answer{{"the last message of a subject", given, expected}}, err
}

func (s *session) queryNext(c contents, filter string) ([]answer, error) {
	start := s.sequence()
	expected, _ := c.matching(filter).from(start).ends()
	given, err := s.find(object{"next_by_subj": filter, "seq": start})
	return []answer{{"the next message of a subject", given, expected}}, err
}

// find returns the sequence number of a message, or 0 if there is none.
func (s *session) find(query object) (uint64, error) {
	var found struct{ Message server.StoredMsg }
	err := s.query("STREAM.MSG.GET."+s.stream, query, &found)
	if server.IsNatsErr(err, server.JSNoMessageFoundErr) {
		return 0, nil
	}
	return found.Message.Sequence, err
}

func (s *session) queryState(c contents, filter string) ([]answer, error) {
	var info server.StreamInfo
	err := s.query("STREAM.INFO."+s.stream, object{"subjects_filter": filter}, &info)
	counts := map[string]uint64{}
	for _, p := range c.matching(filter) {
		counts[p.subject]++
	}
	return []answer{
		{"a stream's number of messages", info.State.Msgs, len(c)},
		{"a stream's first sequence number", info.State.FirstSeq, c[0].sequence},
		{"a stream's count by subject", info.State.Subjects, counts},
	}, err
}
