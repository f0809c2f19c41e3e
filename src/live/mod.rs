//! Queries running servers, through a port-forward to their Pods or directly at an address, and adds their answers to
//! the model.
//!
//! Only the read-only commands in `command.rs` are sent. A server that hangs, sends invalid replies or refuses the
//! query delays the run by at most its timeout, and is reported as an unknown fact.

mod access;
mod address;
mod answers;
mod certificates;
mod command;
mod credentials;
mod login_search;
mod members;
mod pod_servers;
mod pods;
mod query;
mod refusal;
mod replication;
mod reply;
mod route;
mod secret_reader;
mod secrets;
mod session;
mod survey;
mod tls;

pub(crate) use self::access::{ConnectionSettings, LastLogin, RedisLogin, RedisPassword, TlsClientConfigs};
pub(crate) use self::address::{ServerAddress, is_host_and_port};
pub(crate) use self::credentials::ServerCredentials;
pub(crate) use self::pod_servers::{PodEndpoint, PodServer};
pub(crate) use self::pods::{ContainerRestarts, StuckPod};
pub(crate) use self::query::{WorkloadAnswers, WorkloadQuery};
pub(crate) use self::refusal::QueryError;
pub(crate) use self::reply::{Reply, read_reply};
pub(crate) use self::route::{LoggedInConnection, ServerQuerier, ServerQuery, ServerRoute, run_with_timeout};
pub(crate) use self::survey::{MAX_CONCURRENT_QUERIES, ServerSurvey, SurveyResult};
