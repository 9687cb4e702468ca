//! The first runs of the built-in implementations are the same on every machine, in debug and in release builds.

use crate::golden::assert_runs_recorded;

#[test]
fn the_golden_hashes_hold() {
    for program in [wavetank_built_in::built_in(), vec![planted::black_box::with(&[])]].concat() {
        assert_runs_recorded(program.name(), &program, 10);
    }
}
