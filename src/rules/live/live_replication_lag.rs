//! The rule for a running replica that is behind its master or disconnected from it.

use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{ServerProblem, check_running_servers};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::maxmemory::size;
use crate::workload::{Answers, MemoryContent, Workload};

rule! {
    /// A running replica is behind its master
    ///
    /// ## What it checks
    /// On a replica, the rule reports a link to the master that is down, unless the replica is syncing or loading. A link that has
    /// never been up is checked again for 8 seconds, because a master waits before the first sync (`repl-diskless-sync-delay`).
    ///
    /// On a master, it reports an online replica that has not answered for 10 seconds, or is further behind than the backlog holds.
    /// Replicas acknowledge once a second, so they get 5 seconds to reach the offset that the master had at first.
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
    /// Manual fix: the cause is the network, the master's password, or a replica that is too slow.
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

/// The seconds for which a replica's link may be down. A shorter interruption is a failover or a restart of the master.
const MAX_DOWN_SECONDS: u64 = 10;

impl ModelRule for LiveReplicationLag {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            if server.answers.has_uptime_under_ten_seconds() {
                return None;
            }
            report_master_link_down(workload, &server.answers).or_else(|| report_most_lagging_replica(&server.answers))
        });
    }
}

/// Reports a replica whose master does not answer.
fn report_master_link_down(workload: &Workload, answers: &Answers) -> Option<ServerProblem> {
    if !answers.is_master_link_down_and_not_syncing() {
        return None;
    }
    let message = match answers.info.number("master_link_down_since_seconds") {
        Some(since) if since < MAX_DOWN_SECONDS => return None,
        Some(since) => format!("the link to its master has been down for {since} seconds"),
        // The master may be configured to delay the first sync for longer than the audit waited.
        None if workload
            .live
            .iter()
            .any(|other| !other.answers.list_info_lines_of_replicas_in_state("wait_bgsave").is_empty()) =>
        {
            return None;
        }
        None => "has never synced with its master".to_owned(),
    };
    let fix =
        "read the replica's log; the usual causes are a wrong master address, a wrong `masterauth` or a NetworkPolicy";
    Some(ServerProblem { severity: Severity::High, gap: 1.0, message, fix: fix.to_owned() })
}

/// Reports the replica that lags furthest behind this master.
fn report_most_lagging_replica(answers: &Answers) -> Option<ServerProblem> {
    let replica = answers.list_lagging_replicas().into_iter().max_by_key(|replica| (replica.bytes, replica.seconds))?;
    let behind = size::format_mb_rounded_up(replica.bytes);
    Some(ServerProblem {
        severity: Severity::Medium,
        gap: fraction_of(replica.bytes, answers.info.number("repl_backlog_size")?),
        message: if replica.has_stopped_acknowledging() {
            format!("a replica has not answered for {} seconds and is {behind} behind", replica.seconds)
        } else {
            format!("a replica is {behind} behind, more than the replication backlog holds")
        },
        fix: format!(
            "check the replica's CPU and network; a larger `repl-backlog-size` avoids a full sync{}",
            describe_room_for_backlog(answers)
        ),
    })
}

fn describe_room_for_backlog(answers: &Answers) -> String {
    let Some(maxmemory) = answers.info.number(size::MAXMEMORY).filter(|bytes| *bytes > 0) else { return String::new() };
    let reserved = ReservedMemory::for_running_server(answers);
    match reserved.largest_backlog(maxmemory, answers.bytes_of(MemoryContent::Data)) {
        room if room > reserved.backlog => {
            format!(", but counts toward maxmemory, which has room for {}", size::format_redis_size(room))
        }
        _ => ", but needs a higher maxmemory first".to_owned(),
    }
}
