//! A refusal counts, even if it waits for a file operation or its server is busy.

use std::ops::ControlFlow;

use bytes::Bytes;
use planted::twist::Twist;
use wavetank::{
    Harness,
    process::{Adapter, Refusal, fs, raft_core::NodeId},
};
use wavetank_raft_core::RaftCore;
use wavetank_sim::explore::explore_implementation;

/// Blocks for each command and each transfer, and refuses all transfers.
#[derive(Clone, Debug, Default)]
struct Blocks;

impl Twist for Blocks {
    fn propose(&mut self, core: &mut RaftCore, command: Bytes) -> Result<(), Refusal> {
        _ = fs::write("requests", "command");
        core.propose(command)
    }

    fn transfer(&mut self, _: &mut RaftCore, _: NodeId) -> Result<(), Refusal> {
        _ = fs::write("requests", "transfer");
        Err(Refusal::Other("not now".into()))
    }
}

#[test]
fn a_scenario_does_not_pass_with_a_refused_transfer() {
    let harness = Harness::implementation(planted::adapter::<Blocks>());
    for (before, words) in
        [("", "n1 refuses: not now"), (r#"put(key: "x", value: "1"), deliver(),"#, "refused later")]
    {
        let steps =
            format!(r#"elect(n1), settle, slow(n1, "2ms"), {before} transfer(to: n2), run_for("50ms")"#);
        let failure = harness.try_play(steps).unwrap_err().to_string();
        assert!(failure.contains(words), "{failure}");
    }
}

#[test]
fn the_recovery_does_not_wait_for_a_refused_transfer() {
    let summary = explore_implementation(&planted::adapter::<Blocks>(), 0..12, |_| ControlFlow::Continue(()));
    assert_eq!(Vec::from_iter(summary.failed.iter().map(|outcome| outcome.verdict.to_string())), [""; 0]);
    assert_eq!(summary.branches.count("transfer_accepted"), 0);
}
