//! The rule for a running server whose cache hit ratio is below 90%.

use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{ServerProblem, check_running_servers, percent_of_whole};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::workload::Workload;

rule! {
    /// The cache hit ratio of a running server is below 90%
    ///
    /// ## What it checks
    /// The rule computes the hit ratio from `keyspace_hits` and `keyspace_misses` of `INFO`, once there were at least 10,000
    /// lookups. Both numbers count from the server's start.
    ///
    /// ## Why it matters
    /// Each miss of a cache is a request to the backend. For a server that holds queues or locks, misses are normal.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// info: {keyspace_hits: 60000, keyspace_misses: 40000}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// info: {keyspace_hits: 96000, keyspace_misses: 4000}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: more memory, longer times to live, or nothing at all.
    ///
    /// ## Sources
    /// Redis, "INFO", section stats.
    pub(crate) struct LiveHitRatioBelow90 = RuleInfo {
        id: "live-hit-ratio-below-90",
        group: "live",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

/// The number of key lookups below which the hit ratio is not meaningful.
const MIN_LOOKUPS: u64 = 10_000;
const MIN_HIT_PERCENT: u64 = 90;

impl ModelRule for LiveHitRatioBelow90 {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let info = &server.answers.info;
            let (hits, misses) = (info.number("keyspace_hits")?, info.number("keyspace_misses")?);
            let lookups = hits.saturating_add(misses);
            if lookups < MIN_LOOKUPS || percent_of_whole(hits, lookups) >= MIN_HIT_PERCENT {
                return None;
            }
            let is_evicting = info.number("evicted_keys").is_some_and(|evicted| evicted > 0);
            let fix = if is_evicting {
                "raise the memory limit and maxmemory: the server evicts keys"
            } else {
                "check the TTLs, and which clients read keys that do not exist"
            };
            Some(ServerProblem {
                severity: Severity::Low,
                gap: fraction_of(misses, lookups),
                message: format!("the hit ratio is {}% over {lookups} lookups", percent_of_whole(hits, lookups)),
                fix: fix.to_owned(),
            })
        });
    }
}
