//! The profile and the rules that a test runs under. The fuzz targets use this file too.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use plimsoll::policy::Policies;
use serde_json::{Value, json};

/// The ruleset that `latest` names, and that `fix -` demands.
pub(crate) const NEWEST_RULESET: &str = "0.13";

/// The shipped profiles.
pub(crate) const PROFILES: [&str; 5] = plimsoll::policy::PROFILE_NAMES;

/// The settings that the laws of `fix`, advice and operators take in turn. `resilient` writes what `bounded` does.
pub(crate) const LAW_SETTINGS: [TestSettings; 4] = [
    TestSettings::recommended(),
    TestSettings::profile("production"),
    TestSettings::profile("baseline"),
    TestSettings::profile("cache"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TestSettings {
    pub(crate) profile: &'static str,
    /// The value of `--default-memory`, such as `none`; `None` leaves it to the profile.
    pub(crate) default_memory: Option<&'static str>,
    /// The only rules that are on; `None` for the whole profile.
    pub(crate) rules: Option<&'static [&'static str]>,
}

impl TestSettings {
    /// What applies without a setting.
    pub(crate) const fn recommended() -> Self {
        Self::profile("bounded")
    }

    pub(crate) const fn profile(profile: &'static str) -> Self {
        Self { profile, default_memory: None, rules: None }
    }

    pub(crate) const fn without_default_memory(self) -> Self {
        Self { default_memory: Some("none"), ..self }
    }

    fn named_profile(self) -> Option<&'static str> {
        (self.profile != Self::recommended().profile).then_some(self.profile)
    }

    pub(crate) const fn with_only(self, rules: &'static [&'static str]) -> Self {
        Self { rules: Some(rules), ..self }
    }

    /// Returns these settings as flags, of which the defaults need none. Only a policy can choose rules.
    pub(crate) fn flags(self) -> Vec<String> {
        let mut flags = Vec::from_iter(self.named_profile().map(|name| format!("--profile={name}")));
        flags.extend(self.default_memory.map(|size| format!("--default-memory={size}")));
        flags
    }

    /// Returns the same as lines of plimsoll.toml.
    pub(crate) fn toml(self) -> String {
        let memory = self.default_memory.map(|size| format!("default-memory = \"{size}\"\n")).unwrap_or_default();
        self.named_profile().map(|name| format!("profile = \"{name}\"\n")).unwrap_or_default() + &memory
    }

    /// Returns a RedisPolicy that has these settings beside the fields of `spec`.
    pub(crate) fn policy(self, name: &str, mut spec: Value) -> Value {
        spec["extends"] = json!(self.profile);
        if let Some(on) = self.rules {
            for rule in plimsoll::rules::all().iter().filter(|rule| !on.contains(&rule.id)) {
                spec["rules"][rule.id] = json!("off");
            }
        }
        json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": name}, "spec": spec})
    }

    pub(crate) fn policies_with(self, spec: Value) -> Policies {
        let mut files = vec![("tests.json".to_owned(), self.policy("tests", spec).to_string())];
        // No policy has a field for the default memory.
        if self.default_memory.is_some() {
            let container = json!({"command": ["plimsoll", "serve"], "args": self.flags()});
            let webhook = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
            files.push(("webhook.json".to_owned(), webhook.to_string()));
        }
        Policies::parse(&files).unwrap()
    }

    pub(crate) fn policies(self) -> Policies {
        // Read once: the laws make thousands of namespaces.
        static READ: Mutex<BTreeMap<TestSettings, Policies>> = Mutex::new(BTreeMap::new());
        let read = || match self {
            Self { profile, default_memory: None, rules: None } => Policies::profile(profile).unwrap(),
            _ => self.policies_with(json!({})),
        };
        READ.lock().unwrap_or_else(PoisonError::into_inner).entry(self).or_insert_with(read).clone()
    }
}
