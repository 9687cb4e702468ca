# shellcheck shell=bash
# The parts of .ci/run for the night. With SMALL=1 they run little, and compile what is compiled only
# for them without optimisation.

# ---- Other builds of the simulator

part_workspace() {
    need python3 nodejs:node curl gcc openssl
    local programs ignored=()
    programs=$(test_programs_of "${other_packages[@]}")
    if has_fuse; then
        ignored=(--include-ignored)
    else
        programs=$(grep -vx -- --test=power_loss <<< "$programs")
        not_tested "power losses on real files, and other ignored tests. This needs FUSE"
        step "programs of releases" tests_named programs_of_releases cargo_wide test --test stored_data -- --ignored
    fi
    mapfile -t programs <<< "$programs"
    # The part `server` runs torture.
    step "adapters, the server and power losses" \
        cargo_wide test --no-fail-fast --lib --bins "${programs[@]}" -- "${ignored[@]}" --skip torture_passes
    step "what needs a feature of wavetank" \
        tests_named "logs:: strategies:: other_rafts:: histories_of_raft_rs histories_of_openraft golden_hashes::" \
        cargo_wide test --no-fail-fast --test api --test command --test seeds --
    step "scenarios with another Raft" tests_named "another_implementation published_code" \
        cargo_wide test --test scenarios --
    step "the code in the pages" cargo_wide test --no-fail-fast --doc
}

part_release() {
    step "the main job" cargo run --release --locked -- explore --seeds 1000
    step "scenarios" cargo run --release --locked -- run scenarios
    step "every run of elections" cargo run --release --locked -- model-check scenarios/scopes/elections.ron
    step "optimised runs are the same" .ci/test_optimised_hashes raft-core
}

part_compat() {
    if [[ -z ${COMPAT_DIR:-} ]]; then
        not_tested "programs of released versions. This needs COMPAT_DIR"
        return
    fi
    need python3
    write_profile
    step "what is released still works" env COMPAT_TARGET="$CARGO_TARGET_DIR" "$COMPAT_DIR/compat"
}

part_other_examples() {
    test_examples_twice --workspace --exclude openraft-app "${examples_of_guides[@]/#/--exclude=}"
}

# ---- Other tools and versions

part_documentation() {
    step "rustdoc" env RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked
}

part_interface() {
    need git xz-utils:xz
    export PATH=$PATH:$tools/bin
    if ! command -v cargo-semver-checks > /dev/null; then
        # Optimising its 300 dependencies would take longer than all its checks.
        step "installing cargo-semver-checks" cargo install --locked --root "$tools" \
            --profile dev --config 'profile.dev.package."*".opt-level=0' cargo-semver-checks
    fi
    step "against the last release" quality/compat/api ${SMALL:+--package wavetank-raft}
}

part_oldest_rust() {
    if ! has_micromamba; then
        not_tested "the oldest Rust. This needs micromamba"
        return
    fi
    local oldest
    oldest=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
    need_from_conda "rust-$oldest" "rust=$oldest"
    step "all targets compile with Rust $oldest" env PATH="$tools/rust-$oldest/bin:$PATH" \
        cargo check --workspace --all-targets --features "$features" --locked
}

part_oldest_go() {
    test_go 1.25
}

part_newest_go() {
    # conda-forge does not have it yet.
    [[ -n ${GO:-} ]] || need_from_suite go-1.27 trixie-backports golang-1.27-{go,src}
    GO=${GO:-$tools/go-1.27/usr/lib/go-1.27/bin/go} test_go 1.27
}

part_packages() {
    need git
    step "as they are published" .ci/test_packages
    step "by the address of this repository" .ci/test_git_dependency
}

part_tokio_without_flags() {
    step "tokio" cargo test --locked --no-fail-fast --package wavetank-tokio
}

# ---- More runs

# Seeds that no earlier night has run.
new_seeds() {
    echo "--first-seed=$(date +%s)000"
}

part_seeds() {
    step "new seeds" cargo run --release --locked -- explore --seeds "$(amount 30000 50)" "$(new_seeds)"
}

part_other_seeds() {
    step "optimised runs are the same" .ci/test_optimised_hashes
    local explore=(cargo run --release --locked --features "wavetank/raft-rs,wavetank/openraft" -- explore)
    explore+=(--seeds "$(amount 2000 20)")
    # Not new seeds: some of its known bugs are too rare to have an entry in the file.
    step "TiKV's raft" "${explore[@]}" raft-rs --known adapters/raft-rs/known.ron
    step "openraft" "${explore[@]}" openraft --known adapters/openraft/known.ron "$(new_seeds)"
}

part_slurm() {
    if ((EUID != 0)) || ! command -v dpkg > /dev/null; then
        not_tested "the array for Slurm. This needs Debian, and root"
        return
    fi
    need slurm-wlm:slurmd munge:munged
    step "the command" build_command
    step "an array on this computer alone" .ci/test_slurm "$CARGO_TARGET_DIR/debug"
}

part_scopes() {
    local scope scopes="changes_of_members handover joint_configuration power_loss snapshots reads"
    for scope in $(amount "$scopes" joint_configuration); do
        step "$scope" cargo run --release --locked -- model-check "scenarios/scopes/$scope.ron"
    done
}

part_histories() {
    local profile
    profile=$(amount release test)
    step "generated histories" env FUZZ_HISTORIES="$(amount 100000 150)" EXHAUSTIVE_OPERATIONS="$(amount 4 2)" \
        cargo test --locked --profile "$profile" --package linearizability --lib
}

part_determinism() {
    DETERMINISM_SEEDS=$(amount 50 3) step "more seeds" tests_named determinism:: cargo test --locked --test seeds --
}

part_fuzz() {
    need g++
    local host target settings=()
    host=$(rustc -vV | sed -n 's/^host: //p')
    if [[ -z ${SMALL:-} ]]; then
        write_profile
        settings=(--config "$profile")
    fi
    # The package has no lock file of its own.
    cp Cargo.lock quality/fuzz
    # Coverage by function is five times as fast as that of cargo-fuzz, and needs no other tool. With
    # `--target`, build scripts do not get these flags.
    local coverage="--cfg fuzzing -Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=1"
    coverage+=" -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table"
    step "compiling" env RUSTFLAGS="$coverage" \
        cargo "${settings[@]}" build --manifest-path quality/fuzz/Cargo.toml --target "$host" --bins
    for target in quality/fuzz/fuzz_targets/*.rs; do
        target=$(basename "$target" .rs)
        step "$target" "$CARGO_TARGET_DIR/$host/debug/$target" -max_total_time="$(amount 100 2)" -timeout=60 \
            -rss_limit_mb=2048 -len_control=0 -max_len=8000 -verbosity=0 -print_funcs=0 -print_final_stats=1 \
            -artifact_prefix="$CARGO_TARGET_DIR/fuzz-$target-"
    done
}

# ---- The server, and other projects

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
    export_scenarios docs/found/raft-rs \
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

part_openraft() {
    # In its folder, Cargo finds the flags for tokio.
    cd adapters/openraft-tokio || return
    step "lints" cargo clippy --locked --workspace --all-targets -- -D warnings
    step "rustdoc" env RUSTDOCFLAGS="-D warnings" cargo doc --locked --no-deps
    step "planted bugs, the exam and the example" cargo test --locked --workspace --no-fail-fast --tests
    step "the example without its bug" cargo test --locked --workspace --test simulation --features fixed
}

part_openraft_app() {
    test_examples_twice --package openraft-app
}

part_d_engine() {
    need protobuf-compiler:protoc libprotobuf-dev:/usr/include/google/protobuf/empty.proto
    # In its folder, Cargo finds the flags for tokio.
    cd quality/rafts/d-engine || return
    [[ -n ${SMALL:-} ]] || step "lints" cargo clippy --locked --all-targets -- -D warnings
    step "its bugs" cargo test --locked --no-fail-fast
}

part_libraries() {
    need python3 gcc strace libraft-dev:/usr/include/raft.h golang-go:go "$etcd_in_go"
    need_from_pip PySyncObj==0.3.17
    step "bugs without the simulator" tests_named libraries:: cargo test --locked --test programs -- --ignored
}

# Runs the exam on the Raft $1, of which only the failures in the file $2 are expected. WAVETANK_ACCEPT=1
# updates that file, as it does for the gates that are tests in Rust.
gate() {
    local options=(--known "$2" ${SMALL:+--until 0})
    [[ ${WAVETANK_ACCEPT:-0} == 0 ]] || options+=(--accept)
    step "$1" "$CARGO_TARGET_DIR/debug/wavetank" exam "$1" "${options[@]}"
}

# The third-party Rafts that the command can run, with all their features.
part_gates() {
    need python3 gcc libraft-dev:/usr/include/raft.h libjansson-dev:/usr/include/jansson.h golang-go:go
    need "$etcd_in_go" "$hashicorp_in_go"
    need_from_pip PySyncObj==0.3.17
    local raft built=$CARGO_TARGET_DIR/debug known=quality/rafts/known
    # Because a test is named, this is the build of the part `workspace`.
    step "the command" cargo_wide build --bin wavetank --test messages
    step "compiling Rafts in Rust" cargo build --locked --manifest-path quality/rafts/Cargo.toml
    step "compiling Canonical's raft" gcc -std=gnu11 -O2 quality/rafts/c-raft.c -lraft -ljansson -o "$built/c-raft"
    step "compiling etcd's raft" env --chdir examples/etcd-raft GO111MODULE=off GOPATH=/usr/share/gocode \
        go build -o "$built/etcd-raft"
    for raft in raft-rs openraft; do
        gate "$raft" "adapters/$raft/known.ron"
    done
    for raft in raftlog simple-raft raft-consensus c-raft; do
        gate "$built/$raft" "$known/$raft.ron"
    done
    gate "python3 quality/rafts/pysyncobj_raft.py" "$known/pysyncobj.ron"
    gate "$built/etcd-raft" examples/etcd-raft/known.ron

    if ! has_micromamba && [[ -z ${GO:-} ]]; then
        not_tested "HashiCorp's Raft. This needs micromamba, or the path of a Go in GO"
        return
    fi
    [[ -n ${GO:-} ]] || need_from_conda go-1.26 go-nocgo=1.26
    step "compiling HashiCorp's Raft" env GO="${GO:-$tools/go-1.26/bin/go}" examples/hashicorp-raft/build
    gate ./examples/hashicorp-raft/hashicorp-raft examples/hashicorp-raft/known.ron
}

part_services() {
    if ! has_micromamba && [[ -z ${GO:-} ]]; then
        not_tested "services in Go. This needs micromamba, or the path of a Go in GO"
        return
    fi
    need python3 patch "$etcd_in_go" "$hashicorp_in_go" "$bbolt_in_go"
    [[ -n ${GO:-} ]] || need_from_conda go-1.26 go-nocgo=1.26
    step "the command" build_command
    local example service wavetank=$CARGO_TARGET_DIR/debug/wavetank
    for example in hashicorp-service raftexample etcd-server; do
        service=./examples/$example/$example
        step "compiling $example" env GO="${GO:-$tools/go-1.26/bin/go}" "examples/$example/build"
        step "$example" "$wavetank" explore "$service" --known "examples/$example/known.ron" --seeds "$(amount 200 10)"
        step "the same runs twice" examples/hashicorp-raft/compare_hashes "$wavetank" "$service" "$(amount 50 4)"
    done
    local patch
    for patch in quality/mutants/services/*/*.patch; do
        step "compiling $patch" env GO="${GO:-$tools/go-1.26/bin/go}" \
            quality/mutants/services/build "$patch" "$CARGO_TARGET_DIR/planted-service"
        [[ -z ${SMALL:-} ]] || break
    done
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

# ---- Mutation testing
#
# All these parts share one build of the sources with all bugs in them.

# Runs the tool. With SMALL=1 it gets only the mutants that the first argument names.
mutants() {
    local only=()
    [[ -z ${SMALL:-} ]] || read -r -a only <<< "$1"
    cargo run --locked --package mutants -- --shard "$shard" "${only[@]/#/--only=}" "${@:2}"
}

# Each of these is found in the first seed, also on tokio.
quick_bugs="quorum-off-by-one second-vote-in-a-term"
# One for each Raft: in Python, in JavaScript, tiny-raft and joint-raft.js.
quick_others="half-is-a-majority refusal-counted-as-a-vote candidate-never-tries-again pre-vote-ignores-the-log"

part_bugs() {
    step "random runs find them" mutants "correct $quick_bugs" --seeds "$(amount 4000 20)"
}

part_questions() {
    need python3 nodejs:node golang-go:go "$etcd_in_go"
    step "each question finds its bug" mutants "$quick_bugs $quick_others" --exam
    WAVETANK_TIMER_SEEDS=$(amount 8 1) step "no question depends on lucky timers" \
        tests_named timers:: cargo test --locked --test programs -- --include-ignored
    step "model checking finds rare bugs" mutants new-leader-stays-joint --scopes
}

part_other_bugs() {
    need python3 nodejs:node
    step "the exam finds them" mutants "$quick_others" --others
}

part_automatic() {
    need python3
    # The automatic mutants have no stable names, so a small run takes a small shard instead.
    shard=$(amount "$shard" 1/200) step "the exam finds them" mutants "" --automatic
}

part_shrink() {
    step "failures get short" mutants "$quick_bugs" --shrink --quick
}

part_shrink_pairs() {
    need nodejs:node
    shard=$(amount 1/1 1/21) step "failures keep their bug" mutants "" --pairs --seeds 30
}

part_shrink_tokio() {
    step "failures get short" mutants "$quick_bugs" --shrink --quick --tokio --seeds 16
}

part_shrink_programs() {
    need python3 nodejs:node
    step "failures get short" mutants "half-is-a-majority refusal-counted-as-a-vote no-election" \
        --shrink --quick --others --seeds 16
}
