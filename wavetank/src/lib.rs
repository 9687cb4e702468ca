//! Deterministic simulation testing for Raft.
//!
//! wavetank runs your implementation as a whole cluster, on one thread and in virtual time. It
//! injects crashes, power loss, partitions, disk faults and membership changes, and checks Raft's
//! invariants after every event. A seed determines the entire run, so every failure can be replayed,
//! shrunk to a few steps, and kept as a regression test.
//!
//! # Example
//!
//! Implement the four methods of [`Raft`] for your server, and pass it to [`Harness::raft`]:
//!
//! ```no_run
//! use wavetank::{Amount, FaultModel, Harness, Raft};
//!
//! fn test<MyRaft: Raft>() {
//!     // Random runs. Each seed determines a cluster, a network and faults.
//!     let faults = FaultModel { voters: Amount::exactly(3), ..FaultModel::default() };
//!     let harness = Harness::raft::<MyRaft>().faults(faults).seeds(0..200);
//!     harness.run();
//!
//!     // A cluster that the test drives step by step, with the same checks.
//!     let mut cluster = harness.cluster(3);
//!     cluster.elect(1).settle().put("x", "1").settle();
//!     cluster.lose_power(1).restart(1).settle();
//! }
//! ```
//!
//! If a run violates an invariant, the test panics with the steps that reproduce the failure. The
//! [`harness`] module explains the report, and the environment variables that replay a run.
//!
//! # Where to start
//!
//! | to test | implement | see |
//! |---|---|---|
//! | a Raft library | [`Raft`] | [`Harness::raft`], and [`raft`] for the types in its methods |
//! | the same, with its message encoding, snapshot transfers and apply loop | [`Adapter`] | [`Harness::adapter`], and [`process`] for the types in its methods |
//! | a log store | [`Storage`] | [`Harness::storage`] |
//! | a state machine | [`StateMachine`] or [`Database`], and a [`Workload`] | [`Harness::state_machine`], [`client`], [`kv`], [`linearizability`] |
//! | an application on openraft, or on another Raft on tokio | its [`Commands`] | [`Harness::application`] |
//! | an invariant of your own | [`Check`] | [`Harness::check`], [`checks`] |
//! | a whole server, an upgrade, or a Raft in another language | | [`implementation`] |
//!
//! Use a [`FaultModel`] to choose the faults, and [`scenario`] to run scripts from files. Most tests
//! need nothing from [`sim`], which runs a single seed without a harness.
//!
//! # Compatibility
//!
//! Later versions may add variants to enums, and fields to structs that implement `Default`. End each
//! `match` with a `_ =>` arm, use `..` in struct patterns, and build such structs with
//! `..Default::default()`.

mod cargo;
mod shell;
mod manual;
mod exact_seed;
mod figures;
mod precondition;
mod service_report;
mod run_summary;
mod files;
mod tested;
mod play;
mod model_check;
mod minimize;
mod report;
mod early_report;
mod evidence;
mod known;
mod warning;
mod determinism;
mod hangs;
mod exam;
mod exit;
mod search;
mod costs;
mod comparison;
#[cfg(feature = "cli")]
mod export;
pub mod scenario;
#[cfg(feature = "cli")]
mod command;
pub mod commands;
pub mod harness;
#[cfg(feature = "proptest")]
pub mod strategies;
pub mod checks;
pub mod client;
pub mod implementation;
pub mod sim;
#[doc(hidden)]
pub mod internal;

#[doc(inline)]
pub use {
    checks::Check,
    client::{KvWorkload, Workload},
    commands::Commands,
    harness::{Failure, Harness, TestCluster},
    linearizability, wavetank_process as process,
    wavetank_process::{
        Adapter, Database, StateMachine, Storage,
        raft::{self, Raft},
    },
    wavetank_sim::{
        environment::kv,
        random::swarm::{Amount, FaultModel},
    },
};
