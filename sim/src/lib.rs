//! The simulator. It runs a whole Raft cluster on a single thread in virtual time, injects faults,
//! and checks invariants after every event. The same seed always produces the same run.
//!
//! This crate is internal to wavetank, and changes without notice. To write tests, use
//! [`wavetank`](https://docs.rs/wavetank), which re-exports the parts that tests need.
//!
//! # Reading order
//!
//! The code that runs on every event is in the `wavetank-engine` package, in the `engine` folder.
//! Start there, with the [`environment`], the [checks](checking), the [`limits`], the [`cluster`],
//! [scripts](script) and [model checking](exhaustive).
//!
//! This package adds the code that runs only once per seed or failure, and therefore does not need
//! to be optimised:
//!
//! 1. Running many [`random`] simulations.
//! 2. Explaining a [`failure`]: summarising the run, shrinking it, and finding its turning point.

#![expect(missing_docs, reason = "the crate is internal, and obvious names need none")]

pub mod cluster;
pub mod signature;
pub mod random;
pub mod failure;

pub use wavetank_engine::{checking, environment, limits};
#[cfg(feature = "services")]
pub use wavetank_runs::black_box;
pub use wavetank_runs::{exhaustive, script};

// Short paths for tests. Code in this crate and in `wavetank` names the module's real place.
pub use checking::{audit, checks, invariants, members};
pub use cluster::{action, event, implementation};
pub use environment::{choices, client, clock, disk, kv, network, time};
pub use failure::{explain, shrink, story};
pub use limits::{memory, stopwatch};
pub use random::{explore, fault_injector, model, run, swarm, trial};
