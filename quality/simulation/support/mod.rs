//! What this project requires of its random histories, in addition to the checks of `Harness`.

#[path = "../../../wavetank/tests/common/operations.rs"]
mod operations;
#[path = "../../../wavetank/tests/common/richness.rs"]
mod richness;
mod turn;

use std::env;

use operations::Proof::{self, Branch, Trace};
pub(crate) use turn::Turn;
use wavetank::process::branches;
use wavetank_sim::{explore::Summary, fault_injector::FaultKind};

/// The environment variables that replace the seeds of a test.
const SELECTING_VARIABLES: [&str; 5] =
    ["WAVETANK", "WAVETANK_SEED", "WAVETANK_SEEDS", "WAVETANK_FIRST_SEED", "WAVETANK_SCENARIO"];

/// Asserts that the test's own seeds have used every fault, every check and every operation of a Raft.
pub(crate) fn assert_rich(summary: &Summary) {
    if SELECTING_VARIABLES.iter().any(|name| env::var_os(name).is_some()) {
        return;
    }
    richness::assert_ensemble(summary, &[]);
    operations::assert_used(OPERATIONS, summary, &wavetank_built_in::built_in()[0]);
    let stray = summary.faults[FaultKind::StrayRequest.name()];
    assert!(stray.effective < stray.fired, "a refused request has no effect: {stray:?}");
    for role in ["follower", "candidate"] {
        for request in ["to_transfer", "for_change", "for_snapshot"] {
            let branch = format!("{role}_asked_{request}");
            assert!(summary.branches.points.contains_key(&*branch), "no run reached {branch}");
        }
    }
}

/// The optional functions of an adapter, and the requests of an operator that have no such function.
const OPERATIONS: &[(&str, Proof)] = &[
    ("read", Trace("reads at index")),
    ("campaign", Branch("campaign_accepted")),
    ("transfer", Branch("transfer_accepted")),
    ("forget_leader", Branch("leader_forgotten")),
    ("report_unreachable", Branch("peer_taken_for_unreachable")),
    ("propose_change", Branch("change_accepted")),
    ("apply_change", Branch(branches::CHANGED_AT_ONCE)),
    ("applies_later", Branch(branches::APPLIED_LATER)),
    ("excuses_peer", Trace("rejects a message from")),
    ("install_snapshot", Branch(branches::INSTALLED)),
    ("wants_snapshot", Branch(branches::TAKEN_FOR_A_NEWCOMER)),
    ("snapshot_available", Branch(branches::TAKEN)),
    ("compact", Branch(branches::COMPACTED)),
    ("report_snapshot", Branch(branches::SENT)),
    ("Control::Snapshot", Branch("snapshot_accepted")),
    ("Control::Compact", Branch("compaction_accepted")),
];
