# Runs one command of the tests on Debian 12, whose packages they use. ci.yml and long.yml call it.
name: debian

on:
  workflow_call:
    inputs:
      command: {type: string, required: true}
      privileged:
        description: The kubelet of the node's tests makes namespaces and cgroups.
        type: boolean
        default: false
      go:
        description: The newest Kubernetes is built from Go modules.
        type: boolean
        default: false
      minutes: {type: number, default: 90}

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: rust:1.95-bookworm
      options: --init --shm-size=1g ${{ inputs.privileged && '--privileged --cgroupns=host' || '' }}
    env:
      # These keep the build within the runner's disk.
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "0"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install what the tests do not install themselves
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          rustup component add clippy rustfmt
          apt-get update -qq
          apt-get install -qq -y --no-install-recommends procps python3 zstd
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - if: inputs.go
        uses: actions/setup-go@v6
        with:
          go-version-file: tests/control-plane/go.mod
          cache: false
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/plimsoll
            /usr/local/cargo/registry
            target/debug
          key: ${{ inputs.command }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'tests/programs/*', '.github/workflows/debian.yml') }}
      - run: bash -ec "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
