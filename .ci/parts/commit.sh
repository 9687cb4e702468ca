# shellcheck shell=bash
# The parts of .ci/run for each commit.

part_lints() {
    need shellcheck nodejs:node npm gcc
    step "formatting" cargo fmt --all --check
    step "formatting of the examples" cargo fmt --all --check --manifest-path examples/Cargo.toml
    step "formatting of the openraft adapter" cargo fmt --all --check --manifest-path adapters/openraft-tokio/Cargo.toml
    step "Rust, with the benchmarks" env RUSTFLAGS="$tokio_flags" \
        cargo clippy --workspace --all-targets --features "$features" --locked -- -D warnings
    step "Rust, as a user's test compiles it" \
        cargo clippy --package wavetank --lib --no-default-features --locked -- -D warnings
    step "the core without std" .ci/build_without_std

    local scripts
    mapfile -t scripts < <(grep -rl '^#!/usr/bin/env bash' .ci benches docs quality/compat quality/mutants)
    step "scripts" shellcheck --external-sources --check-sourced "${scripts[@]}"
    step "the CI script" .ci/test_run
    if has_micromamba; then
        need_from_conda actionlint actionlint
        step "workflows" "$tools/actionlint/bin/actionlint" .github/workflows/*.yml docs/explore.yml
    else
        not_tested "the workflows. This needs micromamba"
    fi

    need_from_pip mypy==2.5.0 PySyncObj==0.3.17 ruff==0.17.8
    local python=(docs/found/pysyncobj docs/found/raftexample/bugs.py quality/rafts quality/mutants/automatic.py)
    python+=(examples/hashicorp-raft/benchmark)
    step "Python" python3 -m ruff check --no-cache "${python[@]}"
    step "types of Python" python3 -m mypy --cache-dir "$CARGO_TARGET_DIR/mypy" --ignore-missing-imports \
        --disallow-untyped-defs "${python[@]}"

    local modules=$CARGO_TARGET_DIR/js/node_modules
    step "installing ESLint and TypeScript" npm install --silent --no-save --prefix "${modules%/*}" \
        eslint@9.39.5 @eslint/js@9.39.5 globals@17.15.1 typescript@5.9.3 @types/node@18.19.130
    step "JavaScript" env NODE_PATH="$modules" "$modules/.bin/eslint" --config .ci/eslint.config.js \
        .ci/eslint.config.js examples/js-raft quality/rafts/joint-raft.js
    step "types of JavaScript" "$modules/.bin/tsc" --noEmit --allowJs --checkJs --strict --skipLibCheck \
        --target es2023 --module node16 --typeRoots "$modules/@types" --types node \
        examples/js-raft/raft.js quality/rafts/joint-raft.js
}

part_tests() {
    step "cargo test" cargo test --locked --no-fail-fast
    [[ -n ${ETCD_RAFT_DIR:-} ]] || not_tested "etcd's test files. This needs ETCD_RAFT_DIR"
}

# `cargo test` runs these too if it has their data. They are a part of their own so that `tests` is
# complete without that data.
part_known_histories() {
    if [[ -z ${LINEARIZABILITY_DIR:-} ]]; then
        not_tested "histories with known verdicts. This needs LINEARIZABILITY_DIR"
        return
    fi
    step "histories with known verdicts" cargo test --locked --test known_histories
}

# Prints `--test=NAME` for each test program of these packages.
test_programs_of() {
    cargo metadata --format-version 1 --no-deps --locked | python3 -c '
import json, sys
for package in json.load(sys.stdin)["packages"]:
    for target in package["targets"]:
        if package["name"] in sys.argv and target["kind"] == ["test"]:
            print("--test=" + target["name"])
' "$@"
}

part_units() {
    # With the first two packages, the features are those of `cargo test`, whose build is used again.
    local small=(--package={wavetank,unit-tests,wavetank-sim,linearizability,wavetank-store,wavetank-pipe})
    small+=(--package={wavetank-fs,raft-wire,wavetank-raft-core,wavetank-service})
    local large=(--package={wavetank-engine,wavetank-process,wavetank-raft,raft-wal}) programs
    need python3
    # Those of linearizability run in `cargo test`.
    programs=$(test_programs_of wavetank-{sim,store,pipe,fs,raft-core} raft-wire)
    mapfile -t programs <<< "$programs"
    # `upgrade` contains the third example, with its tests.
    step "unit tests" cargo test --locked --no-fail-fast "${small[@]}" --lib "${programs[@]}" \
        --test engine_lib --example own_check --example upgrade -- --include-ignored
    step "doctests" cargo test --locked --no-fail-fast "${small[@]}" "${large[@]}" --doc
}

part_ignored() {
    need python3 nodejs:node chromium elvish fish zsh golang-go:go "$etcd_in_go"
    # The part `libraries` runs the first ones. The others are ignored only if their data is missing.
    step "what cargo test ignores" cargo test --locked --no-fail-fast --tests -- --ignored \
        --skip libraries:: --skip without_their_data --skip its_known_verdict --skip histories_of_knossos
}

# Tests the module for Go with this version of it.
test_go() {
    if ! has_micromamba && [[ -z ${GO:-} ]]; then
        not_tested "Rafts in Go. This needs micromamba, or the path of Go $1 in GO"
        return
    fi
    need python3 "$etcd_in_go" "$hashicorp_in_go" "$bbolt_in_go"
    [[ -n ${GO:-} ]] || need_from_conda "go-$1" "go-nocgo=$1"
    step "the command" build_command
    step "Go $1" env GO="${GO:-$tools/go-$1/bin/go}" .ci/test_go "$CARGO_TARGET_DIR/debug/wavetank"
}

part_go() {
    test_go 1.26
}

part_tokio() {
    need python3 nodejs:node gcc
    # The code in the pages needs the flags too. The last three packages only share this build.
    local packages=(--package={wavetank-tokio,on-tonic,doctests,compat,mutants,mistakes})
    local ignored=(--include-ignored)
    if ! has_fuse; then
        ignored+=(--skip a_mounted_disk)
        not_tested "what real disks keep. This needs FUSE"
    fi
    step "tokio, tonic, the code in the pages, old files, and that each mutant fits" \
        env RUSTFLAGS="$tokio_flags" cargo test --locked --no-fail-fast "${packages[@]}" -- "${ignored[@]}"
}

# Tests these examples with their bugs, and without.
test_examples_twice() {
    local ignored=()
    if has_fuse; then
        ignored=(--include-ignored)
    else
        not_tested "the examples on real files. This needs FUSE"
    fi
    step "with their bugs" test_examples "$@" --no-fail-fast --tests -- "${ignored[@]}"
    step "without" test_examples "$@" --no-fail-fast --tests --features fixed -- "${ignored[@]}"
}

# Those of the guides for Rust. The parts `go` and `ignored` run those of the two other guides.
examples_of_guides=(tiny-raft async-raft-adapter)

part_examples() {
    test_examples_twice "${examples_of_guides[@]/#/--package=}"
}

part_wheel() {
    if ! has_micromamba && [[ -z ${GO:-} ]]; then
        not_tested "the wheel. This needs micromamba, or the path of a Go in GO"
        return
    fi
    need python3 nodejs:node
    python3 -c 'import ensurepip, pip' 2> /dev/null || need python3-pip:pip3 python3-venv:/usr/share/doc/python3-venv
    [[ -n ${GO:-} ]] || need_from_conda go-1.26 go-nocgo=1.26
    local wheels=$CARGO_TARGET_DIR/quick-wheel
    rm -rf "$wheels"
    # With this profile, it is the build of `cargo test`.
    step "building it" env MATURIN_PEP517_ARGS="--profile dev" python3 -m pip wheel --quiet --wheel-dir "$wheels" .
    step "without Rust and a clone" env GO="${GO:-$tools/go-1.26/bin/go}" .ci/test_wheel "$wheels"/*.whl
}
