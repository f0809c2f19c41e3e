//! A serving certificate that Plimsoll issues and renews itself, in a Secret, and the secret paths that go with it.
//!
//! | file | job |
//! |---|---|
//! | `x509` | reads and verifies certificates |
//! | `state` | defines the data types for the Secret and for each webhook's `caBundle` and path |
//! | `path` | derives the secret paths from a CA |
//! | `plan` | decides the next step of issuing or renewing, without I/O |
//! | `issue` | generates keys and certificates, and returns them as changes to the Secret |
//! | `objects` | reads, watches and writes the Secret and the webhook configurations |
//! | `leader` | performs the steps, on the replica that holds the Lease |
//! | `follower` | serves the Secret's certificate, on every replica |
//! | `guard` | decides which paths a replica answers |

mod follower;
mod guard;
mod issue;
mod leader;
mod objects;
mod path;
mod plan;
mod state;
#[cfg(test)]
mod tests;
mod x509;

pub(crate) use self::follower::CertificateFollower;
pub(crate) use self::guard::PathGuard;
pub(crate) use self::leader::CertificateLeader;
pub(crate) use self::objects::{CertificateNames, CertificateWatch};
pub(crate) use self::path::{Route, hook_of_plain_path};
