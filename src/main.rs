//! The `plimsoll` binary. It chooses the allocator and the TLS provider, and then calls the library.

use std::process::ExitCode;

use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    // This must come first: if a second provider is linked by accident, rustls otherwise panics at the first handshake.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    plimsoll::cli::run()
}
