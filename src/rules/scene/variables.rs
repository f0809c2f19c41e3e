//! The environment variables that a manifest gives a container.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{array_at, json, string_in_map, text_at};

/// The value of one environment variable of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EnvValue<'a> {
    /// The variable is not set, or is empty.
    Unset,
    Text(&'a str),
    /// The value comes from a Secret key that is not optional.
    Secret,
    /// The value comes from a field of the Pod, such as `status.podIP`.
    Field(&'a str),
    Unknown,
}

impl<'a> EnvValue<'a> {
    fn from_text(text: &'a str) -> Self {
        if text.is_empty() { Self::Unset } else { Self::Text(text) }
    }
}

impl<'a> Scene<'a> {
    /// Returns the value of a container's environment variable. `env` overrides `envFrom`, and a later entry overrides
    /// an earlier entry.
    pub(crate) fn read_env_variable(&self, container: &'a Value, name: &str) -> EnvValue<'a> {
        self.read_env_variable_in_namespace(&self.workload().object.namespace, container, name)
    }

    /// Returns the value of an environment variable of a container in `namespace`, which is where its ConfigMaps are
    /// looked up.
    pub(super) fn read_env_variable_in_namespace(
        &self,
        namespace: &str,
        container: &'a Value,
        name: &str,
    ) -> EnvValue<'a> {
        if let Some(entry) = array_at(container, "/env").iter().rfind(|entry| text_at(entry, "/name") == name) {
            return self.resolve_env_entry(namespace, entry);
        }
        for source in array_at(container, "/envFrom").iter().rev() {
            let Some(key) = name.strip_prefix(text_at(source, "/prefix")) else { continue };
            let Some(config_map) = self.find_config_map_in_namespace(namespace, text_at(source, "/configMapRef/name"))
            else {
                return EnvValue::Unknown;
            };
            if let Some(value) = string_in_map(config_map, "/data", key) {
                return EnvValue::from_text(value);
            }
        }
        EnvValue::Unset
    }

    /// Returns true if a variable or a volume of the Pod refers to a Secret that is not optional.
    pub(crate) fn uses_required_secret(&self) -> bool {
        for container in self.all_containers() {
            let keys = array_at(container, "/env").iter().map(|entry| json::at(entry, "/valueFrom/secretKeyRef"));
            let whole = array_at(container, "/envFrom").iter().map(|source| json::at(source, "/secretRef"));
            if keys.chain(whole).any(is_non_optional_reference) {
                return true;
            }
        }
        array_at(self.pod_spec(), "/volumes").iter().any(|volume| {
            let mut sources = array_at(volume, "/projected/sources").iter().chain([volume]);
            sources.any(|source| is_non_optional_reference(json::at(source, "/secret")))
        })
    }

    /// Lists the JSON of all containers and init containers in the Pod template.
    pub(crate) fn all_containers(&self) -> impl Iterator<Item = &'a Value> + use<'a> {
        array_at(self.pod_spec(), "/containers").iter().chain(array_at(self.pod_spec(), "/initContainers"))
    }

    fn resolve_env_entry(&self, namespace: &str, entry: &'a Value) -> EnvValue<'a> {
        let Some(from) = json::at(entry, "/valueFrom").filter(|from| !from.is_null()) else {
            return match json::at(entry, "/value") {
                None | Some(Value::Null) => EnvValue::Unset,
                Some(Value::String(value)) if !value.contains("$(") => EnvValue::from_text(value),
                Some(_) => EnvValue::Unknown,
            };
        };
        if is_non_optional_reference(json::at(from, "/secretKeyRef")) {
            return EnvValue::Secret;
        }
        if let Some(path) = json::at(from, "/fieldRef/fieldPath").and_then(Value::as_str) {
            return EnvValue::Field(path);
        }
        let config_map = self.find_config_map_in_namespace(namespace, text_at(from, "/configMapKeyRef/name"));
        let value = config_map.and_then(|map| string_in_map(map, "/data", text_at(from, "/configMapKeyRef/key")));
        value.map_or(EnvValue::Unknown, EnvValue::from_text)
    }
}

fn is_non_optional_reference(reference: Option<&Value>) -> bool {
    reference.is_some_and(|reference| reference.is_object() && reference["optional"] != true)
}
