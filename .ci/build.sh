# shellcheck shell=sh
# The build of the tests in .ci/run and `make test-all`.

# The slow suite spends much of its time in our own code, so optimising that saves more than it costs.
export CARGO_PROFILE_DEV_OPT_LEVEL=1 CARGO_PROFILE_DEV_LTO=off CARGO_PROFILE_DEV_DEBUG=false CARGO_INCREMENTAL=0
# Our code has no `debug_assert!` and no `unsafe`, and the standard library's own assertions slow both the build and the tests.
export CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=false CARGO_PROFILE_DEV_OVERFLOW_CHECKS=true
