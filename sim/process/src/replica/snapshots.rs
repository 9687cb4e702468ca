//! Snapshots (§5). A replica takes a snapshot after applying a number of entries, and sends it to
//! followers that need entries which have been compacted. A lagging follower replaces its log with
//! the snapshot it receives.
//!
//! Safety depends on the order in which data becomes durable:
//!
//! - The snapshot data is saved before the log references the snapshot, and before the
//!   implementation is notified of it.
//! - Entries are removed only after the log references a snapshot that covers them.
//! - A snapshot from a peer is first received in full, restored into a new state machine, and
//!   saved. Only then is the accompanying message delivered to the implementation, which may still
//!   decide that it does not need the snapshot. Other messages are handled in the meantime.
//!
//! Serializing a large state is slow, so the replica does it incrementally from an immutable copy
//! and handles other inputs between the steps.

use std::{collections::VecDeque, hash::Hash};

use bytes::Bytes;
use raft_types::{
    Entry, EntryId, LogIndex, LogSlice, NodeId, Payload, SnapshotHandle, SnapshotMeta, SnapshotOutcome, Term,
};

use super::{Io, Replica, Running, branches};
use crate::{
    abort::Abort,
    adapter::{Adapter, Boot, Persist, Recovered, SnapshotSend, StoredSnapshot},
    frame::{Chunk, ChunkReply, Frame, Received},
    log_store::LogStore,
    options::SnapshotOptions,
    process::{Context, LocalTime, Output},
    state_hasher::StateHasher,
    state_machine::{SnapshotSteps, StateMachine},
    transfer::{Arrival, Incoming, Outgoing, Overdue, Pace, Progress},
};

/// The part of a replica that deals with snapshots.
#[derive(Debug)]
pub(super) struct Snapshots<S> {
    options: SnapshotOptions,
    pace: Pace,
    log_per_snapshot: u64,
    /// See [`Tuning::snapshots_at_term_end`](crate::Tuning::snapshots_at_term_end).
    at_term_end: bool,
    /// How many bytes of a snapshot are made in one step.
    step: usize,
    /// The time between two steps, in which other inputs are handled.
    pause: u64,
    /// The latest snapshot, which the implementation may send.
    latest: Option<StoredSnapshot>,
    /// The CRC-32 of the latest snapshot's bytes.
    latest_checksum: u32,
    /// The snapshot of our own state machine that is being taken, until the log names it.
    taking: Option<Taking>,
    /// The log in memory begins after this index.
    base: LogIndex,
    /// Whether the process has handled an input since its recovery.
    pub(super) has_had_input: bool,
    /// How many bytes of the log were applied since a snapshot was last taken.
    pub(super) applied_bytes: u64,
    outgoing: Outgoing,
    incoming: Option<Incoming>,
    /// A snapshot that was received completely. It is being saved, or was offered to the
    /// implementation.
    received: Option<ReceivedSnapshot<S>>,
    /// A snapshot that was offered without its bytes, because the state machine already contains it.
    needless: Option<EntryId>,
    /// Snapshots that the implementation installs by writes that are not durable yet.
    installing: VecDeque<Installing<S>>,
}

#[derive(Debug)]
struct Taking {
    meta: SnapshotMeta,
    stage: Making,
    /// The CRC-32 of the bytes made so far.
    checksum: u32,
    /// The last write that was handed out when the snapshot was taken. When this write is durable,
    /// the snapshot's last entry is durable too. That entry may have been applied before it was
    /// durable.
    write: u64,
}

/// How far a snapshot of our own state machine has got.
#[derive(Debug)]
enum Making {
    /// `bytes` are the snapshot's first bytes. The next step is due at `next`.
    Begun { steps: Box<dyn SnapshotSteps>, bytes: Vec<u8>, next: LocalTime },
    /// The snapshot is complete, and being saved.
    Made(Bytes),
    /// The snapshot is durable.
    Saved(Bytes),
}

#[derive(Debug)]
struct ReceivedSnapshot<S> {
    from: NodeId,
    message: Bytes,
    last: EntryId,
    bytes: Bytes,
    checksum: u32,
    /// The state machine that was restored from the bytes.
    machine: S,
    stage: Stage,
    /// Whether this server was a member when the implementation got the message.
    was_member: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The snapshot is being saved.
    Saving,
    /// The snapshot is saved, and the implementation has got the message.
    Offered,
}

#[derive(Debug)]
struct Installing<S> {
    /// The number of the write that installs the snapshot.
    number: u64,
    last: EntryId,
    machine: S,
    /// Whether this server was a member before the snapshot.
    was_member: bool,
}

/// How many bytes of a snapshot are made in one step, unless the options say otherwise: about a
/// millisecond's work.
const STEP: u64 = 1 << 20;

/// The most bytes of entries that stay in the log although a snapshot covers them.
const MOST_KEPT: usize = 8 << 20;

impl<S> Snapshots<S> {
    pub(super) fn new(boot: &Boot, tick: u64, recovered: &Recovered) -> Self {
        let options = boot.options.snapshots.clone();
        let repeat_after = tick.saturating_mul(3 * boot.options.heartbeat_ticks.max(1));
        Self {
            pace: Pace {
                chunk_bytes: options.snapshot_chunk_bytes,
                pretended_bytes: options.pretended_bytes,
                repeat_after,
            },
            step: usize::try_from(boot.options.tuning.snapshot_step_bytes.unwrap_or(STEP))
                .unwrap_or(usize::MAX),
            log_per_snapshot: boot.options.tuning.log_per_snapshot.unwrap_or(4),
            at_term_end: boot.options.tuning.snapshots_at_term_end,
            pause: (tick / 10).max(1),
            options,
            latest: recovered.snapshot.clone(),
            latest_checksum: recovered.snapshot.as_ref().map_or(0, |latest| crc32fast::hash(&latest.bytes)),
            taking: None,
            base: recovered.log.prev().index,
            has_had_input: false,
            applied_bytes: 0,
            outgoing: Outgoing::default(),
            incoming: None,
            received: None,
            needless: None,
            installing: VecDeque::new(),
        }
    }

    /// When a chunk is to be sent again, or the next step of our own snapshot is due.
    pub(super) fn deadline(&self) -> Option<LocalTime> {
        let step = self.taking.as_ref().and_then(|taking| match taking.stage {
            Making::Begun { next, .. } => Some(next),
            Making::Made(_) | Making::Saved(_) => None,
        });
        LocalTime::earlier(self.outgoing.deadline(), step)
    }

    /// Notes a write before it goes to the store. The write may install the snapshot that was
    /// offered.
    ///
    /// # Panics
    /// When the write installs another snapshot.
    pub(super) fn note_write(&mut self, number: u64, write: &Persist) {
        let Some(meta) = &write.snapshot else { return };
        let received = self.received.take_if(|received| received.last == meta.last);
        let Some(ReceivedSnapshot {
            last, bytes, checksum, machine, stage: Stage::Offered, was_member, ..
        }) = received
        else {
            panic!(
                "a write installs a snapshot up to {} that `install_snapshot` has not just received. Set \
                 `Persist::snapshot` only for a received snapshot, and if that happens in a later call, \
                 implement `may_install_snapshot`",
                meta.last
            );
        };
        self.installing.push_back(Installing { number, last, machine, was_member });
        self.base = last.index;
        self.latest = Some(StoredSnapshot { meta: meta.clone(), bytes });
        self.latest_checksum = checksum;
    }

    /// A copy. `None` if a state machine, or a snapshot that is being made, cannot be copied.
    pub(super) fn copy(&self) -> Option<Self>
    where
        S: StateMachine,
    {
        let received = match &self.received {
            Some(received) => Some(ReceivedSnapshot {
                message: received.message.clone(),
                bytes: received.bytes.clone(),
                machine: received.machine.fork()?,
                ..*received
            }),
            None => None,
        };
        let taking = match &self.taking {
            Some(taking) => Some(taking.copy()?),
            None => None,
        };
        let copy = |installing: &Installing<S>| {
            Some(Installing { machine: installing.machine.fork()?, ..*installing })
        };
        Some(Self {
            options: self.options.clone(),
            latest: self.latest.clone(),
            taking,
            outgoing: self.outgoing.clone(),
            incoming: self.incoming.clone(),
            received,
            installing: self.installing.iter().map(copy).collect::<Option<_>>()?,
            ..*self
        })
    }

    /// Adds everything that decides what this part does from now on. `false` while a snapshot of our
    /// own is being taken, or one that was received is being saved or installed.
    pub(super) fn add_to(&self, state: &mut StateHasher) -> bool {
        let Self { latest, latest_checksum, base, applied_bytes, outgoing, incoming, .. } = self;
        let latest = latest.as_ref().map(|latest| latest.meta.last);
        (latest, latest_checksum, base, applied_bytes, outgoing, incoming).hash(state);
        self.needless.hash(state);
        self.taking.is_none() && self.received.is_none() && self.installing.is_empty()
    }

    /// The last index that the latest snapshot covers.
    pub(super) fn covered(&self) -> LogIndex {
        self.latest.as_ref().map_or(LogIndex(0), |latest| latest.meta.last.index)
    }
}

impl Taking {
    fn copy(&self) -> Option<Self> {
        let stage = match &self.stage {
            Making::Begun { steps, bytes, next } => {
                Making::Begun { steps: steps.fork()?, bytes: bytes.clone(), next: *next }
            }
            Making::Made(bytes) => Making::Made(bytes.clone()),
            Making::Saved(bytes) => Making::Saved(bytes.clone()),
        };
        Some(Self { meta: self.meta.clone(), stage, ..*self })
    }
}

impl<A: Adapter, L: LogStore, S: StateMachine> Replica<A, L, S> {
    /// Returns the replica's latest snapshot, whether it was taken locally or received from a peer.
    pub fn latest_snapshot(&self) -> Option<&StoredSnapshot> {
        self.running()?.snapshots.latest.as_ref()
    }
}

impl<A: Adapter, S: StateMachine> Running<A, S> {
    /// Takes a snapshot if one is due, or if a follower needs one. Returns whether it has begun one.
    pub(super) fn take_due_snapshot<L: LogStore>(&mut self, io: &mut Io<'_, '_, L>) -> bool {
        self.make_snapshot(io.context.now(), io);
        if !L::keeps_snapshots() || self.snapshot_obstacle().is_some() {
            return false;
        }
        let entries = self.applied.index.0 - self.snapshots.covered().0;
        let Snapshots { options, latest, applied_bytes, log_per_snapshot, .. } = &self.snapshots;
        let latest =
            latest.as_ref().map_or(0, |latest| latest.bytes.len() as u64).saturating_mul(*log_per_snapshot);
        let due = options.snapshot_every_entries.is_some_and(|every| every.max(1) <= entries)
            || options.snapshot_every_bytes.is_some_and(|every| every.max(latest) <= *applied_bytes);
        // The implementation has installed a needless snapshot, and may have to send one in its place.
        let due = due || self.snapshots.covered() < self.snapshots.base;
        let wanted = due || self.raft.wants_snapshot();
        // Such a Raft would compact its log at once, before the checks have seen what it has recovered.
        let is_too_early = || !self.snapshots.has_had_input && self.raft.internals().sends_snapshots();
        let has_begun = wanted && !is_too_early() && self.take_snapshot(io).is_ok();
        if has_begun && !due {
            io.context.emit(Output::Reached { branch: branches::TAKEN_FOR_A_NEWCOMER });
        }
        has_begun
    }

    /// If the options ask for it, takes a snapshot in the middle of the committed entries.
    pub(super) fn take_snapshot_at_term_end<L: LogStore>(&mut self, io: &mut Io<'_, '_, L>) {
        // A state on disk is never applied in the background.
        let is_wanted =
            self.snapshots.at_term_end && super::backlog::applies_later(&self.raft) && !S::IS_ON_DISK;
        if is_wanted && self.snapshot_obstacle().is_none() {
            self.raft.applied(self.applied.index);
            if self.take_snapshot(io).is_ok() {
                io.context.emit(Output::Reached { branch: branches::TAKEN_BELOW_COMMIT });
            }
        }
    }

    /// Why no snapshot can be taken now. `None` if one can be taken.
    fn snapshot_obstacle(&self) -> Option<&'static str> {
        let Snapshots { taking, installing, received, .. } = &self.snapshots;
        // The store distinguishes saved snapshots only by their last entries.
        let is_received = received.as_ref().is_some_and(|received| received.last == self.applied);
        if taking.is_some() || !installing.is_empty() || is_received {
            return Some("another snapshot is on its way to the disk");
        }
        if self.ahead_to.is_some() {
            return Some("its members are not known up to the last applied entry");
        }
        if self.applied.index <= self.snapshots.covered() {
            return Some("the latest snapshot covers all that is applied");
        }
        None
    }

    /// Takes a snapshot of the state machine.
    ///
    /// # Errors
    /// When the log store keeps no snapshots, another snapshot is not saved yet, there is nothing
    /// new to save, or the members are unknown.
    pub(super) fn take_snapshot<L: LogStore>(&mut self, io: &mut Io<'_, '_, L>) -> Result<(), &'static str> {
        if !L::keeps_snapshots() {
            return Err("its log store keeps no snapshots");
        }
        if let Some(obstacle) = self.raft.lacks_snapshots().or_else(|| self.snapshot_obstacle()) {
            return Err(obstacle);
        }
        let configuration =
            self.raft.configuration().ok_or("it supports no snapshots, as its `configuration` is `None`")?;
        let last = self.applied;
        // Committed entries never change, so the index of the last one identifies the state.
        let meta = SnapshotMeta { last, configuration, handle: SnapshotHandle(last.index.0) };
        self.raft.internals_mut().offer_snapshot(&meta, &|| self.machine.snapshot())?;
        let (steps, next) = (self.machine.begin_snapshot(), LocalTime(0));
        let stage = Making::Begun { steps, bytes: Vec::new(), next };
        self.snapshots.taking = Some(Taking { meta, stage, checksum: 0, write: self.writes });
        self.snapshots.applied_bytes = 0;
        // A small snapshot is complete after the first step.
        self.make_snapshot(next, io);
        Ok(())
    }

    /// Makes the next part of our own snapshot if it is due, and saves the snapshot when it is
    /// complete.
    fn make_snapshot<L: LogStore>(&mut self, now: LocalTime, io: &mut Io<'_, '_, L>) {
        let Snapshots { taking, step, pause, latest, .. } = &mut self.snapshots;
        let Some(Taking { meta, stage, checksum, .. }) = taking else { return };
        let Making::Begun { steps, bytes, next } = stage else { return };
        if now < *next {
            return;
        }
        if latest.as_ref().is_some_and(|latest| meta.last.index <= latest.meta.last.index) {
            // A snapshot that was installed meanwhile covers more.
            *taking = None;
            return;
        }
        let (begin, is_whole) = (bytes.len(), steps.write_on(bytes, *step));
        let mut sum = crc32fast::Hasher::new_with_initial(*checksum);
        sum.update(&bytes[begin..]);
        *checksum = sum.finalize();
        if is_whole {
            let bytes = Bytes::from(std::mem::take(bytes));
            io.store.save_shared_snapshot(meta.last, bytes.clone(), *checksum, io.disk);
            *stage = Making::Made(bytes);
        } else {
            *next = now.after(*pause);
        }
    }

    /// Continues when the bytes of a snapshot are durable. It may be our own snapshot, or a
    /// received one.
    pub(super) fn snapshot_saved<L: LogStore>(&mut self, last: EntryId, io: &mut Io<'_, '_, L>) {
        if let Some(Taking { meta, stage, .. }) = &mut self.snapshots.taking
            && let Making::Made(bytes) = stage
            && meta.last == last
        {
            *stage = Making::Saved(bytes.clone());
            self.keep_snapshot(io);
        } else {
            self.offer_snapshot(last, io.context);
        }
    }

    /// Names our own snapshot in the log and compacts the log, once the snapshot's bytes and its
    /// last entry are durable.
    pub(super) fn keep_snapshot<L: LogStore>(&mut self, io: &mut Io<'_, '_, L>) {
        let taking = &mut self.snapshots.taking;
        let is_durable =
            |taking: &mut Taking| matches!(taking.stage, Making::Saved(_)) && taking.write <= self.durable;
        let taken = taking.take_if(is_durable);
        let Some(Taking { meta, stage: Making::Saved(bytes), checksum, .. }) = taken else { return };
        let taken = StoredSnapshot { meta, bytes };
        let last = taken.meta.last;
        if last.index <= self.snapshots.covered() {
            // A snapshot that was installed meanwhile covers more.
            io.store.discard_snapshot(last);
            return;
        }
        io.store.name_snapshot(&taken.meta, io.disk);
        self.raft.snapshot_available(taken.meta.clone());
        self.snapshots.latest = Some(taken);
        self.snapshots.latest_checksum = checksum;
        io.context.emit(Output::Reached { branch: branches::TAKEN });
        self.compact_to(self.first_kept(last.index), io);
    }

    /// The index up to which the log is compacted when a snapshot covers everything up to `last`.
    /// Some entries before `last` stay, for followers that lag a little. But compaction writes the
    /// remaining entries to the disk again, so they must not be too long.
    fn first_kept(&self, last: LogIndex) -> LogIndex {
        let mut first = LogIndex(last.0.saturating_sub(self.snapshots.options.keep_entries_behind_snapshot));
        let Some((_, log)) = crate::adapter::log_behind(&self.raft, first) else { return first };
        let length = |entry: &Entry| match &entry.payload {
            Payload::Command(command) => command.len(),
            Payload::Noop | Payload::ConfChange(_) => 0,
        };
        let kept = || log.iter().take_while(|(id, _)| id.index <= last);
        let mut bytes = kept().map(|(_, entry)| length(entry)).sum::<usize>();
        for (id, entry) in kept() {
            if bytes <= MOST_KEPT {
                break;
            }
            bytes -= length(entry);
            first = id.index;
        }
        first
    }

    /// Removes from the log the entries that the latest snapshot covers.
    ///
    /// # Errors
    /// When there are no such entries.
    pub(super) fn compact<L: LogStore>(&mut self, io: &mut Io<'_, '_, L>) -> Result<(), &'static str> {
        let covered = self.snapshots.covered();
        if covered <= self.snapshots.base {
            return Err("no snapshot covers an entry of its log");
        }
        self.compact_to(covered, io);
        Ok(())
    }

    fn compact_to<L: LogStore>(&mut self, to: LogIndex, io: &mut Io<'_, '_, L>) {
        if to <= self.snapshots.base {
            return;
        }
        self.raft.compact(to);
        self.snapshots.base = to;
        if io.store.compact(to, io.disk) {
            io.context.emit(Output::Reached { branch: branches::COMPACTED });
        }
    }

    /// Begins to send the latest snapshot.
    pub(super) fn send_snapshot(&mut self, send: SnapshotSend, context: &mut Context<'_>) {
        let to = send.to;
        let latest = self.snapshots.latest.as_ref().filter(|latest| latest.meta.last == send.last);
        let Some(StoredSnapshot { meta: _, bytes }) = latest else {
            self.raft.report_snapshot(to, SnapshotOutcome::Failed);
            return;
        };
        let snapshot = (bytes.clone(), self.snapshots.latest_checksum);
        let bytes = self.snapshots.outgoing.start(send, snapshot, context.now(), self.snapshots.pace);
        context.emit(Output::Reached { branch: branches::SENDING });
        self.send(to, bytes, context);
    }

    /// Repeats chunks that were not answered. A transfer fails if the peer never answers.
    pub(super) fn repeat_chunks(&mut self, context: &mut Context<'_>) {
        let now = context.now();
        if self.snapshots.outgoing.deadline().is_none_or(|deadline| now < deadline) {
            return;
        }
        for overdue in self.snapshots.outgoing.overdue(now, self.snapshots.pace) {
            match overdue {
                Overdue::Repeat(to, bytes) => {
                    context.emit(Output::Reached { branch: branches::REPEATED });
                    self.send(to, bytes, context);
                }
                Overdue::Failed(to) => {
                    context.emit(Output::Reached { branch: branches::FAILED });
                    self.raft.report_snapshot(to, SnapshotOutcome::Failed);
                }
            }
        }
    }

    /// Handles the reply to a chunk.
    pub(super) fn take_chunk_reply(&mut self, from: NodeId, reply: ChunkReply, context: &mut Context<'_>) {
        let Snapshots { outgoing, pace, .. } = &mut self.snapshots;
        match outgoing.reply(from, reply, context.now(), *pace) {
            Progress::Next(bytes) => self.send(from, bytes, context),
            Progress::Wait => (),
            Progress::Done => {
                context.emit(Output::Reached { branch: branches::SENT });
                self.raft.report_snapshot(from, SnapshotOutcome::Sent);
            }
        }
    }

    /// Handles a chunk.
    ///
    /// # Errors
    /// When the chunk is invalid. The error says why.
    pub(super) fn take_chunk<L: LogStore>(
        &mut self,
        from: NodeId,
        chunk: &Chunk<'_>,
        io: &mut Io<'_, '_, L>,
    ) -> Result<(), String> {
        // If the implementation does not describe its message, snapshots are distinguished only by
        // their last entries.
        let term = A::describe(chunk.message).map_or(Term(0), |described| described.term);
        let installing =
            self.snapshots.installing.back().map_or(LogIndex(0), |installing| installing.last.index);
        if chunk.last.index <= self.applied.index.max(installing) {
            // The bytes are not needed, but the sender waits for a reply.
            self.send_chunk_reply(from, chunk.last, Received::HandedOver, io.context);
            self.snapshots.needless = Some(chunk.last);
            return self.raft.install_snapshot(from, chunk.last, chunk.message);
        }
        if let Some(received) = &self.snapshots.received
            && received.last == chunk.last
        {
            // The snapshot is already here, and is being saved.
            self.send_chunk_reply(from, chunk.last, Received::Before(chunk.snapshot_len), io.context);
            return Ok(());
        }
        self.receive_chunk(from, term, chunk, io)
    }

    fn receive_chunk<L: LogStore>(
        &mut self,
        from: NodeId,
        term: Term,
        chunk: &Chunk<'_>,
        io: &mut Io<'_, '_, L>,
    ) -> Result<(), String> {
        let incoming = &mut self.snapshots.incoming;
        if incoming.take_if(|incoming| incoming.is_superseded_by(from, term, chunk)).is_some() {
            io.context.emit(Output::Reached { branch: branches::SUPERSEDED });
        }
        let receiver = incoming.get_or_insert_with(|| Incoming::new(from, term, chunk));
        match receiver.take(term, chunk) {
            Arrival::Reply(offset) => {
                self.send_chunk_reply(from, chunk.last, Received::Before(offset), io.context);
            }
            Arrival::Outdated => (),
            Arrival::Corrupted => {
                *incoming = None;
                return Err("a snapshot that does not match its checksum".to_owned());
            }
            Arrival::Complete(bytes) => {
                let (last, message, checksum) =
                    (receiver.last(), receiver.message.clone(), receiver.checksum);
                *incoming = None;
                let mut machine = S::default();
                machine.restore(&bytes).map_err(|error| error.to_string())?;
                if self.snapshots.received.is_some() {
                    // Only one snapshot is handled at a time. The sender of this one will ask later
                    // how much we have, and start again.
                    return Ok(());
                }
                io.store.save_shared_snapshot(last, bytes.clone(), checksum, io.disk);
                let stage = Stage::Saving;
                self.snapshots.received = Some(ReceivedSnapshot {
                    from,
                    message,
                    last,
                    bytes,
                    checksum,
                    machine,
                    stage,
                    was_member: true,
                });
            }
        }
        Ok(())
    }

    /// Saves a snapshot that the implementation has received in its own messages, and has accepted already.
    ///
    /// # Errors
    /// When the state machine cannot be restored from the bytes.
    #[cold]
    pub(super) fn save_received_snapshot<L: LogStore>(
        &mut self,
        last: EntryId,
        bytes: Bytes,
        io: &mut Io<'_, '_, L>,
    ) -> Result<(), String> {
        let mut machine = S::default();
        machine.restore(&bytes).map_err(|error| error.to_string())?;
        let checksum = crc32fast::hash(&bytes);
        io.store.save_shared_snapshot(last, bytes.clone(), checksum, io.disk);
        self.saving = Some(last);
        self.snapshots.received = Some(ReceivedSnapshot {
            from: self.id,
            message: Bytes::new(),
            last,
            bytes,
            checksum,
            machine,
            stage: Stage::Offered,
            was_member: self.raft.configuration().is_none_or(|members| members.contains(self.id)),
        });
        Ok(())
    }

    /// Handles a write whose snapshot was not stored, because the state machine already contains it. If
    /// the snapshot equals that state, only the log changes.
    ///
    /// # Panics
    /// When the snapshot is older than that state.
    pub(super) fn skip_needless_snapshot(&mut self, write: &mut Persist) {
        let needless = write.snapshot.take_if(|snapshot| self.snapshots.needless == Some(snapshot.last));
        let Some(SnapshotMeta { last, .. }) = needless else { return };
        let applied =
            self.snapshots.installing.back().map_or(self.applied, |installing| installing.last).index;
        if last.index < applied {
            Abort::stale_snapshot(last, applied).raise();
        }
        write.entries.get_or_insert(LogSlice::empty(last));
        self.backlog.clear();
        self.snapshots.base = last.index;
    }

    /// Passes the message of a received snapshot to the implementation, now that the snapshot is
    /// durable.
    fn offer_snapshot(&mut self, last: EntryId, context: &mut Context<'_>) {
        let Some(received) = &mut self.snapshots.received else { return };
        received.stage = Stage::Offered;
        received.was_member = self.raft.configuration().is_none_or(|members| members.contains(self.id));
        let from = received.from;
        if let Err(reason) = self.raft.install_snapshot(from, last, &received.message) {
            let is_impossible = !self.raft.internals().excuses_peer();
            context.emit(Output::MessageRefused { from, reason, is_impossible });
        }
        self.send_chunk_reply(from, last, Received::HandedOver, context);
    }

    fn send_chunk_reply(&self, to: NodeId, last: EntryId, received: Received, context: &mut Context<'_>) {
        self.send(to, Frame::Reply(ChunkReply { last, received }).encode(), context);
    }

    /// Discards a snapshot that was offered, if the implementation did not take it.
    pub(super) fn drop_unwanted_snapshot<L: LogStore>(&mut self, io: &mut Io<'_, '_, L>) {
        self.snapshots.needless = None;
        let received = self.snapshots.received.take_if(|received| received.stage == Stage::Offered);
        if let Some(ReceivedSnapshot { last, .. }) = received {
            io.store.discard_snapshot(last);
            io.context.emit(Output::Reached { branch: branches::UNWANTED });
        }
    }

    /// If the write with this number installs a snapshot, replaces the state machine by the one
    /// that was restored from the snapshot. Returns whether the write installs one.
    pub(super) fn install_snapshot(&mut self, number: u64, context: &mut Context<'_>) -> bool {
        let installing = &mut self.snapshots.installing;
        let is_due = installing.front().is_some_and(|next| next.number <= number);
        let due = if is_due { installing.pop_front() } else { None };
        let Some(Installing { number: _, last, machine, was_member }) = due else { return false };
        // This closes a state on disk, before the new state machine opens it.
        self.machine = machine;
        self.machine.open(last.index);
        self.machine_digest = self.machine.digest();
        self.format = self.format.max(self.machine.format());
        (self.applied, self.ahead_to) = (last, None);
        context.emit(Output::Reached { branch: branches::INSTALLED });
        if !was_member {
            context.emit(Output::Reached { branch: branches::CAUGHT_UP_BY_SNAPSHOT });
        }
        true
    }
}
