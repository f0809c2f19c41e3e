//! Polls the serving certificate's files, and reports the certificate's validity to the readiness probe, the metrics
//! and the log.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::sleep;

use super::serving::{Reloaded, ServingCertificate};
use super::validity::Worth;
use crate::admission::http::router::AppState;

/// The background task that reloads the certificate files periodically.
pub(crate) struct CertificateReload {
    certificate: ServingCertificate,
    state: Arc<AppState>,
    /// The certificate's status at the last check, kept so that only changes are logged.
    worth: Worth,
    is_refused: bool,
}

impl CertificateReload {
    /// Creates the task, and immediately updates the readiness and the metrics from the certificate's validity.
    pub(crate) fn new(certificate: ServingCertificate, state: Arc<AppState>) -> Self {
        let mut reloader = Self { certificate, state, worth: Worth::Good, is_refused: false };
        reloader.report_validity();
        reloader
    }

    /// Reloads the certificate files every `poll_interval`, until the server stops and aborts this task.
    pub(crate) async fn run(mut self, poll_interval: Duration) {
        loop {
            sleep(poll_interval).await;
            let reload_task = tokio::task::spawn_blocking(move || {
                let outcome = self.certificate.reload(Timestamp::now().as_second());
                (self, outcome)
            });
            let Ok((reloader, outcome)) = reload_task.await else { return };
            self = reloader;
            let was_rejected = std::mem::replace(&mut self.is_refused, matches!(outcome, Ok(Reloaded::Refused)));
            match outcome {
                Ok(Reloaded::Replaced) => tracing::info!("serving a new certificate"),
                Ok(Reloaded::Unchanged) => {}
                Ok(Reloaded::Refused) => {
                    self.state.metrics().count_reload_failure();
                    if !was_rejected {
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
        let status = validity.worth(Timestamp::now().as_second());
        self.state.metrics().set_certificate_expiry(validity.not_after);
        self.state.readiness().set_certificate_valid(status > Worth::Invalid);
        if status != self.worth {
            match status {
                Worth::Good => {}
                Worth::ExpiresSoon => tracing::warn!(%expires, "the serving certificate expires soon"),
                Worth::Invalid => {
                    tracing::error!(%expires, "the serving certificate is not valid now: the API server can't call us");
                }
            }
            self.worth = status;
        }
    }
}
