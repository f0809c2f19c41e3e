//! The shape of the table of charts: how a chart is recognised, and which of its values set what.

use serde_json::Value;

use super::directives::{DirectiveEdit, Directives};
use crate::workload::topology::Topology;

/// A Helm chart, in the range of versions that share their keys.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the traits are independent")]
pub(crate) struct Chart {
    /// The name that `size --chart` takes. All versions share it.
    pub(crate) id: &'static str,
    /// A part of the addresses in its Chart.yaml, by which a copy in a repository is known to be somebody else's.
    pub(super) publisher: Option<&'static str>,
    /// The usual name and the address of its repository.
    pub(super) repository: (&'static str, &'static str),
    /// The keys, with spaces between them, that tell its values from those of other charts. `init` offers it if it has some.
    pub(super) telling_keys: &'static str,
    /// Sets of keys, written alike, that no application's values have. Each shows that a file is for a server.
    pub(super) sure_keys: &'static [&'static str],
    /// The name in the label `helm.sh/chart` or `chart`.
    pub(crate) name: &'static str,
    /// The first version with these keys, as major and minor.
    pub(super) since: (u32, u32),
    /// Texts that its workloads hold in their spec. Many charts are called `redis`.
    pub(super) signs: &'static [&'static str],
    /// The ending of its own ConfigMap's name, if the user may replace that ConfigMap with another.
    pub(super) config_map: Option<&'static str>,
    /// Whether it keeps the configuration where Plimsoll can't read it.
    pub(crate) hides_config: bool,
    /// Whether its sections take whole probes, as `customLivenessProbe`.
    pub(super) takes_whole_probes: bool,
    /// Whether a container gets a `resourcesPreset` until its `resources` hold a value.
    pub(crate) has_presets: bool,
    /// Whether its probes run Bitnami's scripts, which share timeouts. That for liveness accepts the reply MASTERDOWN.
    pub(crate) has_probe_scripts: bool,
    /// Whether its probes allow more than the 5 s that `size` would give them.
    pub(crate) has_patient_probes: bool,
    /// Whether it spreads its Pods over nodes by default.
    pub(crate) spreads_pods: bool,
    /// Whether its governing Service hides Pods that are not ready, whatever the values are.
    pub(crate) hides_unready_pods: bool,
    /// Whether it has neither a preStop hook nor a value for one.
    pub(crate) lacks_hooks: bool,
    /// The topologies that it makes.
    pub(crate) modes: &'static [Mode],
    /// The keys of its servers; the first that selects a workload holds.
    pub(super) servers: &'static [Section],
    /// The keys of its Sentinel containers.
    pub(crate) sentinel: Option<Section>,
    /// Turns a password on, where the switch of `password_keys` does not suffice: keys with their values.
    pub(super) password: Option<&'static [ValueSetting]>,
    pub(crate) password_keys: PasswordKeys,
    /// The key that names a Secret with the Sentinels' lines, if the servers' password does not reach them.
    pub(crate) sentinel_secret: Option<&'static str>,
    /// The key of the Sentinels' quorum.
    pub(crate) quorum: Option<&'static str>,
    /// The key of the number of Pods that run a Sentinel.
    pub(crate) sentinel_pods: Option<&'static str>,
    /// The key of the number of Pods, in a chart that makes only a Cluster.
    pub(crate) cluster_pods: Option<&'static str>,
    /// Adds Sentinels, or replicas to a Cluster: keys with their values.
    pub(crate) failover: Option<&'static [ValueSetting]>,
    /// The key that turns `redis_exporter` on.
    pub(crate) exporter: Option<&'static str>,
    /// The keys of the exporter's fields that the chart leaves empty, by the name of the field.
    pub(crate) exporter_fields: &'static [(&'static str, &'static str)],
    /// The switch of a ServiceMonitor that comes with the exporter by default.
    pub(crate) service_monitor: Option<&'static str>,
    /// Creates a NetworkPolicy that admits the release's namespace, and everybody to the exporter: keys with their values. It closes no way out.
    pub(crate) namespace_policy: &'static [ValueSetting],
    /// The keys of Bitnami's images, by the name of their container. The server's is `image`.
    pub(crate) images: &'static [(&'static str, &'static str)],
}

impl Chart {
    /// Lists the values that turn a password on; `None` if it has no such values.
    pub(crate) fn list_password_settings(&self) -> Option<Vec<ValueSetting>> {
        self.password.map(Vec::from).or_else(|| Some(vec![ValueSetting::To(self.password_keys.switch?, "true")]))
    }
}

/// The values that make a new release of one topology.
#[derive(Debug)]
pub(crate) struct Mode {
    pub(crate) topology: Topology,
    /// Selects the topology: keys with their values.
    pub(crate) values: &'static [ValueSetting],
    /// The key of the number of all Pods.
    pub(crate) pods: Option<&'static str>,
    /// The key of the number of each master's replicas.
    pub(crate) replicas: Option<&'static str>,
    /// The key of a `yes` or `no` that the image writes over the line `appendonly`.
    pub(crate) append_only: Option<&'static str>,
    /// Replaces the defaults for which `check` fails: keys with their values. Null removes an earlier value.
    pub(crate) extras: &'static [ValueSetting],
    /// The id of a chart to take instead, if this one has a finding that none of its values ends.
    pub(crate) better_chart: Option<&'static str>,
}

/// The keys that give a server its password. `None` means that the chart has no such key.
#[derive(Debug)]
pub(crate) struct PasswordKeys {
    pub(crate) switch: Option<&'static str>,
    pub(crate) literal: Option<&'static str>,
    /// Names an existing Secret.
    pub(crate) secret: Option<&'static str>,
    /// Names the key in that Secret.
    pub(crate) secret_key: Option<&'static str>,
    /// The further values that a password from a Secret needs. `$SOURCE` stands for the `valueFrom` of a variable.
    pub(crate) extras: &'static [ValueSetting],
}

/// The keys of one container. `None` means that the chart has no such key.
#[derive(Debug)]
pub(crate) struct Section {
    pub(super) selector: Selector,
    /// Takes a new directive.
    pub(crate) directives: Option<Directives>,
    /// Holds the lines of the file that all servers share, where that is another key.
    pub(crate) shared_lines: Option<&'static str>,
    /// The lines that `shared_lines` holds until the user sets it.
    pub(crate) default_lines: &'static [&'static str],
    /// Holds lines that win over those of `directives`, but replaces a block that the server needs.
    pub(crate) later_lines: Option<&'static str>,
    /// The directives that the chart sets after all of the user's.
    pub(crate) fixed_directives: &'static [&'static str],
    /// Lists options for the command line, which win over every file.
    pub(crate) options: Option<&'static str>,
    /// Takes the container's `resources`.
    pub(crate) resources: &'static str,
    /// The prefix of `livenessProbe.timeoutSeconds` and the like.
    pub(crate) probes: Option<&'static str>,
    /// The keys that have to be true for a claim, beside its size.
    pub(crate) persistence: Option<&'static [&'static str]>,
    /// The size of that claim.
    pub(crate) claim_size: Option<&'static str>,
    /// Creates a PodDisruptionBudget: keys with their values.
    pub(crate) disruption_budget: Option<&'static [ValueSetting]>,
    /// Takes the Pod's `terminationGracePeriodSeconds`.
    pub(crate) grace_period: Option<&'static str>,
    /// Takes a StatefulSet's `podManagementPolicy`.
    pub(crate) pod_management: Option<&'static str>,
    /// Takes the Pod's affinity, if that is not beside `resources`.
    pub(super) affinity: Option<&'static str>,
    /// Takes the Pod's annotations, if they are not beside `resources`.
    pub(super) pod_annotations: Option<&'static str>,
    /// Takes a Deployment's strategy type.
    pub(crate) strategy: Option<&'static str>,
    /// The section with `enabled` and `allowExternal` of a NetworkPolicy that admits clients by a label.
    pub(crate) network_policy: Option<&'static str>,
}

impl Section {
    pub(crate) fn affinity_key(&self) -> String {
        self.affinity.map_or_else(|| self.beside_resources("affinity"), str::to_owned)
    }

    pub(crate) fn pod_annotations_key(&self) -> String {
        self.pod_annotations.map_or_else(|| self.beside_resources("podAnnotations"), str::to_owned)
    }

    fn beside_resources(&self, name: &str) -> String {
        format!("{}{name}", self.resources.strip_suffix("resources").unwrap_or_default())
    }

    /// Returns the lines that the chart drops once this key has a value.
    pub(crate) fn lines_replaced_by(&self, key: &str) -> &'static [&'static str] {
        if self.shared_lines == Some(key) { self.default_lines } else { &[] }
    }

    /// Returns the keys for a new directive; `None` if the chart has none, or sets the directive itself.
    pub(crate) fn find_directives(&self, name: &str) -> Option<Directives> {
        self.directives.filter(|_| !self.fixed_directives.contains(&name))
    }

    /// Returns the keys that the options of the server's command come from.
    pub(crate) fn source_of_options(&self) -> Option<Directives> {
        self.options.map(Directives::Options)
    }

    /// Returns the keys that the lines of a file come from.
    pub(crate) fn source_of_file(&self, file: &str) -> Option<Directives> {
        let is_shared = ["redis.conf", "valkey.conf"].contains(&file);
        self.shared_lines.filter(|_| is_shared).map(Directives::Lines).or(self.directives)
    }
}

/// A value that the user has to set.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ValueSetting {
    /// A key, and its value as JSON or as a bare word.
    To(&'static str, &'static str),
    /// A key, and a description of the value that the user supplies.
    Chosen(&'static str, &'static str),
    /// The words before a key, and that key. Only the user knows its value.
    With(&'static str, &'static str),
}

impl ValueSetting {
    /// Returns the key and its value, with `source` in the place of `$SOURCE`; `None` if the user has to supply the value.
    pub(crate) fn fill(self, source: &Value) -> Option<(&'static str, Value)> {
        let Self::To(key, text) = self else { return None };
        Some((key, serde_json::from_str(&text.replace("$SOURCE", &source.to_string())).unwrap_or_else(|_| text.into())))
    }
}

/// A change of a release's values. Its key is dotted, and starts at the top of the values.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ValueEdit {
    /// A value. A map is merged into the one that is there.
    Set {
        key: String,
        value: Value,
    },
    /// A quantity, unless the one that is there is larger.
    AtLeast {
        key: String,
        size: String,
    },
    Directive(DirectiveEdit),
}

impl ValueEdit {
    pub(crate) fn key(&self) -> &str {
        match self {
            Self::Set { key, .. } | Self::AtLeast { key, .. } | Self::Directive(DirectiveEdit { key, .. }) => key,
        }
    }
}

/// The chart that the user installs, where the server's is one of its subcharts.
#[derive(Debug)]
pub(crate) struct ParentChart {
    pub(crate) name: String,
    /// The start of the subchart's keys, such as `redis.`.
    pub(crate) prefix: String,
}

/// Selects the workloads of a section.
#[derive(Debug, Clone, Copy)]
pub(super) enum Selector {
    Any,
    /// By the label `app.kubernetes.io/component` or `component`.
    Component(&'static str),
    /// By the end of the workload's name.
    NameEnd(&'static str),
    /// By the workload's kind.
    Kind(&'static str),
    /// By the name of the server's container.
    Container(&'static str),
}
