# Every CI step, in parallel jobs, and the tests on other platforms and on the newest stable Rust.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    name: ${{ matrix.name }}
    runs-on: ubuntu-latest
    # The scripts install Debian packages as root, and compare replies with redis-server 7.0, which this image provides.
    container:
      # The version is that of xtask/src/lints.rs.
      image: rust:1.100-bookworm
      # Tests create namespaces and mounts, and need fast fsyncs in /dev/shm. Use only disposable runners.
      options: --privileged --shm-size=1g
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        # A test of xtask requires every step of `--rest` to be listed here.
        include:
          - name: tests
            run: cargo xtask ci --enforce-lints
          - name: slow
            run: cargo xtask ci --only slow-tests
          - name: docs
            run: cargo xtask ci --enforce-lints --only doctests,examples,benches,baseline,clippy-rest,docs
          - name: standalone
            run: cargo xtask ci --only picked-alone,compat,packages
          - name: long
            run: .ci/install && cargo xtask ci --only long-tests
          - name: simulation
            run: cargo run --release -- sim && cargo xtask ci --only campaign,sizes,determinism
          - name: binaries
            run: .ci/install && .ci/with-clients --only dist,processes,servers
          - name: platforms
            run: apt-get install -qq -y gcc-multilib && .ci/toolchains && cargo xtask ci --enforce-lints --platforms
          - name: scripts
            run: .ci/lint
    steps:
      - uses: actions/checkout@v4
        with:
          # `compat` needs the commit of the last release.
          fetch-depth: 0
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.name }}
      - run: ${{ matrix.run }}
        shell: bash

  # The first commands of the README, run without nextest, as on most machines.
  native:
    name: ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v4
      - run: rustup component add clippy rustfmt
      - uses: Swatinem/rust-cache@v2
      - run: cargo run --bin demo
      - run: cargo run -- sim --seeds 20
      - run: cargo xtask ci
      - run: cargo xtask ci --only slow-tests
      - run: cargo bench

  # New lints are advisory here, as they are for a user.
  stable-rust:
    name: newest stable Rust
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install stable --no-self-update --component clippy,rustfmt && rustup default stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo xtask ci
      - run: cargo xtask ci --only slow-tests

  # Advisories, licences and sources. The policy is in .cargo/deny.toml.
  dependencies:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
      - uses: EmbarkStudios/cargo-deny-action@v2
