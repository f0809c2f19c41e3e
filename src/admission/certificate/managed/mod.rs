//! A serving certificate that Plimsoll issues and renews itself, in a Secret.
//!
//! | file | job |
//! |---|---|
//! | `x509` | reads and verifies certificates |
//! | `state` | the Secret and the `caBundle` of each webhook, as data |
//! | `plan` | decides the next step, without I/O |
//! | `issue` | makes keys and certificates, as changes to the Secret |
//! | `objects` | reads, watches and writes the Secret and the webhook configurations |
//! | `leader` | the replica that holds the Lease takes the steps |
//! | `follower` | every replica serves the Secret's certificate |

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
