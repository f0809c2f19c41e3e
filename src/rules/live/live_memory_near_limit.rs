//! The rule for a running server whose memory use is close to its container's limit.

use crate::kubernetes::Quantity;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{
    ServerProblem, check_running_servers, current_memory_limit, is_maxmemory_too_high_for_limit, percent_of_whole,
    size_limit_for_data,
};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::resilient::ForkBehavior;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::scene::Scene;
use crate::workload::LiveServer;

rule! {
    /// A running server is close to its container's memory limit
    ///
    /// ## What it checks
    /// The rule compares the memory in use with the container's current limit. It takes the larger of `used_memory`
    /// and `used_memory_rss` of `INFO`, after subtracting 12 MiB for the program itself from the latter.
    ///
    /// A server is reported above 75% of the limit if nothing will stop its growth: it has no maxmemory, or one that the limit
    /// can't hold. With a maxmemory that fits, it is reported from 90%. A full cache at the maxmemory that the policy derives is
    /// not reported, unless buffers or fragmentation take it well beyond that.
    ///
    /// ## Why it matters
    /// At the limit the kernel kills the server (OOMKilled), and what was not saved is lost. A snapshot or a replica's full sync
    /// needs more memory, and can get there within seconds.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// limit: 256Mi
    /// info: {maxmemory: 0, used_memory: 216006656, used_memory_rss: 224395264}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// limit: 512Mi
    /// info: {maxmemory: 402653184, used_memory: 216006656, used_memory_rss: 224395264}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. Raise the limit first: a maxmemory below the data evicts keys or refuses writes.
    ///
    /// ## Sources
    /// Redis, "INFO", section memory; Kubernetes, "Resource Management for Pods and Containers".
    pub(crate) struct LiveMemoryNearLimit = RuleInfo {
        id: "live-memory-near-limit",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
        harm: Some(Harm::OomKill),
    }
}

/// The RSS of an empty server. It is mostly mapped files, which the kernel can reclaim.
const PROGRAM_BYTES: u64 = 12 << 20;
/// The amount by which the RSS of a healthy, full cache may exceed 1.1 x maxmemory. Small caches exceed it by up to 19
/// MiB on Redis 6.2 to 8.8 and Valkey 9.1.
const RSS_ALLOWANCE: u64 = 32 << 20;
const UNBOUNDED_PERCENT: u64 = 75;
const BOUNDED_PERCENT: u64 = 90;

impl SceneRule for LiveMemoryNearLimit {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        check_running_servers::<Self>(findings, scene.workload(), |server| {
            check_memory_use_against_limit(scene, server)
        });
    }
}

fn check_memory_use_against_limit(scene: &Scene, server: &LiveServer) -> Option<ServerProblem> {
    let (context, workload) = (scene.context(), scene.workload());
    let (info, limit) = (&server.answers.info, current_memory_limit(workload, server)?);
    let (used, maxmemory) = (info.number("used_memory")?, info.number(MAXMEMORY)?);
    let rss = info.number("used_memory_rss").unwrap_or(0);
    let in_use = used.max(rss.saturating_sub(PROGRAM_BYTES));
    let is_unbounded = maxmemory == 0 || is_maxmemory_too_high_for_limit(context, maxmemory, limit);
    let full_cache_bytes = maxmemory.saturating_add(maxmemory / 10);
    let is_healthy_cache = maxmemory <= context.derivation.ratio.of(limit)
        && used <= full_cache_bytes
        && rss <= full_cache_bytes.saturating_add(RSS_ALLOWANCE);
    let is_near = if is_unbounded {
        percent_of_whole(in_use, limit) > UNBOUNDED_PERCENT
    } else {
        percent_of_whole(in_use, limit) >= BOUNDED_PERCENT && !is_healthy_cache
    };
    if !is_near {
        return None;
    }
    let cause = match maxmemory {
        0 => "has no maxmemory".to_owned(),
        _ if is_unbounded => format!("its maxmemory {} does not fit the limit", size::format_redis_size(maxmemory)),
        _ => format!("its maxmemory is {}", size::format_redis_size(maxmemory)),
    };
    // The advised limit is one at which the memory now in use would be 80% of the derived maxmemory.
    let needed = in_use.saturating_add(in_use / 4);
    let sufficient_limit = size::format_quantity(match workload.container_of(server) {
        Some(container) => size_limit_for_data(scene, container, needed),
        None => Sizing::new(context.derivation, ForkBehavior::Maybe).limit(Need::Data(needed), 0),
    });
    Some(ServerProblem {
        severity: Severity::High,
        gap: fraction_of(in_use, limit),
        message: format!(
            "uses {}, {}% of the memory limit {}, and {cause}: it risks being OOMKilled",
            size::format_mi_rounded_up(in_use),
            percent_of_whole(in_use, limit),
            Quantity::of_bytes(limit)
        ),
        fix: if is_unbounded {
            format!(
                "raise the memory limit to at least {sufficient_limit} or delete keys, then set a maxmemory that fits the limit"
            )
        } else {
            format!(
                "raise the memory limit to at least {sufficient_limit}; `MEMORY STATS` shows what buffers and fragmentation take"
            )
        },
    })
}

#[cfg(test)]
mod tests {
    use super::LiveMemoryNearLimit;
    use crate::rules::testing::{advises, finds, passes};

    /// Returns the fixture of a running server from its limit, maxmemory, `used_memory` and RSS, all in MiB.
    fn running_server_yaml(sizes: [u64; 4]) -> String {
        let [limit, maxmemory, used, rss] = sizes.map(|size| size << 20);
        format!(
            "{{live: a, limit: '{limit}', info: {{maxmemory: {maxmemory}, used_memory: {used}, used_memory_rss: {rss}}}}}"
        )
    }

    #[test]
    fn reports_a_server_without_an_effective_maxmemory_above_75_percent() {
        finds::<LiveMemoryNearLimit>(
            &running_server_yaml([256, 0, 206, 214]),
            "uses 206Mi, 80% of the memory limit 256Mi",
        );
        advises::<LiveMemoryNearLimit>(&running_server_yaml([256, 0, 206, 214]), "at least 352Mi");
        finds::<LiveMemoryNearLimit>(&running_server_yaml([256, 2048, 206, 214]), "maxmemory 2048mb does not fit");
        passes::<LiveMemoryNearLimit>(&running_server_yaml([256, 0, 150, 165]));
    }

    #[test]
    fn counts_buffers_and_fragmentation_despite_a_maxmemory() {
        finds::<LiveMemoryNearLimit>(&running_server_yaml([256, 192, 235, 240]), "91% of the memory limit");
        finds::<LiveMemoryNearLimit>(&running_server_yaml([1024, 768, 500, 980]), "uses 968Mi");
    }

    #[test]
    fn a_full_cache_at_the_derived_maxmemory_is_healthy() {
        for sizes in [[32, 24, 24, 45], [128, 96, 96, 120], [256, 192, 192, 225], [8192, 6144, 6144, 6700]] {
            passes::<LiveMemoryNearLimit>(&running_server_yaml(sizes));
        }
    }
}
