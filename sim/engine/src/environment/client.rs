//! A client of the cluster: which servers it asks, how often, and when it times out. Its operations
//! come from its [`Workload`], such as [`KvWorkload`] for the built-in key-value store.
//!
//! A client does no IO. [`poll`](Client::poll) returns its requests, and [`reply`](Client::reply)
//! takes the answers. Each operation is [recorded](Recorder) before its request leaves, and each
//! answer when it is handled, so that the history can be checked.
//!
//! A client has one operation open at a time. It sends the request again, to another server, if the
//! answer takes too long or the request was refused. All attempts have the same [`RequestId`], so
//! the store recognizes a retry (§6.3). So all attempts together are one operation in the history.
//! An operation ends in one of three ways:
//!
//! - *Acknowledged*: an answer came.
//! - *Refused*: every attempt was refused. A refusal says that the attempt had no effect and never
//!   will. If one attempt had no answer, the operation is not refused.
//! - *Abandoned*: the client timed out. The operation may still take effect, because the request
//!   may be in a server's log or in the network.
//!
//! A refusal is final only because the connection of a client never delivers a request or a reply
//! twice, like real connections. Otherwise the first of two copies could be refused and the second
//! accepted. And a refusal that arrives twice could be counted as the refusal of another attempt.
//!
//! After an abandoned operation, the client continues with the next sequence number. This is
//! correct in both cases that can follow:
//!
//! - If the old request is applied before any newer one of this client, it takes effect late.
//! - If the old request comes after a newer one, the store answers that it is
//!   [stale](crate::kv::stale), and never applies it.
//!
//! Replies to an abandoned request are ignored, because the history already says that its outcome
//! is unknown.

mod options;
mod workload;
mod recorder;

use std::hash::Hash;

use bytes::Bytes;
use linearizability::OperationId;
use wavetank_process::{ClientId, Label, Outcome, RequestId, StateHasher, raft_core::NodeId};

use crate::environment::{
    choices::{Choices, Site, labels},
    time::{Span, Time},
};

pub use options::ClientOptions;
pub use recorder::{MakeRecorder, Recorder, recorder};
pub use workload::{KvWorkload, Turn, Workload};

/// Whether the clients of this recorder are those of the key-value store, which can be told only to read.
#[doc(hidden)]
pub fn has_reads(recorder: &dyn Recorder) -> bool {
    let read = KvWorkload::encode(&crate::environment::kv::Command::Get { key: String::new() });
    recorder.command(&read).is_some()
}

/// A request to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The receiver.
    pub to: NodeId,
    /// The id of the request; the same for all attempts.
    pub id: RequestId,
    /// The request, encoded.
    pub bytes: Bytes,
}

/// How many operations ended in each way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientCounts {
    /// Operations that got an answer.
    pub acknowledged: u64,
    /// Operations that got no answer, so their outcome is unknown.
    pub abandoned: u64,
    /// Operations that certainly had no effect.
    pub refused: u64,
}

/// The state of the last operation, as far as the client knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// The operation waits for an answer.
    Open,
    /// The operation was answered.
    Done(Bytes),
    /// The last answer was a refusal. An operation of a scenario can still be sent again until its
    /// timeout.
    Refused {
        /// The server that may accept the operation.
        leader: Option<NodeId>,
    },
    /// The operation was abandoned.
    TimedOut,
}

/// A client. See the [module's page](self).
#[derive(Clone, Debug)]
pub struct Client {
    id: ClientId,
    servers: Vec<NodeId>,
    options: ClientOptions,
    open: Option<OpenOperation>,
    /// When the next operation may begin. `None` before the first call of `poll`.
    rested_at: Option<Time>,
    /// The state of the last operation. `None` before the first.
    status: Option<Status>,
    last_sequence: u64,
    /// How many operations the client has begun by itself.
    begun: u64,
    stopped: bool,
    /// The server to ask first: it answered the last request, or was named as the leader.
    leader: Option<NodeId>,
    counts: ClientCounts,
}

/// An operation that waits for its answer.
#[derive(Clone, Debug)]
struct OpenOperation {
    operation: OperationId,
    id: RequestId,
    bytes: Bytes,
    /// How many times the client may send the request by itself. `None` if a scenario decides.
    attempts: Option<u64>,
    /// When the client times out.
    expires: Time,
    /// When the client sends the request again by itself.
    resend_at: Option<Time>,
    /// How often the request was sent.
    sent: u64,
    /// How many of these attempts were refused.
    refused: u64,
    /// The server to which the request was sent last.
    target: NodeId,
    /// The servers that a client that [retries in rounds](ClientOptions::tries_every_server) has yet to try
    /// in this round. Empty for other clients.
    untried: Vec<NodeId>,
}

impl OpenOperation {
    /// Sends the request again.
    fn send(&mut self, to: NodeId) -> Request {
        self.sent += 1;
        self.target = to;
        self.untried.retain(|server| *server != to);
        Request { to, id: self.id, bytes: self.bytes.clone() }
    }

    /// Whether the client may send the request again by itself.
    fn may_retry(&self) -> bool {
        self.attempts.is_some_and(|attempts| self.sent < attempts)
    }

    /// Whether every attempt was refused, so that the operation has no effect and never will.
    fn is_refused(&self) -> bool {
        self.sent <= self.refused
    }
}

/// One in this many operations goes to another server than the supposed leader.
const ELSEWHERE_ODDS: u64 = 4;

/// One in this many retries goes to the same server again, which may have accepted the request
/// already.
const AGAIN_ODDS: u64 = 4;

impl Client {
    /// A client of these servers.
    ///
    /// # Panics
    /// When there is no server.
    pub fn new(id: ClientId, servers: Vec<NodeId>, options: ClientOptions) -> Self {
        assert!(!servers.is_empty(), "client {} has no server to turn to", id.0);
        Self {
            id,
            servers,
            options,
            open: None,
            rested_at: None,
            status: None,
            last_sequence: 0,
            begun: 0,
            stopped: false,
            leader: None,
            counts: ClientCounts::default(),
        }
    }

    /// The client's id.
    pub fn id(&self) -> ClientId {
        self.id
    }

    /// Lets the client do what is due: time out, retry, or begin an operation. Returns at most one
    /// request. Another call at the same moment may return more.
    ///
    /// # Panics
    /// When something else recorded operations under this client's name.
    pub fn poll(&mut self, now: Time, choices: &mut Choices, recorder: &mut dyn Recorder) -> Option<Request> {
        if self.open.as_ref().is_some_and(|open| open.expires <= now) {
            self.time_out(recorder);
            self.rest(now, choices);
        }
        let request = if let Some(open) = &self.open {
            if open.resend_at.is_none_or(|at| now < at) {
                return None;
            }
            let to = match self.options.tries_every_server {
                true => self.next_in_round(choices)?,
                false => self.next_target(open.target, choices),
            };
            self.resend(to)
        } else {
            if self.rested_at.is_none() {
                self.rest(now, choices);
            }
            if !self.wants_more() || self.rested_at.is_none_or(|rested_at| now < rested_at) {
                return None;
            }
            self.begun += 1;
            let (client, sequence) = (self.id, self.last_sequence + 1);
            let asked = recorder.choose(&mut Turn { client, sequence, options: &self.options, choices });
            let to = self.first_target(choices);
            Some(self.begin(now, asked, to, Some(self.options.attempts), recorder))
        };
        // Perhaps no answer arrives.
        if let Some(open) = &mut self.open {
            open.resend_at = open.may_retry().then(|| now + self.options.retry_after);
        }
        request
    }

    /// Takes the answer of a server. Answers to anything but the open operation are ignored.
    ///
    /// # Panics
    /// When something else recorded operations under this client's name.
    pub fn reply(
        &mut self,
        now: Time,
        id: RequestId,
        outcome: Outcome,
        choices: &mut Choices,
        recorder: &mut dyn Recorder,
    ) {
        let Some(open) = self.open.take_if(|open| open.id == id) else { return };
        match outcome {
            Outcome::Done(bytes) => {
                recorder.complete(open.operation, &bytes, now);
                self.leader = Some(open.target);
                self.counts.acknowledged += 1;
                self.status = Some(Status::Done(bytes));
                self.rest(now, choices);
            }
            Outcome::Refused { leader } => {
                let open = self.open.insert(open);
                open.refused += 1;
                let hopeless = open.attempts.is_some() && !open.may_retry() && open.is_refused();
                self.heed_refusal(now, leader);
                if hopeless {
                    self.time_out(recorder);
                    self.rest(now, choices);
                }
            }
        }
    }

    /// Adds what decides how the client takes answers. The client does nothing by itself while time
    /// stands still.
    pub(crate) fn hash_state(&self, state: &mut StateHasher) {
        let open = self.open.as_ref().map(|open| (open.id, open.sent, open.refused, open.target));
        (open, self.last_sequence, self.leader).hash(state);
    }

    /// When [`poll`](Self::poll) next has something to do. `None` if it has nothing to do before an
    /// answer arrives.
    pub fn deadline(&self) -> Option<Time> {
        match &self.open {
            Some(open) => Some(open.resend_at.map_or(open.expires, |at| at.min(open.expires))),
            None => self.wants_more().then_some(self.rested_at.unwrap_or(Time::ZERO)),
        }
    }

    /// Stops the client from beginning new operations. An open one continues.
    pub fn stop(&mut self) {
        self.stopped = true;
    }

    /// Whether no operation is open.
    pub fn is_idle(&self) -> bool {
        self.open.is_none()
    }

    /// Whether no operation is open, and none will be begun.
    pub fn is_done(&self) -> bool {
        self.is_idle() && !self.wants_more()
    }

    /// The operation that is open.
    pub fn open(&self) -> Option<OperationId> {
        self.open.as_ref().map(|open| open.operation)
    }

    /// The state of the last operation. `None` before the first.
    pub fn status(&self) -> Option<&Status> {
        self.status.as_ref()
    }

    /// If the client always asks the same server first: that server.
    pub fn only(&self) -> Option<NodeId> {
        self.options.only
    }

    /// How many operations ended in each way.
    pub fn counts(&self) -> ClientCounts {
        self.counts
    }

    /// For scenarios: begins this operation at this server, and sends it again only when [told
    /// to](Self::resend). If another operation is still open, the client stops waiting for it. The
    /// timeout applies as usual, when [`poll`](Self::poll) is called.
    ///
    /// # Panics
    /// When something else recorded operations under this client's name.
    pub fn submit(&mut self, now: Time, request: Bytes, to: NodeId, recorder: &mut dyn Recorder) -> Request {
        self.time_out(recorder);
        self.begin(now, request, to, None, recorder)
    }

    /// Chooses an operation for [`submit`](Self::submit).
    pub(crate) fn choose(&self, is_read: bool, choices: &mut Choices, recorder: &mut dyn Recorder) -> Bytes {
        let read_percent = if is_read { 100 } else { 0 };
        let options = &ClientOptions { read_percent, ..self.options.clone() };
        recorder.choose(&mut Turn { client: self.id, sequence: self.last_sequence + 1, options, choices })
    }

    /// For scenarios: sends the open request once more. `None` if no request is open.
    pub fn resend(&mut self, to: NodeId) -> Option<Request> {
        let open = self.open.as_mut()?;
        self.status = Some(Status::Open);
        Some(open.send(to))
    }

    fn wants_more(&self) -> bool {
        !self.stopped && self.begun < self.options.operations
    }

    /// The site of this client's choices of one kind.
    fn site(&self, label: Label) -> Site {
        Site::of(label, self.id.0)
    }

    fn rest(&mut self, now: Time, choices: &mut Choices) {
        let mut rested_at = now;
        if self.wants_more() {
            let ClientOptions { think_min, think_mean, .. } = self.options;
            rested_at += choices.latency(self.site(labels::CLIENT_PAUSE), think_min, think_mean);
        }
        self.rested_at = Some(rested_at);
    }

    fn begin(
        &mut self,
        now: Time,
        request: Bytes,
        to: NodeId,
        attempts: Option<u64>,
        recorder: &mut dyn Recorder,
    ) -> Request {
        let operation = recorder.invoke(self.id, &request, now);
        self.last_sequence += 1;
        let mut open = OpenOperation {
            operation,
            id: RequestId { client: self.id, sequence: self.last_sequence },
            bytes: request,
            attempts,
            expires: now + self.options.timeout,
            resend_at: None,
            sent: 0,
            refused: 0,
            target: to,
            untried: if self.options.tries_every_server { self.servers.clone() } else { Vec::new() },
        };
        let request = open.send(to);
        self.open = Some(open);
        self.status = Some(Status::Open);
        request
    }

    /// Reacts to a refusal, which may name the leader.
    fn heed_refusal(&mut self, now: Time, leader: Option<NodeId>) {
        self.status = Some(Status::Refused { leader });
        self.leader = leader.filter(|leader| self.servers.contains(leader));
        if let Some(OpenOperation { resend_at: Some(resend_at), target, untried, .. }) = &mut self.open {
            // If the refusal names another server, the client asks that server at once. Otherwise
            // there is probably an election, and the client waits.
            let elsewhere = self.leader.is_some_and(|leader| leader != *target);
            // A client that retries in rounds waits only between rounds.
            let goes_on = if self.options.tries_every_server { !untried.is_empty() } else { elsewhere };
            let pause = if goes_on { Span::ZERO } else { self.options.retry_after };
            *resend_at = (now + pause).min(*resend_at);
        }
    }

    /// Stops waiting for the open operation, if there is one.
    pub(crate) fn time_out(&mut self, recorder: &mut dyn Recorder) {
        let Some(open) = self.open.take() else { return };
        if open.is_refused() {
            recorder.fail(open.operation);
            self.counts.refused += 1;
        } else {
            recorder.abandon(open.operation);
            self.counts.abandoned += 1;
            self.status = Some(Status::TimedOut);
            // The last server may be cut off.
            self.leader = None;
        }
    }

    /// The server to ask first: usually the leader, if one is known. Sometimes another server is
    /// chosen, to test that it gives no wrong answer.
    fn first_target(&self, choices: &mut Choices) -> NodeId {
        if let Some(only) = self.options.only {
            return only;
        }
        let site = self.site(labels::CLIENT_TARGET);
        let Some(leader) = self.leader else { return *choices.pick(site, &self.servers) };
        let others = self.servers_but(leader);
        if others.is_empty() {
            return leader;
        }
        if choices.chance(site, 1, ELSEWHERE_ODDS) { *choices.pick(site, &others) } else { leader }
    }

    /// The server to ask after `last`: the leader if it is known and is not `last`, otherwise any
    /// other server.
    fn next_target(&self, last: NodeId, choices: &mut Choices) -> NodeId {
        match self.leader {
            Some(leader) if leader != last => leader,
            Some(_) | None => match self.servers_but(last).as_slice() {
                [] => last,
                _ if choices.chance(self.site(labels::CLIENT_TARGET), 1, AGAIN_ODDS) => last,
                others => *choices.pick(self.site(labels::CLIENT_TARGET), others),
            },
        }
    }

    /// Returns the next server of the current round, and starts a new round if necessary. The supposed
    /// leader comes first. Returns `None` if no operation is open.
    fn next_in_round(&mut self, choices: &mut Choices) -> Option<NodeId> {
        let site = self.site(labels::CLIENT_TARGET);
        let untried = &mut self.open.as_mut()?.untried;
        if untried.is_empty() {
            untried.clone_from(&self.servers);
        }
        let leader = self.leader.filter(|leader| untried.contains(leader));
        Some(leader.unwrap_or_else(|| *choices.pick(site, untried)))
    }

    /// Makes a client that retries in rounds try these servers too, from its next round on.
    pub(crate) fn learn_of(&mut self, members: impl Iterator<Item = NodeId>) {
        if !self.options.tries_every_server {
            return;
        }
        for member in members {
            if !self.servers.contains(&member) {
                self.servers.push(member);
            }
        }
    }

    fn servers_but(&self, one: NodeId) -> Vec<NodeId> {
        self.servers.iter().copied().filter(|&server| server != one).collect()
    }
}

#[cfg(test)]
mod tests;
