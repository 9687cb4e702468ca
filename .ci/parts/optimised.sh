# shellcheck shell=bash
# The job `optimised`: long searches, in optimised builds.

part_release() {
    step "the main job" cargo run -p wavetank --release --locked -- explore --seeds 1000
    step "scenarios" cargo run -p wavetank --release --locked -- run scenarios
    step "every run of elections" cargo run -p wavetank --release --locked -- model-check scenarios/scopes/elections.ron
    step "optimised runs are the same" .ci/test_optimised_hashes raft-core
}

# Seeds that no earlier night has run.
new_seeds() {
    echo "--first-seed=$(date +%s)000"
}

part_seeds() {
    step "new seeds" cargo run -p wavetank --release --locked -- explore --seeds "$(amount 30000 50)" "$(new_seeds)"
    step "optimised runs of all built-in Rafts are the same" .ci/test_optimised_hashes
}

part_scopes() {
    local scope scopes="changes_of_members handover joint_configuration power_loss snapshots reads"
    for scope in $(amount "$scopes" joint_configuration); do
        step "$scope" cargo run -p wavetank --release --locked -- model-check "scenarios/scopes/$scope.ron"
    done
}

part_fuzz() {
    need g++
    local host target limit settings=()
    host=$(rustc -vV | sed -n 's/^host: //p')
    [[ -n ${SMALL:-} ]] || settings=(--config profile.dev.opt-level=1)
    # The package has no lock file of its own.
    cp Cargo.lock quality/fuzz
    # Coverage by function is five times as fast as that of cargo-fuzz, and needs no other tool. With
    # `--target`, build scripts do not get these flags.
    local coverage="--cfg fuzzing -Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=1"
    coverage+=" -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table"
    step "compiling" env RUSTFLAGS="$coverage" \
        cargo "${settings[@]}" build --manifest-path quality/fuzz/Cargo.toml --target "$host" --bins
    # A small run counts inputs, because some targets need several seconds before their first one.
    limit=$(amount -max_total_time=100 -runs=500)
    for target in quality/fuzz/fuzz_targets/*.rs; do
        target=$(basename "$target" .rs)
        step "$target" "$CARGO_TARGET_DIR/$host/debug/$target" "$limit" -timeout=60 \
            -rss_limit_mb=2048 -len_control=0 -max_len=8000 -verbosity=0 -print_funcs=0 -print_final_stats=1 \
            -artifact_prefix="$CARGO_TARGET_DIR/fuzz-$target-"
    done
}
