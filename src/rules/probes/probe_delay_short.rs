//! The rule that reports a liveness probe whose `initialDelaySeconds` is too short for the server to start.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::harm::{Harm, ProbeSymptom};
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::define::profile::{MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::workload::Workload;

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct ProbeDelayShort {
    /// The shortest initial delay allowed, in seconds (default 5).
    minimum: u16,
}

impl Default for ProbeDelayShort {
    fn default() -> Self {
        Self { minimum: 5 }
    }
}

rule! {
    /// A liveness probe starts before Redis could
    ///
    /// ## What it checks
    /// The liveness probe of each server and Sentinel must have an `initialDelaySeconds` of at least 5, unless a
    /// startupProbe delays it. The finding is low if the probe's last try comes after that time anyway, as it does with
    /// the default of three tries in 20 s.
    ///
    /// ## Why it matters
    /// A server reads its data set before it answers. A liveness probe that starts at once counts that time as a
    /// failure.
    ///
    /// ## Fails
    /// ```yaml
    /// livenessProbe:
    ///   tcpSocket: {port: 6379}
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// livenessProbe:
    ///   tcpSocket: {port: 6379}
    ///   timeoutSeconds: 5
    ///   initialDelaySeconds: 5
    /// ```
    ///
    /// ## Parameters
    /// `minimum`: the shortest delay allowed, in seconds (default 5).
    ///
    /// ## Fix safety
    /// Safe: a later first try never fails a probe that passed.
    ///
    /// ## Sources
    /// Kubernetes, "Configure Liveness, Readiness and Startup Probes".
    ProbeDelayShort = RuleInfo {
        id: "probe-delay-short",
        group: "probes",
        severity: Severity::Medium,
        fix: FixSafety::Safe,
        profiles: Profiles::all(MUTATE_OR_WARN),
        stage: Some(Stage::Probes),
        harm: Some(Harm::ProbeKill),
        probe_symptom: Some(ProbeSymptom::NotStarted),
        chart_topic: Some(ChartTopic::Probes),
    }
}

impl ModelRule for ProbeDelayShort {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let minimum = i64::from(self.minimum);
        for redis in workload.redis_containers() {
            let Some(probe) = &redis.probes.liveness else { continue };
            let delay = probe.initial_delay_seconds;
            if redis.probes.startup.is_some() || delay >= minimum || probe.is_open {
                continue;
            }
            let at = probe.at.join("initialDelaySeconds");
            let message = ViolationMessage::with_container_label(
                &redis.name,
                format!("livenessProbe starts after {delay} s, below {minimum} s, and there is no startupProbe"),
            );
            let step = AdviceStep::ProbeTiming { at: at.clone(), seconds: minimum, command: None };
            let is_declared = probe.declared.get("initialDelaySeconds").is_some_and(|value| !value.is_null());
            let fix = Fix::from_step(Applicability::Safe, step).with_replaces_user_value(is_declared);
            #[expect(clippy::cast_precision_loss, reason = "delays are small")]
            let gap = (minimum - delay) as f64 / minimum.max(1) as f64;
            let retries = probe.period_seconds.saturating_mul(probe.failure_threshold.saturating_sub(1));
            let severity = if delay.saturating_add(retries) >= minimum { Severity::Low } else { Severity::Medium };
            let finding = Self::finding(workload, &redis.name, workload.place(at), message)
                .with_consequence("a slow start counts as a failure")
                .with_severity(severity);
            findings.push(finding.with_fix(fix).with_gap_to_allowed_value(gap));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::probes::probe_delay_short::ProbeDelayShort;
    use crate::rules::testing::{fixes, passes};

    #[test]
    fn raises_a_short_delay() {
        fixes::<ProbeDelayShort>(
            "livenessProbe: {tcpSocket: {port: 6379}, initialDelaySeconds: 1}",
            "livenessProbe: {tcpSocket: {port: 6379}, initialDelaySeconds: 5}",
        );
    }

    #[test]
    fn accepts_a_short_delay_with_a_startup_probe() {
        passes::<ProbeDelayShort>(
            "{livenessProbe: {tcpSocket: {port: 6379}}, startupProbe: {tcpSocket: {port: 6379}, timeoutSeconds: 5}}",
        );
    }

    #[test]
    fn readiness_needs_no_delay() {
        passes::<ProbeDelayShort>("readinessProbe: {tcpSocket: {port: 6379}}");
    }
}
