//! The table entries for Bitnami's Helm charts.

use super::{
    ADD_SENTINELS, CHART, ONE_SERVER, PASSWORD_KEYS_AT_TOP_LEVEL, PASSWORD_KEYS_UNDER_AUTH, REPLICATION, SECTION,
    SENTINEL, SENTINELS, STANDALONE,
};
use crate::workload::charts::directives::HelmDirectiveKeys;
use crate::workload::charts::keys::RequiredHelmValue::{self, To};
use crate::workload::charts::keys::{ChartMode, ChartSection, KnownChart, SectionSelector};
use crate::workload::topology::Topology::Cluster;

/// Builds the Helm values keys for one component, such as `master`, of Bitnami's `redis`, `valkey` or `keydb` chart.
macro_rules! bitnami {
    ($component:literal, $section:literal) => {
        ChartSection {
            selector: SectionSelector::Component($component),
            directives: Some(HelmDirectiveKeys::Lines(concat!($section, ".configuration"))),
            shared_lines: Some("commonConfiguration"),
            default_lines: &["appendonly yes", "save \"\""],
            options: Some(concat!($section, ".extraFlags")),
            resources: concat!($section, ".resources"),
            probes: Some(concat!($section, ".")),
            persistence: Some(&[concat!($section, ".persistence.enabled")]),
            claim_size: Some(concat!($section, ".persistence.size")),
            disruption_budget: Some(&[To(concat!($section, ".pdb.create"), "true")]),
            grace_period: Some(concat!($section, ".terminationGracePeriodSeconds")),
            pod_management: Some(concat!($section, ".podManagementPolicy")),
            network_policy: Some("networkPolicy"),
            ..SECTION
        }
    };
}

/// Builds the `ChartMode` for a master with replicas. The replicas' default livenessProbe fails while the master is
/// down, so it is replaced with one that runs `$script`.
macro_rules! replication {
    ($script:literal) => {
        ChartMode {
            replicas: Some("replica.replicaCount"),
            extras: &[
                To("replica.livenessProbe", "null"),
                To("replica.customLivenessProbe.exec.command", concat!(r#"["sh", "-c", ""#, $script, r#" 5"]"#)),
                To("replica.customLivenessProbe", PROBE_TIMING),
            ],
            ..REPLICATION
        }
    };
}

const PROBE_TIMING: &str = r#"{"initialDelaySeconds": 20, "timeoutSeconds": 6, "failureThreshold": 5}"#;

const BITNAMI: KnownChart = KnownChart {
    publisher: Some("bitnami"),
    repository: ("bitnami", "oci://registry-1.docker.io/bitnamicharts"),
    spec_substrings: &["bitnami"],
    takes_whole_probes: true,
    has_presets: true,
    has_probe_scripts: true,
    spreads_pods: true,
    password_keys: PASSWORD_KEYS_UNDER_AUTH,
    exporter: Some("metrics.enabled"),
    images: &[("metrics", "metrics.image"), ("volume-permissions", "volumePermissions.image")],
    ..CHART
};

const MASTER: ChartSection = bitnami!("master", "master");
const PRIMARY: ChartSection = bitnami!("primary", "primary");
const REPLICA: ChartSection = bitnami!("replica", "replica");
/// The Helm values keys of Bitnami's servers with Sentinel, whose component label is `node`. The values under `replica`
/// configure every server, and those under `master` have no effect.
const NODE: ChartSection =
    ChartSection { grace_period: Some("sentinel.terminationGracePeriodSeconds"), ..bitnami!("node", "replica") };

pub(super) const REDIS: KnownChart = KnownChart {
    id: "bitnami-redis",
    distinguishing_keys: "architecture master commonConfiguration replica.replicaCount replica.resources sentinel.masterSet",
    conclusive_key_sets: &["architecture sentinel", "sentinel.quorum"],
    name: "redis",
    since: (19, 5),
    config_map: Some("-configuration"),
    modes: &[ONE_SERVER, replication!("/health/ping_liveness_local.sh"), SENTINELS],
    servers: &[MASTER, REPLICA, NODE],
    sentinel: Some(SENTINEL),
    quorum: Some("sentinel.quorum"),
    sentinel_pods: Some("replica.replicaCount"),
    failover: Some(ADD_SENTINELS),
    images: &[
        ("sentinel", "sentinel.image"),
        ("metrics", "metrics.image"),
        ("volume-permissions", "volumePermissions.image"),
    ],
    ..BITNAMI
};

/// The Helm values that create a PodDisruptionBudget. They replace the default `minAvailable` of 1, which protects no
/// quorum.
const PDB_CREATE: Option<&[RequiredHelmValue]> =
    Some(&[To("pdb.create", "true"), To("pdb.minAvailable", "0"), To("pdb.maxUnavailable", "1")]);

pub(super) const REDIS_16: KnownChart = KnownChart {
    since: (16, 3),
    servers: &[
        ChartSection { disruption_budget: PDB_CREATE, ..MASTER },
        ChartSection { disruption_budget: PDB_CREATE, ..REPLICA },
        ChartSection { disruption_budget: PDB_CREATE, ..NODE },
    ],
    ..REDIS
};

/// The table entry for Bitnami's `redis` chart from version 14. With Sentinel, a server reads the Helm values under
/// `master` or `replica`, depending on whether it starts as the master or as a replica.
pub(super) const REDIS_14: KnownChart = KnownChart {
    since: (14, 0),
    servers: &[
        ChartSection { disruption_budget: PDB_CREATE, ..MASTER },
        ChartSection { disruption_budget: PDB_CREATE, ..REPLICA },
        ChartSection {
            directives: Some(HelmDirectiveKeys::Lines("commonConfiguration")),
            options: None,
            disruption_budget: PDB_CREATE,
            ..NODE
        },
    ],
    ..REDIS
};

/// Builds the Helm values keys for Bitnami's `redis` chart before version 14, whose workloads have no component label.
macro_rules! redis_10 {
    ($section:tt) => {
        ChartSection {
            selector: SectionSelector::NameEnd(concat!("-", $section)),
            directives: Some(HelmDirectiveKeys::Lines(concat!($section, ".configmap"))),
            shared_lines: Some("configmap"),
            grace_period: None,
            disruption_budget: None,
            ..bitnami!($section, $section)
        }
    };
}

/// Bitnami's `redis` chart from version 10, which was also published as `stable/redis`.
pub(super) const REDIS_10: KnownChart = KnownChart {
    id: "bitnami-redis",
    name: "redis",
    password_keys: PASSWORD_KEYS_AT_TOP_LEVEL,
    since: (10, 0),
    spec_substrings: &["/opt/bitnami/redis/mounted-etc"],
    takes_whole_probes: false,
    servers: &[redis_10!("master"), redis_10!("slave")],
    ..BITNAMI
};

pub(super) const VALKEY: KnownChart = KnownChart {
    id: "bitnami-valkey",
    distinguishing_keys: "architecture primary commonConfiguration replica.replicaCount replica.resources sentinel.primarySet",
    name: "valkey",
    since: (2, 3),
    servers: &[PRIMARY, REPLICA, NODE],
    ..REDIS
};

/// The table entry for Bitnami's `valkey` chart before version 2.3. Before version 2, the primary is called `master`.
/// No Helm value gives the Sentinels a PodDisruptionBudget.
pub(super) const VALKEY_0: KnownChart = KnownChart {
    since: (0, 0),
    servers: &[PRIMARY, MASTER, REPLICA, ChartSection { disruption_budget: None, ..NODE }],
    ..VALKEY
};

/// Builds the Helm values keys for Bitnami's `keydb` chart. A section's `configuration` key replaces the default lines
/// for the data directory, the ports and TLS, so directives go into `commonConfiguration`.
macro_rules! keydb {
    ($section:tt) => {
        ChartSection {
            directives: Some(HelmDirectiveKeys::Lines("commonConfiguration")),
            default_lines: &["appendonly yes", "save \"\"", "loglevel notice"],
            later_lines: Some(concat!($section, ".configuration")),
            options: None,
            network_policy: Some(concat!($section, ".networkPolicy")),
            ..bitnami!($section, $section)
        }
    };
}

pub(super) const KEYDB: KnownChart = KnownChart {
    id: "bitnami-keydb",
    name: "keydb",
    config_map: Some("-config"),
    modes: &[ONE_SERVER, replication!("/opt/bitnami/scripts/health/ping_liveness_local.sh")],
    servers: &[keydb!("master"), keydb!("replica")],
    ..BITNAMI
};

/// Builds the Helm values keys for Bitnami's `redis-cluster` or `valkey-cluster` chart.
macro_rules! bitnami_cluster {
    ($section:literal) => {
        ChartSection {
            directives: Some(HelmDirectiveKeys::Lines(concat!($section, ".configmap"))),
            resources: concat!($section, ".resources"),
            probes: Some(concat!($section, ".")),
            persistence: Some(&["persistence.enabled"]),
            claim_size: Some("persistence.size"),
            disruption_budget: PDB_CREATE,
            pod_management: Some(concat!($section, ".podManagementPolicy")),
            network_policy: Some("networkPolicy"),
            ..SECTION
        }
    };
}

const CLUSTER: ChartMode =
    ChartMode { topology: Cluster, pods: Some("cluster.nodes"), replicas: Some("cluster.replicas"), ..STANDALONE };

pub(super) const REDIS_CLUSTER: KnownChart = KnownChart {
    id: "bitnami-redis-cluster",
    distinguishing_keys: "cluster.nodes usePassword password persistence redis",
    conclusive_key_sets: &["cluster.nodes redis"],
    name: "redis-cluster",
    password_keys: PASSWORD_KEYS_AT_TOP_LEVEL,
    modes: &[ChartMode { append_only: Some("redis.useAOFPersistence"), ..CLUSTER }],
    cluster_pods: CLUSTER.pods,
    servers: &[ChartSection { grace_period: Some("redis.terminationGracePeriodSeconds"), ..bitnami_cluster!("redis") }],
    failover: Some(&[To("cluster.nodes", "6"), To("cluster.replicas", "1")]),
    ..BITNAMI
};

pub(super) const VALKEY_CLUSTER: KnownChart = KnownChart {
    id: "bitnami-valkey-cluster",
    distinguishing_keys: "cluster.nodes usePassword password persistence valkey",
    conclusive_key_sets: &["cluster.nodes valkey"],
    name: "valkey-cluster",
    modes: &[ChartMode { append_only: Some("valkey.useAOFPersistence"), ..CLUSTER }],
    servers: &[bitnami_cluster!("valkey")],
    ..REDIS_CLUSTER
};
