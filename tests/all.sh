#!/usr/bin/env bash
# The stages of `make test-all`: all.sh [STAGE...] runs all of them, or those that are named. A stage that fails does not stop
# the others.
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

# Runs the selected tests in their long form on the newest Kubernetes, or without Go on that of `make test`.
long_tests() {
    local folder image='' binary=''
    folder=$(tests/programs/install.sh kubernetes-newest) || return
    if [ "$(uname -s)" = Linux ]; then
        make image || return
        image=$(realpath "${CARGO_TARGET_DIR:-target}/dist/plimsoll-image.tar")
        binary=$(realpath "$(deploy/dist/static.sh)")
    fi
    KUBEBUILDER_ASSETS=${folder:-${KUBEBUILDER_ASSETS:-}} PLIMSOLL_TEST_ALL=1 PLIMSOLL_TEST_IMAGE=$image PLIMSOLL_TEST_BINARY=$binary \
        cargo test --profile long --no-fail-fast -- --include-ignored "$@"
}

stage() {
    case $1 in
        newest) long_tests --skip node:: ;;
        # These tests keep the processors busy, so no more of them run at once than there are processors.
        node) (unset RUST_TEST_THREADS && long_tests node::) ;;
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

stages=(newest node pinned oldest oracles survival fuzz)
[ $# -gt 0 ] || set -- "${stages[@]}"
failed=()
for name in "$@"; do
    echo "== test-all: $name" >&2
    stage "$name" || failed+=("$name")
done
tests/left-out.sh
if [ ${#failed[@]} -gt 0 ]; then
    echo "FAILED; run again with: tests/all.sh ${failed[*]}" >&2
    exit 1
fi
