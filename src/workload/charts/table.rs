//! The charts whose values findings name. Check each key against a rendering of the chart: some keys have no effect in
//! some architectures. A new chart is an entry here and a row in `docs/reference/helm-values.md`.

use super::keys::{Chart, Directives, Section, Selector};

/// The first entry that matches holds, so newer versions of a chart come first.
pub(super) const CHARTS: &[Chart] = &[
    BITNAMI_REDIS,
    BITNAMI_REDIS_16,
    BITNAMI_REDIS_14,
    BITNAMI_REDIS_10,
    BITNAMI_VALKEY,
    BITNAMI_VALKEY_0,
    BITNAMI_KEYDB,
    BITNAMI_REDIS_CLUSTER,
    BITNAMI_VALKEY_CLUSTER,
    REDIS_HA,
    CLOUDPIRATES_REDIS,
    CLOUDPIRATES_VALKEY,
    GROUNDHOG2K_REDIS,
    GROUNDHOG2K_VALKEY,
    VALKEY_HELM,
    PASCALISKE_REDIS,
    ENAPTER_KEYDB,
    ARGO_CD,
    HARBOR,
    AIRFLOW,
    FALCOSIDEKICK,
    SOURCEGRAPH,
];

const CHART: Chart = Chart {
    documented: ("", ""),
    name: "",
    since: (0, 0),
    signs: &[],
    config_map: None,
    hides_config: false,
    takes_whole_probes: false,
    servers: &[],
    sentinel: None,
    password: None,
    quorum: None,
    sentinel_pods: None,
};

const SECTION: Section = Section {
    selector: Selector::Any,
    directives: None,
    shared_lines: None,
    options: None,
    resources: "resources",
    probes: None,
    persistence: None,
    claim_size: None,
    disruption_budget: None,
    strategy: None,
};

/// A section of Bitnami's `redis`, `valkey` or `keydb`, for the workloads of one component.
macro_rules! bitnami {
    ($component:literal, $section:literal) => {
        Section {
            selector: Selector::Component($component),
            directives: Some(Directives::Lines(concat!($section, ".configuration"))),
            shared_lines: Some("commonConfiguration"),
            options: Some(concat!($section, ".extraFlags")),
            resources: concat!($section, ".resources"),
            probes: Some(concat!($section, ".")),
            persistence: Some(concat!($section, ".persistence.enabled to true")),
            claim_size: Some(concat!($section, ".persistence.size")),
            disruption_budget: Some(concat!($section, ".pdb.create to true")),
            strategy: None,
        }
    };
}

const BITNAMI_MASTER: Section = bitnami!("master", "master");
const BITNAMI_PRIMARY: Section = bitnami!("primary", "primary");
const BITNAMI_REPLICA: Section = bitnami!("replica", "replica");
/// With Sentinel every server is made from `replica`; `master` has no effect.
const BITNAMI_NODE: Section = bitnami!("node", "replica");
const SENTINEL: Section = Section { resources: "sentinel.resources", probes: Some("sentinel."), ..SECTION };

const BITNAMI_REDIS: Chart = Chart {
    documented: ("Bitnami redis, from 19.5", "19.6.4, 20.6.3, 23.1.1"),
    name: "redis",
    password: Some("auth.enabled to true"),
    since: (19, 5),
    signs: &["bitnami"],
    config_map: Some("-configuration"),
    takes_whole_probes: true,
    servers: &[BITNAMI_MASTER, BITNAMI_REPLICA, BITNAMI_NODE],
    sentinel: Some(SENTINEL),
    quorum: Some("sentinel.quorum"),
    sentinel_pods: Some("replica.replicaCount"),
    ..CHART
};

const PDB_CREATE: Option<&str> = Some("pdb.create to true");

const BITNAMI_REDIS_16: Chart = Chart {
    documented: ("Bitnami redis, 16.3 to 19.4", "16.13.2, 17.9.4"),
    since: (16, 3),
    servers: &[
        Section { disruption_budget: PDB_CREATE, ..BITNAMI_MASTER },
        Section { disruption_budget: PDB_CREATE, ..BITNAMI_REPLICA },
        Section { disruption_budget: PDB_CREATE, ..BITNAMI_NODE },
    ],
    ..BITNAMI_REDIS
};

/// With Sentinel a server reads `master` or `replica`, by the role that it starts in.
const BITNAMI_REDIS_14: Chart = Chart {
    documented: ("Bitnami redis, 14 to 16.2", "14.0.2"),
    since: (14, 0),
    servers: &[
        Section { disruption_budget: PDB_CREATE, ..BITNAMI_MASTER },
        Section { disruption_budget: PDB_CREATE, ..BITNAMI_REPLICA },
        Section {
            directives: Some(Directives::Lines("commonConfiguration")),
            options: None,
            disruption_budget: PDB_CREATE,
            ..BITNAMI_NODE
        },
    ],
    ..BITNAMI_REDIS
};

/// Also published as `stable/redis`. Its workloads have no component label.
const BITNAMI_REDIS_10: Chart = Chart {
    documented: ("Bitnami redis, 10 to 13", "10.5.7, 12.10.1"),
    name: "redis",
    password: Some("usePassword to true"),
    since: (10, 0),
    signs: &["/opt/bitnami/redis/mounted-etc"],
    servers: &[
        Section {
            selector: Selector::NameEnd("-master"),
            directives: Some(Directives::Lines("master.configmap")),
            shared_lines: Some("configmap"),
            disruption_budget: None,
            ..BITNAMI_MASTER
        },
        Section {
            selector: Selector::NameEnd("-slave"),
            directives: Some(Directives::Lines("slave.configmap")),
            shared_lines: Some("configmap"),
            disruption_budget: None,
            ..bitnami!("slave", "slave")
        },
    ],
    ..CHART
};

const BITNAMI_VALKEY: Chart = Chart {
    documented: ("Bitnami valkey, from 2.3", "4.0.2"),
    name: "valkey",
    since: (2, 3),
    servers: &[BITNAMI_PRIMARY, BITNAMI_REPLICA, BITNAMI_NODE],
    ..BITNAMI_REDIS
};

/// Versions before 2 call the primary `master`. No key gives the Sentinels a PodDisruptionBudget.
const BITNAMI_VALKEY_0: Chart = Chart {
    documented: ("Bitnami valkey, up to 2.2", "0.3.17"),
    since: (0, 0),
    servers: &[BITNAMI_PRIMARY, BITNAMI_MASTER, BITNAMI_REPLICA, Section { disruption_budget: None, ..BITNAMI_NODE }],
    ..BITNAMI_VALKEY
};

const BITNAMI_KEYDB: Chart = Chart {
    documented: ("Bitnami keydb", "0.5.23"),
    name: "keydb",
    password: Some("auth.enabled to true"),
    signs: &["bitnami"],
    config_map: Some("-config"),
    takes_whole_probes: true,
    servers: &[
        Section { options: None, shared_lines: None, ..BITNAMI_MASTER },
        Section { options: None, shared_lines: None, ..BITNAMI_REPLICA },
    ],
    ..CHART
};

/// The section of Bitnami's `redis-cluster` or `valkey-cluster`.
macro_rules! bitnami_cluster {
    ($section:literal) => {
        Section {
            directives: Some(Directives::Lines(concat!($section, ".configmap"))),
            resources: concat!($section, ".resources"),
            probes: Some(concat!($section, ".")),
            persistence: Some("persistence.enabled to true"),
            claim_size: Some("persistence.size"),
            disruption_budget: PDB_CREATE,
            ..SECTION
        }
    };
}

const BITNAMI_REDIS_CLUSTER: Chart = Chart {
    documented: ("Bitnami redis-cluster", "10.3.0, 13.0.5"),
    name: "redis-cluster",
    password: Some("usePassword to true"),
    signs: &["bitnami"],
    takes_whole_probes: true,
    servers: &[bitnami_cluster!("redis")],
    ..CHART
};

const BITNAMI_VALKEY_CLUSTER: Chart = Chart {
    documented: ("Bitnami valkey-cluster", "3.0.24"),
    name: "valkey-cluster",
    servers: &[bitnami_cluster!("valkey")],
    ..BITNAMI_REDIS_CLUSTER
};

const REDIS_HA: Chart = Chart {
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
    ..CHART
};

const CLOUDPIRATES: Section = Section {
    probes: Some(""),
    persistence: Some("persistence.enabled to true"),
    claim_size: Some("persistence.size"),
    disruption_budget: Some("pdb.enabled to true"),
    ..SECTION
};

const CLOUDPIRATES_REDIS: Chart = Chart {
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
    ..CHART
};

const CLOUDPIRATES_VALKEY: Chart = Chart {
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

const GROUNDHOG2K_REDIS: Chart = Chart {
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
    ..CHART
};

const GROUNDHOG2K_VALKEY: Chart = Chart {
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

const VALKEY_HELM: Chart = Chart {
    documented: ("valkey-helm", "0.11.0"),
    name: "valkey",
    password: Some("auth.enabled to true, with the user default in auth.aclUsers"),
    signs: &["-init-scripts", "/data/conf/valkey.conf"],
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

const PASCALISKE_REDIS: Chart = Chart {
    documented: ("pascaliske redis", "2.1.0"),
    name: "redis",
    since: (1, 0),
    signs: &["--save 60 1", "--loglevel warning"],
    servers: &[Section {
        directives: Some(Directives::Options("extraArgs")),
        options: Some("extraArgs"),
        claim_size: Some("persistentVolumeClaim.size"),
        ..SECTION
    }],
    ..CHART
};

const ENAPTER_KEYDB: Chart = Chart {
    documented: ("Enapter keydb", "0.48.0"),
    name: "keydb",
    signs: &["/utils/server.sh"],
    hides_config: true,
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

const ARGO_CD: Chart = Chart {
    documented: ("argo-cd", "10.1.1"),
    name: "argo-cd",
    servers: &[Section {
        selector: Selector::Component("redis"),
        directives: Some(Directives::Options("redis.extraArgs")),
        options: Some("redis.extraArgs"),
        resources: "redis.resources",
        probes: Some("redis."),
        ..SECTION
    }],
    ..CHART
};

const HARBOR: Chart = Chart {
    documented: ("Harbor", "1.4.0-dev"),
    name: "harbor",
    signs: &["/var/lib/redis"],
    servers: &[Section {
        selector: Selector::Component("redis"),
        resources: "redis.internal.resources",
        probes: Some("redis.internal."),
        persistence: Some("persistence.enabled to true"),
        claim_size: Some("persistence.persistentVolumeClaim.redis.size"),
        ..SECTION
    }],
    ..CHART
};

const AIRFLOW: Chart = Chart {
    documented: ("Apache Airflow", "1.15.1"),
    name: "airflow",
    signs: &["redis-db"],
    servers: &[Section {
        selector: Selector::Component("redis"),
        resources: "redis.resources",
        persistence: Some("redis.persistence.enabled to true"),
        claim_size: Some("redis.persistence.size"),
        ..SECTION
    }],
    ..CHART
};

const FALCOSIDEKICK: Chart = Chart {
    documented: ("Falcosidekick", "0.14.0"),
    name: "falcosidekick",
    password: Some("webui.redis.password or webui.redis.existingSecret"),
    servers: &[Section {
        selector: Selector::Component("ui-redis"),
        directives: Some(Directives::LineList("webui.redis.customConfig")),
        resources: "webui.redis.resources",
        persistence: Some("webui.redis.storageEnabled to true"),
        claim_size: Some("webui.redis.storageSize"),
        ..SECTION
    }],
    ..CHART
};

const SOURCEGRAPH: Chart = Chart {
    documented: ("Sourcegraph", "5.11.0"),
    name: "sourcegraph",
    servers: &[
        Section {
            selector: Selector::Container("redis-cache"),
            resources: "redisCache.resources",
            claim_size: Some("redisCache.storageSize"),
            ..SECTION
        },
        Section {
            selector: Selector::Container("redis-store"),
            resources: "redisStore.resources",
            claim_size: Some("redisStore.storageSize"),
            ..SECTION
        },
    ],
    ..CHART
};
