//go:build wavetank

package main

import (
	"context"
	"strings"

	"wavetank/facts"
	"wavetank/service"
)

func init() {
	s := service.Service{
		Args: configure,
		Get:  func(ctx context.Context, key string) (string, error) { return execute(ctx, key, "") },
		Put: func(ctx context.Context, key, value string) error {
			_, err := execute(ctx, key, value)
			return err
		},
		Status:          status,
		Maintenance:     map[string]service.Operation{"campaign": inEachGroup(func(m *member) { m.campaign() })},
		ElectionTimeout: electionTimeout,
		SnapshotLogs:    []string{"took a snapshot"},
		RestoreLogs:     []string{"restored a snapshot"},
		Deviations:      map[string]string{},
	}
	// It loses data, so only one scenario asks for it.
	if has("resets") {
		s.Maintenance["reset"] = inEachGroup((*member).reset)
	}
	for _, word := range words {
		if rule, ok := strings.CutPrefix(word, "allows="); ok {
			s.Deviations[rule] = "a test allows it"
		}
	}
	service.Register(s)
}

func configure(s service.Server) []string {
	id, size, snapshotEntries = uint64(s.ID), uint64(s.Founders), s.SnapshotEntries
	for member := uint64(1); member <= size; member++ {
		if member != id {
			peers = append(peers, member)
		}
	}
	if has("reports-early") {
		facts.Group("a").Committed(0)
	}
	if has("reports-index-0") {
		facts.Group("a").Appended(facts.Entry{Index: 0, Term: 1})
	}
	return nil
}

// status has no State, because a sum of indexes does not identify one.
func status(context.Context) (service.Status, error) {
	var status service.Status
	forEach(func(m *member) {
		status.IsLeader = status.IsLeader || m.role == facts.Leader
		status.Applied += m.commit
	})
	return status, nil
}

func inEachGroup(action func(*member)) service.Operation {
	return func(context.Context, uint64) error {
		forEach(action)
		return nil
	}
}

// A reporter is a [facts.Group], unless a test compares the runs with and without reports. Other services use
// that type directly.
type reporter interface {
	Started(facts.Start)
	State(term uint64, vote string, role facts.Role)
	Appended(facts.Entry)
	Removed(from uint64)
	Committed(index uint64)
	Snapshot(index, term uint64)
	Members(facts.Members)
	Promised(facts.Promise)
	Arrived(from string, p facts.Promise)
	Deleted()
}

func reporterOf(group string) reporter {
	if has("silent") {
		return silent{}
	}
	return facts.Group(group)
}

type silent struct{}

func (silent) Started(facts.Start)              {}
func (silent) State(uint64, string, facts.Role) {}
func (silent) Appended(facts.Entry)             {}
func (silent) Removed(uint64)                   {}
func (silent) Committed(uint64)                 {}
func (silent) Snapshot(uint64, uint64)          {}
func (silent) Members(facts.Members)            {}
func (silent) Promised(facts.Promise)           {}
func (silent) Arrived(string, facts.Promise)    {}
func (silent) Deleted()                         {}
