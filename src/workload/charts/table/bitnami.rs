//! Bitnami's charts.

use super::{
    ADD_SENTINELS, AT_TOP, CHART, ONE_SERVER, REPLICATION, SECTION, SENTINEL, SENTINELS, STANDALONE, UNDER_AUTH,
};
use crate::workload::charts::directives::Directives;
use crate::workload::charts::keys::ValueSetting::{self, To};
use crate::workload::charts::keys::{Chart, Mode, Section, Selector};
use crate::workload::topology::Topology::Cluster;

/// A section of Bitnami's `redis`, `valkey` or `keydb`, for the workloads of one component.
macro_rules! bitnami {
    ($component:literal, $section:literal) => {
        Section {
            selector: Selector::Component($component),
            directives: Some(Directives::Lines(concat!($section, ".configuration"))),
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

/// The mode with replicas. Their own livenessProbe fails while the master is away, so they get this script instead.
macro_rules! replication {
    ($script:literal) => {
        Mode {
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

const BITNAMI: Chart = Chart {
    publisher: Some("bitnami"),
    repository: ("bitnami", "oci://registry-1.docker.io/bitnamicharts"),
    signs: &["bitnami"],
    takes_whole_probes: true,
    has_presets: true,
    has_probe_scripts: true,
    spreads_pods: true,
    password_keys: UNDER_AUTH,
    exporter: Some("metrics.enabled"),
    images: &[("metrics", "metrics.image"), ("volume-permissions", "volumePermissions.image")],
    ..CHART
};

const MASTER: Section = bitnami!("master", "master");
const PRIMARY: Section = bitnami!("primary", "primary");
const REPLICA: Section = bitnami!("replica", "replica");
/// With Sentinel every server is made from `replica`; `master` has no effect.
const NODE: Section =
    Section { grace_period: Some("sentinel.terminationGracePeriodSeconds"), ..bitnami!("node", "replica") };

pub(super) const REDIS: Chart = Chart {
    id: "bitnami-redis",
    telling_keys: "architecture master commonConfiguration replica.replicaCount replica.resources sentinel.masterSet",
    sure_keys: &["architecture sentinel", "sentinel.quorum"],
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

/// The default of `minAvailable` is 1, which keeps no quorum.
const PDB_CREATE: Option<&[ValueSetting]> =
    Some(&[To("pdb.create", "true"), To("pdb.minAvailable", "0"), To("pdb.maxUnavailable", "1")]);

pub(super) const REDIS_16: Chart = Chart {
    since: (16, 3),
    servers: &[
        Section { disruption_budget: PDB_CREATE, ..MASTER },
        Section { disruption_budget: PDB_CREATE, ..REPLICA },
        Section { disruption_budget: PDB_CREATE, ..NODE },
    ],
    ..REDIS
};

/// With Sentinel a server reads `master` or `replica`, by the role that it starts in.
pub(super) const REDIS_14: Chart = Chart {
    since: (14, 0),
    servers: &[
        Section { disruption_budget: PDB_CREATE, ..MASTER },
        Section { disruption_budget: PDB_CREATE, ..REPLICA },
        Section {
            directives: Some(Directives::Lines("commonConfiguration")),
            options: None,
            disruption_budget: PDB_CREATE,
            ..NODE
        },
    ],
    ..REDIS
};

/// A section of `redis` before version 14, whose workloads have no component label.
macro_rules! redis_10 {
    ($section:tt) => {
        Section {
            selector: Selector::NameEnd(concat!("-", $section)),
            directives: Some(Directives::Lines(concat!($section, ".configmap"))),
            shared_lines: Some("configmap"),
            grace_period: None,
            disruption_budget: None,
            ..bitnami!($section, $section)
        }
    };
}

/// Also published as `stable/redis`.
pub(super) const REDIS_10: Chart = Chart {
    id: "bitnami-redis",
    name: "redis",
    password_keys: AT_TOP,
    since: (10, 0),
    signs: &["/opt/bitnami/redis/mounted-etc"],
    takes_whole_probes: false,
    servers: &[redis_10!("master"), redis_10!("slave")],
    ..BITNAMI
};

pub(super) const VALKEY: Chart = Chart {
    id: "bitnami-valkey",
    telling_keys: "architecture primary commonConfiguration replica.replicaCount replica.resources sentinel.primarySet",
    name: "valkey",
    since: (2, 3),
    servers: &[PRIMARY, REPLICA, NODE],
    ..REDIS
};

/// Versions before 2 call the primary `master`. No key gives the Sentinels a PodDisruptionBudget.
pub(super) const VALKEY_0: Chart = Chart {
    since: (0, 0),
    servers: &[PRIMARY, MASTER, REPLICA, Section { disruption_budget: None, ..NODE }],
    ..VALKEY
};

/// A section of `keydb`. Its own `configuration` replaces the lines for the data directory, the ports and TLS.
macro_rules! keydb {
    ($section:tt) => {
        Section {
            directives: Some(Directives::Lines("commonConfiguration")),
            default_lines: &["appendonly yes", "save \"\"", "loglevel notice"],
            later_lines: Some(concat!($section, ".configuration")),
            options: None,
            network_policy: Some(concat!($section, ".networkPolicy")),
            ..bitnami!($section, $section)
        }
    };
}

pub(super) const KEYDB: Chart = Chart {
    id: "bitnami-keydb",
    name: "keydb",
    config_map: Some("-config"),
    modes: &[ONE_SERVER, replication!("/opt/bitnami/scripts/health/ping_liveness_local.sh")],
    servers: &[keydb!("master"), keydb!("replica")],
    ..BITNAMI
};

/// The section of Bitnami's `redis-cluster` or `valkey-cluster`.
macro_rules! bitnami_cluster {
    ($section:literal) => {
        Section {
            directives: Some(Directives::Lines(concat!($section, ".configmap"))),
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

const CLUSTER: Mode =
    Mode { topology: Cluster, pods: Some("cluster.nodes"), replicas: Some("cluster.replicas"), ..STANDALONE };

pub(super) const REDIS_CLUSTER: Chart = Chart {
    id: "bitnami-redis-cluster",
    telling_keys: "cluster.nodes usePassword password persistence redis",
    sure_keys: &["cluster.nodes redis"],
    name: "redis-cluster",
    password_keys: AT_TOP,
    modes: &[Mode { append_only: Some("redis.useAOFPersistence"), ..CLUSTER }],
    cluster_pods: CLUSTER.pods,
    servers: &[Section { grace_period: Some("redis.terminationGracePeriodSeconds"), ..bitnami_cluster!("redis") }],
    failover: Some(&[To("cluster.nodes", "6"), To("cluster.replicas", "1")]),
    ..BITNAMI
};

pub(super) const VALKEY_CLUSTER: Chart = Chart {
    id: "bitnami-valkey-cluster",
    telling_keys: "cluster.nodes usePassword password persistence valkey",
    sure_keys: &["cluster.nodes valkey"],
    name: "valkey-cluster",
    modes: &[Mode { append_only: Some("valkey.useAOFPersistence"), ..CLUSTER }],
    servers: &[bitnami_cluster!("valkey")],
    ..REDIS_CLUSTER
};
