# Builds the commands for a tag, so that people can use them without Rust. The archives go to the
# release of this repository, and the wheels to PyPI, which must know this workflow as a trusted
# publisher, with the environment `pypi`. Nothing is published unless CI and all builds pass. A manual
# run publishes nothing.
name: Commands
on:
  push: { tags: ["v*"] }
  workflow_dispatch:
permissions: { contents: read }
jobs:
  ci:
    if: github.event_name == 'push'
    uses: ./.github/workflows/ci.yml
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15-intel, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - name: The tag is the version in Cargo.toml
        if: github.event_name == 'push'
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: The Rust that CI has tested
        run: rustup default 1.95
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.8", cache: false }
      - uses: actions/setup-node@v6
        with: { node-version: lts/* }
      - run: .ci/set_address "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - run: .ci/build_release wavetank target/files
      - run: .ci/test_wheel target/files/*.whl
      - run: .ci/build_release wavetank-kv target/files
      - uses: actions/upload-artifact@v6
        with: { name: "${{ matrix.runner }}", path: target/files, if-no-files-found: error }
  archives:
    if: github.event_name == 'push'
    needs: [ci, build]
    runs-on: ubuntu-latest
    permissions: { contents: write }
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v7
        with: { path: files, merge-multiple: true }
      - run: gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md"
      - run: gh release upload "$GITHUB_REF_NAME" files/* --clobber
  wheels:
    if: github.event_name == 'push'
    # This comes last, because a wheel cannot be replaced.
    needs: archives
    runs-on: ubuntu-latest
    environment: pypi
    permissions: { id-token: write }
    steps:
      - uses: actions/download-artifact@v7
        with: { path: files, merge-multiple: true }
      - run: rm files/*.tar.gz
      - uses: pypa/gh-action-pypi-publish@release/v1
        with: { packages-dir: files, skip-existing: true }
