//! The rule that reports a probe which times out before a busy server can answer.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use crate::kubernetes::Pointer;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::harm::{Harm, ProbeSymptom};
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::define::profile::{MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::define::same_cause::SameCause;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::workload::{InnerTimeout, Probe, Workload};

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct ProbeTimeoutShort {
    /// The shortest effective timeout allowed, in seconds (default 5).
    minimum: u16,
}

impl Default for ProbeTimeoutShort {
    fn default() -> Self {
        Self { minimum: 5 }
    }
}

rule! {
    /// A probe times out before a busy Redis can answer
    ///
    /// ## What it checks
    /// Each probe of a server or Sentinel must allow at least 5 seconds for an answer. The shortest of these timeouts
    /// counts:
    ///
    /// - `timeoutSeconds`, which is 1 by default;
    /// - a timeout in the probe's own command, as in `timeout 1 redis-cli ping` or Bitnami's
    ///   `ping_readiness_local.sh 1`;
    /// - the duration that a script gives to `timeout`, also if the script is mounted from a ConfigMap;
    /// - the timeout that Istio or Kuma keeps for a probe that it has rewritten.
    ///
    /// The finding is low for a startup probe, which is tried many times, and for a readiness probe of 3 s or more. It
    /// is info for a `tcpSocket` probe, which the kernel answers however busy Redis is.
    ///
    /// ## Why it matters
    /// Redis answers one command at a time. While it forks for a save, or runs one slow command, a probe of one second
    /// fails. The liveness probe then kills a healthy server in the middle of its save.
    ///
    /// ## Fails
    /// ```yaml
    /// livenessProbe:
    ///   exec: {command: [redis-cli, ping]}
    ///   initialDelaySeconds: 20
    ///   timeoutSeconds: 1
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// livenessProbe:
    ///   exec: {command: [redis-cli, ping]}
    ///   initialDelaySeconds: 20
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Parameters
    /// `minimum`: the shortest effective timeout allowed, in seconds (default 5).
    ///
    /// ## Fix safety
    /// Safe: a longer timeout never fails a probe that passed. If the command has its own timeout, the fix raises both,
    /// and sets `timeoutSeconds` one second higher. You must raise a timeout inside a mounted or unknown script
    /// yourself.
    ///
    /// A probe that a mesh has rewritten (Istio, Kuma, Open Service Mesh, Consul) is not patched, because the sidecar
    /// keeps the timeout that it was injected with.
    ///
    /// ## Sources
    /// jfrog/charts#1655: thousands of restarts from probes of 1 s.
    ProbeTimeoutShort = RuleInfo {
        id: "probe-timeout-short",
        group: "probes",
        severity: Severity::Medium,
        fix: FixSafety::Safe,
        profiles: Profiles::all(MUTATE_OR_WARN),
        stage: Some(Stage::Probes),
        harm: Some(Harm::ProbeKill),
        probe_symptom: Some(ProbeSymptom::TimedOut),
        same_cause: Some(SameCause::AmongItself),
        chart_topic: Some(ChartTopic::Probes),
    }
}

impl ModelRule for ProbeTimeoutShort {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let minimum = i64::from(self.minimum);
        for redis in workload.redis_containers() {
            for (kind, probe) in redis.probes.declared().filter(|(_, probe)| !probe.is_open) {
                let inner = probe.inner.as_ref().map_or(probe.timeout_seconds, |inner| inner.seconds);
                let effective = probe.timeout_seconds.min(inner);
                if effective >= minimum {
                    continue;
                }
                let timeout_source = match probe.find_service_mesh_that_rewrote_probe() {
                    _ if inner >= probe.timeout_seconds => String::new(),
                    Some(mesh) => format!(" in the sidecar of {mesh}"),
                    None => " in its own command".to_owned(),
                };
                let message = ViolationMessage::with_container_label(
                    &redis.name,
                    format!("{kind} times out after {effective}s{timeout_source}; the minimum is {minimum}s"),
                );
                let subject = format!("{}/{kind}", redis.name);
                #[expect(clippy::cast_precision_loss, reason = "timeouts are small")]
                let gap = (minimum - effective) as f64 / minimum.max(1) as f64;
                let place = workload.place(probe.at.join("timeoutSeconds"));
                let finding = Self::finding(workload, &subject, place, message)
                    .with_consequence("a short pause fails the probe")
                    .with_gap_to_allowed_value(gap);
                let script = probe
                    .inner
                    .as_ref()
                    .and_then(InnerTimeout::mounted_script_path)
                    .filter(|path| path.starts_with('/'));
                let finding = finding.with_quoted_text_to_redact(script.map(str::to_owned));
                findings.push(
                    finding
                        .with_severity(choose_severity(kind, probe, effective))
                        .with_fix(propose_longer_probe_timeout(probe, minimum)),
                );
            }
        }
    }
}

fn choose_severity(probe_kind: &str, probe: &Probe, timeout_seconds: i64) -> Severity {
    match probe_kind {
        _ if probe.declared.get("tcpSocket").is_some_and(|socket| !socket.is_null()) => Severity::Info,
        "startupProbe" => Severity::Low,
        "readinessProbe" if timeout_seconds >= 3 => Severity::Low,
        _ => Severity::Medium,
    }
}

fn propose_longer_probe_timeout(probe: &Probe, minimum_seconds: i64) -> Fix {
    if let Some(mesh) = probe.find_service_mesh_that_rewrote_probe() {
        return Fix::display(&format!(
            "{mesh} has rewritten this probe and keeps its own timeout: set timeoutSeconds to {minimum_seconds} before the sidecar is \
             injected"
        ));
    }
    let short_inner = probe.inner.as_ref().filter(|inner| inner.seconds < minimum_seconds);
    let wanted = match &probe.inner {
        Some(inner) => inner.seconds.max(minimum_seconds) + 1,
        None => minimum_seconds,
    };
    let is_declared = probe.declared.get("timeoutSeconds").is_some_and(|value| !value.is_null());
    let raise = |command: Option<(Pointer, Value)>| {
        let replaces = is_declared || command.is_some();
        let step = AdviceStep::ProbeTiming { at: probe.at.join("timeoutSeconds"), seconds: wanted, command };
        Fix::from_step(Applicability::Safe, step).with_replaces_user_value(replaces)
    };
    if let Some(script) = short_inner.and_then(InnerTimeout::mounted_script_path) {
        let manual_step = format!("raise the `timeout` in {script} to {minimum_seconds} s");
        if probe.timeout_seconds >= minimum_seconds {
            return Fix::display(&manual_step);
        }
        return raise(None)
            .with_remark(ViolationRemark::Caveat(format!("the script keeps its own timeout: {manual_step}")));
    }
    match short_inner.and_then(|inner| inner.raised(minimum_seconds)).map(|(at, text)| (at, Value::from(text))) {
        // `timeoutSeconds` is already long enough, so only the timeout inside the probe's command is raised.
        Some((at, text)) if probe.timeout_seconds >= wanted => {
            let both = raise(Some((at.clone(), text.clone())));
            Fix::safe(&both.description)
                .with_step(AdviceStep::set_workload_field(at, text))
                .with_replaces_user_value(true)
        }
        None if probe.script_unknown => raise(None)
            .with_remark(ViolationRemark::Caveat("a timeout inside its script, if any, is not changed".to_owned())),
        command => raise(command),
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::probes::probe_timeout_short::ProbeTimeoutShort;
    use crate::rules::testing::{advises, finds, fixes, passes, shows};

    #[test]
    fn raises_an_unset_timeout() {
        fixes::<ProbeTimeoutShort>(
            "readinessProbe: {tcpSocket: {port: 6379}}",
            "readinessProbe: {tcpSocket: {port: 6379}, timeoutSeconds: 5}",
        );
    }

    #[test]
    fn raises_the_limit_inside_a_known_script_too() {
        fixes::<ProbeTimeoutShort>(
            "readinessProbe: {exec: {command: [sh, -c, /health/ping_readiness_local.sh 1]}, timeoutSeconds: 2}",
            "readinessProbe: {exec: {command: [sh, -c, /health/ping_readiness_local.sh 5]}, timeoutSeconds: 6}",
        );
    }

    #[test]
    fn raises_the_limit_inside_a_script_for_a_shell() {
        fixes::<ProbeTimeoutShort>(
            "livenessProbe: {exec: {command: [sh, -c, 'timeout 1 redis-cli ping | grep PONG']}, timeoutSeconds: 6}",
            "livenessProbe: {exec: {command: [sh, -c, 'timeout 5 redis-cli ping | grep PONG']}, timeoutSeconds: 6}",
        );
    }

    #[test]
    fn skips_a_timeout_that_is_a_placeholder() {
        passes::<ProbeTimeoutShort>("livenessProbe: {tcpSocket: {port: 6379}, timeoutSeconds: '${TIMEOUT}'}");
    }

    #[test]
    fn a_timeout_above_the_period_is_valid() {
        passes::<ProbeTimeoutShort>("livenessProbe: {tcpSocket: {port: 6379}, timeoutSeconds: 30, periodSeconds: 1}");
    }

    /// Returns a Pod whose probe Istio has rewritten, with these timeouts in seconds for the kubelet and the sidecar.
    fn with_istio(kubelet_timeout: u8, sidecar_timeout: u8) -> String {
        format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{containers: [{{name: redis, image: 'redis:7.4', \
             livenessProbe: {{httpGet: {{path: /app-health/redis/livez, port: 15020}}, timeoutSeconds: {kubelet_timeout}}}}}, \
             {{name: istio-proxy, image: istio/proxyv2, env: [{{name: ISTIO_KUBE_APP_PROBERS, \
             value: '{{\"/app-health/redis/livez\": {{\"timeoutSeconds\": {sidecar_timeout}}}}}'}}]}}]}}}}"
        )
    }

    #[test]
    fn the_timeout_that_a_mesh_keeps_counts() {
        finds::<ProbeTimeoutShort>(&with_istio(5, 1), "times out after 1s in the sidecar of Istio");
        passes::<ProbeTimeoutShort>(&with_istio(5, 5));
        let kuma = |seconds: u8| {
            let headers = format!("[{{name: x-kuma-probes-timeout, value: '{seconds}'}}]");
            format!(
                "livenessProbe: {{httpGet: {{path: /tcp/6379, port: 9001, httpHeaders: {headers}}}, timeoutSeconds: 5}}"
            )
        };
        finds::<ProbeTimeoutShort>(&kuma(2), "times out after 2s in the sidecar of Kuma");
        passes::<ProbeTimeoutShort>(&kuma(5));
    }

    #[test]
    fn a_probe_that_a_mesh_has_rewritten_is_not_patched() {
        shows::<ProbeTimeoutShort>(&with_istio(1, 1));
        for (get, mesh) in [
            ("{path: /tcp/6379, port: 9001}", "Kuma"),
            ("{path: /osm-healthcheck, port: 15904}", "Open Service Mesh"),
            ("{path: /health, port: 20300}", "Consul"),
        ] {
            advises::<ProbeTimeoutShort>(
                &format!("livenessProbe: {{httpGet: {get}}}"),
                &format!("{mesh} has rewritten"),
            );
        }
        fixes::<ProbeTimeoutShort>(
            "livenessProbe: {httpGet: {path: /health, port: 9121}}",
            "livenessProbe: {httpGet: {path: /health, port: 9121}, timeoutSeconds: 5}",
        );
    }
}
