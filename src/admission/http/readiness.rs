//! The state behind the readiness probe, which decides whether this replica gets requests from the API server.

use std::sync::atomic::{AtomicBool, Ordering};

/// The conditions that make `/readyz` fail.
#[derive(Debug, Default)]
pub(crate) struct Readiness {
    is_stopping: AtomicBool,
    has_invalid_certificate: AtomicBool,
    has_untrusted_certificate: AtomicBool,
}

impl Readiness {
    /// Marks the server as shutting down, which makes `/readyz` fail permanently.
    pub(crate) fn set_stopping(&self) {
        self.is_stopping.store(true, Ordering::Release);
    }

    /// Records whether the serving certificate is within its validity period.
    pub(crate) fn set_certificate_valid(&self, is_valid: bool) {
        self.has_invalid_certificate.store(!is_valid, Ordering::Release);
    }

    /// Records whether the `caBundle` of the webhook configurations trusts the certificate that Plimsoll issued itself.
    pub(crate) fn set_certificate_trusted(&self, is_trusted: bool) {
        self.has_untrusted_certificate.store(!is_trusted, Ordering::Release);
    }

    /// Returns the reason why the server is not ready; `None` if the server is ready.
    pub(crate) fn not_ready_reason(&self) -> Option<&'static str> {
        if self.is_stopping.load(Ordering::Acquire) {
            Some("stopping\n")
        } else if self.has_invalid_certificate.load(Ordering::Acquire) {
            Some("the serving certificate is not valid now\n")
        } else if self.has_untrusted_certificate.load(Ordering::Acquire) {
            Some("there is no certificate that caBundle trusts; the log says why\n")
        } else {
            None
        }
    }
}
