//! The rule `old-reply-ignored`: only replies from a leader's current term reflect a member's log. An older reply may
//! refer to entries that the member has since replaced, and a leader that counted them as replicated would never send
//! the new ones.
//!
//! Every implementation breaks the rule if an older reply causes it to commit. One that [declares
//! it](wavetank_process::Semantics::steps_down_as_etcd) also must not send entries in response. Others may, because a
//! Raft that sends one request at a time can send its next request after any reply.

use wavetank_process::{
    Description, Observation, Promise, Role,
    raft_core::{NodeId, Term},
};

use super::{Finding, ObservedServer};
use crate::checking::rules;

#[derive(Clone, Debug, Default)]
pub(super) struct OldReplies {
    /// The last one that any leader has received.
    latest: Option<OldReply>,
}

/// A reply of an earlier term.
#[derive(Clone, Copy, Debug)]
struct OldReply {
    leader: NodeId,
    from: NodeId,
    term: Term,
    /// What the reply says of its sender.
    promise: Promise,
    /// The number of the leader's input that brought this reply.
    input: u64,
}

impl OldReplies {
    /// A server receives a reply, perhaps of an earlier term.
    pub(super) fn note_reply(&mut self, server: &ObservedServer, from: NodeId, reply: &Description) {
        let Description { term, promise, .. } = *reply;
        let is_old = |shown: &Observation| shown.role == Role::Leader && term < shown.term;
        // If a timer is due, the leader may act for another reason.
        if !server.is_timer_due() && server.observation.as_ref().is_some_and(is_old) {
            let input = server.inputs + 1;
            self.latest = Some(OldReply { leader: server.id, from, term, promise, input });
        }
    }

    /// The reply of an earlier term that a leader is handling.
    fn present_reply(&self, server: &ObservedServer) -> Option<OldReply> {
        self.latest.filter(|reply| reply.leader == server.id && reply.input == server.inputs)
    }

    /// The state of a server has changed. No design lets an older reply commit entries.
    pub(super) fn check_commit(
        &self,
        server: &ObservedServer,
        before: &Observation,
        now: &Observation,
    ) -> Finding {
        let Some(reply) = self.present_reply(server) else { return Finding::Unconcerned };
        let is_acknowledged = matches!(reply.promise, Promise::Holds { index } if now.commit <= index);
        if now.commit <= before.commit || !is_acknowledged {
            return Finding::Unconcerned;
        }
        Finding::violated(format!(
            "{} committed index {} based on a stale reply from its earlier term {}: {} may have replaced \
             those entries since then",
            server.id, now.commit, reply.term, reply.from
        ))
        .with([reply.from])
        .in_terms([reply.term])
        .at([now.commit])
        .breaks(rules::OLD_REPLY_IGNORED)
    }

    /// A server sends entries, or asks for a reply to them.
    pub(super) fn check_append(&self, server: &ObservedServer, to: NodeId) -> Finding {
        let reply = self
            .present_reply(server)
            .filter(|reply| reply.from == to && server.semantics.steps_down_as_etcd);
        let Some(reply) = reply else { return Finding::Unconcerned };
        Finding::violated(format!(
            "{} sent entries to {to} in response to a stale reply from its earlier term {}: {to} may have \
             replaced its entries since then",
            server.id, reply.term
        ))
        .in_terms([reply.term])
        .breaks(rules::OLD_REPLY_IGNORED)
    }
}
