# shellcheck shell=bash
# Chooses the parts for `.ci/run --changed`.

# Prints the parts that a change of this path needs, in addition to those that always run. The first match counts.
# A path without a rule gets all per-commit parts.
parts_for_path() {
    case $1 in
        docs/any-language.md | examples/python-raft/*.py) echo python-guide more-tests ;;
        docs/tutorial.md) echo tutorial ;;
        .ci/test_guide) echo python-guide ;;
        .ci/test_go) echo go ;;
        .ci/test_hooks) echo hooks:small ;;
        quality/found/hashicorp-raft/*.ron) echo gates:small ;;
        quality/found/etcd-server/*.ron | quality/found/nats/*.ron | quality/found/raftexample/*.ron) echo services:small ;;
        # Their links are checked, and the code of some is compiled.
        *.md) echo more-tests ;;
        adapters/go/internal/hooks/* | adapters/go/facts/* | adapters/go/cmd/*/facts.go) echo go hooks:small ;;
        quality/services/on-etcd/*) echo go hooks:small ;;
        # The example for etcd's library imports these.
        adapters/go/lines/* | adapters/go/internal/pipe/*) echo go smoke ;;
        adapters/go/* | examples/hashicorp-*/* | quality/services/* | quality/mutants/go/*) echo go ;;
        adapters/loader/* | quality/binaries/* | wavetank/embedded/service/*) echo more-tests binaries ;;
        adapters/service/* | adapters/linux/* | quality/linux/*) echo more-tests go binaries ;;
        wavetank/tests/servers/*) echo go binaries ;;
        adapters/cores/*) echo more-tests tokio go binaries ;;
        adapters/tokio/* | quality/tonic/*) echo more-tests tokio ;;
        quality/compat/*) echo more-tests old-files ;;
        quality/doctests/* | quality/mutants/*) echo more-tests ;;
        adapters/openraft-tokio/*) echo openraft ;;
        adapters/raft-rs/* | server/* | power-loss/*) echo workspace ;;
        adapters/pipe/* | examples/js-raft/* | examples/etcd-raft/* | quality/rafts/*.js) echo more-tests smoke ;;
        quality/rafts/*) echo gates:small ;;
        examples/*.rs | examples/*.toml) echo examples ;;
        examples/ovsdb/* | examples/restate/* | examples/dqlite/*) echo binary-examples:small ;;
        examples/etcd-server/* | examples/nats/* | examples/raftexample/*) echo services:small ;;
        wavetank/src/files/page* | wavetank/tests/command/pages*) echo more-tests smoke ;;
        wavetank/tests/command/* | wavetank/tests/programs/* | wavetank/tests/services/*) echo more-tests ;;
        quality/simulation/main.rs | quality/simulation/Cargo.toml) echo start ;;
        wavetank/costs/*) echo more-tests ;;
        wavetank/src/*) echo more-tests python-guide ;;
        # The mutants of the Raft must still apply.
        raft-core/* | adapters/raft-core/*) echo more-tests ;;
        sim/* | fs/* | quality/planted/* | wavetank/built-in/* | wavetank/examples/*) echo more-tests ;;
        linearizability/*) echo more-tests known-histories ;;
        *) parts_for commit ;;
    esac
}

# Prints the lints that a change of this path needs, in addition to those of Rust.
lints_for_path() {
    case $1 in
        *.md | *.rs | *.ron | *.go | *.txt | *.snap) ;;
        *) echo script-lints ;;
    esac
}

# Prints the parts for all that differs from the revision $1, whether or not it is committed.
parts_for_changes() {
    local paths path
    paths=$(git diff --name-only --no-renames "$1" -- && git ls-files --others --exclude-standard)
    # Their failures are the most likely, and the quickest to see.
    printf '%s\n' lints tests
    while read -r path; do
        [[ -n $path ]] || continue
        parts_for_path "$path"
        lints_for_path "$path"
    done <<< "$paths" | xargs -r -n 1 | grep -vx -e lints -e tests | sort -u || true
}
