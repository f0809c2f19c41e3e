//! The rule for a memory limit that fits the data set, but not a snapshot and a slow replica in addition.

use schemars::JsonSchema;
use serde::Deserialize;

use super::maxmemory_missing::MaxmemoryMissing;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::directive::DirectiveValue;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{AUDIT, ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::headroom::{Demand, Writes};
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::size;
use crate::rules::maxmemory::weak_points::ServerAtMaxmemory;
use crate::rules::scene::Scene;
use crate::workload::Container;

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ForkHeadroomThin {
    /// Whether a finding under the policy's own write rate is high instead of medium (default false).
    critical: bool,
}

rule! {
    /// The memory limit is below the server's estimated peak
    ///
    /// ## What it checks
    /// The rule reports a memory limit below the server's estimated peak. `plimsoll size` and the HTML report use the same sum:
    ///
    /// - 1.1 x maxmemory + 12 MiB;
    /// - with RDB, AOF or replicas, the pages that the writes during a snapshot copy: at least 36 MiB, at most maxmemory. A
    ///   snapshot takes as long as maxmemory at 100 MB/s, and longer under a CPU limit below one core;
    /// - with replicas, the hard limit of their output buffer, 256 MiB by default.
    ///
    /// Plimsoll assumes 200 writes a second. The finding is then only info, and is left out if `burst-exceeds-headroom` applies.
    ///
    /// It is medium if the policy says `derive: headroom`. It is also medium if the policy gives `spec.maxmemory.writesPerSecond`,
    /// and the server has replicas or lacks the memory for that rate. A maxmemory above the policy's ratio is reported
    /// by `maxmemory-above-ratio` instead.
    ///
    /// ## Why it matters
    /// A maxmemory of 75% of the limit leaves enough room only under light writes. A snapshot's child process keeps the old copy
    /// of every page that is written meanwhile, and maxmemory does not count a replica's buffer. On cgroup v2, an out-of-memory
    /// kill of the child ends the server too. The sum leaves out fragmentation, which can kill a server by itself.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 768mb, --cluster-enabled, "yes"]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 768mb, --cluster-enabled, "yes"]
    /// resources: {requests: {memory: 1152Mi}, limits: {memory: 1152Mi}}
    /// ```
    ///
    /// ## Parameters
    /// `critical`: makes the medium finding high. The profiles `bounded`, `resilient` and `production` set it.
    ///
    /// ## Fix safety
    /// Under `derive: headroom` the fix lowers maxmemory, which is safe for a new workload and unsafe for a running one.
    /// Otherwise you choose between a higher limit and less data.
    ///
    /// ## Sources
    /// Measured with redis-server 7.0.15: snapshots under writes took 1.13 to 2.07 x maxmemory. redis/redis#10778.
    ForkHeadroomThin = RuleInfo {
        id: "fork-headroom-thin",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(AUDIT)
            .production(WARN.by_severity(&[(Severity::Info, ProfileAction::Audit)]).params(&[("critical", "true")])),
        stage: Some(Stage::Maxmemory),
        settings: Some(SettingGroup::MaxmemoryValue),
        harm: Some(Harm::OomKill),
        chart_topic: Some(ChartTopic::Resources),
        follows_resources: true,
        replaces: &[MaxmemoryMissing::INFO.id],
    }
}

impl SceneRule for ForkHeadroomThin {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let severity = match scene.expected_writes() {
            None => Severity::Info,
            Some(_) if self.critical => Severity::High,
            Some(_) => Severity::Medium,
        };
        for server in workload.servers() {
            let Some(setting) = server.config.as_ref().and_then(|config| config.maxmemory.value()) else { continue };
            let Some(full) = ServerAtMaxmemory::for_container(scene, server) else { continue };
            let is_thin = scene.expected_writes().is_none()
                && full.lacks_memory_to_fork()
                && full.list_oom_scenarios().is_empty();
            if !is_thin && !full.is_limit_too_low_for_policy_load() {
                continue;
            }
            let ServerAtMaxmemory { demand, maxmemory, limit, .. } = full;
            let new_finding = |message| {
                Self::finding(workload, &server.name, setting.origin.clone(), message).with_severity(severity)
            };
            let advice = advise_higher_limit_or_lower_maxmemory(scene, server, demand, maxmemory, limit);
            let mut finding = match full.report_worst_oom_scenario(new_finding) {
                Some(fatal) if advice.applicability == Applicability::Display => fatal,
                Some(fatal) => fatal.with_fix(advice),
                None => {
                    new_finding(describe_peak_memory_breakdown(server, &full, scene.expected_writes())).with_fix(advice)
                }
            };
            finding.is_worse_because_of_replicas = true;
            findings.push(
                finding.with_gap_to_allowed_value(fraction_of(demand.peak(maxmemory).saturating_sub(limit), limit)),
            );
        }
    }
}

fn describe_peak_memory_breakdown(
    server: &Container,
    full: &ServerAtMaxmemory,
    writes: Option<Writes>,
) -> ViolationMessage {
    let (demand, parts) = (full.demand, full.demand.parts(full.maxmemory));
    let mut terms = vec![
        format!("maxmemory {}", size::format_maxmemory_as_configured(server, full.maxmemory)),
        format!("{} of overhead", size::format_mi_rounded_up(parts.overhead)),
    ];
    if parts.fork > 0 {
        let (rate, seconds) = (writes.unwrap_or(Writes::ASSUMED).per_second, demand.snapshot_seconds(full.maxmemory));
        terms.push(format!(
            "{} for a snapshot ({rate} writes/s for {seconds} s)",
            size::format_mi_rounded_up(parts.fork)
        ));
    }
    if parts.replica_buffer > 0 {
        let reader = if demand.feeds_replicas() { "replica" } else { "subscriber" };
        terms.push(format!("{} for a slow {reader}", size::format_mi_rounded_up(parts.replica_buffer)));
    }
    let note =
        if writes.is_none() { "; its maxmemory suffices while writes are light and readers keep up" } else { "" };
    ViolationMessage::with_container_label(
        &server.name,
        format!(
            "its peak may reach {}, above the memory limit {}: {}{note}",
            size::format_mi_rounded_up(demand.peak(full.maxmemory)),
            server.memory.limit_text().unwrap_or_default(),
            terms.join(" + ")
        ),
    )
}

fn advise_higher_limit_or_lower_maxmemory(
    scene: &Scene,
    server: &Container,
    demand: Demand,
    maxmemory: u64,
    limit: u64,
) -> Fix {
    let context = scene.context();
    let peak = demand.with_safety_margin().peak(maxmemory);
    let sizing = Sizing::for_server(context.derivation, scene.workload(), server).with_peak(peak);
    let sufficient_limit = size::format_quantity(sizing.limit(Need::Maxmemory(maxmemory), 0));
    let raise = AdviceOption::from(AdviceStep::RaiseLimit(sufficient_limit));
    let lower_maxmemory = demand.maxmemory(limit, context.derivation.ratio);
    if lower_maxmemory == 0 || demand.peak(lower_maxmemory) > limit {
        return raise.into();
    }
    // An owned maxmemory is never lowered while the memory limit stays the same.
    let is_derived = context.maxmemory_for(scene.workload(), server, limit) == Some(lower_maxmemory);
    match server.memory.limit_text() {
        Some(text) if is_derived && context.derivation.headroom().is_some() => {
            let value =
                DirectiveValue::from(size::format_redis_size(lower_maxmemory)).derived(text, context.derivation.name());
            Fix::for_setting_directive(context, server, size::MAXMEMORY, value, Vec::new())
                .with_advice_options(vec![AdviceStep::LowerMaxmemory(lower_maxmemory).into(), raise])
        }
        _ => Fix::manual_from_options(vec![raise, AdviceStep::LowerMaxmemory(lower_maxmemory).into()]),
    }
}

#[cfg(test)]
mod tests {
    use super::ForkHeadroomThin as Rule;
    use crate::rules::testing::{advises, finds, passes};

    fn server_yaml(args: &str) -> String {
        format!("{{args: [--maxmemory, {args}], resources: {{limits: {{memory: 1Gi}}}}}}")
    }

    #[test]
    fn itemizes_the_peak_and_suggests_both_fixes() {
        let replica = server_yaml("768mb, --replicaof, m, '6379'");
        finds::<Rule>(
            &replica,
            "its peak may reach 1148Mi, above the memory limit 1Gi: maxmemory 768mb + 89Mi of overhead + 36Mi for a snapshot \
             (200 writes/s for 9 s) + 256Mi for a slow replica",
        );
        advises::<Rule>(&replica, "limit to 1148Mi and the request with it, or lower maxmemory to 655mb");
    }

    #[test]
    fn the_default_ratio_fits_a_standalone_server_or_a_small_buffer() {
        passes::<Rule>(&server_yaml("768mb, --appendonly, 'yes'"));
        passes::<Rule>(&server_yaml(
            "768mb, --replicaof, m, '6379', --client-output-buffer-limit, 'replica 64mb 32mb 60'",
        ));
    }

    #[test]
    fn leaves_a_missing_or_too_high_maxmemory_to_other_rules() {
        passes::<Rule>(&server_yaml("'0'"));
        passes::<Rule>(&server_yaml("1000mb"));
    }
}
