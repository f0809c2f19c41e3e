name: Plimsoll
description: Check the Redis workloads in Kubernetes manifests, Kustomize overlays and Helm charts
branding:
  icon: anchor
  color: red

inputs:
  paths:
    description: Files and folders, separated by spaces or lines. By default, the paths of plimsoll.toml or the whole repository.
    default: ""
  args:
    description: More options of `plimsoll check`. Quotes work as in a shell; nothing is expanded.
    default: ""
  compare:
    description: Set to true to compare a pull request with its base branch, and to fail only for the harm that it brings.
    default: "false"
  allow-download:
    description: Set to true to download remote bases, chart dependencies and the charts of Flux and Argo CD releases.
    default: "false"
  sarif-file:
    description: Also write the findings to this file as SARIF.
    default: ""
  settings-from:
    description: >-
      In a pull request, where plimsoll.toml, policies, the baseline and .gitignore files come from:
      base, the branch that it targets, or head, the pull request itself.
    default: base

outputs:
  exit-code:
    description: The exit code of `plimsoll check`.
    value: ${{ steps.check.outputs.exit-code }}

runs:
  using: composite
  steps:
    - id: find
      name: Look for plimsoll on PATH or in the release
      shell: bash
      run: '"$GITHUB_ACTION_PATH/action/run.sh" find'
    - name: Restore the build
      if: steps.find.outputs.cache-key != ''
      uses: actions/cache/restore@v6
      with:
        path: ${{ runner.temp }}/plimsoll
        key: ${{ steps.find.outputs.cache-key }}
    - id: build
      name: Build plimsoll
      if: steps.find.outputs.cache-key != ''
      shell: bash
      run: '"$GITHUB_ACTION_PATH/action/run.sh" build'
    # Saved before the check: a job that fails on findings would not save it afterwards.
    - name: Save the build
      if: steps.build.outputs.built == 'true'
      uses: actions/cache/save@v6
      with:
        path: ${{ runner.temp }}/plimsoll
        key: ${{ steps.find.outputs.cache-key }}
    - id: check
      name: Run plimsoll check
      shell: bash
      env:
        INPUT_PATHS: ${{ inputs.paths }}
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_COMPARE: ${{ inputs.compare }}
        INPUT_ALLOW_DOWNLOAD: ${{ inputs.allow-download }}
        INPUT_SARIF_FILE: ${{ inputs.sarif-file }}
        INPUT_SETTINGS_FROM: ${{ inputs.settings-from }}
        BASE_COMMIT: ${{ github.event.pull_request.base.sha || github.event.merge_group.base_sha }}
      run: '"$GITHUB_ACTION_PATH/action/run.sh" check'
