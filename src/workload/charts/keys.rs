//! The types of the table of known Helm charts: how a chart is recognised, and which Helm value controls which setting.

use serde_json::Value;

use super::directives::{DirectiveEdit, HelmDirectiveKeys};
use crate::workload::topology::Topology;

/// A known Helm chart, for one range of versions that have the same values keys.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the traits are independent")]
pub(crate) struct KnownChart {
    /// The chart's name for `plimsoll size --chart`, such as `bitnami-redis`. All versions of a chart have the same id.
    pub(crate) id: &'static str,
    /// A substring of the URLs in the chart's Chart.yaml, such as `bitnami`. It shows that a copy of the chart in the
    /// user's repository is third-party code. `None` if no such substring is listed.
    pub(super) publisher: Option<&'static str>,
    /// The conventional local name of the chart's Helm repository, such as `bitnami`, and its URL.
    pub(super) repository: (&'static str, &'static str),
    /// Space-separated Helm keys that distinguish this chart's values file from other charts'. If empty, `plimsoll
    /// init` does not offer the chart.
    pub(super) distinguishing_keys: &'static str,
    /// Sets of space-separated Helm keys. A values file that has all keys of one set is certainly for a Redis chart,
    /// not an application.
    pub(super) conclusive_key_sets: &'static [&'static str],
    /// The chart's name in the label `helm.sh/chart` or `chart`.
    pub(crate) name: &'static str,
    /// The first chart version, as major and minor, to which this entry's Helm values keys apply.
    pub(super) since: (u32, u32),
    /// Strings that all occur in the spec of the chart's workloads. They distinguish the many charts that are called
    /// `redis`.
    pub(super) spec_substrings: &'static [&'static str],
    /// The suffix of the name of the ConfigMap that the chart renders, such as `-configuration`. It is set only for
    /// charts that let the user supply another ConfigMap instead, to distinguish the two.
    pub(super) config_map: Option<&'static str>,
    /// True if the chart keeps the Redis configuration in a place that Plimsoll can't read.
    pub(crate) hides_config: bool,
    /// True if the chart accepts complete probes in keys such as `customLivenessProbe`.
    pub(super) takes_whole_probes: bool,
    /// True if a container is sized by a `resourcesPreset` unless its `resources` are set.
    pub(crate) has_presets: bool,
    /// True if the chart's probes run Bitnami's ping scripts, so that several probes may share one timeout. The
    /// liveness script accepts the reply MASTERDOWN.
    pub(crate) has_probe_scripts: bool,
    /// True if the chart's default probe timeouts exceed the 5 s that `plimsoll size` would set.
    pub(crate) has_patient_probes: bool,
    /// True if the chart spreads its Pods over nodes by default.
    pub(crate) spreads_pods: bool,
    /// True if the chart's governing Service omits Pods that are not ready, whatever the Helm values are.
    pub(crate) hides_unready_pods: bool,
    /// True if the chart has neither a preStop hook nor a Helm value that adds one.
    pub(crate) lacks_hooks: bool,
    /// True if the Helm value that adds a claim also turns snapshots on.
    pub(crate) claim_enables_snapshots: bool,
    /// The topologies that the chart can install, such as standalone or Sentinel, each with the Helm values that select
    /// it.
    pub(crate) modes: &'static [ChartMode],
    /// The Helm values keys for each of the chart's server workloads, such as master and replicas. A workload uses the
    /// first entry whose selector matches it.
    pub(super) servers: &'static [ChartSection],
    /// The Helm values keys of the chart's Sentinel containers; `None` if no such keys are known.
    pub(crate) sentinel: Option<ChartSection>,
    /// The Helm values that enable a password; `None` if setting `password_keys.switch` to true is enough, or if the
    /// chart has no such values.
    pub(super) password: Option<&'static [RequiredHelmValue]>,
    pub(crate) password_keys: PasswordKeys,
    /// True if a chart without `password_keys` gives its server a password by itself.
    pub(crate) generates_password: bool,
    /// The Helm values key that names a Secret with the Sentinels' configuration. It is set only for charts that don't
    /// pass the servers' password to the Sentinels themselves.
    pub(crate) sentinel_secret: Option<&'static str>,
    /// The Helm values key of the Sentinels' quorum.
    pub(crate) quorum: Option<&'static str>,
    /// The Helm values key of the number of Pods that run a Sentinel.
    pub(crate) sentinel_pods: Option<&'static str>,
    /// The Helm values key of the number of Pods, in a chart that installs only a Redis Cluster.
    pub(crate) cluster_pods: Option<&'static str>,
    /// The Helm values that enable failover, by adding Sentinels or by adding replicas to a Redis Cluster.
    pub(crate) failover: Option<&'static [RequiredHelmValue]>,
    /// The Helm values key that enables `redis_exporter`.
    pub(crate) exporter: Option<&'static str>,
    /// The fields of the exporter's container that the chart leaves empty, each with the Helm values key that fills it,
    /// such as `("resources", "metrics.resources")`.
    pub(crate) exporter_fields: &'static [(&'static str, &'static str)],
    /// The Helm values key that toggles a ServiceMonitor which the chart creates with the exporter by default.
    pub(crate) service_monitor: Option<&'static str>,
    /// The Helm values that create a NetworkPolicy which admits the release's namespace to all ports, and any client to
    /// the exporter. The policy does not restrict egress.
    pub(crate) namespace_policy: &'static [RequiredHelmValue],
    /// The Helm values keys that set the images of a Bitnami chart's containers other than the server, by container
    /// name, such as `("metrics", "metrics.image")`. The server's key is always `image`.
    pub(crate) images: &'static [(&'static str, &'static str)],
}

impl KnownChart {
    /// Lists the Helm values that enable a password; `None` if the chart has no such values.
    pub(crate) fn list_values_that_enable_password(&self) -> Option<Vec<RequiredHelmValue>> {
        self.password.map(Vec::from).or_else(|| Some(vec![RequiredHelmValue::To(self.password_keys.switch?, "true")]))
    }
}

/// The Helm values that install a new release of a chart in one topology.
#[derive(Debug)]
pub(crate) struct ChartMode {
    pub(crate) topology: Topology,
    /// The Helm values that make the chart install this topology, such as `architecture: replication`.
    pub(crate) values: &'static [RequiredHelmValue],
    /// The Helm values key of the total number of Pods.
    pub(crate) pods: Option<&'static str>,
    /// The Helm values key of the number of replicas per master.
    pub(crate) replicas: Option<&'static str>,
    /// The Helm values key that takes `yes` or `no`, with which the image overwrites the directive `appendonly`, such
    /// as `redis.useAOFPersistence`; `None` if the chart has no such key.
    pub(crate) append_only: Option<&'static str>,
    /// The Helm values that override those defaults of the chart that fail `plimsoll check`. The value `null` removes a
    /// key.
    pub(crate) extras: &'static [RequiredHelmValue],
    /// The id of a chart to recommend instead, if this chart has a finding that none of its Helm values can fix.
    pub(crate) better_chart: Option<&'static str>,
}

/// The Helm values keys that set a server's password. `None` means that the chart has no such key.
#[derive(Debug)]
pub(crate) struct PasswordKeys {
    pub(crate) switch: Option<&'static str>,
    pub(crate) literal: Option<&'static str>,
    /// The Helm values key that names an existing Secret with the password, such as `auth.existingSecret`.
    pub(crate) secret: Option<&'static str>,
    /// The Helm values key that names the password's entry in an existing Secret, such as
    /// `auth.existingSecretPasswordKey`.
    pub(crate) secret_key: Option<&'static str>,
    /// The additional Helm values that are required to take the password from a Secret. In them, `$SOURCE` stands for
    /// the `valueFrom` that refers to the Secret.
    pub(crate) extras: &'static [RequiredHelmValue],
}

/// The Helm values keys that configure one container. `None` means that the chart has no such key.
#[derive(Debug)]
pub(crate) struct ChartSection {
    pub(super) selector: SectionSelector,
    /// The Helm values key under which a new directive is added.
    pub(crate) directives: Option<HelmDirectiveKeys>,
    /// The Helm values key of the redis.conf lines that master and replicas share, such as `commonConfiguration`;
    /// `None` if the chart has no separate key for them.
    pub(crate) shared_lines: Option<&'static str>,
    /// The chart's default redis.conf lines under `shared_lines`, which are dropped once the user sets that key.
    pub(crate) default_lines: &'static [&'static str],
    /// The Helm values key of redis.conf lines that load after, and so override, those under the `directives` key.
    /// Setting it replaces default lines that the server needs. `None` if the chart has no such key.
    pub(crate) later_lines: Option<&'static str>,
    /// The directives that the chart sets after the user's configuration, so that the user can't change them.
    pub(crate) fixed_directives: &'static [&'static str],
    /// The Helm values key of the list of command-line options, which override every configuration file.
    pub(crate) options: Option<&'static str>,
    /// The Helm values key of the container's `resources`.
    pub(crate) resources: &'static str,
    /// The prefix of the Helm values keys for probes, such as `master.` in `master.livenessProbe.timeoutSeconds`;
    /// `None` if the chart has no keys for probes.
    pub(crate) probes: Option<&'static str>,
    /// The Helm values keys that must be true for the chart to create a PersistentVolumeClaim, such as
    /// `persistence.enabled`. The list is empty if setting the claim's size is enough.
    pub(crate) persistence: Option<&'static [&'static str]>,
    /// The Helm values key of the size of the PersistentVolumeClaim.
    pub(crate) claim_size: Option<&'static str>,
    /// The Helm values that create a PodDisruptionBudget.
    pub(crate) disruption_budget: Option<&'static [RequiredHelmValue]>,
    /// The Helm values key of the Pod's `terminationGracePeriodSeconds`.
    pub(crate) grace_period: Option<&'static str>,
    /// The Helm values key of a StatefulSet's `podManagementPolicy`.
    pub(crate) pod_management: Option<&'static str>,
    /// The Helm values key of the Pod's affinity; `None` if it is `affinity` next to the `resources` key.
    pub(super) affinity: Option<&'static str>,
    /// The Helm values key of the Pod's annotations; `None` if it is `podAnnotations` next to the `resources` key.
    pub(super) pod_annotations: Option<&'static str>,
    /// The Helm values key of a Deployment's strategy type.
    pub(crate) strategy: Option<&'static str>,
    /// The Helm values key, such as `networkPolicy`, whose fields `enabled` and `allowExternal` create a NetworkPolicy
    /// that admits clients by a label; `None` if the chart has no such key.
    pub(crate) network_policy: Option<&'static str>,
}

impl ChartSection {
    pub(crate) fn affinity_key(&self) -> String {
        self.affinity.map_or_else(|| self.sibling_key_of_resources_key("affinity"), str::to_owned)
    }

    pub(crate) fn pod_annotations_key(&self) -> String {
        self.pod_annotations.map_or_else(|| self.sibling_key_of_resources_key("podAnnotations"), str::to_owned)
    }

    fn sibling_key_of_resources_key(&self, sibling_name: &str) -> String {
        format!("{}{sibling_name}", self.resources.strip_suffix("resources").unwrap_or_default())
    }

    /// Returns the default redis.conf lines that the chart drops once the user sets `key`.
    pub(crate) fn list_default_config_lines_lost_by_setting_key(&self, key: &str) -> &'static [&'static str] {
        if self.shared_lines == Some(key) { self.default_lines } else { &[] }
    }

    /// Returns the Helm values keys under which to add a directive; `None` if the chart has none, or sets the directive
    /// itself.
    pub(crate) fn find_helm_keys_unless_chart_fixes_directive(&self, directive: &str) -> Option<HelmDirectiveKeys> {
        if self.fixed_directives.contains(&directive) { None } else { self.directives }
    }

    /// Returns the Helm values key from which the chart takes the server's command-line options.
    pub(crate) fn keys_for_command_line_options(&self) -> Option<HelmDirectiveKeys> {
        match self.directives {
            Some(HelmDirectiveKeys::UnquotedOptions(_)) => self.directives,
            _ => self.options.map(HelmDirectiveKeys::Options),
        }
    }

    /// Returns the Helm values keys from which the chart takes the lines of the configuration file `file_name`, such as
    /// `commonConfiguration` for redis.conf; `None` if the chart takes no directives.
    pub(crate) fn keys_for_config_file(&self, file_name: &str) -> Option<HelmDirectiveKeys> {
        let is_shared = ["redis.conf", "valkey.conf"].contains(&file_name);
        match self.shared_lines {
            Some(key) if is_shared => Some(HelmDirectiveKeys::Lines(key)),
            _ => self.directives,
        }
    }
}

/// A Helm value that the user has to set.
#[derive(Debug, Clone, Copy)]
pub(crate) enum RequiredHelmValue {
    /// A Helm values key, and its value as JSON or as an unquoted string.
    To(&'static str, &'static str),
    /// A Helm values key, and a description of the value that the user must supply.
    Chosen(&'static str, &'static str),
    /// A Helm value that the user must supply, given as the phrase that precedes its key in advice, such as `, with `,
    /// and the key, such as `existingSecret`.
    With(&'static str, &'static str),
}

impl RequiredHelmValue {
    /// Returns the Helm key and its value, with the placeholder `$SOURCE` replaced by `value_for_source_placeholder`;
    /// `None` if the user must supply the value.
    pub(crate) fn to_key_and_json_unless_user_supplied(
        self,
        value_for_source_placeholder: &Value,
    ) -> Option<(&'static str, Value)> {
        let Self::To(key, text) = self else { return None };
        Some((
            key,
            serde_json::from_str(&text.replace("$SOURCE", &value_for_source_placeholder.to_string()))
                .unwrap_or_else(|_| text.into()),
        ))
    }
}

/// A change to a release's Helm values. Each key is a dotted path from the root of the values.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum HelmValueEdit {
    /// Sets the Helm value at `key`. A map is merged into the existing map.
    Set {
        key: String,
        value: Value,
    },
    /// Sets the Helm value at `key` to the quantity `size`, unless the existing quantity is larger.
    AtLeast {
        key: String,
        size: String,
    },
    Directive(DirectiveEdit),
}

impl HelmValueEdit {
    pub(crate) fn dotted_values_key(&self) -> &str {
        match self {
            Self::Set { key, .. } | Self::AtLeast { key, .. } | Self::Directive(DirectiveEdit { key, .. }) => key,
        }
    }
}

/// The Helm chart that the user installs, if the server's chart is one of its subcharts.
#[derive(Debug)]
pub(crate) struct ParentChart {
    pub(crate) name: String,
    /// The prefix of the subchart's Helm values keys, such as `redis.`.
    pub(crate) prefix: String,
}

/// The condition under which a section of the Helm values, such as `master` or `replica`, applies to a workload.
#[derive(Debug, Clone, Copy)]
pub(super) enum SectionSelector {
    Any,
    /// Selects the workloads whose label `app.kubernetes.io/component` or `component` has this value.
    Component(&'static str),
    /// Selects the workloads whose name ends in this suffix, such as `-master`.
    NameEnd(&'static str),
    /// Selects the workloads of this Kubernetes kind, such as `StatefulSet`.
    Kind(&'static str),
    /// Selects the workloads whose Redis server runs in a container of this name.
    Container(&'static str),
}
