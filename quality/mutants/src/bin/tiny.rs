//! The `wavetank` command for `examples/tiny-raft`. It is built in the scratch copy, and the
//! `MISTAKE` environment variable selects the bug to enable.

// The adapter is written for a test of that crate.
extern crate self as tiny_raft;

#[rustfmt::skip]
#[path = "../../../../examples/tiny-raft/src/lib.rs"]
mod raft;
#[rustfmt::skip]
#[path = "../../../../examples/tiny-raft/tests/simulation/adapter.rs"]
mod adapter;

use std::process::ExitCode;

pub use raft::*;
use wavetank::harness::Harness;

fn main() -> ExitCode {
    Harness::raft::<adapter::TinyRaft>().command()
}
