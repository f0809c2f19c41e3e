//! Builds the Helm values of a new release: the sizes, and everything else that the release needs to pass `check`, such
//! as a password and probes.

use serde_json::{Value, json};

use super::load::{PersistenceKind, name_of};
use super::manifest::{Document, ask_for_secret};
use super::sizes::{Sizes, quantity, sentinel_resources};
use crate::kubernetes::Pointer;
use crate::rules::maxmemory::disk::DEFAULT_GRACE_SECONDS;
use crate::rules::{AdviceStep, ChartKeys};
use crate::workload::{ChartMode, ChartSection, KnownChart, Topology, ValueEdit, ValueSetting};

const PROBE_SECONDS: i64 = 5;

/// The reason why no Helm values can be built for a chart.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChartError {
    #[error("there is no chart `{name}`; write one of {}", .ids.join(", "))]
    Unknown { name: String, ids: Vec<&'static str> },
    #[error("chart {chart} does not make this topology; give --topology {}", .makes.join(" or "))]
    Topology { chart: String, makes: Vec<&'static str> },
}

pub(crate) fn chart_values(sizes: &Sizes, chart_id: &str, release_name: &str) -> Result<Document, ChartError> {
    let Some(chart) = KnownChart::list_newest_versions().into_iter().find(|chart| chart.id == chart_id) else {
        let ids = KnownChart::list_newest_versions().iter().map(|chart| chart.id).collect();
        return Err(ChartError::Unknown { name: chart_id.to_owned(), ids });
    };
    let Some(mode) = chart.modes.iter().find(|mode| mode.topology.name() == name_of(&sizes.load.topology)) else {
        let makes = chart.modes.iter().map(|mode| mode.topology.name()).collect();
        return Err(ChartError::Topology { chart: chart_id.to_owned(), makes });
    };
    let remarks = vec![format!("Values of chart {chart_id}.")];
    Ok(NewRelease { chart, mode, sizes, values: json!({}), remarks }.write(release_name))
}

struct NewRelease<'a> {
    chart: &'static KnownChart,
    mode: &'static ChartMode,
    sizes: &'a Sizes,
    values: Value,
    remarks: Vec<String>,
}

impl NewRelease<'_> {
    /// Returns the Helm values for a release named `release_name`, with explanatory comments.
    fn write(mut self, release_name: &str) -> Document {
        let Self { chart, mode, sizes, .. } = self;
        let servers: Vec<&ChartSection> = chart.list_server_sections_for_topology(mode.topology).collect();
        let sentinel = chart.sentinel.as_ref().filter(|_| mode.topology == Topology::Sentinel);
        self.select_mode();
        for server in &servers {
            self.add_directives(server);
            self.add_sizes(server);
        }
        if let Some(sentinel) = sentinel {
            self.add_sentinels(sentinel);
        }
        for section in servers.iter().chain(&sentinel) {
            self.add_probes(section);
        }
        for server in &servers {
            self.guard_shutdown(server);
        }
        self.set_all(mode.extras);
        self.remark("They are for a new release. For a deployed one, run `plimsoll fix . --suggested`.");
        // The following chart keys are shared by all servers, so they are set once.
        if let Some(server) = servers.first() {
            self.take(server, &AdviceStep::Exporter { is_image_gone: false, has_monitors: false, fields: Value::Null });
            self.spread(server);
            self.restrict_clients(&servers);
            self.use_legacy_images();
            self.add_password(server, format!("{release_name}-password"));
        }
        if let Some(better_chart) = mode.better_chart {
            self.remark(format!(
                "WARNING: `check` fails for this chart in this topology; it passes with --chart {better_chart}."
            ));
        }
        let saves_at_stop = matches!(sizes.load.persistence, PersistenceKind::Rdb | PersistenceKind::Both);
        if saves_at_stop && servers.iter().any(|server| server.grace_period.is_none()) {
            self.remark(format!("Give the Pods a terminationGracePeriodSeconds of at least {}.", sizes.grace_seconds));
        }
        self.remarks.dedup();
        Document::new(sizes, self.remarks, self.values)
    }

    fn select_mode(&mut self) {
        let (mode, load) = (self.mode, &self.sizes.load);
        let has_aof = load.persistence.has_append_only_file();
        self.set_all(mode.values);
        self.set(mode.pods, load.pods());
        self.set(mode.replicas, load.replicas);
        self.set(mode.append_only, if has_aof { "yes" } else { "no" });
        if has_aof {
            self.remark(
                "On a server that has only snapshots, first run `CONFIG SET appendonly yes`, or it starts empty.",
            );
        }
    }

    fn add_directives(&mut self, server: &ChartSection) {
        let (supported, unsupported): (Vec<_>, Vec<_>) = self
            .sizes
            .directives()
            .into_iter()
            .partition(|(name, _)| server.find_keys_for_new_directive(name).is_some());
        if let Some(keys) = server.directives {
            for (key, value) in keys.list_values_for_new_release(
                &supported,
                server.list_default_lines_replaced_by_key(&keys.values_key_for_directive("")),
            ) {
                self.set(key, value);
            }
        }
        if !unsupported.is_empty() {
            let quoted: Vec<String> = unsupported.iter().map(|(name, value)| format!("`{name} {value}`")).collect();
            self.remark(format!("The chart has no value for {}.", quoted.join(", ")));
        }
    }

    fn add_sizes(&mut self, server: &'static ChartSection) {
        self.set(server.resources, self.sizes.resources());
        match self.sizes.claim.map(quantity) {
            // The `Recreate` strategy keeps two Pods of a Deployment from using one claim at the same time.
            Some(size) if self.take(server, &AdviceStep::Claim(size.clone())) => {
                _ = self.take(server, &AdviceStep::Recreate)
            }
            Some(size) => self.remark(format!("The chart has no value for a claim of {size}.")),
            // In an application's chart, the persistence switch may also control other volumes, so it is not turned
            // off.
            None if server.directives.is_none() => {}
            None => server.persistence.into_iter().flatten().for_each(|switch| self.set(*switch, false)),
        }
        if let Some(purpose) = self.sizes.load.purpose {
            self.take(server, &AdviceStep::Purpose(purpose));
        }
    }

    fn add_sentinels(&mut self, sentinel: &'static ChartSection) {
        let pods = self.sizes.load.pods();
        self.set(sentinel.resources, sentinel_resources());
        self.take(sentinel, &AdviceStep::set_replicas(pods));
        self.set(self.chart.quorum, pods / 2 + 1);
    }

    fn add_probes(&mut self, section: &'static ChartSection) {
        if !self.chart.has_patient_probes {
            let at = Pointer::new("/livenessProbe/timeoutSeconds");
            self.take(section, &AdviceStep::ProbeTiming { at, seconds: PROBE_SECONDS, command: None });
            self.take(
                section,
                &AdviceStep::ReadinessProbe { at: Pointer::new("/readinessProbe"), port: None, ping_port: None },
            );
        }
    }

    /// Gives a server enough time to save at shutdown, and lets a node drain stop only one Pod at a time.
    fn guard_shutdown(&mut self, server: &'static ChartSection) {
        if self.sizes.grace_seconds > DEFAULT_GRACE_SECONDS {
            self.set(server.grace_period, self.sizes.grace_seconds);
        }
        if self.sizes.load.pods() > 1 {
            self.take(server, &AdviceStep::DisruptionBudget);
        }
    }

    fn spread(&mut self, server: &'static ChartSection) {
        if self.sizes.load.pods() > 1 && !self.chart.spreads_pods {
            let selector = json!({"matchLabels": {"app.kubernetes.io/name": self.chart.name}});
            self.take(server, &AdviceStep::Spread { at: Pointer::root(), selector });
        }
    }

    /// Enables the chart's NetworkPolicy, and adds a remark on which Pods may connect.
    fn restrict_clients(&mut self, servers: &[&ChartSection]) {
        if !self.chart.namespace_policy.is_empty() {
            self.set_all(self.chart.namespace_policy);
            return self.remark("Only Pods of its namespace may connect.");
        }
        for key in servers.iter().filter_map(|server| server.network_policy) {
            self.set(key, json!({"enabled": true, "allowExternal": false}));
            self.remark("Only Pods with the label `FULLNAME-client: \"true\"` may connect; Helm's notes spell it out.");
        }
    }

    fn use_legacy_images(&mut self) {
        if self.chart.images.is_empty() {
            return;
        }
        self.set("global.security.allowInsecureImages", true);
        self.set("image.repository", format!("bitnamilegacy/{}", self.chart.name));
        self.set("metrics.image.repository", "bitnamilegacy/redis-exporter");
        if self.mode.topology == Topology::Sentinel {
            self.set("sentinel.image.repository", format!("bitnamilegacy/{}-sentinel", self.chart.name));
        }
        self.remark("Bitnami's free images are in bitnamilegacy, and get no updates: name your own if you can.");
    }

    fn add_password(&mut self, server: &'static ChartSection, secret_name: String) {
        let instructions = ask_for_secret(&secret_name);
        if self.take(server, &AdviceStep::Password(Some(secret_name))) {
            self.remarks.extend(instructions);
        } else if let Some(key) = self.chart.password_keys.secret {
            let keys =
                self.chart.sentinel_secret.map_or(key.to_owned(), |sentinel_key| format!("{key} and {sentinel_key}"));
            self.remark(format!("Give it a password with {keys}, as the chart's README describes."));
        }
    }

    /// Sets the Helm values that implement `step`. Returns false if the chart has no values for the step.
    fn take(&mut self, section: &'static ChartSection, step: &AdviceStep) -> bool {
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
                ValueEdit::Set { value, .. } => self.set(edit.key(), value.clone()),
                ValueEdit::AtLeast { size, .. } => self.set(edit.key(), size.as_str()),
                ValueEdit::Directive(_) => return false, // `set_redis_directives` writes all directives at once.
            }
        }
        true
    }

    /// Merges `value` into the Helm values at a dotted key such as `image.repository`. Does nothing if `key` is `None`.
    fn set<'k>(&mut self, key: impl Into<Option<&'k str>>, value: impl Into<Value>) {
        let Some(key) = key.into() else { return };
        json_patch::merge(&mut self.values, &key.rsplit('.').fold(value.into(), |inner, name| json!({name: inner})));
    }

    fn set_all(&mut self, settings: &[ValueSetting]) {
        for (key, value) in settings.iter().filter_map(|setting| setting.to_key_and_json_value(&Value::Null)) {
            self.set(key, value);
        }
    }

    fn remark(&mut self, remark: impl Into<String>) {
        self.remarks.push(remark.into());
    }
}
