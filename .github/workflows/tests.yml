# The first three tiers of tests/README.md, each in a bare Debian 12.
name: tests

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  quick:
    runs-on: ubuntu-24.04
    container: debian:12
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - run: examples/quickstart.sh packages && apt-get install -y libcmocka-dev
      - run: echo "$PWD/build/toolchain/bin" >>"$GITHUB_PATH"
      - run: cmake --preset quick && cmake --build --preset quick
      - run: ctest --preset quick

  mounts:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command: [tests/run.sh, .ci/run]
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # The tests mount, make networks and loop devices, and run programs from /dev/shm.
      options: --privileged --init --volume /dev:/dev
    timeout-minutes: 120
    steps:
      # The earlier releases are built from the history, which the checkout has only with git.
      - run: apt-get update && apt-get install -y git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ matrix.command }}
