//! Finds the Helm values that a user set under keys which only other charts read, and the effect that each was meant to
//! have, such as enabling a password.

use serde_json::Value;

use super::ChartRelease;
use super::directives::find_by_dotted_key;
use super::ignored::{
    DIRECTIVE_KEYS, SECTION_PREFIXES, find_first_argument_of_directive, reads_directives_from_key,
    sets_memory_limit_or_request, sets_non_default_resources_preset,
};
use super::keys::{RequiredHelmValue, SectionSelector};

/// The Helm values keys under which various charts configure the PersistentVolumeClaim.
const CLAIM_MAPS: [&str; 4] = ["persistence", "persistentVolume", "dataStorage", "storage"];
const PASSWORD_SWITCHES: [&str; 3] = ["auth.enabled", "usePassword", "auth"];
const PASSWORDS: [&str; 4] = ["auth.password", "password", "redisPassword", "auth.aclUsers.default.password"];
const SECRETS: [&str; 3] = ["auth.existingSecret", "existingSecret", "auth.usersExistingSecret"];
const SECRET_KEYS: [&str; 4] =
    ["auth.existingSecretPasswordKey", "auth.existingSecretKey", "existingSecretPasswordKey", "authKey"];

/// The directives that are reported if set under a Helm key that the chart ignores, since applications depend on them.
const DIRECTIVES: [&str; 7] =
    ["maxmemory", "maxmemory-policy", "appendonly", "appendfsync", "save", "requirepass", "notify-keyspace-events"];

/// The Helm values that the user gave a release, with the key prefix that applies to one of its workloads.
#[derive(Debug, Clone)]
pub(crate) struct UserReleaseValues {
    pub(crate) values: Value,
    /// The key prefix of the workload's chart, such as `valkey.`; empty unless the chart is a subchart.
    pub(crate) prefix: String,
    /// The other key prefixes in the Helm values that seem to be meant for a Redis server but render none, such as
    /// `redis.` when the subchart is called `valkey`.
    pub(crate) stray_prefixes: Vec<String>,
    /// True if the workload's chart rendered a Secret of its own.
    pub(crate) makes_secret: bool,
}

impl UserReleaseValues {
    /// Recognises the Helm chart that rendered a workload, even if the chart is a dependency with an alias.
    pub(crate) fn recognise_chart(&self, object: &Value, server_container: &str) -> Option<ChartRelease> {
        ChartRelease::recognise_from_workload(object, server_container).or_else(|| {
            ChartRelease::recognise_from_workload_of_aliased_subchart(
                object,
                server_container,
                self.prefix.split_terminator('.').next_back()?,
            )
        })
    }
}

/// A Helm value under a key that the chart does not read. `key` and `correct_key` are dotted paths from the root of the
/// release's values.
pub(crate) struct MisplacedValue {
    pub(crate) key: String,
    /// The Helm values key under which the chart does read the misplaced setting; `None` if no such key is known.
    pub(crate) correct_key: Option<String>,
    pub(crate) intent: IntendedEffect,
    /// True if the misplaced key is outside the Helm values that the server's chart receives, such as a top-level key
    /// when the subchart reads only `valkey.*`.
    pub(crate) is_outside_chart_prefix: bool,
}

/// The effect that a misplaced Helm value has in the charts that do read its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum IntendedEffect {
    Claim(bool),
    ClaimSize(String),
    StorageClass(String),
    ExistingClaim(String),
    Login(bool),
    Password,
    Secret(String),
    SecretKey(String),
    /// The misplaced Helm value was meant to set the container's `resources` to these requests and limits.
    Resources(Value),
    Preset,
    Directive {
        name: &'static str,
        argument: String,
    },
    Replication(bool),
    Sentinels,
}

impl ChartRelease {
    /// Lists the Helm values meant for this workload that its chart ignores. A value is omitted if the user also set
    /// the correct key.
    pub(crate) fn list_values_under_keys_the_chart_ignores(self, release: &UserReleaseValues) -> Vec<MisplacedValue> {
        if !self.is_redis_chart_rather_than_application_chart() {
            return Vec::new();
        }
        let mut search = MisplacedValueSearch { chart: self, release, searched_prefix: "", misplaced: Vec::new() };
        for start in std::iter::once(&release.prefix).chain(&release.stray_prefixes) {
            search.searched_prefix = start;
            for section in
                SECTION_PREFIXES.into_iter().filter(|section| self.is_values_prefix_meant_for_workload(section))
            {
                // `redis.` and `valkey.` at the top level are searched separately as stray prefixes, so skip them here.
                if search.is_searching_outside_chart_prefix()
                    && start.is_empty()
                    && ["redis.", "valkey."].contains(&section)
                {
                    continue;
                }
                search.add_misplaced_persistence_values(section);
                search.add_misplaced_resources(section);
                search.add_misplaced_directives(section);
            }
            if self.is_values_prefix_meant_for_workload("") {
                search.add_misplaced_password_values();
                search.add_misplaced_topology_values();
            }
        }
        search.misplaced
    }

    /// Returns the Helm values key that enables the server's PersistentVolumeClaim; `None` if the chart has no such
    /// switch.
    pub(crate) fn persistence_enabled_key(self) -> Option<&'static str> {
        self.server.persistence?.first().copied()
    }

    /// Returns true if the Helm values under a prefix are meant for this workload: `replica.` and `slave.` for the
    /// replicas, any other prefix for the master, and all prefixes for Bitnami's servers with Sentinel.
    fn is_values_prefix_meant_for_workload(self, section_prefix: &str) -> bool {
        let is_of_replicas = |key: &str| key.starts_with("replica.") || key.starts_with("slave.");
        matches!(self.server.selector, SectionSelector::Component("node"))
            || is_of_replicas(section_prefix) == is_of_replicas(self.server.resources)
    }
}

struct MisplacedValueSearch<'a> {
    chart: ChartRelease,
    release: &'a UserReleaseValues,
    /// The prefix of Helm values keys that is currently being searched.
    searched_prefix: &'a str,
    misplaced: Vec<MisplacedValue>,
}

impl<'a> MisplacedValueSearch<'a> {
    fn add_misplaced_persistence_values(&mut self, section_prefix: &str) {
        let server = self.chart.server;
        let switch = self.chart.persistence_enabled_key();
        let Some((own_map, own_size)) = server.claim_size.and_then(|key| key.rsplit_once('.')) else { return };
        let (class, existing) = match (own_size, server.selector) {
            ("requestedSize", _) => (Some("className"), Some("persistentVolumeClaimName")),
            _ if own_map == "persistentVolumeClaim" => (None, None),
            (_, SectionSelector::Kind(_)) => (Some("storageClass"), None),
            _ if own_map == "persistentVolume" || self.chart.chart.cluster_pods.is_some() => {
                (Some("storageClass"), None)
            }
            _ => (Some("storageClass"), Some("existingClaim")),
        };
        let class = class.map(|name| format!("{own_map}.{name}"));
        let existing = existing.map(|name| format!("{own_map}.{name}"));
        if self.is_chart_value_set_to_false(switch)
            || self.get_non_empty_value_under_chart_prefix(existing.as_deref()).is_some()
        {
            return;
        }
        for map in CLAIM_MAPS {
            let key = |name: &str| format!("{section_prefix}{map}.{name}");
            if let Some(is_on) =
                self.get_non_empty_value_under_searched_prefix(&key("enabled")).and_then(Value::as_bool)
            {
                self.add_misplaced_value_unless_correct_key_is_set(
                    &key("enabled"),
                    switch.or(server.claim_size),
                    IntendedEffect::Claim(is_on),
                );
                if !is_on {
                    continue;
                }
            }
            self.add_misplaced_string_values_at_keys(
                &["size", "requestedSize"].map(key),
                server.claim_size,
                IntendedEffect::ClaimSize,
            );
            self.add_misplaced_string_values_at_keys(
                &["storageClass", "storageClassName", "className"].map(key),
                class.as_deref(),
                IntendedEffect::StorageClass,
            );
            self.add_misplaced_string_values_at_keys(
                &["existingClaim", "persistentVolumeClaimName"].map(key),
                existing.as_deref(),
                IntendedEffect::ExistingClaim,
            );
        }
    }

    fn add_misplaced_password_values(&mut self) {
        let password_keys = &self.chart.chart.password_keys;
        if self.is_chart_value_set_to_false(password_keys.switch) {
            return;
        }
        if self.get_non_empty_value_under_chart_prefix(password_keys.secret).is_some() {
            return self.add_misplaced_string_values_at_keys(
                &SECRET_KEYS,
                password_keys.secret_key,
                IntendedEffect::SecretKey,
            );
        }
        let product = self.chart.chart.name.split('-').next().unwrap_or_default();
        let global = format!("global.{product}.password");
        let has_global = self.get_non_empty_value("", &global).is_some()
            || self.get_non_empty_value_under_chart_prefix(Some(&global)).is_some();
        if self.get_non_empty_value_under_chart_prefix(password_keys.literal).is_some()
            || (has_global && self.chart.chart.publisher == Some("bitnami"))
        {
            return;
        }
        for key in PASSWORD_SWITCHES {
            if let Some(is_on) = self.get_non_empty_value_under_searched_prefix(key).and_then(Value::as_bool) {
                self.add_misplaced_value_unless_correct_key_is_set(
                    key,
                    password_keys.switch.or(password_keys.secret),
                    IntendedEffect::Login(is_on),
                );
                if !is_on {
                    return;
                }
            }
        }
        self.add_misplaced_string_values_at_keys(&SECRETS, password_keys.secret, IntendedEffect::Secret);
        for keys in [PASSWORDS.as_slice(), &["global.redis.password", "global.valkey.password"]] {
            self.add_misplaced_string_values_at_keys(keys, password_keys.literal.or(password_keys.secret), |_| {
                IntendedEffect::Password
            });
        }
    }

    fn add_misplaced_resources(&mut self, section_prefix: &str) {
        let UserReleaseValues { values, prefix, .. } = self.release;
        let correct_key = self.chart.server.resources;
        let key = format!("{section_prefix}resources");
        let full_key = format!("{}{key}", self.searched_prefix);
        let has_presets = self.chart.chart.has_presets;
        if has_presets && sets_non_default_resources_preset(values, &format!("{prefix}{correct_key}")) {
            return;
        }
        if let Some(resources) = self.get_non_empty_value_under_searched_prefix(&key)
            && sets_memory_limit_or_request(values, &full_key)
        {
            self.add_misplaced_value_unless_correct_key_is_set(
                &key,
                Some(correct_key),
                IntendedEffect::Resources(resources.clone()),
            );
        } else if sets_non_default_resources_preset(values, &full_key)
            && self.get_non_empty_value_under_chart_prefix(Some(correct_key)).is_none()
        {
            let correct_key = if has_presets { format!("{correct_key}Preset") } else { correct_key.to_owned() };
            self.add_misplaced_value_unless_correct_key_is_set(
                &format!("{key}Preset"),
                Some(&correct_key),
                IntendedEffect::Preset,
            );
        }
    }

    fn add_misplaced_directives(&mut self, section_prefix: &str) {
        let server = self.chart.server;
        for key in DIRECTIVE_KEYS.map(|ending| format!("{section_prefix}{ending}")) {
            let Some(lines) = self.get_non_empty_value_under_searched_prefix(&key) else { continue };
            if !self.is_searching_outside_chart_prefix()
                && self
                    .chart
                    .list_values_sections_the_release_reads()
                    .iter()
                    .any(|section| reads_directives_from_key(section, &key))
            {
                continue;
            }
            for name in DIRECTIVES {
                let Some(argument) = find_first_argument_of_directive(lines, name) else { continue };
                let correct_key = server.directives.map(|directives| directives.values_key_for_directive(name));
                let mut effective_values = [correct_key.as_deref(), server.shared_lines, server.options]
                    .into_iter()
                    .filter_map(|key| self.get_non_empty_value_under_chart_prefix(key));
                if !effective_values.any(|lines| find_first_argument_of_directive(lines, name).is_some()) {
                    self.add_misplaced_value(
                        &key,
                        correct_key.as_deref(),
                        IntendedEffect::Directive { name, argument },
                    );
                }
            }
        }
    }

    fn add_misplaced_topology_values(&mut self) {
        let switches = self.chart.chart.failover.unwrap_or_default();
        let find_switch = |wanted: &str| {
            switches.iter().find_map(|setting| match setting {
                RequiredHelmValue::To(key, value) if *value == wanted => Some(*key),
                _ => None,
            })
        };
        let correct_key = match self.chart.server.selector {
            SectionSelector::Kind(_) => Some("replica.enabled"),
            _ => find_switch("replication").or_else(|| find_switch("true")),
        };
        match self.get_non_empty_value_under_searched_prefix("architecture").and_then(Value::as_str) {
            Some("standalone") => {
                return self.add_misplaced_value_unless_correct_key_is_set(
                    "architecture",
                    correct_key,
                    IntendedEffect::Replication(false),
                );
            }
            Some("replication") => {
                self.add_misplaced_value_unless_correct_key_is_set(
                    "architecture",
                    correct_key,
                    IntendedEffect::Replication(true),
                );
            }
            _ => {}
        }
        // Before version 14, Bitnami's chart enabled replicas with `cluster.enabled`.
        if correct_key == Some("architecture")
            && self.get_non_empty_value_under_searched_prefix("cluster.enabled") == Some(&Value::Bool(false))
        {
            self.add_misplaced_value_unless_correct_key_is_set(
                "cluster.enabled",
                correct_key,
                IntendedEffect::Replication(false),
            );
        }
        if self.get_non_empty_value_under_searched_prefix("sentinel.enabled") == Some(&Value::Bool(true)) {
            self.add_misplaced_value_unless_correct_key_is_set(
                "sentinel.enabled",
                find_switch("true"),
                IntendedEffect::Sentinels,
            );
        }
    }

    fn add_misplaced_string_values_at_keys(
        &mut self,
        keys: &[impl AsRef<str>],
        correct_key: Option<&str>,
        to_intended_effect: fn(String) -> IntendedEffect,
    ) {
        for key in keys.iter().map(AsRef::as_ref) {
            // A value that contains a Helm template can't be compared with the rendered manifest.
            if let Some(text) = self.get_non_empty_value_under_searched_prefix(key).and_then(Value::as_str)
                && !text.contains("{{")
            {
                self.add_misplaced_value_unless_correct_key_is_set(
                    key,
                    correct_key,
                    to_intended_effect(text.to_owned()),
                );
            }
        }
    }

    /// Records the Helm key `key` as ignored by the chart, unless the user also set `correct_key`, the key that the
    /// chart reads. So nothing is recorded if both are the same key.
    fn add_misplaced_value_unless_correct_key_is_set(
        &mut self,
        key: &str,
        correct_key: Option<&str>,
        intent: IntendedEffect,
    ) {
        if self.get_non_empty_value_under_chart_prefix(correct_key).is_none() {
            self.add_misplaced_value(key, correct_key, intent);
        }
    }

    fn add_misplaced_value(&mut self, key: &str, correct_key: Option<&str>, intent: IntendedEffect) {
        self.misplaced.push(MisplacedValue {
            key: format!("{}{key}", self.searched_prefix),
            correct_key: correct_key.map(|correct_key| format!("{}{correct_key}", self.release.prefix)),
            intent,
            is_outside_chart_prefix: self.is_searching_outside_chart_prefix(),
        });
    }

    fn is_searching_outside_chart_prefix(&self) -> bool {
        self.searched_prefix != self.release.prefix
    }

    fn is_chart_value_set_to_false(&self, switch_key: Option<&str>) -> bool {
        self.get_non_empty_value_under_chart_prefix(switch_key) == Some(&Value::Bool(false))
    }

    /// Returns the user's Helm value at `key` under the chart's prefix, such as `valkey.`; `None` if there is no key,
    /// or the value is unset or empty.
    fn get_non_empty_value_under_chart_prefix(&self, key: Option<&str>) -> Option<&'a Value> {
        self.get_non_empty_value(&self.release.prefix, key?)
    }

    fn get_non_empty_value_under_searched_prefix(&self, key: &str) -> Option<&'a Value> {
        self.get_non_empty_value(self.searched_prefix, key)
    }

    fn get_non_empty_value(&self, prefix: &str, key: &str) -> Option<&'a Value> {
        let value = find_by_dotted_key(&self.release.values, &format!("{prefix}{key}"))?;
        let is_empty = value.is_null() || value == "" || value.as_object().is_some_and(serde_json::Map::is_empty);
        if is_empty { None } else { Some(value) }
    }
}
