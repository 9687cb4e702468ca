//! Implements [`Adapter`] for a `noraft` server.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use noraft::{Action, Log, LogEntries, LogEntry, LogPosition, Message as Call, Node};
use wavetank_process::{
    Acknowledgement, Adapter, Boot, Committed, Description, InForce, LastingFault, Observation, Outputs,
    Persist, Recovered, Refusal, RemovedServer, Role, Semantics, SnapshotSend, StateHasher, Writes, message,
    raft_core::{
        ConfChange, Configuration, Entry, EntryId, HardState, LogIndex, LogSlice, NodeId, Payload,
        SnapshotHandle, SnapshotMeta, SnapshotOutcome, Term, Transition,
    },
};

use crate::{
    message::{Body, Message},
    words::{change_to, changed_to, config, id, members, node, position, server},
};

/// About the size of a command.
const ENTRY_BYTES: u64 = 32;

/// A `noraft` server. See the [crate documentation](crate) for details.
#[derive(Clone, Debug)]
pub struct Noraft {
    node: Node,
    /// The content of entries, which `noraft` does not store.
    payloads: BTreeMap<EntryId, Payload>,
    /// The last entry of the log on the disk.
    written: EntryId,
    /// The latest snapshot.
    snapshot: Option<SnapshotMeta>,
    /// A received snapshot that has replaced the log, and that is not written yet.
    installed: Option<SnapshotMeta>,
    /// The servers to which a snapshot is being sent.
    receivers: BTreeSet<NodeId>,
    /// The last leader that this server has heard from, with its term.
    leader: Option<(u64, NodeId)>,
    heartbeat_ticks: u64,
    /// The maximum number of entries in a message.
    message_entries: usize,
    /// Ticks since the timer was reset.
    elapsed: u64,
    /// After how many ticks a server campaigns that does not lead. `None` after a reset.
    timeout: Option<u64>,
    handed_out: LogIndex,
    applied: LogIndex,
}

impl Noraft {
    fn term(&self) -> u64 {
        self.node.current_term().get()
    }

    fn leader(&self) -> Option<NodeId> {
        let heard = self.leader.filter(|(term, _)| *term == self.term()).map(|(_, leader)| leader);
        if self.node.role().is_leader() { Some(server(self.node.id())) } else { heard }
    }

    /// The id of this leader's next entry.
    fn next_id(&self) -> EntryId {
        EntryId::new(self.term(), self.node.log().last_position().index.get() + 1)
    }

    /// Adds their content to entries of `noraft`.
    fn with_payloads(&self, entries: &LogEntries) -> LogSlice {
        let carried = entries.iter_with_positions().map(|(position, entry)| {
            let payload = match (entry, self.payloads.get(&id(position))) {
                (LogEntry::Term(_), _) => Payload::Noop,
                (_, Some(payload)) => payload.clone(),
                // `noraft` ends joint configurations by itself.
                (LogEntry::ClusterConfig(config), None) => {
                    Payload::ConfChange(Box::new(change_to(&members(&config), ConfChange::leave_joint())))
                }
                (LogEntry::Command, None) => panic!("there is no command for {position:?}"),
            };
            Entry { term: Term(position.term.get()), payload }
        });
        LogSlice::new(id(entries.prev_position()), carried.collect()).expect("the indexes are small")
    }

    fn message(&self, to: noraft::NodeId, call: &Call) -> (NodeId, Bytes) {
        let (from, to, term) = (server(call.from()), server(to), call.term().get());
        let body = match call {
            Call::RequestVoteCall { last_position, .. } => Body::RequestVote { last: id(*last_position) },
            Call::RequestVoteReply { vote_granted, .. } => Body::RequestVoteReply { granted: *vote_granted },
            Call::AppendEntriesCall { commit_index, entries, .. } => {
                // `noraft` leaves the size of a message to its caller.
                let mut entries = entries.clone();
                entries.truncate(self.message_entries);
                Body::AppendEntries { entries: self.with_payloads(&entries), commit: commit_index.get() }
            }
            Call::AppendEntriesReply { last_position, .. } => {
                Body::AppendEntriesReply { last: id(*last_position) }
            }
        };
        (to, message::encode(&Message { from, to, term, body }))
    }

    /// # Panics
    /// When this server's snapshot contradicts its leader's log. This cannot happen in a correct
    /// cluster.
    fn handle(&mut self, call: &Call) {
        if let Err(error) = self.node.handle_message(call) {
            panic!("{error}");
        }
        if matches!(call, Call::AppendEntriesCall { .. }) && call.term() == self.node.current_term() {
            self.leader = Some((self.term(), server(call.from())));
        }
    }

    fn send_snapshot(&mut self, to: noraft::NodeId) -> Option<SnapshotSend> {
        let (from, to, term) = (server(self.node.id()), server(to), self.term());
        let SnapshotMeta { last, configuration, .. } = self.snapshot.as_ref()?;
        let body = Body::InstallSnapshot { members: configuration.clone() };
        // `noraft` asks for it with each reply until it has arrived.
        let is_new = self.receivers.insert(to);
        let message = Message { from, to, term, body };
        is_new.then(|| SnapshotSend { to, last: *last, message: message::encode(&message) })
    }

    /// The part of the log that has to be written.
    fn unwritten(&mut self, appended: Option<LogEntries>) -> Option<LogSlice> {
        let log = self.node.log();
        let last = id(log.last_position());
        let unwritten = if self.installed.is_some() {
            Some(self.with_payloads(log.entries()))
        } else if let Some(entries) = appended {
            Some(self.with_payloads(&entries))
        } else {
            // `noraft` has removed entries that its leader does not have. It asks for a write only
            // when it gets others.
            (last != self.written).then(|| LogSlice::empty(last))
        };
        self.written = last;
        unwritten
    }
}

/// Splits entries into what `noraft` needs, which is returned, and their content.
fn without_payloads(
    entries: &LogSlice,
    payloads: &mut BTreeMap<EntryId, Payload>,
) -> Result<LogEntries, String> {
    let mut bare = LogEntries::new(position(entries.prev()));
    for (id, entry) in entries.iter() {
        bare.push(match &entry.payload {
            Payload::Noop => LogEntry::Term(noraft::Term::new(id.term.0)),
            Payload::Command(_) => LogEntry::Command,
            Payload::ConfChange(change) => LogEntry::ClusterConfig(changed_to(change)?),
        });
        payloads.insert(id, entry.payload.clone());
    }
    Ok(bare)
}

impl Adapter for Noraft {
    const NAME: &'static str = "noraft";

    fn semantics(_program: &str) -> Semantics {
        // This does no harm: no other candidate of that term has such entries, so none gets its
        // vote.
        let reason =
            "a leader that removes itself forgets its vote, but its log keeps the entries from that term";
        let rules = ["vote-kept", "vote-durable"];
        Semantics {
            configuration: InForce::WhenAppended,
            writes: Writes::BeforeNextInput,
            acknowledgement: Acknowledgement::OwnLog,
            removed_server: RemovedServer::SwitchedOff,
            confirms_answers: true,
            deviations: rules.map(|rule| (rule.to_owned(), reason.to_owned())).into(),
            ..Semantics::default()
        }
    }

    /// Tolerating the remaining faults would require PreVote and CheckQuorum.
    fn endures(_program: &str) -> BTreeSet<LastingFault> {
        [LastingFault::HangingDisk, LastingFault::Load].into()
    }

    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        let Recovered { hard_state, commit: _, snapshot, log } = recovered;
        let snapshot = snapshot.map(|snapshot| snapshot.meta);
        let founding = noraft::ClusterConfig {
            voters: boot.voters.iter().copied().map(node).collect(),
            non_voters: boot.learners.iter().copied().map(node).collect(),
            ..noraft::ClusterConfig::new()
        };
        let mut payloads = BTreeMap::new();
        let entries = without_payloads(&log, &mut payloads)?;
        let config = snapshot.as_ref().map_or(founding, |snapshot| config(&snapshot.configuration));
        let (term, vote) = (noraft::Term::new(hard_state.term().0), hard_state.vote().map(node));
        let covered = snapshot.as_ref().map_or(LogIndex(0), |snapshot| snapshot.last.index);
        Ok(Self {
            node: Node::restart(node(boot.id), term, vote, Log::new(config, entries)),
            payloads,
            written: log.last(),
            snapshot,
            installed: None,
            receivers: BTreeSet::new(),
            leader: None,
            heartbeat_ticks: boot.options.heartbeat_ticks,
            message_entries: (boot.options.max_message_bytes / ENTRY_BYTES).max(1) as usize,
            elapsed: 0,
            timeout: None,
            handed_out: covered,
            applied: covered,
        })
    }

    fn advance(&mut self, ticks: u64) {
        self.elapsed += ticks;
        let due = if self.node.role().is_leader() { Some(self.heartbeat_ticks) } else { self.timeout };
        if due.is_some_and(|due| due <= self.elapsed) {
            (self.elapsed, self.timeout) = (0, None);
            self.node.handle_election_timeout();
        }
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        (self.elapsed, self.timeout) = (0, None);
        self.node.handle_election_timeout();
        Ok(())
    }

    fn ticks_until_timeout(&self) -> Option<u64> {
        let due = if self.node.role().is_leader() { Some(self.heartbeat_ticks) } else { self.timeout };
        due.map(|due| due.saturating_sub(self.elapsed).max(1))
    }

    fn wants_election_timeout(&self) -> bool {
        self.timeout.is_none()
    }

    fn set_election_timeout(&mut self, ticks: u64) {
        self.timeout = Some(ticks);
    }

    fn step(&mut self, _from: NodeId, bytes: &[u8]) -> Result<(), String> {
        let Message { from, to: _, term, body } = message::decode(bytes)?;
        let (from, term) = (node(from), noraft::Term::new(term));
        let call = match body {
            Body::RequestVote { last } => Call::RequestVoteCall { from, term, last_position: position(last) },
            Body::RequestVoteReply { granted } => {
                Call::RequestVoteReply { from, term, vote_granted: granted }
            }
            Body::AppendEntries { entries, commit } => Call::AppendEntriesCall {
                from,
                term,
                commit_index: noraft::LogIndex::new(commit),
                entries: without_payloads(&entries, &mut self.payloads)?,
            },
            Body::AppendEntriesReply { last } => {
                Call::AppendEntriesReply { from, term, last_position: position(last) }
            }
            Body::InstallSnapshot { .. } => return Err("a snapshot message without snapshot data".to_owned()),
        };
        self.handle(&call);
        Ok(())
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        let id = self.next_id();
        if self.node.propose_command() == LogPosition::INVALID {
            return Err(Refusal::NotLeader { leader: self.leader() });
        }
        self.payloads.insert(id, Payload::Command(command));
        Ok(())
    }

    fn propose_change(&mut self, change: ConfChange) -> Result<(), Refusal> {
        let other = |reason: &str| Refusal::Other(reason.to_owned());
        let before = members(self.node.config());
        if !self.node.role().is_leader() {
            return Err(Refusal::NotLeader { leader: self.leader() });
        }
        if before.is_joint() {
            return Err(Refusal::ChangePending);
        }
        if change.transition == Transition::JointExplicit {
            return Err(other("noraft always leaves a joint configuration automatically"));
        }
        let to = |change: &ConfChange| {
            let next = change.apply_to(&before).map_err(|rejection| other(&rejection.to_string()))?;
            Ok::<_, Refusal>(next.configuration)
        };
        let (mut change, mut after) = (change.clone(), to(&change)?);
        if after.voters() != before.voters() {
            // `noraft` changes voters only by joint configurations.
            change.transition = Transition::JointImplicit;
            after = to(&change)?;
        }
        if !after.learners_next().is_empty() {
            return Err(other("noraft cannot demote a voter to a learner in a single change"));
        }
        let id = self.next_id();
        if self.node.propose_config(config(&after)) == LogPosition::INVALID {
            return Err(other("noraft rejected the membership change"));
        }
        self.payloads.insert(id, Payload::ConfChange(Box::new(change_to(&after, change))));
        Ok(())
    }

    fn apply_change(&mut self, id: EntryId) -> Result<bool, String> {
        let entry = self.node.log().entries().get_entry(noraft::LogIndex::new(id.index.0));
        Ok(matches!(entry, Some(LogEntry::ClusterConfig(_))))
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        let (mut hard_state, mut appended) = (None, None);
        while let Some(action) = self.node.actions_mut().next() {
            match action {
                Action::SetElectionTimeout => (self.elapsed, self.timeout) = (0, None),
                Action::SaveCurrentTerm | Action::SaveVotedFor => {
                    let vote = self.node.voted_for().map(server);
                    hard_state = Some(HardState::recovered(Term(self.term()), vote));
                }
                Action::AppendLogEntries(entries) => appended = Some(entries),
                Action::BroadcastMessage(call) => {
                    outputs.sends.extend(self.node.peers().map(|peer| self.message(peer, &call)));
                }
                Action::SendMessage(to, call) => outputs.sends.push(self.message(to, &call)),
                Action::InstallSnapshot(to) => outputs.snapshots.extend(self.send_snapshot(to)),
            }
        }
        let entries = self.unwritten(appended);
        let snapshot = self.installed.take();
        if hard_state.is_some() || entries.is_some() {
            // `noraft` needs no commit index when it starts again.
            outputs.writes.push(Persist { hard_state, commit: LogIndex(0), snapshot, entries });
        }
        while self.handed_out.0 < self.node.commit_index().get() {
            self.handed_out = self.handed_out.next();
            let term = self.node.log().entries().get_term(noraft::LogIndex::new(self.handed_out.0));
            let id = EntryId::new(term.expect("what is not applied is kept").get(), self.handed_out.0);
            let command = self.payloads.get(&id).and_then(Payload::command).cloned();
            outputs.committed.push(Committed { id, command });
        }
    }

    /// Does nothing, because each write is durable before `noraft` receives its next input.
    fn persisted(&mut self) {}

    fn applied(&mut self, index: LogIndex) {
        self.applied = index;
    }

    fn install_snapshot(&mut self, _from: NodeId, last: EntryId, bytes: &[u8]) -> Result<(), String> {
        let Message { from, term, body: Body::InstallSnapshot { members }, .. } = message::decode(bytes)?
        else {
            return Err("expected an InstallSnapshot message".to_owned());
        };
        let known = self.handed_out.0.max(self.node.commit_index().get());
        if term < self.term() || last.index.0 <= known {
            return Ok(());
        }
        // `noraft` must first hear from the leader, to enter the leader's term. Its reply is about
        // the log with the snapshot.
        self.handle(&Call::AppendEntriesCall {
            from: node(from),
            term: noraft::Term::new(term),
            commit_index: noraft::LogIndex::ZERO,
            entries: LogEntries::new(position(last)),
        });
        if self.node.handle_snapshot_installed(position(last), config(&members)) {
            let handle = SnapshotHandle(last.index.0);
            let snapshot = SnapshotMeta { last, configuration: members, handle };
            (self.snapshot, self.installed) = (Some(snapshot.clone()), Some(snapshot));
            (self.handed_out, self.applied) = (last.index, last.index);
            self.payloads.retain(|id, _| last.index < id.index);
        }
        Ok(())
    }

    fn configuration(&self) -> Option<Configuration> {
        let log = self.node.log();
        let applied = log.get_position_and_config(noraft::LogIndex::new(self.applied.0));
        Some(members(applied.map_or(log.snapshot_config(), |(_, config)| config)))
    }

    fn snapshot_available(&mut self, snapshot: SnapshotMeta) {
        self.snapshot = Some(snapshot);
    }

    fn compact(&mut self, to: LogIndex) {
        let covered = self.node.log().get_position_and_config(noraft::LogIndex::new(to.0));
        let Some((position, config)) = covered.map(|(position, config)| (position, config.clone())) else {
            return;
        };
        // A leader keeps the entries that it has not found to be committed since it started.
        if self.node.handle_snapshot_installed(position, config) {
            self.payloads.retain(|id, _| to < id.index);
        }
    }

    fn report_snapshot(&mut self, peer: NodeId, _outcome: SnapshotOutcome) {
        self.receivers.remove(&peer);
    }

    fn observe(&self) -> Observation {
        Observation {
            role: match self.node.role() {
                noraft::Role::Follower => Role::Follower,
                noraft::Role::Candidate => Role::Candidate,
                noraft::Role::Leader => Role::Leader,
            },
            term: Term(self.term()),
            vote: self.node.voted_for().map(server),
            leader: self.leader(),
            last: id(self.node.log().last_position()),
            // A snapshot covers only committed entries. After a restart, `noraft` may not know that
            // they are.
            commit: self.handed_out.max(LogIndex(self.node.commit_index().get())),
            ..Observation::default()
        }
    }

    fn log(&self) -> Option<LogSlice> {
        Some(self.with_payloads(self.node.log().entries()))
    }

    // For exhaustive searches. `Debug` shows all fields, so its text tells two states apart.
    fn hash_state(&self, state: &mut StateHasher) -> bool {
        state.add(&format!("{self:?}"))
    }

    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        message::decode::<Message>(bytes).ok().map(|message| message.describe())
    }

    fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        message::render::<Message>(bytes, command)
    }
}
