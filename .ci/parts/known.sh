# shellcheck shell=bash
# The project's own files of known failures: how their implementations are built, tested and accepted again.
#
# Questions and saved scenarios are the gate. A random search of third-party code only reports, since any change of
# seeds may let it find another of that code's bugs.

# shellcheck source=.ci/parts/expect.sh
source .ci/parts/expect.sh

# KIND: `raft` takes the exam through the command, and `test` through `cargo test`. A `service` is written in Go, and
# a `binary` has a service.ron. Those two have no exam.
known_table() {
    cat << 'END'
raft     raft-rs            adapters/raft-rs/known.ron
raft     raftlog            quality/rafts/known/raftlog.ron
raft     simple-raft        quality/rafts/known/simple-raft.ron
raft     raft-consensus     quality/rafts/known/raft-consensus.ron
raft     c-raft             quality/rafts/known/c-raft.ron
raft     pysyncobj          quality/rafts/known/pysyncobj.ron
raft     etcd-raft          examples/etcd-raft/known.ron
raft     hashicorp-raft     examples/hashicorp-raft/known.ron
test     noraft             examples/noraft-adapter/known.ron
test     async-raft         examples/async-raft-adapter/known.ron
test     openraft           adapters/openraft-tokio/tests/known.ron
service  hashicorp-service  examples/hashicorp-service/known.ron
service  raftexample        examples/raftexample/known.ron
service  etcd-server        examples/etcd-server/known.ron
service  nats               examples/nats/known.ron
service  etcd-3.4           quality/mutants/services/etcd-server/known.ron
binary   ovsdb              examples/ovsdb/known.ron
binary   restate            examples/restate/known.ron
binary   dqlite             examples/dqlite/known.ron
binary   hashicorp-binary   examples/hashicorp-service/known.ron
END
}

known_names=()
declare -A known_kind known_file
while read -r kind name file; do
    known_names+=("$name")
    known_kind[$name]=$kind
    known_file[$name]=$file
done < <(known_table)
unset kind name file

# Prints the names of this kind.
known_of_kind() {
    known_table | awk -v kind="$1" '$1 == kind { print $2 }'
}

build_hashicorp_binary() {
    "$GO" -C examples/hashicorp-service build -trimpath -o target/server .
}

# Builds the command and the implementation $1. Sets `implementation` to what the command calls it.
prepare() {
    local built=$CARGO_TARGET_DIR/debug
    if [[ $1 == raft-rs ]]; then
        # Because a test is named, this is the build of the part `workspace`.
        step "the command" cargo_wide build --bin wavetank --test messages
    else
        step "the command" build_command
    fi
    case $1 in
        raft-rs) implementation=$1 ;;
        raftlog | simple-raft | raft-consensus)
            implementation=$built/$1
            step "compiling $1" cargo build --locked --manifest-path quality/rafts/Cargo.toml --bin "$1"
            ;;
        c-raft)
            need gcc libraft-dev:/usr/include/raft.h libjansson-dev:/usr/include/jansson.h
            implementation=$built/c-raft
            step "compiling $1" gcc -std=gnu11 -O2 quality/rafts/c-raft.c -lraft -ljansson -o "$implementation"
            ;;
        pysyncobj)
            need python3
            need_from_pip PySyncObj==0.3.17
            implementation="python3 quality/rafts/pysyncobj_raft.py"
            ;;
        etcd-raft)
            need_go "$usual_go"
            implementation=$built/etcd-raft
            step "compiling $1" "$GO" -C examples/etcd-raft build -o "$implementation"
            ;;
        hashicorp-raft | hashicorp-service | raftexample | etcd-server | nats)
            [[ $1 != raftexample ]] || need patch "$etcd_in_go"
            need_go "$usual_go"
            implementation=./examples/$1/$1
            step "compiling $1" "examples/$1/build"
            ;;
        etcd-3.4)
            need patch "$etcd_in_go"
            need_go "$usual_go"
            implementation=$CARGO_TARGET_DIR/planted-service
            step "compiling $1" quality/mutants/services/build etcd-server "$implementation"
            ;;
        ovsdb | restate | dqlite)
            need python3:/usr/bin/python3 gcc libc6-dev:/usr/lib/x86_64-linux-gnu/libc.a npm patch
            need ca-certificates:/etc/ssl/certs/ISRG_Root_X1.pem
            # A new container has no package lists, which the download needs.
            apt-cache show openvswitch-common &> /dev/null || step "updating the package lists" apt-get update -qq
            implementation=./examples/$1/service.ron
            step "installing $1" "examples/$1/install"
            ;;
        hashicorp-binary)
            need python3:/usr/bin/python3
            need_go "$usual_go"
            implementation=./examples/hashicorp-service/service.ron
            step "compiling $1" build_hashicorp_binary
            ;;
        *) echo "error: add the build of $1 to .ci/parts/known.sh" >&2; return 1 ;;
    esac
}

# Each of the next three needs `prepare $1` first. They pass further arguments to the command.

ask_questions() {
    "$CARGO_TARGET_DIR/debug/wavetank" exam "$implementation" --known "${known_file[$1]}" --until 0 "${@:2}"
}

# The rates in the files are those of this search.
search_randomly() {
    local search=(explore --seeds "$(amount 200 10)")
    [[ ${known_kind[$1]} != raft ]] || search=(exam)
    "$CARGO_TARGET_DIR/debug/wavetank" "${search[@]}" "$implementation" --known "${known_file[$1]}" "${@:2}"
}

# Each of the scenarios after $1 must fail, in the way that the file lists for it. Unlike a rate, this shows that a
# known bug is still reached and noticed after seeds have changed.
shows_known_bugs() {
    local scenario play=("$CARGO_TARGET_DIR/debug/wavetank" run --implementation "$implementation")
    for scenario in "${@:2}"; do
        step "$scenario fails" expect 1 '"failed":1' "${play[@]}" "$scenario" --json
        step "its failure is known" "${play[@]}" "$scenario" --known "${known_file[$1]}"
    done
}

# A failure or an inconclusive result is only reported. A search that cannot run is still an error.
report_random_search() {
    local code=0
    step "random runs of $1" search_randomly "$1" || code=$?
    # A release requires current rates, so it needs the verdict.
    [[ -z ${WAVETANK_REQUIRE_RATES:-} ]] || return "$code"
    case $code in
        1) report "random runs of $1 have a failure that ${known_file[$1]} does not excuse" ;;
        3) report "random runs of $1 are inconclusive" ;;
        *) return "$code" ;;
    esac
}

# The same for the Cargo tests that have $1 in their names. The rest is a command that ends with `--`.
report_random_tests() {
    # A test that is missing, or that does not compile, must not merely be reported.
    step "compiling the random runs" grep ': test$' <<< "$("${@:2}" --list "$1")"
    step "random runs" tests_named "$1" "${@:2}" && return
    [[ -z ${WAVETANK_REQUIRE_RATES:-} ]] || return 1
    report "a test with $1 in its name has failed in the random runs of third-party code"
}

# Runs the test that takes the exam with the file of $1. With `--rates`, also those that only have random runs.
run_known_tests() {
    local tests cargo=(test_examples --workspace --test simulation)
    case $1 in
        noraft) tests="noraft_keeps_its_promises${2:+ random_runs_of_noraft_pass}" ;;
        async-raft) tests=the_exam_finds_only_known_bugs ;;
        openraft)
            tests="the_exam_passes${2:+ random_runs_of_openraft_pass_and_change_the_members}"
            # In its folder, Cargo finds the flags for tokio.
            cargo=(env --chdir adapters/openraft-tokio cargo test --locked --workspace --test library)
            ;;
        *) echo "error: add the tests of $1 to .ci/parts/known.sh" >&2; return 1 ;;
    esac
    tests_named "$tests" "${cargo[@]}" -- --exact --nocapture
}
