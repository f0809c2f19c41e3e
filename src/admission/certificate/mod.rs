//! The webhook's TLS certificate, which is read from files, generated in memory, or issued and renewed in a Secret.

pub(super) mod managed;
pub(super) mod reload;
pub(super) mod serving;
pub(super) mod tls;
pub(super) mod tls_error;
pub(super) mod validity;
