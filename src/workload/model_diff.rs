//! Classifies the difference between two versions of an object by its effect on the model.

use serde_json::{Map, Value};

use crate::kubernetes::{RESTARTED_AT_ANNOTATION, array_at, json, string_in_map, text_at};

/// The container fields that a model can update without simulating the server's startup again. In a probe's command,
/// only numbers may change.
pub(super) const RESOURCE_FIELDS: [&str; 4] = ["resources", "livenessProbe", "readinessProbe", "startupProbe"];

/// The metadata fields that the API server sets between the two webhooks, or changes with every update.
const SERVER_SET_METADATA: [&str; 5] = ["creationTimestamp", "generation", "managedFields", "resourceVersion", "uid"];

/// The extent to which two versions of an object differ, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ModelDifference {
    /// The two versions of the object agree in every field that the model reads.
    Same,
    /// Only the resources of containers and the settings of their probes, such as timing, differ.
    ResourcesOrProbes,
    /// The two versions of the object differ in more than resources and probes, so the model has to be built again.
    Other,
}

/// Returns the extent to which two versions of an object differ in the fields that the model reads.
pub(super) fn compare_object_versions(before: &Value, after: &Value) -> ModelDifference {
    if std::ptr::eq(before, after) {
        return ModelDifference::Same;
    }
    // A container can read the time of a restart only through the downward API.
    let [old_restart, new_restart] = [before, after]
        .map(|object| string_in_map(object, "/spec/template/metadata/annotations", RESTARTED_AT_ANNOTATION));
    if old_restart != new_restart && json::mentions(&after["spec"], "metadata.annotations") {
        return ModelDifference::Other;
    }
    classify_difference_between_json_values(
        if text_at(after, "/kind") == "Pod" { ObjectSection::Pod } else { ObjectSection::Object },
        before,
        after,
    )
}

/// Returns true if an environment variable of the container is set from a `resourceFieldRef`.
pub(super) fn has_resource_field_ref_variable(container: &Value) -> bool {
    array_at(container, "/env").iter().any(|entry| json::at(entry, "/valueFrom/resourceFieldRef").is_some())
}

/// The part of a Kubernetes object, such as its metadata or a container, in which two compared values lie.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ObjectSection {
    Object,
    Metadata,
    /// The compared values are in a workload's annotations. Plimsoll's own annotations are ignored, because every patch
    /// changes the mark.
    Annotations,
    /// The compared values are at the root of a bare Pod. A Pod is its own template, so its scripts may read any
    /// annotation, and none is ignored.
    Pod,
    PodMetadata,
    TemplateMetadata,
    TemplateAnnotations,
    Container,
    ResourcesOrProbe,
    ProbeCommand,
    Other,
}

impl ObjectSection {
    /// Returns true if the field `key` of this section has no effect on the model.
    fn is_field_irrelevant_to_model(self, key: &str) -> bool {
        match self {
            Self::Object | Self::Pod => key == "status",
            Self::Metadata | Self::PodMetadata => SERVER_SET_METADATA.contains(&key),
            Self::Annotations => key.starts_with("plimsoll.dev/"),
            Self::TemplateAnnotations => key == RESTARTED_AT_ANNOTATION,
            Self::TemplateMetadata | Self::Container | Self::ResourcesOrProbe | Self::ProbeCommand | Self::Other => {
                false
            }
        }
    }

    /// Returns the part of the object that the child field `key` leads into, such as `Metadata` for `metadata` at the
    /// root.
    fn section_of_child_field(self, key: &str, value: &Value) -> Self {
        match (self, key) {
            (Self::Object, "metadata") => Self::Metadata,
            (Self::Pod, "metadata") => Self::PodMetadata,
            (Self::Metadata, "annotations") => Self::Annotations,
            (Self::Other, "metadata") => Self::TemplateMetadata,
            (Self::TemplateMetadata, "annotations") => Self::TemplateAnnotations,
            (Self::Container, _) if RESOURCE_FIELDS.contains(&key) => Self::ResourcesOrProbe,
            // A probe's `exec` command is compared more strictly than its timing, since the command may change the
            // server's configuration.
            (Self::ResourcesOrProbe, "exec") | (Self::ProbeCommand, _) => Self::ProbeCommand,
            (Self::Container, _) => Self::Other,
            (Self::ResourcesOrProbe, _) => Self::ResourcesOrProbe,
            (_, "containers" | "initContainers") if value.is_array() => Self::Container,
            _ => Self::Other,
        }
    }

    /// Returns how much the model changes if `value` is added to or removed from this part of the object. For example,
    /// a new memory limit gives `ResourcesOrProbes`, and a new argument gives `Other`.
    fn classify_added_or_removed_value(self, value: &Value) -> ModelDifference {
        if let (Self::Annotations | Self::TemplateAnnotations, Value::Object(annotations)) = (self, value) {
            return classify_difference_between_json_objects(self, annotations, &Map::new());
        }
        let runs_command = value.as_object().is_some_and(|probe| json::get(probe, "exec").is_some());
        if self == Self::ResourcesOrProbe && !runs_command {
            ModelDifference::ResourcesOrProbes
        } else {
            ModelDifference::Other
        }
    }
}

fn classify_difference_between_json_values(section: ObjectSection, before: &Value, after: &Value) -> ModelDifference {
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => {
            classify_difference_between_json_objects(section, before, after)
        }
        (Value::Array(before), Value::Array(after)) if before.len() == after.len() => max_difference(
            before
                .iter()
                .zip(after)
                .map(|(before, after)| classify_difference_between_json_values(section, before, after)),
        ),
        _ if before == after => ModelDifference::Same,
        (Value::String(before), Value::String(after))
            if section == ObjectSection::ProbeCommand && differ_only_in_numbers(before, after) =>
        {
            ModelDifference::ResourcesOrProbes
        }
        _ => section.classify_added_or_removed_value(before).max(section.classify_added_or_removed_value(after)),
    }
}

/// Returns true if two probe commands differ only in numbers, such as a timeout or a retry count.
fn differ_only_in_numbers(before: &str, after: &str) -> bool {
    let is_number = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit());
    let mut pairs = before.split(' ').zip(after.split(' '));
    before.split(' ').count() == after.split(' ').count()
        && pairs.all(|(before, after)| before == after || is_number(before) && is_number(after))
}

fn classify_difference_between_json_objects(
    section: ObjectSection,
    before: &Map<String, Value>,
    after: &Map<String, Value>,
) -> ModelDifference {
    let difference = max_difference(
        json::pairs(before, after)
            .map(|(key, value, other)| compare_field_between_versions(section, key, value, other)),
    );
    // If every field of `before` is in `after` and both have as many fields, no field was added.
    let has_same_fields = section == ObjectSection::Other && before.len() == after.len();
    if difference == ModelDifference::Other || has_same_fields {
        return difference;
    }
    let added = json::pairs(after, before).filter(|(_, _, other)| other.is_none());
    difference
        .max(max_difference(added.map(|(key, value, _)| compare_field_between_versions(section, key, value, None))))
}

/// Compares the `value` of the field `key` in one version of an object with `other_version_value`, which is `None` if
/// the other version lacks the field.
fn compare_field_between_versions(
    section: ObjectSection,
    key: &str,
    value: &Value,
    other_version_value: Option<&Value>,
) -> ModelDifference {
    if section.is_field_irrelevant_to_model(key)
        || (!value.is_object() && !value.is_array() && other_version_value == Some(value))
    {
        return ModelDifference::Same;
    }
    let child_section = section.section_of_child_field(key, value);
    other_version_value.map_or_else(
        || child_section.classify_added_or_removed_value(value),
        |other_version_value| classify_difference_between_json_values(child_section, value, other_version_value),
    )
}

fn max_difference(differences: impl Iterator<Item = ModelDifference>) -> ModelDifference {
    let mut largest = ModelDifference::Same;
    for difference in differences {
        largest = largest.max(difference);
        if largest == ModelDifference::Other {
            break;
        }
    }
    largest
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn stateful_set(container: &Value) -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "generation": 1},
            "spec": {"template": {
                "metadata": {"annotations": {"generation": "x"}}, "spec": {"containers": [container]},
            }},
        })
    }

    #[test]
    fn distinguishes_resource_and_probe_changes_from_other_changes() {
        let before =
            stateful_set(&json!({"name": "a", "readinessProbe": {"exec": {"command": ["ping"]}, "timeoutSeconds": 1}}));
        for (container, likeness) in [
            (
                json!({"name": "a", "readinessProbe": {"exec": {"command": ["ping"]}, "timeoutSeconds": 1}}),
                ModelDifference::Same,
            ),
            (
                json!({"name": "a", "readinessProbe": {"exec": {"command": ["ping"]}}}),
                ModelDifference::ResourcesOrProbes,
            ),
            (
                json!({"name": "a", "resources": {}, "readinessProbe": {"exec": {"command": ["ping"]}}}),
                ModelDifference::ResourcesOrProbes,
            ),
            (
                json!({"name": "a", "readinessProbe": {"exec": {"command": ["set"]}, "timeoutSeconds": 1}}),
                ModelDifference::Other,
            ),
            (json!({"name": "a", "readinessProbe": {"timeoutSeconds": 1}}), ModelDifference::Other),
            (json!({"name": "a"}), ModelDifference::Other),
            (
                json!({"name": "b", "readinessProbe": {"exec": {"command": ["ping"]}, "timeoutSeconds": 1}}),
                ModelDifference::Other,
            ),
        ] {
            let after = stateful_set(&container);
            assert_eq!(
                (compare_object_versions(&before, &after), compare_object_versions(&after, &before)),
                (likeness, likeness),
                "{container}"
            );
        }
    }

    #[test]
    fn treats_numbers_in_a_probe_command_as_probe_settings() {
        let probe = |words: &str| stateful_set(&json!({"livenessProbe": {"exec": {"command": ["sh", "-c", words]}}}));
        for (before, after, likeness) in [
            ("/health/ping.sh 1", "/health/ping.sh 5", ModelDifference::ResourcesOrProbes),
            ("timeout 1 redis-cli ping", "timeout 15 redis-cli ping", ModelDifference::ResourcesOrProbes),
            ("/health/ping.sh 1", "/health/ping.sh", ModelDifference::Other),
            ("/health/ping.sh 1", "/health/ping.sh x", ModelDifference::Other),
            ("/health/ping1.sh", "/health/ping2.sh", ModelDifference::Other),
        ] {
            assert_eq!(compare_object_versions(&probe(before), &probe(after)), likeness, "{before} and {after}");
        }
    }

    #[test]
    fn ignores_status_and_server_set_metadata() {
        let before = stateful_set(&json!({"name": "a"}));
        let mut after = before.clone();
        after["metadata"]["generation"] = json!(2);
        after["metadata"]["managedFields"] = json!([{"manager": "kubectl"}]);
        after["status"] = json!({"readyReplicas": 1});
        assert_eq!(compare_object_versions(&before, &after), ModelDifference::Same);
        // This version has as many metadata fields as `before`, but different ones.
        let mut other = before.clone();
        other["metadata"].as_object_mut().unwrap().remove("generation");
        other["metadata"]["labels"] = json!({"helm.toolkit.fluxcd.io/name": "a"});
        assert_eq!(compare_object_versions(&before, &other), ModelDifference::Other);
        after = before.clone();
        after["spec"]["template"]["metadata"]["annotations"]["generation"] = json!("y");
        assert_eq!(compare_object_versions(&before, &after), ModelDifference::Other);
    }

    #[test]
    fn restart_keeps_the_model_unless_a_container_reads_annotations() {
        for (field, expected) in
            [("metadata.name", ModelDifference::Same), ("metadata.annotations", ModelDifference::Other)]
        {
            let volume = json!({"downwardAPI": {"items": [{"fieldRef": {"fieldPath": field}}]}});
            let before = json!({"spec": {"template": {"metadata": {}, "spec": {"volumes": [volume]}}}});
            let mut after = before.clone();
            after["spec"]["template"]["metadata"]["annotations"] = json!({RESTARTED_AT_ANNOTATION: "now"});
            assert_eq!(compare_object_versions(&before, &after), expected);
            assert_eq!(compare_object_versions(&after, &before), expected);
        }
    }

    #[test]
    fn ignores_plimsoll_annotations_except_on_a_pod() {
        for (kind, key, likeness) in [
            ("StatefulSet", "plimsoll.dev/applied", ModelDifference::Same),
            ("StatefulSet", "argocd.argoproj.io/tracking-id", ModelDifference::Other),
            ("Pod", "plimsoll.dev/applied", ModelDifference::Other),
        ] {
            let before = json!({"kind": kind, "metadata": {}});
            let after = json!({"kind": kind, "metadata": {"annotations": {key: "a"}}});
            assert_eq!(
                (compare_object_versions(&before, &after), compare_object_versions(&after, &before)),
                (likeness, likeness),
                "{kind} {key}"
            );
        }
    }
}
