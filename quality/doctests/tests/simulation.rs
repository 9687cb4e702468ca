//! Runs the README's tests in this workspace. In `examples`, they need a second build of wavetank.
//!
//! The name of this file is part of the name of their snapshot.

// The adapter is written for a test of that crate.
extern crate self as tiny_raft;

#[path = "../../../examples/tiny-raft/src/lib.rs"]
mod raft;
#[path = "../../../examples/tiny-raft/tests/simulation/adapter.rs"]
#[expect(unreachable_pub, reason = "the example does not have this workspace's lints")]
mod adapter;
#[path = "../../../examples/tiny-raft/tests/simulation/readme.rs"]
mod readme;

pub use raft::*;
use wavetank::Harness;

fn harness() -> Harness {
    Harness::raft::<adapter::TinyRaft>()
}
