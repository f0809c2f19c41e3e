//! A running server whose resident memory (RSS) is much larger than its data.

use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{
    ServerProblem, check_running_servers, format_config_set_advice, percent_of_whole,
};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::maxmemory::size;
use crate::workload::Workload;

rule! {
    /// A running server holds far more memory than its data take
    ///
    /// ## What it checks
    /// The rule reports a server whose `used_memory_rss` in `INFO` is more than 1.5 times its `used_memory`, and at least 100 MiB above
    /// it. The second condition keeps out small servers, which always look fragmented because the program itself counts too.
    ///
    /// ## Why it matters
    /// maxmemory counts only the data, but the kernel counts all memory that the process holds. So a server can be killed although
    /// its maxmemory is right. The finding is medium from 90% of the memory limit, and otherwise low.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// info: {used_memory: 419430400, used_memory_rss: 1020054732, active_defrag_running: 0}
    /// limit: 1Gi
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// info: {used_memory: 419430400, used_memory_rss: 461373440, active_defrag_running: 0}
    /// limit: 1Gi
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. `CONFIG SET activedefrag yes` gives memory back at the cost of CPU time; a build without it refuses, and
    /// changes nothing.
    ///
    /// ## Sources
    /// Redis, "Memory optimization"; redis.conf, "Active defragmentation".
    pub(crate) struct LiveFragmented = RuleInfo {
        id: "live-fragmented",
        group: "live",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

const MAX_RSS_PERCENT_OF_DATA: u64 = 150;
const MIN_WASTED_BYTES: u64 = 100 << 20;
/// The percentage of the memory limit from which a server's RSS counts as near the limit.
const NEAR_LIMIT_PERCENT: u64 = 90;

impl ModelRule for LiveFragmented {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let info = &server.answers.info;
            let (used, rss) = (info.number("used_memory")?, info.number("used_memory_rss")?);
            if percent_of_whole(rss, used) <= MAX_RSS_PERCENT_OF_DATA || rss.saturating_sub(used) < MIN_WASTED_BYTES {
                return None;
            }
            let is_near_limit =
                server.limit_bytes.is_some_and(|limit| percent_of_whole(rss, limit) >= NEAR_LIMIT_PERCENT);
            let limit = match server.limit_bytes {
                Some(limit) if is_near_limit => format!(", {}% of the memory limit", percent_of_whole(rss, limit)),
                _ => String::new(),
            };
            let is_defragmenting = info.number("active_defrag_running").is_some_and(|running| running > 0);
            Some(ServerProblem {
                severity: if is_near_limit { Severity::Medium } else { Severity::Low },
                gap: fraction_of(rss - used, used),
                message: format!(
                    "RSS is {} for {} of data{limit}",
                    size::format_mb_rounded_up(rss),
                    size::format_mb_rounded_up(used)
                ),
                fix: if is_defragmenting {
                    "wait: active defragmentation is running".to_owned()
                } else if info.text("mem_allocator").is_some_and(|allocator| !allocator.starts_with("jemalloc")) {
                    "restart the Pod when it suits you: this build has no active defragmentation".to_owned()
                } else {
                    format_config_set_advice(server, "activedefrag", "yes")
                },
            })
        });
    }
}
