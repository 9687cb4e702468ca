//! The part of the simulator that runs on every event. It is a separate package so that it can be
//! compiled with optimisations, without also optimising the code that runs only once per seed or
//! failure.
//!
//! This crate is internal to wavetank, and changes without notice. To write tests, use
//! [`wavetank`](https://docs.rs/wavetank).
//!
//! # Reading order
//!
//! Each module builds on the ones before it:
//!
//! 1. The [`environment`] of the servers: time, random decisions, the network, disks, clocks and clients.
//! 2. The [checks](checking) and their invariants.
//! 3. The [`limits`] on wall-clock time and memory.
//! 4. The script [`language`], represented as plain data.
//! 5. The [`cluster`] that runs in this environment and is observed by the checks.
//!    [Actions](cluster::action) change it, and [events](cluster::event) record what happened.

#![expect(missing_docs, missing_debug_implementations, reason = "the crate is internal")]
#![cfg_attr(
    not(feature = "services"),
    expect(unused, unreachable_pub, reason = "only the code of services uses it")
)]

pub mod environment;
pub mod checking;
pub mod limits;
pub mod language;
pub mod cluster;

// Short paths for the documentation. Code names the module's real place.
pub use checking::{audit, checks, invariants, members};
pub use cluster::{action, event, implementation};
pub use environment::{choices, client, clock, disk, kv, network, time};
