//! The searches that `benches/user_test` times. It copies this file and the two Rafts into a user's crate.

#![expect(dead_code, reason = "the copied Raft has several designs, and this crate uses one")]

mod adapter;
mod follower;
mod inputs;
mod leader;
mod message;
mod server;
mod storage;
mod variant;

use wavetank::Harness;

/// Leaves the number of events in a file, so that searches with other runs can be compared.
fn search(harness: Harness) {
    let summary = harness.seeds(0..200).run();
    std::fs::write("events", summary.events.to_string()).expect("the crate's folder is writable");
}

#[test]
fn tiny_raft() {
    search(Harness::raft::<adapter::TinyRaft>());
}

#[test]
fn all_inputs() {
    search(Harness::raft::<server::Server>());
}
