#!/usr/bin/env bash
# The steps of action.yml: `run.sh find`, `run.sh build` and `run.sh check`.
set -euo pipefail
source_folder=$(cd "$(dirname "$0")/.." && pwd)
install_folder=$RUNNER_TEMP/plimsoll

# Sets a cache key unless plimsoll is installed. The key is the hash of the sources, since a branch name can move.
find_plimsoll() {
    if command -v plimsoll >/dev/null; then return; fi
    local hash
    hash=$(cd "$source_folder" && find Cargo.toml Cargo.lock src policies deploy docs/schemas -type f -print0 | LC_ALL=C sort -z |
        xargs -0 cksum | git hash-object --stdin)
    echo "cache-key=plimsoll-${ImageOS:-$RUNNER_OS}-$RUNNER_ARCH-$hash" >>"$GITHUB_OUTPUT"
}

build() {
    if [ -x "$install_folder/bin/plimsoll" ]; then return; fi
    if ! command -v cargo >/dev/null; then
        echo "::error::neither plimsoll nor cargo is on PATH; install one of them in an earlier step"
        exit 1
    fi
    # In its own folder, so that the rust-toolchain file of the checked repository does not apply.
    (cd "$source_folder" && cargo install --locked --path . --root "$install_folder" --target-dir "$RUNNER_TEMP/plimsoll-build")
    echo "built=true" >>"$GITHUB_OUTPUT"
}

# Appends the words of a text to `arguments`. xargs honours quotes, and expands nothing.
add_words() {
    local word
    [[ $1 == *[![:space:]]* ]] || return 0
    printf '%s\n' "$1" | xargs printf '%s\0' >"$RUNNER_TEMP/plimsoll-words"
    while IFS= read -r -d '' word; do arguments+=("$word"); done <"$RUNNER_TEMP/plimsoll-words"
}

# Writes the files of a revision into a new folder, without touching the checkout's index or files.
export_revision() {
    local commit
    if ! commit=$(git rev-parse --quiet --verify "$1^{commit}" || git rev-parse --quiet --verify "origin/$1^{commit}"); then
        if ! git fetch --quiet --no-tags --depth=1 origin "$1"; then
            echo "::error::the base branch can't be fetched; give actions/checkout 'fetch-depth: 0', or set 'settings-from: head'"
            exit 2
        fi
        commit=FETCH_HEAD
    fi
    GIT_INDEX_FILE=$2.index GIT_LFS_SKIP_SMUDGE=1 git --work-tree="$2" read-tree -u --reset --no-sparse-checkout "$commit"
}

# Prints the revision that a pull request or a merge group changes, and nothing for other events.
find_earlier_state() {
    local commit=${BASE_COMMIT:-}
    if [[ ${GITHUB_REF:-} == refs/pull/*/merge && $(git rev-parse HEAD) == "${GITHUB_SHA:-}" ]]; then
        # The checkout is a merge into the base. A shallow clone names that parent only in the commit's text.
        commit=$(git cat-file commit HEAD | sed -n '2s/^parent //p')
    elif [ -n "${GITHUB_BASE_REF:-}" ]; then
        echo "origin/$GITHUB_BASE_REF"
        return
    fi
    if [ -z "$commit" ]; then return; fi
    # If the fetch fails, plimsoll says how to mend the clone.
    git cat-file -e "$commit" 2>/dev/null || git fetch --quiet --no-tags --depth=1 origin "$commit" || true
    git rev-parse --short=12 "$commit"
}

check() {
    local annotations=$RUNNER_TEMP/plimsoll-annotations summary=$RUNNER_TEMP/plimsoll-summary.md code=0
    arguments=(-o text -o "github=$annotations" -o "markdown=$summary")
    if [ -n "${INPUT_SARIF_FILE:-}" ]; then arguments+=(-o "sarif=$INPUT_SARIF_FILE"); fi
    if [ "${INPUT_ALLOW_DOWNLOAD:-}" = true ]; then arguments+=(--allow-download); fi
    local base=${BASE_COMMIT:-${GITHUB_BASE_REF:-}} settings=.
    case ${INPUT_SETTINGS_FROM:-base} in
        base) ;;
        head) base= ;;
        *)
            echo "::error::settings-from is 'base' or 'head'"
            exit 2
            ;;
    esac
    if [ -n "$base" ]; then
        settings=$(mktemp -d "$RUNNER_TEMP/plimsoll-base.XXXXXX")
        export_revision "$base" "$settings"
        arguments+=(--settings-from "$settings")
    fi
    local before=
    case ${INPUT_COMPARE:-false} in
        true) before=$(find_earlier_state) ;;
        false) ;;
        *)
            echo "::error::compare is 'true' or 'false'"
            exit 2
            ;;
    esac
    if [ -n "$before" ]; then arguments+=(--before "$before"); fi
    add_words "${INPUT_ARGS:-}"
    arguments+=(--)
    add_words "${INPUT_PATHS:-}"
    if [ -z "${INPUT_PATHS:-}" ] && ! grep -Eqs '^[[:space:]]*paths[[:space:]]*=' "$settings/plimsoll.toml"; then arguments+=(.); fi
    : >"$annotations"
    : >"$summary"
    # The text quotes the repository's files, and the runner must not take a line of them for a command.
    local token=plimsoll-$RANDOM$RANDOM$RANDOM$RANDOM
    echo "::stop-commands::$token"
    PATH=$PATH:$install_folder/bin plimsoll check "${arguments[@]}" </dev/null 2>&1 || code=$?
    echo "::$token::"
    cat "$annotations"
    cat "$summary" >>"$GITHUB_STEP_SUMMARY"
    echo "exit-code=$code" >>"$GITHUB_OUTPUT"
    exit "$code"
}

case ${1:-} in
    find) find_plimsoll ;;
    build) build ;;
    check) check ;;
    *)
        echo "usage: $0 find|build|check" >&2
        exit 2
        ;;
esac
