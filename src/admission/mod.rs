//! The webhook: HTTP, TLS, the review envelope, limits and live look-ups. Decides nothing.

mod call;
#[cfg(test)]
mod captured_tests;
mod certificate_reload;
mod certificates;
mod config;
mod connection_service;
mod deadline;
pub mod envelope;
mod envelope_error;
mod fallback_answer;
mod findings;
mod lent_body;
mod limits;
mod listener;
mod lookup_handover;
mod managed_certificate;
mod metrics;
mod no_verdict;
mod outcome;
mod outline;
mod policy_review;
mod preview;
mod readiness;
mod refusal;
mod request;
mod review;
mod router;
mod server;
mod socket;
mod start_error;
mod tls;
mod tls_error;
mod unquoted;
mod validity;

pub use self::certificates::Certificate;
pub use self::config::{Config, Limits};
pub use self::envelope_error::EnvelopeError;
pub(crate) use self::managed_certificate::{CertificateLeader, CertificateNames, CertificateWatch};
pub use self::no_verdict::Unanswered;
pub use self::review::Reviewer;
pub(crate) use self::router::Health;
pub(crate) use self::server::serve_probes;
pub use self::server::{Handle, Server};
pub use self::start_error::StartError;
pub use self::tls_error::TlsError;
