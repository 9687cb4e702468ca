//go:build wavetank && linux && amd64

package service

import (
	"maps"
	"slices"
	"time"

	"wavetank/internal/kernel"
)

// A declaration tells the simulator which runs and checks suit the service.
type declaration struct {
	Version int
	// Problem says what is wrong with the user's file.
	Problem string

	ElectionTimeout time.Duration
	ExpectedExits   []string `json:",omitempty"`
	RecoveryFactor  uint64   `json:",omitempty"`
	ClusterSizes    []int

	SnapshotLogs, RestoreLogs []string `json:",omitempty"`

	Operations, LongOperations, Maintenance []string `json:",omitempty"`

	LacksKeys, HasSetup, HasFinal, HasCheck, RepeatedChanges bool
	FlippedBits, TruncatedFiles, LostDisks, FullDisks        bool

	HasDelete, HasAppend, HasStatus, MembersChange bool
	StaleReads, EarlyWrites, Retries               bool
	StrictDisks, FailingSyncs                      bool
}

func declare(s *Service) declaration {
	d := declaration{Version: kernel.Version}
	switch {
	case s == nil:
		d.Problem = "no init function calls service.Register"
	case s.Args == nil || (s.Get == nil) != (s.Put == nil) || s.Get == nil && len(s.Operations) == 0:
		d.Problem = "service.Register needs the functions Args, Get and Put, or else Args and Operations"
	case s.Get == nil && (s.Delete != nil || s.Append != nil):
		d.Problem = "its Delete and Append need Get and Put. Move them to Operations"
	case s.hasNilOperation():
		d.Problem = "one of its operations is nil"
	case (s.AddMember == nil) != (s.RemoveMember == nil):
		d.Problem = "service.Register needs both AddMember and RemoveMember, or neither"
	case slices.Contains(s.SnapshotLogs, "") || slices.Contains(s.RestoreLogs, ""):
		d.Problem = "its SnapshotLogs or RestoreLogs has an empty string, which would match every line"
	}
	if d.Problem != "" {
		return d
	}
	return declaration{
		Version:         kernel.Version,
		ElectionTimeout: s.electionTimeout(),
		ExpectedExits:   s.ExpectedExits,
		RecoveryFactor:  s.RecoveryFactor,
		ClusterSizes:    s.ClusterSizes,
		SnapshotLogs:    s.SnapshotLogs,
		RestoreLogs:     s.RestoreLogs,
		Operations:      slices.Sorted(maps.Keys(s.Operations)),
		LongOperations:  slices.Sorted(maps.Keys(s.LongOperations)),
		Maintenance:     slices.Sorted(maps.Keys(s.Maintenance)),
		LacksKeys:       s.Get == nil,
		HasSetup:        s.Setup != nil,
		HasFinal:        s.Final != nil,
		HasCheck:        s.Check != nil,
		RepeatedChanges: s.RepeatedChanges,
		FlippedBits:     s.FlippedBits,
		TruncatedFiles:  s.TruncatedFiles,
		LostDisks:       s.LostDisks,
		FullDisks:       s.FullDisks,
		HasDelete:       s.Delete != nil,
		HasAppend:       s.Append != nil,
		HasStatus:       s.Status != nil,
		MembersChange:   s.AddMember != nil,
		StaleReads:      s.StaleReads,
		EarlyWrites:     s.EarlyWrites,
		Retries:         s.Retries,
		StrictDisks:     s.StrictDisks,
		FailingSyncs:    s.FailingSyncs,
	}
}

func (s *Service) hasNilOperation() bool {
	for _, operations := range s.ownOperations() {
		for _, operation := range operations {
			if operation == nil {
				return true
			}
		}
	}
	return false
}
