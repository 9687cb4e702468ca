//! The adapter that lets the simulator drive one raft-rs replica.

use std::collections::BTreeSet;

use bytes::Bytes;
use raft::{Error, INVALID_ID, RawNode, StateRole, eraftpb::MessageType};
use raft_types::{
    ConfChange, Configuration, EntryId, LogIndex, LogSlice, NodeId, SnapshotMeta, SnapshotOutcome,
};
use wavetank_process::{
    Adapter, Boot, Committed, Declaration, Description, FollowerProgress, Internals, LastingFault,
    Observation, Outputs, RaftOption, Recovered, Refusal, RequestId, Semantics,
};

use crate::{
    changes, contract::Contract, log, members, message, observation, reads::Reads, snapshot, start,
    storage::MemoryStorage, timers, writes::Writes,
};

/// A replica of TiKV's `raft` crate. See the [crate documentation](crate) for details.
#[expect(missing_debug_implementations, reason = "the crate's own state has none")]
pub struct RaftRs {
    node: RawNode<MemoryStorage>,
    /// The timeout that was supplied last. Before that, the shortest possible one.
    election_timeout: usize,
    /// The term and role for which the timeout was supplied.
    timed: Option<(u64, StateRole)>,
    writes: Writes,
    reads: Reads,
    contract: Contract,
    /// The entries up to `Config::applied`. The crate skips them, but the replica's state machine needs them.
    replayed: Vec<Committed>,
    /// Whether a follower passes its clients' requests to the crate, which forwards them.
    forwards: bool,
    /// Whether a leader that loses its vote is made to step down.
    steps_down: bool,
    /// Whether a membership change is validated before the crate sees it.
    validates_changes: bool,
}

impl RaftRs {
    /// Passes an operator's request to the crate. A follower forwards it, and this adapter does not send that message.
    fn without_forwarding<T>(
        &mut self,
        request: impl FnOnce(&mut RawNode<MemoryStorage>) -> T,
    ) -> Result<T, Refusal> {
        let result = request(&mut self.node);
        let is_forwarded = |message: &raft::eraftpb::Message| {
            matches!(message.msg_type, MessageType::MsgPropose | MessageType::MsgTransferLeader)
        };
        self.node.raft.msgs.retain(|message| !is_forwarded(message));
        self.require_leadership().map(|()| result)
    }

    fn require_leadership(&self) -> Result<(), Refusal> {
        let leader = NodeId::new(self.node.raft.leader_id);
        let leads = self.node.raft.state == StateRole::Leader;
        if leads { Ok(()) } else { Err(Refusal::NotLeader { leader }) }
    }

    /// Refuses a client's request, unless this server leads or can forward it.
    fn admit_request(&self) -> Result<(), Refusal> {
        let knows_leader = self.node.raft.leader_id != INVALID_ID;
        if self.forwards && knows_leader { Ok(()) } else { self.require_leadership() }
    }
}

impl Adapter for RaftRs {
    const NAME: &'static str = "raft-rs";
    const DRAWS: bool = true;
    const APPLIES_LATER: bool = true;

    fn declare(_program: &str, declaration: &mut Declaration) {
        declaration.options =
            [RaftOption::PreVote, RaftOption::CheckQuorum, RaftOption::MaxMessageBytes].into();
        declaration.setting(start::LEASES, [false]);
        declaration.setting(start::PRIORITIES, [false]);
        // The crate may drop a forwarded request silently, so only a leader has to answer every one.
        declaration.enforces.insert("request-answered".to_owned());
        declaration.vocabulary.known_failures = Some("known.ron in the package wavetank-raft-rs".to_owned());
    }

    fn semantics(_program: &str) -> Semantics {
        Semantics {
            deviations: [("timer-kept".to_owned(), "each new term restarts the timer".to_owned())].into(),
            removed_leader_stays: true,
            steps_down_as_etcd: true,
            confirms_answers: true,
            ..Semantics::default()
        }
    }

    /// A leader whose disk hangs leads on, and applies nothing.
    fn endures(_program: &str) -> BTreeSet<LastingFault> {
        use LastingFault::{BadLink, BusyStateMachine, Deaf, Load, Mute, Pauses, SlowDisk};
        [SlowDisk, Deaf, Mute, BadLink, Pauses, BusyStateMachine, Load].into()
    }

    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        let replayed = start::already_applied(boot, &recovered);
        let config = start::config(boot, &recovered, &replayed)?;
        let node = start::node(&config, boot, &recovered)?;
        Ok(Self {
            election_timeout: node.raft.election_timeout(),
            node,
            timed: None,
            writes: Writes::default(),
            reads: Reads::default(),
            contract: Contract::of(config),
            replayed,
            forwards: boot.options.tuning.forward_requests,
            steps_down: !boot.options.tuning.removed_leader_stays,
            validates_changes: !boot.options.tuning.replace_unfit_changes,
        })
    }

    fn advance(&mut self, ticks: u64) {
        // After a pause, the crate would send every missed heartbeat and hold every missed
        // election. So it gets the ticks up to the next timeout, and the others are dropped. That
        // is safe for reads that a quorum confirms. The crate's leases do not tolerate pauses anyway.
        let due = self.ticks_until_timeout().unwrap_or(self.election_timeout as u64);
        for _ in 0..ticks.min(due) {
            // Only a tick reads the timeout. So a timeout that the crate has drawn since the last
            // tick never takes effect.
            self.node.raft.set_randomized_election_timeout(self.election_timeout);
            self.node.tick();
        }
    }

    fn ticks_until_timeout(&self) -> Option<u64> {
        timers::ticks_until_timeout(&self.node.raft, self.election_timeout)
    }

    /// The crate draws a timeout when it enters a term, steps down, or wins. The term or the role
    /// changes each time. Other events restart the timer and keep its length: a heartbeat, a
    /// repeated pre-vote, and a role that is left and taken up again between two calls of this
    /// function. A pre-vote that begins gets a new timeout here.
    fn wants_election_timeout(&self) -> bool {
        self.timed != Some((self.node.raft.term, self.node.raft.state))
    }

    fn set_election_timeout(&mut self, ticks: u64) {
        let least = self.node.raft.election_timeout() as u64;
        assert!(
            least <= ticks && ticks < 2 * least,
            "an election timeout of {ticks} ticks is outside the range {least}..{}",
            2 * least
        );
        self.election_timeout = ticks as usize;
        self.timed = Some((self.node.raft.term, self.node.raft.state));
    }

    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String> {
        let message = message::decode_for(&self.node.raft, from, bytes)?;
        if message.msg_type == MessageType::MsgSnapshot {
            return Err("received a snapshot message without the snapshot data".to_owned());
        }
        self.contract.note_received(&message);
        let is_proposal = message.msg_type == MessageType::MsgPropose;
        match self.node.step(message) {
            Err(Error::ProposalDropped) if is_proposal => Ok(()),
            result => result.map_err(|error| error.to_string()),
        }
    }

    fn install_snapshot(&mut self, from: NodeId, last: EntryId, bytes: &[u8]) -> Result<(), String> {
        let message = message::decode_for(&self.node.raft, from, bytes)?;
        if message.msg_type != MessageType::MsgSnapshot || snapshot::last(message.get_snapshot()) != last {
            return Err(format!("expected a message for the snapshot up to {last}"));
        }
        self.node.step(message).map_err(|error| error.to_string())
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        self.admit_request()?;
        if command.is_empty() {
            return Err(Refusal::Other("an empty command is indistinguishable from a no-op".to_owned()));
        }
        self.node.propose(Vec::new(), command.into()).map_err(|error| Refusal::Other(error.to_string()))
    }

    fn read(&mut self, id: RequestId) -> Result<(), Refusal> {
        self.admit_request()?;
        self.reads.begin(id, &mut self.node)
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        let was_leader = self.node.raft.state == StateRole::Leader;
        self.node.campaign().map_err(|error| Refusal::Other(error.to_string()))?;
        if was_leader { Err(Refusal::Other("it leads already".to_owned())) } else { Ok(()) }
    }

    fn transfer(&mut self, to: NodeId) -> Result<(), Refusal> {
        self.without_forwarding(|node| node.transfer_leader(to.number()))?;
        let has_begun = self.node.raft.lead_transferee == Some(to.number());
        if has_begun { Ok(()) } else { Err(Refusal::Other(format!("{to} is no other voter"))) }
    }

    fn report_unreachable(&mut self, peer: NodeId) -> Result<(), Refusal> {
        self.node.report_unreachable(peer.number());
        self.require_leadership()
    }

    fn propose_change(&mut self, change: ConfChange) -> Result<(), Refusal> {
        if self.validates_changes && self.require_leadership().is_ok() {
            changes::validate(&self.node, &change)?;
        }
        self.without_forwarding(|node| changes::propose(node, &change))?
    }

    fn apply_change(&mut self, id: EntryId) -> Result<bool, String> {
        self.contract.note_change();
        let is_applied = changes::apply(&mut self.node, id)?;
        let raft = &mut self.node.raft;
        if self.steps_down && raft.state == StateRole::Leader && !raft.promotable() {
            raft.become_follower(raft.term, INVALID_ID);
        }
        Ok(is_applied)
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        outputs.committed.append(&mut self.replayed);
        self.writes.release(outputs);
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            self.contract.check_ready(&ready, &self.node.raft);
            let mut messages = ready.take_messages();
            message::take_snapshots(&mut messages, &mut outputs.snapshots);
            outputs.sends.extend(message::encode(messages));
            outputs.committed.extend(ready.take_committed_entries().iter().map(log::committed));
            self.reads.answer(ready.take_read_states(), outputs);
            self.writes.submit(&mut self.node, ready, outputs);
        }
        self.contract.check_idle(&self.node.raft);
        self.reads.report_lost(&self.node.raft, outputs);
    }

    fn persisted(&mut self) {
        self.writes.persisted(&mut self.node);
    }

    fn applied(&mut self, index: LogIndex) {
        // The crate is ahead while the replica catches up with `Config::applied`.
        if self.node.raft.raft_log.applied <= index.0 {
            self.node.advance_apply_to(index.0);
        }
    }

    fn configuration(&self) -> Option<Configuration> {
        Some(members::in_force(&self.node))
    }

    fn wants_snapshot(&self) -> bool {
        changes::want_snapshot(&self.node)
    }

    fn snapshot_available(&mut self, snapshot: SnapshotMeta) {
        self.node.mut_store().snapshot = Some(snapshot::described(&snapshot));
    }

    fn compact(&mut self, to: LogIndex) {
        self.node.mut_store().compact(to.0);
    }

    fn report_snapshot(&mut self, peer: NodeId, outcome: SnapshotOutcome) {
        self.node.report_snapshot(peer.number(), snapshot::status(outcome));
    }

    fn observe(&self) -> Observation {
        observation::observe(&self.node.raft)
    }

    fn progress(&self) -> Vec<FollowerProgress> {
        let report = |(id, progress): (&u64, &raft::Progress)| {
            let (matched, next) = (LogIndex(progress.matched), LogIndex(progress.next_idx));
            Some(FollowerProgress { to: NodeId::new(*id)?, matched, next: Some(next) })
        };
        self.node.raft.prs().iter().filter_map(report).collect()
    }

    fn digest(&self) -> u128 {
        observation::digest(&self.node.raft, self.election_timeout)
    }

    fn log(&self) -> Option<LogSlice> {
        self.log_behind(LogIndex(0)).map(|(_, log)| log)
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        message::read(bytes).ok().map(|message| message.1.clone())
    }

    fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        message::render(bytes, command)
    }

    fn internals(&self) -> &dyn Internals {
        self
    }

    fn internals_mut(&mut self) -> &mut dyn Internals {
        self
    }
}

impl Internals for RaftRs {
    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        Some(log::behind(&self.node.raft.raft_log, index))
    }
}
