//! The Helm charts of publishers other than Bitnami that install only a Redis-compatible server.

use super::{
    ADD_SENTINELS, CHART, ONE_SERVER, PASSWORD_KEYS_AT_TOP_LEVEL, PASSWORD_KEYS_UNDER_AUTH, REPLICATION, SECTION,
    SENTINEL, SENTINELS, STANDALONE,
};
use crate::workload::charts::directives::HelmDirectiveKeys;
use crate::workload::charts::keys::RequiredHelmValue::{self, Chosen, To, With};
use crate::workload::charts::keys::{ChartMode, ChartSection, KnownChart, PasswordKeys, SectionSelector};
use crate::workload::topology::Topology::{Cluster, Replication};

/// The NetworkPolicy rules that admit the release's namespace to all ports, and any client to the exporter's port.
const INGRESS: RequiredHelmValue =
    To("networkPolicy.ingress", r#"[{"from": [{"podSelector": {}}]}, {"ports": [{"port": 9121}]}]"#);

const REDIS_HA_INGRESS: &str =
    r#"[{"selectors": [{"podSelector": {}}]}, {"selectors": [{"namespaceSelector": {}}], "ports": [{"port": 9121}]}]"#;

pub(super) const REDIS_HA: KnownChart = KnownChart {
    id: "redis-ha",
    publisher: Some("dandydeveloper"),
    repository: ("dandydev", "https://dandydeveloper.github.io/charts"),
    distinguishing_keys: "replicas haproxy hardAntiAffinity persistentVolume redis redis.config redis.masterGroupName",
    conclusive_key_sets: &["redis.masterGroupName", "haproxy redis.config"],
    name: "redis-ha",
    password: Some(&[To("auth", "true"), With(", with ", "existingSecret")]),
    password_keys: PasswordKeys {
        switch: Some("auth"),
        literal: Some("redisPassword"),
        secret: Some("existingSecret"),
        secret_key: Some("authKey"),
        extras: &[],
    },
    since: (4, 0),
    spec_substrings: &["/readonly-config"],
    has_patient_probes: true,
    spreads_pods: true,
    hides_unready_pods: true,
    modes: &[ChartMode { values: &[], ..SENTINELS }],
    namespace_policy: &[
        To("networkPolicy.enabled", "true"),
        To("networkPolicy.ingressRules", REDIS_HA_INGRESS),
        // Empty lists allow all egress. The chart's default allows only DNS, which blocks a restore from S3.
        To("networkPolicy.egressRules", r#"[{"selectors": [], "ports": []}]"#),
    ],
    servers: &[ChartSection {
        directives: Some(HelmDirectiveKeys::Map("redis.config")),
        resources: "redis.resources",
        probes: Some("redis."),
        persistence: Some(&["persistentVolume.enabled"]),
        claim_size: Some("persistentVolume.size"),
        affinity: Some("affinity"),
        grace_period: Some("redis.terminationGracePeriodSeconds"),
        disruption_budget: Some(&[To("podDisruptionBudget.maxUnavailable", "1")]),
        ..SECTION
    }],
    sentinel: Some(SENTINEL),
    quorum: Some("sentinel.quorum"),
    sentinel_pods: Some("replicas"),
    exporter: Some("exporter.enabled"),
    exporter_fields: &[("resources", "exporter.resources")],
    ..CHART
};

const CLOUDPIRATES: ChartSection = ChartSection {
    probes: Some(""),
    persistence: Some(&["persistence.enabled"]),
    claim_size: Some("persistence.size"),
    grace_period: Some("terminationGracePeriodSeconds"),
    // The values schema of CloudPirates' `valkey` chart accepts only a string for `pdb.maxUnavailable`.
    disruption_budget: Some(&[
        To("pdb.enabled", "true"),
        To("pdb.minAvailable", "0"),
        To("pdb.maxUnavailable", "\"1\""),
    ]),
    ..SECTION
};

const CLOUDPIRATES_REPLICATION: ChartMode = ChartMode { pods: Some("replicaCount"), ..REPLICATION };

const CLOUDPIRATES_CLUSTER: ChartMode = ChartMode {
    topology: Cluster,
    values: &[To("architecture", "cluster")],
    replicas: Some("clusterReplicaCount"),
    better_chart: Some("bitnami-redis-cluster"),
    ..CLOUDPIRATES_REPLICATION
};

/// The Sentinel mode of a chart whose Sentinel setup has a finding that no Helm value can fix. Plimsoll recommends
/// `cloudpirates-redis` instead.
const FLAWED_SENTINELS: ChartMode = ChartMode { better_chart: Some("cloudpirates-redis"), ..SENTINELS };

pub(super) const CLOUDPIRATES_REDIS: KnownChart = KnownChart {
    id: "cloudpirates-redis",
    publisher: Some("cloudpirates"),
    repository: ("cloudpirates", "oci://registry-1.docker.io/cloudpirates"),
    distinguishing_keys: "architecture replicaCount resources persistence config.content extraConfig clusterReplicaCount",
    conclusive_key_sets: &["clusterReplicaCount"],
    name: "redis",
    password_keys: PASSWORD_KEYS_UNDER_AUTH,
    spec_substrings: &["redis-server \"$CONFIG_FILE\""],
    config_map: Some("-config"),
    claim_enables_snapshots: true,
    modes: &[ONE_SERVER, CLOUDPIRATES_REPLICATION, SENTINELS, CLOUDPIRATES_CLUSTER],
    namespace_policy: &[
        To("networkPolicy.enabled", "true"),
        To("networkPolicy.allowExternal", "false"),
        // The NetworkPolicy also selects the Pod that updates the master's Service, and that Pod must reach the API
        // server.
        To("networkPolicy.egressEnabled", "false"),
        // The chart's own ingress rule for the exporter admits only Pods that are labelled `prometheus`.
        To("networkPolicy.extraIngress", r#"[{"ports": [{"port": 9121}]}]"#),
    ],
    servers: &[ChartSection {
        directives: Some(HelmDirectiveKeys::Lines("extraConfig")),
        options: Some("extraFlags"),
        ..CLOUDPIRATES
    }],
    sentinel: Some(SENTINEL),
    quorum: Some("sentinel.quorum"),
    sentinel_pods: Some("replicaCount"),
    failover: Some(ADD_SENTINELS),
    exporter: Some("metrics.enabled"),
    exporter_fields: &[("resources", "metrics.resources")],
    ..CHART
};

/// A NetworkPolicy for `extraObjects`, since CloudPirates' `valkey` chart has no Helm value that creates one.
const VALKEY_POLICY: &str = r#"[{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
    "metadata": {"name": "{{ .Release.Name }}", "namespace": "{{ .Release.Namespace }}"}, "spec": {"podSelector":
    {"matchLabels": {"app.kubernetes.io/name": "valkey", "app.kubernetes.io/instance": "{{ .Release.Name }}"}},
    "ingress": [{"from": [{"podSelector": {}}]}, {"ports": [{"port": 9121}]}]}}]"#;

pub(super) const CLOUDPIRATES_VALKEY: KnownChart = KnownChart {
    id: "cloudpirates-valkey",
    distinguishing_keys: "architecture replicaCount resources persistence config.maxMemory config.maxMemoryPolicy config.extraConfig",
    conclusive_key_sets: &["config.maxMemory"],
    name: "valkey",
    spec_substrings: &["valkey-server \"$CONFIG_FILE\""],
    config_map: Some(""),
    claim_enables_snapshots: false,
    modes: &[ONE_SERVER, CLOUDPIRATES_REPLICATION, FLAWED_SENTINELS],
    namespace_policy: &[To("extraObjects", VALKEY_POLICY)],
    servers: &[ChartSection {
        directives: Some(HelmDirectiveKeys::DedicatedKeys {
            maxmemory: "config.maxMemory",
            policy: "config.maxMemoryPolicy",
            others: "config.extraConfig",
        }),
        ..CLOUDPIRATES
    }],
    sentinel: Some(ChartSection { probes: None, ..SENTINEL }),
    ..CLOUDPIRATES_REDIS
};

const GROUNDHOG2K: ChartSection = ChartSection {
    options: Some("args"),
    probes: Some(""),
    persistence: Some(&[]),
    claim_size: Some("storage.requestedSize"),
    disruption_budget: Some(&[To("podDisruptionBudget.maxUnavailable", "1")]),
    ..SECTION
};

/// The Helm values that pass the password to the server, its probes and its exporter, in a chart that has no password
/// key.
const PASSWORD_THROUGH_ENV: PasswordKeys = PasswordKeys {
    extras: &[
        To("env", r#"[{"name": "REDISCLI_AUTH", "valueFrom": $SOURCE}]"#),
        To("args", r#"["--requirepass", "$(REDISCLI_AUTH)"]"#),
        To("metrics.exporter.env", r#"[{"name": "REDIS_PASSWORD", "valueFrom": $SOURCE}]"#),
    ],
    ..CHART.password_keys
};

pub(super) const GROUNDHOG2K_REDIS: KnownChart = KnownChart {
    id: "groundhog2k-redis",
    publisher: Some("groundhog2k"),
    repository: ("groundhog2k", "https://groundhog2k.github.io/helm-charts"),
    distinguishing_keys: "haMode storage.requestedSize redisConfig",
    conclusive_key_sets: &["redisConfig haMode", "redisConfig storage.requestedSize"],
    name: "redis",
    password: Some(&[Chosen("extraSecretRedisConfigs", "a Secret with `requirepass` and `masterauth`")]),
    password_keys: PasswordKeys { secret: Some("extraSecretRedisConfigs"), ..PASSWORD_THROUGH_ENV },
    sentinel_secret: Some("extraSecretSentinelConfigs"),
    spec_substrings: &["redis-init", "/scripts/init.sh"],
    lacks_hooks: true,
    modes: &[STANDALONE, ChartMode { values: &[To("haMode.enabled", "true")], ..FLAWED_SENTINELS }],
    namespace_policy: &[INGRESS, To("networkPolicy.policyTypes", r#"["Ingress"]"#)],
    servers: &[ChartSection {
        selector: SectionSelector::Container("redis-server"),
        directives: Some(HelmDirectiveKeys::Lines("redisConfig")),
        ..GROUNDHOG2K
    }],
    sentinel: Some(ChartSection { resources: "sentinelResources", probes: Some(""), ..SECTION }),
    quorum: Some("haMode.quorum"),
    sentinel_pods: Some("haMode.replicas"),
    failover: Some(&[To("haMode.enabled", "true")]),
    service_monitor: Some("metrics.serviceMonitor.enabled"),
    exporter: Some("metrics.enabled"),
    exporter_fields: &[("resources", "metrics.exporter.resources")],
    ..CHART
};

pub(super) const GROUNDHOG2K_VALKEY: KnownChart = KnownChart {
    id: "groundhog2k-valkey",
    distinguishing_keys: "haMode storage.requestedSize valkeyConfig",
    name: "valkey",
    password: Some(&[Chosen("extraSecretValkeyConfigs", "a Secret with `requirepass` and `masterauth`")]),
    password_keys: PasswordKeys { secret: Some("extraSecretValkeyConfigs"), ..PASSWORD_THROUGH_ENV },
    spec_substrings: &["valkey-init", "/scripts/init.sh"],
    servers: &[ChartSection {
        selector: SectionSelector::Container("valkey-server"),
        directives: Some(HelmDirectiveKeys::Lines("valkeyConfig")),
        ..GROUNDHOG2K
    }],
    ..GROUNDHOG2K_REDIS
};

const VALKEY_HELM_SERVER: ChartSection =
    ChartSection { directives: Some(HelmDirectiveKeys::Lines("valkeyConfig")), probes: Some(""), ..SECTION };

/// The Helm values for a standalone release of the `valkey-helm` chart, which the replication mode extends. They set
/// `image.tag`, since the default image has a known flaw.
const VALKEY_HELM_MODE: ChartMode =
    ChartMode { extras: &[To("startupProbe.timeoutSeconds", "5"), To("image.tag", "9.1.5")], ..STANDALONE };

pub(super) const VALKEY_HELM: KnownChart = KnownChart {
    id: "valkey-helm",
    publisher: Some("valkey-io"),
    repository: ("valkey", "https://valkey-io.github.io/valkey-helm"),
    distinguishing_keys: "resources dataStorage valkeyConfig auth.aclUsers replica.enabled",
    conclusive_key_sets: &["valkeyConfig", "auth.aclUsers"],
    name: "valkey",
    password: Some(&[
        To("auth.enabled", "true"),
        Chosen("auth.aclUsers.default.permissions", "`\"~* &* +@all\"`"),
        With(", with a Secret whose key is `default` in ", "auth.usersExistingSecret"),
    ]),
    password_keys: PasswordKeys {
        switch: Some("auth.enabled"),
        literal: Some("auth.aclUsers.default.password"),
        secret: Some("auth.usersExistingSecret"),
        secret_key: Some("auth.aclUsers.default.passwordKey"),
        extras: &[To("auth.aclUsers.default.permissions", "~* &* +@all")],
    },
    spec_substrings: &["-init-scripts", "/data/conf/valkey.conf"],
    modes: &[
        VALKEY_HELM_MODE,
        ChartMode {
            topology: Replication,
            values: &[To("replica.enabled", "true")],
            replicas: Some("replica.replicas"),
            ..VALKEY_HELM_MODE
        },
    ],
    namespace_policy: &[INGRESS],
    exporter: Some("metrics.enabled"),
    exporter_fields: &[
        ("resources", "metrics.exporter.resources"),
        ("securityContext", "metrics.exporter.securityContext"),
    ],
    servers: &[
        ChartSection {
            selector: SectionSelector::Kind("StatefulSet"),
            claim_size: Some("replica.persistence.size"),
            disruption_budget: Some(&[To("podDisruptionBudget.enabled", "true")]),
            ..VALKEY_HELM_SERVER
        },
        ChartSection {
            selector: SectionSelector::Kind("Deployment"),
            persistence: Some(&["dataStorage.enabled"]),
            claim_size: Some("dataStorage.requestedSize"),
            strategy: Some("deploymentStrategy"),
            ..VALKEY_HELM_SERVER
        },
    ],
    ..CHART
};

pub(super) const PASCALISKE_REDIS: KnownChart = KnownChart {
    id: "pascaliske-redis",
    name: "redis",
    since: (1, 0),
    spec_substrings: &["--save 60 1", "--loglevel warning"],
    exporter: Some("redisExporter.enabled"),
    servers: &[ChartSection {
        directives: Some(HelmDirectiveKeys::UnquotedOptions("extraArgs")),
        options: Some("extraArgs"),
        claim_size: Some("persistentVolumeClaim.size"),
        ..SECTION
    }],
    ..CHART
};

pub(super) const ENAPTER_KEYDB: KnownChart = KnownChart {
    id: "enapter-keydb",
    publisher: Some("enapter"),
    name: "keydb",
    spec_substrings: &["/utils/server.sh"],
    hides_config: true,
    modes: &[ChartMode { pods: Some("nodes"), ..STANDALONE }],
    password_keys: PasswordKeys { switch: None, ..PASSWORD_KEYS_AT_TOP_LEVEL },
    exporter: Some("exporter.enabled"),
    servers: &[ChartSection {
        directives: Some(HelmDirectiveKeys::MapList("configExtraArgs")),
        probes: Some(""),
        persistence: Some(&["persistentVolume.enabled"]),
        claim_size: Some("persistentVolume.size"),
        disruption_budget: Some(&[To("podDisruptionBudget.enabled", "true")]),
        ..SECTION
    }],
    ..CHART
};
