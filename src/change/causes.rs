//! Describes changed fields for the report. Only the values of images, replicas and resources are shown, because other
//! fields may contain a password.

use serde_json::Value;

use super::differences::ChangedObject;
use crate::kubernetes::{Pointer, scalar_to_string, text_at};

/// Describes one changed field of a workload or an operator's resource. `template` is the JSON pointer to its Pod
/// template.
pub(super) fn describe_changed_field(object: &ChangedObject, place: &Pointer, template: &Pointer) -> String {
    let segments: Vec<String> = place.segments().collect();
    let keys: Vec<&str> = segments.iter().map(String::as_str).collect();
    match keys.as_slice() {
        ["spec", "replicas"] => return format_old_and_new_value(object, place, "replicas", "1"),
        [.., above, "image"] if !matches!(*above, "labels" | "annotations") => {
            return format_old_and_new_value(object, place, "image", "none");
        }
        [.., "resources", kind @ ("limits" | "requests"), resource] => {
            return format_old_and_new_value(
                object,
                place,
                &format!("{resource} {}", kind.trim_end_matches('s')),
                "none",
            );
        }
        _ => {}
    }
    if !place.is_within(template) {
        return keys.iter().take(2).copied().collect::<Vec<&str>>().join(".");
    }
    match keys.get(template.segments().count()..).unwrap_or_default() {
        ["spec", list @ ("containers" | "initContainers"), index, field, ..] => {
            let container = template.key("spec").key(list).key(index).find(&object.new).unwrap_or(&Value::Null);
            format!("{field} of container {}", text_at(container, "/name"))
        }
        ["metadata", map, key] => format!("Pod {} {key}", map.trim_end_matches('s')),
        [_, field, ..] => format!("{field} of the Pod"),
        _ => "the Pod template".to_owned(),
    }
}

fn format_old_and_new_value(object: &ChangedObject, place: &Pointer, label: &str, if_unset: &str) -> String {
    let show = |side: &Value| match place.find(side) {
        Some(value @ (Value::String(_) | Value::Number(_))) => shorten_image_digest(scalar_to_string(value)),
        _ => if_unset.to_owned(),
    };
    format!("{label} {} to {}", show(&object.old), show(&object.new))
}

fn shorten_image_digest(mut image: String) -> String {
    if let Some(start) = image.find('@') {
        image.truncate(image.floor_char_boundary(start + "@sha256:12345678".len()));
    }
    image
}

pub(super) fn describe_changed_object(ChangedObject { name, old, new, .. }: &ChangedObject) -> String {
    let state = match (old, new) {
        (Value::Null, _) => "new ",
        (_, Value::Null) => "removed ",
        _ => "",
    };
    format!("{state}{} {}", name.kind, name.name)
}
