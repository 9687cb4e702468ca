//! Runs whole Raft clusters in a simulation, on one thread and in virtual time, and checks them.
//!
//! The simulator controls time, network, disks and crashes. So one seed determines everything that
//! happens in a run, and a failing run can be repeated, inspected event by event, and kept as a
//! test. wavetank is named after the basins in which models of ships are tested in waves.
//!
//! # From a test
//!
//! Implement [`Adapter`](wavetank_process::Adapter) for your Raft library and pass it to a
//! [`harness`]. The page of that module explains the rest. To test a whole server with its own
//! storage, implement [`Process`](wavetank_process::Process) and
//! [`Server`](wavetank_process::Server).
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! use wavetank::harness::Harness;
//!
//! // Each seed determines a cluster, a network and faults.
//! Harness::adapter::<MyRaft>().seeds(0..40).run();
//! ```
//!
//! # What a test uses
//!
//! | module | for |
//! |---|---|
//! | [`harness`] | every test |
//! | [`swarm`] | choosing faults and the size of clusters |
//! | [`checks`] | a check of your own |
//! | [`client`], [`linearizability`] | a state machine of your own, and what its clients ask |
//! | [`implementation`] | a server that is no Raft library, an upgrade, a program in another language |
//! | [`scenario`] | playing scenario files in a way of your own |
//! | [`process`] | what an adapter implements |
//!
//! The simulator below is a crate of its own, [`wavetank_sim`], which this crate exports as well.
//!
//! # What may grow
//!
//! Later versions add variants to enums, and fields to structs that have a default. So match with a
//! last arm `_ =>` and with `..` for further fields, and build such structs with
//! `..Default::default()`, and a `raft_core::Config` with `..Config::new(id)`.

mod precondition;
mod files;
mod play;
mod search;
mod minimize;
mod report;
mod warning;
mod determinism;
mod hangs;
mod exam;
#[cfg(feature = "cli")]
mod export;
pub mod scenario;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod command;
pub mod harness;
#[cfg(feature = "proptest")]
pub mod strategies;
mod compat;

pub use linearizability;
pub use wavetank_process::{self as process, logging};
pub use wavetank_sim::{checks, client, implementation, swarm};

// What drives the simulator itself. It is documented there.
#[doc(no_inline)]
pub use wavetank_sim::{
    action, audit, choices, clock, cluster, disk, event, exhaustive, explain, explore, fault_injector,
    invariants, kv, members, network, run, shrink, stopwatch, story, time,
};

#[doc(hidden)]
pub use compat::root::*;
// Only the command uses these.
#[doc(hidden)]
pub use files::{mistake, page, saved};
