//! Whether the API server should be sent here.

use std::sync::atomic::{AtomicBool, Ordering};

/// What keeps a server from being ready.
#[derive(Debug, Default)]
pub(crate) struct Readiness {
    is_stopping: AtomicBool,
    has_no_certificate: AtomicBool,
    is_untrusted: AtomicBool,
}

impl Readiness {
    /// From now on it is not ready, whatever else happens.
    pub(crate) fn stop(&self) {
        self.is_stopping.store(true, Ordering::Release);
    }

    /// Says whether the serving certificate is one that clients may accept.
    pub(crate) fn set_certificate_valid(&self, is_valid: bool) {
        self.has_no_certificate.store(!is_valid, Ordering::Release);
    }

    /// Records whether the webhook configurations trust a managed certificate.
    pub(crate) fn set_certificate_trusted(&self, is_trusted: bool) {
        self.is_untrusted.store(!is_trusted, Ordering::Release);
    }

    /// Why it is not ready; nothing where it is.
    pub(crate) fn obstacle(&self) -> Option<&'static str> {
        if self.is_stopping.load(Ordering::Acquire) {
            Some("stopping\n")
        } else if self.has_no_certificate.load(Ordering::Acquire) {
            Some("the serving certificate is not valid now\n")
        } else if self.is_untrusted.load(Ordering::Acquire) {
            Some("there is no certificate that caBundle trusts; the log says why\n")
        } else {
            None
        }
    }
}
