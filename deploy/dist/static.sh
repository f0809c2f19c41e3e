#!/usr/bin/env bash
# Builds the binary that is shipped, and prints its path. On Linux it is static.
# `PROFILE=release` builds sooner than the profile of a release, `dist`.
set -euo pipefail
cd "$(dirname "$0")/../.."
target=${CARGO_TARGET_DIR:-target}
profile=${PROFILE:-dist}

if [ "$(uname -s)" != Linux ]; then
    cargo build --locked --profile "$profile"
    echo "$target/$profile/plimsoll"
elif command -v musl-gcc >/dev/null; then
    triple=$(uname -m)-unknown-linux-musl
    if [ ! -d "$(rustc --print target-libdir --target "$triple")" ]; then rustup target add "$triple" >&2; fi
    env "CC_${triple//-/_}=musl-gcc" cargo build --locked --profile "$profile" --target "$triple"
    echo "$target/$triple/$profile/plimsoll"
else
    echo "note: linking glibc statically. That suits the image; for a binary to hand out, install musl-gcc (musl-tools)." >&2
    cargo rustc --locked --profile "$profile" --bin plimsoll -- -C target-feature=+crt-static
    echo "$target/$profile/plimsoll"
fi
