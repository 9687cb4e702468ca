//! The command with a second built-in implementation.

use super::{path, wavetank};

#[test]
fn another_implementation_makes_another_run() {
    let told = wavetank(&["replay", "3", "--json", "--implementation", "raft-rs"]).exited(0).last_json();
    assert_eq!(told["implementation"], "raft-rs");
    assert_ne!(told["hash"], wavetank(&["replay", "3", "--json"]).last_json()["hash"]);
}

#[test]
fn a_saved_run_of_another_implementation_proves_nothing() {
    let saved = path("of-the-core.ron");
    wavetank(&["replay", "5", "--save", &saved]).exited(0);
    wavetank(&["replay", &saved, "--implementation", "raft-rs"]).exited(3).says("can no longer be replayed");
}

#[test]
fn two_implementations_are_compared() {
    let scenario = "../scenarios/a_commit_index_may_be_forgotten.ron";
    let told = wavetank(&["diff", scenario, "--with", "raft-rs"]).exited(1);
    told.says("\n\nraft-core\n  ").says("  (raft-rs)");
}
