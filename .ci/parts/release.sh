# shellcheck shell=bash
# The parts that only .ci/prepare_release runs: packaging, and long tests of components that seldom change.

part_packages() {
    need git python3
    step "as they are published" .ci/test_packages
    step "by the address of this repository" .ci/test_git_dependency
}

part_wheel() {
    need python3 nodejs:node
    python3 -c 'import ensurepip, pip' 2> /dev/null || need python3-pip:pip3 python3-venv:/usr/share/doc/python3-venv
    need_go
    local wheels=$CARGO_TARGET_DIR/quick-wheel
    rm -rf "$wheels"
    step "the notices" .ci/write_notices wavetank .
    # This profile shortens the build.
    step "building it" env MATURIN_PEP517_ARGS="--profile dev" python3 -m pip wheel --quiet --wheel-dir "$wheels" .
    step "without Rust and a clone" .ci/test_wheel "$wheels"/*.whl
}

part_server() {
    need gcc
    if has_fuse; then
        step "under faults" tests_named torture_passes cargo_wide test --test server -- --ignored
    else
        not_tested "the server under faults. This needs FUSE"
    fi
}

part_server_releases() {
    if [[ -z ${COMPAT_DIR:-} ]]; then
        not_tested "the server against its releases. This needs COMPAT_DIR"
        return
    fi
    need gcc python3 curl openssl
    step "released data opens" "$COMPAT_DIR/server/opens"
    step "it serves as it did" "$COMPAT_DIR/server/serves"
}

export_scenarios() {
    "$CARGO_TARGET_DIR/debug/wavetank" export "$@"
}

# Whether the core, with etcd's settings, agrees with a test file that was exported.
etcd_agrees() {
    ETCD_RAFT_DIR="$CARGO_TARGET_DIR/exported:$ETCD_RAFT_DIR" \
        cargo test --locked --test etcd_conformance -- "testdata/$1"
}

part_export() {
    # Because a test is named, this is the build of the part `workspace`.
    step "the command" cargo_wide build --bin wavetank --test messages
    tests=adapters/raft-rs/tests/exported.rs
    trap 'rm -f "$tests"' EXIT
    # Only the scenarios of the first line show a bug.
    export_scenarios quality/found/raft-rs \
        scenarios/leadership_is_handed_over{,_within_a_joint_configuration}.ron \
        scenarios/a_lagging_follower_is_caught_up_by_a_snapshot.ron \
        --implementation raft-rs --as raft-rs > "$tests"
    step "tests of TiKV's raft" tests_named scenario_ cargo_wide test --test exported --

    if [[ -z ${ETCD_RAFT_DIR:-} ]]; then
        not_tested "tests of etcd's raft. This needs ETCD_RAFT_DIR"
        return
    fi
    local files=$CARGO_TARGET_DIR/exported/testdata shown
    mkdir -p "$files"
    export_scenarios scenarios/leadership_is_handed_over.ron --as etcd-raft > "$files/right.txt"
    export_scenarios scenarios/a_change_that_only_a_removed_server_knows_is_told_in_an_election.ron \
        --as etcd-raft > "$files/wrong.txt"
    step "tests of etcd's raft" etcd_agrees right.txt
    # etcd's raft elects no leader here: https://github.com/etcd-io/etcd/issues/12359
    shown=$(exits_with 101 etcd_agrees wrong.txt)
    grep "raft-state: expected" <<< "$shown"
}

part_histories() {
    step "generated histories" env FUZZ_HISTORIES="$(amount 100000 150)" EXHAUSTIVE_OPERATIONS="$(amount 4 2)" \
        cargo test --locked --profile "$(amount release test)" --package linearizability --lib
}

# The power-loss test of a store, on ext4, with at most this many power losses.
lose_power() {
    "$CARGO_TARGET_DIR/debug/$1" --ext4 --skip-creation --power-losses "$2"
}

# What power-loss/stores/README.md says.
part_stores() {
    if ! has_fuse; then
        not_tested "public stores. This needs FUSE"
        return
    fi
    need gcc g++ librocksdb-dev:/usr/include/rocksdb libclang-dev:/usr/share/doc/libclang-dev
    step "compiling" env ROCKSDB_LIB_DIR=/usr/lib ROCKSDB_INCLUDE_DIR=/usr/include \
        cargo build --locked --manifest-path power-loss/stores/Cargo.toml --all-features
    local store
    for store in sqlite rocksdb lmdb redb; do
        step "$store loses nothing" lose_power "$store" "$(amount 300 30)"
    done
    # Fjall is not among these or those: its bug is too rare.
    for store in jammdb sled; do
        step "$store has its bug" exits_with 1 lose_power "$store" 3000
    done
    for store in sqlite rocksdb lmdb redb fjall; do
        SETTING=unsafe step "$store with its unsafe setting" exits_with 1 lose_power "$store" 3000
    done
}

# Prints the report of a sample of $2 mutants, for the plan $1 in quality/mutants/go.
measure_go_mutants() {
    # Each release gets a fresh sample, and an interrupted one resumes on the same day.
    "$GO" -C quality/mutants/go run . -wavetank "$CARGO_TARGET_DIR/release/wavetank" \
        -out "$CARGO_TARGET_DIR/go-mutants/$1" -seed "$(date +%Y%m%d)" -sample "$2" "$1.json"
}

# Only an unmutated library can fail this part. Whether a survivor matters takes a reader.
part_go_mutants() {
    need_go
    step "the command" cargo build -p wavetank --release --locked
    step "etcd's library" measure_go_mutants etcd-raft "$(amount 160 2)"
    step "HashiCorp's library" measure_go_mutants hashicorp-raft "$(amount 40 1)"
}
