//! Runs a Raft in any language in the simulator. The Raft is a program that reads lines of JSON,
//! and answers each line with one.
//!
//! The program only makes decisions. The adapter keeps a copy of the program's log, writes it to
//! the disk, and passes it back to the program when a server restarts. If the program says that
//! entries are committed, only those count that are durable on this server. `line.rs` defines the
//! questions and answers, and `program.rs` runs the program.

mod members;

mod line;
mod log;
mod quick;
mod rendering;
mod program;
mod wrong;
mod trial;

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
    panic::panic_any,
    rc::Rc,
    sync::Arc,
};

use bytes::Bytes;
use line::{Answer, Applied, Extra, Logged, Message, Question, Start};
use log::Log;
use program::Program;
// For the simulator and its command.
#[doc(hidden)]
pub use program::{ProgramCrash, end_programs, hangs, is_any_running, plain_words, stop_waiting_when};
use raft_core::{
    ConfChange, Configuration, EntryId, HardState, LogIndex, LogSlice, MemberChange, NodeId, Payload,
    SnapshotMeta, SnapshotOutcome, Term,
};
use serde_json::value::RawValue;
use trial::Abilities;
pub use trial::{cannot_start, enforces, members_change, moments, untold_settings};
use wavetank_process::{
    Adapter, Boot, Committed, Description, LastingFault, Observation, Outputs, Persist, ProgramMistake,
    ReadOutcome, Recovered, Refusal, RequestId, Role, Semantics, Setup, SnapshotSend, Values,
};
#[doc(hidden)]
pub use wrong::CommittedRemoved;
use wrong::Wrong;
use xxhash_rust::xxh3::xxh3_128;

/// The most mebibytes in the store of one server.
const MAX_STORE_MIB: usize = 16;

/// One server of a program that runs beside the simulator. [`Boot::program`] says which program.
#[derive(Debug)]
pub struct Piped {
    program: Rc<RefCell<Program>>,
    /// The program's number for this server. The program never gets this number for another server.
    server: u64,
    id: NodeId,
    /// What the program has declared.
    abilities: Arc<Abilities>,
    /// The state that the program reported last.
    state: Observation,
    /// A digest of all answers of the program.
    digest: u128,
    /// A buffer for computing it.
    digested: Vec<u8>,
    log: Log,
    /// The members of the cluster, as of the last applied entry. `None` if the program supports
    /// neither changes of members nor snapshots.
    members: Option<Configuration>,
    /// The latest snapshot.
    snapshot: Option<SnapshotMeta>,
    /// The peers to which the latest snapshot was not sent: they [need a newer
    /// one](Self::needs_newer_snapshot), or the program has named another snapshot.
    awaiting_snapshot: Vec<NodeId>,
    /// The snapshot that has arrived, and that the program may install.
    offered: Option<EntryId>,
    /// After how many ticks the program wants to know that time has passed.
    ticks: u64,
    /// Ticks that have passed. The program is told of them along with the next question.
    untold_ticks: u64,
    writes: VecDeque<Writing>,
    /// The writes that are not handed out yet, each with what it changes in the store.
    new_writes: Vec<(Persist, StoreChanges)>,
    /// The length of each value in the store.
    stored: BTreeMap<String, usize>,
    /// Commands that the program has refused late, and coverage points that it has come to.
    refused: Vec<Bytes>,
    reached: Vec<&'static str>,
    /// The reads that the program has not answered, by the numbers that it knows.
    reads: BTreeMap<u64, RequestId>,
    last_read: u64,
    /// The log, as it is now, is durable up to this index.
    durable: u64,
    /// The program's commit index, as of the last durable write.
    committed: u64,
    /// The last index that was handed out to be applied.
    handed_out: u64,
    /// The last entry that the program's own state machine contains, and a digest of the state.
    own_state: (u64, u128),
    outputs: Outputs,
}

/// Names of values, and their new JSON. `None` removes a value.
type StoreChanges = Vec<(String, Option<Bytes>)>;

/// A write that is not durable yet.
#[derive(Debug)]
struct Writing {
    /// The write makes the log, as it is now, durable up to this index.
    to: u64,
    /// The last commit index that the program reported before the next write. It takes effect when
    /// this write is durable: a program may put a change of members into force only then, and uses
    /// the old members until it does.
    committed: u64,
    /// Snapshots that leave when the write is durable.
    snapshots: Vec<SnapshotSend>,
    /// Whether the program is told when the write is durable. The program does not know of a write
    /// that only commits a change of members.
    program_waits: bool,
}

impl Piped {
    /// Asks the program, and carries out its answer. If the program refuses, returns the reason.
    ///
    /// # Panics
    /// When the program does not answer, or when its answer is invalid. The simulator treats that
    /// like a panic of the process.
    fn ask(&mut self, question: &Question<'_>) -> Option<String> {
        match mem::take(&mut self.untold_ticks) {
            0 => self.hear(question, |program, server| program.ask(server, question)),
            ticks => {
                let ticks = &Question::Ticks(ticks);
                self.hear(ticks, |program, server| program.ask_first(server, ticks, Some(question)));
                self.hear(question, |program, _| program.next_answer())
            }
        }
    }

    /// Tells the program of the ticks that have passed, so that its state is up to date.
    fn tell_ticks(&mut self) {
        if 0 < self.untold_ticks {
            let ticks = mem::take(&mut self.untold_ticks);
            self.ask(&Question::Ticks(ticks));
        }
    }

    /// Carries out the answer to a question, which `read` gets from the program.
    fn hear(
        &mut self,
        question: &Question<'_>,
        read: impl FnOnce(&mut Program, u64) -> Result<&str, String>,
    ) -> Option<String> {
        let program = Rc::clone(&self.program);
        let mut program = program.borrow_mut();
        let text = match read(&mut program, self.server) {
            Ok(text) => text,
            Err(report) => program.fail(report),
        };
        self.digested.clear();
        self.digested.extend_from_slice(&self.digest.to_le_bytes());
        self.digested.extend_from_slice(text.as_bytes());
        self.digest = xxh3_128(&self.digested);
        let mut answer = quick::read(text).map_err(|error| format!("this is no answer: {error}"));
        // Only these two answers say what the program's own state machine contains.
        if let Ok(answer) = &mut answer
            && !matches!(question, Question::Start(_) | Question::Apply(_))
        {
            answer.applied = None;
        }
        let taken = answer.map_err(Wrong::from).and_then(|answer| self.take(answer));
        taken.unwrap_or_else(|wrong| wrong.end(&mut program))
    }

    /// Ends the program because of a mistake in its answers.
    fn complain(&self, mistake: &str) -> ! {
        Wrong::Invalid(mistake.to_owned()).end(&mut self.program.borrow_mut())
    }

    fn take(&mut self, answer: Answer<'_>) -> Result<Option<String>, Wrong> {
        if let Some(Applied { index, state }) = &answer.applied {
            self.own_state = (*index, xxh3_128(format!("{index} {state}").as_bytes()));
        }
        let Answer { role, term, vote, leader, commit, log, send, install, reads, refuse, ticks, .. } =
            answer;
        let before = (self.state.term, self.state.vote);
        self.state = Observation { role, term: Term(term), vote, leader, ..self.state };
        let snapshot = install.map(SnapshotMeta::try_from).transpose()?;
        if let Some(snapshot) = &snapshot {
            if self.offered != Some(snapshot.last) {
                return Err(format!("it installs a snapshot of {}, which has not come", snapshot.last).into());
            }
            self.install(snapshot);
        }
        let entries = log.map(|log| self.replace(log)).transpose()?;
        if self.log.last_index() < commit {
            // An old snapshot may have replaced the log.
            self.keeps_committed(self.log.last_index())?;
            return Err(
                format!("it commits {commit} entries, and its log has {}", self.log.last_index()).into()
            );
        }
        // A program may report a snapshot as committed only when the snapshot is durable.
        let commit = commit.max(self.log.covered());
        self.state.last = self.log.last();
        self.ticks = ticks.unwrap_or(1).max(1);
        let changes = self.change_store(answer.store)?;
        let program_waits = entries.is_some()
            || snapshot.is_some()
            || !changes.is_empty()
            || before != (self.state.term, self.state.vote);
        if program_waits || self.commits_change(commit) {
            let hard_state = Some(HardState::recovered(self.state.term, vote));
            let write = Persist { hard_state, commit: LogIndex(commit), snapshot, entries };
            self.new_writes.push((write, changes));
            let to = self.log.last_index();
            self.writes.push_back(Writing { to, committed: commit, snapshots: Vec::new(), program_waits });
        }
        match self.writes.back_mut() {
            Some(write) => write.committed = commit,
            None => self.committed = commit,
        }
        send.into_iter().try_for_each(|message| self.send(message))?;
        reads.into_iter().try_for_each(|read| self.answer_read(read))?;
        answer.refused.iter().try_for_each(|command| self.refuse_late(command))?;
        answer.reached.iter().try_for_each(|moment| self.reach(moment))?;
        Ok(refuse)
    }

    fn change_store(&mut self, store: BTreeMap<String, Option<&RawValue>>) -> Result<StoreChanges, String> {
        if store.is_empty() {
            return Ok(Vec::new());
        }
        let mut changes = Vec::new();
        for (name, value) in store {
            match value {
                Some(value) => self.stored.insert(name.clone(), value.get().len()),
                None => self.stored.remove(&name),
            };
            changes.push((name, value.map(|value| Bytes::copy_from_slice(value.get().as_bytes()))));
        }
        let bytes: usize = self.stored.iter().map(|(name, length)| name.len() + length).sum();
        if MAX_STORE_MIB << 20 < bytes {
            return Err(format!(
                "its `store` has more than {MAX_STORE_MIB} MiB; remove old values with null"
            ));
        }
        Ok(changes)
    }

    fn refuse_late(&mut self, command: &str) -> Result<(), String> {
        let bytes = line::from_text(command);
        let bytes =
            bytes.ok_or_else(|| format!("it has {command:?} in `refused`, which was never proposed"))?;
        self.refused.push(bytes.into());
        Ok(())
    }

    fn reach(&mut self, moment: &str) -> Result<(), String> {
        let declared = self.abilities.moments.iter().find(|declared| **declared == moment);
        let undeclared =
            || format!("it has reached {moment:?}, which its answer to `start` lacks in `moments`");
        self.reached.push(declared.ok_or_else(undeclared)?);
        Ok(())
    }

    fn supports(&self, extra: Extra) -> bool {
        self.abilities.supports.contains(&extra)
    }

    fn answer_read(&mut self, line::Read { read, index }: line::Read) -> Result<(), String> {
        let request = self.reads.remove(&read);
        let request = request.ok_or_else(|| format!("it answers the read {read}, which is not open"))?;
        let outcome = index.map_or(ReadOutcome::Lost, |index| ReadOutcome::At(LogIndex(index)));
        // If the client has asked again, its later request may still be answered.
        if index.is_some() || self.reads.values().all(|other| *other != request) {
            self.outputs.reads.push((request, outcome));
        }
        Ok(())
    }

    /// Replaces the log by a snapshot.
    fn install(&mut self, snapshot: &SnapshotMeta) {
        // Writes of the old log no longer make anything durable.
        self.durable = self.durable.min(snapshot.last.index.0);
        self.writes.iter_mut().for_each(|write| write.to = self.durable.min(write.to));
        self.offered = None;
        self.log = Log::new(snapshot.last, Vec::new());
        self.members = Some(snapshot.configuration.clone());
        self.snapshot = Some(snapshot.clone());
        self.handed_out = snapshot.last.index.0;
    }

    /// Refuses to cut the log after this index, if the program has committed more.
    fn keeps_committed(&self, kept: u64) -> Result<(), Wrong> {
        let committed = self.writes.back().map_or(self.committed, |write| write.committed);
        if kept < committed { Err(Wrong::Removes { kept, committed }) } else { Ok(()) }
    }

    /// Replaces the entries of the log, from the first new one on.
    fn replace(&mut self, entries: line::NewEntries) -> Result<LogSlice, Wrong> {
        let (after, entries) = self.log.read(entries)?;
        self.keeps_committed(after)?;
        // Writes of the old entries say nothing about those that have replaced them.
        self.writes.iter_mut().for_each(|write| write.to = after.min(write.to));
        self.durable = after.min(self.durable);
        Ok(self.log.replace(after, entries)?)
    }

    /// Sends a message as soon as everything that it rests on is durable. If the message names a
    /// snapshot, the snapshot is sent with it. An early message rests on nothing.
    fn send(&mut self, line::Send { to, early, message }: line::Send<'_>) -> Result<(), String> {
        let read = Message::read(message.get().as_bytes())?;
        let message = read.bytes.clone();
        let Some(index) = read.snapshot else {
            let messages = if early { &mut self.outputs.sends } else { &mut self.outputs.promises };
            messages.push((to, message));
            return Ok(());
        };
        let latest = self.snapshot.as_ref().filter(|latest| latest.last.index.0 == index);
        match latest.filter(|_| !self.needs_newer_snapshot(to)) {
            Some(latest) => {
                let send = SnapshotSend { to, last: latest.last, message };
                let under_way = self.writes.back_mut().filter(|_| !early).map(|write| &mut write.snapshots);
                under_way.unwrap_or(&mut self.outputs.snapshots).push(send);
            }
            None => self.awaiting_snapshot.push(to),
        }
        Ok(())
    }

    /// Whether a peer is a member in the next snapshot, and not in the latest one. Some libraries
    /// refuse a snapshot that does not list its receiver.
    ///
    /// A peer whose addition is not applied gets the latest snapshot all the same. No snapshot can
    /// list it yet, and its addition may need its acknowledgement.
    fn needs_newer_snapshot(&self, peer: NodeId) -> bool {
        let is_member = self.members.as_ref().is_some_and(|members| members.contains(peer));
        let is_listed = self.snapshot.as_ref().is_some_and(|latest| latest.configuration.contains(peer));
        is_member && !is_listed
    }

    /// Reports a lost snapshot for each waiting peer that needs no newer one. The program then sends
    /// the latest snapshot.
    fn offer_latest_snapshot(&mut self) {
        if self.snapshot.is_none() {
            return;
        }
        for peer in mem::take(&mut self.awaiting_snapshot) {
            if self.needs_newer_snapshot(peer) {
                self.awaiting_snapshot.push(peer);
            } else {
                self.report_snapshot(peer, SnapshotOutcome::Failed);
            }
        }
    }

    /// Whether the log contains a change of members that is not in force yet.
    fn is_changing(&self) -> bool {
        (self.handed_out + 1..=self.log.last_index()).any(|index| self.is_change(index))
    }

    fn is_change(&self, index: u64) -> bool {
        matches!(self.log.entry_at(index).map(|entry| &entry.payload), Some(Payload::ConfChange(_)))
    }

    /// Whether a change of members is newly committed at this commit index. The commit index must
    /// then be written: after a restart, there may be no other server left that knows it.
    fn commits_change(&self, commit: u64) -> bool {
        let before = self.writes.back().map_or(self.committed, |write| write.committed);
        (before + 1..=commit).any(|index| self.is_change(index))
    }

    /// Withdraws the snapshot that the program was offered, unless a write is under way. The
    /// program may have to wait for the write before it can install the snapshot.
    fn withdraw_offer(&mut self) {
        if self.writes.is_empty() {
            self.offered = None;
        }
    }

    fn do_or_refuse(&mut self, question: &Question<'_>) -> Result<(), Refusal> {
        self.ask(question).map_or(Ok(()), |reason| Err(Refusal::Other(reason)))
    }

    fn require_leadership(&mut self) -> Result<(), Refusal> {
        self.tell_ticks();
        if self.state.role == Role::Leader { Ok(()) } else { Err(self.not_leader()) }
    }

    /// Refuses what an older program may not understand.
    fn require_support(&self, extra: Extra) -> Result<(), Refusal> {
        let name = serde_json::to_string(&extra).expect("it is a name");
        let reason = || Refusal::Other(format!("its program does not list {name} in `supports`"));
        if self.supports(extra) { Ok(()) } else { Err(reason()) }
    }

    fn not_leader(&self) -> Refusal {
        Refusal::NotLeader { leader: self.state.leader.filter(|leader| *leader != self.id) }
    }
}

impl Drop for Piped {
    fn drop(&mut self) {
        self.program.borrow_mut().stop_server(self.server);
    }
}

impl Adapter for Piped {
    const NAME: &'static str = "a program";
    const DRAWS: bool = true;

    fn semantics(program: &str) -> Semantics {
        // If the program's answers cannot be trusted, `start` reports that.
        trial::try_out(program).unwrap_or_default().semantics.clone()
    }

    fn endures(program: &str) -> BTreeSet<LastingFault> {
        trial::try_out(program).unwrap_or_default().endures.clone()
    }

    fn setup(program: &str) -> Setup {
        trial::try_out(program).unwrap_or_default().setup.clone()
    }

    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        Self::start_with_store(boot, recovered, Values::new())
    }

    fn start_with_store(boot: &Boot, recovered: Recovered, store: Values) -> Result<Self, String> {
        let abilities =
            trial::try_out(&boot.program).unwrap_or_else(|problem| panic_any(ProgramMistake(problem.words)));
        let values = store.iter().map(|(name, json)| Ok((name.as_str(), serde_json::from_slice(json)?)));
        let values = values.collect::<serde_json::Result<_>>().map_err(|error| error.to_string())?;
        let Recovered { hard_state, commit, snapshot, log } = recovered;
        let snapshot = snapshot.map(|snapshot| snapshot.meta);
        let covered = snapshot.as_ref().map_or(EntryId::ORIGIN, |snapshot| snapshot.last);
        let log = log.after(covered.index).unwrap_or_else(|| LogSlice::empty(covered));
        let members = match &snapshot {
            Some(snapshot) => snapshot.configuration.clone(),
            None => boot.founding().map_err(|error| error.to_string())?,
        };
        let start = Start {
            id: boot.id,
            voters: &boot.voters,
            learners: &boot.learners,
            seed: boot.seed,
            election_ticks: boot.options.election_timeout_ticks,
            heartbeat_ticks: boot.options.heartbeat_ticks,
            term: hard_state.term().0,
            vote: hard_state.vote(),
            commit: commit.max(covered.index).0,
            snapshot: snapshot.as_ref().map(members::Snapshot::from),
            log: log.entries().iter().map(Logged::from).collect(),
            store: values,
            limits: abilities.supports.contains(&Extra::Limits).then(|| (&boot.options).into()),
            incarnation: abilities.supports.contains(&Extra::Incarnation).then_some(boot.incarnation),
        };
        let has_snapshots = abilities.takes_snapshots();
        let program = Program::called(&boot.program, abilities.servers_per_process)?;
        let server = program.borrow_mut().new_server();
        let mut started = Self {
            program,
            server,
            id: boot.id,
            state: Observation { term: hard_state.term(), vote: hard_state.vote(), ..Observation::default() },
            digest: 0,
            digested: Vec::new(),
            durable: log.last().index.0,
            handed_out: covered.index.0,
            committed: commit.max(covered.index).0,
            log: Log::new(covered, log.entries().to_vec()),
            members: (has_snapshots || abilities.members_change).then_some(members),
            abilities,
            snapshot,
            awaiting_snapshot: Vec::new(),
            offered: None,
            ticks: 1,
            untold_ticks: 0,
            writes: VecDeque::new(),
            new_writes: Vec::new(),
            stored: store.iter().map(|(name, json)| (name.clone(), json.len())).collect(),
            refused: Vec::new(),
            reached: Vec::new(),
            reads: BTreeMap::new(),
            last_read: 0,
            own_state: (0, 0),
            outputs: Outputs::default(),
        };
        started.ask(&Question::Start(start)).map_or(Ok(()), Err)?;
        // The program may begin with a lower commit index, and with a write.
        if let Some(write) = started.writes.back() {
            started.committed = started.committed.min(write.committed);
        }
        if has_snapshots && started.supports(Extra::Apply) {
            return Err("it lists `apply`, which does not work together with snapshots".to_owned());
        }
        if started.own_state.0 != 0 && !started.supports(Extra::Apply) {
            return Err("it says `applied`, and does not list `apply` in `supports`".to_owned());
        }
        let ((contained, _), last) = (started.own_state, started.log.last_index());
        if last < contained {
            return Err(format!(
                "its own state machine contains the entries up to {contained}, and its log only those up to {last}"
            ));
        }
        Ok(started)
    }

    fn advance(&mut self, ticks: u64) {
        self.untold_ticks += ticks;
    }

    fn ticks_until_timeout(&self) -> Option<u64> {
        Some(self.ticks)
    }

    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String> {
        Message::read(bytes)?;
        self.ask(&Question::Receive { from, message: bytes }).map_or(Ok(()), Err)
    }

    fn install_snapshot(&mut self, from: NodeId, last: EntryId, message: &[u8]) -> Result<(), String> {
        self.tell_ticks();
        self.offered = Some(last);
        let taken = self.step(from, message);
        self.withdraw_offer();
        taken
    }

    fn may_install_snapshot(&self) -> bool {
        self.offered.is_some()
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        let refusal = self.do_or_refuse(&Question::Propose(&line::to_text(&command)));
        refusal.map_err(|_| self.not_leader())
    }

    fn read(&mut self, id: RequestId) -> Result<(), Refusal> {
        if !self.supports(Extra::Read) {
            return Err(Refusal::ThroughLog);
        }
        self.last_read += 1;
        let read = self.last_read;
        // The program's answer to the question may already contain the result of the read.
        self.reads.insert(read, id);
        let refusal = self.do_or_refuse(&Question::Read(read));
        refusal.map_err(|_| {
            self.reads.remove(&read);
            self.not_leader()
        })
    }

    fn propose_change(&mut self, change: ConfChange) -> Result<(), Refusal> {
        let Some(members) = self.members.clone().filter(|_| self.abilities.members_change) else {
            return Err(Refusal::Other("its members never change".to_owned()));
        };
        self.require_leadership()?;
        if change.changes.iter().any(|step| matches!(step, MemberChange::Update(_))) {
            self.require_support(Extra::Update)?;
        }
        if self.is_changing() {
            return Err(Refusal::ChangePending);
        }
        change.apply_to(&members).map_err(|rejection| Refusal::Other(rejection.to_string()))?;
        self.do_or_refuse(&Question::Change((&change).into()))
    }

    fn apply_change(&mut self, id: EntryId) -> Result<bool, String> {
        let payload = self.log.entry_at(id.index.0).map(|entry| &entry.payload);
        let (Some(members), Some(Payload::ConfChange(change))) = (&mut self.members, payload) else {
            return Ok(false);
        };
        let changed = change.apply_to(members);
        Ok(changed.map(|changed| *members = changed.configuration).is_ok())
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        self.do_or_refuse(&Question::Campaign(true))
    }

    fn transfer(&mut self, to: NodeId) -> Result<(), Refusal> {
        self.require_leadership()?;
        self.do_or_refuse(&Question::Transfer(to))
    }

    fn forget_leader(&mut self) -> Result<(), Refusal> {
        self.require_support(Extra::ForgetLeader)?;
        self.do_or_refuse(&Question::ForgetLeader(true))
    }

    fn report_unreachable(&mut self, peer: NodeId) -> Result<(), Refusal> {
        self.require_support(Extra::Unreachable)?;
        self.require_leadership()?;
        self.do_or_refuse(&Question::Unreachable(peer))
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        self.tell_ticks();
        self.offer_latest_snapshot();
        for (write, changes) in self.new_writes.drain(..) {
            for (name, json) in changes {
                outputs.store(name, json);
            }
            outputs.writes.push(write);
        }
        for command in self.refused.drain(..) {
            outputs.refuse(command);
        }
        for moment in self.reached.drain(..) {
            outputs.reached(moment);
        }
        let Outputs { sends, promises, snapshots, reads, .. } = &mut self.outputs;
        outputs.sends.append(sends);
        outputs.promises.append(promises);
        outputs.snapshots.append(snapshots);
        outputs.reads.append(reads);
        let ready = self.committed.min(self.durable);
        // After a restart, the state that is compared with other servers' begins with all that the
        // program's own state machine contains.
        while self.own_state.0 <= ready && self.handed_out < ready {
            self.handed_out += 1;
            let entry = self.log.entry_at(self.handed_out).expect("what is committed is in the log");
            let id = EntryId { term: entry.term, index: LogIndex(self.handed_out) };
            outputs.committed.push(Committed { id, command: entry.payload.command().cloned() });
        }
    }

    fn applied(&mut self, index: LogIndex) {
        if self.supports(Extra::Apply) && self.own_state.0 < index.0 {
            self.ask(&Question::Apply(index.0));
            let (said, _) = self.own_state;
            if said != index.0 {
                self.complain(&format!("it was asked to apply up to {index}, and says `applied` {said}"));
            }
        }
    }

    fn own_state(&self) -> u128 {
        self.own_state.1
    }

    fn persisted(&mut self) {
        self.tell_ticks();
        let Writing { to, committed, snapshots, program_waits } =
            self.writes.pop_front().expect("it was told of a write");
        self.outputs.snapshots.extend(snapshots);
        self.durable = to.max(self.durable);
        self.committed = committed.max(self.committed);
        if program_waits {
            self.ask(&Question::Durable(self.durable));
        }
        self.withdraw_offer();
    }

    fn configuration(&self) -> Option<Configuration> {
        self.members.clone()
    }

    fn lacks_snapshots(&self) -> Option<&'static str> {
        if self.abilities.own_snapshots {
            return Some("it takes snapshots only by itself");
        }
        (!self.abilities.takes_snapshots()).then_some("its program does not list \"snapshots\" in `supports`")
    }

    fn wants_snapshot(&self) -> bool {
        !self.awaiting_snapshot.is_empty()
    }

    fn snapshot_available(&mut self, snapshot: SnapshotMeta) {
        self.tell_ticks();
        let question = Question::Snapshot((&snapshot).into());
        self.snapshot = Some(snapshot);
        self.ask(&question);
    }

    fn compact(&mut self, to: LogIndex) {
        self.tell_ticks();
        self.log.compact(to.0);
        self.ask(&Question::Compact(to.0));
    }

    fn report_snapshot(&mut self, to: NodeId, outcome: SnapshotOutcome) {
        self.ask(&match outcome {
            SnapshotOutcome::Sent => Question::Sent(to),
            SnapshotOutcome::Failed => Question::Lost(to),
        });
    }

    /// A new commit index becomes visible when everything that was written before it is durable, and with a
    /// snapshot at once, since the log begins behind it.
    fn observe(&self) -> Observation {
        let commit = self.committed.min(self.durable).max(self.log.covered());
        Observation { commit: LogIndex(commit), ..self.state }
    }

    fn digest(&self) -> u128 {
        self.digest
    }

    /// Only for traces. After a recovery, only the last entry is compared with the disk, since the
    /// program does not show its log.
    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        Some(self.log.behind(index.0))
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        Some(Message::read(bytes).ok()?.description.clone())
    }

    fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        rendering::message(bytes, command)
    }
}
