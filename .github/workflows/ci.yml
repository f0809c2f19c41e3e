# Runs the linters and both suites of tests. Tests of other people's charts need ../shared, so they are listed as left out.
name: ci

on:
  pull_request:
  # Only a cache of the main branch serves every pull request.
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The tests use the packages of Debian 12, which `make test-slow` installs as root. Their kubelet makes namespaces and cgroups.
    container:
      image: rust:1.95-bookworm
      options: --privileged --cgroupns=host --init --shm-size=1g
    env:
      # These keep the build within the runner's disk.
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "0"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install what .ci/run does not install itself
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          rustup component add clippy rustfmt
          apt-get update -qq
          apt-get install -qq -y --no-install-recommends procps python3 zstd
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/plimsoll
            /usr/local/cargo/registry
            target/debug
          key: ci-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'tests/programs/*', '.github/workflows/ci.yml') }}
      - run: .ci/run
