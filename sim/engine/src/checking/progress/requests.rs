//! The answers that a leader owes.
//!
//! A Raft need not repeat a message that is lost, since the client retries. So an answer is only due after
//! several *rounds* in which all messages have arrived. A round lasts for at least half an election timeout, and
//! until a quorum has replied. By its end, the leader must have applied what its log held at its start.
//!
//! The identifier of a forwarded read is private to the Raft. So such a read is followed from end to end: the
//! follower that has forwarded it has to answer the client, and the leader's rounds count.

use bytes::Bytes;
use wavetank_process::{ClientId, Description, MessageKind, RequestId, raft_core::NodeId};

use super::{
    Broken, Progress, Step, Watched,
    obligations::{Duty, Obligation},
};
use crate::checking::{
    checks::{About, Moment, ObservedServer},
    rules,
};

/// A client's request to one server.
#[derive(Clone)]
pub(super) struct Request {
    id: RequestId,
    bytes: Bytes,
    /// The server that has to answer: the leader, or the follower that has forwarded the request.
    pub(super) server: NodeId,
    event: u64,
}

impl Request {
    pub(super) fn client(&self) -> ClientId {
        self.id.client
    }

    /// Describes this request as one that a server has dropped because it knew no leader.
    pub(super) fn dropped_without_leader(&self, step: &Step<'_>) -> Broken {
        let Self { id, server, event, .. } = *self;
        let command = step.recorder.request(&self.bytes).unwrap_or_default();
        let message = format!(
            "{server} knew no leader when {} #{} `{command}` arrived at event {event}. It has neither answered, \
             refused nor forwarded that request, although it has long had a leader again",
            id.client, id.sequence
        );
        let about = About { client: Some(id.client), operations: [id].into(), ..About::default() };
        Broken { rule: rules::LEADERLESS_ANSWERS, message, about }
    }

    /// Describes this request as one that was not answered in time.
    pub(super) fn unanswered(&self, step: &Step<'_>) -> Broken {
        let Self { id, server, .. } = *self;
        let (leader, term) = (step.server.id, step.now.term);
        let command = step.recorder.request(&self.bytes).unwrap_or_default();
        let path = if server == leader {
            "it".to_owned()
        } else {
            format!("it forwarded the read to {leader}, which")
        };
        let message = format!(
            "{server} neither answered nor refused {} #{} `{command}`, although {path} has been the leader of \
             {term} throughout, and its messages to a majority have arrived",
            id.client, id.sequence
        );
        let about =
            About { client: Some(id.client), operations: [id].into(), ..About::default() }.servers([server]);
        Broken { rule: rules::STABLE_LEADER_ANSWERS, message, about }
    }
}

impl Progress {
    /// The server at `position` is about to handle a request.
    pub(in crate::checking) fn note_request(
        &mut self,
        (id, bytes): (RequestId, &Bytes),
        event: u64,
        position: usize,
        cluster: &[ObservedServer],
    ) {
        let server = cluster[position].id;
        self.servers[position].release_request_of(id.client);
        let is_of_client = |request: &Request| request.server == server && request.id.client == id.client;
        // A server may keep only the latest request of each client, and answer all its attempts together.
        if self
            .obligations
            .iter()
            .filter_map(|it| it.duty.request())
            .any(|open| is_of_client(open) && id <= open.id)
        {
            return;
        }
        self.obligations.excuse_requests(is_of_client);
        let request = Request { id, bytes: bytes.clone(), server, event };
        if self.servers[position].office.is_some() {
            self.owe_answer(request, position, cluster);
        } else {
            self.servers[position].request = Some(request);
        }
    }

    /// A server sends a message, with which it may forward the read that it is handling.
    pub(super) fn note_forwarding(
        &mut self,
        position: usize,
        to: NodeId,
        message: &Description,
        cluster: &[ObservedServer],
    ) {
        let Some(request) =
            self.servers[position].request.take_if(|_| message.is_named(MessageKind::ReadIndex))
        else {
            return;
        };
        let term = cluster[position].observation.map(|shown| shown.term);
        let is_receiver =
            |other: &ObservedServer| other.id == to && other.observation.map(|it| it.term) == term;
        // A new leader cannot tell the client that it has dropped a forwarded read.
        let leader = cluster.iter().position(is_receiver);
        if let Some(leader) = leader.filter(|leader| self.is_established(*leader, cluster)) {
            self.owe_answer(request, leader, cluster);
        }
    }

    /// Whether the server at `position` leads, and has committed an entry of its term.
    fn is_established(&self, position: usize, cluster: &[ObservedServer]) -> bool {
        let own_entry = self.servers[position].office.as_ref().and_then(|office| office.own_entry);
        own_entry.zip(cluster[position].observation).is_some_and(|(own, now)| own <= now.commit)
    }

    /// Begins an obligation of the leader at `position`.
    fn owe_answer(&mut self, request: Request, position: usize, cluster: &[ObservedServer]) {
        let (leader, watched) = (&cluster[position], &self.servers[position]);
        if leader.members().contains(request.server) {
            let began = Moment {
                event: request.event,
                clock: leader.clock,
                messages: self.transit.sent(),
                ..watched.moment
            };
            self.obligations.begin(position, leader.id, Duty::Answer(request), began);
        }
    }

    /// A server answers or refuses a request.
    pub(in crate::checking) fn note_reply(&mut self, server: NodeId, position: usize, id: RequestId) {
        let watched = &mut self.servers[position];
        watched.release_request_of(id.client);
        watched.request.take_if(|request| request.id == id);
        self.obligations.fulfil_requests(|open| (open.server, open.id) == (server, id));
    }

    /// If a leader still owes this client an answer, says since when.
    pub(in crate::checking) fn open_request(
        &self,
        client: ClientId,
        cluster: &[ObservedServer],
    ) -> Option<String> {
        let is_of_client =
            |it: &&Obligation| it.duty.request().is_some_and(|request| request.id.client == client);
        let obligation = self.obligations.iter().filter(is_of_client).min_by_key(|it| it.began.event)?;
        let leader = cluster.iter().position(|server| server.id == obligation.server)?;
        Some(obligation.age(&self.servers[leader].moment))
    }

    /// If the leader's round is over, counts it for each of its open requests, and begins the next one.
    pub(super) fn count_round(&mut self, step: &Step<'_>) {
        let (id, members) = (step.server.id, step.server.members());
        let watched = &self.servers[step.position];
        let Some(office) = &watched.office else { return };
        let (round, last) = office.round;
        let length = (step.server.election_timeout / 2).max(step.settings.heartbeat);
        let has_replied =
            |other| other == id || office.followers.get(&other).is_some_and(|it| it.has_replied);
        if watched.moment.awake < round.awake + length || !members.is_quorum(has_replied) {
            return;
        }
        // A new leader may hold requests until it has committed an entry of its term.
        let is_established = self.is_established(step.position, step.cluster);
        for obligation in self.obligations.of_server(step.position) {
            let Duty::Answer(Request { server, .. }) = obligation.duty else { continue };
            let messages = obligation.began.messages..round.messages;
            let is_connected = |other| other == id || self.transit.has_delivered([id, other], &messages);
            // A leader that has lost its vote is about to step down.
            let is_served = members.votes(id) && members.contains(server) && is_connected(server);
            obligation.is_waived |=
                !is_served || !members.is_quorum(|other| has_replied(other) && is_connected(other));

            // A process that is blocked in the middle of an input has not seen the messages since.
            let has_applied = |(other, seen): (&ObservedServer, &Watched)| {
                other.inputs == seen.moment.inputs && other.observation.is_some_and(|now| last <= now.applied)
            };
            let servers = step.cluster.iter().zip(&self.servers);
            let is_ready = servers.filter(|(other, _)| [id, server].contains(&other.id)).all(has_applied);
            obligation.rounds = if is_established && is_ready { obligation.rounds + 1 } else { 0 };
        }
        let now = watched.moment;
        let Some(office) = &mut self.servers[step.position].office else { return };
        office.round = (now, step.now.last.index);
        office.followers.iter_mut().for_each(|(_, follower)| follower.has_replied = false);
    }
}
