//! Counts what happens in a run, for its report.

use std::collections::BTreeMap;

use serde::Serialize;
use wavetank_process::{Control, MessageKind, Observation, Role, counter::Counter, raft_core::LogIndex};

use super::exchange::{Arrival, Arrivals};
use crate::{
    checking::checks::{ObservedServer, Warnings},
    environment::network::NetworkCounters,
};

/// The coverage point for a leader that was told of a message which was lost to a stopped server.
pub const UNREACHABLE_REPORTED: &str = "stopped_server_reported";
/// The coverage point for a removed server that has started with an empty disk, as a member again.
pub const REJOINED_EMPTY: &str = "member_rejoined_empty";

/// General counters for a run. Faults and checks are counted separately.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// The number of elections won.
    pub elections: u64,
    /// The number of membership changes that took effect on any server. Leaving a joint
    /// configuration is not counted.
    pub changes: u64,
    /// The number of crashes that lost data written by a process.
    pub lossy_crashes: u64,
    /// The number of servers that refused to serve after an operator error.
    pub noticed_mistakes: u64,
    /// The number of messages that a process rejected as impossible.
    pub refused_messages: u64,
    /// The number of messages that the sender's implementation could not describe. The checks
    /// cannot determine what these messages promise.
    pub undescribed_messages: u64,
    /// The number of times that a durable log has come to begin after its former end.
    #[serde(skip)]
    pub installed_snapshots: u64,
    /// The broken rules that only warn.
    #[serde(skip)]
    pub warnings: Warnings,
    /// The digest of the first state that a server has reported after it had applied an entry.
    #[serde(skip)]
    pub first_state: Option<u128>,
    /// Whether a server has reported another state since.
    #[serde(skip)]
    pub has_state_changed: bool,
    /// Whether a membership change has added a server.
    #[serde(skip)]
    pub has_added_member: bool,
    /// Whether one has removed a server.
    #[serde(skip)]
    pub has_removed_member: bool,
    /// Whether a server has reported the members by which it counts.
    #[serde(skip)]
    pub has_reported_members: bool,
    /// Whether the cluster has served clients again in its recovery phase, which has further steps. Only the
    /// report of a run has this.
    #[serde(skip)]
    pub has_recovered: bool,
    /// Whether clients have had a successful operation. Only the report of a run has this.
    #[serde(skip)]
    pub has_served: bool,
}

#[derive(Clone, Copy)]
pub(super) enum InputKind {
    /// `is_old` if it is from a term before the receiver's.
    Message { kind: MessageKind, is_old: bool },
    /// An operator's request, by the name of its step.
    Request { row: usize, step: &'static str },
}

impl InputKind {
    const REQUESTS: usize = 7;

    pub(super) fn of_request(control: &Control) -> Self {
        let (row, step) = match control {
            Control::Campaign => (0, "campaign"),
            Control::Transfer(_) => (1, "transfer"),
            Control::Change(_) => (2, "change"),
            Control::ForgetLeader => (3, "forget_leader"),
            Control::Unreachable(_) => (4, "unreachable"),
            Control::Snapshot => (5, "snapshot"),
            Control::Compact => (Self::REQUESTS - 1, "compact"),
        };
        Self::Request { row, step }
    }

    /// A small number that no other kind has. Each message is counted, so it should need no search.
    fn row(self) -> usize {
        match self {
            Self::Request { row, .. } => row,
            Self::Message { kind, is_old } => Self::REQUESTS + 2 * kind as usize + usize::from(is_old),
        }
    }
}

/// The state in which a server gets an input.
#[derive(Clone, Copy)]
enum State {
    NonMember,
    Learner,
    Follower,
    PreCandidate,
    Candidate,
    /// It has committed no entry of its term.
    NewLeader,
    JointLeader,
    Leader,
}

impl State {
    /// In the order of the variants.
    const NAMES: [&str; 8] = [
        "non-member",
        "learner",
        Role::Follower.name(),
        Role::PreCandidate.name(),
        Role::Candidate.name(),
        "new leader",
        "joint leader",
        Role::Leader.name(),
    ];

    fn of(server: &ObservedServer, now: &Observation) -> Self {
        let members = server.members();
        match now.role {
            Role::Follower if members.votes(server.id) => Self::Follower,
            Role::Follower if members.contains(server.id) => Self::Learner,
            Role::Follower => Self::NonMember,
            Role::PreCandidate => Self::PreCandidate,
            Role::Candidate => Self::Candidate,
            Role::Leader if members.is_joint() => Self::JointLeader,
            Role::Leader if !server.has_committed_in_term() => Self::NewLeader,
            Role::Leader => Self::Leader,
        }
    }
}

#[derive(Default)]
pub(crate) struct Statistics {
    pub(super) tally: Tally,
    /// How often each coverage point was reached.
    branches: BTreeMap<&'static str, u64>,
    counters: BTreeMap<Counter, u64>,
    /// The log index up to which membership changes have been counted.
    changes_counted: LogIndex,
    /// What the network did to messages whose receiver was down.
    unnoticed: NetworkCounters,
    arrivals: Arrivals,
    /// How often each input has arrived in each [`State`], by its [row](InputKind::row).
    inputs: Vec<Option<(InputKind, [u64; State::NAMES.len()])>>,
}

impl Statistics {
    /// A copy, which samples arrivals anew.
    pub(super) fn fork(&self) -> Self {
        Self {
            branches: self.branches.clone(),
            counters: self.counters.clone(),
            arrivals: Arrivals::default(),
            inputs: Vec::new(),
            tally: self.tally.clone(),
            ..*self
        }
    }

    /// Counts a coverage point.
    pub(crate) fn count(&mut self, name: &'static str) {
        *self.branches.entry(name).or_default() += 1;
    }

    pub(super) fn increment(&mut self, counter: Counter) {
        *self.counters.entry(counter).or_default() += 1;
    }

    pub(super) fn branches(&self) -> &BTreeMap<&'static str, u64> {
        &self.branches
    }

    pub(super) fn counters(&self) -> &BTreeMap<Counter, u64> {
        &self.counters
    }

    /// Notes that membership changes are counted up to this index, and returns how far they were before.
    pub(super) fn count_changes_to(&mut self, index: LogIndex) -> LogIndex {
        let before = self.changes_counted;
        self.changes_counted = before.max(index);
        before
    }

    pub(super) fn add_unnoticed(&mut self, counters: NetworkCounters) {
        self.unnoticed.add(counters);
    }

    pub(super) fn without_unnoticed(&self, all: NetworkCounters) -> NetworkCounters {
        all.since(self.unnoticed)
    }

    pub(super) fn note_arrival(&mut self, event: u64, arrival: Arrival) {
        self.arrivals.note(event, arrival);
    }

    /// Counts an input that a server is about to get.
    pub(super) fn note_input(&mut self, kind: InputKind, server: &ObservedServer) {
        let Some(now) = &server.observation else { return };
        let row = kind.row();
        if self.inputs.len() <= row {
            self.inputs.resize(row + 1, None);
        }
        let (_, counts) = self.inputs[row].get_or_insert_with(|| (kind, Default::default()));
        counts[State::of(server, now) as usize] += 1;
    }

    /// How often each kind of input has arrived in each state.
    pub(super) fn inputs(&self) -> impl Iterator<Item = (Counter, u64)> {
        self.inputs.iter().flatten().flat_map(|(kind, counts)| {
            let input = match kind {
                InputKind::Message { kind, is_old: false } => kind.name().to_owned(),
                InputKind::Message { kind, is_old: true } => format!("old {}", kind.name()),
                InputKind::Request { step, .. } => (*step).to_owned(),
            };
            let seen = State::NAMES.iter().zip(counts).filter(|(_, count)| 0 < **count);
            seen.map(move |(state, count)| (Counter::Input(format!("{input} at {state}")), *count))
        })
    }

    /// What the servers of a run that does not end send each other, as the end of a sentence.
    pub(super) fn endless_exchange(&self) -> String {
        self.arrivals.exchange().map(|exchange| format!(": {exchange}")).unwrap_or_default()
    }
}
