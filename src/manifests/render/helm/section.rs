//! Finds the section of a release's values that configures a rendered object, for findings whose value is not written there.

use serde_json::{Map, Value};

use crate::manifests::render::sources::signs::is_server;
use crate::manifests::render::trace::layer::{Layer, find};
use crate::yaml::Location;

/// The sections of Redis charts that stand for one workload each.
const ROLES: [&str; 5] = ["master", "primary", "replica", "slave", "sentinel"];

/// The names by which a key may refer to a place in a rendered object.
pub(crate) struct Subject<'a> {
    name: &'a str,
    container: &'a str,
    /// The folders of its template, from the top chart on.
    folders: Vec<&'a str>,
    /// The keys of the place.
    fields: &'a [String],
    /// The keys under which generic charts list objects of its kind.
    lists: &'static [&'static str],
}

impl<'a> Subject<'a> {
    /// `template` is the path that Helm names above the object.
    pub(crate) fn new(object: &'a Value, fields: &'a [String], template: &'a str) -> Self {
        let container = fields.iter().position(|key| key == "containers").and_then(|at| fields.get(..at + 2));
        let container = container.and_then(|keys| find(object, keys)?.get("name")?.as_str());
        let lists: &[&str] = match object.get("kind").and_then(Value::as_str) {
            Some("Service") => &["service"],
            Some("ConfigMap") => &["configMaps"],
            Some("PersistentVolumeClaim") => &["persistence"],
            _ => &["controllers", "containers"],
        };
        let name = object.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
        Self { name, container: container.unwrap_or_default(), folders: template.split('/').collect(), fields, lists }
    }

    /// Locates the deepest section of all layers. Of equal ones, the first layer's wins.
    pub(crate) fn locate_in(&self, layers: &[Layer]) -> Option<Location> {
        let mut sections = Vec::new();
        for layer in layers.iter().rev().filter(|layer| layer.target.is_empty()) {
            sections.push((layer, self.descend(&layer.value)));
        }
        let (layer, keys) = sections.into_iter().max_by_key(|(_, keys)| keys.len())?;
        if keys.is_empty() { None } else { layer.locate(&keys, None) }
    }

    fn descend(&self, mut value: &Value) -> Vec<String> {
        let mut keys: Vec<String> = Vec::new();
        // In a chart that only bundles Redis, the `resources` at the top are the application's.
        let mut is_inside = self.folders.first().is_some_and(|chart| is_server(chart));
        while let Some(map) = value.as_object() {
            let Some((key, below)) = self.choose(map, &keys, is_inside) else { break };
            is_inside |= self.is_list(&keys) || is_server(key);
            keys.push(key.clone());
            value = below;
        }
        keys
    }

    /// Returns true if the keys of the map under a path are names that the user chose.
    fn is_list(&self, path: &[String]) -> bool {
        path.last().is_some_and(|key| self.lists.contains(&key.as_str()))
    }

    /// Chooses the key that fits best, of the map under a path.
    fn choose<'v>(
        &self,
        map: &'v Map<String, Value>,
        path: &[String],
        is_inside: bool,
    ) -> Option<(&'v String, &'v Value)> {
        let (is_list, mut rated) = (self.is_list(path), Vec::new());
        for (key, value) in map.iter().filter(|(_, value)| value.is_object()) {
            let is_dependency =
                !path.contains(key) && self.folders.windows(2).any(|pair| pair == ["charts", key.as_str()]);
            let is_named = self.name.contains(key.as_str());
            let is_role = is_named || (key == "replica" && self.name.ends_with("-node"));
            let is_generic = self.lists.contains(&key.as_str());
            let rank = if is_dependency || (key == self.container && (is_list || key == "sentinel")) {
                4
            } else if is_named && (is_list || (is_server(key) && !is_inside)) {
                3
            } else if is_inside && is_role && ROLES.contains(&key.as_str()) {
                2
            } else if (is_list && map.len() == 1)
                || is_generic
                || (is_named && is_server(key))
                || (is_inside && self.fields.contains(key))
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
