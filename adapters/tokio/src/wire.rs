//! Connects a server's tasks to the simulator. Tracks the messages they have sent and the responses
//! they are waiting for.
//!
//! gRPC has no timeout of its own, and TCP hides the loss of a message. Here, nothing is sent twice, so a loss
//! must end the RPC. A server therefore *probes* a peer that it has waited for too long, and ends the RPC only
//! when the peer responds, as a reset of the connection would. An unreachable peer keeps the RPC waiting.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use tokio::{sync::oneshot, time::timeout};
use wavetank_process::{Output, fs, message, raft_core::NodeId};

use crate::{
    message::{Message, MessageType, Protocol, Signal, Tag},
    streams::{Broken, Inbox, Opened, StreamId, Streams},
    system::{self, lock},
};

/// How often a peer is probed in an election timeout.
const PROBES: u32 = 4;

/// The error returned when a call is not answered in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unanswered;

impl fmt::Display for Unanswered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the call was not answered in time")
    }
}

impl std::error::Error for Unanswered {}

/// The connections of one incarnation of a server.
pub(crate) struct Wire {
    pub(crate) server: NodeId,
    /// How long a call waits for its answer. An RPC probes its server after this time.
    limit: Duration,
    state: Mutex<Traffic>,
}

struct Traffic {
    /// Each output with the number of operations on files that came before it.
    outputs: Vec<(u64, Output)>,
    callers: BTreeMap<u64, Caller>,
    handlers: Vec<Handler>,
    streams: Streams,
    /// The number of the latest call or stream.
    last_number: u64,
    /// When probes may next be sent, on the server's clock.
    next_probes: u64,
}

/// A task that waits for an answer.
struct Caller {
    answer: oneshot::Sender<Bytes>,
    /// The server to probe, once an RPC has waited too long.
    overdue_at: Option<NodeId>,
}

/// A task that answers an RPC.
struct Handler {
    caller: NodeId,
    number: u64,
    /// It is dropped when the caller gives up.
    is_wanted: oneshot::Sender<()>,
}

/// Tells the peer when a caller stops waiting for an RPC, unless it is [done](Self::done).
pub(crate) struct Cancel(Option<Box<dyn FnOnce() + Send>>);

impl Cancel {
    pub(crate) fn done(mut self) {
        self.0 = None;
    }
}

impl Drop for Cancel {
    fn drop(&mut self) {
        if let Some(tell) = self.0.take() {
            tell();
        }
    }
}

impl Traffic {
    fn emit(&mut self, output: Output) {
        self.outputs.push((fs::simulated::count_operations(), output));
    }

    fn send(&mut self, to: NodeId, message: &Message) {
        self.emit(Output::Send { to, bytes: message::encode(message) });
    }

    /// Sends a message about calls. It has no term.
    fn signal(&mut self, to: NodeId, number: u64, way: MessageType, kind: &str, body: Bytes) {
        self.send(to, &Message { number, way, tag: Tag::new(kind, 0), body });
    }

    /// Probes each peer that an RPC has waited for too long.
    fn probe(&mut self, now: u64, interval: Duration) {
        if now < self.next_probes {
            return;
        }
        let waiting = self.callers.values().filter(|caller| !caller.answer.is_closed());
        let of_calls = waiting.filter_map(|caller| caller.overdue_at);
        for peer in BTreeSet::from_iter(of_calls.chain(self.streams.silent_peers(now))) {
            self.signal(peer, self.last_number, MessageType::GrpcProbe, "RpcProbe", Bytes::new());
            self.next_probes = now + interval.as_nanos() as u64;
        }
    }

    fn answer_probe(&mut self, from: NodeId, probe: &Message) {
        let is_running = |handler: &&Handler| handler.caller == from && !handler.is_wanted.is_closed();
        let running = Vec::from_iter(self.handlers.iter().filter(is_running).map(|handler| handler.number));
        self.signal(from, probe.number, MessageType::GrpcRunning, "RpcProbeReply", message::encode(&running));
    }

    /// Fails the overdue calls that a peer does not handle: their request or their answer was lost.
    fn fail_lost_calls(&mut self, from: NodeId, reply: &Message) {
        let Ok(running) = message::decode::<Vec<u64>>(&reply.body) else { return };
        self.callers.retain(|number, caller| {
            let was_probed = caller.overdue_at == Some(from) && *number <= reply.number;
            !was_probed || running.contains(number)
        });
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}

/// What a message asks of the application.
pub(crate) enum Arrival {
    /// A call, or a message that needs no answer.
    Message(Message),
    Stream(Protocol, Outlet, Inbox),
}

/// # Panics
/// When the number is 0.
pub(crate) fn peer(number: u64) -> NodeId {
    NodeId::new(number).expect("servers are numbered from 1")
}

impl Wire {
    /// Each incarnation has numbers of its own, so that it drops the answers to calls of others.
    pub(crate) fn new(server: NodeId, incarnation: u64, election_timeout: Duration) -> Arc<Self> {
        // A stream must break soon enough that the next one can prevent an election.
        let streams = Streams::new(incarnation, election_timeout.as_nanos() as u64 / 2);
        let state = Traffic {
            outputs: Vec::new(),
            callers: BTreeMap::new(),
            handlers: Vec::new(),
            streams,
            last_number: incarnation << 32,
            next_probes: 0,
        };
        Arc::new(Self { server, limit: election_timeout, state: Mutex::new(state) })
    }

    /// Adds an output at this moment: after the operations on files that are already done, and
    /// before any later ones.
    pub(crate) fn emit(&self, output: Output) {
        lock(&self.state).emit(output);
    }

    /// Takes the outputs since the last time.
    pub(crate) fn take_outputs(&self) -> Vec<(u64, Output)> {
        std::mem::take(&mut lock(&self.state).outputs)
    }

    pub(crate) fn send(&self, to: NodeId, tag: Tag, body: Bytes) {
        lock(&self.state)
            .send(to, &Message { number: 0, way: MessageType::Single, tag: tag.sent_by(self.server), body });
    }

    /// Sends a call, and waits for the body of its answer.
    pub(crate) async fn call(
        self: &Arc<Self>,
        to: NodeId,
        way: MessageType,
        tag: Tag,
        body: Bytes,
    ) -> Result<Bytes, Unanswered> {
        let (caller, mut answer) = oneshot::channel();
        let number = {
            let mut state = lock(&self.state);
            let number = state.next_number();
            state.callers.retain(|_, caller| !caller.answer.is_closed());
            state.callers.insert(number, Caller { answer: caller, overdue_at: None });
            state.send(to, &Message { number, way, tag: tag.sent_by(self.server), body });
            number
        };
        if !matches!(way, MessageType::GrpcCall) {
            return timeout(self.limit, answer).await.ok().and_then(Result::ok).ok_or(Unanswered);
        }
        let wire = Arc::clone(self);
        let tell =
            move || lock(&wire.state).signal(to, number, MessageType::GrpcCancel, "RpcCancel", Bytes::new());
        let cancel = Cancel(Some(Box::new(tell)));
        let answer = match timeout(self.limit, &mut answer).await {
            Ok(answer) => answer,
            Err(_) => {
                lock(&self.state).callers.entry(number).and_modify(|caller| caller.overdue_at = Some(to));
                answer.await
            }
        };
        cancel.done();
        answer.map_err(|_| Unanswered)
    }

    /// Counts a handler as running, and waits until the caller gives its call up.
    pub(crate) async fn cancelled(&self, caller: NodeId, number: u64) {
        let (is_wanted, cancelled) = oneshot::channel();
        {
            let handlers = &mut lock(&self.state).handlers;
            handlers.retain(|handler| !handler.is_wanted.is_closed());
            handlers.push(Handler { caller, number, is_wanted });
        }
        _ = cancelled.await;
    }

    /// Answers a call. A message that was sent one way gets no answer.
    pub(crate) fn answer(&self, to: NodeId, call: &Message, tag: Tag, body: Bytes) {
        let way = match call.way {
            MessageType::Call => MessageType::Answer,
            MessageType::GrpcCall => MessageType::GrpcAnswer,
            MessageType::Answer
            | MessageType::GrpcAnswer
            | MessageType::GrpcCancel
            | MessageType::GrpcProbe
            | MessageType::GrpcRunning
            | MessageType::Single
            | MessageType::Stream(..) => return,
        };
        lock(&self.state)
            .send(to, &Message { number: call.number, way, tag: tag.answering(&call.tag), body });
    }

    pub(crate) fn open(self: &Arc<Self>, to: NodeId, protocol: Protocol) -> (Outlet, Inbox) {
        let number = lock(&self.state).next_number();
        self.ends(self.with_streams(|streams, now| streams.open(to, number, protocol, now)))
    }

    /// Whether this is an answer for which no task waits any more.
    pub(crate) fn is_late(&self, message: &Message) -> bool {
        let is_answer = matches!(message.way, MessageType::Answer | MessageType::GrpcAnswer);
        let state = lock(&self.state);
        is_answer && state.callers.get(&message.number).is_none_or(|caller| caller.answer.is_closed())
    }

    /// Passes a message on to the task that waits for it. Returns what is new to the application.
    pub(crate) fn receive(self: &Arc<Self>, from: NodeId, message: Message) -> Option<Arrival> {
        match message.way {
            MessageType::Call | MessageType::GrpcCall | MessageType::Single => {
                Some(Arrival::Message(message))
            }
            MessageType::Answer | MessageType::GrpcAnswer => {
                // The task may have stopped waiting.
                _ = lock(&self.state).callers.remove(&message.number)?.answer.send(message.body);
                None
            }
            MessageType::GrpcProbe => {
                lock(&self.state).answer_probe(from, &message);
                None
            }
            MessageType::GrpcRunning => {
                lock(&self.state).fail_lost_calls(from, &message);
                self.with_streams(|streams, now| streams.reset_silent(from, now));
                None
            }
            MessageType::GrpcCancel => {
                let is_meant = |handler: &Handler| handler.caller == from && handler.number == message.number;
                lock(&self.state).handlers.retain(|handler| !is_meant(handler));
                None
            }
            MessageType::Stream(protocol, _) => {
                let (outlet, inbox) =
                    self.ends(self.with_streams(|streams, now| streams.receive(from, message, now))?);
                Some(Arrival::Stream(protocol, outlet, inbox))
            }
        }
    }

    /// Lets the streams and RPCs notice that time has passed.
    pub(crate) fn pass_time(&self) {
        self.with_streams(Streams::pass_time);
        lock(&self.state).probe(system::now().unwrap_or_default(), self.limit / PROBES);
    }

    fn ends(self: &Arc<Self>, Opened { id, inbox, is_there }: Opened) -> (Outlet, Inbox) {
        (Outlet { wire: Arc::clone(self), id, is_there }, inbox)
    }

    /// Calls the streams with the present time, and sends their messages.
    fn with_streams<R>(&self, action: impl FnOnce(&mut Streams, u64) -> R) -> R {
        let mut state = lock(&self.state);
        let result = action(&mut state.streams, system::now().unwrap_or_default());
        for (to, message) in std::mem::take(&mut state.streams.outbox) {
            state.send(to, &message);
        }
        result
    }
}

/// Where the items of a stream are sent. When it is dropped, the peer learns that no more follow.
pub(crate) struct Outlet {
    wire: Arc<Wire>,
    id: StreamId,
    /// It is closed when the stream is broken.
    pub(crate) is_there: oneshot::Receiver<()>,
}

impl Outlet {
    pub(crate) fn peer(&self) -> NodeId {
        self.id.peer
    }

    pub(crate) fn send(&self, tag: Tag, item: Bytes) -> Result<(), Broken> {
        let tag = tag.sent_by(self.wire.server);
        self.wire.with_streams(|streams, now| streams.send(self.id, tag, item, now))
    }

    /// What breaks this stream.
    pub(crate) fn cancel(&self) -> Cancel {
        let wire = Arc::clone(&self.wire);
        let id = self.id;
        Cancel(Some(Box::new(move || {
            wire.with_streams(|streams, now| streams.signal(id, Signal::Reset, now));
        })))
    }

    pub(crate) fn signal(&self, signal: Signal) {
        self.wire.with_streams(|streams, now| streams.signal(self.id, signal, now));
    }
}

impl Drop for Outlet {
    fn drop(&mut self) {
        self.signal(Signal::End);
    }
}
