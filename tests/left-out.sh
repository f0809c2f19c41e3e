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
    if grep -q micromamba <<<"$lines"; then
        # Without it, the command that each test names would install nothing.
        lines=$(sed -E 's/: [^:]*(is absent|needs micromamba)[^:]*$/: a program from micromamba is missing/' <<<"$lines" | sort -u)
    fi
    if [ -n "$lines" ]; then
        echo "$(grep -c . <<<"$lines") LEFT OUT: these did not run, or only in part. An \"ok\" of theirs above is no pass." >&2
        # One line for each reason, with its first few tests.
        awk -F ': ' '{
            reason = substr($0, length($1 $2) + 5)
            if (++count[reason] <= 4) names[reason] = names[reason] "\n    " $2
        } END {
            for (reason in count) print "  " reason names[reason] (count[reason] > 4 ? "\n    and " count[reason] - 4 " more" : "")
        }' <<<"$lines" >&2
    fi
    if grep -q micromamba <<<"$lines"; then
        cat >&2 <<'ADVICE'
To run these on Linux x86-64, install micromamba (https://mamba.readthedocs.io; it needs no root) and run the same command again.
Elsewhere, most of them run if you install Go and run `make kubernetes-from-source`, which takes about 20 minutes, or if you set
KUBEBUILDER_ASSETS to a folder with etcd, kube-apiserver, kube-controller-manager, kubectl and helm.
ADVICE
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
