//! A single-threaded Redis server whose CPU limit is below the one core that it can use.

use std::fmt::Write as _;

use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::Container;

const ONE_CORE: u64 = 1000;
/// The largest memory size, in bytes, at which a server counts as small.
const SMALL_SERVER_MAX_BYTES: u64 = 512 << 20;
/// The CPU limit in millicores and the memory limit in Mi of Bitnami's resources presets nano, micro and small.
const BITNAMI_PRESET_LIMITS: [(u64, u64); 3] = [(150, 192), (375, 384), (750, 768)];

rule! {
    /// The CPU limit of a server is below one core
    ///
    /// ## What it checks
    /// The rule reports a server whose CPU limit is below 1, also if it is the default of a LimitRange. Sentinels and sidecars
    /// are not checked, and a server with several threads is checked by `io-threads-exceed-cpu` instead.
    ///
    /// The finding is low for a limit of 500m or more, which only a busy server uses up. It is also low for a small server: one
    /// whose memory limit, or else its maxmemory or request, is at most 512Mi.
    ///
    /// ## Why it matters
    /// A limit is a quota for each 100 ms. With 150m, Redis runs for 15 ms and is then stopped for 85 ms, even on an idle
    /// node, and all clients wait. The process that writes a snapshot draws on the same quota.
    ///
    /// ## Fails
    /// ```yaml
    /// resources: {requests: {cpu: 250m}, limits: {cpu: 250m}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// resources: {requests: {cpu: 250m}, limits: {cpu: 1}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Choose between a higher limit and none: quotas may count limits, or demand one.
    ///
    /// ## Sources
    /// Linux, "CFS Bandwidth Control".
    pub(crate) struct CpuLimitBelowOneCore = RuleInfo {
        id: "cpu-limit-below-one-core",
        group: "cpu",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(WARN),
        follows_resources: true,
    }
}

impl SceneRule for CpuLimitBelowOneCore {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some(limit) = scene.effective_cpu_resources(server).and_then(|cpu| cpu.limit) else { continue };
            if limit.0 >= ONE_CORE || scene.find_directive_with_most_threads(server).is_some() {
                continue;
            }
            let mut message = format!(
                "the CPU limit {limit} is below one core: under load Redis is throttled for {} ms of every 100",
                (ONE_CORE - limit.0) / 10
            );
            let memory = server.memory.limit_bytes().unwrap_or_default() >> 20;
            // In Bitnami's presets the memory request is always below the limit, so equal values are the user's own.
            let is_set_by_user = server.memory.request.as_ref().is_some_and(|request| request.bytes >> 20 == memory);
            if workload.flavour.name().starts_with("bitnami")
                && BITNAMI_PRESET_LIMITS.contains(&(limit.0, memory))
                && !is_set_by_user
            {
                let _ = write!(
                    message,
                    "; this and the memory limit {memory}Mi are the chart's resourcesPreset: your own resources are not set"
                );
            }
            let message = ViolationMessage::with_container_label(&server.name, message);
            let limit_pointer = server.at.join("resources/limits/cpu");
            let (at, fix) = match limit_pointer.find(scene.object()) {
                Some(_) => (limit_pointer, AdviceOption::from(AdviceStep::CpuLimit(1))),
                None => (
                    server.at.clone(),
                    AdviceStep::CpuLimit(1).suggest_with_note("this one is a LimitRange's or the Pod's").into(),
                ),
            };
            let is_minor = limit.0 >= ONE_CORE / 2 || has_little_memory(server);
            let severity = if is_minor { Severity::Low } else { Severity::Medium };
            let finding = Self::finding(workload, &server.name, workload.place(at), message).with_severity(severity);
            findings.push(finding.with_gap_to_allowed_value(fraction_of(ONE_CORE - limit.0, ONE_CORE)).with_fix(fix));
        }
    }
}

fn has_little_memory(server: &Container) -> bool {
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value()).map(|setting| setting.value);
    let request = server.memory.request.as_ref().map(|request| request.bytes);
    let size = [server.memory.limit_bytes(), maxmemory, request].into_iter().flatten().find(|bytes| *bytes > 0);
    size.is_some_and(|bytes| bytes <= SMALL_SERVER_MAX_BYTES)
}

#[cfg(test)]
mod tests {
    use super::CpuLimitBelowOneCore as Rule;
    use crate::rules::testing::{advises, finds, passes};

    #[test]
    fn one_core_or_no_limit_passes() {
        finds::<Rule>(
            "resources: {limits: {cpu: 150m}}",
            "150m is below one core: under load Redis is throttled for 85 ms",
        );
        finds::<Rule>("resources: {limits: {cpu: 0.999}}", "999m");
        for limit in ["1", "1000m", "0", "~", "'${CPU}'"] {
            passes::<Rule>(&format!("resources: {{requests: {{cpu: 100m}}, limits: {{cpu: {limit}}}}}"));
        }
    }

    #[test]
    fn the_preset_of_a_bitnami_chart_is_named() {
        let preset = "{image: 'bitnami/redis-cluster:8.2.1', resources: {limits: {cpu: 150m, memory: 192Mi}}}";
        finds::<Rule>(preset, "192Mi are the chart's resourcesPreset");
    }

    #[test]
    fn the_default_of_a_limit_range_counts() {
        advises::<Rule>(
            "{}\n---\n{apiVersion: v1, kind: LimitRange, metadata: {name: a, namespace: shop}, \
             spec: {limits: [{type: Container, default: {cpu: 500m}}]}}",
            "a LimitRange's",
        );
    }

    #[test]
    fn skips_sentinels_and_multithreaded_servers() {
        passes::<Rule>("{command: [redis-sentinel, /etc/sentinel.conf], resources: {limits: {cpu: 100m}}}");
        passes::<Rule>("{args: [--io-threads, '4'], resources: {limits: {cpu: 500m}}}");
    }
}
