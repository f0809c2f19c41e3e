//! Polls the serving certificate's files and reports its state.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::sleep;

use super::serving::{Reloaded, ServingCertificate};
use super::validity::Worth;
use crate::admission::http::router::AppState;

/// Reads the certificate files again and again.
pub(crate) struct CertificateReload {
    certificate: ServingCertificate,
    state: Arc<AppState>,
    /// What was logged last, so that only changes are.
    worth: Worth,
    is_refused: bool,
}

impl CertificateReload {
    /// Says at once whether the certificate is valid.
    pub(crate) fn new(certificate: ServingCertificate, state: Arc<AppState>) -> Self {
        let mut reload = Self { certificate, state, worth: Worth::Good, is_refused: false };
        reload.report_validity();
        reload
    }

    /// Until nobody serves any more.
    pub(crate) async fn run(mut self, poll_interval: Duration) {
        loop {
            sleep(poll_interval).await;
            let reading = tokio::task::spawn_blocking(move || {
                let reloaded = self.certificate.reload(Timestamp::now().as_second());
                (self, reloaded)
            });
            let Ok((read, reloaded)) = reading.await else { return };
            self = read;
            let was_refused = std::mem::replace(&mut self.is_refused, matches!(reloaded, Ok(Reloaded::Refused)));
            match reloaded {
                Ok(Reloaded::Replaced) => tracing::info!("serving a new certificate"),
                Ok(Reloaded::Unchanged) => {}
                Ok(Reloaded::Refused) => {
                    self.state.metrics().count_reload_failure();
                    if !was_refused {
                        tracing::warn!(
                            "the certificate in the files has expired, will soon or is not valid yet; the better one stays"
                        );
                    }
                }
                Err(error) => {
                    self.state.metrics().count_reload_failure();
                    tracing::warn!(%error, "the certificate files can't be used; the last good pair stays");
                }
            }
            self.report_validity();
        }
    }

    fn report_validity(&mut self) {
        let validity = self.certificate.validity();
        let expires = Timestamp::from_second(validity.not_after).unwrap_or(Timestamp::MIN);
        let worth = validity.worth(Timestamp::now().as_second());
        self.state.metrics().set_certificate_expiry(validity.not_after);
        self.state.readiness().set_certificate_valid(worth > Worth::Invalid);
        if worth != self.worth {
            match worth {
                Worth::Good => {}
                Worth::ExpiresSoon => tracing::warn!(%expires, "the serving certificate expires soon"),
                Worth::Invalid => {
                    tracing::error!(%expires, "the serving certificate is not valid now: the API server can't call us");
                }
            }
            self.worth = worth;
        }
    }
}
