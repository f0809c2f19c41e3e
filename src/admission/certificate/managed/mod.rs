//! A serving certificate that Plimsoll issues and renews itself, in a Secret.
//!
//! | file | job |
//! |---|---|
//! | `x509` | reads and verifies certificates |
//! | `state` | defines the data types for the Secret and for each webhook's `caBundle` |
//! | `plan` | decides the next step of issuing or renewing, without I/O |
//! | `issue` | generates keys and certificates, and returns them as changes to the Secret |
//! | `objects` | reads, watches and writes the Secret and the webhook configurations |
//! | `leader` | performs the steps, on the replica that holds the Lease |
//! | `follower` | serves the Secret's certificate, on every replica |

mod follower;
mod issue;
mod leader;
mod objects;
mod plan;
mod state;
#[cfg(test)]
mod tests;
mod x509;

pub(crate) use self::follower::CertificateFollower;
pub(crate) use self::leader::CertificateLeader;
pub(crate) use self::objects::{CertificateNames, CertificateWatch};
