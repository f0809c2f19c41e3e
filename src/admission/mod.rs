//! Serves the webhook: HTTP, TLS, the review envelope, limits and look-ups. The engine makes the decisions.
//!
//! `server` starts both ports. A request comes in through `http/`, and is admitted by `limits/`. `review/` reads it with
//! `envelope` and `decode/`, asks the engine, and reports the result to `telemetry/`. `certificate/` keeps TLS working.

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
pub use self::certificate::tls_error::TlsError;
pub use self::config::{Config, Limits};
pub use self::decode::envelope_error::EnvelopeError;
pub(crate) use self::http::router::Health;
pub use self::review::no_verdict::Unanswered;
pub use self::review::reviewer::Reviewer;
pub(crate) use self::server::serve_probes;
pub use self::server::{Handle, Server};
pub use self::start_error::StartError;
