//! Finds the Helm values of a release that are set under another chart's keys, and the effect that each was meant to
//! have.

use serde_json::Value;

use super::ChartRelease;
use super::directives::find;
use super::ignored::{DIRECTIVE_KEYS, SECTIONS, find_directive, has_memory, has_preset, takes_directives};
use super::keys::{SectionSelector, ValueSetting};

/// The Helm values keys under which various charts configure the PersistentVolumeClaim.
const CLAIM_MAPS: [&str; 4] = ["persistence", "persistentVolume", "dataStorage", "storage"];
const PASSWORD_SWITCHES: [&str; 3] = ["auth.enabled", "usePassword", "auth"];
const PASSWORDS: [&str; 4] = ["auth.password", "password", "redisPassword", "auth.aclUsers.default.password"];
const SECRETS: [&str; 3] = ["auth.existingSecret", "existingSecret", "auth.usersExistingSecret"];
const SECRET_KEYS: [&str; 4] =
    ["auth.existingSecretPasswordKey", "auth.existingSecretKey", "existingSecretPasswordKey", "authKey"];

/// The directives to search for: an application notices if one of them is ignored.
const DIRECTIVES: [&str; 7] =
    ["maxmemory", "maxmemory-policy", "appendonly", "appendfsync", "save", "requirepass", "notify-keyspace-events"];

/// The Helm values that the user gave a release, with the key prefix that applies to one of its workloads.
#[derive(Debug, Clone)]
pub(crate) struct ReleaseValues {
    pub(crate) values: Value,
    /// The key prefix of the workload's chart, such as `valkey.`; empty unless the chart is a subchart.
    pub(crate) prefix: String,
    /// Other key prefixes in the values that seem to be meant for a Redis server, but that configure none.
    pub(crate) stray_prefixes: Vec<String>,
    /// True if the workload's chart rendered a Secret of its own.
    pub(crate) makes_secret: bool,
}

impl ReleaseValues {
    /// Recognises the Helm chart that rendered a workload, even if the chart is a dependency with an alias.
    pub(crate) fn find_chart(&self, object: &Value, server_container: &str) -> Option<ChartRelease> {
        ChartRelease::of(object, server_container).or_else(|| {
            ChartRelease::of_alias(object, server_container, self.prefix.split_terminator('.').next_back()?)
        })
    }
}

/// A Helm value under a key that the chart does not read. Both keys are full paths from the root of the release's
/// values.
pub(crate) struct ForeignValue {
    pub(crate) key: String,
    /// The key under which the chart reads this setting, if known.
    pub(crate) home: Option<String>,
    pub(crate) intent: Intent,
    /// True if the key is outside the chart's prefix in the release's values.
    pub(crate) is_stray: bool,
}

/// The effect that a misplaced Helm value has in the charts that do read its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Intent {
    Claim(bool),
    ClaimSize(String),
    StorageClass(String),
    ExistingClaim(String),
    Login(bool),
    Password,
    Secret(String),
    SecretKey(String),
    /// Sets the container's `resources` to this value.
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
    pub(crate) fn list_foreign_values(self, release: &ReleaseValues) -> Vec<ForeignValue> {
        if !self.installs_only_servers() {
            return Vec::new();
        }
        let mut search = Search { chart: self, release, start: "", foreign: Vec::new() };
        for start in std::iter::once(&release.prefix).chain(&release.stray_prefixes) {
            search.start = start;
            for section in SECTIONS.into_iter().filter(|section| self.is_meant_by(section)) {
                // Outside the chart's prefix, `redis.` and `valkey.` are searched as prefixes, so skip them as
                // sections.
                if search.is_stray() && start.is_empty() && ["redis.", "valkey."].contains(&section) {
                    continue;
                }
                search.add_claim(section);
                search.add_resources(section);
                search.add_directives(section);
            }
            if self.is_meant_by("") {
                search.add_password();
                search.add_topology();
            }
        }
        search.foreign
    }

    /// Returns the Helm values key that enables the server's PersistentVolumeClaim.
    pub(crate) fn claim_switch(self) -> Option<&'static str> {
        self.server.persistence?.first().copied()
    }

    /// Returns true if the Helm values under a prefix such as `replica.` are meant for this workload. Values for all
    /// servers count only for the master.
    fn is_meant_by(self, section_prefix: &str) -> bool {
        let is_of_replicas = |key: &str| key.starts_with("replica.") || key.starts_with("slave.");
        matches!(self.server.selector, SectionSelector::Component("node"))
            || is_of_replicas(section_prefix) == is_of_replicas(self.server.resources)
    }
}

struct Search<'a> {
    chart: ChartRelease,
    release: &'a ReleaseValues,
    /// The prefix of Helm values keys that is currently being searched.
    start: &'a str,
    foreign: Vec<ForeignValue>,
}

impl<'a> Search<'a> {
    fn add_claim(&mut self, section_prefix: &str) {
        let server = self.chart.server;
        let switch = self.chart.claim_switch();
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
        if self.is_off(switch) || self.own(existing.as_deref()).is_some() {
            return;
        }
        for map in CLAIM_MAPS {
            let key = |name: &str| format!("{section_prefix}{map}.{name}");
            if let Some(is_on) = self.written(&key("enabled")).and_then(Value::as_bool) {
                self.add(&key("enabled"), switch.or(server.claim_size), Intent::Claim(is_on));
                if !is_on {
                    continue;
                }
            }
            self.add_texts(&["size", "requestedSize"].map(key), server.claim_size, Intent::ClaimSize);
            self.add_texts(
                &["storageClass", "storageClassName", "className"].map(key),
                class.as_deref(),
                Intent::StorageClass,
            );
            self.add_texts(
                &["existingClaim", "persistentVolumeClaimName"].map(key),
                existing.as_deref(),
                Intent::ExistingClaim,
            );
        }
    }

    fn add_password(&mut self) {
        let password_keys = &self.chart.chart.password_keys;
        if self.is_off(password_keys.switch) {
            return;
        }
        if self.own(password_keys.secret).is_some() {
            return self.add_texts(&SECRET_KEYS, password_keys.secret_key, Intent::SecretKey);
        }
        let product = self.chart.chart.name.split('-').next().unwrap_or_default();
        let global = format!("global.{product}.password");
        let has_global = self.get("", &global).is_some() || self.own(Some(&global)).is_some();
        if self.own(password_keys.literal).is_some() || (has_global && self.chart.chart.publisher == Some("bitnami")) {
            return;
        }
        for key in PASSWORD_SWITCHES {
            if let Some(is_on) = self.written(key).and_then(Value::as_bool) {
                self.add(key, password_keys.switch.or(password_keys.secret), Intent::Login(is_on));
                if !is_on {
                    return;
                }
            }
        }
        self.add_texts(&SECRETS, password_keys.secret, Intent::Secret);
        for keys in [PASSWORDS.as_slice(), &["global.redis.password", "global.valkey.password"]] {
            self.add_texts(keys, password_keys.literal.or(password_keys.secret), |_| Intent::Password);
        }
    }

    fn add_resources(&mut self, section_prefix: &str) {
        let ReleaseValues { values, prefix, .. } = self.release;
        let correct_key = self.chart.server.resources;
        let key = format!("{section_prefix}resources");
        let full_key = format!("{}{key}", self.start);
        let has_presets = self.chart.chart.has_presets;
        if has_presets && has_preset(values, &format!("{prefix}{correct_key}")) {
            return;
        }
        if let Some(resources) = self.written(&key)
            && has_memory(values, &full_key)
        {
            self.add(&key, Some(correct_key), Intent::Resources(resources.clone()));
        } else if has_preset(values, &full_key) && self.own(Some(correct_key)).is_none() {
            let correct_key = if has_presets { format!("{correct_key}Preset") } else { correct_key.to_owned() };
            self.add(&format!("{key}Preset"), Some(&correct_key), Intent::Preset);
        }
    }

    fn add_directives(&mut self, section_prefix: &str) {
        let server = self.chart.server;
        for key in DIRECTIVE_KEYS.map(|ending| format!("{section_prefix}{ending}")) {
            let Some(lines) = self.written(&key) else { continue };
            if !self.is_stray() && self.chart.list_sections().iter().any(|section| takes_directives(section, &key)) {
                continue;
            }
            for name in DIRECTIVES {
                let Some(argument) = find_directive(lines, name) else { continue };
                let correct_key = server.directives.map(|directives| directives.key(name));
                let mut effective_values = [correct_key.as_deref(), server.shared_lines, server.options]
                    .into_iter()
                    .filter_map(|key| self.own(key));
                if !effective_values.any(|lines| find_directive(lines, name).is_some()) {
                    self.push(&key, correct_key.as_deref(), Intent::Directive { name, argument });
                }
            }
        }
    }

    fn add_topology(&mut self) {
        let switches = self.chart.chart.failover.unwrap_or_default();
        let find_switch = |wanted: &str| {
            switches.iter().find_map(|setting| match setting {
                ValueSetting::To(key, value) if *value == wanted => Some(*key),
                _ => None,
            })
        };
        let correct_key = match self.chart.server.selector {
            SectionSelector::Kind(_) => Some("replica.enabled"),
            _ => find_switch("replication").or_else(|| find_switch("true")),
        };
        match self.written("architecture").and_then(Value::as_str) {
            Some("standalone") => return self.add("architecture", correct_key, Intent::Replication(false)),
            Some("replication") => self.add("architecture", correct_key, Intent::Replication(true)),
            _ => {}
        }
        // Before version 14, Bitnami's chart enabled replicas with `cluster.enabled`.
        if correct_key == Some("architecture") && self.written("cluster.enabled") == Some(&Value::Bool(false)) {
            self.add("cluster.enabled", correct_key, Intent::Replication(false));
        }
        if self.written("sentinel.enabled") == Some(&Value::Bool(true)) {
            self.add("sentinel.enabled", find_switch("true"), Intent::Sentinels);
        }
    }

    fn add_texts(&mut self, keys: &[impl AsRef<str>], correct_key: Option<&str>, intent: fn(String) -> Intent) {
        for key in keys.iter().map(AsRef::as_ref) {
            // A value that contains a Helm template can't be compared with the rendered manifest.
            if let Some(text) = self.written(key).and_then(Value::as_str)
                && !text.contains("{{")
            {
                self.add(key, correct_key, intent(text.to_owned()));
            }
        }
    }

    /// Records `key` as misplaced unless `correct_key` has a value, which includes the case that both are the same key.
    fn add(&mut self, key: &str, correct_key: Option<&str>, intent: Intent) {
        if self.own(correct_key).is_none() {
            self.push(key, correct_key, intent);
        }
    }

    fn push(&mut self, key: &str, correct_key: Option<&str>, intent: Intent) {
        self.foreign.push(ForeignValue {
            key: format!("{}{key}", self.start),
            home: correct_key.map(|correct_key| format!("{}{correct_key}", self.release.prefix)),
            intent,
            is_stray: self.is_stray(),
        });
    }

    fn is_stray(&self) -> bool {
        self.start != self.release.prefix
    }

    fn is_off(&self, switch_key: Option<&str>) -> bool {
        self.own(switch_key) == Some(&Value::Bool(false))
    }

    /// Returns the user's non-empty Helm value at `key` under the chart's prefix.
    fn own(&self, key: Option<&str>) -> Option<&'a Value> {
        self.get(&self.release.prefix, key?)
    }

    fn written(&self, key: &str) -> Option<&'a Value> {
        self.get(self.start, key)
    }

    fn get(&self, prefix: &str, key: &str) -> Option<&'a Value> {
        let value = find(&self.release.values, &format!("{prefix}{key}"))?;
        let is_empty = value.is_null() || value == "" || value.as_object().is_some_and(serde_json::Map::is_empty);
        if is_empty { None } else { Some(value) }
    }
}
