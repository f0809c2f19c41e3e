#!/usr/bin/env bash
# The stages of `make test-all`: all.sh [STAGE...] runs all of them, or those that are named. A stage that fails does not stop
# the others. Each module of `node` is a stage too, such as `node::installation`.
#
# Each stage that passes on a clean tree is recorded with its commit. A call without names skips what has passed on this commit.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
if [ -z "${PLIMSOLL_LEFT_OUT:-}" ]; then
    PLIMSOLL_LEFT_OUT=$(mktemp) || exit
    export PLIMSOLL_LEFT_OUT
    trap 'rm -f "$PLIMSOLL_LEFT_OUT"' EXIT
fi

# Runs the tests against the API server, and the proof on the node, with another Kubernetes.
on_kubernetes() {
    local folder
    folder=$(KUBEBUILDER_ASSETS='' tests/programs/install.sh "$1") || return
    [ -n "$folder" ] || return 0
    KUBEBUILDER_ASSETS=$folder cargo test --profile long --test it -- --include-ignored cluster:: node::proof::through_plimsoll_a_full_redis
}

# Runs `cargo test ARGUMENT...` in the long form on the newest Kubernetes, or without Go on that of `make test`.
long_tests() {
    local folder image='' binary=''
    folder=$(tests/programs/install.sh kubernetes-newest) || return
    if [ "$(uname -s)" = Linux ]; then
        make image PROFILE=dist || return
        image=$(realpath "${CARGO_TARGET_DIR:-target}/dist/plimsoll-image.tar")
        binary=$(realpath "$(deploy/dist/static.sh)")
    fi
    KUBEBUILDER_ASSETS=${folder:-${KUBEBUILDER_ASSETS:-}} PLIMSOLL_TEST_ALL=1 PLIMSOLL_TEST_IMAGE=$image PLIMSOLL_TEST_BINARY=$binary \
        cargo test --profile long --no-fail-fast "$@"
}

list_tests() { cargo test --quiet --profile long --tests -- --list "$1" | grep ': test$'; }

node_tests() {
    if ! list_tests "$1" >/dev/null; then
        echo "all.sh: found no test named '$1'; the modules are in tests/it/node" >&2
        return 2
    fi
    long_tests --tests -- --include-ignored "$1"
}

# Runs each module in its own process. A shared node lives until its process ends, and its Pods would slow later tests.
run_node_stages() {
    local modules module
    modules=$(list_tests node:: | grep -oE 'node::[a-z0-9_]+' | sort -u) || return
    for module in $modules; do
        run_stage "$module"
    done
}

stage() {
    case $1 in
        newest) long_tests -- --include-ignored --skip node:: ;;
        node) run_node_stages ;;
        # These tests keep the processors busy, so no more of them run at once than there are processors.
        node::*) (unset RUST_TEST_THREADS && node_tests "$1") ;;
        pinned) on_kubernetes kubernetes ;;
        oldest) on_kubernetes kubernetes-oldest ;;
        oracles)
            PROPTEST_CASES=1000 ORACLE_CASES=480 cargo test --profile long --lib shell::
            ;;
        survival)
            cargo build --profile long --bins --examples &&
                benches/survival/table.py --short "${CARGO_TARGET_DIR:-target}/long/plimsoll"
            ;;
        fuzz)
            if command -v c++ >/dev/null; then
                fuzz/run.sh 60
            else
                echo "LEFT OUT: fuzzing: it needs a C++ compiler" >>"$PLIMSOLL_LEFT_OUT"
            fi
            ;;
        *)
            echo "all.sh: unknown stage '$1'; the stages are ${stages[*]}" >&2
            return 2
            ;;
    esac
}

# Prints the commit, unless the working tree differs from it.
clean_commit() {
    if [ -z "$(git status --porcelain)" ]; then git rev-parse HEAD; fi
}

run_stage() {
    local commit failures=${#failed[@]}
    commit=$(clean_commit)
    if [ "$skips_passed" = yes ] && [ -n "$commit" ] && grep -qsxF "$commit $1" "$record"; then
        echo "== test-all: $1 has passed on this commit ($record)" >&2
        return
    fi
    echo "== test-all: $1 (at $SECONDS s)" >&2
    stage "$1" || failed+=("$1")
    if [ ${#failed[@]} = "$failures" ] && [ -n "$commit" ] && [ "$commit" = "$(clean_commit)" ]; then
        mkdir -p "$(dirname "$record")" && echo "$commit $1" >>"$record"
    fi
}

stages=(newest node pinned oldest oracles survival fuzz)
record=${CARGO_TARGET_DIR:-target}/passed-stages.txt
skips_passed=no
if [ $# = 0 ]; then
    skips_passed=yes
    set -- "${stages[@]}"
fi
failed=()
for name in "$@"; do
    run_stage "$name"
done
tests/left-out.sh
if [ ${#failed[@]} -gt 0 ]; then
    echo "FAILED; run again with: tests/all.sh ${failed[*]}" >&2
    exit 1
fi
