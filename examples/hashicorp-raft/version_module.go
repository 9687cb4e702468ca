//go:build !debian

package main

import (
	"math/rand/v2"

	"github.com/hashicorp/raft"

	"wavetank"
)

// This file needs version 1.7 or later.

func setNewerOptions(c *raft.Config, limits wavetank.Limits) {
	c.PreVoteDisabled = !limits.PreVote
	c.BatchApplyCh = rand.N(2) == 0
}

func newPreVoteRequest() any          { return new(raft.RequestPreVoteRequest) }
func commitIndex(r *raft.Raft) uint64 { return r.CommitIndex() }

// RequestPreVote implements [raft.WithPreVote].
func (t *transport) RequestPreVote(to raft.ServerID, _ raft.ServerAddress,
	request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	t.node.campaigning = false
	m := &wavetank.Message{Type: "RequestPreVote", Term: request.Term, Data: wavetank.Encode(request)}
	return t.call(to, m, response)
}

// describePreVote completes the reply, if the response is to a pre-vote.
func describePreVote(response any, reply *wavetank.Message) {
	if r, ok := response.(*raft.RequestPreVoteResponse); ok {
		reply.Term = r.Term
		if !r.Granted {
			reply.Type = "PreVoteRefusedReply"
		}
	}
}
