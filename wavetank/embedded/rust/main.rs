//! Tests the Raft in wavetank.

mod adapter;

use wavetank::Harness;

fn harness() -> Harness {
    Harness::raft::<adapter::TinyRaft>()
}

#[test]
fn random_clusters() {
    harness().seeds(0..200).run();
}

#[test]
fn the_exam() {
    harness().exam();
}

#[test]
fn a_write_survives_a_power_loss() {
    let second = std::time::Duration::from_secs(1);
    let mut cluster = harness().cluster(3);
    cluster.elect(1).settle().put("x", "1").settle();
    cluster.lose_power(1).elect(2).settle().get("x").run_for(second);
    assert_eq!(cluster.answer().as_deref(), Some("1"));
}
