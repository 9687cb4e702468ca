//! What a replica can ask of wavetank's own adapters beyond [`Adapter`](super::Adapter). These are the
//! pipe, the reference Raft and [`RaftAdapter`](crate::raft::RaftAdapter).
//!
//! # New versions of messages
//!
//! A cluster is upgraded one server at a time, so a new version of an implementation must also be
//! able to read the previous message format. It keeps sending the old format until all members can
//! read the new one:
//!
//! 1. Accept both formats, but send only the old one.
//! 2. Increase [`StateMachine::FORMAT`](crate::StateMachine::FORMAT), for example to 3, even if the
//!    commands are unchanged. A member that announces format 3 can read the new messages.
//! 3. Start sending the new format once [`Internals::use_format`] is called with 3 or higher.
//!
//! To test an upgrade, call `Harness::upgraded_to` with a [`Replica`](crate::Replica) that
//! [announces](crate::Replica::announcing) its formats.

use bytes::Bytes;
use raft_types::{EntryId, LogIndex, LogSlice, NodeId, SnapshotMeta};

use super::Refusal;
use crate::{abort::Abort, threads::Threads, typed::TypedMessage};

/// The defaults describe an adapter that has none of this. A request returns `None` if the adapter
/// has no special way to handle it.
pub trait Internals {
    /// Handles a message of a [`Raft`](crate::raft::Raft).
    fn step_typed(&mut self, _from: NodeId, _message: &TypedMessage) {
        Abort::Unsupported("implements `Adapter`, and cannot read the messages of a `Raft`".to_owned())
            .raise();
    }

    /// Returns `true` if the implementation sends the data of its snapshots in its own messages.
    fn sends_snapshots(&self) -> bool {
        false
    }

    /// Offers such an implementation a snapshot that is about to be taken.
    ///
    /// # Errors
    /// Returns the reason if the snapshot must not be taken.
    fn offer_snapshot(
        &mut self,
        _meta: &SnapshotMeta,
        _state: &dyn Fn() -> Bytes,
    ) -> Result<(), &'static str> {
        Ok(())
    }

    /// Returns `true` if the most recently [refused](super::Adapter::step) message could have come
    /// from a correct peer. If so, the message is treated as lost. Otherwise the simulator reports
    /// a violation.
    fn excuses_peer(&self) -> bool {
        true
    }

    /// Returns `true` if the most recently refused message proves that this server has lost entries
    /// it had acknowledged.
    fn has_lost_entries(&self) -> bool {
        false
    }

    /// Notifies the implementation that all members can read the given state machine format, and
    /// therefore also the messages introduced with it. A replica that announces its formats calls
    /// this repeatedly. The format starts at 1 and never decreases while the process is running.
    fn use_format(&mut self, _format: u8) {}

    /// Proposes a command, and forwards it to the leader if necessary. The command may be lost or
    /// appended twice. It is refused if no leader is known.
    fn pass_on(&mut self, _command: &Bytes) -> Option<Result<(), Refusal>> {
        None
    }

    /// Forgets the current leader while remaining in the same term. An operator requests this when
    /// the leader is believed to be dead, so that a quorum can elect a new one immediately. The
    /// leader may still be alive, so the request is refused if it might hold a lease.
    fn forget_leader(&mut self) -> Option<Result<(), Refusal>> {
        None
    }

    /// Returns the context of the most recently [applied](super::Adapter::apply_change) membership
    /// change. The replica passes it to the state machine.
    fn change_context(&self) -> Bytes {
        Bytes::new()
    }

    /// Like [`APPLIES_LATER`](super::Adapter::APPLIES_LATER), for an adapter that only knows it after
    /// the start.
    fn applies_later(&self) -> bool {
        false
    }

    /// Returns `true` if a later write may still install the
    /// [offered](super::Adapter::install_snapshot) snapshot. The replica keeps its data for that long.
    fn may_install_snapshot(&self) -> bool {
        false
    }

    /// Handles an operator's snapshot request, for an implementation that takes its own snapshots.
    fn take_own_snapshot(&mut self) -> Option<Result<(), Refusal>> {
        None
    }

    /// Returns a digest of the implementation's own state machine as of the last applied entry, if
    /// it keeps one in addition to the replica's, and 0 otherwise.
    fn own_state(&self) -> u128 {
        0
    }

    /// Returns a digest of the data in that state machine, without its index. `None` if it keeps none.
    fn own_data(&self) -> Option<u128> {
        None
    }

    /// Like [`Process::log_behind`](crate::Process::log_behind), for an adapter that can copy only the
    /// requested entries. Otherwise the replica takes them from the whole [log](super::Adapter::log).
    fn log_behind(&self, _index: LogIndex) -> Option<(EntryId, LogSlice)> {
        None
    }

    /// Returns the implementation's threads. Their preemption orders are executed in
    /// [`drain`](super::Adapter::drain).
    fn threads(&mut self) -> Option<&mut dyn Threads> {
        None
    }
}

/// The internals of every other adapter.
pub(super) struct NoInternals;

impl Internals for NoInternals {}
