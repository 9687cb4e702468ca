//! The state machine that a [`Replica`](crate::Replica) replicates.

use std::{collections::BTreeMap, fmt};

use bytes::Bytes;
use raft_types::{LogIndex, NodeId};

use crate::process::RequestId;

/// A deterministic state machine. Its state must depend only on the applied commands and their
/// order.
///
/// # New formats
///
/// The format of commands and snapshots can change during a rolling upgrade. The last five items of
/// this trait support this, and can be ignored if there is only one format.
/// [`Replica::common_format`](crate::Replica::common_format) returns the newest format that a
/// request may use.
pub trait StateMachine: Default + 'static {
    /// Returns `true` if the request is read-only. Such a request can be served by
    /// [`query`](Self::query) without a log entry.
    fn is_query(request: &[u8]) -> bool;

    /// Applies a command and returns the reply. A retried request has the same id as the original.
    /// If the request was already applied, it must not take effect again, and must receive the same
    /// reply as the first time (§6.3).
    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes;

    /// Serves a read-only request.
    fn query(&self, request: &[u8]) -> Bytes;

    /// Called when a membership change takes effect. The argument is the change's
    /// [`context`](raft_types::ConfChange::context), such as the address of a new member.
    fn members_changed(&mut self, _context: &[u8]) {}

    /// Renders a short description of a command for traces.
    fn render(command: &[u8]) -> String {
        format!("({} bytes)", command.len())
    }

    /// Returns a digest of the entire state, including sessions.
    fn digest(&self) -> u128;

    /// Serializes the entire state, including sessions.
    fn snapshot(&self) -> Bytes;

    /// Returns a human-readable view of the state as a map of named parts, such as keys or
    /// sessions. If two servers' state machines diverge, the failure report lists the parts that
    /// differ. By default, the report compares their [snapshots](Self::snapshot).
    fn contents(&self) -> BTreeMap<String, String> {
        BTreeMap::from([("the snapshot".to_owned(), self.snapshot().escape_ascii().to_string())])
    }

    /// Returns a copy for [`Process::fork`](crate::Process::fork), or `None` if copying is not
    /// supported.
    fn fork(&self) -> Option<Self> {
        None
    }

    /// Starts an incremental [`snapshot`](Self::snapshot) of the current state. Commands continue
    /// to be applied between the steps. The default implementation takes the snapshot in a single
    /// step, which blocks the replica, so a state machine with a large state should override it.
    fn begin_snapshot(&self) -> Box<dyn SnapshotSteps> {
        Box::new(AtOnce(self.snapshot()))
    }

    /// Replaces the entire state with the contents of a [`snapshot`](Self::snapshot). Afterwards,
    /// the digest must equal that of the state machine that took the snapshot.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a valid snapshot. The state must be left unchanged in
    /// that case.
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError>;

    // The next three items are for a `Database`.
    /// Whether the state is on disk.
    #[doc(hidden)] // Internal.
    const IS_ON_DISK: bool = false;

    /// Called when a process starts and when it installs a snapshot. If there is a snapshot, it
    /// covers the entries up to `restored` and has already been passed to
    /// [`restore`](Self::restore). Any newer on-disk state is kept. Returns the index of the last
    /// entry that the state contains.
    #[doc(hidden)] // Internal.
    fn open(&mut self, restored: LogIndex) -> LogIndex {
        restored
    }

    /// Sets the log index of the next command to be applied.
    #[doc(hidden)] // Internal.
    #[inline]
    fn begin_entry(&mut self, _index: LogIndex) {}

    /// The newest command and snapshot format that this version can read. It must also be able to
    /// read all earlier formats, starting at 1.
    const FORMAT: u8 = 1;

    /// Returns the format of a command. If it is newer than [`FORMAT`](Self::FORMAT), the replica
    /// stops instead of applying the command.
    fn format_of(_command: &[u8]) -> u8 {
        1
    }

    /// Returns the format that a snapshot taken now would use, which is the oldest one that can
    /// represent the state.
    fn format(&self) -> u8 {
        1
    }

    /// Returns the request that a member uses to announce that it can read all formats up to
    /// [`FORMAT`](Self::FORMAT). Applying the request must have the same effect on the state and
    /// digest in every earlier version. `incarnation` is the member's
    /// [incarnation](crate::Boot::incarnation) number.
    fn announcement(_member: NodeId, _incarnation: u64) -> Option<(RequestId, Bytes)> {
        None
    }

    /// Returns the newest format that a member has announced it can read, or 1 if it has made no
    /// announcement.
    fn read_by(&self, _member: NodeId) -> u8 {
        1
    }
}

/// A snapshot that is serialized incrementally. It captures the state at the time it was
/// [started](StateMachine::begin_snapshot), and excludes any commands applied later.
pub trait SnapshotSteps: fmt::Debug {
    /// Appends roughly `bytes` bytes to `snapshot`, and at least one byte if any remain. Returns
    /// `true` once the snapshot is complete.
    fn write_on(&mut self, snapshot: &mut Vec<u8>, bytes: usize) -> bool;

    /// Returns a copy for [`Process::fork`](crate::Process::fork), or `None` if copying is not
    /// supported.
    fn fork(&self) -> Option<Box<dyn SnapshotSteps>> {
        None
    }
}

/// A snapshot that was made in a single step.
#[derive(Debug)]
struct AtOnce(Bytes);

impl SnapshotSteps for AtOnce {
    fn write_on(&mut self, snapshot: &mut Vec<u8>, _bytes: usize) -> bool {
        snapshot.extend_from_slice(&self.0);
        true
    }

    fn fork(&self) -> Option<Box<dyn SnapshotSteps>> {
        Some(Box::new(Self(self.0.clone())))
    }
}

/// The error returned when a state machine cannot be restored from a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a snapshot of this state machine: {0}")]
pub struct RestoreError(pub String);
