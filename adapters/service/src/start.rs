//! What a service is told when it starts.

use std::{env, sync::LazyLock};

use serde::Serialize;
use wavetank_process::{
    SnapshotOptions,
    raft_core::NodeId,
    service::{Call, Settings},
};

/// The most memory of a process, in bytes.
pub(crate) static MAX_MEMORY: LazyLock<u64> = LazyLock::new(|| {
    const USUAL_MIB: u64 = 2_048;
    let set = env::var("WAVETANK_SERVICE_MIB").ok().and_then(|mebibytes| mebibytes.parse().ok());
    set.filter(|mebibytes| 0 < *mebibytes).unwrap_or(USUAL_MIB).saturating_mul(1 << 20)
});

/// A threshold for snapshots that no run reaches.
const NEVER: u64 = 1 << 30;

pub(crate) struct Start<'s> {
    pub(crate) now: u64,
    pub(crate) seed: u64,
    pub(crate) id: NodeId,
    pub(crate) founders: usize,
    pub(crate) snapshots: &'s SnapshotOptions,
    /// The nanoseconds until its init functions run.
    pub(crate) delay: u64,
    /// Whether it sends its declaration instead of calling `main`.
    pub(crate) only_declares: bool,
    pub(crate) details: Details<'s>,
}

#[derive(Clone, Copy, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Details<'s> {
    pub(crate) members: &'s [NodeId],
    /// `None` if the process belongs to no run.
    pub(crate) settings: Option<&'s Settings>,
    /// 1 if a trace is kept. A boolean would change the length of the JSON, and so perhaps a garbage collection.
    pub(crate) traces: u8,
    /// With this, the process sends a verdict instead of its declaration.
    pub(crate) history: Option<&'s [Call]>,
}

impl<'s> Start<'s> {
    /// For a declaration, or the verdict of a check.
    pub(crate) fn outside_run(snapshots: &'s SnapshotOptions, details: Details<'s>) -> Self {
        let id = NodeId::new(1).expect("not zero");
        Self { now: 0, seed: 0, id, founders: 1, snapshots, delay: 0, only_declares: true, details }
    }

    pub(crate) fn snapshot_entries(&self) -> u64 {
        self.snapshots.snapshot_every_entries.unwrap_or(NEVER)
    }
}
