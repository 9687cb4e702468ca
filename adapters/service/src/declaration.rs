//! What a service declares, in Go or in its service file.

use std::collections::BTreeSet;

use serde::Deserialize;
use wavetank_process::{
    Declaration, Service,
    service::{FINAL, Operation, OperationKind, SETUP},
};

use crate::counters::interned;

/// A history uses these names for other calls than a service's own operations.
pub(crate) const RESERVED_NAMES: [&str; 6] = ["Get", "Put", "Delete", "Append", SETUP, FINAL];

/// The most founders. With a spare, that gives the nine servers that scenarios can name.
const MAX_FOUNDERS: u64 = 8;

/// The shortest and the longest election timeout, in nanoseconds. Latencies do not scale with it.
const MIN_TIMEOUT: i64 = 50_000_000;
const MAX_TIMEOUT: i64 = 60_000_000_000;
const USUAL_TIMEOUT: u64 = 1_000_000_000;

/// The word of a service file to which a message belongs, and that message.
type Invalid = (&'static str, String);

/// The fields of `service.Service` that runs depend on.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Declared {
    /// Whether it speaks protocol 2, which has no signals, numbered calls or syncs in the background.
    #[serde(skip)]
    pub(crate) has_own_kernel: bool,
    pub(crate) election_timeout: i64,
    pub(crate) expected_exits: Vec<String>,
    pub(crate) recovery_factor: Option<u64>,
    pub(crate) cluster_sizes: Option<Vec<i64>>,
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
    pub(crate) operations: Vec<String>,
    pub(crate) long_operations: Vec<String>,
    pub(crate) maintenance: Vec<String>,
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
}

impl Declared {
    /// Lists the operations, and checks the limits.
    pub(crate) fn completed(mut self) -> Result<Self, Invalid> {
        // Each service is read only once.
        self.own_operations = self.list_operations().leak();
        self.problem_with_names().or_else(|| self.problem_with_numbers()).map_or(Ok(self), Err)
    }

    /// See [`BlackBox::declare`](wavetank_process::BlackBox::declare).
    pub(crate) fn service(&self, declaration: &mut Declaration) -> Service {
        declaration.members_change = self.members_change;
        declaration.is_program = true;
        declaration.is_preemptible = true;
        declaration.setup.cluster_sizes = self.cluster_sizes();
        declaration.setup.recovery_factor = self.recovery_factor();
        Service {
            election_timeout: self.election_timeout(),
            has_status: self.has_status,
            has_strict_disks: self.strict_disks,
            has_failing_syncs: self.failing_syncs,
            has_delete: self.has_delete,
            has_append: self.has_append,
            stale_reads: self.stale_reads,
            early_writes: self.early_writes,
            retries: self.retries,
            reports_snapshots: !self.snapshot_logs.is_empty(),
            reports_restores: !self.restore_logs.is_empty(),
            takes_signals: !self.has_own_kernel,
            operations: self.own_operations,
            lacks_keys: self.lacks_keys,
            has_setup: self.has_setup,
            has_final: self.has_final,
            has_check: self.has_check,
            has_repeated_changes: self.repeated_changes,
            has_flipped_bits: self.flipped_bits,
            has_truncated_files: self.truncated_files,
            has_lost_disks: self.lost_disks,
            has_full_disks: self.full_disks,
            chooses_places: !self.has_own_kernel,
        }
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

    fn problem_with_names(&self) -> Option<Invalid> {
        let mut taken = BTreeSet::from(RESERVED_NAMES);
        for Operation { name, .. } in self.own_operations {
            if name.is_empty() || name.contains(char::is_whitespace) {
                return Some((name, format!("the name of its operation {name:?} must be one word")));
            }
            if !taken.insert(name) {
                let reserved = RESERVED_NAMES.join(", ");
                return Some((
                    name,
                    format!("its operation {name:?} needs a name that is unique, and none of {reserved}"),
                ));
            }
        }
        None
    }

    /// In nanoseconds.
    pub(crate) fn election_timeout(&self) -> u64 {
        self.election_timeout.unsigned_abs()
    }

    /// After a power loss, only keep-alive ends a peer's idle connection, which takes 15 or 30 s in Go. So a
    /// service gets at least the time to recover that one with the usual election timeout has.
    pub(crate) fn recovery_factor(&self) -> Option<u64> {
        let least = USUAL_TIMEOUT.div_ceil(self.election_timeout());
        self.recovery_factor.max((1 < least && !self.has_own_kernel).then_some(least))
    }

    /// The numbers of founders that the user has listed.
    pub(crate) fn cluster_sizes(&self) -> BTreeSet<u64> {
        self.cluster_sizes.iter().flatten().map(|size| size.unsigned_abs()).collect()
    }

    fn problem_with_numbers(&self) -> Option<Invalid> {
        if !(MIN_TIMEOUT..=MAX_TIMEOUT).contains(&self.election_timeout) {
            return Some((
                "election_timeout",
                "its election timeout must be between 50 ms and one minute".to_owned(),
            ));
        }
        let mut sizes = self.cluster_sizes.iter().flatten();
        let size = sizes.find(|size| !(1..=MAX_FOUNDERS.cast_signed()).contains(size))?;
        Some((
            "cluster_sizes",
            format!("its cluster sizes include {size}, but a cluster has 1 to {MAX_FOUNDERS} founders"),
        ))
    }
}
