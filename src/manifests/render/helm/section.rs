//! Finds the section of a release's Helm values that configures a rendered object. A finding points at that section if
//! the values don't set the field itself.

use serde_json::{Map, Value};

use crate::manifests::render::sources::signs::is_redis_server_name;
use crate::manifests::render::trace::layer::{YamlLayer, find_value_by_keys};
use crate::yaml::Location;

/// The keys in the values of Redis charts that each configure one workload.
const ROLES: [&str; 5] = ["master", "primary", "replica", "slave", "sentinel"];

/// The names that connect a field of a rendered object to a section of the Helm values, such as the object's and the
/// container's name.
pub(crate) struct ValuesSectionSearch<'a> {
    name: &'a str,
    container: &'a str,
    /// The segments of the path of the object's template, starting with the top chart.
    folders: Vec<&'a str>,
    /// The path of keys to the field in the rendered object.
    fields: &'a [String],
    /// The keys under which general-purpose charts list the objects of this kind, such as `controllers`.
    lists: &'static [&'static str],
}

impl<'a> ValuesSectionSearch<'a> {
    /// Creates a search for the field at `field_path` in `object`. `template_path` comes from Helm's `# Source:`
    /// comment above the object.
    pub(crate) fn new(object: &'a Value, field_path: &'a [String], template_path: &'a str) -> Self {
        let container =
            field_path.iter().position(|key| key == "containers").and_then(|index| field_path.get(..index + 2));
        let container = container.and_then(|keys| find_value_by_keys(object, keys)?.get("name")?.as_str());
        let lists: &[&str] = match object.get("kind").and_then(Value::as_str) {
            Some("Service") => &["service"],
            Some("ConfigMap") => &["configMaps"],
            Some("PersistentVolumeClaim") => &["persistence"],
            _ => &["controllers", "containers"],
        };
        let name = object.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
        Self {
            name,
            container: container.unwrap_or_default(),
            folders: template_path.split('/').collect(),
            fields: field_path,
            lists,
        }
    }

    /// Returns the location of the most deeply nested section of Helm values that matches the rendered field; `None` if
    /// no section matches. On a tie, the first layer wins.
    pub(crate) fn locate_deepest_matching_section(&self, values_layers: &[YamlLayer]) -> Option<Location> {
        let mut sections = Vec::new();
        for layer in values_layers.iter().rev().filter(|layer| layer.target.is_empty()) {
            sections.push((layer, self.find_key_path_of_matching_section(&layer.value)));
        }
        let (layer, keys) = sections.into_iter().max_by_key(|(_, keys)| keys.len())?;
        if keys.is_empty() { None } else { layer.locate_value(&keys, None) }
    }

    fn find_key_path_of_matching_section(&self, mut helm_values: &Value) -> Vec<String> {
        let mut keys: Vec<String> = Vec::new();
        // If a chart only bundles Redis, top-level keys such as `resources` configure the application and must not
        // match.
        let mut is_in_redis_section = self.folders.first().is_some_and(|chart| is_redis_server_name(chart));
        while let Some(map) = helm_values.as_object() {
            let Some((key, below)) = self.choose_best_matching_key(map, &keys, is_in_redis_section) else { break };
            is_in_redis_section |= self.is_map_keyed_by_user_chosen_names(&keys) || is_redis_server_name(key);
            keys.push(key.clone());
            helm_values = below;
        }
        keys
    }

    /// Returns true if the keys of the values map at `values_path` are names that the user chose, as under
    /// `controllers`.
    fn is_map_keyed_by_user_chosen_names(&self, values_path: &[String]) -> bool {
        values_path.last().is_some_and(|key| self.lists.contains(&key.as_str()))
    }

    /// Chooses the entry of `map` whose key best matches the rendered object; `None` if no key matches. `values_path`
    /// is the position of `map` in the Helm values.
    fn choose_best_matching_key<'v>(
        &self,
        map: &'v Map<String, Value>,
        values_path: &[String],
        is_in_redis_section: bool,
    ) -> Option<(&'v String, &'v Value)> {
        let (is_list, mut rated) = (self.is_map_keyed_by_user_chosen_names(values_path), Vec::new());
        for (key, value) in map.iter().filter(|(_, value)| value.is_object()) {
            let is_dependency =
                !values_path.contains(key) && self.folders.windows(2).any(|pair| pair == ["charts", key.as_str()]);
            let is_named = self.name.contains(key.as_str());
            let is_role = is_named || (key == "replica" && self.name.ends_with("-node"));
            let is_generic = self.lists.contains(&key.as_str());
            let rank = if is_dependency || (key == self.container && (is_list || key == "sentinel")) {
                4
            } else if is_named && (is_list || (is_redis_server_name(key) && !is_in_redis_section)) {
                3
            } else if is_in_redis_section && is_role && ROLES.contains(&key.as_str()) {
                2
            } else if (is_list && map.len() == 1)
                || is_generic
                || (is_named && is_redis_server_name(key))
                || (is_in_redis_section && self.fields.contains(key))
            {
                1
            } else {
                continue;
            };
            rated.push((rank, key, value));
        }
        let (_, key, value) = rated.into_iter().max_by_key(|(rank, key, _)| (*rank, key.len()))?;
        Some((key, value))
    }
}
