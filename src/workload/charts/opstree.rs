//! OpsTree's charts, each of which renders one resource of its operator, and the Helm values of that resource's fields.

use serde_json::Value;

use crate::kubernetes::{string_in_map, text_at};

const DYNAMIC: &str = "spec.redisConfig.dynamicConfig";
const FILE_KEY: &str = "externalConfig.data";
/// Each chart's kind, name, and the section of its values that `@` stands for in [`KEYS`].
const CHARTS: [(&str, &str, &str); 4] = [
    ("Redis", "redis", "redisStandalone"),
    ("RedisReplication", "redis-replication", "redisReplication"),
    ("RedisCluster", "redis-cluster", "redisCluster"),
    ("RedisSentinel", "redis-sentinel", "redisSentinel"),
];
const ALL: &[&str] = &["redis", "redis-replication", "redis-cluster", "redis-sentinel"];
const SERVERS: &[&str] = &["redis", "redis-replication", "redis-cluster"];
const WITHOUT_ROLES: &[&str] = &["redis", "redis-replication", "redis-sentinel"];
const CLUSTER: &[&str] = &["redis-cluster"];
const PROBES: &[&str] = &["livenessProbe", "readinessProbe"];
const ROLE: &[&str] = &[
    "replicas",
    "pdb",
    "affinity",
    "tolerations",
    "nodeSelector",
    "topologySpreadConstraints",
    "securityContext",
    "livenessProbe",
    "readinessProbe",
];

/// The charts, a block of their resource, the start of its keys in the values, and the fields that have such a key.
const KEYS: [(&[&str], &str, &str, &[&str]); 18] = [
    (
        ALL,
        "spec.kubernetesConfig.",
        "@.",
        &["resources", "redisSecret", "image", "minReadySeconds", "persistentVolumeClaimRetentionPolicy"],
    ),
    (WITHOUT_ROLES, "spec.kubernetesConfig.", "@.", &["ignoreAnnotations"]),
    (ALL, "spec.kubernetesConfig.service.", "@.", &["serviceType"]),
    (ALL, "spec.", "@.", &["clusterSize", "persistenceEnabled"]),
    (
        ALL,
        "spec.",
        "",
        &["redisExporter", "podSecurityContext", "priorityClassName", "serviceAccountName", "env", "sidecars", "TLS"],
    ),
    (WITHOUT_ROLES, "spec.", "", &["affinity", "tolerations", "nodeSelector", "securityContext"]),
    (SERVERS, "spec.redisConfig.", "@.", &["dynamicConfig", "maxMemoryPercentOfLimit"]),
    (SERVERS, "spec.storage.", "storageSpec.", &["volumeClaimTemplate", "volumeMount", "keepAfterDelete"]),
    (SERVERS, "spec.", "", &["acl"]),
    (&["redis", "redis-replication"], "spec.", "", &["topologySpreadConstraints"]),
    (&["redis-replication", "redis-cluster", "redis-sentinel"], "spec.", "", &["podManagementPolicy"]),
    (&["redis-replication"], "spec.", "", &["pdb", "sentinel"]),
    (&["redis-replication"], "spec.", "@.", PROBES),
    (&["redis-sentinel"], "spec.", "", &["pdb", "redisSentinelConfig"]),
    (&["redis-sentinel"], "spec.", "", PROBES),
    (CLUSTER, "spec.storage.", "storageSpec.", &["nodeConfVolume", "nodeConfVolumeClaimTemplate"]),
    (CLUSTER, "spec.redisLeader.", "@.leader.", ROLE),
    (CLUSTER, "spec.redisFollower.", "@.follower.", ROLE),
];

/// A release of one of OpsTree's charts.
pub(crate) struct OpsTreeChart {
    pub(crate) name: &'static str,
    section: &'static str,
    /// The key prefix of the chart, such as `redis.`; empty unless it is a subchart.
    prefix: String,
    /// False if the release may have a version of the chart without a value for `dynamicConfig`.
    has_dynamic_config: bool,
    has_file: bool,
}

impl OpsTreeChart {
    /// Recognises the chart that rendered `resource` by its labels. `values` include the chart's defaults.
    pub(crate) fn recognise(resource: &Value, prefix: &str, values: Option<&Value>) -> Option<Self> {
        let (_, name, section) = CHARTS.into_iter().find(|(kind, ..)| text_at(resource, "/kind") == *kind)?;
        let label = |key| string_in_map(resource, "/metadata/labels", key);
        // Helm writes the alias of a dependency into the label.
        let labelled = prefix.split_terminator('.').next_back().unwrap_or(name);
        if !text_at(resource, "/apiVersion").starts_with("redis.redis.opstreelabs.in/")
            || label("app.kubernetes.io/component") != Some("middleware")
            || !label("helm.sh/chart")?.starts_with(&format!("{labelled}-0."))
        {
            return None;
        }
        let values = prefix.split_terminator('.').fold(values.unwrap_or(&Value::Null), |values, key| &values[key]);
        let spec = &resource["spec"];
        let has_dynamic_config = spec["redisConfig"]["dynamicConfig"].is_array()
            || values[section]["dynamicConfig"].as_array().is_some_and(Vec::is_empty);
        let has_file =
            [spec, &spec["redisLeader"]].iter().any(|block| block["redisConfig"]["additionalRedisConfig"].is_string());
        Some(Self { name, section, prefix: prefix.to_owned(), has_dynamic_config, has_file })
    }

    /// Returns the Helm value that renders a field such as `spec.kubernetesConfig.resources.limits`, if there is one.
    pub(crate) fn find_key(&self, field: &str) -> Option<String> {
        for (charts, block, start, names) in KEYS {
            if let Some(rest) = field.strip_prefix(block)
                && charts.contains(&self.name)
                && rest.split(['.', '[']).next().is_some_and(|name| names.contains(&name))
            {
                return Some(format!("{}{}{rest}", self.prefix, start.replace('@', self.section)));
            }
        }
        None
    }

    /// Returns true if a directive that is meant for `field` goes into the chart's file instead.
    pub(crate) fn takes_file_for(&self, field: &str) -> bool {
        field.ends_with("additionalRedisConfig") || (field == DYNAMIC && !self.has_dynamic_config)
    }

    /// Returns the Helm value to name in place of a field, if there is one.
    pub(crate) fn find_key_to_advise(&self, field: &str) -> Option<String> {
        if self.takes_file_for(field) { Some(format!("{}{FILE_KEY}", self.prefix)) } else { self.find_key(field) }
    }

    /// Says what else the chart needs before the value for `field` has its effect.
    pub(crate) fn describe_companion_values(&self, field: &str) -> Option<String> {
        let key = self.find_key_to_advise(field)?;
        if self.takes_file_for(field) && !self.has_file {
            Some(format!("also set {}externalConfig.enabled to true", self.prefix))
        } else if let Some(budget) = key.strip_suffix("pdb.enabled") {
            // The charts' default lets all Pods but one go, and Kubernetes refuses a budget with both fields.
            Some(format!("also set {budget}pdb.maxUnavailable to 1 and {budget}pdb.minAvailable to null"))
        } else if key.ends_with("redisSecret") {
            Some("its fields are secretName and secretKey".to_owned())
        } else {
            None
        }
    }
}
