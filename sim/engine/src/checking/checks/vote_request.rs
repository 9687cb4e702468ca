//! Tracks the vote or pre-vote request that a voter is currently handling.
//!
//! A reply does not identify the request that it answers. A reply that was delayed by a write may
//! belong to an older request and reflect an older state of the voter. The checks therefore only
//! hold a voter responsible for what it does while handling the input that delivered the request.

use wavetank_process::{
    Description, MessageKind,
    raft_core::{NodeId, Term},
};

use super::ObservedServer;

/// The last request for a vote or a pre-vote that has reached a server.
#[derive(Clone, Copy, Debug)]
pub(super) struct VoteRequest {
    pub(super) candidate: NodeId,
    /// The term of the election.
    pub(super) term: Term,
    pub(super) is_pre_vote: bool,
    /// The number of the voter's input that brings this request.
    input: u64,
}

impl VoteRequest {
    /// The request that a voter is about to handle. `None` for any other message.
    pub(super) fn arriving(voter: &ObservedServer, candidate: NodeId, message: &Description) -> Option<Self> {
        let is_pre_vote = message.is_named(MessageKind::RequestPreVote);
        if !is_pre_vote && !message.is_named(MessageKind::RequestVote) {
            return None;
        }
        Some(Self { candidate, term: message.term, is_pre_vote, input: voter.inputs + 1 })
    }

    /// Whether the voter is handling this request now.
    pub(super) fn is_present(&self, voter: &ObservedServer) -> bool {
        self.input == voter.inputs
    }

    /// Whether this is a request for a pre-vote, and the `RequestPreVoteReply` that the voter sends
    /// now certainly grants it.
    pub(super) fn is_granted(&self, voter: &ObservedServer, to: NodeId, reply: &Description) -> bool {
        if !self.is_pre_vote || !self.is_present(voter) || to != self.candidate {
            return false;
        }
        if voter.declared.visible().refused_pre_votes {
            return true;
        }
        // With etcd's rules, a refusal has the same name, and the voter's own term. A lone voter may
        // have entered that term with this input, since it needs no pre-vote of others.
        let names_later_term = voter.observation.is_some_and(|shown| shown.term < reply.term);
        names_later_term && !voter.members().is_only_voter(voter.id)
    }
}
