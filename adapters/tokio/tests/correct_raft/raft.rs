//! The core as a task of tokio, in several designs.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, Hasher, RandomState},
    io,
    marker::PhantomData,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use wavetank_raft_core::RaftCore;
use wavetank_tokio::{
    Answer, Application, Kv, Network, Saved, Settings, apply,
    process::{
        Adapter, Boot, Committed, Observation, Outcome, Outputs, Persist, Recovered, Refusal,
        StateMachine as _,
        raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice, NodeId, Term},
    },
};

/// How a server differs from the plainest one.
pub(crate) trait Design: Send + Sync + 'static {
    /// Whether a task of its own writes to the disk.
    const HAS_WRITER: bool = false;
    /// Whether each write has a task of its own, instead of one writer for all.
    const SPAWNS_WRITERS: bool = false;
    /// Whether a response has the term that the server had before the call.
    const ANSWERS_WITH_EARLIER_TERM: bool = false;
    /// Whether a request for a leadership transfer hangs, instead of being refused.
    const TRANSFER_HANGS: bool = false;
    /// The reason with which every command is refused, if any.
    const REFUSAL: Option<&str> = None;

    /// Whether the server with this id waits until its writer has written this.
    fn waits_for(_write: &Persist, _id: NodeId) -> bool {
        true
    }

    /// Called whenever the server is asked to propose a command.
    fn on_proposal() {}
}

#[derive(Default, Serialize, Deserialize)]
struct OnDisk {
    term: u64,
    vote: Option<u64>,
    log: Vec<(u64, Option<Bytes>)>,
}

pub(crate) struct Store {
    disk: Saved<OnDisk>,
    machine: Kv,
    /// What the Raft last showed.
    shown: Observation,
}

impl Store {
    fn recovered(&self) -> Recovered {
        let entry = |(term, command): &(u64, Option<Bytes>)| Entry {
            term: Term(*term),
            payload: command.clone().into(),
        };
        let log = LogSlice::new(EntryId::ORIGIN, self.disk.log.iter().map(entry).collect()).unwrap();
        let hard_state = HardState::recovered(Term(self.disk.term), self.disk.vote.and_then(NodeId::new));
        Recovered { hard_state, commit: LogIndex(0), snapshot: None, log }
    }

    fn write(&mut self, write: &Persist) {
        self.disk.change(|disk| {
            if let Some(state) = write.hard_state {
                (disk.term, disk.vote) = (state.term().0, state.vote().map(NodeId::number));
            }
            if let Some(entries) = &write.entries {
                disk.log.truncate(entries.prev().index.0 as usize);
                let new =
                    entries.entries().iter().map(|entry| (entry.term.0, entry.payload.command().cloned()));
                disk.log.extend(new);
            }
        });
    }
}

/// A message of the Raft. A call is answered with the message that the Raft then sends to the caller.
#[derive(Serialize, Deserialize)]
pub(crate) struct Message {
    from: u64,
    bytes: Bytes,
}

enum Input {
    Call(Message, oneshot::Sender<Bytes>),
    Answer(Message),
    Propose(Bytes, oneshot::Sender<Outcome>),
}

pub(crate) struct Server<D> {
    inputs: mpsc::UnboundedSender<Input>,
    storage: Arc<Mutex<Store>>,
    design: PhantomData<D>,
}

/// A write, and where to say that it is durable.
type Order = (Persist, oneshot::Sender<()>);
type Orders = Arc<tokio::sync::Mutex<mpsc::UnboundedReceiver<Order>>>;

async fn write_some(storage: Arc<Mutex<Store>>, orders: Orders, count: usize) {
    let mut orders = orders.lock().await;
    for _ in 0..count {
        let Some((write, done)) = orders.recv().await else { return };
        storage.lock().unwrap().write(&write);
        _ = done.send(());
    }
}

/// What the task of a server has.
struct Task {
    raft: RaftCore,
    settings: Settings,
    storage: Arc<Mutex<Store>>,
    network: Network<Message>,
    inputs: mpsc::UnboundedSender<Input>,
    writer: mpsc::UnboundedSender<Order>,
    /// Each spawned writer takes the next of these, so that the writes stay in order.
    orders: Orders,
    /// The servers that have called.
    callers: BTreeMap<NodeId, oneshot::Sender<Bytes>>,
    /// The clients, by their commands.
    clients: BTreeMap<Bytes, oneshot::Sender<Outcome>>,
}

impl Task {
    async fn run<D: Design>(mut self, mut inputs: mpsc::UnboundedReceiver<Input>) {
        let tick = self.settings.heartbeat / self.settings.boot.options.heartbeat_ticks as u32;
        let mut clock = tokio::time::interval(tick.max(Duration::from_millis(1)));
        loop {
            self.drain::<D>().await;
            tokio::select! {
                biased;
                Some(input) = inputs.recv() => self.handle(input),
                _ = clock.tick() => self.raft.advance(1),
            }
        }
    }

    fn handle(&mut self, input: Input) {
        match input {
            Input::Call(Message { from, bytes }, caller) => {
                let from = NodeId::new(from).unwrap();
                self.callers.insert(from, caller);
                _ = self.raft.step(from, &bytes);
            }
            Input::Answer(Message { from, bytes }) => {
                _ = self.raft.step(NodeId::new(from).unwrap(), &bytes);
            }
            Input::Propose(command, reply) => match self.raft.propose(command.clone()) {
                Ok(()) => _ = self.clients.insert(command, reply),
                Err(Refusal::NotLeader { leader }) => _ = reply.send(Outcome::Refused { leader }),
                Err(_) => _ = reply.send(Outcome::Refused { leader: None }),
            },
        }
    }

    async fn write<D: Design>(&mut self, write: Persist) {
        if !D::HAS_WRITER {
            return self.storage.lock().unwrap().write(&write);
        }
        let waits = D::waits_for(&write, self.settings.boot.id);
        let (done, written) = oneshot::channel();
        _ = self.writer.send((write, done));
        if D::SPAWNS_WRITERS {
            tokio::spawn(write_some(Arc::clone(&self.storage), Arc::clone(&self.orders), 1));
        }
        if waits {
            _ = written.await;
        }
    }

    fn show(&self) {
        let mut store = self.storage.lock().unwrap();
        let Observation { applied, machine_digest, .. } = store.shown;
        store.shown = Observation { applied, machine_digest, ..self.raft.observe() };
    }

    async fn drain<D: Design>(&mut self) {
        loop {
            if self.raft.wants_election_timeout() {
                let shortest = self.settings.boot.options.election_timeout_ticks;
                self.raft
                    .set_election_timeout(shortest + RandomState::new().build_hasher().finish() % shortest);
            }
            let mut outputs = Outputs::default();
            self.raft.drain(&mut outputs);
            self.show();
            if outputs.is_empty() {
                return;
            }
            for write in outputs.writes {
                self.write::<D>(write).await;
                self.raft.persisted();
            }
            for (to, bytes) in outputs.sends.into_iter().chain(outputs.promises) {
                let told = RaftCore::describe(&bytes).unwrap();
                if told.kind.ends_with("Reply") {
                    _ = self.callers.remove(&to).map(|caller| caller.send(bytes));
                    continue;
                }
                let network = self.network.clone();
                let inputs = self.inputs.clone();
                let message = Message { from: self.settings.id(), bytes };
                tokio::spawn(async move {
                    let to = to.number();
                    if let Ok(bytes) = network.call(to, told.kind, told.term.0, &message).await {
                        _ = inputs.send(Input::Answer(Message { from: to, bytes }));
                    }
                });
            }
            let mut store = self.storage.lock().unwrap();
            for Committed { id, command } in outputs.committed {
                if let Some(command) = command {
                    let reply = apply(&mut store.machine, &command);
                    _ = self.clients.remove(&command).map(|waiting| waiting.send(Outcome::Done(reply)));
                }
                (store.shown.applied, store.shown.machine_digest) = (id.index, store.machine.digest());
                self.raft.applied(id.index);
            }
        }
    }
}

impl<D: Design> Application for Server<D> {
    const NAME: &'static str = "raft-core-on-tokio";

    type Storage = Arc<Mutex<Store>>;
    type Call = Message;

    fn open(_boot: &Boot) -> io::Result<Self::Storage> {
        let mut store =
            Store { disk: Saved::open("raft")?, machine: Kv::default(), shown: Observation::default() };
        let Recovered { hard_state, log, .. } = store.recovered();
        store.shown =
            Observation { term: hard_state.term(), vote: hard_state.vote(), last: log.last(), ..store.shown };
        Ok(Arc::new(Mutex::new(store)))
    }

    async fn start(
        settings: Settings,
        storage: Self::Storage,
        network: Network<Message>,
    ) -> Result<Self, String> {
        let raft = RaftCore::start(&settings.boot, storage.lock().unwrap().recovered())?;
        let (inputs, received) = mpsc::unbounded_channel();
        let (writer, orders) = mpsc::unbounded_channel();
        let orders = Arc::new(tokio::sync::Mutex::new(orders));
        if !D::SPAWNS_WRITERS {
            tokio::spawn(write_some(Arc::clone(&storage), Arc::clone(&orders), usize::MAX));
        }
        let task = Task {
            raft,
            settings,
            storage: Arc::clone(&storage),
            network,
            inputs: inputs.clone(),
            writer,
            orders,
            callers: BTreeMap::new(),
            clients: BTreeMap::new(),
        };
        tokio::spawn(task.run::<D>(received));
        Ok(Self { inputs, storage, design: PhantomData })
    }

    async fn answer(&self, call: Message) -> Option<Answer> {
        let (caller, answer) = oneshot::channel();
        let earlier = self.storage.lock().unwrap().shown.term;
        self.inputs.send(Input::Call(call, caller)).ok()?;
        let answer = answer.await.ok()?;
        let told = RaftCore::describe(&answer)?;
        let term = if D::ANSWERS_WITH_EARLIER_TERM { earlier } else { told.term };
        Some(Answer::new(&answer, term.0, told.promise))
    }

    async fn propose(&self, command: Bytes) -> Option<Outcome> {
        let (reply, replied) = oneshot::channel();
        D::on_proposal();
        if let Some(reason) = D::REFUSAL {
            wavetank_tokio::explain_refusal(reason);
            return Some(Outcome::Refused { leader: None });
        }
        self.inputs.send(Input::Propose(command, reply)).ok()?;
        replied.await.ok()
    }

    async fn transfer(&self, _to: u64) -> Result<(), String> {
        if D::TRANSFER_HANGS {
            std::future::pending::<()>().await;
        }
        Err(format!("{} cannot hand its leadership over", Self::NAME))
    }

    fn observe(storage: &Self::Storage, _server: Option<&Self>) -> Observation {
        storage.lock().unwrap().shown
    }

    fn log(storage: &Self::Storage) -> Vec<(u64, Option<Bytes>)> {
        storage.lock().unwrap().disk.log.clone()
    }
}
