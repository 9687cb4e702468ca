//! A ready-made process that combines a Raft implementation, a log store and a state machine.
//!
//! The replica first recovers its log, and handles no other work until recovery is complete. It
//! then passes each input to the implementation and processes all resulting outputs before it
//! handles the next input. Only committed entries may be [queued](backlog) for later. The replica
//! replies to a command once it has applied the command locally. It identifies commands by request
//! id rather than by log index, because a different command may have been committed at that index.
//!
//! Replicas communicate using their own frames, which carry the implementation's messages and
//! snapshot chunks. Separate modules handle the [backlog] of committed entries, [snapshots],
//! [membership changes](members), and new [formats] during a rolling upgrade.
//!
//! Some implementations expect each write to be durable [before the next
//! input](Writes::BeforeNextInput). For these, the replica buffers all inputs while a write is
//! pending. It also delays the outputs that came with the write: messages, committed entries, read
//! results and the new commit index.
//!
//! `Replica` is generic, so it is compiled in the crate that instantiates it. The small functions
//! in this crate that it calls for every input are marked `#[inline]` so that they can be inlined
//! across crates.

pub mod branches;
mod commands;
mod backlog;
mod formats;
mod members;
mod snapshots;
mod rounds;
mod copy;
mod state;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use backlog::Backlog;
use bytes::Bytes;
pub use commands::{frame_command, request_in, unframe_command};
use raft_types::{Configuration, EntryId, LogIndex, LogSlice, NodeId};
use raft_wal::{
    SECTOR,
    disk::{self, DiskResult},
};
use snapshots::Snapshots;

use crate::{
    adapter::{Adapter, Boot, Committed, Outputs, ReadOutcome, Recovered},
    frame::{self, Chunk, ChunkReply, Frame, Received},
    log_store::{DiskQueue, LogStore, StoreEvent},
    logging::{self, Level},
    message_kind::MessageKind,
    observation::{Description, Observation, Promise},
    process::{Context, Control, Input, Label, LocalTime, Outcome, Output, Process, RequestId},
    reasons::{HaltReason, Refusal},
    semantics::Writes,
    state_hasher::StateHasher,
    state_machine::StateMachine,
    threads::Threads,
};

/// A process composed of a Raft implementation `A`, a log store `L` and a state machine `S`.
#[derive(Debug)]
pub struct Replica<A, L, S> {
    boot: Boot,
    /// The length of a tick on this process's clock, in nanoseconds.
    tick: u64,
    store: L,
    disk: DiskQueue,
    phase: Phase<A, S>,
    /// Whether the replica tells the other members which [formats] it reads.
    announces: bool,
    /// Whether the replica halts when it finds that it has lost entries.
    halts_on_loss: bool,
    /// Inputs that arrived while the implementation [waits](Running::waits_for_write) for a write.
    held: VecDeque<Input>,
    /// The implementation's outputs. The buffers are reused for each input. What is left in them
    /// between two inputs waits for a write.
    outputs: Outputs,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "there is one in a replica, and it runs most of the time")]
enum Phase<A, S> {
    /// The log is being read.
    Recovering,
    /// The log is recovered, and inputs are handled.
    Running(Running<A, S>),
    /// The disk failed, or what was on it cannot be used.
    Halted,
}

#[derive(Debug)]
struct Running<A, S> {
    id: NodeId,
    raft: A,
    machine: S,
    machine_digest: u128,
    /// How many writes went to the log store, and how many of them are durable.
    writes: u64,
    durable: u64,
    /// Snapshots whose bytes became durable while the implementation waited for a write.
    saved_snapshots: VecDeque<EntryId>,
    /// A snapshot that the implementation has received itself. Its write waits until the bytes are durable.
    saving: Option<EntryId>,
    /// Whether each write has to be durable before the next input.
    writes_first: bool,
    /// The implementation's commit index at the last moment when it was not waiting for a write.
    settled_commit: LogIndex,
    /// Messages that wait until a write is durable, in order, each with the number of its write.
    promises: VecDeque<(u64, NodeId, Bytes)>,
    /// See [`Process::last_read`].
    last_read: Option<(RequestId, LogIndex)>,
    /// The last entry that was applied.
    applied: EntryId,
    /// If the state on disk is ahead of the implementation after a restart: the last entry that the
    /// state contains. The implementation hands out the entries up to there once more.
    ahead_to: Option<LogIndex>,
    backlog: Backlog,
    snapshots: Snapshots<S>,
    /// The newest [format](formats) that the replica has used so far. Its frames have this format.
    format: u8,
    /// When the replica next checks whether the others know which formats it reads.
    announce_at: LocalTime,
    /// The implementation has been told of all ticks up to this time.
    ticked_to: LocalTime,
    /// The requests whose commands were proposed here and are not applied yet.
    commands: BTreeSet<RequestId>,
    /// Reads that wait for an index, and then for the state machine to reach it.
    reads: BTreeMap<RequestId, Read>,
}

/// What a running replica writes to: its log store with the disk, and the outputs of the present input.
struct Io<'i, 'c, L> {
    store: &'i mut L,
    disk: &'i mut DiskQueue,
    context: &'i mut Context<'c>,
}

#[derive(Clone, Debug, Hash)]
struct Read {
    query: Bytes,
    /// The index for which the read waits. `None` until the implementation has confirmed the read.
    index: Option<LogIndex>,
}

impl<A: Adapter, L: LogStore, S: StateMachine> Replica<A, L, S> {
    /// Creates a replica that has not been started yet. `tick` is the length of a tick in
    /// nanoseconds.
    pub fn new(boot: Boot, tick: u64) -> Self {
        assert!(0 < tick, "the tick length must be greater than 0");
        Self {
            boot,
            tick,
            store: L::default(),
            disk: DiskQueue::default(),
            phase: Phase::Recovering,
            announces: false,
            halts_on_loss: false,
            held: VecDeque::new(),
            outputs: Outputs::default(),
        }
    }

    /// Makes the replica halt as soon as a message from a leader proves that this server has lost
    /// entries, for example because its disk was replaced with an older
    /// copy. By default, the replica refuses the message and keeps running, so that a simulation
    /// can show the consequences.
    #[must_use]
    pub fn halting_on_loss(self) -> Self {
        Self { halts_on_loss: true, ..self }
    }

    /// Returns the state machine, or `None` if the replica has not recovered yet.
    pub fn machine(&self) -> Option<&S> {
        Some(&self.running()?.machine)
    }

    fn running(&self) -> Option<&Running<A, S>> {
        if let Phase::Running(running) = &self.phase { Some(running) } else { None }
    }

    fn waits_for_write(&self) -> bool {
        self.running().is_some_and(Running::waits_for_write)
    }

    fn halt(&mut self, reason: String, context: &mut Context<'_>) {
        self.halt_for(HaltReason::Other(reason), context);
    }

    fn halt_for(&mut self, reason: HaltReason, context: &mut Context<'_>) {
        self.phase = Phase::Halted;
        context.emit(Output::Halt { reason });
    }

    fn on_disk(&mut self, id: disk::RequestId, result: DiskResult, context: &mut Context<'_>) {
        match self.store.complete(id, result, &mut self.disk) {
            Ok(event) => self.on_store(event, context),
            Err(error) => self.halt(error.to_string(), context),
        }
    }

    fn on_store(&mut self, event: StoreEvent, context: &mut Context<'_>) {
        let io = &mut Io { store: &mut self.store, disk: &mut self.disk, context };
        match (event, &mut self.phase) {
            (StoreEvent::Recovered(recovered), _) => match self.start(*recovered, context) {
                Ok(running) => self.phase = Phase::Running(running),
                Err(reason) => self.halt(reason, context),
            },
            (StoreEvent::Durable(number), Phase::Running(running)) => {
                running.persisted(number, io.context);
                running.keep_snapshot(io);
            }
            (StoreEvent::SnapshotSaved(last), Phase::Running(running)) if running.saving == Some(last) => {
                running.saving = None;
            }
            (StoreEvent::SnapshotSaved(last), Phase::Running(running)) if running.waits_for_write() => {
                running.saved_snapshots.push_back(last);
            }
            (StoreEvent::SnapshotSaved(last), Phase::Running(running)) => running.snapshot_saved(last, io),
            (StoreEvent::Pending | StoreEvent::Durable(_) | StoreEvent::SnapshotSaved(_), _) => (),
        }
    }

    fn start(&mut self, recovered: Recovered, context: &mut Context<'_>) -> Result<Running<A, S>, String> {
        recovered
            .log
            .check_order()
            .map_err(|error| format!("its log store has returned an invalid log: {error}"))?;
        let mut machine = S::default();
        let mut applied = EntryId::ORIGIN;
        if let Some(snapshot) = &recovered.snapshot {
            machine.restore(&snapshot.bytes).map_err(|error| error.to_string())?;
            applied = snapshot.meta.last;
            context.emit(Output::Reached { branch: branches::RECOVERED });
        }
        let mut recovered = recovered;
        let opened = machine.open(applied.index);
        let ahead_to = (applied.index < opened).then_some(opened);
        if ahead_to.is_some() {
            applied = last_applied(opened, &recovered.log)?;
            recovered.commit = recovered.commit.max(opened);
            context.emit(Output::Reached { branch: branches::STATE_ON_DISK });
        }
        let format = machine.format().max(formats::newest::<S>(&recovered.log));
        formats::readable::<S>("its log", format)?;
        let snapshots = Snapshots::new(&self.boot, self.tick, &recovered);
        // In scenarios, all choices are 0. The ids of the servers make their seeds differ.
        let seed = if A::DRAWS {
            context.choose(Label::SEED, 1 << 32) << 8 | self.boot.id.number() & 0xff
        } else {
            0
        };
        let mut boot = Boot { seed, ..self.boot.clone() };
        if S::IS_ON_DISK {
            // The state on disk must not be ahead of the log. Code that blocks does not work in the
            // background.
            let tuning = &mut boot.options.tuning;
            (tuning.apply_before_durable, tuning.max_busy_ticks) = (false, None);
        }
        let raft = A::start_with_store(&boot, recovered, self.store.take_values())?;
        Ok(Running {
            id: self.boot.id,
            writes: 0,
            durable: 0,
            saved_snapshots: VecDeque::new(),
            saving: None,
            writes_first: A::semantics(&self.boot.program).writes == Writes::BeforeNextInput,
            settled_commit: raft.observe().commit,
            backlog: Backlog::new(&raft, &boot, self.tick),
            raft,
            promises: VecDeque::new(),
            last_read: None,
            machine_digest: machine.digest(),
            machine,
            applied,
            ahead_to,
            snapshots,
            format,
            announce_at: context.now(),
            ticked_to: context.now(),
            commands: BTreeSet::new(),
            reads: BTreeMap::new(),
        })
    }

    /// Handles an input. While the implementation waits for a write, this must be an answer of the
    /// disk.
    fn take(&mut self, input: Input, context: &mut Context<'_>) {
        if let Phase::Running(running) = &mut self.phase
            && !running.waits_for_write()
        {
            running.snapshots.has_had_input = true;
            running.pass_time(context.now(), self.tick);
            running.repeat_chunks(context);
            if self.announces {
                running.announce(&self.boot, self.tick, context);
            }
        }
        match (input, &mut self.phase) {
            (_, Phase::Halted) => return,
            (Input::Start, _) => {
                self.store.open(&mut self.disk);
            }
            (Input::Disk { id, result }, _) => self.on_disk(id, result, context),
            (Input::Request { id, bytes: _ }, Phase::Recovering) => refuse(id, None, context),
            (Input::Control(_), Phase::Recovering) => {
                context.emit(Output::ControlRefused {
                    reason: Refusal::Other("it is still recovering".to_owned()),
                });
            }
            // A server that is still recovering ignores messages.
            (Input::Message { .. } | Input::Typed { .. } | Input::Timer, Phase::Recovering) => (),
            // `pass_time`, called above, has already told the implementation the time.
            (Input::Timer, Phase::Running(_)) => (),
            (Input::Message { from, bytes }, Phase::Running(running)) => {
                let io = &mut Io { store: &mut self.store, disk: &mut self.disk, context };
                if let Err(reason) = running.receive_frame(from, &bytes, io) {
                    let is_impossible = !running.raft.internals().excuses_peer();
                    context.emit(Output::MessageRefused { from, reason, is_impossible });
                    if self.halts_on_loss && running.raft.internals().has_lost_entries() {
                        self.halt_for(HaltReason::LostEntries, context);
                    }
                }
            }
            (Input::Typed { from, message }, Phase::Running(running)) => {
                running.raft.internals_mut().step_typed(from, &message);
            }
            (Input::Request { id, bytes }, Phase::Running(running)) => running.request(id, bytes, context),
            (Input::Control(control), Phase::Running(running)) => {
                running.control(control, &mut Io { store: &mut self.store, disk: &mut self.disk, context });
            }
        }
        self.settle(context);
    }
}

/// Message decoding for traces and checks.
impl<A: Adapter, L: LogStore, S: StateMachine> Replica<A, L, S> {
    /// Describes a message, or returns `None` if the bytes are not a valid message.
    pub fn describe(bytes: &[u8]) -> Option<Description> {
        match Frame::decode(bytes).ok()? {
            Frame::Message(message) => A::describe(message),
            Frame::Chunk(chunk) => {
                let Description { kind: _, term, promise: _ } = A::describe(chunk.message)?;
                Some(Description { kind: MessageKind::SnapshotChunk.name(), term, promise: Promise::None })
            }
            // A reply to a chunk has no term. It only says how much of the snapshot has arrived.
            Frame::Reply(_) => {
                let (kind, promise) = (MessageKind::SnapshotChunkReply.name(), Promise::None);
                Some(Description { kind, term: raft_types::Term(0), promise })
            }
        }
    }

    /// Returns the format number of a message, starting at 1. Any entries that the message adds to
    /// the log use this format or an older one.
    pub fn format_of(bytes: &[u8]) -> u8 {
        frame::format_of(bytes)
    }

    /// Renders a message as one line; see [`Adapter::render`].
    pub fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        match Frame::decode(bytes) {
            Ok(Frame::Message(message)) => A::render(message, command),
            Ok(Frame::Chunk(Chunk { last, snapshot_len, offset, bytes, message, .. })) => {
                let (end, message) = (offset.saturating_add(bytes.len() as u64), A::render(message, command));
                format!("SnapshotChunk {last} bytes {offset}..{end} of {snapshot_len} for {message}")
            }
            Ok(Frame::Reply(ChunkReply { last, received })) => match received {
                Received::Before(offset) => format!("SnapshotChunkReply {last} has {offset} bytes"),
                Received::HandedOver => format!("SnapshotChunkReply {last} handed over"),
            },
            Err(error) => format!("({error})"),
        }
    }
}

impl<A: Adapter, L: LogStore, S: StateMachine> Process for Replica<A, L, S> {
    fn uses_files(&self) -> bool {
        L::blocks() || S::IS_ON_DISK
    }

    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        if self.waits_for_write() {
            match input {
                Input::Disk { .. } => (),
                // When the write is durable, `deadline` asks for the timer again.
                Input::Timer => return,
                // An operator gets an answer at once.
                Input::Control(_) => {
                    return context.emit(Output::ControlRefused { reason: Refusal::WriteInProgress });
                }
                Input::Start | Input::Message { .. } | Input::Typed { .. } | Input::Request { .. } => {
                    return self.held.push_back(input);
                }
            }
        }
        self.take(input, context);
        while !self.waits_for_write()
            && let Some(input) = self.held.pop_front()
        {
            self.take(input, context);
        }
        if S::IS_ON_DISK && !L::blocks() {
            // Only replies depend on the state machine.
            context.postpone_files();
        }
    }

    fn deadline(&self) -> Option<LocalTime> {
        let running = self.running().filter(|running| !running.waits_for_write())?;
        let ticks = running.raft.ticks_until_timeout();
        let timeout = ticks.map(|ticks| running.ticked_to.after(ticks.saturating_mul(self.tick)));
        LocalTime::earlier(
            timeout,
            LocalTime::earlier(running.snapshots.deadline(), running.backlog.deadline()),
        )
    }

    fn observe(&self) -> Option<Observation> {
        let running = self.running()?;
        let Running { raft, machine_digest, applied, .. } = running;
        let mut shown = raft.observe();
        // After a restart, a Raft may count from 0 although its state machine begins at a snapshot.
        let restored = running.ahead_to.unwrap_or(running.snapshots.covered().min(applied.index));
        shown.commit = shown.commit.max(restored);
        // Entries that waited for an earlier write may have been applied since `settled_commit` was noted.
        let settled = running.settled_commit.max(applied.index);
        let commit = if running.waits_for_write() { settled } else { shown.commit };
        let machine_digest = machine_digest ^ raft.internals().own_state();
        Some(Observation { commit, applied: applied.index, machine_digest, ..shown })
    }

    fn digest(&self) -> u128 {
        if let Phase::Running(running) = &self.phase { running.raft.digest() } else { 0 }
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        self.copy().map(|copy| Box::new(copy) as Box<dyn Process>)
    }

    fn hash_state(&self, state: &mut StateHasher) -> bool {
        self.add_to(state)
    }

    fn contents(&self) -> BTreeMap<String, String> {
        if let Phase::Running(running) = &self.phase { running.machine.contents() } else { BTreeMap::new() }
    }

    fn reported_state(&self) -> Option<u128> {
        let running = self.running()?;
        Some(running.raft.internals().own_data().unwrap_or(running.machine_digest))
    }

    fn log(&self) -> Option<LogSlice> {
        self.running()?.raft.log()
    }

    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        crate::adapter::log_behind(&self.running()?.raft, index)
    }

    fn configuration(&self) -> Option<Configuration> {
        self.running()?.raft.configuration()
    }

    fn configuration_in_force(&self) -> Option<Configuration> {
        let running = self.running()?;
        // A change may be in force because of a commit that `observe` shows only after the write.
        let hides_commit =
            running.waits_for_write() && running.settled_commit < running.raft.observe().commit;
        running.raft.configuration_in_force().filter(|_| !hides_commit)
    }

    fn progress(&self) -> Vec<crate::FollowerProgress> {
        self.running().map(|running| running.raft.progress()).unwrap_or_default()
    }

    fn last_read(&self) -> Option<(RequestId, LogIndex)> {
        self.running()?.last_read
    }

    fn threads(&mut self) -> Option<&mut dyn Threads> {
        let Phase::Running(running) = &mut self.phase else { return None };
        running.raft.internals_mut().threads()
    }
}

impl<A: Adapter, S: StateMachine> Running<A, S> {
    /// Handles a frame from a peer's replica.
    fn receive_frame<L: LogStore>(
        &mut self,
        from: NodeId,
        bytes: &[u8],
        io: &mut Io<'_, '_, L>,
    ) -> Result<(), String> {
        formats::readable::<S>("the frame", frame::format_of(bytes))?;
        match Frame::decode(bytes)? {
            Frame::Message(message) => self.raft.step(from, message),
            Frame::Chunk(chunk) => self.take_chunk(from, &chunk, io),
            Frame::Reply(reply) => {
                self.take_chunk_reply(from, reply, io.context);
                Ok(())
            }
        }
    }

    /// Whether the implementation has to wait until a write is durable.
    fn waits_for_write(&self) -> bool {
        self.saving.is_some() || self.writes_first && self.durable < self.writes
    }

    /// Whether it ever has to. With asynchronous writes, it still waits for a snapshot that it has received itself.
    fn may_wait_for_write(&self) -> bool {
        self.writes_first || self.raft.internals().sends_snapshots()
    }

    fn supply_election_timeout(&mut self, boot: &Boot, context: &mut Context<'_>) {
        if self.raft.wants_election_timeout() {
            self.raft.set_election_timeout(election_timeout(boot, context));
        }
    }

    /// Notes that this write and all writes before it are durable.
    fn persisted(&mut self, number: u64, context: &mut Context<'_>) {
        while self.durable < number {
            self.durable += 1;
            let installed = self.install_snapshot(self.durable, context);
            self.raft.persisted();
            if installed {
                self.serve_reads(context);
            }
        }
        self.send_durable_promises(context);
    }

    /// Sends a frame in the [format](formats) of this replica: the newest one that occurs in its log,
    /// its snapshot or its state machine.
    fn send(&self, to: NodeId, frame: Bytes, context: &mut Context<'_>) {
        context.emit(Output::Send { to, bytes: frame::in_format(frame, self.format) });
    }

    /// Sends the messages whose writes are durable now.
    fn send_durable_promises(&mut self, context: &mut Context<'_>) {
        while let Some((write, ..)) = self.promises.front()
            && *write <= self.durable
            && let Some((_, to, message)) = self.promises.pop_front()
        {
            self.send(to, Frame::Message(&message).encode(), context);
        }
    }

    /// Tells the implementation how many whole ticks have passed since the last call, including
    /// those of a pause: see [`Adapter::advance`]. This comes before the input is handled.
    /// Otherwise ticks that passed before a heartbeat would be counted after it, as time without a leader.
    fn pass_time(&mut self, now: LocalTime, tick: u64) {
        let ticks = now.0.saturating_sub(self.ticked_to.0) / tick;
        if 0 < ticks {
            self.raft.advance(ticks);
            self.ticked_to.0 += ticks * tick;
        }
    }

    fn request(&mut self, id: RequestId, bytes: Bytes, context: &mut Context<'_>) {
        if !self.may_propose(S::format_of(&bytes), context) {
            return refuse(id, None, context);
        }
        let read = if S::is_query(&bytes) { self.raft.read(id) } else { Err(Refusal::ThroughLog) };
        let taken = match read {
            Ok(()) => {
                self.reads.insert(id, Read { query: bytes, index: None });
                return;
            }
            Err(Refusal::ThroughLog) => self.raft.propose(frame_command(id, &bytes)),
            Err(refusal) => Err(refusal),
        };
        match taken {
            Ok(()) => _ = self.commands.insert(id),
            Err(refusal) => {
                logging::explain_refusal(id.client, &refusal);
                let leader = if let Refusal::NotLeader { leader } = refusal { leader } else { None };
                refuse(id, leader, context);
            }
        }
    }

    fn control<L: LogStore>(&mut self, control: Control, io: &mut Io<'_, '_, L>) {
        let other = |reason: &str| Refusal::Other(reason.to_owned());
        let taken = match control {
            Control::Campaign => self.raft.campaign(),
            Control::Transfer(to) => self.raft.transfer(to),
            Control::Change(change) => self.change_members(change, io.context),
            Control::ForgetLeader => {
                let unsupported = || Err(Refusal::Other(format!("{} cannot forget its leader", A::NAME)));
                self.raft.internals_mut().forget_leader().unwrap_or_else(unsupported)
            }
            Control::Unreachable(peer) => self.raft.report_unreachable(peer),
            Control::Snapshot => self
                .raft
                .internals_mut()
                .take_own_snapshot()
                .unwrap_or_else(|| self.take_snapshot(io).map_err(other)),
            Control::Compact => self.compact(io).map_err(other),
        };
        if let Err(reason) = taken {
            io.context.emit(Output::ControlRefused { reason });
        }
    }

    /// Applies the committed entries, unless the state machine is busy.
    fn apply<L: LogStore>(&mut self, io: &mut Io<'_, '_, L>) -> Result<(), String> {
        if !self.backlog.is_due(io.context) {
            return Ok(());
        }
        while let Some(Committed { id: entry, command }) = self.backlog.next() {
            if self.applied.index.next() < entry.index {
                backlog::report_gap(&self.raft, self.applied.index, entry.index);
            }
            if self.applied.term < entry.term {
                self.take_snapshot_at_term_end(io);
            }
            let context = &mut *io.context;
            // Even the smallest record of a log takes a whole sector.
            self.snapshots.applied_bytes += SECTOR.max(command.as_ref().map_or(0, Bytes::len) as u64);
            if let Some(last) = self.ahead_to {
                // The state on disk contains the entry already.
                if command.is_none() {
                    self.apply_change(entry, context)?;
                }
                self.raft.applied(entry.index);
                self.ahead_to = (entry.index < last).then_some(last);
                continue;
            }
            self.machine.begin_entry(entry.index);
            if command.is_none() {
                self.apply_change(entry, context)?;
            } else if let Some((id, command)) = command.as_deref().and_then(unframe_command) {
                let is_read = S::is_query(command);
                let reply =
                    if is_read { self.machine.query(command) } else { self.machine.apply(id, command) };
                if self.commands.remove(&id) {
                    context.emit(Output::Reply { id, outcome: Outcome::Done(reply) });
                }
            }
            self.applied = entry;
        }
        if self.ahead_to.is_none() {
            self.machine_digest = self.machine.digest();
            self.raft.applied(self.applied.index);
        }
        self.serve_reads(io.context);
        Ok(())
    }

    fn note_reads(&mut self, reads: &mut Vec<(RequestId, ReadOutcome)>, context: &mut Context<'_>) {
        if reads.is_empty() {
            return;
        }
        for (id, outcome) in reads.drain(..) {
            match outcome {
                ReadOutcome::At(index) => {
                    self.last_read = Some((id, index));
                    self.reads.entry(id).and_modify(|read| read.index = Some(index));
                }
                ReadOutcome::Lost => {
                    if self.reads.remove(&id).is_some() {
                        refuse(id, None, context);
                    }
                }
            }
        }
        self.serve_reads(context);
    }

    /// Answers the reads whose index the state machine has reached.
    fn serve_reads(&mut self, context: &mut Context<'_>) {
        let Self { reads, applied, machine, .. } = self;
        reads.retain(|&id, Read { query, index }| {
            let waits = index.is_none_or(|index| applied.index < index);
            if let Some(index) = index.filter(|_| !waits) {
                let RequestId { client, sequence } = id;
                let applied = applied.index;
                logging::write(
                    Level::Debug,
                    "replica",
                    format_args!("{client} #{sequence} reads at index {index}, applied {applied}"),
                );
                context.emit(Output::Reply { id, outcome: Outcome::Done(machine.query(query)) });
            }
            waits
        });
    }
}

/// The last entry that a state on disk contains.
///
/// # Errors
/// When the log does not hold this entry.
fn last_applied(index: LogIndex, log: &LogSlice) -> Result<EntryId, String> {
    let entry = log.after(index).map(|rest| rest.prev());
    entry.ok_or_else(|| {
        format!(
            "its database has applied entries up to {index}, but its log ends at {}: either the Raft returns \
             committed entries before they are durable, or the database reports the wrong index",
            log.last().index
        )
    })
}

fn refuse(id: RequestId, leader: Option<NodeId>, context: &mut Context<'_>) {
    context.emit(Output::Reply { id, outcome: Outcome::Refused { leader } });
}

/// Draws an election timeout from T to 2T - 1 ticks. If all choices are 0, the timeout of each
/// server is one tick longer than that of the server before it. So in a quiet run, the servers do
/// not all start an election at once.
fn election_timeout(boot: &Boot, context: &mut Context<'_>) -> u64 {
    let base = boot.options.election_timeout_ticks;
    let choice = context.choose(Label::ELECTION_TIMEOUT, base);
    base + (choice + (boot.id.number() - 1) % base) % base
}
