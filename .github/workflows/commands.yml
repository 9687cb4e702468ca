# Builds the commands for a tag, so that people can use them without Rust.
name: Commands
on: { push: { tags: ["v*"] } }
permissions: { contents: write }
jobs:
  build:
    strategy:
      # A failure on one system leaves the commands of the others.
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, system: linux-x86_64 }
          - { runner: ubuntu-24.04-arm, system: linux-aarch64 }
          - { runner: macos-latest, system: macos-aarch64 }
    runs-on: ${{ matrix.runner }}
    env:
      ARCHIVE: wavetank-${{ github.ref_name }}-${{ matrix.system }}.tar.gz
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
      - run: cargo build --release --locked --package wavetank --package wavetank-kv
      - run: tar -czf "$ARCHIVE" LICENSE -C target/release wavetank wavetank-kv
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md" || gh release view "$GITHUB_REF_NAME"
      - run: gh release upload "$GITHUB_REF_NAME" "$ARCHIVE" --clobber
