//! Finds numbers and booleans in fields that Kubernetes requires to be strings. YAML produces them from unquoted words,
//! and the API server rejects the object.

use std::collections::HashSet;

use serde_json::Value;

use super::typos::describe_non_string_type;
use super::workload::{ManifestWorkload, locate_places_in_manifests};
use crate::kubernetes::{Lookup, Place, Pointer, Seen, array_at, json};
use crate::yaml::Diagnostic;

/// A field that must be a string but has another type.
struct NonStringValue {
    at: Pointer,
    /// The actual type of the value in words, such as `a number`.
    type_name: &'static str,
}

/// Reports the non-string values in the commands, arguments and environment variables of containers, and in the
/// ConfigMaps that the workloads use.
pub(crate) fn report_non_strings_in_string_fields(workloads: &[ManifestWorkload]) -> Vec<Diagnostic> {
    let mut found: Vec<(&ManifestWorkload, Place, String)> = Vec::new();
    let mut config_maps = HashSet::new();
    for workload in workloads {
        for NonStringValue { at, type_name } in
            find_non_strings_in_pod_template(workload.object(), &workload.workload.template)
        {
            let place = workload.to_place_in_written_object(workload.workload.place(at));
            // Several components may share one field of their custom resource, which is reported only once.
            if workload.is_plain_or_first_component() || found.iter().all(|(_, known, _)| *known != place) {
                found.push((workload, place, format_string_required_error(&workload.name().to_string(), type_name)));
            }
        }
        for reference in &workload.workload.references {
            let Lookup::Object(name) = reference else { continue };
            let Seen::Found(config_map) = workload.inventory().object(name) else { continue };
            if name.kind != "ConfigMap" || !config_maps.insert(std::ptr::from_ref::<Value>(config_map)) {
                continue;
            }
            for NonStringValue { at, type_name } in find_non_strings_in_config_map(config_map) {
                found.push((
                    workload,
                    Place::new(name.clone(), at),
                    format_string_required_error(&name.to_string(), type_name),
                ));
            }
        }
    }
    let wanted: Vec<(&ManifestWorkload, &Place)> =
        found.iter().map(|(workload, place, _)| (*workload, place)).collect();
    let mut diagnostics = Vec::with_capacity(found.len());
    for ((_, place, message), location) in found.iter().zip(locate_places_in_manifests(&wanted)) {
        let diagnostic = Diagnostic { message: format!("{message} ({})", place.at), ..Diagnostic::default() };
        let diagnostic = diagnostic.with_help("write it in quotes");
        diagnostics.push(match location {
            Some(location) => diagnostic.with_location(&location.file, location.span),
            None => diagnostic,
        });
    }
    diagnostics
}

fn format_string_required_error(object_name: &str, actual_type: &str) -> String {
    format!("{object_name}: the API server refuses {actual_type} where a string belongs")
}

fn find_non_strings_in_pod_template(object: &Value, template: &Pointer) -> Vec<NonStringValue> {
    let mut found = Vec::new();
    for field in ["containers", "initContainers"] {
        let containers = template.join("spec").key(field);
        for (index, container) in array_at(object, containers.as_str()).iter().enumerate() {
            let at = containers.key(index);
            for words in ["command", "args"] {
                for (index, word) in array_at(container, &format!("/{words}")).iter().enumerate() {
                    found.extend(
                        describe_non_string_type(word)
                            .map(|found| NonStringValue { at: at.key(words).key(index), type_name: found }),
                    );
                }
            }
            for (index, variable) in array_at(container, "/env").iter().enumerate() {
                for field in ["name", "value"] {
                    let wrong = json::at(variable, &format!("/{field}")).and_then(describe_non_string_type);
                    found.extend(
                        wrong.map(|found| NonStringValue { at: at.key("env").key(index).key(field), type_name: found }),
                    );
                }
            }
        }
    }
    found
}

fn find_non_strings_in_config_map(config_map: &Value) -> Vec<NonStringValue> {
    let data = json::at(config_map, "/data").and_then(Value::as_object);
    let mut found = Vec::new();
    for (key, value) in data.into_iter().flatten() {
        found.extend(
            describe_non_string_type(value)
                .map(|found| NonStringValue { at: Pointer::new("/data").key(key), type_name: found }),
        );
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn finds_non_strings_in_arguments_variables_and_config_map_data() {
        let container = json!({"command": ["redis-server"], "args": ["--port", 6380, "--appendonly", true],
            "env": [{"name": "A", "value": "1"}, {"name": "B", "value": 2}, {"name": false, "value": "3"}]});
        let pod = json!({"spec": {"containers": [container]}});
        let found = find_non_strings_in_pod_template(&pod, &Pointer::root());
        let found: Vec<&str> = found.iter().map(|wrong| wrong.at.as_str()).collect();
        assert_eq!(
            found,
            ["args/1", "args/3", "env/1/value", "env/2/name"].map(|at| format!("/spec/containers/0/{at}"))
        );
        assert_eq!(find_non_strings_in_config_map(&json!({"data": {"A": "512", "B": 512}}))[0].at.as_str(), "/data/B");
    }
}
