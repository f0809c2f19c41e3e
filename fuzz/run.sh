#!/usr/bin/env bash
# Fuzzes each target for $1 seconds (60), or only those that are named behind: `fuzz/run.sh 900 script review`. What is found
# is left in target/fuzz/findings, and what was learnt in target/fuzz/corpus. Needs a C++ compiler, for libFuzzer.
set -euo pipefail
cd "$(dirname "$0")"
seconds=${1:-60}
targets=("${@:2}")
[ ${#targets[@]} -gt 0 ] || targets=(quantity redis_conf arguments script review)
out=${CARGO_TARGET_DIR:-../target}/fuzz
mkdir -p "$out/findings"
out=$(realpath "$out")
host=$(rustc -vV | sed -n 's/^host: //p')

cargo run --quiet --locked --package plimsoll-fuzz-seeds --example seeds --target-dir "$out" -- "$out/corpus"
# What `cargo fuzz` passes, but for the address sanitizer, which the stable compiler does not have. With a target given
# build scripts and macros go without.
coverage="-Cpasses=sancov-module"
for argument in level=4 inline-8bit-counters pc-table trace-compares; do
    coverage+=" -Cllvm-args=-sanitizer-coverage-$argument"
done
RUSTFLAGS="--cfg fuzzing $coverage" cargo build --quiet --locked --profile fuzz --package plimsoll-fuzz --examples \
    --target "$host" --target-dir "$out"
for target in "${targets[@]}"; do
    echo "fuzzing $target for $seconds s" >&2
    # A review with coverage takes some five times as long as one without.
    "$out/$host/fuzz/examples/$target" "$out/corpus/$target" -max_total_time="$seconds" -timeout=5 -rss_limit_mb=1024 \
        -max_len=20000 -seed=1 -artifact_prefix="$out/findings/$target-" \
        -print_final_stats=1 2>"$out/$target.log" ||
        { tail -n 40 "$out/$target.log" >&2; exit 1; }
    grep -E 'stat::(number_of_executed_units|peak_rss_mb)' "$out/$target.log" >&2
done
