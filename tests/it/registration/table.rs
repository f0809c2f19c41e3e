//! The table of `deploy/registration/webhooks.yaml`.

use serde::Deserialize;
use serde_json::{Map, Value};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Table {
    pub(super) resources: Map<String, Value>,
    pub(super) mutating: Vec<Webhook>,
    pub(super) validating: Vec<Webhook>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Webhook {
    pub(super) name: String,
    pub(super) about: String,
    /// Resources besides those that the name begins with.
    #[serde(default)]
    pub(super) also: Vec<String>,
    pub(super) failure_policy: String,
    #[serde(default = "create_and_update")]
    pub(super) operations: Vec<String>,
    #[serde(default)]
    pub(super) once: bool,
    #[serde(default)]
    pub(super) writes_events: bool,
    /// True if no namespace is left out, and cluster-scoped objects count too.
    #[serde(default)]
    pub(super) everywhere: bool,
    conditions: Vec<Value>,
}

/// A condition of a webhook, before its references are expanded.
pub(super) struct MatchCondition<'a> {
    pub(super) name: &'a str,
    pub(super) expression: String,
}

/// The resources of one group and version.
pub(super) struct Rule<'a> {
    pub(super) api_version: &'a str,
    pub(super) resources: Vec<&'a str>,
}

fn create_and_update() -> Vec<String> {
    vec!["CREATE".to_owned(), "UPDATE".to_owned()]
}

impl Table {
    pub(super) fn webhooks(&self) -> impl Iterator<Item = &Webhook> {
        self.mutating.iter().chain(&self.validating)
    }

    /// Lists the rules for a webhook's name, or for the first part of one.
    pub(super) fn rules(&self, name: &str) -> Vec<Rule<'_>> {
        let key = name.split('.').next().unwrap();
        let groups = self.resources.get(key).unwrap_or_else(|| panic!("webhooks.yaml has no resources `{key}`"));
        let mut rules = Vec::new();
        for (api_version, resources) in groups.as_object().unwrap() {
            let resources = resources.as_array().unwrap().iter().map(|resource| resource.as_str().unwrap());
            rules.push(Rule { api_version, resources: resources.collect() });
        }
        rules
    }
}

impl Webhook {
    pub(super) fn conditions(&self) -> Vec<MatchCondition<'_>> {
        let mut conditions = Vec::new();
        for condition in &self.conditions {
            if let Some(name) = condition.as_str() {
                conditions.push(MatchCondition { name, expression: format!("${name}") });
                continue;
            }
            for (name, expression) in condition.as_object().unwrap() {
                conditions.push(MatchCondition { name, expression: expression.as_str().unwrap().to_owned() });
            }
        }
        conditions
    }
}
