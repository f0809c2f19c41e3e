//! Slots of a running Redis Cluster that no master serves.

use crate::rules::context::Context;
use crate::rules::finding::{Finding, Severity};
use crate::rules::gap::share;
use crate::rules::info::{Doors, FixSafety};
use crate::rules::live_check::{Wrong, check_running, is_fresh};
use crate::rules::profile::{AUDIT, Profiles};
use crate::rules::registry::{Rule, rule};
use crate::workload::{LiveServer, SLOTS, Workload};

rule! {
    /// Slots of a running Redis Cluster are served by nobody
    ///
    /// ## What it checks
    /// `cluster_slots_ok` of `CLUSTER INFO` is 16384. Which slots are missing comes from `CLUSTER SHARDS` (Redis 7).
    ///
    /// ## Why it matters
    /// Keys in these slots can be neither read nor written; with `cluster-require-full-coverage yes`, the default, no key can.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// cluster: {cluster_state: fail, cluster_slots_assigned: 16384, cluster_slots_ok: 10923, cluster_known_nodes: 6}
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
    /// A human must choose: whether the master comes back with its data, a replica takes its place, or the slots start empty.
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
    }
}

/// Runs of slots that a message names.
const MAX_NAMED: usize = 4;

impl Rule for LiveSlotsUncovered {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running::<Self>(findings, workload, |server| {
            if is_fresh(server) {
                return None;
            }
            let cluster = &server.answers.cluster;
            let (all, served) = (u64::from(SLOTS), cluster.number("cluster_slots_ok")?);
            if served >= all {
                return None;
            }
            let missing = all - served;
            let (assigned, nodes) = (cluster.number("cluster_slots_assigned")?, cluster.number("cluster_known_nodes")?);
            let fix = match assigned {
                0 if nodes <= 1 => "make the cluster: `redis-cli --cluster create`",
                _ if assigned < all => "give the slots to masters: `redis-cli --cluster fix`",
                _ => "bring the master of these slots back, or make a replica take over: `CLUSTER FAILOVER TAKEOVER`",
            };
            Some(Wrong {
                severity: Severity::High,
                gap: share(missing, all),
                message: format!("{missing} of {all} slots are served by nobody{}", describe_slots(server)),
                fix: fix.to_owned(),
            })
        });
    }
}

/// The first runs of slots that no master serves which is online, where that is known.
fn describe_slots(server: &LiveServer) -> String {
    let Some(served) = &server.answers.served_slots else { return String::new() };
    let mut served = served.clone();
    served.sort_by_key(|run| *run.start());
    let (mut next, mut missing) = (0, Vec::new());
    for run in served {
        if *run.start() > next {
            missing.push(format!("{next}-{}", run.start() - 1));
        }
        next = next.max(run.end().saturating_add(1));
    }
    if next < SLOTS {
        missing.push(format!("{next}-{}", SLOTS - 1));
    }
    if missing.len() > MAX_NAMED {
        missing.truncate(MAX_NAMED);
        missing.push("…".to_owned());
    }
    if missing.is_empty() { String::new() } else { format!(" ({})", missing.join(", ")) }
}
