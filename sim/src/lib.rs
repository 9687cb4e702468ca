//! The simulator. It runs whole clusters of Raft servers on one thread, in virtual time, injects
//! faults, and checks every event. The same seed always gives the same run.
//!
//! This is the engine of [`wavetank`](https://docs.rs/wavetank). Tests use that crate, which
//! exports what they need of this one.
//!
//! # Reading order
//!
//! Each part builds on those before it:
//!
//! 1. The [`environment`] of the servers: time, random decisions, the network, disks, clocks and clients.
//! 2. The [checks](checking) and their invariants.
//! 3. The [`cluster`] that runs in this environment and is observed by the checks.
//!    [Actions](cluster::action) change it, and [events](cluster::event) record what happened.
//! 4. [Scripts](script): what is done to a cluster, step by step.
//! 5. The [`story`] of a violation: the events that led to it.
//! 6. [Random runs](random), from choosing a configuration to shrinking a failure.
//! 7. [Model checking](exhaustive), which tries every run of a small scope.

pub mod environment;
pub mod checking;
pub mod cluster;
pub mod script;
pub mod story;
pub mod random;
pub mod exhaustive;
mod compat;

// Short paths for users. Code in this crate and in `wavetank` names the module's real place.
pub use checking::{audit, checks, invariants, members};
pub use cluster::{action, event, implementation};
#[doc(hidden)]
pub use compat::root::*;
pub use environment::{choices, client, clock, disk, kv, network, time};
#[cfg(feature = "proptest")]
pub use random::strategies;
pub use random::{explain, explore, fault_injector, memory, model, run, shrink, stopwatch, swarm, trial};
