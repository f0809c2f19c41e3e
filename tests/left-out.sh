#!/usr/bin/env bash
# Prints and counts what a run of the tests left out: the lines that they added to the file PLIMSOLL_LEFT_OUT names.
set -euo pipefail

echo >&2
long=$(sort -u "$PLIMSOLL_LEFT_OUT" | grep -c '^ONLY IN TEST-ALL' || true)
if [ "$long" -gt 0 ]; then
    echo "$long long tests run only in make test-all; $PLIMSOLL_LEFT_OUT names them" >&2
fi
if lines=$(sort -u "$PLIMSOLL_LEFT_OUT" | grep '^LEFT OUT'); then
    printf '%s\n%s LEFT OUT\n' "$lines" "$(wc -l <<<"$lines")" >&2
else
    echo "nothing was left out for want of a program or an input" >&2
fi
