# shellcheck shell=bash
# The job `simulator`: the simulator and the command.

part_start() {
    need python3
    step "the README's first command" cargo run --locked -- explore --seeds 200
    WAVETANK_SEED=1 step "the command that its reports name" cargo run --locked > /dev/null
    WAVETANK_SEED=one step "it refuses invalid input" exits_with 2 cargo run --locked
    step "it refuses other options" exits_with 2 cargo run --locked -- explore --verbose
    step "its tests share that build" shares_the_engine
}

shares_the_engine() {
    local of_command of_tests
    of_command=$(engine_of build --package simulation)
    of_tests=$(engine_of test --no-run)
    [[ $of_command != "$of_tests" ]] || return 0
    echo "error: \`cargo test\` compiles the engine again, because it adds a feature to one of its dependencies." >&2
    echo "Find it with \`cargo tree --format '{p} {f}'\`, and add it to quality/simulation/Cargo.toml" >&2
    return 1
}

part_tests() {
    step "cargo test" cargo test --locked --no-fail-fast
    step "the random test replays one seed" replays_one_seed
    [[ -n ${ETCD_RAFT_DIR:-} ]] || not_tested "etcd's test files. This needs ETCD_RAFT_DIR"
}

replays_one_seed() {
    local trace
    trace=$(WAVETANK_SEED=32 cargo test --locked --test simulation random_histories -- --nocapture)
    [[ $trace == *"seed 32: "*AppendEntries* ]] || { echo "error: the test printed no trace of seed 32" >&2; return 1; }
}

part_more_tests() {
    need python3 nodejs:node gcc
    step "the other packages" cargo_shared test --no-fail-fast
}

part_tutorial() {
    need python3
    # The tutorial edits the sources, so it runs in a copy. That needs its own, incremental build.
    copy=$(mktemp -d)
    trap 'rm -rf "$copy"' EXIT
    git ls-files -z | xargs -0 cp --no-dereference --parents --target-directory "$copy"
    git -C "$copy" init --quiet
    git -C "$copy" add --all
    unset CI CARGO_TARGET_DIR CARGO_INCREMENTAL CARGO_PROFILE_DEV_CODEGEN_UNITS CARGO_TERM_COLOR
    step "the tutorial" .ci/test_guide docs/tutorial.md "$copy"
    step "the README" .ci/test_guide README.md "$copy"
}

part_python_guide() {
    need python3
    local folder=$CARGO_TARGET_DIR/python-guide
    rm -rf "$folder"
    mkdir -p "$folder"
    step "the command" build_command
    PATH=$CARGO_TARGET_DIR/debug:$PATH step "a first bug in Python" .ci/test_guide docs/any-language.md "$folder"
}

part_known_histories() {
    if [[ -z ${LINEARIZABILITY_DIR:-} ]]; then
        not_tested "histories with known verdicts. This needs LINEARIZABILITY_DIR"
        return
    fi
    step "histories with known verdicts" cargo_shared test --test known_histories
}

part_smoke() {
    need python3 nodejs:node chromium
    need_go
    start_interpreters_quickly
    local chosen_tests=(
        a_run_can_be_walked_through the_page_of_an_exam
        snapshots_need_no_changes_of_members a_leader_that_commits_slowly golden_hashes::
        nothing_passes_without_testing_something
    )
    step "a few ignored tests" tests_named "${chosen_tests[*]}" \
        cargo_shared test --test command --test programs -- --ignored
}

part_ignored() {
    need git python3 nodejs:node chromium elvish fish zsh "$etcd_in_go"
    need_go
    start_interpreters_quickly
    step "vet of the adapter for etcd's raft" "$GO" -C examples/etcd-raft vet .
    step "vet of the benchmark of etcd's raft" "$GO" -C benches/etcd-loop vet .
    step "what cargo test ignores" cargo test --locked --no-fail-fast --tests -- --ignored --skip without_their_data
    # The parts `libraries` and `designs` run the skipped tests.
    step "what the other packages ignore" cargo_shared test --no-fail-fast \
        --test={api,command,linux,programs,scenarios,seeds,servers,services,tidy,wal} -- --ignored \
        --skip libraries:: --skip designs::nightly --skip with_mounts
    if unshare --map-root-user --mount true 2> /dev/null; then
        step "mounted files" tests_named with_mounts cargo_shared test --test command -- --ignored
    else
        not_tested "mounted files. This needs mount namespaces"
    fi
}

# With UPDATE_GOLDEN=1, this records the hashes.
part_hashes() {
    need python3:/usr/bin/python3 nodejs:node gcc patch
    need_go
    step "Rafts in Rust" tests_named golden_hashes:: cargo_wide test --test seeds --
    step "a Raft on tokio" tests_named golden_hashes cargo_wide test --test whole_raft --
    step "Rafts in JavaScript" tests_named golden_hashes:: cargo_shared test --test programs -- --ignored
    step "compiling etcd-server" examples/etcd-server/build
    step "compiling nats" examples/nats/build
    step "compiling hashicorp-service" build_hashicorp_binary
    test_hashes ""
    step "the revisions" tests_named revisions_follow cargo_shared test --test tidy --
}

part_designs() {
    need nodejs:node
    start_interpreters_quickly
    step "other designs" tests_named designs::nightly cargo_shared test --test programs -- --ignored --nocapture
}

part_linux() {
    local linux_tests=(cargo_shared test --test linux --)
    # Syncs cost nothing on tmpfs.
    LINUX_SEEDS=0..$(amount 100000 500) TMPDIR=/dev/shm step "sequences on tmpfs" tests_named agrees "${linux_tests[@]}"
    LINUX_SEEDS=100000..$(amount 105000 100500) step "sequences on a disk, and the model alone" "${linux_tests[@]}"
}

part_libraries() {
    need python3 gcc strace libraft-dev:/usr/include/raft.h "$etcd_in_go"
    need_go
    need_from_pip PySyncObj==0.3.17
    step "bugs without the simulator" tests_named libraries:: cargo_shared test --test programs -- --ignored
}

part_compat() {
    if [[ -z ${COMPAT_DIR:-} ]]; then
        not_tested "programs of released versions. This needs COMPAT_DIR"
        return
    fi
    need python3
    step "what is released still works" env COMPAT_TARGET="$CARGO_TARGET_DIR" "$COMPAT_DIR/compat"
}
