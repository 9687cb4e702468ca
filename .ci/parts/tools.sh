# shellcheck shell=bash
# What the parts of .ci/run share: their builds, and how they install programs.

# An optional sibling of the clone has the test data that is not in the repository. See CONTRIBUTING.md.
shared="$(cd .. && pwd)/shared"
if [[ -d $shared/linearizability || -d $shared/etcd-raft || -d $shared/compat ]]; then
    export LINEARIZABILITY_DIR="${LINEARIZABILITY_DIR:-$shared/linearizability}"
    export ETCD_RAFT_DIR="${ETCD_RAFT_DIR:-$shared/etcd-raft:$shared/inputs/etcd-raft}"
    export COMPAT_DIR="${COMPAT_DIR:-$shared/compat}"
    export WAVETANK_REQUIRE_DATA=1
fi
# One folder for everything that is built, also in other workspaces.
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
export CARGO_TARGET_DIR CARGO_PROFILE_DEV_DEBUG=false PYTHONPATH="$CARGO_TARGET_DIR/python"
tools=$CARGO_TARGET_DIR/tools
# A CI machine builds each package once, which is faster as one unit. A local run shares the developer's build.
[[ -z ${CI:-} ]] || export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_CODEGEN_UNITS=1

step() {
    printf '\n== %s: %s (%s s)\n' "$part" "$1" "$SECONDS"
    "${@:2}"
}

# Says here, and again at the end, what was left out and why.
# shellcheck disable=SC2154 # .ci/run sets the file.
not_tested() {
    echo "           not tested: $1" | tee -a "$not_tested_file"
}

# Says here, and again at the end, what deserves a look but fails nothing.
# shellcheck disable=SC2154 # .ci/run sets the file.
report() {
    echo "           found: $1" | tee -a "$report_file"
    [[ -z ${GITHUB_ACTIONS:-} ]] || echo "::warning::$1"
}

# The first argument, or with SMALL=1 the second one.
amount() {
    if [[ -z ${SMALL:-} ]]; then echo "$1"; else echo "$2"; fi
}

# Fails unless a command ends with this exit code.
exits_with() {
    local code=0
    "${@:2}" || code=$?
    ((code == $1)) || { echo "error: exit code $code, and not $1: ${*:2}" >&2; return 1; }
}

# Runs the tests whose names contain one of the words in the first argument, by a command that ends
# after `--`. Cargo alone would pass if a word matched nothing.
tests_named() {
    local words word listed
    read -r -a words <<< "$1"
    listed=$("${@:2}" --list "${words[@]}")
    for word in "${words[@]}"; do
        grep -q "$word.*: test$" <<< "$listed" || { echo "error: no test has $word in its name" >&2; return 1; }
    done
    "${@:2}" "${words[@]}"
}

# ---- Builds
#
# Cargo compiles the simulator again for other features or flags. So there are four builds: that of the README's
# commands, `cargo_shared`, `cargo_wide` and `--release`.

features=wavetank/raft-rs,wavetank/proptest,wavetank-kv/mistakes
# Plain `cargo test` has tested the first two. The others are slow to compile, and are tested at a push.
not_shared=(simulation wavetank-raft wavetank-kv wavetank-driver wavetank-benches wavetank-raft-rs)

# A subcommand of Cargo for the packages that are tested at each commit.
cargo_shared() {
    cargo "$1" --locked --workspace "${not_shared[@]/#/--exclude=}" "${@:2}"
}

# A subcommand of Cargo for all packages, with all features.
cargo_wide() {
    cargo "$1" --locked --workspace --features "$features" "${@:2}"
}

# Builds target/debug/wavetank. Because a test is named, it has the features of the tests, and shares their build.
build_command() {
    cargo_shared build --bin wavetank --test tidy
}

# Prints the file of the engine's library in the build with these arguments of Cargo.
engine_of() {
    cargo "$@" --locked --message-format json-render-diagnostics | python3 -c '
import json, sys
built = [line for line in map(json.loads, sys.stdin) if line["reason"] == "compiler-artifact"]
[library] = [it for it in built if it["target"]["name"] == "wavetank_engine"]
print(library["filenames"][0])
'
}

# Tests the examples. In their folder, Cargo finds the flags for tokio.
test_examples() {
    (cd examples && PROPTEST_RNG_SEED=1 cargo test --locked "$@")
}

# Tests these examples with their bugs, and without. The random runs of a third-party Raft are no gate.
test_examples_twice() {
    local selection=(--skip random_runs_of_noraft)
    if has_fuse; then
        selection+=(--include-ignored)
    else
        not_tested "the examples on real files. This needs FUSE"
    fi
    step "with their bugs" test_examples "$@" --no-fail-fast --tests -- "${selection[@]}"
    step "without" test_examples "$@" --no-fail-fast --tests --features fixed -- "${selection[@]}"
}

# ---- Programs

# Installs the packages of Debian that are missing. An argument is PACKAGE, if that brings a
# command of its name, or PACKAGE:COMMAND, or PACKAGE:/A/FILE.
need() {
    local wanted sign missing=() as_root=()
    for wanted in "$@"; do
        sign=${wanted#*:}
        [[ $sign == /* && -e $sign ]] || command -v "$sign" > /dev/null || missing+=("${wanted%%:*}")
    done
    ((0 < ${#missing[@]})) || return 0
    command -v apt-get > /dev/null ||
        { echo "error: install what Debian calls ${missing[*]}" >&2; return 1; }
    ((EUID == 0)) || as_root=(sudo)
    step "installing ${missing[*]}" "${as_root[@]}" apt-get update -qq
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -qq --no-install-recommends "${missing[@]}" > /dev/null
}

need_from_pip() {
    python3 -m pip --version &> /dev/null || need python3 python3-pip:pip3
    step "installing $*" python3 -m pip install --quiet --no-compile --upgrade --target "$PYTHONPATH" "$@"
}

# For a part that starts Python and Node thousands of times, and uses neither pip nor npm.
start_interpreters_quickly() {
    # The system's Python starts several times as fast as one behind a version manager such as pyenv.
    if [[ -x /usr/bin/python3 ]]; then
        mkdir -p "$tools/system-python"
        ln -sf /usr/bin/python3 "$tools/system-python/python3"
        export PATH=$tools/system-python:$PATH
    fi
    # With this variable, Node parses certificates at every start.
    unset NODE_EXTRA_CA_CERTS
}

has_micromamba() {
    command -v micromamba > /dev/null
}

# Installs a package of conda-forge in this folder of $tools.
need_from_conda() {
    [[ -d $tools/$1/bin ]] ||
        step "installing $2" micromamba create --quiet --yes --prefix "$tools/$1" --channel conda-forge "${@:2}"
}

# Unpacks packages of another suite of Debian in this folder of $tools. The system's own packages, and
# its lists of them, stay as they are.
need_from_suite() {
    local folder=$tools/$1 suite=$2 mirror package
    [[ ! -d $folder/usr ]] || return 0
    # shellcheck disable=SC2016 # apt fills this in.
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep '/debian/$' | sed -n 1p)
    mkdir -p "$folder"/{lists/partial,empty}
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" > "$folder/sources.list"
    local apt=(apt-get -qq -o Dir::Etc::sourcelist="$folder/sources.list" -o Dir::Etc::sourceparts="$folder/empty")
    apt+=(-o Dir::State::lists="$folder/lists" -o Dir::Cache="$folder/empty" -o APT::Sandbox::User="$(id -un)")
    step "installing ${*:3}" "${apt[@]}" update
    (cd "$folder" && "${apt[@]}" download "${@:3}")
    for package in "$folder"/*.deb; do
        dpkg-deb --extract "$package" "$folder"
    done
}

# The oldest version that builds etcd 3.7.
usual_go=1.26

# Makes $GO, and `go` on the PATH, this version of Go or else the usual one. The user's own $GO wins.
need_go() {
    local version=${1:-$usual_go}
    export GOTOOLCHAIN=local CGO_ENABLED=0
    if [[ -z ${GO:-} && $(go env GOVERSION 2> /dev/null) != "go$version".* ]]; then
        has_micromamba || { echo "error: install Go $version or micromamba, or set GO to a Go's path" >&2; return 1; }
        need_from_conda "go-$version" "go-nocgo=$version"
        GO=$tools/go-$version/bin/go
    fi
    GO=$(command -v "${GO:-go}") || { echo "error: GO is not the path of an executable" >&2; return 1; }
    export GO PATH=${GO%/*}:$PATH
}

# etcd 3.4.23, for the bugs that were found or planted in that version.
etcd_in_go=golang-etcd-server-dev:/usr/share/gocode/src/go.etcd.io/etcd/raft

# Whether file systems in user space can be mounted. In a container the device may be there, and
# mounting still be forbidden.
has_fuse() {
    [[ -w /dev/fuse ]] || return 1
    ((EUID == 0)) || { command -v fusermount3 > /dev/null; return; }
    local folder code=0
    folder=$(mktemp -d)
    mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 probe "$folder" 3<> /dev/fuse &&
        umount "$folder" || code=1
    rmdir "$folder"
    return "$code"
}
