//! Running servers are asked what they do: through the API server's port-forward of their Pods, or at an address. What they
//! say becomes data of the model.
//!
//! Nothing is sent but the commands of one table (`command.rs`), none of which changes anything. A server that hangs, lies or
//! refuses costs no more than its deadline, and is reported as an unknown fact.

mod access;
mod answers;
mod command;
mod pods;
mod refusal;
mod reply;
mod route;
mod session;
mod tls;

pub(crate) use self::access::{Access, Password, TlsAccess};
pub(crate) use self::pods::RunningPods;
pub(crate) use self::refusal::Refusal;
pub(crate) use self::route::{Asker, Route, ServerToAsk};
