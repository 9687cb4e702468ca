//! Applies a program's answers to a copy of the server's state.

use bytes::Bytes;
use raft_types::{Configuration, EntryId, HardState, LogIndex, LogSlice, SnapshotMeta, Term};
use wavetank_process::{
    Committed, FollowerProgress, Observation, Outputs, Persist, Role, SnapshotSend, Values, branches,
    logging, preemption::Preemption, service::Thread, unframe_command,
};
use xxhash_rust::xxh3::xxh3_128;

use crate::{
    answer::{LateRefusal, NewEntries, Outgoing, OwnState, ProgramAnswer},
    declaration::{Extra, ProgramDeclaration},
    input::ProgramInput,
    log::ProgramLog,
    message::ProgramMessage,
    reads::OpenReads,
    snapshots::ServerSnapshots,
    store::StoreSizes,
    writes::PendingWrites,
    wrong::WrongAnswer,
};

/// A server of a program, as its answers have shown it.
#[derive(Debug)]
pub(crate) struct Mirror {
    pub(crate) declaration: &'static ProgramDeclaration,
    /// The state that the program reported last.
    pub(crate) state: Observation,
    /// After how many ticks the program wants to know that time has passed.
    pub(crate) ticks: u64,
    pub(crate) log: ProgramLog,
    /// The members of the cluster, as of the last applied entry. `None` if the program supports
    /// neither changes of members nor snapshots.
    pub(crate) members: Option<Configuration>,
    /// The members that the program has reported in its last answer.
    pub(crate) reported_members: Option<Configuration>,
    /// The indexes for its followers that it has reported there.
    pub(crate) progress: Vec<FollowerProgress>,
    pub(crate) snapshots: ServerSnapshots,
    pub(crate) writes: PendingWrites,
    pub(crate) reads: OpenReads,
    /// If a server that is not the leader has an open operator request: for how many ticks.
    operator_waits: Option<u64>,
    /// The shortest election timeout, in ticks.
    pub(crate) election_ticks: u64,
    store: StoreSizes,
    pub(crate) applied: AppliedSoFar,
    pub(crate) preemption: Preemption,
    /// The threads that the last answer has listed.
    pub(crate) threads: Vec<Thread>,
    undrained: Undrained,
}

/// How far the two state machines have got: the simulator's, and the program's own.
#[derive(Debug)]
pub(crate) struct AppliedSoFar {
    /// The last index that was handed out to be applied.
    handed_out: u64,
    /// The last index that the simulator's state machine has applied.
    pub(crate) index: u64,
    /// The last entry that the program's own state machine contains.
    pub(crate) own_index: u64,
    /// A digest of that index and that state.
    pub(crate) own_digest: u128,
    /// A digest of the state alone.
    pub(crate) own_data: u128,
}

/// What the program wants done, besides writes.
#[derive(Debug, Default)]
struct Undrained {
    /// Messages, snapshots, and answers to reads.
    outputs: Outputs,
    /// Commands that the program has refused late.
    refused: Vec<Bytes>,
    /// Coverage points that it has come to.
    reached: Vec<&'static str>,
}

impl Mirror {
    /// A server that has recovered this from its disk. The log begins after the snapshot.
    pub(crate) fn new(
        declaration: &'static ProgramDeclaration,
        hard_state: HardState,
        commit: u64,
        snapshot: Option<SnapshotMeta>,
        log: ProgramLog,
        members: Configuration,
        store: &Values,
    ) -> Self {
        Self {
            declaration,
            state: Observation { term: hard_state.term(), vote: hard_state.vote(), ..Observation::default() },
            ticks: 1,
            members: (declaration.takes_snapshots() || declaration.common.members_change).then_some(members),
            reported_members: None,
            progress: Vec::new(),
            snapshots: ServerSnapshots::new(snapshot),
            writes: PendingWrites::none(log.last_index(), commit),
            reads: OpenReads::new(declaration.supports(Extra::RepeatedRead)),
            operator_waits: None,
            election_ticks: 0,
            store: StoreSizes::of(store),
            applied: AppliedSoFar {
                handed_out: log.covered(),
                index: log.covered(),
                own_index: 0,
                own_digest: 0,
                own_data: 0,
            },
            preemption: Preemption::default(),
            threads: Vec::new(),
            undrained: Undrained::default(),
            log,
        }
    }

    /// Carries out the line that answers an input. Returns the reason if the program refuses.
    pub(crate) fn take(
        &mut self,
        input: &ProgramInput<'_>,
        line: &str,
    ) -> Result<Option<String>, WrongAnswer> {
        let mut answer = ProgramAnswer::read(line).map_err(|error| format!("invalid answer: {error}"))?;
        if let Some(failed) = answer.fail {
            return Err(WrongAnswer::of_check(failed));
        }
        // Only these two answers say what the program's own state machine contains.
        if let (ProgramInput::Start(_) | ProgramInput::Apply(_), Some(OwnState { index, state })) =
            (input, &answer.applied)
        {
            self.applied.own_index = *index;
            let state = state.to_string();
            self.applied.own_digest = xxh3_128(format!("{index} {state}").as_bytes());
            self.applied.own_data = xxh3_128(state.as_bytes());
        }
        self.ticks = answer.ticks.unwrap_or(1).max(1);
        let members = answer.members.take().map(Configuration::try_from).transpose();
        self.reported_members = members.map_err(|error| format!("invalid `members` in answer: {error}"))?;
        self.watch_operator(input, &answer);
        self.write(&mut answer)?;
        for message in answer.send {
            self.send(message)?;
        }
        for read in answer.reads {
            self.undrained.outputs.reads.extend(self.reads.close(read)?);
        }
        for refusal in &answer.refused {
            self.refuse_late(refusal)?;
        }
        for moment in &answer.reached {
            self.reach(moment)?;
        }
        self.preemption.new_places.extend(answer.places);
        self.preemption.preempted.extend(answer.preempted);
        self.threads = answer.threads;
        self.progress = answer.progress;
        Ok(answer.refuse)
    }

    /// Counts for how long a server that is not the leader keeps an operator waiting. The time of a
    /// write does not count.
    fn watch_operator(&mut self, input: &ProgramInput<'_>, answer: &ProgramAnswer<'_>) {
        if !answer.pending || answer.role == Role::Leader {
            self.operator_waits = None;
            return;
        }
        let before = self.operator_waits.unwrap_or(0);
        let waits = match input {
            // A server that was paused gets many ticks in one input, and needs time to act on them.
            ProgramInput::Ticks(ticks) if self.operator_waits.is_some() && self.writes.is_empty() => {
                before + self.election_ticks.min(*ticks)
            }
            _ => before,
        };
        let limit = 2 * self.election_ticks;
        if before <= limit && limit < waits {
            self.undrained.reached.push(branches::OPERATOR_WAITS);
        }
        self.operator_waits = Some(waits);
    }

    /// Takes the new state out of an answer, and begins a write if it needs one.
    fn write(&mut self, answer: &mut ProgramAnswer<'_>) -> Result<(), WrongAnswer> {
        let ProgramAnswer { role, term, vote, leader, commit, .. } = *answer;
        let term = Term(term);
        let has_new_hard_state = term != self.state.term || vote != self.state.vote;
        self.state = Observation { role, term, vote, leader, ..self.state };
        let snapshot = answer.install.take().map(SnapshotMeta::try_from).transpose()?;
        if let Some(snapshot) = &snapshot {
            self.install(snapshot)?;
        }
        let entries = answer.log.take().map(|log| self.replace(log)).transpose()?;
        let last_index = self.log.last_index();
        if last_index < commit {
            // An old snapshot may have replaced the log.
            self.keeps_committed(last_index)?;
            return Err(
                format!("the commit index is {commit}, but the log ends at index {last_index}").into()
            );
        }
        // A program may report a snapshot as committed only when the snapshot is durable.
        let commit = commit.max(self.log.covered());
        self.state.last = self.log.last();
        let changes = self.store.change(&answer.store)?;
        let program_waits =
            entries.is_some() || snapshot.is_some() || !changes.is_empty() || has_new_hard_state;
        // The commit index of a change of members must be written: after a restart, there may be no other server left that knows it.
        if program_waits || self.log.has_change(self.writes.reported_commit(), commit) {
            let hard_state = Some(HardState::recovered(term, vote));
            let write = Persist { hard_state, commit: LogIndex(commit), snapshot, entries };
            self.writes.begin(write, changes, last_index, program_waits);
        }
        self.writes.report_commit(commit);
        Ok(())
    }

    /// Replaces the log by a snapshot.
    fn install(&mut self, snapshot: &SnapshotMeta) -> Result<(), String> {
        if !self.snapshots.accept_offer(snapshot.last) {
            return Err(format!(
                "the program installed a snapshot up to {} that it never received",
                snapshot.last
            ));
        }
        // Writes of the old log no longer make anything durable.
        self.writes.cut(self.writes.durable().min(snapshot.last.index.0));
        self.log = ProgramLog::new(snapshot.last, Vec::new());
        self.members = Some(snapshot.configuration.clone());
        self.snapshots.latest = Some(snapshot.clone());
        self.applied.handed_out = snapshot.last.index.0;
        self.applied.index = snapshot.last.index.0;
        Ok(())
    }

    /// Refuses to cut the log after this index, if the program has committed more.
    fn keeps_committed(&self, kept: u64) -> Result<(), WrongAnswer> {
        let committed = self.writes.reported_commit();
        if kept < committed { Err(WrongAnswer::Removes { kept, committed }) } else { Ok(()) }
    }

    /// Replaces the entries of the log, from the first new one on.
    fn replace(&mut self, entries: NewEntries) -> Result<LogSlice, WrongAnswer> {
        let (after, entries) = self.log.read(entries)?;
        self.keeps_committed(after)?;
        self.writes.cut(after);
        Ok(self.log.replace(after, entries)?)
    }

    /// Sends a message as soon as everything that it rests on is durable. If the message names a
    /// snapshot, the snapshot is sent with it. An early message rests on nothing.
    fn send(&mut self, Outgoing { to, early, message }: Outgoing<'_>) -> Result<(), String> {
        let read = ProgramMessage::read(message.as_bytes())?;
        let message = read.bytes.clone();
        let outputs = &mut self.undrained.outputs;
        // Without wavetank's snapshots, the field is the program's own.
        let snapshot = if self.declaration.takes_snapshots() { read.snapshot()? } else { None };
        let Some(index) = snapshot else {
            let messages = if early { &mut outputs.sends } else { &mut outputs.promises };
            messages.push((to, message));
            return Ok(());
        };
        if let Some(last) = self.snapshots.send_or_wait(index, to, self.members.as_ref()) {
            let waiting = self.writes.waiting_snapshots().filter(|_| !early);
            waiting.unwrap_or(&mut outputs.snapshots).push(SnapshotSend { to, last, message });
        }
        Ok(())
    }

    fn refuse_late(&mut self, refusal: &LateRefusal) -> Result<(), String> {
        let (LateRefusal::Plain(command) | LateRefusal::Explained { command, .. }) = refusal;
        let bytes = hex::decode(command)
            .map_err(|_| format!("`refused` contains {command:?}, which was never proposed"))?;
        let bytes = Bytes::from(bytes);
        if let (LateRefusal::Explained { reason, .. }, Some((id, _))) = (refusal, unframe_command(&bytes)) {
            logging::explain_refusal(id.client, reason);
        }
        self.undrained.refused.push(bytes);
        Ok(())
    }

    fn reach(&mut self, moment: &str) -> Result<(), String> {
        let declared = self.declaration.common.moments.iter().find(|declared| **declared == moment);
        let undeclared = || format!("`reached` contains {moment:?}, which is not declared in `moments`");
        self.undrained.reached.push(declared.ok_or_else(undeclared)?);
        Ok(())
    }

    /// The members once all changes in the log are applied.
    pub(crate) fn latest_members(&self) -> Option<Configuration> {
        let is_late = self.declaration.supports(Extra::ApplyLater);
        let applied = if is_late { self.applied.index } else { self.applied.handed_out };
        let mut members = self.members.clone()?;
        for change in (applied + 1..=self.log.last_index()).filter_map(|index| self.log.change_at(index)) {
            if let Ok(changed) = change.apply_to(&members) {
                members = changed.configuration;
            }
        }
        Some(members)
    }

    /// The oldest write has become durable. Returns whether the program is to be told.
    pub(crate) fn finish_write(&mut self) -> bool {
        let mut write = self.writes.finish();
        self.undrained.outputs.snapshots.append(&mut write.snapshots);
        write.program_waits
    }

    /// Withdraws the snapshot that the program was offered, unless a write is under way. The
    /// program may have to wait for the write before it can install the snapshot.
    pub(crate) fn withdraw_offer(&mut self) {
        if self.writes.is_empty() {
            self.snapshots.offered.clear();
        }
    }

    /// Hands out what the program wants done, and the entries that can be applied.
    pub(crate) fn drain(&mut self, outputs: &mut Outputs) {
        self.writes.hand_out(outputs);
        for command in self.undrained.refused.drain(..) {
            outputs.refuse(command);
        }
        for moment in self.undrained.reached.drain(..) {
            outputs.reached(moment);
        }
        let Outputs { sends, promises, snapshots, reads, .. } = &mut self.undrained.outputs;
        outputs.sends.append(sends);
        outputs.promises.append(promises);
        outputs.snapshots.append(snapshots);
        outputs.reads.append(reads);
        let ready = self.writes.durably_committed();
        let applied = &mut self.applied;
        // After a restart, the state that is compared with other servers' begins with all that the
        // program's own state machine contains.
        while applied.own_index <= ready && applied.handed_out < ready {
            applied.handed_out += 1;
            let entry = self.log.entry_at(applied.handed_out).expect("what is committed is in the log");
            let id = EntryId { term: entry.term, index: LogIndex(applied.handed_out) };
            outputs.committed.push(Committed { id, command: entry.payload.command().cloned() });
        }
    }
}
