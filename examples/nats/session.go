//go:build wavetank

package main

// A session is a long operation in which one client takes random steps on one stream.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"wavetank/service"
)

const (
	sessionSteps = 8
	sessionLimit = 20 * time.Second
	longestPause = time.Second
)

type session struct {
	*rand.Rand
	ctx    context.Context
	stream string
	// last is the highest sequence number that this client has seen.
	last uint64
}

type step struct {
	name         string
	firstRelease int
	run          func(*session) error
}

var allSteps = slices.Concat(producerSteps, consumerSteps, adminSteps)

// sessionOf prefers some steps. It also takes the others, because a run has only a few sessions.
func sessionOf(preferred []step) service.Operation {
	return func(ctx context.Context, choice uint64) error {
		return runSession(ctx, choice, workStream, func(s *session) { s.take(slices.Concat(preferred, allSteps)) })
	}
}

func runSession(ctx context.Context, choice uint64, stream string, body func(*session)) error {
	if workloadIs("log") {
		return nil
	} else if client.Load() == nil {
		return service.ErrRefused
	}
	ctx, cancel := context.WithTimeout(ctx, sessionLimit)
	defer cancel()
	body(&session{Rand: rand.New(rand.NewPCG(choice, 0)), ctx: ctx, stream: stream})
	return nil
}

// take continues after an error, because the checks rely only on what the steps have recorded.
func (s *session) take(steps []step) {
	s.log("burst", s.burst())
	for i := 0; i < sessionSteps && s.ctx.Err() == nil; i++ {
		if step := pick(s, steps...); step.firstRelease <= release {
			s.log(step.name, step.run(s))
			time.Sleep(pick(s, 0, longestPause/10, longestPause))
		}
	}
}

func (s *session) log(step string, err error) {
	fmt.Printf("client: %s on %s: %v\n", step, s.stream, err)
}

func (s *session) api(endpoint string, body object) error { return s.query(endpoint, body, nil) }

// query logs each request, so that a trace shows what was asked.
func (s *session) query(endpoint string, body object, result any) error {
	fmt.Printf("client: %s %s\n", endpoint, body.message("").Data)
	return api(s.ctx, endpoint, body, result)
}

func (s *session) record(e event) {
	s.last = max(s.last, e.Sequence)
	if s.stream == workStream {
		service.Record(s.ctx, e)
	}
}

// mayRemoveAny reports whether the checks expect no message of the stream to stay.
func (s *session) mayRemoveAny() bool { return s.stream == scratchStream || workloadIs("cache") }

// mayRemove reports whether the client may remove the messages of its subjects and filters.
func (s *session) mayRemove() bool { return s.stream == scratchStream || !workloadIs("ledger") }

func (s *session) subject() string { return s.stream + pick(s, ".a.0", ".a.1", ".a.2", ".b.0", ".b.1") }

func (s *session) filter() string {
	return pick(s, s.subject(), s.stream+pick(s, ".a.*", ".b.*", ".*.0"))
}

func (s *session) sequence() uint64 { return 1 + s.Uint64N(s.last+1) }

func (s *session) recently() time.Time { return time.Now().Add(-pick(s, time.Second, 10*time.Second)) }

func (s *session) host() string { return service.Host(1 + s.IntN(founders)) }

func (s *session) oneIn(n int) bool { return s.IntN(n) == 0 }

func pick[T any](s *session, values ...T) T { return values[s.IntN(len(values))] }
