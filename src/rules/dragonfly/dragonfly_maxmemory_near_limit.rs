//! A Dragonfly server whose `--maxmemory` is above or too close to its memory limit.

use super::dragonfly_limit_missing::DragonflyLimitMissing;
use crate::rules::advice::remedy::{AdviceOption, Suggestion};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::size;
use crate::rules::scene::{DragonflyServer, DragonflyThreadCount, EffectiveMaxmemory, Scene};

rule! {
    /// Dragonfly's maxmemory leaves no room below the memory limit
    ///
    /// ## What it checks
    /// The rule reports a `--maxmemory` above 90% of the memory limit, also one that a `resourceFieldRef` copies from the limit. The
    /// finding is high above the limit, and medium up to it. Without the flag Dragonfly takes 80%, and passes.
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
        harm: Some(Harm::OomKill),
        is_essential: true,
        replaces: &[DragonflyLimitMissing::INFO.id],
    }
}

impl SceneRule for DragonflyMaxmemoryNearLimit {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for server in scene.list_dragonfly_servers() {
            let (name, memory) = (&server.container.name, &server.container.memory);
            let Some(EffectiveMaxmemory { bytes, flag: Some(at) }) = server.effective_maxmemory() else { continue };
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
            let message = ViolationMessage::with_container_label(
                name,
                format!(
                    "maxmemory {} {relation} the memory limit {limit_text}, so a full Dragonfly {outcome} OOMKilled",
                    size::format_mi_rounded_up(bytes)
                ),
            );
            let finding = Self::finding(scene.workload(), name, at, message).with_severity(severity);
            findings.push(
                finding
                    .with_fix(
                        server
                            .build_manual_advice(suggest_lower_maxmemory_or_higher_limit(scene, &server, bytes, limit)),
                    )
                    .with_gap_to_allowed_value(fraction_of(bytes - max_safe_bytes, bytes)),
            );
        }
    }
}

fn suggest_lower_maxmemory_or_higher_limit(
    scene: &Scene,
    server: &DragonflyServer,
    maxmemory_bytes: u64,
    limit_bytes: u64,
) -> Vec<AdviceOption> {
    let min_maxmemory = match scene.count_dragonfly_threads(server) {
        DragonflyThreadCount::Flag(count, _)
        | DragonflyThreadCount::FlagUnlessDefault(count, _)
        | DragonflyThreadCount::CpuLimit(count)
        | DragonflyThreadCount::CpuLimitOverFlag(count) => Some(count.saturating_mul(DragonflyServer::THREAD_BYTES)),
        DragonflyThreadCount::Node | DragonflyThreadCount::Unknown => None,
    };
    // Both suggestions set `--maxmemory` explicitly, because a variable may derive the flag from the memory limit.
    let new_maxmemory = maxmemory_bytes.max(min_maxmemory.unwrap_or(0));
    let steps = vec![
        AdviceStep::Memory(size::format_mi_rounded_up(new_maxmemory.saturating_add(new_maxmemory.div_ceil(9)))),
        server.step_to_set_flag("maxmemory", &size::format_mi_rounded_up(new_maxmemory)),
    ];
    let ample_limit = size::format_mi_rounded_up(DragonflyServer::memory_limit_for_maxmemory(new_maxmemory));
    let raise =
        Suggestion::new(steps).with_note(format!("a limit of {ample_limit} leaves the room that Dragonfly expects"));
    if min_maxmemory
        .is_none_or(|min_maxmemory| DragonflyServer::memory_limit_for_maxmemory(min_maxmemory) > limit_bytes)
    {
        return vec![raise.into()];
    }
    let lower = server
        .step_to_set_flag("maxmemory", &format!("{}Mi", (limit_bytes / 5 * 4) >> 20))
        .suggest_with_note("80% of the limit");
    vec![lower.into(), raise.into()]
}
