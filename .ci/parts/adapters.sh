# shellcheck shell=bash
# The job `adapters`: third-party Rafts and the Rust examples.

part_old_files() {
    need python3 nodejs:node gcc
    # The part `workspace` runs the services of releases.
    local ignored=(--ignored --skip services::)
    if ! has_fuse; then
        ignored+=(--skip a_mounted_disk)
        not_tested "what real disks keep. This needs FUSE"
    fi
    step "files of earlier releases" cargo_shared test --no-fail-fast --test={disks,stored_data} -- "${ignored[@]}"
}

part_tokio() {
    need python3 gcc
    local ignored=(--ignored)
    mkdir -p target/tmp
    if ! python3 -c 'import os; os.setxattr("target/tmp", "user.probe", b"")' 2> /dev/null; then
        ignored+=(--skip with_attributes)
        not_tested "logs of earlier processes. This needs extended attributes"
    fi
    step "long tests on tokio" \
        cargo_shared test --no-fail-fast --test={system,correct_raft,whole_raft,on_tonic} -- "${ignored[@]}"
}

# It shares its dependencies with the examples.
test_new_crate() {
    local crate=$PWD/target/new-crate
    rm -rf "$crate"
    target/debug/wavetank new rust "$crate" || return
    cp examples/Cargo.lock "$crate"
    CARGO_TARGET_DIR=$PWD/examples/target cargo test --manifest-path "$crate/Cargo.toml"
}

# Cargo's tests always unwind, so this runs the new crate's test as an example.
shows_panic_despite_abort() {
    local crate=$PWD/target/new-crate
    mkdir -p "$crate/examples/cluster"
    sed 's/Input::Tick => .*/Input::Tick => panic!("a planted panic"),/' "$crate/tests/simulation/adapter.rs" \
        > "$crate/examples/cluster/adapter.rs"
    echo 'mod adapter; fn main() { wavetank::Harness::raft::<adapter::TinyRaft>().replay(0); }' \
        > "$crate/examples/cluster/main.rs"
    ulimit -c 0
    CARGO_TARGET_DIR=$PWD/examples/target CARGO_PROFILE_DEV_PANIC=abort expect 134 'a planted panic.*panic = "abort"' \
        cargo run --manifest-path "$crate/Cargo.toml" --example cluster
}

part_examples() {
    test_examples_twice --workspace
    report_random_tests random_runs_of_noraft test_examples --workspace --test simulation --
    step "compiling the command" build_command
    step "the crate of wavetank new" test_new_crate
    step "a panic is shown although it aborts" shows_panic_despite_abort
}

part_coverage() {
    if ! has_micromamba; then
        not_tested "the recipe for code coverage. This needs micromamba"
        return
    fi
    local llvm recipe
    # The format of a profile depends on the compiler's version of LLVM.
    llvm=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
    need_from_conda cargo-llvm-cov cargo-llvm-cov
    need_from_conda "llvm-$llvm" "llvm-tools=$llvm"
    read -ra recipe < <(grep '^cargo llvm-cov' docs/cargo-test.md)
    step "random runs cover at least 80 % of tiny-raft" env --chdir examples/tiny-raft \
        PATH="$PATH:$tools/cargo-llvm-cov/bin" \
        LLVM_COV="$tools/llvm-$llvm/bin/llvm-cov" LLVM_PROFDATA="$tools/llvm-$llvm/bin/llvm-profdata" \
        "${recipe[@]}" --locked --features fixed --fail-under-lines 80 -- random_clusters
}

part_workspace() {
    need python3 nodejs:node curl gcc openssl
    need_go
    step "cargo test --workspace" cargo_wide test --no-fail-fast
    step "services of releases" tests_named services:: cargo_wide test --test stored_data -- --ignored
    if has_fuse; then
        # The part `server` runs torture.
        step "power losses on real files" \
            cargo_wide test --no-fail-fast --test power_loss --test server -- --ignored \
            --skip torture_passes --skip users:: --skip with_ipv6 --skip with_namespaces
    else
        not_tested "power losses on real files. This needs FUSE"
    fi
    if ((EUID == 0)); then
        step "other users of the server" tests_named users:: cargo_wide test --test server -- --ignored
    else
        not_tested "other users of the server. This needs root"
    fi
    if python3 -c 'import socket; socket.socket(socket.AF_INET6).bind(("::1", 0))' 2> /dev/null; then
        step "the server on IPv6" tests_named with_ipv6 cargo_wide test --test server -- --ignored
    else
        not_tested "the server on IPv6. This needs the address ::1"
    fi
    if unshare --map-root-user --mount true 2> /dev/null; then
        step "the server in a container" tests_named with_namespaces cargo_wide test --test server -- --ignored
    else
        not_tested "the server in a container. This needs user and mount namespaces"
    fi
}

# The third-party Rafts that the command can run, with all their features.
part_gates() {
    local raft
    for raft in $(known_of_kind raft); do
        prepare "$raft"
        step "the questions on $raft" ask_questions "$raft"
        [[ $raft != hashicorp-raft ]] || shows_known_bugs "$raft" quality/found/hashicorp-raft/*.ron
        [[ $raft != etcd-raft ]] || test_leases_of_etcd
        [[ -n ${SMALL:-} ]] || report_random_search "$raft"
    done
}

part_openraft() {
    # In its folder, Cargo finds the flags for tokio.
    cd adapters/openraft-tokio || return
    step "lints" cargo clippy --locked --workspace --all-targets -- -D warnings
    step "rustdoc" env RUSTDOCFLAGS="-D warnings" cargo doc --locked --no-deps
    step "planted bugs, redb, the exam and the example" \
        cargo test --locked --workspace --no-fail-fast --tests -- --skip random_runs_of_openraft
    report_random_tests random_runs_of_openraft cargo test --locked --workspace --test library --
    step "the example without its bug" cargo test --locked --workspace --test simulation --features fixed
}

part_tokio_without_flags() {
    step "it compiles, and refuses to run" tests_named without_the_flags \
        env RUSTFLAGS= cargo test --locked --package wavetank-tokio --test system --
}

# Needs `prepare etcd-raft`. The library's leases outlast a partition, so the random runs have no faults.
test_leases_of_etcd() {
    local with_leases=(--implementation "$implementation -leases") wavetank=$CARGO_TARGET_DIR/debug/wavetank
    step "the scenarios of etcd-raft, with leases" "$wavetank" run examples/etcd-raft/scenarios "${with_leases[@]}"
    step "random runs with leases" "$wavetank" explore --without all --seeds 30 "${with_leases[@]}"
}
