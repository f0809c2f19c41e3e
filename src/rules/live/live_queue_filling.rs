//! The rule for a running queue that has used more than half of its maxmemory.

use crate::purpose::{KnownPurpose, Purpose};
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{
    ServerProblem, check_running_servers, current_memory_limit, format_config_set_advice, percent_of_whole,
};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::scene::Scene;
use crate::workload::{LiveServer, Workload};

rule! {
    /// A running queue uses more than half of its maxmemory
    ///
    /// ## What it checks
    /// The rule compares `used_memory` with the running maxmemory of a server whose purpose is `queue`. The finding is medium above
    /// 50%, and high from 95%.
    ///
    /// ## Why it matters
    /// Taking a job is a write too. So a full queue stops its workers as well as its producers, and does not drain by itself.
    /// The server still answers its probes.
    ///
    /// ## Fails
    /// ```yaml
    /// purpose: queue
    /// ---
    /// live: cache-0
    /// info: {maxmemory: 805306368, used_memory: 523449140, maxmemory_policy: noeviction}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// purpose: queue
    /// ---
    /// live: cache-0
    /// info: {maxmemory: 805306368, used_memory: 80530636, maxmemory_policy: noeviction}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: add workers or pause the producers. A full queue also needs a higher maxmemory until it has drained, and the
    /// finding names one if the memory limit has room for it.
    ///
    /// ## Sources
    /// Redis, "Key eviction".
    pub(crate) struct LiveQueueFilling = RuleInfo {
        id: "live-queue-filling",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
        harm: Some(Harm::Outage),
    }
}

const FILLING_PERCENT: u64 = 50;
const FULL_PERCENT: u64 = 95;

impl SceneRule for LiveQueueFilling {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let Some(purpose) = scene.purpose().filter(|purpose| purpose.value == Purpose::Queue) else { return };
        let mut filling = Vec::new();
        check_running_servers::<Self>(&mut filling, scene.workload(), |server| {
            check_queue_memory_use(scene.workload(), server, purpose)
        });
        findings.extend(filling.into_iter().map(|violation| violation.depending_on_purpose(purpose)));
    }
}

fn check_queue_memory_use(workload: &Workload, server: &LiveServer, purpose: &KnownPurpose) -> Option<ServerProblem> {
    let used = server.answers.bytes_counted_for_maxmemory()?;
    let maxmemory = server.answers.info.number(MAXMEMORY)?;
    let used_percent = percent_of_whole(used, maxmemory);
    if maxmemory == 0 || used_percent <= FILLING_PERCENT {
        return None;
    }
    let evicts = server.answers.info.text("maxmemory_policy")?.starts_with("allkeys-");
    let harm = if evicts { "it drops jobs" } else { "its workers stop too" };
    let is_full = used_percent >= FULL_PERCENT;
    Some(ServerProblem {
        severity: if is_full { Severity::High } else { Severity::Medium },
        gap: fraction_of(used, maxmemory),
        message: format!(
            "{} uses {used_percent}% of maxmemory {}; when it is full, {harm}",
            purpose.describe_as_purpose_with_evidence(),
            size::format_redis_size(maxmemory)
        ),
        fix: if is_full {
            advise_on_full_queue(workload, server, used.max(maxmemory))
        } else {
            "add workers, or pause the producers".to_owned()
        },
    })
}

fn advise_on_full_queue(workload: &Workload, server: &LiveServer, full_bytes: u64) -> String {
    const MIB: u64 = 1 << 20;
    let raised_maxmemory = full_bytes.saturating_add((full_bytes / 10).max(MIB)) / MIB * MIB;
    if current_memory_limit(workload, server).is_some_and(|limit| memory_needed_without_fork(raised_maxmemory) > limit)
    {
        return "pause the producers, and raise the memory limit and then maxmemory by a tenth".to_owned();
    }
    let raise = format_config_set_advice(server, MAXMEMORY, &size::format_redis_size(raised_maxmemory));
    format!("pause the producers, {raise}, and set it back once the queue has drained")
}
