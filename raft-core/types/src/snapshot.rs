//! Snapshot metadata (§5). The core tracks which entries a snapshot covers, but never sees its
//! data.
//!
//! The driver stores the snapshot data. A snapshot is created and installed on a follower in these
//! steps:
//!
//! 1. The driver creates a snapshot and assigns it a [handle](SnapshotHandle) for looking up the
//!    data later. It then reports the snapshot to the replica with
//!    `Raft::snapshot_available`.
//! 2. When a follower needs compacted entries, the leader sends it a message with the snapshot's
//!    metadata. The driver sends the data separately, using any transport.
//! 3. Once the follower's driver has received all of the data, it passes the message to its
//!    replica.
//! 4. The replica returns a `Write` that contains the snapshot. The driver persists
//!    the data and restores the state machine from it, then returns the write's receipt to confirm
//!    both. Until then, the replica does not apply entries, acknowledge them or start an election.

use crate::{configuration::Configuration, id::EntryId};

/// An opaque handle that the driver uses to locate a snapshot's data. The core passes it along
/// without interpreting it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SnapshotHandle(pub u64);

/// The metadata of a state machine snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SnapshotMeta {
    /// The last entry that the snapshot includes.
    pub last: EntryId,
    /// The configuration in effect after that entry was applied (§5.1).
    pub configuration: Configuration,
    /// The handle that the driver uses to locate the snapshot data.
    pub handle: SnapshotHandle,
}

/// The outcome of sending a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotOutcome {
    /// The follower's driver received the snapshot and passed it to its replica.
    Sent,
    /// The snapshot did not arrive.
    Failed,
}
