//! Adapters that do the wrong thing with what their implementation, which is right, tells them.

use std::collections::BTreeMap;

use raft_core::{
    AppendOutcome, Entry, EntryId, Envelope, HardState, Leave, LogIndex, LogSlice, Message, NodeId, Payload,
    Term,
};
use wavetank_process::{
    Adapter, Boot, Bytes, ClientId, Committed, Observation, Outputs, Persist, ReadOutcome, Recovered,
    Refusal, RequestId, Role,
};
use wavetank_raft_core::RaftCore;

use crate::twist::Twist;

/// Nothing is done differently.
#[derive(Clone, Debug, Default)]
pub struct Untwisted;

impl Twist for Untwisted {}

/// Repeats the term and vote of each write in a second write. This is correct, but slower.
#[derive(Clone, Debug, Default)]
pub struct WritesTwice {
    durable_writes: u64,
}

impl Twist for WritesTwice {
    fn drained(&mut self, _core: &mut RaftCore, outputs: &mut Outputs) {
        for write in std::mem::take(&mut outputs.writes) {
            let second = Persist { snapshot: None, entries: None, ..write };
            outputs.writes.extend([write, second]);
        }
    }

    fn persisted(&mut self, core: &mut RaftCore) {
        self.durable_writes += 1;
        if self.durable_writes.is_multiple_of(2) {
            core.persisted();
        }
    }
}

/// The adapter leaves committed entries without a command out of its outputs.
#[derive(Clone, Debug, Default)]
pub struct OmitsNoops;

impl Twist for OmitsNoops {
    fn drained(&mut self, _core: &mut RaftCore, outputs: &mut Outputs) {
        outputs.committed.retain(|entry| entry.command.is_some());
    }
}

/// Nobody can say what its messages are.
#[derive(Clone, Debug, Default)]
pub struct Mumbling;

impl Twist for Mumbling {
    fn describes(&self) -> bool {
        false
    }
}

/// A copy of the process is impossible, so each state is reached from the beginning.
#[derive(Clone, Debug, Default)]
pub struct NeverCopied;

impl Twist for NeverCopied {
    fn forks(&self) -> bool {
        false
    }
}

/// A leader counts itself for entries that are not durable on its own disk yet.
#[derive(Clone, Debug, Default)]
pub struct CountsItselfEarly {
    /// How many writes it has taken for durable too early.
    early: u64,
}

impl Twist for CountsItselfEarly {
    fn drained(&mut self, core: &mut RaftCore, outputs: &mut Outputs) {
        if core.observe().role == Role::Leader {
            self.early += outputs.writes.len() as u64;
            outputs.writes.iter().for_each(|_| core.persisted());
        }
    }

    fn persisted(&mut self, core: &mut RaftCore) {
        match self.early.checked_sub(1) {
            Some(left) => self.early = left,
            None => core.persisted(),
        }
    }
}

/// A follower acknowledges a snapshot before the write that installs it is durable.
#[derive(Clone, Debug, Default)]
pub struct AcknowledgesSnapshotsEarly {
    id: Option<NodeId>,
}

impl Twist for AcknowledgesSnapshotsEarly {
    fn started(&mut self, boot: &Boot) {
        self.id = Some(boot.id);
    }

    fn drained(&mut self, core: &mut RaftCore, outputs: &mut Outputs) {
        let Observation { term, leader, .. } = core.observe();
        let (Some(from), Some(to)) = (self.id, leader) else { return };
        for snapshot in outputs.writes.iter().filter_map(|write| write.snapshot.as_ref()) {
            let message = Message::AppendEntriesReply(AppendOutcome::Matched { index: snapshot.last.index });
            outputs.sends.push((to, raft_wire::encode(&Envelope { from, to, term, message })));
        }
    }
}

/// Shows the term only when it is durable.
#[derive(Clone, Debug, Default)]
pub struct ShowsTheDisk {
    durable: Term,
}

impl Twist for ShowsTheDisk {
    fn persisted(&mut self, core: &mut RaftCore) {
        core.persisted();
        self.durable = core.observe().term;
    }

    fn observed(&self, _core: &RaftCore, shown: Observation) -> Observation {
        Observation { term: self.durable, vote: None, ..shown }
    }
}

/// Hands out its requests for votes together with its own vote, and leaves it to the replica to send them in time. That is right.
#[derive(Clone, Debug, Default)]
pub struct AsksWithItsVote {
    voters: Vec<NodeId>,
}

impl Twist for AsksWithItsVote {
    fn started(&mut self, boot: &Boot) {
        self.voters.clone_from(&boot.voters);
    }

    fn drained(&mut self, core: &mut RaftCore, outputs: &mut Outputs) {
        let Observation { role, last, .. } = core.observe();
        let votes = outputs.writes.iter().filter_map(|write| write.hard_state).filter_map(|state| {
            let from = state.vote().filter(|_| role == Role::Candidate)?;
            Some((from, state.term()))
        });
        for (from, term) in votes {
            let message = Message::RequestVote { last, transfer: false, committed: None };
            let others = self.voters.iter().copied().filter(|to| *to != from);
            let request =
                |to| (to, raft_wire::encode(&Envelope { from, to, term, message: message.clone() }));
            outputs.promises.extend(others.map(request));
        }
        // Nobody is elected unless the others arrive.
        let is_request =
            |bytes: &[u8]| RaftCore::describe(bytes).is_some_and(|sent| sent.kind == "RequestVote");
        outputs.sends.retain(|(_, bytes)| !is_request(bytes));
    }
}

/// Names two moments, and comes to one of them.
#[derive(Clone, Debug, Default)]
pub struct NamesMoments;

impl Twist for NamesMoments {
    fn moments(&self) -> &'static [&'static str] {
        &["a server leads", "pigs fly"]
    }

    fn drained(&mut self, core: &mut RaftCore, outputs: &mut Outputs) {
        if core.observe().role == Role::Leader {
            outputs.reached("a server leads");
        }
    }
}

/// Recovers everything but the vote.
#[derive(Clone, Debug, Default)]
pub struct ForgetsVoteAtRestart;

impl Twist for ForgetsVoteAtRestart {
    fn recovered(&self, recovered: Recovered) -> Recovered {
        let hard_state = HardState::recovered(recovered.hard_state.term(), None);
        Recovered { hard_state, ..recovered }
    }
}

/// Does not load the entries that its snapshot covers, and restarts with the commit index 0, as in the
/// paper. This is correct.
#[derive(Clone, Debug, Default)]
pub struct RestartsAtSnapshot;

impl Twist for RestartsAtSnapshot {
    fn observed(&self, core: &RaftCore, shown: Observation) -> Observation {
        let is_at_snapshot = core.log().is_some_and(|log| log.prev().index == shown.commit);
        if is_at_snapshot && shown.leader.is_none() {
            Observation { commit: LogIndex(0), ..shown }
        } else {
            shown
        }
    }

    fn recovered(&self, recovered: Recovered) -> Recovered {
        let Some(snapshot) = &recovered.snapshot else { return recovered };
        let log = recovered.log.after(snapshot.meta.last.index).expect("the log reaches its snapshot");
        Recovered { log, ..recovered }
    }
}

/// Recovers every command as something else.
#[derive(Clone, Debug, Default)]
pub struct RecoversOtherCommands;

impl Twist for RecoversOtherCommands {
    fn recovered(&self, recovered: Recovered) -> Recovered {
        let entries = recovered.log.entries().iter().map(|Entry { term, .. }| Entry {
            term: *term,
            payload: Payload::Command("something else".into()),
        });
        let log = LogSlice::new(recovered.log.prev(), entries.collect()).expect("the terms are the same");
        Recovered { log, ..recovered }
    }
}

/// Serves reads on the spot, on whatever replica, without asking whether anybody leads by now.
#[derive(Clone, Debug, Default)]
pub struct ReadsLocally {
    waiting: Vec<RequestId>,
}

impl Twist for ReadsLocally {
    fn read(&mut self, _core: &mut RaftCore, id: RequestId) -> Result<(), Refusal> {
        self.waiting.push(id);
        Ok(())
    }

    fn drained(&mut self, core: &mut RaftCore, outputs: &mut Outputs) {
        let commit = core.observe().commit;
        outputs.reads.extend(self.waiting.drain(..).map(|id| (id, ReadOutcome::At(commit))));
    }
}

/// Neither answers nor refuses the reads that it has forwarded as a follower.
#[derive(Clone, Debug, Default)]
pub struct LosesForwardedReads;

impl Twist for LosesForwardedReads {
    fn drained(&mut self, core: &mut RaftCore, outputs: &mut Outputs) {
        if core.observe().role == Role::Follower {
            outputs.reads.clear();
        }
    }
}

/// Applies entries as soon as they are in its log.
#[derive(Clone, Debug, Default)]
pub struct AppliesOnAppend;

impl Twist for AppliesOnAppend {
    fn drained(&mut self, _core: &mut RaftCore, outputs: &mut Outputs) {
        outputs.committed.clear();
        let appended = outputs.writes.iter().filter_map(|write| write.entries.as_ref());
        outputs.committed.extend(
            appended
                .flat_map(LogSlice::iter)
                .map(|(id, entry)| Committed { id, command: entry.payload.command().cloned() }),
        );
    }

    fn apply_change(&mut self, core: &mut RaftCore, id: EntryId) -> Result<bool, String> {
        // As far as the core knows it is not its turn.
        Ok(core.apply_change(id).unwrap_or(false))
    }

    fn applied(&mut self, _core: &mut RaftCore, _index: LogIndex) {
        // The implementation would notice.
    }
}

/// Takes for committed whatever a majority has acknowledged, whichever term it is of.
#[derive(Clone, Debug, Default)]
pub struct CommitsAnyTerm {
    voters: usize,
    /// In which term somebody acknowledged up to where.
    matched: BTreeMap<NodeId, (Term, LogIndex)>,
}

impl Twist for CommitsAnyTerm {
    fn started(&mut self, boot: &Boot) {
        self.voters = boot.voters.len();
    }

    fn incoming(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        if let Message::AppendEntriesReply(AppendOutcome::Matched { index }) = envelope.message {
            let matched = self.matched.entry(envelope.from).or_default();
            *matched = (*matched).max((envelope.term, index));
        }
    }

    fn observed(&self, _core: &RaftCore, shown: Observation) -> Observation {
        let mut indexes = vec![shown.last.index];
        indexes
            .extend(self.matched.values().filter(|(term, _)| *term == shown.term).map(|(_, index)| *index));
        indexes.sort_unstable_by(|a, b| b.cmp(a));
        match indexes.get(self.voters / 2) {
            Some(agreed) if shown.role == Role::Leader => {
                Observation { commit: shown.commit.max(*agreed), ..shown }
            }
            _ => shown,
        }
    }
}

/// Keeps the members with whom the cluster began, on the server with the lowest number.
#[derive(Clone, Debug, Default)]
pub struct PassesOverChanges {
    is_first: bool,
}

impl Twist for PassesOverChanges {
    fn started(&mut self, boot: &Boot) {
        self.is_first = boot.id.number() == 1;
    }

    fn apply_change(&mut self, core: &mut RaftCore, id: EntryId) -> Result<bool, String> {
        if self.is_first { Ok(false) } else { core.apply_change(id) }
    }
}

/// As a leader, does not tell its implementation that a joint configuration is applied, which is what it waits for to end it.
#[derive(Clone, Debug, Default)]
pub struct StaysJoint;

impl Twist for StaysJoint {
    fn applied(&mut self, core: &mut RaftCore, index: LogIndex) {
        let is_joint = core.configuration().is_some_and(|members| members.leave() == Some(Leave::Automatic));
        if core.observe().role != Role::Leader || !is_joint {
            core.applied(index);
        }
    }
}

/// Refuses the first command that it appends. The client's retry succeeds, and its session hides the rest.
#[derive(Clone, Debug, Default)]
pub struct RefusesAfterAppending {
    has_refused: bool,
}

impl Twist for RefusesAfterAppending {
    fn propose(&mut self, core: &mut RaftCore, command: Bytes) -> Result<(), Refusal> {
        core.propose(command)?;
        let has_refused = std::mem::replace(&mut self.has_refused, true);
        if has_refused { Ok(()) } else { Err(Refusal::NotLeader { leader: None }) }
    }
}

/// Refuses every read while the configuration is joint.
#[derive(Clone, Debug, Default)]
pub struct RefusesReadsWhileJoint;

impl Twist for RefusesReadsWhileJoint {
    fn read(&mut self, core: &mut RaftCore, id: RequestId) -> Result<(), Refusal> {
        let is_joint = core.configuration().is_some_and(|members| members.leave().is_some());
        if is_joint { Err(Refusal::NotLeader { leader: None }) } else { core.read(id) }
    }
}

/// Never asks for a snapshot: whoever joins waits for the next that is due.
#[derive(Clone, Debug, Default)]
pub struct NeverWantsSnapshots;

impl Twist for NeverWantsSnapshots {
    fn wants_snapshot(&self, _core: &RaftCore) -> bool {
        false
    }
}

/// Does not hear the clock.
#[derive(Clone, Debug, Default)]
pub struct NeverCampaigns;

impl Twist for NeverCampaigns {
    fn advance(&mut self, _core: &mut RaftCore, _ticks: u64) {}

    fn ticks_until_timeout(&self, _core: &RaftCore) -> Option<u64> {
        None
    }
}

/// Hears the clock only for so long: not any more when its leader dies after a quiet time.
#[derive(Clone, Debug, Default)]
pub struct FallsAsleep {
    ticks: u64,
}

/// For how many ticks it stays awake.
const WAKEFUL_TICKS: u64 = 200;

impl Twist for FallsAsleep {
    fn advance(&mut self, core: &mut RaftCore, ticks: u64) {
        self.ticks += ticks;
        if self.ticks < WAKEFUL_TICKS || core.observe().role == Role::Leader {
            core.advance(ticks);
        }
    }
}

/// Says that it will hand over, and does not.
#[derive(Clone, Debug, Default)]
pub struct KeepsLeading;

impl Twist for KeepsLeading {
    fn transfer(&mut self, _core: &mut RaftCore, _to: NodeId) -> Result<(), Refusal> {
        Ok(())
    }
}

/// Has always something more to say.
#[derive(Clone, Debug, Default)]
pub struct NeverFinishes;

impl Twist for NeverFinishes {
    fn drained(&mut self, _core: &mut RaftCore, outputs: &mut Outputs) {
        let nobody = RequestId { client: ClientId(u64::MAX), sequence: 1 };
        outputs.reads.push((nobody, ReadOutcome::Lost));
    }
}

/// Wants to be woken at once, always.
#[derive(Clone, Debug, Default)]
pub struct NeverRests;

impl Twist for NeverRests {
    fn ticks_until_timeout(&self, _core: &RaftCore) -> Option<u64> {
        Some(0)
    }
}

/// Does not return.
#[derive(Clone, Debug, Default)]
pub struct NeverReturns;

impl Twist for NeverReturns {
    fn advance(&mut self, _core: &mut RaftCore, _ticks: u64) {
        loop {
            std::hint::spin_loop();
        }
    }
}

/// Keeps what it does not need.
#[derive(Clone, Debug, Default)]
pub struct Hoards(Vec<u64>);

impl Twist for Hoards {
    fn incoming(&mut self, _core: &RaftCore, _envelope: &mut Envelope) {
        self.0.extend(0..1 << 18);
        // Memory is looked at from time to time, and a short run could be over before that.
        #[expect(clippy::disallowed_methods, reason = "the watch of memory runs in real time")]
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
}
