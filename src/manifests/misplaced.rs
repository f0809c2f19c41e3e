//! Finds CPU and memory settings that are written where Kubernetes has no such field. The API server drops them or
//! rejects the object.

use serde_json::Value;

use super::workload::{ManifestWorkload, locate_places_in_manifests};
use crate::kubernetes::{Place, Pointer, array_at, text_at};
use crate::yaml::Diagnostic;

/// The valid fields of `resources` in a container or Pod (`ResourceRequirements` in the Kubernetes API reference).
const VALID_RESOURCES_FIELDS: [&str; 3] = ["limits", "requests", "claims"];
/// The keys that belong inside `resources`, but are sometimes written next to it by mistake.
const KEYS_MISPLACED_BESIDE_RESOURCES: [&str; 4] = ["limits", "requests", "memory", "cpu"];

/// Returns a diagnostic, with its source location, for each misplaced CPU or memory setting in the workloads.
pub(crate) fn report_misplaced_cpu_and_memory_fields(workloads: &[ManifestWorkload]) -> Vec<Diagnostic> {
    let mut unlocated: Vec<(&ManifestWorkload, Place, Diagnostic)> = Vec::new();
    for workload in workloads {
        for MisplacedResourceField { at, message, help } in
            find_misplaced_in_pod_template(workload.object(), &workload.workload.template)
        {
            let message = format!("{}: {message}", workload.name());
            let diagnostic = Diagnostic { message, ..Diagnostic::default() }.with_help(help);
            let place = workload.to_place_in_written_object(workload.workload.place(at));
            // Several workloads of one custom resource may share a field, which is reported only once.
            if workload.is_plain_or_first_component() || unlocated.iter().all(|(_, known, _)| *known != place) {
                unlocated.push((workload, place, diagnostic));
            }
        }
    }
    let places: Vec<(&ManifestWorkload, &Place)> =
        unlocated.iter().map(|(workload, place, _)| (*workload, place)).collect();
    let locations = locate_places_in_manifests(&places);
    let mut diagnostics = Vec::with_capacity(unlocated.len());
    for ((_, _, diagnostic), location) in unlocated.into_iter().zip(locations) {
        diagnostics.push(match location {
            Some(location) => diagnostic.with_location(&location.file, location.span),
            None => diagnostic,
        });
    }
    diagnostics
}

/// A CPU or memory setting that is written where Kubernetes has no such field.
struct MisplacedResourceField {
    at: Pointer,
    message: String,
    help: String,
}

/// Finds the misplaced CPU and memory settings of a Pod template.
fn find_misplaced_in_pod_template(object: &Value, template_pointer: &Pointer) -> Vec<MisplacedResourceField> {
    let spec = template_pointer.join("spec");
    let mut misplaced = find_misplaced_in_container_or_pod(object, &spec);
    for field in ["containers", "initContainers"] {
        let at = spec.key(field);
        for index in 0..array_at(object, at.as_str()).len() {
            misplaced.extend(find_misplaced_in_container_or_pod(object, &at.key(index)));
        }
    }
    misplaced
}

/// Finds the misplaced CPU and memory settings of one container, or of the Pod spec itself.
fn find_misplaced_in_container_or_pod(object: &Value, owner_pointer: &Pointer) -> Vec<MisplacedResourceField> {
    let owner = match text_at(object, &format!("{owner_pointer}/name")) {
        "" => "the Pod".to_owned(),
        name => format!("container {name}"),
    };
    let mut misplaced = Vec::new();
    for key in list_keys_at(object, owner_pointer).filter(|key| KEYS_MISPLACED_BESIDE_RESOURCES.contains(&key.as_str()))
    {
        let message = format!("`{key}` is not a field of {owner}");
        misplaced.push(MisplacedResourceField {
            at: owner_pointer.key(key),
            message,
            help: format_help_for_misplaced_resources_key(key),
        });
    }
    let resources = owner_pointer.key("resources");
    for key in list_keys_at(object, &resources).filter(|key| !VALID_RESOURCES_FIELDS.contains(&key.as_str())) {
        let message = format!("`resources.{key}` is not a field of {owner}");
        misplaced.push(MisplacedResourceField {
            at: resources.key(key),
            message,
            help: format_help_for_misplaced_resources_key(key),
        });
    }
    misplaced
}

fn list_keys_at<'a>(object: &'a Value, map_pointer: &Pointer) -> impl Iterator<Item = &'a String> {
    map_pointer.find(object).and_then(Value::as_object).into_iter().flat_map(|map| map.keys())
}

fn format_help_for_misplaced_resources_key(key: &str) -> String {
    match key {
        "limit" | "request" => format!("write `{key}s`"),
        "limits" | "requests" => format!("write it under `resources`, as `resources.{key}`"),
        _ => format!("write it as `resources.limits.{key}` and `resources.requests.{key}`"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn finds_misplaced_fields_in_every_container() {
        let fine = json!({"resources": {"limits": {"memory": "1Gi"}, "requests": {"cpu": "1"}, "claims": []}});
        let wrong = json!({"resources": {"memory": "1Gi", "limits": {}}, "cpu": "1"});
        let template = json!({"spec": {"containers": [fine, wrong], "initContainers": [wrong], "limits": {}}});
        let found =
            find_misplaced_in_pod_template(&json!({"spec": {"template": template}}), &Pointer::new("/spec/template"));
        let found: Vec<&str> = found.iter().map(|misplaced| misplaced.at.as_str()).collect();
        let expected = [
            "/limits",
            "/containers/1/cpu",
            "/containers/1/resources/memory",
            "/initContainers/0/cpu",
            "/initContainers/0/resources/memory",
        ];
        assert_eq!(found, expected.map(|at| format!("/spec/template/spec{at}")));
    }
}
