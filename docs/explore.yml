# Runs the exam for every pull request. Every night, it also explores new seeds on eight machines, and
# merges the results. A job fails on a failure that is not in known.ron (see known-failures.md), and
# on an inconclusive result, such as that of an interrupted shard.
# Copy this file to .github/workflows/. The page of a run shows a summary. The artifacts `exam` and `night`
# hold report.html and the scenarios: unpack one in your checkout to run the report's commands.
on:
  pull_request:
  schedule: [{ cron: "17 2 * * *" }]
  workflow_dispatch:
env:
  # The command for your Raft in Rust: see "Use the command on your Raft" in your-raft.md.
  # For another language, write `./wavetank`. In the job `build`, install it there, build your program,
  # and pack both. Add `./my-raft` after `exam` and `explore`.
  # For a service, do the same, and replace `exam ./my-raft` with `explore ./my-service --until 3m`.
  # For Go, install an exact version, such as `go-version: "1.26.8"`: the run of a seed depends on it.
  COMMAND: target/release/examples/cluster
  # An optimised build keeps your Raft's assertions and overflow checks, and wavetank can catch its panics.
  CARGO_PROFILE_RELEASE_DEBUG_ASSERTIONS: "true"
  CARGO_PROFILE_RELEASE_OVERFLOW_CHECKS: "true"
  CARGO_PROFILE_RELEASE_PANIC: unwind
jobs:
  # All jobs share one build. Two builds of the same source may differ, which makes `merge` inconclusive.
  build:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - run: cargo build --release --example cluster
      # An artifact keeps no permissions, but an archive does.
      - run: tar -cf build.tar "$COMMAND"
      - uses: actions/upload-artifact@v6
        with: { name: build, path: build.tar }
  exam:
    needs: build
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with: { name: build }
      - run: tar -xf build.tar
      - run: $COMMAND exam --known known.ron --html report.html --markdown summary.md
      - if: always() && hashFiles('summary.md') != ''
        run: cat summary.md >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: exam
          path: |
            report.html
            found
            target/wavetank
  # Shows what a pull request changes in the behaviour of your Raft (see diff.md). Remove it for a service.
  diff:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    # A change is no bug, so this job must not fail the workflow.
    continue-on-error: true
    steps:
      - uses: actions/checkout@v6
      # In Rust, your test `behaviour` has the old version as the dependency `old-raft`. This moves it to the
      # latest commit of its branch. Replace `my-raft` by the name of your package.
      - run: |
          old=$(cargo metadata --format-version 1 | jq -er '.packages[] | select(.name == "my-raft" and .source) | .id')
          cargo update "$old"
      # For another language, replace that step and the next one. Install wavetank, check out the base branch with
      # `git fetch origin "$GITHUB_BASE_REF" && git worktree add ../base FETCH_HEAD`, build both programs, and run
      # ./wavetank diff --implementation ../base/my-raft --with ./my-raft --markdown summary.md
      - run: WAVETANK="diff --markdown $PWD/summary.md" cargo test --release behaviour -- --ignored
      - if: always() && hashFiles('summary.md') != ''
        run: cat summary.md >> "$GITHUB_STEP_SUMMARY"
  explore:
    needs: build
    if: github.event_name != 'pull_request'
    strategy: { fail-fast: false, matrix: { shard: [1, 2, 3, 4, 5, 6, 7, 8] } }
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with: { name: build }
      - run: tar -xf build.tar
      # Each run of the workflow has a new number, and so new seeds.
      - run: >-
          $COMMAND explore --known known.ron --until 10m --first-seed ${{ github.run_number }}000000000
          --shard ${{ matrix.shard }}/8 --output shard-${{ matrix.shard }}
      - uses: actions/upload-artifact@v6
        if: always()
        with: { name: "shard-${{ matrix.shard }}", path: "shard-${{ matrix.shard }}" }
  merge:
    needs: explore
    if: always() && github.event_name != 'pull_request'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with: { name: build }
      - run: tar -xf build.tar
      - uses: actions/download-artifact@v7
        with: { path: shards, pattern: "shard-*" }
      - run: $COMMAND merge shards/* --known known.ron --html report.html --markdown summary.md
      - if: always() && hashFiles('summary.md') != ''
        run: cat summary.md >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: night
          path: |
            report.html
            shards/*/*.ron
            shards/*/*.original
            found
            target/wavetank
