//! The table of known Helm charts. "Add a chart" in docs/development/recipes.md explains how to add an entry.

mod applications;
mod bitnami;
#[cfg(test)]
mod invented;
mod servers;

use super::keys::{ChartMode, ChartSection, KnownChart, PasswordKeys, SectionSelector};
use crate::workload::charts::keys::RequiredHelmValue::{self, To};
use crate::workload::topology::Topology::{Replication, Sentinel, Standalone};

/// All known Helm charts. The first matching entry is used, so newer versions of a chart come first.
pub(super) const CHARTS: &[KnownChart] = &[
    bitnami::REDIS,
    bitnami::REDIS_16,
    bitnami::REDIS_14,
    bitnami::REDIS_10,
    bitnami::VALKEY,
    bitnami::VALKEY_0,
    bitnami::KEYDB,
    bitnami::REDIS_CLUSTER,
    bitnami::VALKEY_CLUSTER,
    servers::REDIS_HA,
    servers::CLOUDPIRATES_REDIS,
    servers::CLOUDPIRATES_VALKEY,
    servers::GROUNDHOG2K_REDIS,
    servers::GROUNDHOG2K_VALKEY,
    servers::VALKEY_HELM,
    servers::PASCALISKE_REDIS,
    servers::ENAPTER_KEYDB,
    applications::ARGO_CD,
    applications::HARBOR,
    applications::AIRFLOW,
    applications::FALCOSIDEKICK,
    applications::SOURCEGRAPH,
    #[cfg(test)]
    invented::TIDEPOOL,
];

/// The publishers whose Helm charts `plimsoll init` offers first, in this order.
pub(super) const USUAL_PUBLISHERS: [&str; 4] = ["bitnami", "cloudpirates", "valkey-io", "groundhog2k"];

const CHART: KnownChart = KnownChart {
    id: "",
    publisher: None,
    repository: ("", ""),
    distinguishing_keys: "",
    conclusive_key_sets: &[],
    name: "",
    since: (0, 0),
    spec_substrings: &[],
    config_map: None,
    hides_config: false,
    takes_whole_probes: false,
    has_presets: false,
    has_probe_scripts: false,
    has_patient_probes: false,
    spreads_pods: false,
    hides_unready_pods: false,
    lacks_hooks: false,
    claim_enables_snapshots: false,
    modes: &[STANDALONE],
    servers: &[],
    sentinel: None,
    password: None,
    password_keys: PasswordKeys { switch: None, literal: None, secret: None, secret_key: None, extras: &[] },
    generates_password: false,
    sentinel_secret: None,
    quorum: None,
    sentinel_pods: None,
    cluster_pods: None,
    failover: None,
    exporter: None,
    exporter_fields: &[],
    service_monitor: None,
    namespace_policy: &[],
    images: &[],
};

const SECTION: ChartSection = ChartSection {
    selector: SectionSelector::Any,
    directives: None,
    shared_lines: None,
    default_lines: &[],
    later_lines: None,
    fixed_directives: &[],
    options: None,
    resources: "resources",
    probes: None,
    persistence: None,
    claim_size: None,
    disruption_budget: None,
    grace_period: None,
    pod_management: None,
    affinity: None,
    pod_annotations: None,
    strategy: None,
    network_policy: None,
};

const SENTINEL: ChartSection = ChartSection { resources: "sentinel.resources", probes: Some("sentinel."), ..SECTION };

const STANDALONE: ChartMode = ChartMode {
    topology: Standalone,
    values: &[],
    pods: None,
    replicas: None,
    append_only: None,
    extras: &[],
    better_chart: None,
};

// The next three modes are for charts that select their topology with the Helm value `architecture`.
const ONE_SERVER: ChartMode = ChartMode { values: &[To("architecture", "standalone")], ..STANDALONE };
const REPLICATION: ChartMode =
    ChartMode { topology: Replication, values: &[To("architecture", "replication")], ..STANDALONE };
const SENTINELS: ChartMode = ChartMode { topology: Sentinel, values: ADD_SENTINELS, ..STANDALONE };

const ADD_SENTINELS: &[RequiredHelmValue] = &[To("architecture", "replication"), To("sentinel.enabled", "true")];

const PASSWORD_KEYS_UNDER_AUTH: PasswordKeys = PasswordKeys {
    switch: Some("auth.enabled"),
    literal: Some("auth.password"),
    secret: Some("auth.existingSecret"),
    secret_key: Some("auth.existingSecretPasswordKey"),
    extras: &[],
};

const PASSWORD_KEYS_AT_TOP_LEVEL: PasswordKeys = PasswordKeys {
    switch: Some("usePassword"),
    literal: Some("password"),
    secret: Some("existingSecret"),
    secret_key: Some("existingSecretPasswordKey"),
    extras: &[],
};
