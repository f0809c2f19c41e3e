//! The rule for running Sentinels of which too few are reachable to agree on a failover.

use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{
    ServerProblem, check_running_servers, quote_for_redis_cli, sanitize_server_text,
};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::workload::Workload;

rule! {
    /// Running Sentinels could not agree on a failover
    ///
    /// ## What it checks
    /// The rule runs `SENTINEL CKQUORUM` on each Sentinel, for every master that it watches. A failover requires a quorum of
    /// Sentinels to declare the master down, and a majority to elect the one that acts.
    ///
    /// ## Why it matters
    /// Everything works until the master fails. Then no replica is promoted.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// masters: [{name: mymaster, ckquorum: NOQUORUM 1 usable Sentinels., num-other-sentinels: 2, quorum: 2}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// masters: [{name: mymaster, ckquorum: OK 3 usable Sentinels., num-other-sentinels: 2, quorum: 2}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. Sentinels that are gone for good count until `SENTINEL RESET` makes the others forget them, one Sentinel
    /// after the other.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel".
    pub(crate) struct LiveQuorumUnreachable = RuleInfo {
        id: "live-quorum-unreachable",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

impl ModelRule for LiveQuorumUnreachable {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            if server.answers.has_uptime_under_ten_seconds() {
                return None;
            }
            let masters = server.answers.masters.iter();
            let mut without_quorum = masters.filter(|master| is_quorum_lost(master.text("ckquorum")));
            let master = without_quorum.next()?;
            let known = master.number("num-other-sentinels")?.saturating_add(1);
            let usable = master.text("ckquorum").and_then(parse_usable_sentinel_count).unwrap_or(0);
            let other_count = without_quorum.count();
            let others = if other_count == 0 {
                String::new()
            } else {
                format!("; {other_count} other masters are affected too")
            };
            Some(ServerProblem {
                severity: Severity::High,
                gap: fraction_of(known.saturating_sub(usable), known),
                message: format!(
                    "a failover is impossible: {usable} of {known} Sentinels are reachable, and the quorum is {}{others}",
                    master.number("quorum")?
                ),
                fix: format!(
                    "bring the missing Sentinels back; if they are gone for good, run `SENTINEL RESET {}` on the others, 30 s apart",
                    quote_for_redis_cli(
                        master.text("name").filter(|name| sanitize_server_text(name) == *name).unwrap_or("*")
                    )
                ),
            })
        });
    }
}

fn is_quorum_lost(ckquorum_reply: Option<&str>) -> bool {
    ckquorum_reply.is_some_and(|ckquorum_reply| ckquorum_reply.starts_with("NOQUORUM"))
}

/// Parses the number of usable Sentinels from a reply such as `NOQUORUM 1 usable Sentinels. …`.
fn parse_usable_sentinel_count(ckquorum_reply: &str) -> Option<u64> {
    ckquorum_reply.split(' ').nth(1)?.parse().ok()
}
