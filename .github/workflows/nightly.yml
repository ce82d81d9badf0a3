# Every night, this searches fresh seeds of the simulator, and keeps the failures as the artifact `failed-seeds`.
# It also checks the dependencies, because an advisory can appear without a push.
# The schedule has a file of its own, because GitHub switches off a whole file with a schedule after 60 days without activity.
name: nightly
on:
  workflow_dispatch:
  schedule:
    - cron: "17 2 * * *"
permissions:
  contents: read
jobs:
  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      # The step's own limit leaves time for the upload.
      - run: .ci/seeds
        timeout-minutes: 170
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-seeds
          path: target/failed-seeds
          if-no-files-found: ignore
          retention-days: 90
  deny:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          rust-version: "1.100"
          arguments: --workspace
