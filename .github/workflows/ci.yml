# The gate and the release stages, as on any machine, and a check of the dependencies' licences and advisories.
# If all Linux jobs pass for a tag `vVERSION`, the tarballs and wheels for x86-64 and 64-bit ARM are attached to that tag's release.
# The image is pinned because its successor confines Mosquitto's configuration files, which the tests write to temporary folders.
name: ci
on:
  push:
  pull_request:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal --component rustfmt,clippy && rustup default 1.100
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: .ci/run
  release:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        stage: [package, sim, planted, newcomer]
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade rehearsal builds the last release from the history.
          fetch-depth: 0
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - if: matrix.stage == 'sim'
        uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: .ci/release ${{ matrix.stage }}
      - if: matrix.stage == 'package'
        uses: actions/upload-artifact@v7
        with:
          name: packages-x86_64
          path: target/package/gridseal-*
          if-no-files-found: error
          retention-days: 7
  arm:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: .ci/package && .ci/installed
      - uses: actions/upload-artifact@v7
        with:
          name: packages-aarch64
          path: target/package/gridseal-*
          if-no-files-found: error
          retention-days: 7
  macos:
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: cargo install --locked --path .
      - name: Run the demonstration and verify its proof
        working-directory: ${{ runner.temp }}
        run: |
          gridseal up --once
          gridseal verify data/proof.json --genesis data/genesis.json
      - name: Run a scenario
        working-directory: ${{ runner.temp }}
        run: |
          gridseal-sim --example isolated-leader
          gridseal-sim scenario isolated-leader.toml
  deny:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          rust-version: "1.100"
          arguments: --workspace
  publish:
    if: github.event_name == 'push' && startsWith(github.ref, 'refs/tags/v')
    needs: [run, release, arm, deny]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
      TAG: ${{ github.ref_name }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
          merge-multiple: true
      - name: Check that the tag names the packages' version
        run: ls "gridseal-${TAG#v}"-*.tar.gz "gridseal-${TAG#v}"-*.whl
      - name: Attach the packages and their checksums
        run: |
          sha256sum gridseal-* >SHA256SUMS
          gh release view "$TAG" >/dev/null || gh release create "$TAG" --verify-tag --title "GridSeal ${TAG#v}" --notes "See CHANGELOG.md."
          gh release upload "$TAG" --clobber gridseal-* SHA256SUMS
