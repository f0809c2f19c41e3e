//! A running replica that is behind its master, or has lost it.

use crate::rules::context::Context;
use crate::rules::finding::{Finding, Severity};
use crate::rules::gap::share;
use crate::rules::info::{Doors, FixSafety};
use crate::rules::live_check::{Wrong, check_running, is_fresh};
use crate::rules::maxmemory::size;
use crate::rules::profile::{AUDIT, Profiles};
use crate::rules::registry::{Rule, rule};
use crate::workload::{Fields, Workload};

rule! {
    /// A running replica is behind its master
    ///
    /// ## What it checks
    /// By `INFO replication` of a replica that its link to the master is up, unless it is being copied right now; by that of a master
    /// that each replica that is online has answered within the last 10 seconds, and that it lacks less than the backlog holds.
    ///
    /// ## Why it matters
    /// A failover loses what the replica has not got. One that lacks more than the backlog needs a full copy after the next
    /// interruption, for which the master forks.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-1
    /// info: {role: slave, master_link_status: down, master_link_down_since_seconds: 340, master_sync_in_progress: 0}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-1
    /// info: {role: slave, master_link_status: up, master_last_io_seconds_ago: 0, master_sync_in_progress: 0}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// A human must choose: the cause is the network, the master's password, or a replica that is too slow.
    ///
    /// ## Sources
    /// Redis, "Redis replication" and "INFO", section replication.
    pub(crate) struct LiveReplicationLag = RuleInfo {
        id: "live-replication-lag",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

/// A replica answers each second.
const MAX_SECONDS: u64 = 10;

impl Rule for LiveReplicationLag {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running::<Self>(findings, workload, |server| {
            if is_fresh(server) {
                return None;
            }
            let info = &server.answers.info;
            lost_master(info).or_else(|| slow_replica(info))
        });
    }
}

/// A replica whose master does not answer.
fn lost_master(info: &Fields) -> Option<Wrong> {
    let is_down = info.text("master_link_status") == Some("down") && info.number("master_sync_in_progress") == Some(0);
    // A link that was never up says -1.
    let since = info.number("master_link_down_since_seconds");
    if !is_down || since.is_some_and(|since| since < MAX_SECONDS) {
        return None;
    }
    let since = since.map_or_else(|| "and never was up".to_owned(), |since| format!("for {since} seconds"));
    Some(Wrong {
        severity: Severity::High,
        gap: 1.0,
        message: format!("its link to the master is down {since}"),
        fix: "look at its log: the address, the password (`masterauth`) or a NetworkPolicy keeps it away".to_owned(),
    })
}

/// The replica of a master that lacks the most.
fn slow_replica(info: &Fields) -> Option<Wrong> {
    let (sent, backlog) = (info.number("master_repl_offset")?, info.number("repl_backlog_size")?);
    let mut slowest: Option<(u64, u64)> = None;
    for (name, value) in info.iter() {
        let is_replica = name.strip_prefix("slave").is_some_and(|number| number.parse::<u32>().is_ok());
        if !is_replica || find_field(value, "state") != Some("online") {
            continue;
        }
        let number = |name| find_field(value, name)?.parse::<u64>().ok();
        let (Some(got), Some(seconds)) = (number("offset"), number("lag")) else { continue };
        slowest = slowest.max(Some((seconds, sent.saturating_sub(got))));
    }
    let (seconds, lacking) = slowest?;
    if seconds < MAX_SECONDS && lacking <= backlog {
        return None;
    }
    Some(Wrong {
        severity: Severity::Medium,
        gap: share(lacking, backlog),
        message: format!("a replica last answered {seconds} seconds ago and lacks {}", size::about(lacking)),
        fix: "look at the replica's CPU and network; a larger `repl-backlog-size` spares it a full copy".to_owned(),
    })
}

/// A field of `ip=10.0.0.7,port=6379,state=online`.
fn find_field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.split(',').find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
}
