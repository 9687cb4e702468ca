//go:build debian

package main

import (
	"reflect"

	"github.com/hashicorp/raft"

	"wavetank"
)

// Version 1.1.2 has neither pre-votes nor BatchApplyCh.

func setNewerOptions(*raft.Config, wavetank.Limits) {}
func newPreVoteRequest() any                        { return nil }
func describePreVote(any, *wavetank.Message)        {}

// It shows its commit index only in Stats, which may block.
var commitField, _ = reflect.TypeFor[raft.Raft]().FieldByName("commitIndex")

func commitIndex(r *raft.Raft) uint64 {
	return reflect.ValueOf(r).Elem().FieldByIndex(commitField.Index).Uint()
}
