//go:build wavetank && linux && amd64

package service

// This file calls the user's functions for clients, for the operator and for the status.

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"wavetank/internal/bubble"
	"wavetank/internal/kernel"
)

const (
	// requestTimeouts is the number of election timeouts after which the context of a call ends.
	requestTimeouts = 2
	// samplesPerTimeout limits how often the status is read in one election timeout.
	samplesPerTimeout = 20
	// While the status stays the same, up to this many samples in a row are skipped.
	maxSkipped = 3
	// syncWaitDivisor gives the part of an election timeout for which syncs may delay the status.
	syncWaitDivisor = 2
)

// The flags of a Status record.
const (
	isLeader = 1 << iota
	hasState
)

func (d *driver) newContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), requestTimeouts*d.service.electionTimeout())
}

// serve performs a client's request. If its outcome is unknown, the client gets no answer.
func (d *driver) serve(encoded string) {
	<-d.started
	var r request
	if err := json.Unmarshal([]byte(encoded), &r); err != nil {
		panic(err)
	}
	ctx, cancel := d.newContext()
	defer cancel()
	answer, value, err := d.service.perform(context.WithValue(ctx, requestKey{}, r), r)
	switch {
	case err == nil:
		d.kernel.Tell(answer, r.Client, r.Sequence, []byte(value))
	case errors.Is(err, ErrRefused):
		d.kernel.Tell(kernel.Refused, r.Client, r.Sequence, nil)
	default:
		d.log(fromRequest, "c%d #%d: %s %s failed: %v", r.Client, r.Sequence, r.Operation, r.Key, err)
	}
}

func (s *Service) perform(ctx context.Context, r request) (answer kernel.Kind, value string, err error) {
	switch {
	case r.Operation == "Get":
		value, err = s.Get(ctx, r.Key)
		return kernel.Value, value, err
	case r.Operation == "Put":
		return kernel.Written, "", s.Put(ctx, r.Key, r.Value)
	case r.Operation == "Delete" && s.Delete != nil:
		return kernel.Written, "", s.Delete(ctx, r.Key)
	case r.Operation == "Append" && s.Append != nil:
		return kernel.Appended, "", s.Append(ctx, r.Key, r.Value)
	}
	return kernel.Refused, "", ErrRefused
}

// changeMembers asks for a membership change, unless an earlier call has not returned yet.
func (d *driver) changeMembers(kind kernel.Kind, id uint64) {
	<-d.started
	if d.isChanging {
		return
	}
	d.isChanging = true
	defer func() { d.isChanging = false }()

	name, change, done := "AddMember", d.service.AddMember, kernel.MemberAdded
	if kind == kernel.RemoveMember {
		name, change, done = "RemoveMember", d.service.RemoveMember, kernel.MemberRemoved
	}
	ctx, cancel := d.newContext()
	defer cancel()
	if err := change(ctx, int(id)); err != nil {
		d.log(fromRequest, "%s(%d) failed: %v", name, id, err)
		return
	}
	d.kernel.Tell(done, 0, 0, nil)
}

// sampling is the progress of reading the status.
type sampling struct {
	isRunning bool
	next      time.Duration
	// last is the previous status without its state, and repeats says how often it has stayed the same.
	last    Status
	repeats int
	// problem is the last one that was logged. The same one usually repeats many times.
	problem string
}

// sampleStatus reports the status if that is due. All other goroutines must be blocked.
func (d *driver) sampleStatus() {
	if d.service.Status == nil || d.sampling.isRunning || d.kernel.Now() < d.sampling.next {
		return
	}
	// The state is left out during a sync, so wait a while for a moment without one.
	if d.kernel.IsSyncing() && d.kernel.Now() < d.sampling.next+d.service.electionTimeout()/syncWaitDivisor {
		return
	}
	d.sampling.isRunning = true
	d.sampling.next = d.kernel.Now() + d.service.electionTimeout()/samplesPerTimeout
	go bubble.Shielded(func() {
		if err := d.reportStatus(); err != nil && err.Error() != d.sampling.problem {
			d.sampling.problem = err.Error()
			d.log(fromStatus, "a status is discarded: %v", err)
		}
		d.sampling.isRunning = false
	})
	// Otherwise, a Status that commits a transaction would always be discarded.
	d.kernel.SyncsStopProcess = true
	d.kernel.Settle()
	d.kernel.SyncsStopProcess = false
}

// slowDownIfSame saves time on an idle server, where the status would cost more than everything else.
func (d *driver) slowDownIfSame(status Status) {
	s := &d.sampling
	s.repeats++
	if status.Applied != s.last.Applied || status.IsLeader != s.last.IsLeader {
		s.repeats = 0
	}
	s.last = Status{IsLeader: status.IsLeader, Applied: status.Applied}
	s.next += time.Duration(min(s.repeats, maxSkipped)) * d.service.electionTimeout() / samplesPerTimeout
}

func (d *driver) reportStatus() error {
	ctx, cancel := d.newContext()
	defer cancel()
	input := d.inputs
	status, err := d.service.Status(ctx)
	if err != nil {
		return err
	}
	// The index and the state may have been read at different times.
	if input != d.inputs {
		return errors.New("it waited for another server or a timer")
	}
	d.slowDownIfSame(status)
	var flags uint64
	if status.IsLeader {
		flags |= isLeader
	}
	var state []byte
	// A goroutine that is held up in one of these ways may have changed the state and not yet the index.
	isMidway := d.goroutines.IsAnyHeld() || d.kernel.IsSyncing() || d.kernel.IsWriteBlocked()
	if status.State != nil && !isMidway {
		flags |= hasState
		for _, key := range slices.Sorted(maps.Keys(status.State)) {
			state = kernel.AppendPart(kernel.AppendPart(state, key), status.State[key])
		}
	}
	d.kernel.Tell(kernel.Status, status.Applied, flags, state)
	return nil
}
