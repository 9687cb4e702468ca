//! The first runs of the Rafts in JavaScript are the same on every machine.

use crate::{any_language::workspace, golden::assert_runs_recorded, needs};

#[test]
#[ignore = "needs node"]
fn the_golden_hashes_hold() {
    needs::program("node");
    for (name, file) in
        [("js-raft", "examples/js-raft/raft.js"), ("joint-raft", "quality/rafts/joint-raft.js")]
    {
        let program = wavetank_built_in::piped(&format!("node '{}'", workspace(file).display()));
        assert_runs_recorded(name, &program, 4);
    }
}
