//! Builds the Helm values of a new release: the sizes, and everything else that the release needs to pass `check`, such
//! as a password and probes.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::explain::describe_passed_check;
use super::load::{PersistenceKind, command_line_spelling_of};
use super::manifest::{CommentedDocument, format_secret_creation_instructions};
use super::sizes::{RecommendedSizes, format_byte_quantity, sentinel_resources};
use crate::kubernetes::Pointer;
use crate::rules::maxmemory::disk::DEFAULT_GRACE_SECONDS;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{AdviceStep, ChartKeys};
use crate::workload::{ChartMode, ChartSection, HelmValueEdit, KnownChart, RequiredHelmValue, Topology};

const PROBE_TIMEOUT_SECONDS: i64 = 5;

/// The reason why no Helm values can be built for a chart.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChartError {
    #[error("there is no chart `{name}`; write one of {}", .ids.join(", "))]
    Unknown { name: String, ids: Vec<&'static str> },
    #[error("chart {chart} does not make this topology; give --topology {}", .makes.join(" or "))]
    Topology { chart: String, makes: Vec<&'static str> },
}

pub(crate) fn build_chart_values(
    sizes: &RecommendedSizes,
    chart_id: &str,
    release_name: &str,
) -> Result<CommentedDocument, ChartError> {
    let Some(chart) = KnownChart::list_newest_version_of_each_chart().into_iter().find(|chart| chart.id == chart_id)
    else {
        let ids = KnownChart::list_newest_version_of_each_chart().iter().map(|chart| chart.id).collect();
        return Err(ChartError::Unknown { name: chart_id.to_owned(), ids });
    };
    let Some(mode) =
        chart.modes.iter().find(|mode| mode.topology.name() == command_line_spelling_of(&sizes.load.topology))
    else {
        let makes = chart.modes.iter().map(|mode| mode.topology.name()).collect();
        return Err(ChartError::Topology { chart: chart_id.to_owned(), makes });
    };
    let remarks = vec![format!("Values of chart {chart_id}.")];
    Ok(ReleaseValuesBuilder { chart, mode, sizes, values: json!({}), remarks, warnings: BTreeSet::new() }
        .build_values(release_name))
}

struct ReleaseValuesBuilder<'a> {
    chart: &'static KnownChart,
    mode: &'static ChartMode,
    sizes: &'a RecommendedSizes,
    values: Value,
    remarks: Vec<String>,
    /// The reasons why the rendered chart can fail `check`.
    warnings: BTreeSet<String>,
}

impl ReleaseValuesBuilder<'_> {
    /// Returns the Helm values for a release named `release_name`, with explanatory comments.
    fn build_values(mut self, release_name: &str) -> CommentedDocument {
        let Self { chart, mode, sizes, .. } = self;
        let servers: Vec<&ChartSection> = chart.list_server_sections_for_topology(mode.topology).collect();
        let sentinel = chart.sentinel.as_ref().filter(|_| mode.topology == Topology::Sentinel);
        self.set_topology_and_persistence();
        for server in &servers {
            self.set_redis_directives(server);
            self.set_resources_and_storage(server);
        }
        if let Some(sentinel) = sentinel {
            self.set_sentinel_resources_replicas_and_quorum(sentinel);
        }
        for section in servers.iter().chain(&sentinel) {
            self.set_probe_values_unless_chart_defaults_suffice(section);
        }
        for server in &servers {
            self.set_grace_period_and_disruption_budget(server);
        }
        self.set_values(mode.extras);
        self.add_header_comment("They are for a new release. For a deployed one, run `plimsoll fix . --suggested`.");
        // The exporter, spreading, NetworkPolicy, images and password are shared by all servers of a chart, so they are
        // set once.
        if let Some(server) = servers.first() {
            self.try_set_helm_values_for_advice_step(
                server,
                &AdviceStep::Exporter { is_image_gone: false, has_monitors: false, fields: Value::Null },
            );
            self.spread_pods_over_nodes(server);
            self.enable_network_policy(&servers);
            self.use_legacy_images_if_bitnami_chart();
            self.set_password_secret(server, format!("{release_name}-password"));
        }
        if let Some(better_chart) = mode.better_chart {
            self.add_warning(format!(
                "`check` fails for this chart in this topology; it passes with --chart {better_chart}."
            ));
        }
        let saves_at_stop = matches!(sizes.load.persistence, PersistenceKind::Rdb | PersistenceKind::Both);
        if saves_at_stop && servers.iter().any(|server| server.grace_period.is_none()) {
            self.add_header_comment(format!(
                "Give the Pods a terminationGracePeriodSeconds of at least {}.",
                sizes.grace_seconds
            ));
        }
        self.remarks.dedup();
        let mut document = CommentedDocument::with_sizing_comments(sizes, self.remarks, self.values);
        if !self.warnings.is_empty() {
            let promise = describe_passed_check(sizes);
            document.comments.retain(|comment| *comment != promise);
            document.comments.extend(self.warnings);
        }
        document
    }

    fn set_topology_and_persistence(&mut self) {
        let (mode, load) = (self.mode, &self.sizes.load);
        let has_aof = load.persistence.has_append_only_file();
        self.set_values(mode.values);
        self.set_value(mode.pods, load.pod_count());
        self.set_value(mode.replicas, load.replicas);
        self.set_value(mode.append_only, if has_aof { "yes" } else { "no" });
        if has_aof {
            self.add_header_comment(
                "On a server that has only snapshots, first run `CONFIG SET appendonly yes`, or it starts empty.",
            );
        }
    }

    fn set_redis_directives(&mut self, server: &ChartSection) {
        let (supported, unsupported): (Vec<_>, Vec<_>) = self
            .sizes
            .list_redis_directives()
            .into_iter()
            .partition(|(name, _)| server.find_helm_keys_unless_chart_fixes_directive(name).is_some());
        if let Some(keys) = server.directives {
            for (key, value) in keys.list_keys_and_values_that_set_directives(
                &supported,
                server.list_default_config_lines_lost_by_setting_key(&keys.values_key_for_directive("")),
            ) {
                self.set_value(key, value);
            }
        }
        if !unsupported.is_empty() {
            let quoted: Vec<String> = unsupported.iter().map(|(name, value)| format!("`{name} {value}`")).collect();
            self.add_header_comment(format!("The chart has no value for {}.", quoted.join(", ")));
        }
        if unsupported.iter().any(|(name, _)| *name == MAXMEMORY) {
            self.add_warning(
                "these values set no maxmemory, so the server may be OOM-killed; run `check` on the rendered chart.",
            );
        } else if self.chart.hides_config {
            self.add_warning("Plimsoll can't read the configuration that this chart renders, so `check` can fail.");
        }
    }

    fn set_resources_and_storage(&mut self, server: &'static ChartSection) {
        self.set_value(server.resources, self.sizes.container_resources());
        match self.sizes.claim.map(format_byte_quantity) {
            // The `Recreate` strategy keeps two Pods of a Deployment from using one claim at the same time.
            Some(size) if self.try_set_helm_values_for_advice_step(server, &AdviceStep::Claim(size.clone())) => {
                _ = self.try_set_helm_values_for_advice_step(server, &AdviceStep::Recreate);
            }
            Some(size) => {
                self.add_warning(format!("the chart has no value for a claim of {size}, so a new Pod starts empty."));
            }
            // In an application's chart, the persistence switch may also control other volumes, so it is not turned
            // off.
            None if server.directives.is_none() => {}
            None => server.persistence.into_iter().flatten().for_each(|switch| self.set_value(*switch, false)),
        }
        if let Some(purpose) = self.sizes.load.purpose {
            self.try_set_helm_values_for_advice_step(server, &AdviceStep::Purpose(purpose));
        }
    }

    fn set_sentinel_resources_replicas_and_quorum(&mut self, sentinel: &'static ChartSection) {
        let pods = self.sizes.load.pod_count();
        self.set_value(sentinel.resources, sentinel_resources());
        self.try_set_helm_values_for_advice_step(sentinel, &AdviceStep::set_replicas(pods));
        self.set_value(self.chart.quorum, pods / 2 + 1);
    }

    fn set_probe_values_unless_chart_defaults_suffice(&mut self, section: &'static ChartSection) {
        if !self.chart.has_patient_probes {
            let at = Pointer::new("/livenessProbe/timeoutSeconds");
            self.try_set_helm_values_for_advice_step(
                section,
                &AdviceStep::ProbeTiming { at, seconds: PROBE_TIMEOUT_SECONDS, command: None },
            );
            self.try_set_helm_values_for_advice_step(
                section,
                &AdviceStep::ReadinessProbe { at: Pointer::new("/readinessProbe"), port: None, ping_port: None },
            );
        }
    }

    /// Gives a server enough time to save at shutdown, and lets a node drain stop only one Pod at a time.
    fn set_grace_period_and_disruption_budget(&mut self, server: &'static ChartSection) {
        if self.sizes.grace_seconds > DEFAULT_GRACE_SECONDS {
            self.set_value(server.grace_period, self.sizes.grace_seconds);
        }
        if self.sizes.load.pod_count() > 1 {
            self.try_set_helm_values_for_advice_step(server, &AdviceStep::DisruptionBudget);
        }
    }

    fn spread_pods_over_nodes(&mut self, server: &'static ChartSection) {
        if self.sizes.load.pod_count() > 1 && !self.chart.spreads_pods {
            let selector = json!({"matchLabels": {"app.kubernetes.io/name": self.chart.name}});
            self.try_set_helm_values_for_advice_step(server, &AdviceStep::Spread { at: Pointer::root(), selector });
        }
    }

    /// Enables the chart's NetworkPolicy, and adds a remark on which Pods may connect.
    fn enable_network_policy(&mut self, servers: &[&ChartSection]) {
        if !self.chart.namespace_policy.is_empty() {
            self.set_values(self.chart.namespace_policy);
            return self.add_header_comment("Only Pods of its namespace may connect.");
        }
        for key in servers.iter().filter_map(|server| server.network_policy) {
            self.set_value(key, json!({"enabled": true, "allowExternal": false}));
            self.add_header_comment(
                "Only Pods with the label `FULLNAME-client: \"true\"` may connect; Helm's notes spell it out.",
            );
        }
    }

    fn use_legacy_images_if_bitnami_chart(&mut self) {
        if self.chart.images.is_empty() {
            return;
        }
        self.set_value("global.security.allowInsecureImages", true);
        self.set_value("image.repository", format!("bitnamilegacy/{}", self.chart.name));
        self.set_value("metrics.image.repository", "bitnamilegacy/redis-exporter");
        if self.mode.topology == Topology::Sentinel {
            self.set_value("sentinel.image.repository", format!("bitnamilegacy/{}-sentinel", self.chart.name));
        }
        self.add_header_comment(
            "Bitnami's free images are in bitnamilegacy, and get no updates: name your own if you can.",
        );
    }

    fn set_password_secret(&mut self, server: &'static ChartSection, secret_name: String) {
        let instructions = format_secret_creation_instructions(&secret_name);
        if self.try_set_helm_values_for_advice_step(server, &AdviceStep::Password(Some(secret_name))) {
            self.remarks.extend(instructions);
        } else if let Some(key) = self.chart.password_keys.secret {
            let keys =
                self.chart.sentinel_secret.map_or(key.to_owned(), |sentinel_key| format!("{key} and {sentinel_key}"));
            self.add_header_comment(format!("Give it a password with {keys}, as the chart's README describes."));
        } else if !self.chart.generates_password {
            self.add_warning("these values set no password, so anyone who can connect may read and delete the data.");
        }
    }

    /// Sets the Helm values that implement `step`. Returns false if the chart has no values for the step.
    fn try_set_helm_values_for_advice_step(&mut self, section: &'static ChartSection, step: &AdviceStep) -> bool {
        let keys = ChartKeys {
            chart: self.chart,
            section,
            topology: self.mode.topology,
            container: &Pointer::root(),
            prefix: "",
        };
        let Some(edits) = keys.translate_step_to_value_edits(step) else { return false };
        for edit in &edits {
            match edit {
                HelmValueEdit::Set { value, .. } => self.set_value(edit.dotted_values_key(), value.clone()),
                HelmValueEdit::AtLeast { size, .. } => self.set_value(edit.dotted_values_key(), size.as_str()),
                HelmValueEdit::Directive(_) => return false, // `set_redis_directives` writes all directives at once.
            }
        }
        true
    }

    /// Merges `value` into the Helm values at a dotted key such as `image.repository`. Does nothing if `key` is `None`.
    fn set_value<'k>(&mut self, key: impl Into<Option<&'k str>>, value: impl Into<Value>) {
        let Some(key) = key.into() else { return };
        json_patch::merge(&mut self.values, &key.rsplit('.').fold(value.into(), |inner, name| json!({name: inner})));
    }

    fn set_values(&mut self, settings: &[RequiredHelmValue]) {
        for (key, value) in
            settings.iter().filter_map(|setting| setting.to_key_and_json_unless_user_supplied(&Value::Null))
        {
            self.set_value(key, value);
        }
    }

    fn add_warning(&mut self, warning: impl Into<String>) {
        self.warnings.insert(format!("WARNING: {}", warning.into()));
    }

    fn add_header_comment(&mut self, remark: impl Into<String>) {
        self.remarks.push(remark.into());
    }
}
