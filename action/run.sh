#!/usr/bin/env bash
# The steps of action.yml: `run.sh find`, `run.sh build` and `run.sh check`.
set -euo pipefail
source_folder=$(cd "$(dirname "$0")/.." && pwd)
install_folder=$RUNNER_TEMP/plimsoll

# Installs the release's binary if the action is used at a release's tag. Installs nothing if there is none for this platform.
install_release() {
    local version repository name url expected actual
    version=$(sed -n '/^version = /{s/^version = "\(.*\)"/\1/p;q;}' "$source_folder/Cargo.toml")
    # The runner's folder names the repository and the ref. Inside another action, `github.action_ref` is that action's.
    [[ ${GITHUB_ACTION_PATH:-} =~ /_actions/([^/]+/[^/]+)/v"$version"/?$ ]] || return 0
    repository=${BASH_REMATCH[1]}
    case $RUNNER_OS-$RUNNER_ARCH in
        Linux-X64) name=plimsoll-$version-linux-amd64 ;;
        Linux-ARM64) name=plimsoll-$version-linux-arm64 ;;
        macOS-X64) name=plimsoll-$version-darwin-amd64 ;;
        macOS-ARM64) name=plimsoll-$version-darwin-arm64 ;;
        *) return 0 ;;
    esac
    url=$GITHUB_SERVER_URL/$repository/releases/download/v$version/$name
    local download=(curl --fail --silent --show-error --location --retry 2 --max-time 120 --output)
    local digests=$RUNNER_TEMP/$name.sha256 tarball=$RUNNER_TEMP/$name.tar.gz
    # A server may answer with its login page, which has no digest.
    if ! "${download[@]}" "$digests" "$url.sha256" || ! expected=$(grep -E "^[0-9a-f]{64}  $name.tar.gz$" "$digests") ||
        ! "${download[@]}" "$tarball" "$url.tar.gz"; then
        echo "::notice::$url.tar.gz or its digest can't be downloaded, so plimsoll is built from its sources"
        return
    fi
    if command -v sha256sum >/dev/null; then actual=$(sha256sum <"$tarball"); else actual=$(shasum -a 256 <"$tarball"); fi
    if [ "${actual%% *}" != "${expected%% *}" ]; then
        echo "::error::$url.tar.gz has the digest ${actual%% *}, but the release lists ${expected%% *};" \
            "run the job again, or use the action at a commit, which builds plimsoll"
        exit 1
    fi
    mkdir -p "$install_folder/bin"
    tar -xzf "$tarball" -C "$install_folder/bin" --strip-components=1 "$name/plimsoll"
}

# Sets a cache key if plimsoll has to be built. The key is the hash of the sources, since a branch name can move.
find_plimsoll() {
    if command -v plimsoll >/dev/null; then return; fi
    # An earlier step of the job may have used another version of the action.
    rm -rf "$install_folder"
    install_release
    if [ -x "$install_folder/bin/plimsoll" ]; then return; fi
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
