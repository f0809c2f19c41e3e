//! Charts of other publishers that install only a server.

use super::{ADD_SENTINELS, CHART, SECTION, SENTINEL};
use crate::workload::charts::keys::{Chart, Directives, Section, Selector};

pub(super) const REDIS_HA: Chart = Chart {
    documented: ("redis-ha, also in Argo CD", "4.39.0"),
    name: "redis-ha",
    password: Some("auth to true, with existingSecret"),
    since: (4, 0),
    signs: &["/readonly-config"],
    servers: &[Section {
        directives: Some(Directives::Map("redis.config")),
        resources: "redis.resources",
        probes: Some("redis."),
        persistence: Some("persistentVolume.enabled to true"),
        claim_size: Some("persistentVolume.size"),
        disruption_budget: Some("podDisruptionBudget.maxUnavailable to 1"),
        ..SECTION
    }],
    sentinel: Some(SENTINEL),
    quorum: Some("sentinel.quorum"),
    sentinel_pods: Some("replicas"),
    exporter: Some("exporter.enabled"),
    ..CHART
};

const CLOUDPIRATES: Section = Section {
    probes: Some(""),
    persistence: Some("persistence.enabled to true"),
    claim_size: Some("persistence.size"),
    // The schema of `valkey` takes only a string.
    disruption_budget: Some("pdb.enabled to true, pdb.minAvailable to 0 and pdb.maxUnavailable to `\"1\"`"),
    ..SECTION
};

pub(super) const CLOUDPIRATES_REDIS: Chart = Chart {
    documented: ("CloudPirates redis", "0.34.18"),
    name: "redis",
    password: Some("auth.enabled to true"),
    signs: &["redis-server \"$CONFIG_FILE\""],
    config_map: Some("-config"),
    servers: &[Section {
        directives: Some(Directives::Lines("extraConfig")),
        options: Some("extraFlags"),
        ..CLOUDPIRATES
    }],
    sentinel: Some(SENTINEL),
    quorum: Some("sentinel.quorum"),
    sentinel_pods: Some("replicaCount"),
    failover: ADD_SENTINELS,
    exporter: Some("metrics.enabled"),
    ..CHART
};

pub(super) const CLOUDPIRATES_VALKEY: Chart = Chart {
    documented: ("CloudPirates valkey", "0.25.5"),
    name: "valkey",
    signs: &["valkey-server \"$CONFIG_FILE\""],
    config_map: Some(""),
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
    persistence: Some("storage.requestedSize to a size"),
    claim_size: Some("storage.requestedSize"),
    disruption_budget: Some("podDisruptionBudget.maxUnavailable to 1"),
    ..SECTION
};

pub(super) const GROUNDHOG2K_REDIS: Chart = Chart {
    documented: ("groundhog2k redis", "2.4.4"),
    name: "redis",
    password: Some("extraSecretRedisConfigs to a Secret with `requirepass` and `masterauth`"),
    signs: &["redis-init", "/scripts/init.sh"],
    servers: &[Section {
        selector: Selector::Container("redis-server"),
        directives: Some(Directives::Lines("redisConfig")),
        ..GROUNDHOG2K
    }],
    sentinel: Some(Section { resources: "sentinelResources", probes: Some(""), ..SECTION }),
    quorum: Some("haMode.quorum"),
    sentinel_pods: Some("haMode.replicas"),
    failover: Some("haMode.enabled to true"),
    exporter: Some("metrics.enabled"),
    ..CHART
};

pub(super) const GROUNDHOG2K_VALKEY: Chart = Chart {
    documented: ("groundhog2k valkey", "2.3.3"),
    name: "valkey",
    password: Some("extraSecretValkeyConfigs to a Secret with `requirepass` and `masterauth`"),
    signs: &["valkey-init", "/scripts/init.sh"],
    servers: &[Section {
        selector: Selector::Container("valkey-server"),
        directives: Some(Directives::Lines("valkeyConfig")),
        ..GROUNDHOG2K
    }],
    ..GROUNDHOG2K_REDIS
};

const VALKEY_HELM_SERVER: Section =
    Section { directives: Some(Directives::Lines("valkeyConfig")), probes: Some(""), ..SECTION };

pub(super) const VALKEY_HELM: Chart = Chart {
    documented: ("valkey-helm", "0.11.0"),
    name: "valkey",
    password: Some("auth.enabled to true, with the user default in auth.aclUsers"),
    signs: &["-init-scripts", "/data/conf/valkey.conf"],
    exporter: Some("metrics.enabled"),
    servers: &[
        Section {
            selector: Selector::Kind("StatefulSet"),
            claim_size: Some("replica.persistence.size"),
            disruption_budget: Some("podDisruptionBudget.enabled to true"),
            ..VALKEY_HELM_SERVER
        },
        Section {
            selector: Selector::Kind("Deployment"),
            persistence: Some("dataStorage.enabled to true and dataStorage.requestedSize to a size"),
            claim_size: Some("dataStorage.requestedSize"),
            strategy: Some("deploymentStrategy"),
            ..VALKEY_HELM_SERVER
        },
    ],
    ..CHART
};

pub(super) const PASCALISKE_REDIS: Chart = Chart {
    documented: ("pascaliske redis", "2.1.0"),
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
    documented: ("Enapter keydb", "0.48.0"),
    name: "keydb",
    signs: &["/utils/server.sh"],
    hides_config: true,
    exporter: Some("exporter.enabled"),
    servers: &[Section {
        directives: Some(Directives::MapList("configExtraArgs")),
        probes: Some(""),
        persistence: Some("persistentVolume.enabled to true"),
        claim_size: Some("persistentVolume.size"),
        disruption_budget: Some("podDisruptionBudget.enabled to true"),
        ..SECTION
    }],
    ..CHART
};
