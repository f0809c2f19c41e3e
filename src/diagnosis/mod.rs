//! Diagnoses whether running Redis servers can serve clients. For an outage, it finds the cause and a recovery step.
//!
//! `member` holds the replies of one server, `sets` groups the servers that share data, and `judge` gives each set a
//! verdict. `last_words` diagnoses a crashed server from its log. `cure` describes a recovery step as data, which
//! `report` formats as command lines.

mod cluster;
mod crash;
mod cure;
mod history;
mod judge;
mod last_words;
mod member;
mod named_hosts;
mod replication;
mod sentinels;
mod server;
mod services;
mod sets;
mod shape;
#[cfg(test)]
mod tests;
mod verdict;

pub(crate) use self::crash::{Crash, Revision};
pub(crate) use self::cure::{Action, Console, Cure, PasswordSource, Target};
pub(crate) use self::judge::judge_sets;
pub(crate) use self::last_words::LastWords;
pub(crate) use self::member::{Address, Block, Member, MemberPod, Response};
pub(crate) use self::shape::{FrontProxy, Shape, has_data_in_pod};
pub(crate) use self::verdict::{Diagnosis, ServingState, Verdict};
