//! The rule that reports a custom resource which the API server accepts but its operator can't reconcile.

use crate::operators::NoteKind;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::{Described, SceneRule};
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::Scene;

rule! {
    /// The operator makes no workloads of a resource, or rolls out no change
    ///
    /// ## What it checks
    /// The rule reports a RedisFailover that its operator can't apply, because it has one of these:
    ///
    /// - a line of `redis.customConfig` that CONFIG SET refuses, such as `databases 4` or `maxmemory 1Gi`;
    /// - a custom probe without a handler;
    /// - a name longer than 48 characters, or a `bootstrapNode` without a host;
    /// - a `maxmemory` in `customConfig` that is too high for Freshworks' operator. That operator reserves
    ///   `reservedPodMemoryPercent` (10 by default) of the memory request, or of the limit if there is no request.
    ///
    /// It also reports a Dragonfly whose `snapshot` has two claims, or has a `cron` but neither a claim nor a `dir`.
    ///
    /// ## Why it matters
    /// `kubectl apply` succeeds, and only the operator's log says what went wrong. A new resource gets no Pods, or the
    /// running Pods never get the later lines, a new image or a new limit.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: databases.spotahome.com/v1
    /// kind: RedisFailover
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   redis:
    ///     customConfig: [databases 4, maxmemory 768mb]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: databases.spotahome.com/v1
    /// kind: RedisFailover
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   redis:
    ///     command: [redis-server, /redis/redis.conf, --databases, "4"]
    ///     customConfig: [maxmemory 768mb]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: once the resource is valid, the operator applies every change that has been waiting.
    ///
    /// ## Sources
    /// Spotahome's redis-operator at 632aa3d and Freshworks' at 7bf309b, and dragonfly-operator at b28637d; see [Operators](../operators.md).
    pub(crate) struct OperatorRefusesResource = RuleInfo {
        id: "operator-refuses-resource",
        group: "operators",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        harm: Some(Harm::FailedStart),
        is_essential: true,
    }
}

impl SceneRule for OperatorRefusesResource {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        findings.extend(scene.violations_from_operator_notes(Self::INFO.id, Self::INFO.severity, NoteKind::Refused));
    }
}

#[cfg(test)]
mod tests {
    use super::OperatorRefusesResource as Rule;
    use crate::rules::testing::{finds, passes};

    fn redis_failover(metadata: &str, redis: &str) -> String {
        format!(
            "{{apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: {{{metadata}}}, spec: {{redis: {{{redis}}}}}}}"
        )
    }

    #[test]
    fn a_line_that_config_set_refuses_stops_the_operator() {
        let with = |line: &str| redis_failover("name: a", &format!("customConfig: [hz 20, '{line}']"));
        finds::<Rule>(&with("databases 4"), "customConfig[1] is refused by CONFIG SET (it can be set only at start)");
        finds::<Rule>(&with("maxmemory 1Gi"), "does not take this value");
        finds::<Rule>(&with("appendonly"), "it has no value");
        for line in ["save \"\"", "save 900 1 300 10", "client-output-buffer-limit replica 0 0 0", "maxmemory ${SIZE}"]
        {
            passes::<Rule>(&with(line));
        }
    }

    #[test]
    fn a_custom_probe_needs_a_handler() {
        finds::<Rule>(&redis_failover("name: a", "customLivenessProbe: {timeoutSeconds: 5}"), "has no handler");
        passes::<Rule>(&redis_failover("name: a", "customLivenessProbe: {tcpSocket: {port: 6379}}"));
    }

    #[test]
    fn a_name_has_at_most_48_characters() {
        passes::<Rule>(&redis_failover(&format!("name: {}", "a".repeat(48)), ""));
        finds::<Rule>(&redis_failover(&format!("name: {}", "a".repeat(49)), ""), "longer than 48");
    }

    #[test]
    fn only_the_freshworks_operator_caps_maxmemory() {
        const FRESHWORKS: &str = "name: a, labels: {redis-failover.freshworks.com/operator-group: main}";
        let redis =
            |resources: &str, size: &str| format!("resources: {{{resources}}}, customConfig: [maxmemory {size}]");
        let both = "requests: {memory: 1000Mi}, limits: {memory: 2Gi}";
        passes::<Rule>(&redis_failover(FRESHWORKS, &redis(both, "900mb")));
        finds::<Rule>(&redis_failover(FRESHWORKS, &redis(both, "901mb")), "above 90% of the memory request");
        passes::<Rule>(&redis_failover("name: a", &redis(both, "901mb")));
        finds::<Rule>(&redis_failover(FRESHWORKS, &redis("limits: {memory: 1Gi}", "1gb")), "of the memory limit");
        passes::<Rule>(&redis_failover(FRESHWORKS, &redis("", "1gb")));
        let reserved = format!("{}, reservedPodMemoryPercent: 30", redis(both, "800mb"));
        finds::<Rule>(&redis_failover("name: a", &reserved), "above 70%");
    }
}
