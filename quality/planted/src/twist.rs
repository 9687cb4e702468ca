//! The correct adapter with something done differently.

use std::{any, collections::BTreeMap, fmt::Debug, mem, sync::Mutex};

use bytes::Bytes;
use raft_core::{
    ConfChange, Configuration, EntryId, Envelope, LogIndex, LogSlice, NodeId, SnapshotMeta, SnapshotOutcome,
};
use wavetank_process::{
    Adapter, Boot, Description, Internals, Observation, Outputs, Recovered, Refusal, RequestId, Semantics,
    StateHasher,
};
use wavetank_raft_core::RaftCore;

/// What a broken adapter does differently; whatever a variant does not mention is done right.
pub trait Twist: Fork + Debug + 'static {
    /// The rare moments of its code.
    fn moments(&self) -> &'static [&'static str] {
        &[]
    }

    /// Whether it can be copied.
    fn forks(&self) -> bool {
        true
    }

    /// Whether it can say what its messages are.
    fn describes(&self) -> bool {
        true
    }

    /// Whether it says which messages no correct peer can have sent.
    fn accuses(&self) -> bool {
        false
    }

    /// A machine boots.
    fn started(&mut self, _boot: &Boot) {}

    /// What the disk held.
    fn recovered(&self, recovered: Recovered) -> Recovered {
        recovered
    }

    /// The message of the core in what has just arrived.
    fn unpacked<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        bytes
    }

    /// What leaves for a message of the core.
    fn packed(&self, message: Bytes) -> Bytes {
        message
    }

    /// All members read this format.
    fn use_format(&mut self, _format: u8) {}

    /// A message that has just arrived.
    fn incoming(&mut self, _core: &RaftCore, _envelope: &mut Envelope) {}

    /// A client's command.
    fn propose(&mut self, core: &mut RaftCore, command: Bytes) -> Result<(), Refusal> {
        core.propose(command)
    }

    /// A message about to leave.
    fn outgoing(&mut self, _core: &RaftCore, _envelope: &mut Envelope) {}

    /// Time goes by.
    fn advance(&mut self, core: &mut RaftCore, ticks: u64) {
        core.advance(ticks);
    }

    /// How long nothing will happen.
    fn ticks_until_timeout(&self, core: &RaftCore) -> Option<u64> {
        core.ticks_until_timeout()
    }

    /// A client wants to read.
    fn read(&mut self, core: &mut RaftCore, id: RequestId) -> Result<(), Refusal> {
        core.read(id)
    }

    /// It is to hand the leadership over.
    fn transfer(&mut self, core: &mut RaftCore, to: NodeId) -> Result<(), Refusal> {
        core.transfer(to)
    }

    /// The next write is durable.
    fn persisted(&mut self, core: &mut RaftCore) {
        core.persisted();
    }

    /// Everything there is to say, after it was said right.
    fn drained(&mut self, _core: &mut RaftCore, _outputs: &mut Outputs) {}

    /// What it shows of itself.
    fn observed(&self, _core: &RaftCore, shown: Observation) -> Observation {
        shown
    }

    /// An entry that may be a change of members is applied.
    fn apply_change(&mut self, core: &mut RaftCore, id: EntryId) -> Result<bool, String> {
        core.apply_change(id)
    }

    /// Whether a snapshot is to be taken for somebody.
    fn wants_snapshot(&self, core: &RaftCore) -> bool {
        core.wants_snapshot()
    }

    /// Entries were applied.
    fn applied(&mut self, core: &mut RaftCore, index: LogIndex) {
        core.applied(index);
    }
}

/// `Clone` for a twist in a box.
pub trait Fork {
    /// A copy.
    fn fork(&self) -> Box<dyn Twist>;
}

impl<T: Twist + Clone> Fork for T {
    fn fork(&self) -> Box<dyn Twist> {
        Box::new(self.clone())
    }
}

type NewTwist = fn() -> Box<dyn Twist>;

/// The twists that have been named.
static TWISTS: Mutex<BTreeMap<&str, NewTwist>> = Mutex::new(BTreeMap::new());

/// The [`Boot::program`] with which [`Twisted`] has this twist.
pub(crate) fn name<T: Twist + Default>() -> String {
    let name = any::type_name::<T>();
    TWISTS.lock().expect("nothing panics with it").insert(name, || Box::new(T::default()));
    name.to_owned()
}

/// With this byte begins the second version of a message. The first version has its own number
/// there, and refuses this one.
pub(crate) const SECOND_VERSION: u8 = 0xee;

/// The message of the core in a message of either version.
pub(crate) fn of_any_version(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(&[SECOND_VERSION]).unwrap_or(bytes)
}

/// The adapter with a twist.
#[derive(Debug)]
pub(crate) struct Twisted {
    core: RaftCore,
    twist: Box<dyn Twist>,
}

impl Adapter for Twisted {
    const NAME: &'static str = RaftCore::NAME;
    const APPLIES_LATER: bool = RaftCore::APPLIES_LATER;

    fn semantics(program: &str) -> Semantics {
        RaftCore::semantics(program)
    }

    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        let new_twist = TWISTS.lock().expect("nothing panics with it")[&*boot.program];
        let mut twist = new_twist();
        let core = RaftCore::start(boot, twist.recovered(recovered))?;
        twist.started(boot);
        Ok(Self { core, twist })
    }

    fn advance(&mut self, ticks: u64) {
        self.twist.advance(&mut self.core, ticks);
    }

    fn ticks_until_timeout(&self) -> Option<u64> {
        self.twist.ticks_until_timeout(&self.core)
    }

    fn wants_election_timeout(&self) -> bool {
        self.core.wants_election_timeout()
    }

    fn set_election_timeout(&mut self, ticks: u64) {
        self.core.set_election_timeout(ticks);
    }

    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String> {
        let mut envelope =
            raft_wire::decode(self.twist.unpacked(bytes)).map_err(|error| error.to_string())?;
        self.twist.incoming(&self.core, &mut envelope);
        self.core.step(from, &raft_wire::encode(&envelope))
    }

    fn install_snapshot(&mut self, from: NodeId, last: EntryId, bytes: &[u8]) -> Result<(), String> {
        let mut envelope =
            raft_wire::decode(self.twist.unpacked(bytes)).map_err(|error| error.to_string())?;
        self.twist.incoming(&self.core, &mut envelope);
        self.core.install_snapshot(from, last, &raft_wire::encode(&envelope))
    }

    fn configuration(&self) -> Option<Configuration> {
        self.core.configuration()
    }

    fn wants_snapshot(&self) -> bool {
        self.twist.wants_snapshot(&self.core)
    }

    fn snapshot_available(&mut self, snapshot: SnapshotMeta) {
        self.core.snapshot_available(snapshot);
    }

    fn compact(&mut self, to: LogIndex) {
        self.core.compact(to);
    }

    fn report_snapshot(&mut self, peer: NodeId, outcome: SnapshotOutcome) {
        self.core.report_snapshot(peer, outcome);
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        self.twist.propose(&mut self.core, command)
    }

    fn read(&mut self, id: RequestId) -> Result<(), Refusal> {
        self.twist.read(&mut self.core, id)
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        self.core.campaign()
    }

    fn transfer(&mut self, to: NodeId) -> Result<(), Refusal> {
        self.twist.transfer(&mut self.core, to)
    }

    fn report_unreachable(&mut self, peer: NodeId) -> Result<(), Refusal> {
        self.core.report_unreachable(peer)
    }

    fn propose_change(&mut self, change: ConfChange) -> Result<(), Refusal> {
        self.core.propose_change(change)
    }

    fn apply_change(&mut self, id: EntryId) -> Result<bool, String> {
        self.twist.apply_change(&mut self.core, id)
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        self.core.drain(outputs);
        self.twist.drained(&mut self.core, outputs);
        for (_, bytes) in &mut outputs.sends {
            let mut envelope = raft_wire::decode(bytes).expect("it has just been encoded");
            self.twist.outgoing(&self.core, &mut envelope);
            *bytes = raft_wire::encode(&envelope);
        }
        let messages = outputs.sends.iter_mut().chain(&mut outputs.promises).map(|(_, bytes)| bytes);
        for message in messages.chain(outputs.snapshots.iter_mut().map(|send| &mut send.message)) {
            *message = self.twist.packed(mem::take(message));
        }
    }

    fn persisted(&mut self) {
        self.twist.persisted(&mut self.core);
    }

    fn applied(&mut self, index: LogIndex) {
        self.twist.applied(&mut self.core, index);
    }

    fn observe(&self) -> Observation {
        self.twist.observed(&self.core, self.core.observe())
    }

    fn digest(&self) -> u128 {
        self.core.digest()
    }

    fn fork(&self) -> Option<Self> {
        let core = self.core.fork().filter(|_| self.twist.forks())?;
        Some(Self { core, twist: self.twist.fork() })
    }

    fn hash_state(&self, state: &mut StateHasher) -> bool {
        self.core.hash_state(state) && state.add(&format!("{:?}", self.twist))
    }

    fn log(&self) -> Option<LogSlice> {
        self.core.log()
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        RaftCore::describe(of_any_version(bytes))
    }

    fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        RaftCore::render(of_any_version(bytes), command)
    }

    fn internals(&self) -> &dyn Internals {
        self
    }

    fn internals_mut(&mut self) -> &mut dyn Internals {
        self
    }
}

impl Internals for Twisted {
    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        self.core.log_behind(index)
    }

    fn excuses_peer(&self) -> bool {
        !self.twist.accuses() || self.core.excuses_peer()
    }

    fn use_format(&mut self, format: u8) {
        self.twist.use_format(format);
    }

    fn pass_on(&mut self, command: &Bytes) -> Option<Result<(), Refusal>> {
        self.core.pass_on(command)
    }

    fn forget_leader(&mut self) -> Option<Result<(), Refusal>> {
        self.core.forget_leader()
    }
}
