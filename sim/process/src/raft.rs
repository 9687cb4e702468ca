//! The short way to connect a Raft that does no I/O.
//!
//! Implement the four required methods of [`Raft`]. wavetank works out the rest:
//!
//! - Writes are the difference between two results of [`Raft::stored`].
//! - Committed entries are those up to the commit index of [`Raft::view`].
//! - The kind of a message, and what it promises, follow from the sender's state and from the input
//!   that caused it. [`Raft::label`] replaces this guess.
//!
//! All writes of an input are durable before its messages leave, and before the next message or request
//! arrives. For a Raft that continues while its disk is busy, set [`Raft::ASYNCHRONOUS_WRITES`].

mod members;
mod state;
mod seed;
mod settings;
mod input;
mod labels;
mod snapshot;
mod stored;
mod timers;
mod pending;
mod interface;
mod adapter;

pub use adapter::RaftAdapter;
pub use input::{Context, Input, Start};
pub use interface::Raft;
pub use labels::Label;
pub use members::{Change, Members};
pub use settings::Settings;
pub use state::{Content, Entry, Log, Snapshot, State, View};

#[doc(no_inline)]
pub use crate::{
    declaration::Declaration,
    observation::Role,
    semantics::{InForce, RemovedServer},
    state_hasher::StateHasher,
};
