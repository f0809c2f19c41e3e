//! The fields of the CEL variable `workload` that `inspect` does not print. They are read from the raw object, and only
//! for custom rules.

use serde_json::{Map, Value, json};

use crate::cel::{FieldType, MAX_NAME_BYTES, SchemaField, non_null_field, nullable_field};
use crate::kubernetes::{Pointer, array_at, text_at};
use crate::workload::{Container, Workload, split_repository_and_tag};

/// The maximum length of a list of Linux capabilities. Linux has 41.
const MAX_CAPABILITIES: u64 = 64;

pub(super) const SECURITY_CONTEXT: &[SchemaField] = &[
    nullable_field("runAsNonRoot", FieldType::Bool, "workload.security_context.runAsNonRoot == true"),
    nullable_field("runAsUser", FieldType::Int, "workload.security_context.runAsUser != 0"),
    nullable_field("runAsGroup", FieldType::Int, "workload.security_context.runAsGroup != 0"),
    nullable_field("fsGroup", FieldType::Int, "has(workload.security_context.fsGroup)"),
    nullable_field("privileged", FieldType::Bool, "workload.security_context.privileged != true"),
    nullable_field(
        "readOnlyRootFilesystem",
        FieldType::Bool,
        "workload.security_context.readOnlyRootFilesystem == true",
    ),
    nullable_field(
        "allowPrivilegeEscalation",
        FieldType::Bool,
        "workload.security_context.allowPrivilegeEscalation == false",
    ),
    nullable_field(
        "seccomp_profile",
        FieldType::Text(MAX_NAME_BYTES),
        "workload.security_context.seccomp_profile == 'RuntimeDefault'",
    ),
    non_null_field(
        "dropped_capabilities",
        FieldType::List(&FieldType::Text(MAX_NAME_BYTES), MAX_CAPABILITIES),
        "'ALL' in workload.security_context.dropped_capabilities",
    ),
];

pub(super) const PURPOSE: &[SchemaField] = &[
    SchemaField {
        allowed_values: &["cache", "queue", "store"],
        ..nullable_field("value", FieldType::Keyword, "workload.purpose.value != 'queue'")
    },
    SchemaField {
        allowed_values: &["annotation", "policy", "release", "settings", "labels", "client"],
        ..nullable_field("source", FieldType::Keyword, "workload.purpose.source == 'annotation'")
    },
];

pub(super) const VERSION: &[SchemaField] = &[
    nullable_field("major", FieldType::Int, "has(workload.version.major) && workload.version.major >= 7"),
    nullable_field("minor", FieldType::Int, "workload.version.major != 7 || workload.version.minor != 0"),
    nullable_field("patch", FieldType::Int, "has(workload.version.patch)"),
];

/// Adds to `model` all labels of the object and of its Pod template, and those of their annotations whose keys are in
/// `annotation_keys`.
pub(super) fn add_all_labels_and_requested_annotations(
    model: &mut Map<String, Value>,
    workload: &Workload,
    object: &Value,
    annotation_keys: &[&String],
) {
    for (prefix, pointer) in [("", Pointer::root()), ("pod_", workload.template.clone())] {
        let metadata = pointer.join("metadata").find(object).unwrap_or(&Value::Null);
        model.insert(format!("{prefix}labels"), metadata["labels"].clone());
        let annotations =
            annotation_keys.iter().filter_map(|key| Some(((*key).clone(), metadata["annotations"].get(*key)?.clone())));
        model.insert(format!("{prefix}annotations"), annotations.collect());
    }
}

/// Adds to `model` the priority class and init containers of the Pod, and the security context and version of its
/// server (or of its Sentinel, if it has no server).
pub(super) fn add_priority_class_security_context_version_and_init_containers(
    model: &mut Map<String, Value>,
    workload: &Workload,
    object: &Value,
) {
    let pod = workload.template.join("spec").find(object).unwrap_or(&Value::Null);
    let main_container = workload.servers().chain(workload.redis_containers()).next();
    let container = main_container.and_then(|main_container| main_container.at.find(object)).unwrap_or(&Value::Null);
    model.insert("priority_class".to_owned(), pod["priorityClassName"].as_str().filter(|name| !name.is_empty()).into());
    model.insert("security_context".to_owned(), merge_container_security_context_over_pod(pod, container));
    model.insert("version".to_owned(), read_major_minor_patch_from_image_tag(main_container));
    let mut init_containers = Vec::new();
    for init in array_at(pod, "/initContainers") {
        init_containers.push(json!({"name": text_at(init, "/name"), "image": text_at(init, "/image")}));
    }
    model.insert("init_containers".to_owned(), init_containers.into());
}

/// Merges the `securityContext` of a Pod and of a container. The container's settings take precedence.
fn merge_container_security_context_over_pod(pod: &Value, container: &Value) -> Value {
    let mut context = Map::new();
    for spec in [pod, container] {
        let declared = &spec["securityContext"];
        for SchemaField { name, .. } in SECURITY_CONTEXT {
            let value = match *name {
                "seccomp_profile" => &declared["seccompProfile"]["type"],
                "dropped_capabilities" => &declared["capabilities"]["drop"],
                name => &declared[name],
            };
            if !value.is_null() {
                context.insert((*name).to_owned(), value.clone());
            }
        }
    }
    context.entry("dropped_capabilities").or_insert_with(|| json!([]));
    Value::Object(context)
}

/// Reads the major, minor and patch version from the start of the image tag, such as `7.4.2-alpine` or `v7.0.15`.
fn read_major_minor_patch_from_image_tag(container: Option<&Container>) -> Value {
    let tag = container.and_then(|container| split_repository_and_tag(&container.image).1).unwrap_or_default();
    let numbers = tag.trim_start_matches('v').split(['-', '_', '+']).next().unwrap_or_default();
    let mut numbers = numbers.split('.').map_while(|number| number.parse::<u16>().ok()).fuse();
    json!({"major": numbers.next(), "minor": numbers.next(), "patch": numbers.next()})
}
