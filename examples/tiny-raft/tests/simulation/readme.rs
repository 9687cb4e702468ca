//! The first tests of the README and of `docs/cargo-test.md`. They need the Raft without its bug.

use crate::harness;

#[test]
fn random_clusters() {
    harness().seeds(0..200).run();
}

#[test]
fn seed_17_passes() {
    harness().replay(17);
}

#[test]
fn an_election() {
    let run = harness().play("elect(server: n1), settle");
    insta::assert_snapshot!(run.compact_messages());
}
