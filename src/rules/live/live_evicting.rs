//! A running server that evicts keys.

use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{
    ServerProblem, advise_on_full_server, check_running_servers, percent_of_whole, sanitize_server_text,
};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Fields, Workload};

rule! {
    /// A running server evicts keys
    ///
    /// ## What it checks
    /// The rule reports a server that has `evicted_keys` in `INFO` and is full now. Full means at least 90% of its maxmemory, not
    /// counting replica and AOF buffers. A server that evicted keys earlier and has room again passes.
    ///
    /// ## Why it matters
    /// Evicted keys are gone. The finding is low for a cache, which is meant to evict and only loses hits. It is medium if the
    /// server persists its keys, or evicts only those with a TTL, because the loss is then probably unintended.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// info: {maxmemory: 805306368, used_memory: 805000000, maxmemory_policy: volatile-lru, evicted_keys: 5210}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// info: {maxmemory: 1610612736, used_memory: 805000000, maxmemory_policy: volatile-lru, evicted_keys: 5210}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix, as for `live-memory-above-80`.
    ///
    /// ## Sources
    /// Redis, "Key eviction".
    pub(crate) struct LiveEvicting = RuleInfo {
        id: "live-evicting",
        group: "live",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

/// The percentage of maxmemory from which a server counts as full. A server that evicts stays just below 100%.
const FULL_PERCENT: u64 = 90;

impl ModelRule for LiveEvicting {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let info = &server.answers.info;
            let (used, maxmemory) = (server.answers.bytes_counted_for_maxmemory()?, info.number(MAXMEMORY)?);
            let evicted = info.number("evicted_keys").filter(|evicted| *evicted > 0)?;
            if maxmemory == 0 || percent_of_whole(used, maxmemory) < FULL_PERCENT {
                return None;
            }
            let policy = sanitize_server_text(info.text("maxmemory_policy")?);
            Some(ServerProblem {
                severity: if is_non_persistent_cache(info) { Severity::Low } else { Severity::Medium },
                gap: fraction_of(used, maxmemory),
                message: format!(
                    "has reached maxmemory {} and evicted {evicted} keys ({policy})",
                    size::format_redis_size(maxmemory)
                ),
                fix: advise_on_full_server(context, workload, server),
            })
        });
    }
}

/// Returns true if `INFO` shows that the server may evict any key and does not persist its data.
fn is_non_persistent_cache(info: &Fields) -> bool {
    let evicts_any_key = info.text("maxmemory_policy").is_some_and(|policy| policy.starts_with("allkeys-"));
    evicts_any_key && info.number("aof_enabled") == Some(0) && info.number("rdb_saves").unwrap_or(0) == 0
}
