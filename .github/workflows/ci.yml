# Runs the jobs of .ci/run in parallel. The table in that script decides what each job tests at a push,
# and what it adds nightly.
name: CI
on:
  pull_request:
  push: { branches: [main] }
  schedule: [{ cron: "17 2 * * *" }]
  workflow_dispatch:
  # A release waits for this workflow.
  workflow_call:
permissions: { contents: read }
env:
  CARGO_TERM_COLOR: always
  WHEN: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'night' || 'push' }}
  # The version of etcd's library whose test files the core agrees with.
  ETCD_RAFT_COMMIT: cdfbeed3149e6dd1c7881853d8ed5993ffcd6be2
jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v6
      - id: list
        shell: bash
        run: |
          .ci/run --jobs "$WHEN" > names
          echo "names=$(jq --raw-input . names | jq --slurp --compact-output .)" >> "$GITHUB_OUTPUT"
  run:
    needs: list
    name: ${{ matrix.job }}
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.list.outputs.names) }}
    runs-on: ubuntu-latest
    # Twice the time of the slowest nightly job without a cache.
    timeout-minutes: 180
    # The parts install Debian's packages as root, and mount disks that lose power. The version of Rust
    # is fixed, so that a new lint fails no unrelated pull request. With `--init`, processes that have
    # ended do not stay as zombies.
    container: { image: "rust:1.95-bookworm", options: --privileged --init }
    steps:
      - uses: actions/checkout@v6
      - uses: actions/checkout@v6
        with: { repository: etcd-io/raft, ref: "${{ env.ETCD_RAFT_COMMIT }}", path: target/etcd-raft }
      # Dependencies and tools. What tests leave in `target` is not cached, so it cannot affect a later run.
      - uses: actions/cache@v5
        with:
          key: ${{ matrix.job }}-${{ env.WHEN }}-${{ hashFiles('**/Cargo.lock', '**/go.sum', '.ci/parts/*', '.github/workflows/ci.yml') }}
          path: |
            target/debug
            target/release
            target/tools
            /usr/local/cargo/registry
            ~/.cache/go-build
            ~/go/pkg/mod
      # The version that quality/services/hashes.txt has hashes for.
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.8", cache: false }
      # For other versions of Go, the oldest Rust and two linters.
      - uses: mamba-org/setup-micromamba@v3
        with: { init-shell: none }
      - run: rustup component add clippy rustfmt
      - run: git config --global --add safe.directory "$PWD"
      - run: ETCD_RAFT_DIR="$PWD/target/etcd-raft" .ci/run "$JOB"
        env:
          JOB: ${{ matrix.job }}
          # A job that had to skip a test must not be green.
          STRICT: "1"
  other-systems:
    strategy: { fail-fast: false, matrix: { system: [macos-latest, windows-latest] } }
    runs-on: ${{ matrix.system }}
    steps:
      # Snapshots of traces are compared with their line endings.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v6
      - run: cargo test --locked
      - if: runner.os == 'macOS'
        run: cargo check --locked --package wavetank --package wavetank-kv --package wavetank-tokio
