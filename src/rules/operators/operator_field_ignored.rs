//! The rule that reports a field of a custom resource which its operator ignores.

use crate::operators::NoteKind;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::{Described, SceneRule};
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::Scene;

rule! {
    /// A field of an operator's resource has no effect
    ///
    /// ## What it checks
    /// The rule reports these fields, which the operator accepts and then ignores:
    ///
    /// - In OpsTree's resources: `maxMemoryPercentOfLimit` without a memory limit, or without the feature gate
    ///   GenerateConfigInInitContainer; an `additionalRedisConfig` whose ConfigMap lacks the key
    ///   `redis-additional.conf`; a line of `dynamicConfig` that CONFIG SET refuses; the `quorum` of embedded
    ///   Sentinels.
    /// - In OpsTree's RedisReplication: `TLS`, which does not apply to the embedded Sentinels. This finding is high,
    ///   because they can't watch servers that accept only TLS.
    /// - In OpsTree's RedisCluster: `spec.resources`, the top-level `additionalRedisConfig`, a role's
    ///   `maxMemoryPercentOfLimit` or `dynamicConfig`, and a claim template without `persistenceEnabled`.
    /// - In a ValkeyCluster: an entry of `config` that the operator's own directives override.
    ///
    /// Plimsoll can tell whether the feature gate is on only from a StatefulSet that the operator made. Without one,
    /// the message says that the finding depends on the feature gate.
    ///
    /// ## Why it matters
    /// The API server accepts these fields and the operator reports nothing. The resource reads as if Redis had a
    /// maxmemory, a memory limit or a volume, but the servers have none.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: redis.redis.opstreelabs.in/v1beta2
    /// kind: RedisCluster
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   clusterSize: 3
    ///   kubernetesConfig: {image: "quay.io/opstree/redis:v7.0.15"}
    ///   resources: {limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: redis.redis.opstreelabs.in/v1beta2
    /// kind: RedisCluster
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   clusterSize: 3
    ///   kubernetesConfig:
    ///     image: quay.io/opstree/redis:v7.0.15
    ///     resources: {limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: once the field takes effect, it may evict keys or restart Pods. It is never denied, since
    /// another version of the operator may read the field.
    ///
    /// ## Sources
    /// OpsTree's redis-operator at 5dd04e1 and valkey-operator at c33988f; see [Operators](../operators.md).
    pub(crate) struct OperatorFieldIgnored = RuleInfo {
        id: "operator-field-ignored",
        group: "operators",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::WARN_AT_ADMISSION,
    }
}

/// The subject of the finding that the operator ignores `spec.TLS` for embedded Sentinels.
const TLS_SUBJECT: &str = "spec.TLS";

impl SceneRule for OperatorFieldIgnored {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for finding in scene.violations_from_operator_notes(Self::INFO.id, Self::INFO.severity, NoteKind::Ignored) {
            if finding.subject == TLS_SUBJECT {
                findings.push(finding.with_severity(Severity::High));
            } else {
                findings.push(finding);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::OperatorFieldIgnored as Rule;
    use crate::rules::testing::{advises, finds, passes};

    fn opstree_resource(kind: &str, spec: &str) -> String {
        format!(
            "{{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: {kind}, metadata: {{name: a, namespace: shop}}, spec: \
             {{clusterSize: 3, kubernetesConfig: {{image: 'redis:7.0.15', resources: {{limits: {{memory: 1Gi}}}}}}, {spec}}}}}"
        )
    }

    #[test]
    fn the_maxmemory_percentage_needs_a_memory_limit_and_the_feature_gate() {
        let resource = opstree_resource("Redis", "redisConfig: {maxMemoryPercentOfLimit: 80}");
        let with_child = |init: &str| {
            format!(
                "{resource}\n---\n{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: a, namespace: shop, \
                 ownerReferences: [{{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: Redis, name: a, controller: \
                 true}}]}}, spec: {{template: {{spec: {{initContainers: [{init}]}}}}}}}}"
            )
        };
        finds::<Rule>(&resource, "unless the operator runs with its gate");
        finds::<Rule>(&with_child(""), "the operator runs without its gate");
        passes::<Rule>(&with_child("{name: init-config}"));
        finds::<Rule>(&resource.replace("limits", "requests"), "without a memory limit");
    }

    #[test]
    fn only_one_key_of_the_config_map_counts() {
        let with_key = |key: &str| {
            format!(
                "{}\n---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: extra, namespace: shop}}, data: {{{key}: ''}}}}",
                opstree_resource("Redis", "redisConfig: {additionalRedisConfig: extra}")
            )
        };
        advises::<Rule>(&with_key("redis.conf"), "rename the key in ConfigMap extra to redis-additional.conf");
        passes::<Rule>(&with_key("redis-additional.conf"));
    }

    #[test]
    fn reports_the_ignored_fields_of_a_redis_cluster() {
        let claim = "storage: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 4Gi}}}}}";
        finds::<Rule>(&opstree_resource("RedisCluster", claim), "without spec.persistenceEnabled");
        passes::<Rule>(&opstree_resource("RedisCluster", &format!("{claim}, persistenceEnabled: true")));
        passes::<Rule>(&opstree_resource("RedisReplication", claim));
        let role = "redisFollower: {redisConfig: {dynamicConfig: [maxmemory 1gb]}}";
        finds::<Rule>(
            &opstree_resource("RedisCluster", role),
            "spec.redisFollower.redisConfig.dynamicConfig has no effect",
        );
    }

    #[test]
    fn empty_blocks_that_the_operator_writes_back_are_not_fields() {
        let written_back = "resources: {}, redisLeader: {}, storage: {volumeClaimTemplate: {spec: {resources: {}}}}";
        passes::<Rule>(&opstree_resource("RedisCluster", written_back));
    }

    #[test]
    fn a_refused_line_is_reported_once_for_both_roles() {
        let lines = "redisConfig: {dynamicConfig: [maxmemory 1Gi, maxmemory-policy allkeys-lru]}";
        finds::<Rule>(
            &opstree_resource("RedisCluster", lines),
            "dynamicConfig[0] has no effect, nor has any later line",
        );
    }

    #[test]
    fn embedded_sentinels_compute_their_quorum() {
        let sentinels = |size: u32| format!("sentinel: {{size: {size}, quorum: '2', image: 'redis:7.0.15'}}");
        finds::<Rule>(&opstree_resource("RedisReplication", &sentinels(5)), "size/2+1, which is 3");
        passes::<Rule>(&opstree_resource("RedisReplication", &sentinels(3)));
    }

    #[test]
    fn reports_a_directive_that_the_valkey_operator_overrides() {
        let cluster = "{apiVersion: valkey.io/v1alpha1, kind: ValkeyCluster, metadata: {name: a}, spec: {shards: 3, \
                       config: {cluster-node-timeout: '9000'}}}";
        finds::<Rule>(cluster, "the operator sets it to 2000");
        passes::<Rule>(&cluster.replace("9000", "2000"));
    }
}
