//! A Dragonfly server whose `--maxmemory` is above or too close to its memory limit.

use super::dragonfly_limit_missing::DragonflyLimitMissing;
use crate::rules::finding::Severity;
use crate::rules::gap::share;
use crate::rules::harm::Harm;
use crate::rules::info::FixSafety;
use crate::rules::maxmemory::size;
use crate::rules::profile::{ProfileAction, Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::remedy::{Remedy, Suggestion};
use crate::rules::rule::{Described, SceneRule};
use crate::rules::scene::{Dragonfly, DragonflyMaxmemory as Maxmemory, DragonflyThreads as Threads, Scene};
use crate::rules::step::Step;
use crate::rules::violation::{Message, Violation};

rule! {
    /// Dragonfly's maxmemory leaves no room below the memory limit
    ///
    /// ## What it checks
    /// A `--maxmemory` is at most 90% of the memory limit, also one that a `resourceFieldRef` makes of the limit. The finding is
    /// high above the limit, and medium up to it. Without the flag Dragonfly takes 80%, and passes.
    ///
    /// ## Why it matters
    /// The limit counts the whole process, which holds more than its data. By default Dragonfly lets that grow to 1.25 times
    /// its maxmemory (`--rss_oom_deny_ratio`), so a full server can be killed before it refuses a write.
    ///
    /// ## Fails
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// args: [--maxmemory=2gb, --proactor_threads=2]
    /// resources: {limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// args: [--proactor_threads=2]
    /// resources: {limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// A lower maxmemory has to hold the data, and 256 MiB for each thread, so the advice raises the limit
    /// unless the threads are known to fit 80% of the present one.
    ///
    /// ## Sources
    /// Read in dragonflydb/dragonfly f8eca6d, `src/server/dfly_main.cc` and `server_state.cc`.
    pub(crate) struct DragonflyMaxmemoryNearLimit = RuleInfo {
        id: "dragonfly-maxmemory-near-limit",
        group: "dragonfly",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(WARN.by_severity(&[(Severity::High, ProfileAction::Deny)])),
        since: (0, 3),
    }
    RuleTraits {
        harm: Some(Harm::OomKill),
        is_essential: true,
        replaces: &[DragonflyLimitMissing::INFO.id],
    }
}

impl SceneRule for DragonflyMaxmemoryNearLimit {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        for server in scene.dragonflies() {
            let (name, memory) = (&server.container.name, &server.container.memory);
            let Some(Maxmemory { bytes, flag: Some(at) }) = server.maxmemory() else { continue };
            let (Some(limit), Some(limit_text)) = (memory.most_bytes(), memory.limit_text()) else { continue };
            let max_safe_bytes = limit - limit / 10;
            if bytes <= max_safe_bytes || limit == 0 {
                continue;
            }
            // Tolerate an excess below 1Mi: `resourceFieldRef` rounds the limit up to its divisor, which is usually
            // 1Mi.
            let (severity, relation, outcome) = if bytes.saturating_sub(limit) >= 1 << 20 {
                (Severity::High, "is above", "is")
            } else {
                (Severity::Medium, "leaves no room below", "may be")
            };
            let message = Message::in_container(
                name,
                format!(
                    "maxmemory {} {relation} the memory limit {limit_text}, so a full Dragonfly {outcome} OOMKilled",
                    size::rounded_up(bytes)
                ),
            );
            let finding = Self::finding(scene.workload(), name, at, message).severity(severity);
            findings.push(
                finding
                    .fix(server.suggest(advise(scene, &server, bytes, limit)))
                    .gap(share(bytes - max_safe_bytes, bytes)),
            );
        }
    }
}

fn advise(scene: &Scene, server: &Dragonfly, maxmemory_bytes: u64, limit_bytes: u64) -> Vec<Remedy> {
    let min_maxmemory = match scene.dragonfly_threads(server) {
        Threads::Flag(count, _)
        | Threads::FlagUnlessDefault(count, _)
        | Threads::CpuLimit(count)
        | Threads::CpuLimitOverFlag(count) => Some(count.saturating_mul(Dragonfly::THREAD_BYTES)),
        Threads::Node | Threads::Unknown => None,
    };
    // Both suggestions set `--maxmemory` explicitly, because a variable may derive the flag from the memory limit.
    let new_maxmemory = maxmemory_bytes.max(min_maxmemory.unwrap_or(0));
    let steps = vec![
        Step::Memory(size::rounded_up(new_maxmemory.saturating_add(new_maxmemory.div_ceil(9)))),
        server.set_flag("maxmemory", &size::rounded_up(new_maxmemory)),
    ];
    let ample_limit = size::rounded_up(Dragonfly::limit_for(new_maxmemory));
    let raise = Suggestion::new(steps).note(format!("a limit of {ample_limit} leaves the room that Dragonfly expects"));
    if min_maxmemory.is_none_or(|min_maxmemory| Dragonfly::limit_for(min_maxmemory) > limit_bytes) {
        return vec![raise.into()];
    }
    let lower = server.set_flag("maxmemory", &format!("{}Mi", (limit_bytes / 5 * 4) >> 20)).note("80% of the limit");
    vec![lower.into(), raise.into()]
}
