//! Decides which events repeat each other, so that one line can stand for all of them.
//!
//! A stuck cluster does the same in term after term, so terms are ignored.

use wavetank_engine::{
    cluster::event::{Message, What},
    environment::network::Endpoint,
};
use wavetank_process::{
    Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId},
};

/// What is unusual about the arrival of a message.
pub(super) type Remark = String;

/// Events with equal gists are repetitions.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Gist<'t> {
    Arrival(MessageGist<'t>, Option<Remark>),
    /// With the number of its reason.
    Loss(MessageGist<'t>, u8),
    /// A change of state. What has stayed the same is `None`.
    Transition {
        server: NodeId,
        roles: Option<[&'static str; 2]>,
        /// With the end of the voter's log, unless it votes for itself.
        vote: Option<(NodeId, Option<EntryId>)>,
        forgotten_vote: Option<NodeId>,
        leader: Option<NodeId>,
        commit: Option<LogIndex>,
        applied: Option<LogIndex>,
    },
    /// Any other line is only repeated by an identical one.
    Verbatim(String),
}

/// The sender, the receiver and the contents.
type MessageGist<'t> = (Endpoint, Endpoint, Vec<&'t str>);

impl<'t> Gist<'t> {
    /// `None` if only the text of the event's line counts.
    pub(super) fn of(what: &'t What, remark: Option<Remark>) -> Option<Self> {
        match what {
            What::Message(message) => Some(Self::Arrival(of_message(message), remark)),
            What::Lost { message, reason } => Some(Self::Loss(of_message(message), *reason as u8)),
            What::State { server, before, now, .. } => Some(Self::of_change(*server, before.as_ref()?, now)),
            _ => None,
        }
    }

    fn of_change(server: NodeId, before: &Observation, now: &Observation) -> Self {
        let is_new_term = before.term != now.term;
        let vote = now.vote.filter(|_| is_new_term || before.vote != now.vote);
        Self::Transition {
            server,
            roles: (is_new_term || before.role != now.role).then(|| [before.role.name(), now.role.name()]),
            vote: vote.map(|candidate| (candidate, (candidate != server).then_some(now.last))),
            forgotten_vote: before.vote.filter(|_| !is_new_term && now.vote.is_none()),
            leader: now.leader.filter(|_| before.leader != now.leader && now.role == Role::Follower),
            commit: (before.commit != now.commit).then_some(now.commit),
            applied: (before.applied != now.applied).then_some(now.applied),
        }
    }
}

/// A trace knows the contents of a message only as its implementation describes them. That includes
/// its term, and for a lease the tick at which it was sent.
fn of_message(Message { from, to, term, words, .. }: &Message) -> MessageGist<'_> {
    let term = term.map(|term| term.to_string());
    let with_previous = words.split(' ').zip([""].into_iter().chain(words.split(' ')));
    let contents =
        with_previous.filter(|(word, previous)| Some(*word) != term.as_deref() && *previous != "tick");
    (*from, *to, contents.map(|(word, _)| word).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forgotten_vote_is_no_repetition() {
        let server = NodeId::new(1).unwrap();
        let step_down = |kept_vote| {
            let before = Observation { role: Role::Candidate, vote: Some(server), ..Observation::default() };
            Gist::of_change(server, &before, &Observation { role: Role::Follower, vote: kept_vote, ..before })
        };
        assert!(step_down(None) != step_down(Some(server)));
    }
}
