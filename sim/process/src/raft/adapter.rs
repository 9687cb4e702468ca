//! Runs a [`Raft`] as an [`Adapter`], so that both share the replica, its log store and its state machine.

use std::{fmt, hash::Hash, mem};

use bytes::Bytes;
use raft_types::{
    ConfChange, Configuration, EntryId, LogIndex, LogSlice, NodeId, SnapshotMeta, Term, Transition,
};

use super::{
    input::{Context, Input, Sent, Start},
    interface::Raft,
    labels::{Shown, Turn},
    members::{Change, Members, server},
    pending::PendingWrites,
    seed,
    settings::Settings,
    snapshot,
    state::{Content, View},
    stored::{Difference, Progress, Stored},
    timers::Timers,
};
use crate::{
    abort::{Abort, Broken},
    adapter::{Adapter, Boot, Committed, Internals, Outputs, Persist, ReadOutcome, Recovered},
    declaration::Declaration,
    logging::{self, Level},
    observation::{Description, Observation, Role},
    process::{ClientId, RequestId},
    reasons::Refusal,
    semantics::{InForce, RemovedServer, Semantics, Writes},
    state_hasher::StateHasher,
    typed::TypedMessage,
};

/// The [`Adapter`] for a [`Raft`]. Name it where a constructor asks for an adapter, as in
/// `Harness::state_machine::<RaftAdapter<MyRaft>, MyStore>`.
pub struct RaftAdapter<R: Raft> {
    raft: R,
    context: Context<R::Message>,
    tracked: Tracked,
}

/// What the adapter keeps in addition to the Raft.
#[derive(Clone, Debug)]
struct Tracked {
    id: NodeId,
    heartbeat_ticks: u64,
    /// `None` as long as the Raft accepts ticks.
    timers: Option<Timers>,
    /// The state after the last input.
    shown: Shown,
    next_timer: Option<u64>,
    /// Whether there was an input since the last `drain`.
    has_news: bool,
    /// The messages since the last `drain` that wait for the writes so far.
    messages: Vec<(NodeId, TypedMessage)>,
    /// With asynchronous writes: the messages that leave at the next `drain`.
    leaving: Vec<(NodeId, TypedMessage)>,
    stored: Stored,
    /// The last index that was handed to the state machine, in an entry or in a snapshot.
    handed_out: u64,
    /// The last index of the latest snapshot that the Raft has accepted or installed.
    compacted: u64,
    /// The value of `handed_out` when the Raft last refused a snapshot.
    refused_snapshot_at: Option<u64>,
    applied_members: Configuration,
    pending_writes: PendingWrites,
}

impl<R: Raft> fmt::Debug for RaftAdapter<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftAdapter").field("tracked", &self.tracked).finish_non_exhaustive()
    }
}

/// How often a Raft may ask again to be told of writes that are already durable, before any time has passed.
const MAX_NOTICE_ROUNDS: u64 = 10_000;

/// A read's id has its client in the upper half.
const SEQUENCE_BITS: u32 = 32;

fn read_id(request: RequestId) -> u64 {
    request.client.0 << SEQUENCE_BITS | request.sequence
}

fn request_of(read: u64) -> RequestId {
    RequestId { client: ClientId(read >> SEQUENCE_BITS), sequence: read & ((1 << SEQUENCE_BITS) - 1) }
}

/// Ends the run. The words follow the name of the Raft.
#[cold]
fn unsupported(words: &str) -> ! {
    Abort::Unsupported(words.to_owned()).raise()
}

impl Tracked {
    fn look_at(&mut self, view: &View<'_>) {
        let state = &view.state;
        let observation = Observation {
            role: view.role,
            term: Term(state.term),
            vote: state.vote.map(server),
            leader: if view.role == Role::Leader { Some(self.id) } else { view.leader.map(server) },
            last: state.id(state.last_index()),
            commit: LogIndex(view.commit),
            ..Observation::default()
        };
        self.shown = Shown { observation, snapshot: state.base().index };
        self.next_timer = view.next_timer;
        self.has_news = true;
    }

    fn is_leader(&self) -> bool {
        self.shown.observation.role == Role::Leader
    }

    /// Why a request that only a leader can grant is refused.
    fn refusal(&self, of_leader: impl FnOnce() -> Refusal) -> Refusal {
        if self.is_leader() {
            of_leader()
        } else {
            Refusal::NotLeader { leader: self.shown.observation.leader }
        }
    }

    fn write(&mut self, Difference { write, snapshot }: Difference, outputs: &mut Outputs) {
        if let Some((meta, state)) = write.snapshot.as_ref().zip(snapshot) {
            (self.handed_out, self.compacted) = (meta.last.index.0, meta.last.index.0);
            outputs.received_snapshot = Some((meta.last, state));
        }
        self.pending_writes.begin(&write);
        outputs.writes.push(write);
    }

    /// Hands out the newly committed entries. Returns whether one of them is a membership entry.
    fn hand_out(&mut self, view: &View<'_>, is_asynchronous: bool, outputs: &mut Outputs) -> bool {
        let base = view.state.base();
        if self.handed_out < base.index.0 {
            let stored = self.stored.base();
            let message =
                format!("has installed a snapshot up to {base}, but its stored one ends at {stored}");
            Abort::broken(Broken::SnapshotNotStored, message).raise();
        }
        // A state machine must not get ahead of the durable log. Otherwise, the replica waits for that.
        let durable = if is_asynchronous { self.pending_writes.last_untouched() } else { u64::MAX };
        let mut has_change = false;
        // An entry waits until it is stored, since a snapshot must not cover more than the stored log. A commit
        // index beyond the log is left to the checks.
        while self.handed_out < view.commit.min(durable)
            && let Some(entry) = view.state.entry(self.handed_out + 1)
            && let id = EntryId::new(entry.term, self.handed_out + 1)
            && self.stored.holds(id)
        {
            self.handed_out += 1;
            has_change |= matches!(entry.content, Content::Members(_) | Content::Change(_));
            outputs.committed.push(Committed { id, command: entry.command().map(Bytes::from) });
        }
        has_change
    }
}

impl<R: Raft> RaftAdapter<R> {
    /// Passes an input to the Raft, and returns whether it is accepted.
    fn give(&mut self, input: Input<R::Message>) -> bool {
        self.context.refusal = None;
        let is_accepted = self.raft.handle(input, &mut self.context);
        self.observe_turn(None);
        is_accepted
    }

    /// The same for a request whose refusal has no line in a trace. The Raft's reason is logged, and returned.
    fn give_and_log(&mut self, input: Input<R::Message>) -> Result<(), Option<String>> {
        let is_accepted = self.give(input);
        let reason = self.context.refusal.take();
        if is_accepted {
            return Ok(());
        }
        if let Some(reason) = &reason {
            logging::write(Level::Info, "refused", reason);
        }
        Err(reason)
    }

    /// The result of an operator's request. The Raft's own reason replaces wavetank's guess.
    fn outcome(
        &mut self,
        is_accepted: bool,
        request: &str,
        guess: impl FnOnce(&Tracked) -> Refusal,
    ) -> Result<(), Refusal> {
        match self.context.refusal.take() {
            _ if is_accepted => Ok(()),
            Some(reason) => Err(Self::refusal(&format!("{request}: {reason}"))),
            None => Err(guess(&self.tracked)),
        }
    }

    /// Notes the state after an input, and describes the messages that it has caused.
    fn observe_turn(&mut self, cause: Option<(NodeId, &Description)>) {
        let Self { raft, context, tracked } = self;
        let before = tracked.shown;
        tracked.look_at(&raft.view());
        let is_leader = tracked.is_leader();
        if let Some(timers) = &mut tracked.timers {
            timers.update(is_leader, context);
        }
        let is_reply = |to: u64| cause.is_some_and(|(from, _)| from.number() == to);
        let replies = context.messages.iter().filter(|sent| is_reply(sent.to)).count();
        let turn = Turn { id: tracked.id, before: &before, after: &tracked.shown, cause, replies };
        let has_stored_vote = || {
            let (stored, now) = (raft.stored(), &turn.after.observation);
            (stored.term, stored.vote) == (now.term.0, now.vote.map(NodeId::number))
        };
        for Sent { to, message, waits_for_writes } in context.messages.drain(..) {
            let (to, label) = (server(to), R::label(&message));
            if R::ASYNCHRONOUS_WRITES && label.is_none() {
                Abort::adapter_bug(format!(
                    "has asynchronous writes, so `Raft::label` must describe every message, also {message:?}"
                ))
                .raise();
            }
            let description = label.map_or_else(|| turn.infer(to, &has_stored_vote), |it| it.description());
            let promise = description.promise.between(tracked.id, to);
            let description = Description { promise, ..description };
            let queue = if waits_for_writes { &mut tracked.messages } else { &mut tracked.leaving };
            queue.push((to, TypedMessage::new(message, [tracked.id, to], description, label.is_none())));
        }
        // Its messages would wait after all, which hides the bugs that these calls are meant to show.
        let is_asynchronous = !tracked.leaving.is_empty() || !context.notices.is_empty();
        if is_asynchronous && !R::ASYNCHRONOUS_WRITES {
            Abort::adapter_bug(
                "calls `send_now` or `when_durable`. Set `Raft::ASYNCHRONOUS_WRITES` to `true`",
            )
            .raise();
        }
    }

    /// Turns what the Raft has stored and committed since the last call into outputs.
    fn collect_state(&mut self, outputs: &mut Outputs) {
        let Self { raft, tracked, .. } = self;
        let commit = tracked.shown.observation.commit.0;
        let progress = Progress { commit, applied: tracked.handed_out, compacted: tracked.compacted };
        if let Some(difference) = tracked.stored.update(&raft.stored(), progress) {
            tracked.write(difference, outputs);
        }
        let is_behind = tracked.handed_out < commit.max(tracked.shown.snapshot.0);
        // A Raft that changes its members on commit must find that index after a restart.
        if is_behind
            && tracked.hand_out(&raft.view(), R::ASYNCHRONOUS_WRITES, outputs)
            && outputs.writes.is_empty()
        {
            let commit = LogIndex(commit.min(tracked.stored.last_index()));
            let write = Persist { hard_state: None, commit, snapshot: None, entries: None };
            tracked.write(Difference { write, snapshot: None }, outputs);
        }
    }

    /// Lets messages and notices wait for the pending writes. If there are none, the Raft is told so at once.
    fn collect_asynchronously(&mut self, outputs: &mut Outputs) {
        for _ in 0..MAX_NOTICE_ROUNDS {
            self.collect_state(outputs);
            let Self { context, tracked, .. } = self;
            match tracked.pending_writes.waiting_for_all() {
                Some(waiting) => {
                    waiting.messages.append(&mut tracked.messages);
                    waiting.notices.append(&mut context.notices);
                }
                None => tracked.leaving.append(&mut tracked.messages),
            }
            if context.notices.is_empty() {
                return outputs.typed.append(&mut tracked.leaving);
            }
            for id in mem::take(&mut context.notices) {
                self.notify(id);
            }
        }
        Abort::adapter_bug(
            "answers every `Input::Durable` with `when_durable`. Call that only after a write",
        )
        .raise();
    }

    fn notify(&mut self, id: u64) {
        if !self.give(Input::Durable(id)) {
            Abort::adapter_bug(
                "calls `when_durable`, but refuses `Input::Durable`. Handle that input, and return `true`",
            )
            .raise();
        }
    }

    /// Gives the Raft its ticks. Returns how many are left if it refuses them.
    fn tick(&mut self, ticks: u64) -> Option<u64> {
        for left in (1..=ticks).rev() {
            if !self.raft.handle(Input::Tick, &mut self.context) {
                return Some(left);
            }
            if self.context.messages.is_empty() && 1 < left {
                continue;
            }
            let before = self.tracked.shown.observation;
            self.observe_turn(None);
            let now = self.tracked.shown.observation;
            // After a pause, a server starts one election. Otherwise it gets all ticks, since a lease depends on
            // them. So a leader may send many heartbeats at once.
            let campaigns = matches!(now.role, Role::PreCandidate | Role::Candidate);
            if campaigns && (before.role, before.term) != (now.role, now.term) {
                break;
            }
        }
        None
    }

    fn refusal(request: &str) -> Refusal {
        Refusal::Other(format!("{} refuses {request}", R::NAME))
    }
}

impl<R: Raft> Adapter for RaftAdapter<R> {
    const NAME: &'static str = R::NAME;
    const DRAWS: bool = true;
    const DRAINS_AT_ONCE: bool = true;

    fn semantics(_program: &str) -> Semantics {
        Semantics {
            writes: if R::ASYNCHRONOUS_WRITES { Writes::Asynchronous } else { Writes::BeforeNextInput },
            configuration: InForce::WhenAppended,
            removed_server: RemovedServer::SwitchedOff,
            ..Semantics::default()
        }
    }

    fn declare(program: &str, declaration: &mut Declaration) {
        declaration.integration = crate::Integration::Raft;
        // A value that the Raft sets replaces either default.
        let mut other = declaration.clone();
        other.semantics.configuration = InForce::WhenApplied;
        R::declare(&mut other);
        R::declare(declaration);
        declaration.has_chosen_configuration =
            other.semantics.configuration == declaration.semantics.configuration;
        // Only the constant changes how the adapter works.
        declaration.semantics.writes = Self::semantics(program).writes;
    }

    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        let stored = Stored::recover(boot, &recovered)?;
        let base = stored.base().index.0;
        let members = stored.configurations().at(base).clone();
        let options = &boot.options;
        let raft = R::start(Start {
            id: boot.id.number(),
            members: Members::of(&members),
            term: recovered.hard_state.term().0,
            vote: recovered.hard_state.vote().map(NodeId::number),
            snapshot: recovered.snapshot.map(|snapshot| snapshot::pack(&snapshot.meta, &snapshot.bytes)),
            log: stored.shown_entries(),
            commit: recovered.commit.0.clamp(base, stored.last_index()),
            election_ticks: options.election_timeout_ticks,
            heartbeat_ticks: options.heartbeat_ticks,
            seed: seed::scrambled(boot.seed, options.election_timeout_ticks),
            incarnation: boot.incarnation,
            pre_vote: options.pre_vote,
            check_quorum: options.check_quorum,
            max_message_bytes: options.max_message_bytes,
            settings: Settings(options.settings.clone()),
        });
        let mut tracked = Tracked {
            id: boot.id,
            heartbeat_ticks: options.heartbeat_ticks,
            timers: None,
            shown: Shown::default(),
            next_timer: None,
            has_news: true,
            messages: Vec::new(),
            leaving: Vec::new(),
            stored,
            handed_out: base,
            compacted: base,
            refused_snapshot_at: None,
            applied_members: members,
            pending_writes: PendingWrites::default(),
        };
        tracked.look_at(&raft.view());
        Ok(Self { raft, context: Context::new(options.election_timeout_ticks), tracked })
    }

    fn advance(&mut self, ticks: u64) {
        let Some(ticks) = (if self.tracked.timers.is_some() { Some(ticks) } else { self.tick(ticks) }) else {
            return;
        };
        let Self { context, tracked, .. } = self;
        let (heartbeat_ticks, is_leader) = (tracked.heartbeat_ticks, tracked.is_leader());
        let timers = tracked.timers.get_or_insert_with(|| Timers::start(heartbeat_ticks, is_leader, context));
        if let Some(timeout) = timers.advance(ticks, context) {
            self.give(timeout);
        }
    }

    fn ticks_until_timeout(&self) -> Option<u64> {
        let ticks = self.tracked.timers.as_ref().map(Timers::ticks_left).or(self.tracked.next_timer);
        Some(ticks.unwrap_or(1).max(1))
    }

    fn wants_election_timeout(&self) -> bool {
        self.context.has_used_timeout
    }

    fn set_election_timeout(&mut self, ticks: u64) {
        self.context.next_election_timeout = ticks;
        self.context.has_used_timeout = false;
    }

    fn step(&mut self, _from: NodeId, _bytes: &[u8]) -> Result<(), String> {
        unsupported("implements `Raft`, and cannot read the messages of an `Adapter`")
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        let Err(reason) = self.give_and_log(Input::Propose(command.into())) else { return Ok(()) };
        Err(self.tracked.refusal(|| reason.map_or_else(|| Self::refusal("the command"), Refusal::Other)))
    }

    fn read(&mut self, id: RequestId) -> Result<(), Refusal> {
        self.give_and_log(Input::Read(read_id(id))).map_err(|_| Refusal::ThroughLog)
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        let request = "to campaign";
        let is_accepted = self.give(Input::ElectionTimeout);
        self.outcome(is_accepted, request, |_| Self::refusal(request))
    }

    fn transfer(&mut self, to: NodeId) -> Result<(), Refusal> {
        let request = "the transfer";
        let is_accepted = self.give(Input::Transfer(to.number()));
        self.outcome(is_accepted, request, |tracked| tracked.refusal(|| Self::refusal(request)))
    }

    fn propose_change(&mut self, change: ConfChange) -> Result<(), Refusal> {
        let configurations = self.tracked.stored.configurations();
        let latest = configurations.latest();
        let is_pending = latest.is_joint() || latest != configurations.at(self.tracked.handed_out);
        let (steps, target) =
            requested_members(latest, &change).map_err(|why| Refusal::Other(why.to_owned()))?;
        let mut reason_of_step = None;
        if let [step] = steps[..] {
            if self.give(Input::Change(step)) {
                return Ok(());
            }
            reason_of_step = self.context.refusal.take();
        }
        let is_accepted = self.give(Input::ChangeTo(target));
        self.context.refusal = reason_of_step.or(self.context.refusal.take());
        let request = "the change";
        let of_leader = || if is_pending { Refusal::ChangePending } else { Self::refusal(request) };
        self.outcome(is_accepted, request, |tracked| tracked.refusal(of_leader))
    }

    fn apply_change(&mut self, id: EntryId) -> Result<bool, String> {
        let members = self.tracked.stored.configurations().at(id.index.0);
        let is_change = *members != self.tracked.applied_members;
        self.tracked.applied_members.clone_from(members);
        Ok(is_change)
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        if !mem::take(&mut self.tracked.has_news) {
            return;
        }
        if R::ASYNCHRONOUS_WRITES {
            self.collect_asynchronously(outputs);
        } else {
            self.collect_state(outputs);
            // The replica lets all outputs wait for the writes.
            outputs.typed.append(&mut self.tracked.messages);
        }
        for (id, index) in self.context.reads.drain(..) {
            let outcome = index.map_or(ReadOutcome::Lost, |index| ReadOutcome::At(LogIndex(index)));
            outputs.reads.push((request_of(id), outcome));
        }
    }

    fn persisted(&mut self) {
        let Some(mut write) = self.tracked.pending_writes.complete() else { return };
        if let Some(members) = write.installed_members {
            self.tracked.applied_members = members;
        }
        if R::ASYNCHRONOUS_WRITES {
            self.tracked.has_news = true;
            self.tracked.leaving.append(&mut write.waiting.messages);
            for id in write.waiting.notices {
                self.notify(id);
            }
        }
    }

    fn configuration(&self) -> Option<Configuration> {
        Some(self.tracked.applied_members.clone())
    }

    fn lacks_snapshots(&self) -> Option<&'static str> {
        (self.tracked.refused_snapshot_at == Some(self.tracked.handed_out)).then_some(REFUSES_SNAPSHOT)
    }

    fn configuration_in_force(&self) -> Option<Configuration> {
        // A server that waits to be added may not know any members.
        let members = self.raft.view().members.filter(|members| !members.voters.is_empty())?;
        Some(members.configuration())
    }

    fn observe(&self) -> Observation {
        self.tracked.shown.observation
    }

    fn fork(&self) -> Option<Self> {
        Some(Self { raft: self.raft.fork()?, context: self.context.clone(), tracked: self.tracked.clone() })
    }

    fn hash_state(&self, state: &mut StateHasher) -> bool {
        // The other fields follow from the Raft's state, or are empty while no write is pending. The replica hashes
        // no other state.
        let Tracked { timers, handed_out, compacted, refused_snapshot_at, .. } = &self.tracked;
        (timers, handed_out, compacted, refused_snapshot_at, self.context.next_election_timeout).hash(state);
        self.raft.hash_state(state)
    }

    fn log(&self) -> Option<LogSlice> {
        self.log_behind(LogIndex(0)).map(|(_, log)| log)
    }

    fn describe(_bytes: &[u8]) -> Option<Description> {
        None
    }

    fn internals(&self) -> &dyn Internals {
        self
    }

    fn internals_mut(&mut self) -> &mut dyn Internals {
        self
    }
}

impl<R: Raft> Internals for RaftAdapter<R> {
    fn step_typed(&mut self, from: NodeId, typed: &TypedMessage) {
        let Some(message) = typed.value::<R::Message>().cloned() else {
            unsupported(
                "got a message of another type: both versions of an upgrade need the same `Raft::Message`",
            );
        };
        self.raft.handle(Input::Message { from: from.number(), message }, &mut self.context);
        self.observe_turn(Some((from, typed.description())));
    }

    fn sends_snapshots(&self) -> bool {
        true
    }

    fn offer_snapshot(&mut self, meta: &SnapshotMeta, state: &dyn Fn() -> Bytes) -> Result<(), &'static str> {
        let input = || Input::Compact {
            snapshot: snapshot::pack(meta, &state()),
            members: Members::of(&meta.configuration),
        };
        // The Raft may have used a leader's snapshot to compact its log that far.
        let is_covered = meta.last.index <= self.tracked.shown.snapshot;
        if !is_covered && self.give_and_log(input()).is_err() {
            self.tracked.refused_snapshot_at = Some(self.tracked.handed_out);
            return Err(REFUSES_SNAPSHOT);
        }
        self.tracked.compacted = meta.last.index.0;
        Ok(())
    }

    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        let state = self.raft.view().state;
        Some((state.base(), self.tracked.stored.in_memory(&state, index.0)))
    }
}

const REFUSES_SNAPSHOT: &str = "it refuses `Input::Compact`";

/// The steps of a request, and the members to which they lead once every change in the log is complete.
///
/// # Errors
/// When the request means nothing to a Raft with whole configurations.
fn requested_members(
    latest: &Configuration,
    change: &ConfChange,
) -> Result<(Vec<Change>, Members), &'static str> {
    if change.changes.is_empty() || change.transition == Transition::JointExplicit {
        return Err("the trait `Raft` has no joint configurations that end on request");
    }
    let steps = Vec::from_iter(change.changes.iter().copied().filter_map(Change::of));
    let present = Members { old_voters: Vec::new(), ..Members::of(latest) };
    let mut target = steps.iter().fold(present.clone(), |members, step| members.after(*step));
    target.voters.sort_unstable();
    target.learners.sort_unstable();
    if target.voters.is_empty() {
        return Err("the change removes all voters");
    }
    let is_moved = |id: &&u64| present.voters.contains(id) != target.voters.contains(id);
    let moved_voters = present.voters.iter().chain(&target.voters).filter(is_moved).count();
    // A Raft could make such a change in one entry, but wavetank's log has no entry for that.
    if 1 < steps.len() && moved_voters <= 1 {
        return Err("the trait `Raft` changes learners one at a time");
    }
    if steps.is_empty() {
        return Err("the trait `Raft` has no details of members to update");
    }
    Ok((steps, target))
}
