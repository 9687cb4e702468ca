//! Remembers what held when each client sent its last request, and pairs that with the response as an [`Answer`].

use std::{hash::Hash, sync::Arc};

use bytes::Bytes;
use wavetank_process::{
    Observation, RequestId, Role, StateHasher,
    raft_core::{LogIndex, NodeId},
};

use super::{
    checks::{self, Answer, ObservedServer, Unhashed},
    members::Members,
    servers::Settings,
};
use crate::environment::time::Time;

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

/// The clients' requests, and the servers' answers.
#[derive(Clone, Default)]
pub(super) struct Answers {
    /// When each request was first sent.
    times: Vec<Time>,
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
    /// The number of requests so far.
    pub(super) fn requests(&self) -> u64 {
        self.times.len() as u64
    }

    /// Adds everything that decides how later answers are checked.
    pub(super) fn hash_state(&self, state: &mut StateHasher) {
        let Self { times, committed, applied_by_leader: _, last_requests, given: _ } = self;
        (times, committed, last_requests).hash(state);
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
        let mut members = Vec::new();
        for in_force in joined.map(ObservedServer::shared_members) {
            if members.last() != Some(in_force) {
                members.push(Arc::clone(in_force));
            }
        }
        let has_leader = checks::leader(observed).is_some_and(ObservedServer::has_committed_in_term);
        self.times.push(now);
        if self.last_requests.len() <= client {
            self.last_requests.resize_with(client + 1, || None);
        }
        self.last_requests[client] = Some(LastRequest {
            id,
            bytes: bytes.clone(),
            number: self.requests(),
            committed: self.committed,
            applied_by_leader: self.applied_by_leader,
            members,
            has_leader,
        });
    }

    /// Passes each answer that a server has given in this event to `check`.
    pub(super) fn take_given(
        &mut self,
        server: &ObservedServer,
        now: &Observation,
        settings: &Settings,
        check: &mut dyn FnMut(&Answer<'_>),
    ) {
        while let Some(place) = self.given.iter().position(|(other, ..)| *other == server.id) {
            let (_, id, reply) = self.given.swap_remove(place);
            let request = self.last_requests.get(position_of(id)).and_then(Option::as_ref);
            // The client may have sent a newer request instead.
            let Some(request) = request.filter(|request| request.id == id) else { continue };
            let influence = |other: NodeId| server.contacts.influence_of(other);
            let has_heard = |other: NodeId| {
                other == server.id || influence(other).is_some_and(|requests| request.number <= requests)
            };

            // The leader may have relied on its lease as soon as the request was sent, even if it answers late.
            let sent = self.times[request.number as usize - 1];
            let lease_start = Time(sent.0.saturating_sub(settings.longest_election_timeout.0));
            let has_heard_lately = |other: NodeId| {
                // Influences are counted in requests, so all that is known is that this one came before the next.
                let next_request =
                    influence(other).and_then(|requests| self.times.get(usize::try_from(requests).ok()?));
                has_heard(other) || next_request.is_none_or(|next| lease_start <= *next)
            };
            check(&Answer {
                id,
                request: &request.bytes,
                reply: &reply,
                committed: request.committed,
                applied_by_leader: request.applied_by_leader.0,
                members: &request.members,
                has_heard: &has_heard,
                has_heard_lately: &has_heard_lately,
                has_leases: settings.has_leases,
                now,
            });
        }
    }
}

/// The position of the client that has sent a request.
fn position_of(id: RequestId) -> usize {
    id.client.0.checked_sub(1).and_then(|place| usize::try_from(place).ok()).unwrap_or(usize::MAX)
}
