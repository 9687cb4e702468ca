# Runs the exam for every pull request. Every night, it also explores new seeds on eight machines, and
# merges the results. Only failures that are not in known.ron fail a job: see known-failures.md.
# Copy this file to .github/workflows/. The page of a run shows a summary. The artifacts `exam` and `night`
# hold report.html and the scenarios: unpack one in your checkout to run the report's commands.
on:
  pull_request:
  schedule: [{ cron: "17 2 * * *" }]
  workflow_dispatch:
env:
  # The command for your Raft in Rust: see "Use the command on your Raft" in your-raft.md.
  # For another language, write `wavetank`. Add steps to all jobs that install it and build your
  # program, and add `./my-raft` after `exam` and `explore`.
  # For a service, do the same, and replace `exam ./my-raft` with `explore ./my-service --until 3m`.
  # For Go, install an exact version, such as `go-version: "1.26.8"`: the run of a seed depends on it.
  COMMAND: cargo run --release --example cluster --
jobs:
  exam:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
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
  explore:
    if: github.event_name != 'pull_request'
    strategy: { fail-fast: false, matrix: { shard: [1, 2, 3, 4, 5, 6, 7, 8] } }
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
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
