//! Diagnoses whether running Redis servers can serve clients. For an outage, it finds the cause and a recovery step.
//!
//! `member` holds the replies of one server, `grouping` finds the servers that share data, and `judge` gives each set a
//! verdict. `last_words` diagnoses a crashed server from its log. `cure` describes a recovery step as data, which
//! `report` formats as command lines.

mod cluster;
mod crash;
mod cure;
mod grouping;
mod history;
mod judge;
mod last_words;
mod member;
mod named_hosts;
mod replication;
mod sentinels;
mod server;
mod server_index;
mod services;
mod sets;
mod shape;
#[cfg(test)]
mod tests;
mod verdict;

pub(crate) use self::crash::{CrashingContainer, PreviousRevision};
pub(crate) use self::cure::{ContainerCli, PasswordSource, RecoveryCommand, RecoveryStep, ServerEndpoint};
pub(crate) use self::judge::diagnose_server_sets_by_main_workload;
pub(crate) use self::last_words::KnownFailureMessage;
pub(crate) use self::member::{HostPort, InstancePod, NodeTable, QueryOutcome, RedisInstance, RejectionReason};
pub(crate) use self::shape::{DeclaredSetup, FollowedHosts, FrontProxy, persists_data_on_ephemeral_volume};
pub(crate) use self::verdict::{Diagnosis, ServerSetVerdict, ServingState};
