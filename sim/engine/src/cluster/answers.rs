//! Tracks what a server could have known when it responded to a client, for use by checks that
//! inspect [`Answer`]s.
//!
//! Every server and every message carries a vector clock. For each server, the clock stores the
//! number of client requests that had been sent when that server last influenced the owner of the
//! clock, directly or indirectly. This identifies the servers that could have influenced a response
//! after its request was sent.

use std::{hash::Hash, sync::Arc};

use bytes::Bytes;
use wavetank_process::{
    Observation, RequestId, Role, StateHasher,
    raft_core::{LogIndex, NodeId},
};

use super::per_server::{PerServer, position};
use crate::{
    checking::{
        checks::{self, Answer, CheckSet, Fact, Found, ObservedServer, Unhashed},
        members::Members,
    },
    environment::time::{Span, Time},
};

/// A vector clock: for each server, how many requests had been sent when that server last had an
/// influence, directly or through other servers.
type Heard = Arc<[u64]>;

/// The last request of a client.
#[derive(Clone, Hash)]
struct LastRequest {
    id: RequestId,
    bytes: Bytes,
    number: u64,
    /// The highest commit index of any server until the request was first sent.
    committed: LogIndex,
    /// The highest index that a leader had applied by then.
    applied_by_leader: Unhashed<LogIndex>,
    /// The configurations in force on any server when the request was first sent.
    members: Vec<Arc<Members>>,
    /// Whether a leader could answer when the request was first sent: it had committed an entry of
    /// its term.
    has_leader: bool,
}

/// The clients' requests, the servers' answers, and which servers can have influenced each server.
#[derive(Clone, Default)]
pub(super) struct Answers {
    /// The number of requests so far, and when each was sent.
    requests: u64,
    times: Vec<Time>,
    heard: PerServer<Heard>,
    /// The values of `heard` at the moments when each server sent messages, with the event. Only
    /// changes are kept.
    sent: PerServer<Vec<(u64, Heard)>>,
    /// The highest commit index of any server so far.
    committed: LogIndex,
    /// The highest index that any leader has applied so far.
    applied_by_leader: Unhashed<LogIndex>,
    /// The last request of each client, by the client's position.
    last_requests: Vec<Option<LastRequest>>,
    /// The answers of the present event, each with its server.
    given: Vec<(NodeId, RequestId, Bytes)>,
}

impl Answers {
    pub(super) fn of(servers: usize) -> Self {
        let heard: Heard = vec![0; servers].into();
        let sent = (0..servers).map(|_| Vec::new()).collect();
        Self { heard: (0..servers).map(|_| Arc::clone(&heard)).collect(), sent, ..Self::default() }
    }

    /// A server sends a message.
    pub(super) fn leaving(&mut self, server: NodeId, event: u64) {
        let heard = &mut self.heard[server];
        if heard[position(server)] != self.requests {
            Arc::make_mut(heard)[position(server)] = self.requests;
        }
        let sent = &mut self.sent[server];
        // In a shrunk recording, the numbers of events may also go down.
        if sent.last().is_none_or(|(before, last)| event < *before || !Arc::ptr_eq(last, heard)) {
            sent.push((event, Arc::clone(heard)));
        }
    }

    /// `server` receives a message that `from` has sent in `event`.
    pub(super) fn arriving(&mut self, server: NodeId, from: NodeId, event: u64) {
        let Some(theirs) = heard_in(&self.sent, from, event) else { return };
        let ours = &mut self.heard[server];
        if ours.iter().zip(&**theirs).any(|(ours, theirs)| ours < theirs) {
            let ours = Arc::make_mut(ours);
            ours.iter_mut().zip(&**theirs).for_each(|(ours, theirs)| *ours = (*ours).max(*theirs));
        }
    }

    /// What had influenced a message that `from` has sent in `event`.
    pub(super) fn influences(&self, from: NodeId, event: u64) -> Option<&[u64]> {
        heard_in(&self.sent, from, event).map(|heard| &**heard)
    }

    /// Adds everything that decides how later answers are checked, except what has influenced the
    /// messages in flight.
    pub(super) fn hash_state(&self, state: &mut StateHasher) {
        let Self {
            requests: _,
            times,
            heard,
            sent: _,
            committed,
            applied_by_leader: _,
            last_requests,
            given: _,
        } = self;
        (times, &**heard, committed, last_requests).hash(state);
    }

    /// A server is in this state now.
    pub(super) fn note_state(&mut self, now: &Observation) {
        self.committed = self.committed.max(now.commit);
        if now.role == Role::Leader {
            self.applied_by_leader.0 = self.applied_by_leader.0.max(now.applied);
        }
    }

    /// When a client first sent this request. `None` if the client has sent a newer request, or if
    /// no leader could answer at that moment.
    pub(super) fn answerable_since(&self, id: RequestId) -> Option<Time> {
        let request = self.last_requests.get(position_of(id))?.as_ref();
        let request = request.filter(|request| request.id == id && request.has_leader)?;
        usize::try_from(request.number - 1).ok().and_then(|place| self.times.get(place).copied())
    }

    /// The process of a server has ended, and its last answers are not checked any more.
    pub(super) fn forget_given(&mut self, server: NodeId) {
        self.given.retain(|(other, ..)| *other != server);
    }

    /// Whether any answer waits for its check. After most events, none does.
    pub(super) fn has_unchecked(&self) -> bool {
        !self.given.is_empty()
    }

    /// A server answers a request.
    pub(super) fn note_given(&mut self, server: NodeId, id: RequestId, reply: &Bytes) {
        self.given.push((server, id, reply.clone()));
    }

    /// A client sends a request for the first time.
    pub(super) fn note_request(
        &mut self,
        now: Time,
        id: RequestId,
        bytes: &Bytes,
        observed: &[ObservedServer],
    ) {
        let client = position_of(id);
        // A spare server, which was never added, keeps the founding configuration for ever.
        let joined = observed.iter().filter(|seen| seen.members().contains(seen.id));
        let mut members = joined.map(|seen| Arc::clone(seen.shared_members())).collect::<Vec<_>>();
        members.dedup();
        let has_leader = checks::leader(observed).is_some_and(ObservedServer::has_committed_in_term);
        self.requests += 1;
        self.times.push(now);
        if self.last_requests.len() <= client {
            self.last_requests.resize_with(client + 1, || None);
        }
        self.last_requests[client] = Some(LastRequest {
            id,
            bytes: bytes.clone(),
            number: self.requests,
            committed: self.committed,
            applied_by_leader: self.applied_by_leader,
            members,
            has_leader,
        });
    }

    /// Checks the answers that a server has given in this event, up to the first violation. A
    /// leader's lease lasts for `lease` at most.
    pub(super) fn check(
        &mut self,
        server: NodeId,
        now: &Observation,
        lease: Span,
        checks: &mut CheckSet,
        observed: &[ObservedServer],
    ) -> Option<Found> {
        let mut found = None;
        while found.is_none() {
            let place = self.given.iter().position(|(other, ..)| *other == server)?;
            let (_, id, reply) = self.given.swap_remove(place);
            let request = self.last_requests.get(position_of(id)).and_then(Option::as_ref);
            // The client may have sent a newer request instead.
            let Some(request) = request.filter(|request| request.id == id) else { continue };
            let heard = &self.heard[server];
            let has_heard = |other: NodeId| {
                other == server || heard.get(position(other)).is_some_and(|number| request.number <= *number)
            };
            // `heard` counts requests. So a server had its last influence before the next request
            // was sent, and the time of that request is used. The leader may have relied on its
            // lease as soon as the client's request was sent, even if the answer came late. So the
            // lease counts back from the moment of that request.
            let times = &self.times;
            let sent = times[request.number as usize - 1];
            let since = Time(sent.0.saturating_sub(lease.0));
            let has_heard_lately = |other: NodeId| {
                let next =
                    heard.get(position(other)).and_then(|last| times.get(usize::try_from(*last).ok()?));
                has_heard(other) || next.is_none_or(|next| since <= *next)
            };
            let answer = Answer {
                id,
                request: &request.bytes,
                reply: &reply,
                committed: request.committed,
                applied_by_leader: request.applied_by_leader.0,
                members: &request.members,
                has_heard: &has_heard,
                has_heard_lately: &has_heard_lately,
                now,
            };
            // No fault excuses a wrong response.
            found = checks.check(&Fact::Answered(&answer), position(server), observed, &|_| false);
        }
        found
    }
}

/// The value of [`heard`](Answers::heard) when `from` sent messages in `event`.
fn heard_in(sent: &PerServer<Vec<(u64, Heard)>>, from: NodeId, event: u64) -> Option<&Heard> {
    sent.of(from)?.iter().rfind(|(other, _)| *other <= event).map(|(_, heard)| heard)
}

/// The position of the client that has sent a request.
fn position_of(id: RequestId) -> usize {
    id.client.0.checked_sub(1).and_then(|place| usize::try_from(place).ok()).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_senders_received_messages_are_found_even_if_event_numbers_decrease() {
        let mut answers = Answers::of(2);
        let [one, other] = [1, 2].map(|number| NodeId::new(number).unwrap());
        for event in [1 << 40, (1 << 40) + 9, 210] {
            answers.leaving(other, event);
            answers.requests += 1;
        }
        answers.arriving(one, other, 210);
        assert_eq!(answers.heard[one][1], 2);
    }
}
