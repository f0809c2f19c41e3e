//! The Helm charts of publishers other than Bitnami that install only a Redis-compatible server.

use super::{
    ADD_SENTINELS, AT_TOP, CHART, ONE_SERVER, REPLICATION, SECTION, SENTINEL, SENTINELS, STANDALONE, UNDER_AUTH,
};
use crate::workload::charts::directives::Directives;
use crate::workload::charts::keys::ValueSetting::{self, Chosen, To, With};
use crate::workload::charts::keys::{Chart, Mode, PasswordKeys, Section, SectionSelector};
use crate::workload::topology::Topology::{Cluster, Replication};

/// The NetworkPolicy rules that admit the release's namespace to all ports, and any client to the exporter's port.
const INGRESS: ValueSetting =
    To("networkPolicy.ingress", r#"[{"from": [{"podSelector": {}}]}, {"ports": [{"port": 9121}]}]"#);

const REDIS_HA_INGRESS: &str =
    r#"[{"selectors": [{"podSelector": {}}]}, {"selectors": [{"namespaceSelector": {}}], "ports": [{"port": 9121}]}]"#;

pub(super) const REDIS_HA: Chart = Chart {
    id: "redis-ha",
    publisher: Some("dandydeveloper"),
    repository: ("dandydev", "https://dandydeveloper.github.io/charts"),
    telling_keys: "replicas haproxy hardAntiAffinity persistentVolume redis redis.config redis.masterGroupName",
    sure_keys: &["redis.masterGroupName", "haproxy redis.config"],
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
    signs: &["/readonly-config"],
    has_patient_probes: true,
    spreads_pods: true,
    hides_unready_pods: true,
    modes: &[Mode { values: &[], ..SENTINELS }],
    namespace_policy: &[
        To("networkPolicy.enabled", "true"),
        To("networkPolicy.ingressRules", REDIS_HA_INGRESS),
        // Empty lists allow all egress. The chart's default allows only DNS, which blocks a restore from S3.
        To("networkPolicy.egressRules", r#"[{"selectors": [], "ports": []}]"#),
    ],
    servers: &[Section {
        directives: Some(Directives::Map("redis.config")),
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

const CLOUDPIRATES: Section = Section {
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

const CLOUDPIRATES_REPLICATION: Mode = Mode { pods: Some("replicaCount"), ..REPLICATION };

const CLOUDPIRATES_CLUSTER: Mode = Mode {
    topology: Cluster,
    values: &[To("architecture", "cluster")],
    replicas: Some("clusterReplicaCount"),
    better_chart: Some("bitnami-redis-cluster"),
    ..CLOUDPIRATES_REPLICATION
};

/// The Sentinel mode of a chart that has a finding which none of its Helm values can fix.
const FLAWED_SENTINELS: Mode = Mode { better_chart: Some("cloudpirates-redis"), ..SENTINELS };

pub(super) const CLOUDPIRATES_REDIS: Chart = Chart {
    id: "cloudpirates-redis",
    publisher: Some("cloudpirates"),
    repository: ("cloudpirates", "oci://registry-1.docker.io/cloudpirates"),
    telling_keys: "architecture replicaCount resources persistence config.content extraConfig clusterReplicaCount",
    sure_keys: &["clusterReplicaCount"],
    name: "redis",
    password_keys: UNDER_AUTH,
    signs: &["redis-server \"$CONFIG_FILE\""],
    config_map: Some("-config"),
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
    servers: &[Section {
        directives: Some(Directives::Lines("extraConfig")),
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

pub(super) const CLOUDPIRATES_VALKEY: Chart = Chart {
    id: "cloudpirates-valkey",
    telling_keys: "architecture replicaCount resources persistence config.maxMemory config.maxMemoryPolicy config.extraConfig",
    sure_keys: &["config.maxMemory"],
    name: "valkey",
    signs: &["valkey-server \"$CONFIG_FILE\""],
    config_map: Some(""),
    modes: &[ONE_SERVER, CLOUDPIRATES_REPLICATION, FLAWED_SENTINELS],
    namespace_policy: &[To("extraObjects", VALKEY_POLICY)],
    servers: &[Section {
        directives: Some(Directives::Named {
            maxmemory: "config.maxMemory",
            policy: "config.maxMemoryPolicy",
            others: "config.extraConfig",
        }),
        ..CLOUDPIRATES
    }],
    sentinel: Some(Section { probes: None, ..SENTINEL }),
    ..CLOUDPIRATES_REDIS
};

const GROUNDHOG2K: Section = Section {
    options: Some("args"),
    probes: Some(""),
    persistence: Some(&[]),
    claim_size: Some("storage.requestedSize"),
    disruption_budget: Some(&[To("podDisruptionBudget.maxUnavailable", "1")]),
    ..SECTION
};

/// The Helm values that pass the password to the server, its probes and its exporter, in a chart that has no password
/// key.
const BY_VARIABLE: PasswordKeys = PasswordKeys {
    extras: &[
        To("env", r#"[{"name": "REDISCLI_AUTH", "valueFrom": $SOURCE}]"#),
        To("args", r#"["--requirepass", "$(REDISCLI_AUTH)"]"#),
        To("metrics.exporter.env", r#"[{"name": "REDIS_PASSWORD", "valueFrom": $SOURCE}]"#),
    ],
    ..CHART.password_keys
};

pub(super) const GROUNDHOG2K_REDIS: Chart = Chart {
    id: "groundhog2k-redis",
    publisher: Some("groundhog2k"),
    repository: ("groundhog2k", "https://groundhog2k.github.io/helm-charts"),
    telling_keys: "haMode storage.requestedSize redisConfig",
    sure_keys: &["redisConfig haMode", "redisConfig storage.requestedSize"],
    name: "redis",
    password: Some(&[Chosen("extraSecretRedisConfigs", "a Secret with `requirepass` and `masterauth`")]),
    password_keys: PasswordKeys { secret: Some("extraSecretRedisConfigs"), ..BY_VARIABLE },
    sentinel_secret: Some("extraSecretSentinelConfigs"),
    signs: &["redis-init", "/scripts/init.sh"],
    lacks_hooks: true,
    modes: &[STANDALONE, Mode { values: &[To("haMode.enabled", "true")], ..FLAWED_SENTINELS }],
    namespace_policy: &[INGRESS, To("networkPolicy.policyTypes", r#"["Ingress"]"#)],
    servers: &[Section {
        selector: SectionSelector::Container("redis-server"),
        directives: Some(Directives::Lines("redisConfig")),
        ..GROUNDHOG2K
    }],
    sentinel: Some(Section { resources: "sentinelResources", probes: Some(""), ..SECTION }),
    quorum: Some("haMode.quorum"),
    sentinel_pods: Some("haMode.replicas"),
    failover: Some(&[To("haMode.enabled", "true")]),
    service_monitor: Some("metrics.serviceMonitor.enabled"),
    exporter: Some("metrics.enabled"),
    exporter_fields: &[("resources", "metrics.exporter.resources")],
    ..CHART
};

pub(super) const GROUNDHOG2K_VALKEY: Chart = Chart {
    id: "groundhog2k-valkey",
    telling_keys: "haMode storage.requestedSize valkeyConfig",
    name: "valkey",
    password: Some(&[Chosen("extraSecretValkeyConfigs", "a Secret with `requirepass` and `masterauth`")]),
    password_keys: PasswordKeys { secret: Some("extraSecretValkeyConfigs"), ..BY_VARIABLE },
    signs: &["valkey-init", "/scripts/init.sh"],
    servers: &[Section {
        selector: SectionSelector::Container("valkey-server"),
        directives: Some(Directives::Lines("valkeyConfig")),
        ..GROUNDHOG2K
    }],
    ..GROUNDHOG2K_REDIS
};

const VALKEY_HELM_SERVER: Section =
    Section { directives: Some(Directives::Lines("valkeyConfig")), probes: Some(""), ..SECTION };

/// The base mode of the `valkey-helm` chart. It sets `image.tag`, since the default image has a known flaw.
const VALKEY_HELM_MODE: Mode =
    Mode { extras: &[To("startupProbe.timeoutSeconds", "5"), To("image.tag", "9.1.5")], ..STANDALONE };

pub(super) const VALKEY_HELM: Chart = Chart {
    id: "valkey-helm",
    publisher: Some("valkey-io"),
    repository: ("valkey", "https://valkey-io.github.io/valkey-helm"),
    telling_keys: "resources dataStorage valkeyConfig auth.aclUsers replica.enabled",
    sure_keys: &["valkeyConfig", "auth.aclUsers"],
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
    signs: &["-init-scripts", "/data/conf/valkey.conf"],
    modes: &[
        VALKEY_HELM_MODE,
        Mode {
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
        Section {
            selector: SectionSelector::Kind("StatefulSet"),
            claim_size: Some("replica.persistence.size"),
            disruption_budget: Some(&[To("podDisruptionBudget.enabled", "true")]),
            ..VALKEY_HELM_SERVER
        },
        Section {
            selector: SectionSelector::Kind("Deployment"),
            persistence: Some(&["dataStorage.enabled"]),
            claim_size: Some("dataStorage.requestedSize"),
            strategy: Some("deploymentStrategy"),
            ..VALKEY_HELM_SERVER
        },
    ],
    ..CHART
};

pub(super) const PASCALISKE_REDIS: Chart = Chart {
    id: "pascaliske-redis",
    name: "redis",
    since: (1, 0),
    signs: &["--save 60 1", "--loglevel warning"],
    exporter: Some("redisExporter.enabled"),
    servers: &[Section {
        directives: Some(Directives::Options("extraArgs")),
        options: Some("extraArgs"),
        claim_size: Some("persistentVolumeClaim.size"),
        ..SECTION
    }],
    ..CHART
};

pub(super) const ENAPTER_KEYDB: Chart = Chart {
    id: "enapter-keydb",
    publisher: Some("enapter"),
    name: "keydb",
    signs: &["/utils/server.sh"],
    hides_config: true,
    modes: &[Mode { pods: Some("nodes"), ..STANDALONE }],
    password_keys: PasswordKeys { switch: None, ..AT_TOP },
    exporter: Some("exporter.enabled"),
    servers: &[Section {
        directives: Some(Directives::MapList("configExtraArgs")),
        probes: Some(""),
        persistence: Some(&["persistentVolume.enabled"]),
        claim_size: Some("persistentVolume.size"),
        disruption_budget: Some(&[To("podDisruptionBudget.enabled", "true")]),
        ..SECTION
    }],
    ..CHART
};
