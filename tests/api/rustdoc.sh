#!/bin/sh
# rustdoc with its JSON output unlocked on stable Rust. Set for cargo itself, the variable would rebuild dependencies.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@"
