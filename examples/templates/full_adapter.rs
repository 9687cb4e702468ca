//! An adapter with reads, leadership transfers, membership changes and snapshots. It extends
//! `adapter.rs`, whose comments explain the other methods. Replace `Raft` and its types by your own,
//! and delete the features that you lack.

use std::collections::BTreeMap;

use wavetank::{
    Adapter,
    process::{
        Boot, Bytes, Committed, Description, InForce, Observation, Outputs, Persist, ReadOutcome, Recovered,
        Refusal, RequestId, Semantics, SnapshotSend, Writes,
        members::{self, Configurations},
        raft_core::{
            ConfChange, Configuration, Entry, EntryId, HardState, LogIndex, LogSlice, MemberChange, NodeId,
            Payload, SnapshotHandle, SnapshotMeta, SnapshotOutcome, Term, Transition,
        },
    },
};

/// Stands for your Raft.
struct Raft;

struct MyEntry {
    term: u64,
    index: u64,
    content: Content,
}

enum Content {
    Noop,
    Command(Bytes),
    /// If your entries hold a difference instead, write it as a `Payload::ConfChange`, with
    /// `ConfChange { changes, ..ConfChange::default() }`.
    Members(Members),
}

/// With joint consensus, add the outgoing voters, and convert with `Configuration::new`.
struct Members {
    voters: Vec<u64>,
    learners: Vec<u64>,
}

/// wavetank creates, stores and transfers a snapshot's data. Give your Raft empty data.
struct Snapshot {
    last: EntryId,
    members: Members,
}

/// What your Raft asks its caller or its storage to do.
enum Action {
    Send { to: NodeId, message: Bytes },
    SendSnapshot { to: NodeId, last: EntryId, message: Bytes },
    SaveVote { term: u64, vote: Option<NodeId> },
    Append { prev: EntryId, entries: Vec<MyEntry> },
    Install { snapshot: Snapshot, kept: Vec<MyEntry> },
    Apply(MyEntry),
    ReadReady { context: u64, index: Option<u64> },
}

pub struct MyRaft {
    raft: Raft,
    configurations: Configurations,
    /// The last index that wavetank's state machine contains.
    applied: u64,
    reads: BTreeMap<u64, RequestId>,
}

impl Members {
    fn of(configuration: &Configuration) -> Self {
        Self {
            voters: configuration.voters().iter().map(NodeId::number).collect(),
            learners: configuration.learners().iter().map(|id| id.number()).collect(),
        }
    }

    fn configuration(&self) -> Configuration {
        members::configuration(&self.voters, &self.learners)
    }
}

impl MyRaft {
    /// Converts entries that replace the log after `prev`.
    fn write(&mut self, prev: EntryId, entries: &[MyEntry]) -> LogSlice {
        let configurations = entries.iter().filter_map(|entry| match &entry.content {
            Content::Members(members) => Some((entry.index, members.configuration())),
            Content::Noop | Content::Command(_) => None,
        });
        self.configurations.write(prev.index.0, configurations);
        self.slice(prev, entries)
    }

    fn slice(&self, prev: EntryId, entries: &[MyEntry]) -> LogSlice {
        let converted = entries.iter().map(|entry| Entry {
            term: Term(entry.term),
            payload: match &entry.content {
                Content::Command(command) => Payload::Command(command.clone()),
                Content::Noop | Content::Members(_) => self.configurations.payload(entry.index),
            },
        });
        LogSlice::new(prev, converted.collect()).expect("the indexes are small")
    }

    fn carry_out(&mut self, action: Action, outputs: &mut Outputs) {
        // `commit` is 0 if your Raft does not store its commit index. A Raft whose membership changes
        // take effect when they are applied has to store it.
        let empty = Persist { hard_state: None, commit: LogIndex(0), snapshot: None, entries: None };
        match action {
            Action::Send { to, message } => outputs.send(to, message),
            // `last` must be that of the latest snapshot. The receiver gets `message` in
            // `install_snapshot`, after the data has arrived.
            Action::SendSnapshot { to, last, message } => {
                outputs.snapshots.push(SnapshotSend { to, last, message });
            }
            Action::SaveVote { term, vote } => {
                let hard_state = Some(HardState::recovered(Term(term), vote));
                outputs.writes.push(Persist { hard_state, ..empty });
            }
            Action::Append { prev, entries } => {
                outputs.writes.push(Persist { entries: Some(self.write(prev, &entries)), ..empty });
            }
            // Only for a received snapshot. It replaces the state machine and the whole log, so the
            // entries that your Raft keeps after it are written again.
            Action::Install { snapshot: Snapshot { last, members }, kept } => {
                // wavetank finds the data by `last`, and ignores the handle.
                let handle = SnapshotHandle::default();
                let snapshot = SnapshotMeta { last, configuration: members.configuration(), handle };
                self.configurations.install(&snapshot);
                self.applied = last.index.0;
                let entries = Some(self.write(last, &kept));
                outputs.writes.push(Persist { snapshot: Some(snapshot), entries, ..empty });
            }
            // Every committed entry after the snapshot, including those without a command.
            Action::Apply(MyEntry { term, index, content }) => {
                let command = if let Content::Command(command) = content { Some(command) } else { None };
                outputs.committed.push(Committed { id: EntryId::new(term, index), command });
            }
            // wavetank serves the read once it has applied this index.
            Action::ReadReady { context, index } => {
                let outcome = index.map_or(ReadOutcome::Lost, |index| ReadOutcome::At(LogIndex(index)));
                outputs.reads.push((self.reads[&context], outcome));
            }
        }
    }
}

impl Adapter for MyRaft {
    const NAME: &'static str = "my-raft";
    const DRAWS: bool = true;

    /// This is the dissertation's design: writes come first, and a configuration counts once it is in
    /// the log.
    fn semantics(_program: &str) -> Semantics {
        Semantics {
            writes: Writes::BeforeNextInput,
            configuration: InForce::WhenAppended,
            confirms_answers: true, // remove this if a lease serves reads
            ..Semantics::default()
        }
    }

    /// A server that is not in its own configuration waits to be added, and must not campaign.
    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        let configurations = Configurations::recover(boot, &recovered)?;
        let last = recovered.snapshot.as_ref().map_or(EntryId::ORIGIN, |snapshot| snapshot.meta.last);
        // Without a snapshot, these are the founding members.
        let snapshot = Snapshot { last, members: Members::of(configurations.at(last.index.0)) };
        // The recovered log may begin before the end of the snapshot.
        let later = recovered.log.iter().filter(|(id, _)| last.index < id.index);
        let entries = later.map(|(id, entry)| MyEntry {
            term: id.term.0,
            index: id.index.0,
            content: match &entry.payload {
                Payload::Noop => Content::Noop,
                Payload::Command(command) => Content::Command(command.clone()),
                Payload::ConfChange(_) => Content::Members(Members::of(configurations.at(id.index.0))),
            },
        });
        let entries: Vec<MyEntry> = entries.collect();
        let raft = todo!("start from `snapshot`, `entries`, `recovered.hard_state` and `boot.seed`");
        Ok(Self { raft, configurations, applied: last.index.0, reads: BTreeMap::new() })
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        let actions: Vec<Action> = todo!("what your Raft has asked for since the last call, in order");
        for action in actions {
            self.carry_out(action, outputs);
        }
    }

    // ---- Reads that do not go through the log

    /// Return `Refusal::ThroughLog` to have a read proposed like a command. A lease has to be shorter
    /// than `boot.options.election_timeout_ticks`.
    fn read(&mut self, id: RequestId) -> Result<(), Refusal> {
        // A client that repeats a read gives your Raft the same context again.
        let context = id.client.0 << 32 | id.sequence;
        self.reads.insert(context, id);
        todo!("ask for a read index with {context}, or return `Refusal::NotLeader`")
    }

    // ---- Operators. Their requests reach servers in any role, so refuse what your Raft refuses.

    fn campaign(&mut self) -> Result<(), Refusal> {
        todo!("start an election now")
    }

    fn transfer(&mut self, to: NodeId) -> Result<(), Refusal> {
        todo!("transfer the leadership to {to}")
    }

    // ---- Membership changes

    /// If your Raft takes the whole new configuration, use `change.apply_to(self.configurations.latest())`.
    fn propose_change(&mut self, change: ConfChange) -> Result<(), Refusal> {
        match (change.transition, &change.changes[..]) {
            (Transition::Automatic, [MemberChange::AddVoter(id)]) => todo!("add or promote {id}"),
            (Transition::Automatic, [MemberChange::AddLearner(id)]) => todo!("add or demote {id}"),
            (Transition::Automatic, [MemberChange::Remove(id)]) => todo!("or `Refusal::ChangePending`"),
            _ => Err(Refusal::Other("it changes one server at a time".to_owned())),
        }
    }

    /// Called for each committed entry without a command. With `InForce::WhenApplied`, your Raft
    /// changes its members here, unless it has done so at the commit.
    fn apply_change(&mut self, id: EntryId) -> Result<bool, String> {
        self.applied = id.index.0;
        Ok(self.configurations.payload(id.index.0) != Payload::Noop)
    }

    fn applied(&mut self, index: LogIndex) {
        self.applied = index.0;
    }

    /// The members as of the last applied entry. Snapshots need this even if they never change. If your
    /// Raft has no snapshots, return a reason from `lacks_snapshots`.
    fn configuration(&self) -> Option<Configuration> {
        Some(self.configurations.at(self.applied).clone())
    }

    /// A check compares this with the log, so ask your Raft, and not `self.configurations`.
    fn configuration_in_force(&self) -> Option<Configuration> {
        let members: Members = todo!("the members whose votes your Raft counts now");
        Some(members.configuration())
    }

    // ---- Snapshots. wavetank decides when to take one, so disable your Raft's own threshold.

    /// The snapshot is durable already, so `drain` returns no write for it.
    fn snapshot_available(&mut self, snapshot: SnapshotMeta) {
        todo!("tell your Raft about a snapshot up to {}; it may drop those entries now", snapshot.last)
    }

    /// Only needed if your Raft compacts its log separately.
    fn compact(&mut self, to: LogIndex) {
        todo!("drop the entries up to {to}")
    }

    /// Like `step`. Pass on late and duplicated snapshots too: your Raft has to ignore them.
    fn install_snapshot(&mut self, from: NodeId, last: EntryId, message: &[u8]) -> Result<(), String> {
        self.step(from, message)
    }

    /// Only needed if your Raft waits for the end of a transfer before it sends the snapshot again.
    fn report_snapshot(&mut self, peer: NodeId, outcome: SnapshotOutcome) {
        todo!("the snapshot for {peer} was `Sent`, or has `Failed`")
    }

    fn log(&self) -> Option<LogSlice> {
        let prev: EntryId = todo!("the last compacted entry, or `EntryId::ORIGIN`");
        Some(self.slice(prev, todo!("the entries after it")))
    }

    // ---- As in `adapter.rs`

    fn advance(&mut self, ticks: u64) {
        todo!()
    }

    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String> {
        todo!()
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        todo!()
    }

    fn persisted(&mut self) {}

    fn observe(&self) -> Observation {
        todo!()
    }

    fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        todo!()
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        todo!()
    }
}
