//! The Helm charts of applications that bundle their own Redis.

use super::{CHART, SECTION};
use crate::workload::charts::directives::HelmDirectiveKeys;
use crate::workload::charts::keys::RequiredHelmValue::With;
use crate::workload::charts::keys::{ChartSection, KnownChart, SectionSelector};

pub(super) const ARGO_CD: KnownChart = KnownChart {
    id: "argo-cd",
    publisher: Some("argoproj/argo-helm"),
    name: "argo-cd",
    generates_password: true,
    exporter: Some("redis.exporter.enabled"),
    servers: &[ChartSection {
        selector: SectionSelector::Component("redis"),
        directives: Some(HelmDirectiveKeys::Options("redis.extraArgs")),
        fixed_directives: &["save", "appendonly"],
        options: Some("redis.extraArgs"),
        resources: "redis.resources",
        probes: Some("redis."),
        ..SECTION
    }],
    ..CHART
};

pub(super) const HARBOR: KnownChart = KnownChart {
    id: "harbor",
    publisher: Some("goharbor"),
    name: "harbor",
    spec_substrings: &["/var/lib/redis"],
    servers: &[ChartSection {
        selector: SectionSelector::Component("redis"),
        resources: "redis.internal.resources",
        probes: Some("redis.internal."),
        pod_annotations: Some("redis.podAnnotations"),
        persistence: Some(&["persistence.enabled"]),
        claim_size: Some("persistence.persistentVolumeClaim.redis.size"),
        ..SECTION
    }],
    ..CHART
};

pub(super) const AIRFLOW: KnownChart = KnownChart {
    id: "apache-airflow",
    name: "airflow",
    spec_substrings: &["redis-db"],
    generates_password: true,
    servers: &[ChartSection {
        selector: SectionSelector::Component("redis"),
        resources: "redis.resources",
        persistence: Some(&["redis.persistence.enabled"]),
        claim_size: Some("redis.persistence.size"),
        ..SECTION
    }],
    ..CHART
};

pub(super) const FALCOSIDEKICK: KnownChart = KnownChart {
    id: "falcosidekick",
    name: "falcosidekick",
    password: Some(&[With("", "webui.redis.password"), With(" or ", "webui.redis.existingSecret")]),
    servers: &[ChartSection {
        selector: SectionSelector::Component("ui-redis"),
        directives: Some(HelmDirectiveKeys::LineList("webui.redis.customConfig")),
        resources: "webui.redis.resources",
        persistence: Some(&["webui.redis.storageEnabled"]),
        claim_size: Some("webui.redis.storageSize"),
        ..SECTION
    }],
    ..CHART
};

pub(super) const SOURCEGRAPH: KnownChart = KnownChart {
    id: "sourcegraph",
    name: "sourcegraph",
    servers: &[
        ChartSection {
            selector: SectionSelector::Container("redis-cache"),
            resources: "redisCache.resources",
            claim_size: Some("redisCache.storageSize"),
            ..SECTION
        },
        ChartSection {
            selector: SectionSelector::Container("redis-store"),
            resources: "redisStore.resources",
            claim_size: Some("redisStore.storageSize"),
            ..SECTION
        },
    ],
    ..CHART
};
