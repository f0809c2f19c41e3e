//! Collects every text that a Pod can read: its own spec and annotations, and the ConfigMaps that it refers to.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::budget::Meter;
use crate::kubernetes::{Seen, json, json_member, scalar_to_string, text_at};
use crate::redis::has_placeholder;
use crate::workload::start::pod::PodContext;

/// The maximum number of ConfigMaps that one text search looks up.
const MAX_CONFIG_MAPS: usize = 12;
/// The work charged to the budget for each string collected from a Pod or ConfigMap, in addition to the cost of its
/// bytes.
const WORK_OF_TEXT: usize = 200;

/// Collects the strings of a Pod's spec, annotations and ConfigMaps; `None` if a ConfigMap is unreadable or the texts
/// exceed the budget.
pub(super) fn collect_pod_and_config_map_texts(pod: &PodContext, meter: &Meter) -> Option<Vec<String>> {
    let mut collector = TextCollector { meter, texts: Vec::new(), config_maps: BTreeMap::new() };
    collector.add_strings_and_config_map_references_of_json(json_member(pod.template, "spec")?);
    // Search the Pod's annotations too, since the downward API can mount them as files. Skip those of kubectl and
    // Plimsoll, which only repeat the spec.
    let annotations = json::at(pod.template, "/metadata/annotations").and_then(Value::as_object);
    for (key, value) in annotations.into_iter().flatten() {
        if !key.starts_with("plimsoll.dev/") && !key.starts_with("kubectl.kubernetes.io/") {
            collector.add_text_within_budget(value.as_str().unwrap_or_default());
        }
    }
    let config_maps = std::mem::take(&mut collector.config_maps);
    if config_maps.len() > MAX_CONFIG_MAPS || meter.is_spent() {
        return None;
    }
    // Look up every ConfigMap even after one is missing, so that the door can fetch them all at once.
    let mut is_complete = true;
    for (name, is_optional) in config_maps {
        is_complete &= match pod.look_up_config_map(name) {
            Seen::Found(config_map) => collector.try_add_all_texts_of_config_map(config_map),
            Seen::Absent => is_optional,
            Seen::Unknown(_) => false,
        };
    }
    (is_complete && !meter.is_spent()).then_some(collector.texts)
}

struct TextCollector<'a> {
    meter: &'a Meter,
    texts: Vec<String>,
    /// The names of the ConfigMaps that the Pod spec refers to, each with true if all its references are optional.
    config_maps: BTreeMap<&'a str, bool>,
}

impl<'a> TextCollector<'a> {
    fn add_text_within_budget(&mut self, text: &str) {
        if self.meter.work(WORK_OF_TEXT + 4 * text.len()) && self.meter.keep(text.len()) {
            self.texts.push(text.to_owned());
        }
    }

    fn add_strings_and_config_map_references_of_json(&mut self, tree: &'a Value) {
        match tree {
            _ if !self.meter.work(WORK_OF_TEXT) => {}
            Value::String(text) => self.add_text_within_budget(text),
            // Join the arguments of a command into one text, so that an option stays next to its value.
            Value::Array(words) if words.first().is_some_and(Value::is_string) => {
                self.add_text_within_budget(&words.iter().map(scalar_to_string).collect::<Vec<_>>().join(" "));
            }
            Value::Array(list) => {
                for value in list {
                    self.add_strings_and_config_map_references_of_json(value);
                }
            }
            Value::Object(fields) => {
                for (key, value) in fields {
                    if matches!(key.as_str(), "configMap" | "configMapRef" | "configMapKeyRef") && value.is_object() {
                        let is_optional = json_member(value, "optional") == Some(&Value::Bool(true));
                        *self.config_maps.entry(text_at(value, "/name")).or_insert(true) &= is_optional;
                    }
                    self.add_strings_and_config_map_references_of_json(value);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// Collects the keys and values of a ConfigMap for the text search. Returns false if the search would be
    /// incomplete: the ConfigMap has binary data or a `.conf` line that begins with a placeholder, or exceeds the
    /// budget.
    fn try_add_all_texts_of_config_map(&mut self, config_map: &Value) -> bool {
        for (key, value) in json_member(config_map, "data").and_then(Value::as_object).into_iter().flatten() {
            self.add_text_within_budget(key);
            let file = value.as_str().unwrap_or_default();
            self.add_text_within_budget(file);
            if self.meter.is_spent() || (key.ends_with(".conf") && file.lines().any(begins_with_placeholder)) {
                return false;
            }
        }
        json_member(config_map, "binaryData").and_then(Value::as_object).is_none_or(serde_json::Map::is_empty)
    }
}

fn begins_with_placeholder(line: &str) -> bool {
    let first = line.split_whitespace().next().unwrap_or_default();
    first.starts_with(['<', '{']) || (!first.starts_with('#') && has_placeholder(first.as_bytes()))
}
