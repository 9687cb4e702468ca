//! Tests an application on [`openraft`] 0.10 in the simulator, with its own state machine and commands. To get
//! started, see the guide in `docs/application.md`.
//!
//! Implement [`Application`], and pass [`Openraft`] to `wavetank::Harness::application`. This crate supplies
//! the network and a log store. It also keeps the latest snapshot on the simulated disk, so the state machine
//! may live in memory. openraft runs unchanged on [`wavetank_tokio`].
//!
//! # How openraft appears to the checks
//!
//! - **Terms.** With openraft's default leader ids, one term may have several leaders, in the order of their
//!   ids. The checks therefore see a term that combines both numbers: t302 is openraft's term 3, led by
//!   server 2. With `leader_id_std`, they see openraft's term plus one.
//! - **Indexes** start at 1 for the checks, and at 0 in openraft.
//! - **The first entry** lists the initial members, and belongs to t1. Each initial member writes it to its
//!   own log, because `Raft::initialize` supports no learners, and starts an election immediately.
//! - **Heartbeats** are sent three times per election timeout, as by default. openraft also uses their
//!   interval as a deadline for RPCs, so the run's shorter interval would not work.
//! - **Membership changes** of several members always have a joint configuration, even where
//!   `Raft::change_membership` would skip it.
//! - **Pre-votes** do not appear in openraft's metrics. A server counts as a pre-candidate from its first
//!   request until it hears from a leader, or its term changes.

mod types;
mod truncation;
mod storage;
mod shared;
mod connections;
mod network;
mod members;
mod log_store;
mod audits;
mod stored;
mod readings;
mod flushes;
mod mirrored;
mod application;
mod server;

pub use application::{Application, Reply, Request, Server, SnapshotBytes, Unserved, Watched};
pub use log_store::LogStore;
pub use shared::shared;
pub use types::{LeaderId, Types};
pub use wavetank_tokio::{DISK, State};

/// The simulated server of an application, for `wavetank::Harness::application`.
pub type Openraft<A> = wavetank_tokio::Tokio<Server<A>>;
