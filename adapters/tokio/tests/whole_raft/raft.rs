//! The core on tokio, with a `Store`, snapshots, membership changes, reads and an operator's orders.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, Hasher, RandomState},
    io,
    marker::PhantomData,
    sync::{Arc, Mutex},
    thread,
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use wavetank_raft_core::RaftCore;
use wavetank_tokio::{
    Answer, Application, Content, LogView, Network, Receiver, Sender, Settings, Snapshot, Store, Tag,
    process::{
        Adapter, Boot, Committed, Control, Observation, Outcome, Outputs, Persist, ReadOutcome, Recovered,
        Refusal, RequestId, Semantics, StoredSnapshot,
        raft_core::{ConfChange, Entry, HardState, LogIndex, NodeId, Payload, SnapshotOutcome, Term},
        unframe_command,
    },
};

/// Where the log is written.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Writer {
    Task,
    SpawnBlocking,
    BlockInPlace,
    /// A thread with a runtime of its own.
    Thread,
}

/// When a server restores its state machine.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Restore {
    AtOpen,
    AtFirstTick,
    /// As `AtFirstTick`, but until the server has started, its storage shows what it will restore.
    AfterShowing,
    /// As `AtFirstTick`, but reads do not wait for that.
    AfterReads,
}

/// How a server differs from the plainest one.
pub(crate) trait Design: Send + Sync + 'static {
    const WRITER: Writer = Writer::Task;
    const RESTORE: Restore = Restore::AtOpen;
    /// Without this, entries are acknowledged before the thread has written them.
    const WAITS_FOR_ENTRIES: bool = true;

    fn open(boot: &Boot, describe: fn(&Written) -> (u64, Content)) -> io::Result<Store<Written>> {
        Store::open(boot, describe)
    }

    /// Sends all envelopes for one server.
    fn carry(
        network: Network<Envelope>,
        to: u64,
        mut envelopes: Envelopes,
    ) -> impl Future<Output = ()> + Send {
        async move {
            while let Some(envelope) = envelopes.recv().await {
                network.send(to, envelope.tag(), &envelope);
            }
        }
    }

    /// Begins to receive envelopes in another way than through the `Application`.
    fn listen(_mailbox: Mailbox) {}

    #[cfg(feature = "tonic")]
    fn rpcs() -> Vec<wavetank_tokio::grpc::Rpc> {
        Vec::new()
    }
}

/// A message of the core, and the snapshot that it is about.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Envelope {
    from: NodeId,
    bytes: Bytes,
    snapshot: Option<Snapshot>,
}

impl Envelope {
    pub(crate) fn tag(&self) -> Tag {
        let told = RaftCore::describe(&self.bytes).unwrap();
        Tag::new(told.kind, told.term.0).promising(told.promise)
    }
}

pub(crate) type Envelopes = mpsc::UnboundedReceiver<Envelope>;

enum Input {
    Envelope(Envelope),
    Propose(Bytes, oneshot::Sender<Outcome>),
    Read(Bytes, oneshot::Sender<Outcome>),
    Order(Control, oneshot::Sender<Result<(), Refusal>>),
}

/// Where the task of a server gets its inputs.
#[derive(Clone)]
pub(crate) struct Mailbox(mpsc::UnboundedSender<Input>);

impl Mailbox {
    pub(crate) fn post(&self, envelope: Envelope) {
        _ = self.0.send(Input::Envelope(envelope));
    }

    async fn ask<T>(&self, input: impl FnOnce(oneshot::Sender<T>) -> Input) -> Option<T> {
        let (reply, replied) = oneshot::channel();
        self.0.send(input(reply)).ok()?;
        replied.await.ok()
    }

    async fn order(&self, control: Control) -> Result<(), String> {
        let obeyed = self.ask(|reply| Input::Order(control, reply)).await.ok_or("it has ended")?;
        obeyed.map_err(|refusal| format!("{refusal:?}"))
    }
}

/// An entry, and the commit index when it was written. The core needs both durable in one step.
pub(crate) type Written = (Entry, LogIndex);

fn describe((entry, _): &Written) -> (u64, Content) {
    let content = match &entry.payload {
        Payload::Noop => Content::Noop,
        Payload::Command(command) => Content::Command(command.clone()),
        Payload::ConfChange(change) => Content::Change((**change).clone()),
    };
    (entry.term.0, content)
}

fn recovered(store: &Store<Written>) -> Recovered {
    let (term, vote) = store.vote();
    let commit = store.entries(..).iter().map(|(_, commit)| *commit).max().unwrap_or_default();
    Recovered {
        hard_state: HardState::recovered(Term(term), vote.and_then(NodeId::new)),
        commit,
        snapshot: store.snapshot().map(|meta| StoredSnapshot { meta, bytes: Bytes::new() }),
        log: store.log(),
    }
}

fn write(store: &Store<Written>, write: &Persist, offered: Option<Snapshot>) {
    if let Some(state) = write.hard_state {
        store.save_vote(state.term().0, state.vote().map(NodeId::number));
    }
    if write.snapshot.is_some() {
        store.install_snapshot(offered.unwrap());
    }
    if let Some(new) = &write.entries {
        store.append(
            new.first_index().0,
            new.entries().iter().map(|entry| (entry.clone(), write.commit)).collect(),
        );
    } else {
        let last = store.last().index.0;
        if let Some((entry, _)) = store.entries(last..).pop().filter(|(_, commit)| *commit < write.commit) {
            store.append(last, vec![(entry, write.commit)]);
        }
    }
}

type Job = Box<dyn FnOnce() + Send>;

fn start_thread() -> mpsc::UnboundedSender<Job> {
    let (jobs, mut waiting) = mpsc::unbounded_channel::<Job>();
    thread::spawn(move || {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            while let Some(job) = waiting.recv().await {
                job();
            }
        });
    });
    jobs
}

/// What the task of a server has.
struct Task<D> {
    raft: RaftCore,
    settings: Settings,
    store: Store<Written>,
    shown: Arc<Mutex<Option<Observation>>>,
    network: Network<Envelope>,
    peers: BTreeMap<NodeId, mpsc::UnboundedSender<Envelope>>,
    thread: Option<mpsc::UnboundedSender<Job>>,
    /// The snapshot that has arrived last.
    offered: Option<Snapshot>,
    /// The clients, by their commands.
    clients: BTreeMap<Bytes, oneshot::Sender<Outcome>>,
    /// Each read with its command, and the index for which it waits.
    reads: BTreeMap<RequestId, (Bytes, Option<LogIndex>)>,
    design: PhantomData<D>,
}

impl<D: Design> Task<D> {
    async fn run(mut self, mut inputs: mpsc::UnboundedReceiver<Input>) {
        let tick = self.settings.heartbeat / self.settings.boot.options.heartbeat_ticks as u32;
        if D::RESTORE != Restore::AtOpen {
            tokio::time::sleep(tick).await;
        }
        let mut ticked_to = tokio::time::Instant::now();
        loop {
            self.drain().await;
            let input = tokio::time::timeout_at(ticked_to + tick, inputs.recv()).await;
            // A lease must count the ticks of a pause before it serves a read.
            let ticks = (ticked_to.elapsed().as_nanos() / tick.as_nanos()) as u32;
            if 0 < ticks {
                ticked_to += ticks * tick;
                self.raft.advance(ticks.into());
            }
            match input {
                Ok(Some(input)) => self.handle(input),
                Ok(None) => return,
                Err(_tick) => (),
            }
        }
    }

    fn handle(&mut self, input: Input) {
        match input {
            Input::Envelope(Envelope { from, bytes, snapshot: None }) => _ = self.raft.step(from, &bytes),
            Input::Envelope(Envelope { from, bytes, snapshot: Some(snapshot) }) => {
                _ = self.raft.install_snapshot(from, snapshot.last, &bytes);
                self.offered = Some(snapshot);
            }
            Input::Order(control, operator) => _ = operator.send(self.obey(control)),
            Input::Propose(command, client) => {
                let taken = self.raft.propose(command.clone());
                self.keep_or_refuse(command, client, taken);
            }
            Input::Read(command, client) => {
                let (id, _) = unframe_command(&command).unwrap();
                let taken =
                    self.raft.read(id).inspect(|()| _ = self.reads.insert(id, (command.clone(), None)));
                self.keep_or_refuse(command, client, taken);
            }
        }
    }

    fn keep_or_refuse(
        &mut self,
        command: Bytes,
        client: oneshot::Sender<Outcome>,
        taken: Result<(), Refusal>,
    ) {
        match taken {
            Ok(()) => _ = self.clients.insert(command, client),
            Err(Refusal::NotLeader { leader }) => _ = client.send(Outcome::Refused { leader }),
            Err(_) => _ = client.send(Outcome::Refused { leader: None }),
        }
    }

    fn obey(&mut self, control: Control) -> Result<(), Refusal> {
        let done =
            |is_done: bool| if is_done { Ok(()) } else { Err(Refusal::Other("nothing is new".to_owned())) };
        match control {
            Control::Campaign => self.raft.campaign(),
            Control::Transfer(to) => self.raft.transfer(to),
            Control::Change(change) => self.raft.propose_change(change),
            Control::Snapshot => done(self.take_snapshot()),
            _ => done(self.compact(0)),
        }
    }

    fn covered(&self) -> u64 {
        self.store.snapshot().map_or(0, |snapshot| snapshot.last.index.0)
    }

    fn take_snapshot(&mut self) -> bool {
        let is_new = self.covered() < self.store.applied();
        if is_new {
            self.store.take_snapshot();
            self.raft.snapshot_available(self.store.snapshot().unwrap());
        }
        is_new
    }

    fn compact(&mut self, kept: u64) -> bool {
        let to = self.covered().saturating_sub(kept);
        let is_new = self.store.base().index.0 < to;
        if is_new {
            self.store.compact(to);
            self.raft.compact(LogIndex(to));
        }
        is_new
    }

    async fn write(&mut self, persist: Persist) {
        let waits = D::WAITS_FOR_ENTRIES || persist.hard_state.is_some() || persist.snapshot.is_some();
        let store = self.store.clone();
        let offered = self.offered.clone();
        let job = move || write(&store, &persist, offered);
        match D::WRITER {
            Writer::Task => job(),
            Writer::SpawnBlocking => tokio::task::spawn_blocking(job).await.unwrap(),
            Writer::BlockInPlace => tokio::task::block_in_place(job),
            Writer::Thread => {
                let (done, written) = oneshot::channel();
                let thread = self.thread.get_or_insert_with(start_thread);
                _ = thread.send(Box::new(job));
                _ = thread.send(Box::new(|| _ = done.send(())));
                if waits {
                    written.await.unwrap();
                }
            }
        }
    }

    fn send(&mut self, to: NodeId, bytes: Bytes, snapshot: Option<Snapshot>) {
        let peer = self.peers.entry(to).or_insert_with(|| {
            let (peer, envelopes) = mpsc::unbounded_channel();
            tokio::spawn(D::carry(self.network.clone(), to.number(), envelopes));
            peer
        });
        peer.send(Envelope { from: self.settings.boot.id, bytes, snapshot }).unwrap();
    }

    fn answer(&mut self, command: &Bytes, reply: Bytes) {
        if let Some(client) = self.clients.remove(command) {
            _ = client.send(Outcome::Done(reply));
        }
    }

    fn apply(&mut self, committed: Vec<Committed>) {
        for Committed { id, command } in committed {
            let reply = self.store.apply(id.index.0, command.as_deref());
            match command {
                Some(command) => self.answer(&command, reply),
                None => _ = self.raft.apply_change(id).unwrap(),
            }
            self.raft.applied(id.index);
        }
        let applied = LogIndex(self.store.applied());
        for (id, (command, index)) in std::mem::take(&mut self.reads) {
            if index.is_some_and(|index| index <= applied) {
                self.answer(&command, self.store.read(&command));
            } else {
                self.reads.insert(id, (command, index));
            }
        }
    }

    async fn drain(&mut self) {
        loop {
            if self.raft.wants_election_timeout() {
                let shortest = self.settings.boot.options.election_timeout_ticks;
                self.raft
                    .set_election_timeout(shortest + RandomState::new().build_hasher().finish() % shortest);
            }
            let mut outputs = Outputs::default();
            self.raft.drain(&mut outputs);
            *self.shown.lock().unwrap() = Some(self.raft.observe());
            if outputs.is_empty() {
                // This may compact entries in the very event in which they have arrived.
                let options = self.settings.boot.options.snapshots.clone();
                let is_due = options
                    .snapshot_every_entries
                    .is_some_and(|every| self.covered() + every <= self.store.applied());
                if (is_due || self.raft.wants_snapshot()) && self.take_snapshot() {
                    self.compact(options.keep_entries_behind_snapshot);
                    continue;
                }
                return;
            }
            for snapshot in outputs.snapshots {
                self.send(snapshot.to, snapshot.message, self.store.latest_snapshot());
                self.raft.report_snapshot(snapshot.to, SnapshotOutcome::Sent);
            }
            for write in outputs.writes {
                self.write(write).await;
                self.raft.persisted();
            }
            for (to, bytes) in outputs.sends.into_iter().chain(outputs.promises) {
                self.send(to, bytes, None);
            }
            for (id, outcome) in outputs.reads {
                match outcome {
                    ReadOutcome::At(index) => {
                        _ = self.reads.entry(id).and_modify(|read| read.1 = Some(index));
                    }
                    ReadOutcome::Lost => _ = self.reads.remove(&id),
                }
            }
            self.apply(outputs.committed);
        }
    }
}

pub(crate) struct Server<D> {
    mailbox: Mailbox,
    /// `None` until the state machine is restored.
    shown: Arc<Mutex<Option<Observation>>>,
    design: PhantomData<D>,
}

impl<D: Design> Application for Server<D> {
    const NAME: &'static str = "raft-core-on-tokio";
    const MEMBERS_CHANGE: bool = true;
    const BLOCKS_IN_PLACE: bool = matches!(D::WRITER, Writer::BlockInPlace);

    type Storage = Store<Written>;
    type Call = Envelope;

    fn semantics() -> Semantics {
        Semantics { confirms_answers: true, ..Semantics::default() }
    }

    #[cfg(feature = "tonic")]
    fn rpcs() -> Vec<wavetank_tokio::grpc::Rpc> {
        D::rpcs()
    }

    fn open(boot: &Boot) -> io::Result<Self::Storage> {
        D::open(boot, describe)
    }

    async fn start(
        settings: Settings,
        store: Self::Storage,
        network: Network<Envelope>,
    ) -> Result<Self, String> {
        let raft = RaftCore::start(&settings.boot, recovered(&store))?;
        let shown = Arc::new(Mutex::new((D::RESTORE == Restore::AtOpen).then(|| raft.observe())));
        let task = Task::<D> {
            raft,
            settings,
            store,
            shown: Arc::clone(&shown),
            network,
            peers: BTreeMap::new(),
            thread: None,
            offered: None,
            clients: BTreeMap::new(),
            reads: BTreeMap::new(),
            design: PhantomData,
        };
        let (inputs, received) = mpsc::unbounded_channel();
        tokio::spawn(task.run(received));
        D::listen(Mailbox(inputs.clone()));
        Ok(Self { mailbox: Mailbox(inputs), shown, design: PhantomData })
    }

    async fn answer(&self, envelope: Envelope) -> Option<Answer> {
        self.mailbox.post(envelope);
        None
    }

    async fn accept(&self, _sender: Sender<Envelope>, mut receiver: Receiver<Envelope>) {
        while let Ok(Some(envelope)) = receiver.receive().await {
            self.mailbox.post(envelope);
        }
    }

    async fn propose(&self, command: Bytes) -> Option<Outcome> {
        self.mailbox.ask(|client| Input::Propose(command, client)).await
    }

    async fn read(&self, command: Bytes) -> Option<Outcome> {
        if D::RESTORE == Restore::AfterReads && self.shown.lock().unwrap().is_none() {
            return Some(Outcome::Done(wavetank_tokio::apply(&mut Default::default(), &command)));
        }
        self.mailbox.ask(|client| Input::Read(command, client)).await
    }

    async fn campaign(&self) -> Result<(), String> {
        self.mailbox.order(Control::Campaign).await
    }

    async fn transfer(&self, to: u64) -> Result<(), String> {
        self.mailbox.order(Control::Transfer(NodeId::new(to).unwrap())).await
    }

    async fn propose_change(&self, change: ConfChange) -> Result<(), String> {
        self.mailbox.order(Control::Change(change)).await
    }

    async fn take_snapshot(&self) -> Result<(), String> {
        self.mailbox.order(Control::Snapshot).await
    }

    async fn compact(&self) -> Result<(), String> {
        self.mailbox.order(Control::Compact).await
    }

    fn observe(store: &Self::Storage, server: Option<&Self>) -> Observation {
        let stored = store.observe();
        let is_early = server.is_none() && D::RESTORE == Restore::AfterShowing;
        match server.and_then(|server| *server.shown.lock().unwrap()) {
            Some(shown) => {
                Observation { applied: stored.applied, machine_digest: stored.machine_digest, ..shown }
            }
            None if is_early || D::RESTORE == Restore::AtOpen => stored,
            None => Observation { commit: LogIndex(0), applied: LogIndex(0), machine_digest: 0, ..stored },
        }
    }

    fn view(store: &Self::Storage) -> Option<&dyn LogView> {
        Some(store)
    }
}
