# actionlint checks this workflow, but it has not run on GitHub or any other host yet.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # New advisories appear without a commit of ours.
  schedule:
    - cron: "17 4 * * 1"
  workflow_call:

permissions:
  contents: read

jobs:
  tests:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 100
    # The tests install Debian's packages and mount file systems. They need the host's /dev to see new loop devices,
    # and its /var/tmp, because Lode uses no direct I/O on overlayfs.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --shm-size 1g --volume /dev:/dev --volume /var/tmp:/var/tmp
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run
        timeout-minutes: 90
      - if: failure()
        run: tar -czf logs.tar.gz --ignore-failed-read target/tests-run
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: logs.tar.gz

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: tests/run advisories
