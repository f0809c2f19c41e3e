//! Decides whether running servers serve, why not, and which step ends the outage.
//!
//! The answers of servers (`member`) are grouped into sets (`sets`), and each set gets one verdict (`judge`). A server that has
//! ended is diagnosed by its last messages (`last_words`). A step is data here (`cure`); `report` writes it as a command line.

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
