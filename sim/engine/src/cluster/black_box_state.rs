//! What the simulator has learned about a service. `black_box/observe.rs` updates it, and `black_box/queries.rs` reads it.
//!
//! It is a part of the `World`, so it must not use the modules that work on that.

pub(super) mod roster;
mod writes;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use litemap::LiteMap;
use wavetank_process::{
    raft_core::NodeId,
    service::{Call, Function, Instruction, Service},
};

use crate::{
    checking::checks::{
        CheckCounters,
        reported::{Group, ReportedStates},
    },
    cluster::ClusterOptions,
    environment::time::Time,
};
use roster::Roster;
use writes::Writes;

/// A trace has this warning until the user's check has run.
pub(super) const CHECK_NOT_RUN: &str =
    "`Check` did not run, because the run ended before the end of its recovery phase";

/// For a Raft, all of this stays empty.
#[derive(Clone, Default)]
pub(super) struct ServiceState {
    pub(super) roster: Roster,
    pub(super) statuses: Statuses,
    pub(super) history: History,
    pub(super) facts: Facts,
    pub(super) setup: Setup,
    pub(super) setup_result: Arc<str>,
    /// The servers whose last call of `Started` has not succeeded.
    pub(super) starting: BTreeSet<NodeId>,
    /// The names of the calls that have taken longer than an election timeout.
    pub(super) slow_functions: BTreeSet<String>,
    pub(super) outages: Outages,
    pub(super) work: Work,
    /// By their hashes.
    pub(super) places: LiteMap<u64, CrashPlace>,
    /// What to tell each damaged server at its next start.
    pub(super) unseen_damage: Vec<(NodeId, Instruction)>,
    /// The servers on which an earlier process has got a disk error, whose damage a later one may report.
    pub(super) had_disk_error: BTreeSet<NodeId>,
}

impl ServiceState {
    pub(super) fn new(service: &Service, options: &ClusterOptions) -> Self {
        let roster =
            Roster::new(options.servers(), options.founding_members().into(), service.repeated_changes);
        let setup =
            if service.has(Function::Setup) { Setup::Wanted { turn: 0, failures: 0 } } else { Setup::Done };
        Self { roster, setup, ..Self::default() }
    }

    pub(super) fn is_damaged(&self, server: NodeId) -> bool {
        self.roster.damaged.contains(&server)
    }
}

#[derive(Clone, Default)]
pub(super) struct Outages {
    /// When each server last went down.
    pub(super) since: LiteMap<NodeId, Time>,
    /// The server that has acknowledged the first write.
    pub(super) first_writer: Option<NodeId>,
}

/// A call stack that changes a file, together with the kind of the change and the file's extension. An interpreter
/// has one stack for many tasks.
#[derive(Clone, Copy, Default)]
pub(super) struct CrashPlace {
    pub(super) visits: u64,
    pub(super) crashes: u64,
}

/// What all servers have done so far. It takes the simulator's time and memory, but hardly any virtual time.
#[derive(Clone, Copy, Default)]
pub(super) struct Work {
    pub(super) log_lines: u64,
    pub(super) logged_bytes: u64,
    pub(super) file_operations: u64,
    pub(super) written_bytes: u64,
    pub(super) facts: u64,
}

/// What the servers have reported about their Raft.
#[derive(Clone, Default)]
pub(super) struct Facts {
    pub(super) groups: BTreeMap<String, Group>,
    pub(super) writes: LiteMap<NodeId, Writes>,
    /// Whether facts of different groups may have the same name.
    pub(super) are_ambiguous: bool,
}

impl Facts {
    /// Returns `None` until there are facts, so that other services do not pay for the record.
    pub(super) fn writes_of(&mut self, server: NodeId) -> Option<&mut Writes> {
        (!self.groups.is_empty()).then(|| self.writes.entry(server).or_default())
    }
}

#[derive(Clone, Default)]
pub(super) struct Statuses {
    /// The server that won each election.
    pub(super) elected: Vec<NodeId>,
    /// The servers whose applied index has grown while they were running.
    pub(super) following: BTreeSet<NodeId>,
    pub(super) states: ReportedStates,
}

impl Statuses {
    /// Returns `true` if all members follow the log, and more than one of them has led.
    pub(super) fn has_formed(&self, members: &[NodeId]) -> bool {
        let has_failed_over = self.elected.windows(2).any(|pair| pair[0] != pair[1]);
        has_failed_over && self.all_follow(members)
    }

    pub(super) fn all_follow(&self, members: &[NodeId]) -> bool {
        members.iter().all(|member| self.following.contains(member))
    }
}

/// The calls of the user's functions on all servers.
#[derive(Clone, Default)]
pub(super) struct History {
    pub(super) calls: Vec<Call>,
    /// The index in `calls` of each call by a server's latest process, keyed by the server and the
    /// process's call number.
    pub(super) positions: LiteMap<(NodeId, u64), usize>,
    /// For each subject and index, the position of the first call that has stated a value, and that value.
    pub(super) stated: BTreeMap<(String, String), (usize, String)>,
    pub(super) bytes: usize,
    /// How often the user's check has given a verdict.
    pub(super) verdicts: CheckCounters,
}

impl History {
    pub(super) fn call(&mut self, id: (NodeId, u64)) -> Option<&mut Call> {
        self.calls.get_mut(*self.positions.get(&id)?)
    }
}

/// The progress of the function that prepares a cluster.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Setup {
    /// The next attempt is made in `turn` or later. `failures` counts the failed attempts.
    Wanted {
        turn: u64,
        failures: u64,
    },
    Running {
        server: NodeId,
        failures: u64,
    },
    #[default]
    Done,
}
