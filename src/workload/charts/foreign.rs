//! Finds the values of a release that stand under another chart's keys, and says what each was meant to do.

use serde_json::Value;

use super::ChartRelease;
use super::directives::find;
use super::ignored::{DIRECTIVE_KEYS, SECTIONS, find_directive, has_memory, has_preset, takes_directives};
use super::keys::{Selector, ValueSetting};

/// The maps in which charts describe the claim.
const CLAIM_MAPS: [&str; 4] = ["persistence", "persistentVolume", "dataStorage", "storage"];
const PASSWORD_SWITCHES: [&str; 3] = ["auth.enabled", "usePassword", "auth"];
const PASSWORDS: [&str; 4] = ["auth.password", "password", "redisPassword", "auth.aclUsers.default.password"];
const SECRETS: [&str; 3] = ["auth.existingSecret", "existingSecret", "auth.usersExistingSecret"];
const SECRET_KEYS: [&str; 4] =
    ["auth.existingSecretPasswordKey", "auth.existingSecretKey", "existingSecretPasswordKey", "authKey"];

/// The directives whose loss an application notices.
const DIRECTIVES: [&str; 7] =
    ["maxmemory", "maxmemory-policy", "appendonly", "appendfsync", "save", "requirepass", "notify-keyspace-events"];

/// The values that the user gave a release, as one of its workloads gets them.
#[derive(Debug, Clone)]
pub(crate) struct ReleaseValues {
    pub(crate) values: Value,
    /// The start of the keys of the workload's chart, such as `valkey.`; empty unless that is a subchart.
    pub(crate) prefix: String,
    /// Other such starts, which seem to be meant for a server and reach none.
    pub(crate) stray_prefixes: Vec<String>,
    /// True if the workload's chart has made a Secret of its own.
    pub(crate) makes_secret: bool,
}

impl ReleaseValues {
    /// Recognises the chart of a workload, also under an alias.
    pub(crate) fn find_chart(&self, object: &Value, server: &str) -> Option<ChartRelease> {
        ChartRelease::of(object, server)
            .or_else(|| ChartRelease::of_alias(object, server, self.prefix.split_terminator('.').next_back()?))
    }
}

/// A value under a key that the chart does not read. Both keys start at the top of the release's values.
pub(crate) struct ForeignValue {
    pub(crate) key: String,
    /// The chart's own key for it, if one is known.
    pub(crate) home: Option<String>,
    pub(crate) intent: Intent,
    /// True if it lies outside the chart's own values.
    pub(crate) is_stray: bool,
}

/// The effect that a value has in the charts that read it.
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
    /// The value of `resources`.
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
    /// Lists the foreign values for this workload. One that the user has set under the chart's own key too is left out.
    pub(crate) fn list_foreign_values(self, release: &ReleaseValues) -> Vec<ForeignValue> {
        if !self.installs_only_servers() {
            return Vec::new();
        }
        let mut search = Search { chart: self, release, start: "", foreign: Vec::new() };
        for start in std::iter::once(&release.prefix).chain(&release.stray_prefixes) {
            search.start = start;
            for section in SECTIONS.into_iter().filter(|section| self.is_meant_by(section)) {
                // Outside the chart's own values, these are prefixes of their own.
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

    /// Returns the key that turns the server's claim on.
    pub(crate) fn claim_switch(self) -> Option<&'static str> {
        self.server.persistence?.first().copied()
    }

    /// Returns true if a section's values are for this workload. Those for all servers count once, for the master.
    fn is_meant_by(self, section: &str) -> bool {
        let is_of_replicas = |key: &str| key.starts_with("replica.") || key.starts_with("slave.");
        matches!(self.server.selector, Selector::Component("node"))
            || is_of_replicas(section) == is_of_replicas(self.server.resources)
    }
}

struct Search<'a> {
    chart: ChartRelease,
    release: &'a ReleaseValues,
    /// The prefix that is being searched.
    start: &'a str,
    foreign: Vec<ForeignValue>,
}

impl<'a> Search<'a> {
    fn add_claim(&mut self, section: &str) {
        let server = self.chart.server;
        let switch = self.chart.claim_switch();
        let Some((own_map, own_size)) = server.claim_size.and_then(|key| key.rsplit_once('.')) else { return };
        let (class, existing) = match (own_size, server.selector) {
            ("requestedSize", _) => (Some("className"), Some("persistentVolumeClaimName")),
            _ if own_map == "persistentVolumeClaim" => (None, None),
            (_, Selector::Kind(_)) => (Some("storageClass"), None),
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
            let key = |name: &str| format!("{section}{map}.{name}");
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
        let own = &self.chart.chart.password_keys;
        if self.is_off(own.switch) {
            return;
        }
        if self.own(own.secret).is_some() {
            return self.add_texts(&SECRET_KEYS, own.secret_key, Intent::SecretKey);
        }
        let product = self.chart.chart.name.split('-').next().unwrap_or_default();
        let global = format!("global.{product}.password");
        let has_global = self.get("", &global).is_some() || self.own(Some(&global)).is_some();
        if self.own(own.literal).is_some() || (has_global && self.chart.chart.publisher == Some("bitnami")) {
            return;
        }
        for key in PASSWORD_SWITCHES {
            if let Some(is_on) = self.written(key).and_then(Value::as_bool) {
                self.add(key, own.switch.or(own.secret), Intent::Login(is_on));
                if !is_on {
                    return;
                }
            }
        }
        self.add_texts(&SECRETS, own.secret, Intent::Secret);
        for keys in [PASSWORDS.as_slice(), &["global.redis.password", "global.valkey.password"]] {
            self.add_texts(keys, own.literal.or(own.secret), |_| Intent::Password);
        }
    }

    fn add_resources(&mut self, section: &str) {
        let ReleaseValues { values, prefix, .. } = self.release;
        let home = self.chart.server.resources;
        let key = format!("{section}resources");
        let whole = format!("{}{key}", self.start);
        let has_presets = self.chart.chart.has_presets;
        if has_presets && has_preset(values, &format!("{prefix}{home}")) {
            return;
        }
        if let Some(resources) = self.written(&key)
            && has_memory(values, &whole)
        {
            self.add(&key, Some(home), Intent::Resources(resources.clone()));
        } else if has_preset(values, &whole) && self.own(Some(home)).is_none() {
            let home = if has_presets { format!("{home}Preset") } else { home.to_owned() };
            self.add(&format!("{key}Preset"), Some(&home), Intent::Preset);
        }
    }

    fn add_directives(&mut self, section: &str) {
        let server = self.chart.server;
        for key in DIRECTIVE_KEYS.map(|ending| format!("{section}{ending}")) {
            let Some(lines) = self.written(&key) else { continue };
            if !self.is_stray() && self.chart.list_sections().iter().any(|read| takes_directives(read, &key)) {
                continue;
            }
            for name in DIRECTIVES {
                let Some(argument) = find_directive(lines, name) else { continue };
                let home = server.directives.map(|directives| directives.key(name));
                let mut own =
                    [home.as_deref(), server.shared_lines, server.options].into_iter().filter_map(|key| self.own(key));
                if !own.any(|lines| find_directive(lines, name).is_some()) {
                    self.push(&key, home.as_deref(), Intent::Directive { name, argument });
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
        let home = match self.chart.server.selector {
            Selector::Kind(_) => Some("replica.enabled"),
            _ => find_switch("replication").or_else(|| find_switch("true")),
        };
        match self.written("architecture").and_then(Value::as_str) {
            Some("standalone") => return self.add("architecture", home, Intent::Replication(false)),
            Some("replication") => self.add("architecture", home, Intent::Replication(true)),
            _ => {}
        }
        // Bitnami's key for replicas before version 14.
        if home == Some("architecture") && self.written("cluster.enabled") == Some(&Value::Bool(false)) {
            self.add("cluster.enabled", home, Intent::Replication(false));
        }
        if self.written("sentinel.enabled") == Some(&Value::Bool(true)) {
            self.add("sentinel.enabled", find_switch("true"), Intent::Sentinels);
        }
    }

    fn add_texts(&mut self, keys: &[impl AsRef<str>], home: Option<&str>, intent: fn(String) -> Intent) {
        for key in keys.iter().map(AsRef::as_ref) {
            // A template can't be compared with the rendering.
            if let Some(text) = self.written(key).and_then(Value::as_str)
                && !text.contains("{{")
            {
                self.add(key, home, intent(text.to_owned()));
            }
        }
    }

    /// Adds a key unless its home is set, as it is if the two are the same.
    fn add(&mut self, key: &str, home: Option<&str>, intent: Intent) {
        if self.own(home).is_none() {
            self.push(key, home, intent);
        }
    }

    fn push(&mut self, key: &str, home: Option<&str>, intent: Intent) {
        self.foreign.push(ForeignValue {
            key: format!("{}{key}", self.start),
            home: home.map(|home| format!("{}{home}", self.release.prefix)),
            intent,
            is_stray: self.is_stray(),
        });
    }

    fn is_stray(&self) -> bool {
        self.start != self.release.prefix
    }

    fn is_off(&self, switch: Option<&str>) -> bool {
        self.own(switch) == Some(&Value::Bool(false))
    }

    /// Returns the value of one of the chart's own keys.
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
