//! The admission webhook server: HTTP, TLS, `AdmissionReview` encoding, flood control and look-ups. The engine makes
//! the decisions.
//!
//! `server` opens the webhook port and the metrics port. A request arrives through `http/` and passes the flood control
//! in `limits/`. `review/` decodes the request with `envelope` and `decode/`, calls the engine, and reports the result
//! to `telemetry/`. `certificate/` loads and renews the TLS certificate.

mod certificate;
mod config;
mod decode;
pub mod envelope;
mod http;
mod limits;
mod review;
mod server;
mod start_error;
mod telemetry;

pub(crate) use self::certificate::managed::{CertificateLeader, CertificateNames, CertificateWatch};
pub use self::certificate::serving::Certificate;
pub use self::config::{Config, Limits};
pub(crate) use self::http::router::Health;
pub use self::review::reviewer::Reviewer;
pub(crate) use self::server::serve_probes_and_metrics;
pub use self::server::{Handle, Server};
pub(crate) use self::start_error::StartError;
