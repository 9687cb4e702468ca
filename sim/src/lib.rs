//! The simulator. It runs whole clusters of Raft servers on one thread, in virtual time, injects
//! faults, and checks every event. The same seed always gives the same run.
//!
//! This is the engine of [`wavetank`](https://docs.rs/wavetank). Tests use that crate, which
//! exports everything here.
//!
//! # Reading order
//!
//! Each part builds on those before it:
//!
//! 1. The environment of the servers: [`time`], [`choices`] for random decisions, [`network`],
//!    [`disk`], [`clock`], [`client`] and [`kv`].
//! 2. The checks: [`members`], [`audit`], [`checks`] and their [`invariants`].
//! 3. The [`cluster`] of [implementations](implementation) that runs in this environment and is observed
//!    by the checks. [Actions](action) change it, and [events](event) record what happened.
//! 4. [Scripts](script): what is done to a cluster, step by step.
//! 5. Random runs: [`fault_injector`] injects faults, [`swarm`] chooses configurations. Then
//!    [`run`], [`explore`], [`trial`], [`shrink`] and [`explain`].
//! 6. [Exhaustive searches](exhaustive), which try every run of a small scope.

mod environment;
mod checking;
pub mod cluster;
pub mod script;
mod random;
pub mod exhaustive;

use checking::rules;
pub use checking::{audit, checks, invariants, members};
pub use cluster::{action, event, implementation, story};
pub use environment::{choices, client, clock, disk, kv, network, time};
use environment::{lookup, shared};
#[cfg(feature = "proptest")]
pub use random::strategies;
pub use random::{explain, explore, fault_injector, memory, model, run, shrink, stopwatch, swarm, trial};

// Names of the first release.
#[doc(hidden)]
pub use self::{
    cluster as tank, cluster::implementation as program, environment::choices as chance,
    random::fault_injector as storm,
};
