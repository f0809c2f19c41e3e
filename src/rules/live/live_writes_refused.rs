//! The rule for a running server that has refused writes, whether or not it is still full.

use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{ServerProblem, advise_on_full_server, check_running_servers};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Answers, Workload};

rule! {
    /// A running server has refused writes because it was full
    ///
    /// ## What it checks
    /// The rule reports any `errorstat_OOM` in `INFO`, which Redis has since 6.2. The count lasts until a restart or `CONFIG RESETSTAT`.
    ///
    /// ## Why it matters
    /// A maxmemory turns an OOM kill into refused writes. The Pod stays ready, and after a burst the server looks healthy again, so only
    /// its clients know of the errors.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// info: {maxmemory: 805306368, used_memory: 2097152, used_memory_peak: 805306368, uptime_in_seconds: 10800, errorstat_OOM: count=74}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// info: {maxmemory: 805306368, used_memory: 2097152, used_memory_peak: 402653184, uptime_in_seconds: 10800}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. Give the server room for its bursts, or let it evict keys if it is a cache.
    ///
    /// ## Sources
    /// OT-CONTAINER-KIT/redis-operator#1760.
    pub(crate) struct LiveWritesRefused = RuleInfo {
        id: "live-writes-refused",
        group: "live",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

impl ModelRule for LiveWritesRefused {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let message = describe_refused_writes(&server.answers)?;
            let fix = if server.answers.has_room_for_its_peak() {
                "it has room for that peak now; `CONFIG RESETSTAT` clears the count".to_owned()
            } else {
                advise_on_full_server(context, workload, server)
            };
            Some(ServerProblem { severity: Severity::Medium, gap: 1.0, message, fix })
        });
    }
}

/// Returns `None` if the server has refused none.
pub(crate) fn describe_refused_writes(answers: &Answers) -> Option<String> {
    let number = |name: &str| answers.info.number(name).unwrap_or(0);
    let writes = match answers.count_refused_writes() {
        0 => return None,
        1 => "1 write".to_owned(),
        count => format!("{count} writes"),
    };
    let uptime = match number("uptime_in_seconds") / 60 {
        minutes @ ..120 => format!("{} min", minutes + 1),
        minutes @ ..2880 => format!("{} hours", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    };
    Some(format!(
        "has refused {writes} with OOM in its uptime of {uptime}; its peak was {}, and its maxmemory is {}",
        size::format_mb_rounded_up(number("used_memory_peak")),
        size::format_redis_size(number(MAXMEMORY))
    ))
}
