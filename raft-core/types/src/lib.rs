//! The plain data of Raft: ids, terms, entries, configurations and membership changes.
//!
//! The simulator and the reference Raft both use these types. They have a crate of their own, so that
//! the simulator depends on no Raft, and an edit of the Raft does not rebuild it.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

pub mod id;
pub mod quorum;
pub mod configuration;
pub mod conf_change;
pub mod entry;
pub mod hard_state;
pub mod snapshot;

pub use conf_change::{ChangeStep, ConfChange, MemberChange, Reconfiguration, Rejection, Transition};
pub use configuration::{Configuration, ConfigurationError, Leave};
pub use entry::{Entry, LogSlice, LogSliceError, Payload};
pub use hard_state::HardState;
pub use id::{ByteCount, EntryId, Incarnation, LogIndex, NodeId, ReadId, Term, Ticks};
pub use quorum::{Majority, VoteResult, Voters};
pub use snapshot::{SnapshotHandle, SnapshotMeta, SnapshotOutcome};
