//! The output that a replica returns to its driver after handling input.

use alloc::vec::Vec;

use crate::{entry::LogSlice, id::NodeId, message::Envelope, read::ReadState, role::RoleKind, write::Write};

/// The current role and leader. This state does not need to be persisted, but drivers may find it
/// useful.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SoftState {
    /// The role.
    pub role: RoleKind,
    /// The leader, if one is known.
    pub leader: Option<NodeId>,
}

/// The work that the driver has to do. The parts are independent and may be handled in any order,
/// except that the messages inside the write must wait until it is durable.
#[derive(Debug, PartialEq, Eq)]
#[must_use = "a replica cannot make progress if its outputs are dropped"]
pub struct Ready {
    /// Messages that can be sent immediately. Any state they depend on is already durable.
    pub messages: Vec<Envelope>,
    /// State to persist, along with the messages that must wait until it is durable.
    pub write: Option<Write>,
    /// Committed entries to apply to the state machine. Call
    /// [`Raft::on_applied`](crate::Raft::on_applied) after applying them.
    pub committed: Option<LogSlice>,
    /// Read requests that were confirmed or lost.
    pub reads: Vec<ReadState>,
    /// The role and the leader, if either changed.
    pub soft_state: Option<SoftState>,
}
