//! The simulator. It runs whole clusters of Raft servers on one thread, in virtual time, injects
//! faults, and checks every event. The same seed always gives the same run.
//!
//! Tests use [`wavetank`](https://docs.rs/wavetank), which exports what they need of this crate.
//!
//! # Reading order
//!
//! What runs at every event is in the package `wavetank-engine`, in the folder `engine`. Begin there:
//! with the [`environment`], the [checks](checking), the [`limits`], the [`cluster`],
//! [scripts](script) and [model checking](exhaustive).
//!
//! This package adds what runs once for a seed or a failure, and needs no optimisation:
//!
//! 1. Many [`random`] runs.
//! 2. What makes a [`failure`] easy to understand: its story, a shorter run, its turning point.

pub mod cluster;
#[doc(hidden)] // Internal.
pub mod signature;
pub mod random;
pub mod failure;
mod compat;

pub use wavetank_engine::{checking, environment, exhaustive, limits, script};

// Short paths for users. Code in this crate and in `wavetank` names the module's real place.
pub use checking::{audit, checks, invariants, members};
pub use cluster::{action, event, implementation};
#[doc(hidden)]
pub use compat::root::*;
pub use environment::{choices, client, clock, disk, kv, network, time};
pub use failure::{explain, shrink, story};
pub use limits::{memory, stopwatch};
#[cfg(feature = "proptest")]
pub use random::strategies;
pub use random::{explore, fault_injector, model, run, swarm, trial};
