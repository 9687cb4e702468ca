//! The [`Adapter`] for programs. It translates each method call into a line of input for the
//! program.

use std::{collections::BTreeSet, mem};

use bytes::Bytes;
use raft_types::{
    ConfChange, Configuration, EntryId, LogIndex, LogSlice, MemberChange, NodeId, Rejection, SnapshotMeta,
    SnapshotOutcome,
};
use wavetank_process::{
    Abort, Adapter, Boot, Declaration, Description, FollowerProgress, Internals, LastingFault, Observation,
    Outputs, Recovered, Refusal, RequestId, Role, Semantics, Setup, Threads, Values,
    preemption::{Preemption, PreemptionOrder},
    service::Thread,
};

use crate::{
    conversation::Conversation,
    declaration::Extra,
    entry::JsonEntry,
    input::{ProgramInput, StartInput},
    log::ProgramLog,
    members::JsonSnapshot,
    message::ProgramMessage,
    mirror::Mirror,
    program::Program,
    rendering,
    trial::{declared_by, try_out},
};

/// A server implemented by a program that runs as a subprocess of the simulator. [`Boot::program`]
/// selects the program.
#[derive(Debug)]
pub struct Piped {
    id: NodeId,
    conversation: Conversation,
    mirror: Mirror,
}

impl Piped {
    /// Asks the program, and carries out its answer. If the program refuses, returns the reason.
    fn ask(&mut self, input: &ProgramInput<'_>) -> Option<String> {
        self.conversation.ask(input, &mut |input, line| self.mirror.take(input, line))
    }

    /// Tells the program of the ticks that have passed, so that its state is up to date.
    fn tell_ticks(&mut self) {
        if 0 < self.conversation.untold_ticks {
            let ticks = mem::take(&mut self.conversation.untold_ticks);
            self.ask(&ProgramInput::Ticks(ticks));
        }
    }

    fn supports(&self, extra: Extra) -> bool {
        self.mirror.declaration.supports(extra)
    }

    /// Checks what the answer to a start says about the program's own state machine.
    fn check_own_state(&self) -> Result<(), String> {
        let contained = self.mirror.applied.own_index;
        let last = self.mirror.log.last_index();
        if self.mirror.declaration.takes_snapshots() && self.supports(Extra::Apply) {
            return Err("`apply` in `supports` cannot be combined with snapshots".to_owned());
        }
        if contained != 0 && !self.supports(Extra::Apply) {
            return Err("the program reported `applied`, but does not list `apply` in `supports`".to_owned());
        }
        if last < contained {
            return Err(format!(
                "the program's state machine has applied index {contained}, but its log ends at index {last}"
            ));
        }
        Ok(())
    }

    /// Reports a lost snapshot for each waiting peer that needs no newer one. The program then sends
    /// the latest snapshot.
    fn offer_latest_snapshot(&mut self) {
        for peer in self.mirror.snapshots.take_waiting() {
            if !self.mirror.snapshots.keeps_waiting(peer, self.mirror.members.as_ref()) {
                self.report_snapshot(peer, SnapshotOutcome::Failed);
            }
        }
    }

    fn do_or_refuse(&mut self, question: &ProgramInput<'_>) -> Result<(), Refusal> {
        self.ask(question).map_or(Ok(()), |reason| Err(Refusal::Other(reason)))
    }

    /// Refuses what an older program may not understand.
    fn require_support(&self, extra: Extra) -> Result<(), Refusal> {
        let name = serde_json::to_string(&extra).expect("it is a name");
        let reason = || Refusal::Other(format!("its program does not list {name} in `supports`"));
        if self.supports(extra) { Ok(()) } else { Err(reason()) }
    }

    /// Returns the program's refusal of a client's request. A server that does not lead sends the client to its leader.
    fn redirect(&self, refusal: Refusal) -> Refusal {
        if self.mirror.state.role == Role::Leader {
            return refusal;
        }
        Refusal::NotLeader { leader: self.mirror.state.leader.filter(|leader| *leader != self.id) }
    }
}

impl Adapter for Piped {
    const NAME: &'static str = "a program";
    const DRAWS: bool = true;

    fn semantics(program: &str) -> Semantics {
        declared_by(program).common.semantics.clone()
    }

    fn endures(program: &str) -> BTreeSet<LastingFault> {
        declared_by(program).common.endures.clone()
    }

    fn setup(program: &str) -> Setup {
        declared_by(program).common.setup.clone()
    }

    fn declare(program: &str, declaration: &mut Declaration) {
        declaration.clone_from(&declared_by(program).common);
    }

    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        Self::start_with_store(boot, recovered, Values::new())
    }

    fn start_with_store(boot: &Boot, recovered: Recovered, store: Values) -> Result<Self, String> {
        let declaration =
            try_out(&boot.program).unwrap_or_else(|failure| Abort::ProtocolError(failure.words).raise());
        let mut values = Vec::new();
        for (name, json) in &store {
            let json = str::from_utf8(json).map_err(|error| error.to_string())?;
            values.push((name.as_str(), serde_json::from_str(json).map_err(|error| error.to_string())?));
        }
        let Recovered { hard_state, commit, snapshot, log } = recovered;
        let snapshot = snapshot.map(|snapshot| snapshot.meta);
        let covered = snapshot.as_ref().map_or(EntryId::ORIGIN, |snapshot| snapshot.last);
        let log = log.after(covered.index).unwrap_or_else(|| LogSlice::empty(covered));
        let members = match &snapshot {
            Some(snapshot) => snapshot.configuration.clone(),
            None => boot.founding().map_err(|error| error.to_string())?,
        };
        let commit = commit.max(covered.index).0;
        let start = StartInput {
            id: boot.id,
            voters: &boot.voters,
            learners: &boot.learners,
            seed: boot.seed,
            election_ticks: boot.options.election_timeout_ticks,
            heartbeat_ticks: boot.options.heartbeat_ticks,
            term: hard_state.term().0,
            vote: hard_state.vote(),
            commit,
            snapshot: snapshot.as_ref().map(JsonSnapshot::from),
            log: log.entries().iter().map(JsonEntry::from).collect(),
            store: values,
            limits: declaration.supports(Extra::Limits).then(|| (&boot.options).into()),
            incarnation: declaration.supports(Extra::Incarnation).then_some(boot.incarnation),
        };
        let conversation = Conversation::new(Program::called(&boot.program, declaration.servers_per_process));
        let log = ProgramLog::new(covered, log.entries().to_vec());
        let mut mirror = Mirror::new(declaration, hard_state, commit, snapshot, log, members, &store);
        mirror.election_ticks = boot.options.election_timeout_ticks;
        let mut started = Self { id: boot.id, conversation, mirror };
        started.ask(&ProgramInput::Start(start)).map_or(Ok(()), Err)?;
        // The program may begin with a lower commit index, and with a write.
        started.mirror.writes.lower_commit();
        started.check_own_state()?;
        Ok(started)
    }

    fn advance(&mut self, ticks: u64) {
        self.conversation.untold_ticks += ticks;
    }

    fn ticks_until_timeout(&self) -> Option<u64> {
        Some(self.mirror.ticks)
    }

    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String> {
        ProgramMessage::read(bytes)?;
        self.ask(&ProgramInput::Receive { from, message: bytes }).map_or(Ok(()), Err)
    }

    fn install_snapshot(&mut self, from: NodeId, last: EntryId, message: &[u8]) -> Result<(), String> {
        self.tell_ticks();
        self.mirror.snapshots.offered.push(last);
        let taken = self.step(from, message);
        self.mirror.withdraw_offer();
        taken
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        let refusal = self.do_or_refuse(&ProgramInput::Propose(&hex::encode(&command)));
        refusal.map_err(|refusal| self.redirect(refusal))
    }

    fn read(&mut self, id: RequestId) -> Result<(), Refusal> {
        if !self.supports(Extra::Read) {
            return Err(Refusal::ThroughLog);
        }
        // The program's answer to the question may already contain the result of the read.
        let read = self.mirror.reads.open(id);
        let refusal = self.do_or_refuse(&ProgramInput::Read(read));
        refusal.map_err(|refusal| {
            self.mirror.reads.forget(read);
            self.redirect(refusal)
        })
    }

    fn propose_change(&mut self, change: ConfChange) -> Result<(), Refusal> {
        let Some(members) =
            self.mirror.latest_members().filter(|_| self.mirror.declaration.common.members_change)
        else {
            return Err(Refusal::Other("its members never change".to_owned()));
        };
        if change.changes.iter().any(|step| matches!(step, MemberChange::Update(_))) {
            self.require_support(Extra::Update)?;
        }
        // Libraries leave this guard to the application.
        if let Err(rejection @ Rejection::NoVotersAfter) = change.apply_to(&members) {
            return Err(Refusal::Other(rejection.to_string()));
        }
        self.do_or_refuse(&ProgramInput::Change((&change).into()))
    }

    fn apply_change(&mut self, id: EntryId) -> Result<bool, String> {
        let (Some(members), Some(change)) = (&mut self.mirror.members, self.mirror.log.change_at(id.index.0))
        else {
            return Ok(false);
        };
        let changed = change.apply_to(members);
        Ok(changed.map(|changed| *members = changed.configuration).is_ok())
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        self.do_or_refuse(&ProgramInput::Campaign(true))
    }

    fn transfer(&mut self, to: NodeId) -> Result<(), Refusal> {
        self.do_or_refuse(&ProgramInput::Transfer(to))
    }

    fn report_unreachable(&mut self, peer: NodeId) -> Result<(), Refusal> {
        self.require_support(Extra::Unreachable)?;
        self.do_or_refuse(&ProgramInput::Unreachable(peer))
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        self.tell_ticks();
        for order in mem::take(&mut self.mirror.preemption.orders) {
            self.ask(&match &order {
                PreemptionOrder::HoldAt(place) => ProgramInput::Preempt(place),
                PreemptionOrder::Resume => ProgramInput::Resume(true),
            });
        }
        self.offer_latest_snapshot();
        self.mirror.drain(outputs);
    }

    fn applied(&mut self, index: LogIndex) {
        if self.applies_later() && self.mirror.applied.index < index.0 {
            self.mirror.applied.index = index.0;
            self.ask(&ProgramInput::Applied(index.0));
        }
        if self.supports(Extra::Apply) && self.mirror.applied.own_index < index.0 {
            self.ask(&ProgramInput::Apply(index.0));
            let said = self.mirror.applied.own_index;
            if said != index.0 {
                self.conversation.complain(format!(
                    "the program was asked to apply up to index {index}, but reported {said} in `applied`"
                ));
            }
        }
    }

    fn persisted(&mut self) {
        self.tell_ticks();
        if self.mirror.finish_write() {
            self.ask(&ProgramInput::Durable(self.mirror.writes.durable()));
        }
        self.mirror.withdraw_offer();
    }

    fn configuration(&self) -> Option<Configuration> {
        self.mirror.members.clone()
    }

    fn lacks_snapshots(&self) -> Option<&'static str> {
        if self.mirror.declaration.own_snapshots {
            return Some("it takes snapshots only by itself");
        }
        (!self.mirror.declaration.takes_snapshots())
            .then_some("its program does not list \"snapshots\" in `supports`")
    }

    /// Returns `None` during a write, because the program may be using either the old or the new
    /// configuration.
    fn configuration_in_force(&self) -> Option<Configuration> {
        self.mirror.reported_members.clone().filter(|_| self.mirror.writes.is_empty())
    }

    fn progress(&self) -> Vec<FollowerProgress> {
        self.mirror.progress.clone()
    }

    fn wants_snapshot(&self) -> bool {
        self.mirror.snapshots.is_awaited()
    }

    fn snapshot_available(&mut self, snapshot: SnapshotMeta) {
        self.tell_ticks();
        let question = ProgramInput::Snapshot((&snapshot).into());
        self.mirror.snapshots.latest = Some(snapshot);
        self.ask(&question);
    }

    fn compact(&mut self, to: LogIndex) {
        self.tell_ticks();
        self.mirror.log.compact(to.0);
        self.ask(&ProgramInput::Compact(to.0));
    }

    fn report_snapshot(&mut self, to: NodeId, outcome: SnapshotOutcome) {
        self.ask(&match outcome {
            SnapshotOutcome::Sent => ProgramInput::Sent(to),
            SnapshotOutcome::Failed => ProgramInput::Lost(to),
        });
    }

    /// A new commit index becomes visible once all earlier writes are durable. The index of a
    /// snapshot becomes visible immediately, because the log starts after it.
    fn observe(&self) -> Observation {
        let commit = self.mirror.writes.durably_committed().max(self.mirror.log.covered());
        Observation { commit: LogIndex(commit), ..self.mirror.state }
    }

    fn digest(&self) -> u128 {
        self.conversation.digest()
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        Some(ProgramMessage::read(bytes).ok()?.description.clone())
    }

    fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        rendering::message(bytes, command)
    }

    fn internals(&self) -> &dyn Internals {
        self
    }

    fn internals_mut(&mut self) -> &mut dyn Internals {
        self
    }
}

impl Internals for Piped {
    /// Used only for traces. The program does not expose its log, so after recovery only the last
    /// entry is compared with the disk.
    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        Some(self.mirror.log.behind(index.0))
    }

    fn forget_leader(&mut self) -> Option<Result<(), Refusal>> {
        if let Err(refusal) = self.require_support(Extra::ForgetLeader) {
            return Some(Err(refusal));
        }
        Some(self.do_or_refuse(&ProgramInput::ForgetLeader(true)))
    }

    fn applies_later(&self) -> bool {
        self.supports(Extra::ApplyLater)
    }

    fn may_install_snapshot(&self) -> bool {
        !self.mirror.snapshots.offered.is_empty()
    }

    fn take_own_snapshot(&mut self) -> Option<Result<(), Refusal>> {
        let is_asked = self.mirror.declaration.own_snapshots && self.supports(Extra::TakeSnapshot);
        is_asked.then(|| self.do_or_refuse(&ProgramInput::TakeSnapshot(true)))
    }

    fn own_state(&self) -> u128 {
        self.mirror.applied.own_digest
    }

    fn own_data(&self) -> Option<u128> {
        self.supports(Extra::Apply).then_some(self.mirror.applied.own_data)
    }

    fn threads(&mut self) -> Option<&mut dyn Threads> {
        Some(self)
    }
}

impl Threads for Piped {
    fn preemption(&mut self) -> &mut Preemption {
        &mut self.mirror.preemption
    }

    fn stacks(&mut self) -> Vec<Thread> {
        if self.supports(Extra::Threads) {
            self.ask(&ProgramInput::Threads(true));
        }
        mem::take(&mut self.mirror.threads)
    }
}
