# shellcheck shell=bash
# The job `static`: checks that run no simulation.

# `--all-targets` would miss the test binaries with `test = false`. `--benches` includes the unit tests.
all_targets=(--lib --bins --benches --examples --test '*')

part_lints() {
    # Cargo locks its folder, and other parts may be building.
    CARGO_TARGET_DIR=$CARGO_TARGET_DIR/lints
    mkdir -p "$CARGO_TARGET_DIR/tmp"
    step "formatting" cargo fmt --all --check
    # With `--all`, this would check the main workspace again.
    step "formatting of the examples" env --chdir examples cargo fmt --check
    step "formatting of the openraft adapter" cargo fmt --check --manifest-path adapters/openraft-tokio/Cargo.toml \
        --package={wavetank-openraft-tokio,openraft-inventory}
    # This also fails if a file that the targets include by its path has moved.
    step "formatting of the fuzz targets" cargo fmt --check --manifest-path quality/fuzz/Cargo.toml
    step "Rust, with the benchmarks" \
        cargo clippy --keep-going --workspace "${all_targets[@]}" \
        --features "$features" --locked -- -D warnings
    step "Rust, as a user's test compiles it" env RUSTFLAGS= \
        cargo clippy --package wavetank --lib --no-default-features --locked -- -D warnings
    step "the core without std" .ci/build_without_std

    # No package contains these servers.
    local server
    for server in quality/binaries/{store,raft}; do
        step "formatting of $server" rustfmt --check --edition 2024 "$server/main.rs"
        step "$server" env CLIPPY_CONF_DIR="$server" \
            clippy-driver --edition 2024 --emit metadata --out-dir "$CARGO_TARGET_DIR/tmp" -D warnings "$server/main.rs"
    done
}

part_script_lints() {
    need shellcheck nodejs:node npm gcc python3
    mkdir -p "$CARGO_TARGET_DIR/tmp"
    step "C" gcc -Wall -Wextra -Werror -pthread -o "$CARGO_TARGET_DIR/tmp/probe" quality/binaries/probe/*.c

    local scripts
    mapfile -t scripts < <(grep -rl '^#!/usr/bin/env bash' .ci benches quality/{compat,found,logs,mutants})
    scripts+=(examples/*/install examples/restate/reproduce quality/binaries/runtimes/{build,test} examples/templates/*.slurm)
    step "scripts" shellcheck --external-sources --check-sourced "${scripts[@]}"
    step "pins and docs.rs" .ci/list_packages
    step "the scripts that edit the repository for a release" .ci/test_release_edits
    if has_micromamba; then
        need_from_conda actionlint actionlint
        step "workflows" "$tools/actionlint/bin/actionlint" .github/workflows/*.yml docs/explore.yml
    else
        not_tested "the workflows. This needs micromamba"
    fi

    need_from_pip mypy==2.5.0 PySyncObj==0.3.17 ruff==0.17.8
    local python=(quality/found/pysyncobj quality/found/raftexample/bugs.py quality/rafts quality/mutants/{automatic,near_misses}.py)
    python+=(examples/hashicorp-raft/benchmark benches/services/{run,*.py} benches/{costs,interfaces,languages,processor_time.py,seed_cost.py,user_test})
    python+=(wavetank/embedded/service/wavetank_client.py quality/binaries/{test_client,runtimes/server}.py)
    python+=(.ci/list_packages .ci/test_guide wavetank/embedded/imports/sitecustomize.py)
    local client clients=({examples/*,quality/binaries/*,quality/mutants/services/*/plain}/client.py)
    clients+=(wavetank/embedded/service/client.py)
    step "Python" python3 -m ruff check --no-cache "${python[@]}" "${clients[@]}"
    local mypy=(python3 -m mypy --cache-dir "$CARGO_TARGET_DIR/mypy" --ignore-missing-imports --disallow-untyped-defs)
    step "types of Python" "${mypy[@]}" --scripts-are-modules "${python[@]}"
    # mypy cannot check two modules with the same name together.
    for client in "${clients[@]}"; do
        step "types of $client" "${mypy[@]}" "$client"
    done

    local modules=$CARGO_TARGET_DIR/js/node_modules
    step "installing ESLint and TypeScript" npm install --silent --no-save --prefix "${modules%/*}" \
        eslint@9.39.5 @eslint/js@9.39.5 globals@17.15.1 typescript@5.9.3 @types/node@18.19.130
    step "JavaScript" env NODE_PATH="$modules" "$modules/.bin/eslint" --config .ci/eslint.config.js \
        .ci/eslint.config.js examples/js-raft quality/rafts/*.js wavetank/embedded/imports
    # These files become one script, and use each other's names.
    step "JavaScript of the HTML trace" env NODE_PATH="$modules" bash -c 'cat wavetank/src/files/page/*.js | "$@"' - \
        "$modules/.bin/eslint" --config .ci/eslint.config.js --stdin --stdin-filename html-trace.js
    step "types of JavaScript" "$modules/.bin/tsc" --noEmit --allowJs --checkJs --strict --skipLibCheck \
        --target es2023 --module node16 --typeRoots "$modules/@types" --types node \
        examples/js-raft/raft.js quality/rafts/*.js wavetank/embedded/imports/preload.cjs
}

part_documentation() {
    step "rustdoc" env RUSTDOCFLAGS="-D warnings" cargo doc --keep-going --workspace --no-deps --locked
}

part_licences() {
    # Go leaves links out of a module, so this is a copy.
    step "the Go module" cmp LICENSE adapters/go/LICENSE
    if ! has_micromamba; then
        not_tested "the licences of dependencies. This needs micromamba"
        return
    fi
    need_from_conda cargo-deny cargo-deny=0.19
    local manifest
    for manifest in Cargo.toml adapters/openraft-tokio/Cargo.toml; do
        step "the dependencies in $manifest" "$tools/cargo-deny/bin/cargo-deny" --manifest-path "$manifest" \
            --locked --all-features check --config "$PWD/.ci/licences/deny.toml" licenses
    done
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
        cargo check --keep-going --workspace "${all_targets[@]}" --features "$features" --locked
}

part_windows() {
    if ! has_micromamba; then
        not_tested "the build for Windows. This needs micromamba"
        return
    fi
    local target=x86_64-pc-windows-msvc
    # The standard library only works with the compiler that has built it.
    need_from_conda rust-windows rust=1.95.0 "rust-std-$target=1.95.0"
    step "cargo check for $target" env PATH="$tools/rust-windows/bin:$PATH" \
        cargo check --keep-going --tests --target "$target" --locked
}
