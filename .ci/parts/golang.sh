# shellcheck shell=bash
# The job `golang`: the Go module, and the Rafts and services that use it. Server binaries are here
# too, since they run on the same simulated Linux.

# Runs the tests in wavetank/tests/servers that have one of these words in their names.
test_servers() {
    tests_named "$*" cargo_shared test --test servers --
}

test_hashes() {
    local version
    version=$("$GO" env GOVERSION)
    if [[ -n ${UPDATE_GOLDEN:-} ]] || grep -q "^$version " quality/services/hashes.txt; then
        step "the recorded hashes" test_servers "hashes::$1"
    else
        not_tested "the hashes of services. None is recorded for $version"
    fi
}

vet_services() {
    step "vet of $*" env --chdir quality/services ../../adapters/go/wavetank-go vet "$@"
}

# Tests the module for Go with this version of it.
test_go() {
    need python3 "$etcd_in_go"
    need_go "$1"
    step "the command" build_command
    step "Go $1" .ci/test_go "$CARGO_TARGET_DIR/debug/wavetank"
    vet_services ./relay ./calls ./queue ./notes ./raft
    step "Go services" test_servers go::
}

part_go() {
    test_go "$usual_go"
    test_hashes of_small_programs
}

# Tests the example $1, after `prepare`.
test_example() {
    report_random_search "$1"
    step "the same runs twice" examples/hashicorp-raft/compare_hashes "$CARGO_TARGET_DIR/debug/wavetank" \
        "$implementation" "$(amount 50 4)"
}

part_services() {
    need python3 patch "$etcd_in_go"
    need_go
    step "the command" build_command
    local example
    vet_services ./gossip ./badger
    step "memberlist and Badger" test_servers nightly::memberlist nightly::badger
    for example in hashicorp-service raftexample etcd-server nats; do
        prepare "$example"
        # The bugs of hashicorp-service are those of its library, which the exam shows in the part `gates`.
        [[ $example == hashicorp-service ]] || shows_known_bugs "$example" "quality/found/$example"/*.ron
        test_example "$example"
    done
    for example in etcd-server nats; do
        step "vet of $example" env --chdir "examples/$example" ../../adapters/go/wavetank-go vet .
    done
    need curl iproute2:ip
    step "the real etcd on a dump" test_servers nightly::the_real_etcd
    step "NATS with coverage counters" test_servers nightly::counters
    prepare etcd-3.4
    report_random_search etcd-3.4
    local patch
    for patch in quality/mutants/services/*/*.patch; do
        step "compiling $patch" quality/mutants/services/build "$patch" "$CARGO_TARGET_DIR/planted-service"
        [[ -z ${SMALL:-} ]] || break
    done
}

part_hooks() {
    need jq patch
    need_go
    step "the command" build_command
    step "the hooks in each library" .ci/test_hooks "$CARGO_TARGET_DIR/debug/wavetank"
}

part_some_binaries() {
    need python3:/usr/bin/python3 gcc libc6-dev:/usr/lib/x86_64-linux-gnu/libc.a
    step "a few tests of binaries" test_servers binary::{runs,probe,linux,threads,files}::
}

part_binaries() {
    need python3:/usr/bin/python3 gcc libc6-dev:/usr/lib/x86_64-linux-gnu/libc.a
    step "the module for clients" /usr/bin/python3 quality/binaries/test_client.py
    step "unchanged binaries" test_servers binary::
    need_go
    step "the diagnosis of a first run" test_servers diagnosis::
    need gdb tshark
    step "dumps and debuggers" test_servers dumps:: debugger::
}

part_binary_examples() {
    need python3:/usr/bin/python3 gcc libc6-dev:/usr/lib/x86_64-linux-gnu/libc.a patch
    need_go
    step "the command" build_command
    local example wavetank=$CARGO_TARGET_DIR/debug/wavetank
    step "random runs of the store" test_servers nightly::random_runs
    for example in $(known_of_kind binary); do
        prepare "$example"
        [[ $example == hashicorp-binary ]] || shows_known_bugs "$example" "examples/$example"/crash_*.ron
        test_example "$example"
    done
    step "random runs find the bug in the README" expect 1 'does not belong to cluster' \
        "$wavetank" explore examples/ovsdb/service.ron --seeds 100 --shrink 0 --json
    need tshark iproute2:ip
    step "the real ovsdb-server on its dump" test_servers nightly::the_real_ovsdb
    step "compiling a planted bug" quality/mutants/services/build --plain \
        quality/mutants/services/hashicorp-service/apply-reads-the-clock.patch "$CARGO_TARGET_DIR/planted-binary"
    step "the planted bug is found" expect 1 'violates StateMachineSafety' \
        "$wavetank" explore "$CARGO_TARGET_DIR/planted-binary/service.ron" --seeds 10 --shrink 0
}

part_runtimes() {
    need python3:/usr/bin/python3 nodejs:/usr/bin/node
    need openjdk-17-jdk-headless:/usr/lib/jvm/java-17-openjdk-amd64/bin/javac
    apt-cache show erlang-base &> /dev/null || step "updating the package lists" apt-get update -qq
    step "the command" build_command
    step "a server on each runtime" quality/binaries/runtimes/test "$CARGO_TARGET_DIR/debug/wavetank"
    if has_micromamba; then
        need_from_conda newest-python 'python>=3.15'
        step "the module for clients on the newest Python" "$tools/newest-python/bin/python" quality/binaries/test_client.py
    else
        not_tested "the module for clients on the newest Python. It needs micromamba"
    fi
}

part_other_go() {
    (test_go 1.25)
    # conda-forge does not have it yet.
    [[ -n ${GO:-} ]] || need_from_suite go-1.27 trixie-backports golang-1.27-{go,src}
    GO=${GO:-$tools/go-1.27/usr/lib/go-1.27/bin/go} test_go 1.27
}
