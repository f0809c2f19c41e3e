# Runs the linters and both suites of tests.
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

jobs:
  linters:
    uses: ./.github/workflows/debian.yml
    with: {command: .ci/run linters}

  quick:
    uses: ./.github/workflows/debian.yml
    with: {command: .ci/run quick}

  # It has only the clone and Rust, so the tests on real servers are left out.
  quick-macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: make test

  slow:
    uses: ./.github/workflows/debian.yml
    with: {command: .ci/run slow, privileged: true}
