# Runs each stage of `make test-all`, the tests of the shipped image and the fuzz targets once a week.
name: long

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  stage:
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-all STAGES=newest
          - test-all STAGES=node
          - test-all STAGES='pinned oldest oracles survival'
          - test-dist
          - fuzz SECONDS=60
    uses: ./.github/workflows/debian.yml
    with:
      command: make ${{ matrix.target }}
      privileged: true
      go: true
      minutes: 360
