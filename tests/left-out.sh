#!/usr/bin/env bash
# Shows what a run left out: the lines that tests and scripts added to the file that PLIMSOLL_LEFT_OUT names.
# With --check, it fails on each whose reason is not in may-be-left-out.txt.
set -euo pipefail

if [ $# -gt 0 ] && [ "$*" != --check ]; then
    echo "usage: PLIMSOLL_LEFT_OUT=FILE $0 [--check]" >&2
    exit 2
fi
lines=$(sort -u "${PLIMSOLL_LEFT_OUT:?must name the file that the run wrote}")

if [ $# = 0 ]; then
    public='\.\./shared/[a-z]* is absent$|PLIMSOLL_CHARTS names no folder'
    count=$(grep -E "$public" <<<"$lines" | sed 's/: [^:]*$//' | sort -u | grep -c . || true)
    if [ "$count" -gt 0 ]; then
        echo "Skipped in $count of the tests: other projects' charts and manifests, which are not part of this repository. You don't need them." >&2
    fi
    lines=$(grep -Ev "$public" <<<"$lines" || true)
    if [ -n "$lines" ]; then
        printf '%s\n%s LEFT OUT: these did not run, or only in part. An "ok" of theirs above is no pass.\n' \
            "$lines" "$(grep -c . <<<"$lines")" >&2
    fi
    exit
fi

allowed=$(grep '^[^#]' "$(dirname "$0")/may-be-left-out.txt")
is_allowed() {
    local reason
    while IFS= read -r reason; do
        if [[ $1 == *": $reason" ]]; then return 0; fi
    done <<<"$allowed"
    return 1
}
refused=0
while IFS= read -r line; do
    if [ -n "$line" ] && ! is_allowed "$line"; then
        echo "$line" >&2
        refused=$((refused + 1))
    fi
done <<<"$lines"
if [ $refused -gt 0 ]; then
    echo "FAILED: $refused LEFT OUT for a reason that is not in tests/may-be-left-out.txt; install what is missing" >&2
    exit 1
fi
