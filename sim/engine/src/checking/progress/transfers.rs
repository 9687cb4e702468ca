//! The target of a leadership transfer has to start an election. Otherwise the leader abandons the transfer, and
//! nothing else shows that it has failed.

use wavetank_process::{
    Observation, Role,
    raft_core::{NodeId, Term},
};

use super::{Broken, Progress, Step};
use crate::checking::{
    checks::{About, Moment, ObservedServer},
    rules,
};

/// A server that has been told to take over, and has not started an election yet.
#[derive(Clone, Copy)]
pub(super) struct Successor {
    leader: NodeId,
    term: Term,
    began: Moment,
    /// How many messages all servers had sent one election timeout later. Its pre-vote consists of those before.
    messages_end: Option<u64>,
}

impl Progress {
    /// A server has just handled `TimeoutNow` of this sender and term.
    #[cold]
    pub(super) fn begin_succession(
        &mut self,
        step: &Step<'_>,
        before: &Observation,
        from: NodeId,
        term: Term,
    ) {
        let is_level = |other: &ObservedServer| {
            let shown = other.observation.filter(|_| other.id == from);
            shown.is_some_and(|it| (it.role, it.term, it.last) == (Role::Leader, term, step.now.last))
        };
        let can_campaign = step.rest.is_idle
            && !step.rest.may_be_late
            && (before.term, before.leader) == (term, Some(from))
            && step.server.members().votes(step.server.id)
            && step.has_settled_members();
        let watched = &mut self.servers[step.position];
        if can_campaign && watched.successor.is_none() && step.cluster.iter().any(is_level) {
            watched.successor =
                Some(Successor { leader: from, term, began: watched.moment, messages_end: None });
        }
    }

    #[cold]
    pub(super) fn watch_succession(&mut self, step: &Step<'_>, mut successor: Successor) {
        let Successor { leader, term, began, .. } = successor;
        let id = step.server.id;
        let timeout = step.server.election_timeout;
        let watched = &mut self.servers[step.position];
        let waited = watched.moment.awake.saturating_sub(began.awake);
        if timeout < waited {
            successor.messages_end.get_or_insert(watched.moment.messages);
        }
        let is_waiting = step.now.term == term && step.server.members().votes(id);
        let is_overdue = timeout * 2 < waited;
        watched.successor = (is_waiting && !is_overdue).then_some(successor);

        let Some(end) = successor.messages_end.filter(|_| is_waiting && is_overdue) else { return };
        // The moment of a step is taken after its messages have left.
        let messages = watched.urged_at_message..end;
        let is_undisturbed = |other: &ObservedServer| {
            !step.server.members().votes(other.id) || self.transit.has_delivered([id, other.id], &messages)
        };
        if step.now.leader == Some(leader) && step.cluster.iter().all(is_undisturbed) {
            let message = format!(
                "{id} has not started an election, although {leader}, the leader of {term}, told it to take over at \
                 event {}. It had the leader's whole log, and its messages have arrived",
                began.event
            );
            let about = About::default().servers([leader]);
            self.broken.push(Broken { rule: rules::SUCCESSOR_CAMPAIGNS, message, about });
        }
    }
}
