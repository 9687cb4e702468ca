//! Starts a service once before its runs, to read what the user's file has registered.

use std::collections::BTreeSet;

use serde::Deserialize;
use wavetank_process::service::{FINAL, Operation, OperationKind, SETUP};

use crate::{
    child::Details,
    counters::interned,
    record::{VERSION, VERSION_WITH_OWN_KERNEL},
    standalone::{self, Answer},
};

/// A history uses these names for other calls than a service's own operations.
const RESERVED_NAMES: [&str; 6] = ["Get", "Put", "Delete", "Append", SETUP, FINAL];

/// The most founders. With a spare, that gives the nine servers that scenarios can name.
const MAX_FOUNDERS: u64 = 8;

/// The shortest and the longest election timeout, in nanoseconds. Latencies do not scale with it.
const MIN_TIMEOUT: i64 = 50_000_000;
const MAX_TIMEOUT: i64 = 60_000_000_000;
const USUAL_TIMEOUT: u64 = 1_000_000_000;

/// The fields of `service.Service` that runs depend on.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Declared {
    version: u64,
    /// What is wrong with the user's file, if anything.
    problem: String,
    election_timeout: i64,
    pub(crate) expected_exits: Vec<String>,
    recovery_factor: Option<u64>,
    cluster_sizes: Option<Vec<i64>>,
    pub(crate) has_delete: bool,
    pub(crate) has_append: bool,
    pub(crate) has_status: bool,
    pub(crate) members_change: bool,
    pub(crate) stale_reads: bool,
    pub(crate) early_writes: bool,
    pub(crate) retries: bool,
    pub(crate) strict_disks: bool,
    pub(crate) failing_syncs: bool,
    /// Parts of the log lines by which the service says that it has taken or restored a snapshot.
    pub(crate) snapshot_logs: Vec<String>,
    pub(crate) restore_logs: Vec<String>,
    operations: Vec<String>,
    long_operations: Vec<String>,
    maintenance: Vec<String>,
    /// The operations of these three lists.
    #[serde(skip)]
    pub(crate) own_operations: &'static [Operation],
    pub(crate) lacks_keys: bool,
    pub(crate) has_setup: bool,
    pub(crate) has_final: bool,
    pub(crate) has_check: bool,
    pub(crate) repeated_changes: bool,
    pub(crate) flipped_bits: bool,
    pub(crate) truncated_files: bool,
    pub(crate) lost_disks: bool,
    pub(crate) full_disks: bool,
    /// How init functions have used files and sockets.
    #[serde(skip)]
    pub(crate) uses_in_init: Vec<String>,
}

impl Declared {
    /// Runs the init functions of a service on an empty disk.
    ///
    /// # Errors
    /// When the process ends before that is done, or has registered something invalid.
    pub(crate) fn read(command: &str) -> Result<Self, String> {
        let mut declared = match standalone::ask(command, Details::default()) {
            Ok(Answer::Given(json, uses_in_init)) => {
                Self { uses_in_init, ..serde_json::from_slice(&json).map_err(|error| error.to_string())? }
            }
            Ok(Answer::Unsupported(what)) => return Err(format!("it {what}")),
            Ok(Answer::Missing) => return Err("one of its init functions never returns".to_owned()),
            Err(crash) => return Err(format!("while its init functions ran, {}", crash.report)),
        };
        // Each command line is read only once.
        declared.own_operations = declared.list_operations().leak();
        declared.problem().map_or(Ok(declared), Err)
    }

    fn list_operations(&self) -> Vec<Operation> {
        let lists = [
            (&self.operations, OperationKind::Request),
            (&self.long_operations, OperationKind::Long),
            (&self.maintenance, OperationKind::Maintenance),
        ];
        let mut operations = Vec::new();
        for (names, kind) in lists {
            for name in names {
                let counter = interned(&format!("call_succeeded: {name}"));
                operations.push(Operation { name: interned(name), kind, counter });
            }
        }
        operations
    }

    fn problem_with_names(&self) -> Option<String> {
        let mut taken = BTreeSet::from(RESERVED_NAMES);
        for Operation { name, .. } in self.own_operations {
            if name.is_empty() || name.contains(char::is_whitespace) {
                return Some(format!("the name of its operation {name:?} must be one word"));
            }
            if !taken.insert(name) {
                let reserved = RESERVED_NAMES.join(", ");
                return Some(format!(
                    "its operation {name:?} needs a name that is unique, and none of {reserved}"
                ));
            }
        }
        None
    }

    pub(crate) fn has_own_kernel(&self) -> bool {
        self.version == VERSION_WITH_OWN_KERNEL
    }

    /// In nanoseconds.
    pub(crate) fn election_timeout(&self) -> u64 {
        self.election_timeout.unsigned_abs()
    }

    /// After a power loss, only keep-alive ends a peer's idle connection, which takes 15 or 30 s in Go. So a
    /// service gets at least the time to recover that one with the usual election timeout has.
    pub(crate) fn recovery_factor(&self) -> Option<u64> {
        let least = USUAL_TIMEOUT.div_ceil(self.election_timeout());
        self.recovery_factor.max((1 < least && !self.has_own_kernel()).then_some(least))
    }

    /// The numbers of founders that the user has listed.
    pub(crate) fn cluster_sizes(&self) -> BTreeSet<u64> {
        self.cluster_sizes.iter().flatten().map(|size| size.unsigned_abs()).collect()
    }

    fn problem(&self) -> Option<String> {
        if self.version != VERSION && !self.has_own_kernel() {
            return Some("it was built with another version of wavetank. Build it again".to_owned());
        }
        if !self.problem.is_empty() {
            return Some(self.problem.clone());
        }
        if let Some(problem) = self.problem_with_names() {
            return Some(problem);
        }
        if !(MIN_TIMEOUT..=MAX_TIMEOUT).contains(&self.election_timeout) {
            return Some("its ElectionTimeout must be between 50 ms and one minute".to_owned());
        }
        let mut sizes = self.cluster_sizes.iter().flatten();
        let size = sizes.find(|size| !(1..=MAX_FOUNDERS.cast_signed()).contains(size))?;
        Some(format!("its ClusterSizes has {size}, but a cluster has 1 to {MAX_FOUNDERS} founders"))
    }
}
