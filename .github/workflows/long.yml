# Runs each stage of `make test-all` once a week.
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
        stage: [newest, node, pinned, oldest, oracles, survival, fuzz]
    uses: ./.github/workflows/debian.yml
    with:
      command: make test-all STAGES=${{ matrix.stage }}
      privileged: true
      go: true
      minutes: 360
