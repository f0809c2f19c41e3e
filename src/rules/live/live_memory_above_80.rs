//! The rule for a running server that has used most of its maxmemory.

use crate::purpose::Purpose;
use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{
    ServerProblem, advise_on_full_server, check_running_servers, describe_what_fills_server, percent_of_whole,
};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::scene::Scene;
use crate::workload::Workload;

rule! {
    /// A running server uses more than 80% of its maxmemory
    ///
    /// ## What it checks
    /// The rule compares `used_memory` of `INFO` with the running maxmemory, without the buffers that Redis itself leaves out
    /// (`mem_not_counted_for_evict`). A server with an `allkeys-*` policy is meant to be full; see `live-evicting`
    /// and `live-hit-ratio-below-90` for it. For a queue, `live-queue-filling` applies instead.
    ///
    /// ## Why it matters
    /// At 100% a server without eviction refuses every write, and one that evicts keys with a time to live loses them early.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// info: {maxmemory: 805306368, used_memory: 724775731, maxmemory_policy: noeviction}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// info: {maxmemory: 805306368, used_memory: 402653184, maxmemory_policy: noeviction}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. If the memory limit leaves room for a higher maxmemory, the finding gives the command that sets it until the
    /// next start. Otherwise raise the limit, or delete keys. If the replication backlog, client buffers or scripts take more than
    /// the data, the advice is about those.
    ///
    /// ## Sources
    /// Redis, "Key eviction".
    pub(crate) struct LiveMemoryAbove80 = RuleInfo {
        id: "live-memory-above-80",
        group: "live",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

/// The highest share of maxmemory, in percent, that a server may use without a finding.
const MAX_USED_PERCENT: u64 = 80;

impl ModelRule for LiveMemoryAbove80 {
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let is_queue = scene.purpose().is_some_and(|purpose| purpose.value == Purpose::Queue);
        let mut violations = Vec::new();
        self.check(scene.context(), &mut violations, scene.workload());
        findings.extend(violations.into_iter().map(|violation| violation.waived_if(is_queue)));
    }

    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let info = &server.answers.info;
            let (used, maxmemory) = (server.answers.bytes_counted_for_maxmemory()?, info.number(MAXMEMORY)?);
            let is_cache = info.text("maxmemory_policy")?.starts_with("allkeys-");
            if is_cache || maxmemory == 0 || percent_of_whole(used, maxmemory) <= MAX_USED_PERCENT {
                return None;
            }
            let (used_text, maxmemory_text) = (size::format_mb_rounded_up(used), size::format_redis_size(maxmemory));
            Some(ServerProblem {
                severity: Severity::Medium,
                gap: fraction_of(used, maxmemory),
                message: format!(
                    "uses {used_text}, {}% of maxmemory {maxmemory_text}{}",
                    percent_of_whole(used, maxmemory),
                    describe_what_fills_server(&server.answers)
                ),
                fix: advise_on_full_server(context, workload, server),
            })
        });
    }
}
