# Explores new seeds every night, on eight machines, and adds up the results.
# Copy this file to .github/workflows/. The artifacts hold the scenarios of the failures.
on:
  schedule: [{ cron: "17 2 * * *" }]
  workflow_dispatch:
env:
  # The command for your Raft in Rust: see "Use the command on your Raft" in your-raft.md.
  # In wavetank's own repository, leave out `--example cluster`.
  # For another language, write `wavetank`. Add steps to both jobs that install it and build your
  # program, and add `./my-raft` after `explore`.
  COMMAND: cargo run --release --example cluster --
jobs:
  explore:
    strategy: { fail-fast: false, matrix: { shard: [1, 2, 3, 4, 5, 6, 7, 8] } }
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      # Each run of the workflow has a new number, and so new seeds.
      - run: >-
          $COMMAND explore --until 10m --first-seed ${{ github.run_number }}000000000
          --shard ${{ matrix.shard }}/8 --output shard-${{ matrix.shard }}
      - uses: actions/upload-artifact@v6
        if: always()
        with: { name: "shard-${{ matrix.shard }}", path: "shard-${{ matrix.shard }}" }
  merge:
    needs: explore
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with: { path: shards }
      - run: $COMMAND merge shards/*
