//! The rule for slots of a running Redis Cluster that no master serves.

use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{ServerProblem, check_running_servers, count_uncovered_slots};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::workload::{LiveServer, SLOTS, Workload};

rule! {
    /// Slots of a running Redis Cluster have no working master
    ///
    /// ## What it checks
    /// The rule reads `CLUSTER INFO`. It reports any of the 16384 slots that are unassigned, or whose master has failed in the view
    /// of most masters (`cluster_slots_fail`). If only this node can't reach the master, `live-cluster-not-ok` is reported instead.
    /// The numbers of the missing slots come from `CLUSTER SHARDS` (Redis 7).
    ///
    /// ## Why it matters
    /// Keys in these slots can be neither read nor written; with `cluster-require-full-coverage yes`, the default, no key can.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// cluster: {cluster_state: fail, cluster_slots_assigned: 16384, cluster_slots_fail: 5461, cluster_known_nodes: 6}
    /// served: [0-5460, 10923-16383]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// cluster: {cluster_state: ok, cluster_slots_assigned: 16384, cluster_slots_ok: 16384, cluster_known_nodes: 6}
    /// served: [0-16383]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: bring the master back with its data, promote a replica, or assign the slots again without their data.
    ///
    /// ## Sources
    /// Redis, "Redis cluster specification"; `CLUSTER INFO`, `CLUSTER SHARDS`.
    pub(crate) struct LiveSlotsUncovered = RuleInfo {
        id: "live-slots-uncovered",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
        harm: Some(Harm::Outage),
    }
}

/// The maximum number of slot ranges that a message lists.
const MAX_LISTED_RANGES: usize = 4;

impl ModelRule for LiveSlotsUncovered {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let all = u64::from(SLOTS);
            let missing = count_uncovered_slots(server)
                .filter(|missing| *missing > 0 && !server.answers.has_uptime_under_ten_seconds())?;
            Some(ServerProblem {
                severity: Severity::High,
                gap: fraction_of(missing, all),
                message: format!(
                    "{missing} of {all} slots have no working master{}",
                    format_uncovered_slot_ranges(server)
                ),
                fix: advise_on_uncovered_slots(workload, server),
            })
        });
    }
}

/// Returns the advice for uncovered slots. It has no command that can lose data, because one node's view of the Cluster
/// may be stale.
fn advise_on_uncovered_slots(workload: &Workload, server: &LiveServer) -> String {
    let (cluster, name) = (&server.answers.cluster, &server.name);
    if cluster.number("cluster_slots_fail").is_some_and(|failed| failed > 0) {
        return format!("bring back the master that `CLUSTER NODES` on {name} marks `fail`, or one of its replicas");
    }
    if cluster.number("cluster_known_nodes").is_some_and(|nodes| nodes > 1) {
        return "find the unassigned slots with `redis-cli --cluster check`, and assign them to masters".to_owned();
    }
    if workload.live.iter().any(|other| other.answers.cluster.number("cluster_known_nodes") > Some(1)) {
        return format!("add {name} to the existing cluster with `redis-cli --cluster add-node`");
    }
    "the node knows no others: add it to its cluster, or form one with `redis-cli --cluster create`".to_owned()
}

/// Lists the first slot ranges that no online master serves, in parentheses; empty if the ranges are unknown.
fn format_uncovered_slot_ranges(server: &LiveServer) -> String {
    let Some(served) = &server.answers.served_slots else { return String::new() };
    let mut served = served.clone();
    served.sort_by_key(|range| *range.start());
    let (mut next, mut missing) = (0, Vec::new());
    for range in served {
        if *range.start() > next {
            missing.push(format!("{next}-{}", range.start() - 1));
        }
        next = next.max(range.end().saturating_add(1));
    }
    if next < SLOTS {
        missing.push(format!("{next}-{}", SLOTS - 1));
    }
    if missing.len() > MAX_LISTED_RANGES {
        missing.truncate(MAX_LISTED_RANGES);
        missing.push("…".to_owned());
    }
    if missing.is_empty() { String::new() } else { format!(" ({})", missing.join(", ")) }
}
