//! Polls the serving certificate's files, and reports the certificate's validity to the readiness probe, the metrics
//! and the log.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::sleep;

use super::serving::{ReloadOutcome, ServingCertificate};
use super::validity::ValidityStatus;
use crate::admission::http::router::AppState;

/// The background task that reloads the certificate files periodically.
pub(crate) struct CertificateReloader {
    certificate: ServingCertificate,
    state: Arc<AppState>,
    /// The certificate's status at the last check, kept so that only changes are logged.
    last_status: ValidityStatus,
    was_last_reload_rejected: bool,
}

impl CertificateReloader {
    /// Creates the task, and immediately updates the readiness and the metrics from the certificate's validity.
    pub(crate) fn new(certificate: ServingCertificate, state: Arc<AppState>) -> Self {
        let mut reloader =
            Self { certificate, state, last_status: ValidityStatus::Good, was_last_reload_rejected: false };
        reloader.report_certificate_validity();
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
            let was_rejected =
                std::mem::replace(&mut self.was_last_reload_rejected, matches!(outcome, Ok(ReloadOutcome::Rejected)));
            match outcome {
                Ok(ReloadOutcome::Replaced) => tracing::info!("serving a new certificate"),
                Ok(ReloadOutcome::Unchanged) => {}
                Ok(ReloadOutcome::Rejected) => {
                    self.state.metrics().count_certificate_reload_failure();
                    if !was_rejected {
                        tracing::warn!(
                            "the certificate in the files has expired, will soon or is not valid yet; the better one stays"
                        );
                    }
                }
                Err(error) => {
                    self.state.metrics().count_certificate_reload_failure();
                    tracing::warn!(%error, "the certificate files can't be used; the last good pair stays");
                }
            }
            self.report_certificate_validity();
        }
    }

    fn report_certificate_validity(&mut self) {
        let validity = self.certificate.validity();
        let expires = Timestamp::from_second(validity.not_after).unwrap_or(Timestamp::MIN);
        let status = validity.status_at(Timestamp::now().as_second());
        self.state.metrics().set_certificate_expiry(validity.not_after);
        self.state.readiness().set_certificate_valid(status > ValidityStatus::Invalid);
        if status != self.last_status {
            match status {
                ValidityStatus::Good => {}
                ValidityStatus::ExpiresSoon => tracing::warn!(%expires, "the serving certificate expires soon"),
                ValidityStatus::Invalid => {
                    tracing::error!(%expires, "the serving certificate is not valid now: the API server can't call us");
                }
            }
            self.last_status = status;
        }
    }
}
