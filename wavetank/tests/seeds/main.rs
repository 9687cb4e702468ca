//! Random runs: correct Rafts pass, planted bugs are found and shrunk, and a seed gives the same run
//! every time.
//!
//! These tests keep all cores busy. So they do not share a process with the tests of the harness,
//! which shrinks within a real-time limit.

#[cfg(feature = "raft-rs")]
#[path = "../common/richness.rs"]
mod richness;
#[path = "../common/golden.rs"]
mod golden;

mod aims;
mod broken;
mod designs;
mod determinism;
mod explain;
mod evidence;
mod formats;
mod golden_hashes;
mod passing;
mod plain_raft;
mod random;
