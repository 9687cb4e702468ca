//! Runs applications built on [`openraft`] in the simulator, using their own storage and network.
//! See [`Openraft`]. This crate requires openraft 0.10.0-alpha.37, and only receives bug fixes. For
//! openraft 0.10.2 and later, use `wavetank-openraft-tokio`.
//!
//! An [`Application`] defines how to open its files and how to handle a client request. openraft
//! runs underneath the application as usual, with all of its tasks, and only its [`Runtime`] is
//! replaced. The replacement is single-threaded, uses the simulated process's clock, and derives
//! random numbers from the run's seed. The same seed therefore always produces the same run.
//! [`kv::Store`] is an example application: it is the simulator's key-value store, with storage
//! that follows openraft's documentation.
//!
//! openraft differs from other Raft implementations in several ways. The adapter handles these
//! differences as follows:
//!
//! - **A term may have several successive leaders**, in increasing id order. The checks therefore
//!   see a term that combines openraft's term with the leader's id. For example, t302 is openraft's
//!   term 3 with server 2 as the leader.
//! - **The network interface is RPC-based.** Each call becomes two messages in the simulator,
//!   either of which may be delayed, lost or duplicated. The adapter drops a reply that arrives
//!   after the call has timed out or the caller has restarted.
//! - **The RPC timeout equals the heartbeat interval.** The adapter therefore ignores the run's
//!   heartbeat setting and uses a third of the election timeout, as openraft's defaults do.
//! - **Entries are sent before they are durable on the leader.** The leader counts its own copy
//!   only once it is durable, which Raft allows (§10.2.1).
//! - **A cluster must be initialised.** One server is enough for this, but that server might be
//!   down, so every initial voter initialises the cluster. Because `initialize` makes all members
//!   voters, the adapter writes the first entry itself if there are learners.
//! - **The log records the resulting membership** rather than the change itself. The adapter
//!   derives the change by comparing it with the previous membership. If the previous membership
//!   was only stored in a snapshot, the log is exposed starting from the next change.
//! - **There are several ways to change the membership.** A change that does not need joint
//!   consensus is made with `add_learner` or `append_membership`, and any other change with
//!   `change_membership`. The adapter rejects changes that the log could not represent exactly:
//!   demoting a voter to a learner through joint consensus, and changing several learners at the
//!   same time.
//! - **A snapshot is taken as soon as an entry is applied**, and openraft may purge that entry
//!   before any check has seen it. The adapter therefore triggers snapshots between events.
//!
//! openraft does not expose which servers granted a pre-vote, so the pre-vote quorum check is not
//! exercised.

mod runtime;
mod types;
mod message;
mod members;
mod network;
mod moments;
mod application;
mod server;
pub mod kv;
#[cfg(feature = "power-loss")]
mod power_loss;

pub use application::Application;
pub use moments::reached;
pub use network::{Connection, Network};
#[cfg(feature = "power-loss")]
pub use power_loss::{UsualTypes, power_loss, power_loss_with_state_machine};
pub use runtime::Runtime;
pub use server::Openraft;
pub use types::{LeaderId, Types};
