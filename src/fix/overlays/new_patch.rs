//! Writes the changes to one object as a Kustomize patch.
//!
//! A merge patch is preferred, because it is easier to read. A JSON patch is used if a merge patch would repeat a list
//! or reorder it.

use serde_json::{Value, json};

use super::difference::{FieldDifference, PathKey, to_pointer};
use crate::kubernetes::{Kind, ObjectRef};
use crate::yaml::format_as_block_yaml;

pub(super) struct NewKustomizePatch {
    /// The `target` selector of the patch's entry in the kustomization's `patches`.
    pub(super) target: Value,
    pub(super) content: Value,
    /// The patch's file name, without the extension.
    pub(super) file_stem: String,
}

impl NewKustomizePatch {
    /// Builds the patch for the object `target_ref`, named as it is when Kustomize applies the patch. The namespace in
    /// `target_ref` is empty unless another object has the same name.
    pub(super) fn new(target_ref: &ObjectRef, differences: &[FieldDifference]) -> Self {
        let mut target = json!({"kind": target_ref.kind, "name": target_ref.name});
        if !target_ref.namespace.is_empty() {
            target["namespace"] = target_ref.namespace.as_str().into();
        }
        let is_custom_resource = Kind::of(target_ref).is_none_or(Kind::is_redis_operator_custom_resource);
        let patch = if differences.iter().all(|difference| fits_in_merge_patch(difference, is_custom_resource)) {
            let metadata = json!({"name": target_ref.name});
            let mut patch =
                json!({"apiVersion": target_ref.api_version, "kind": target_ref.kind, "metadata": metadata});
            for difference in differences {
                insert_into_merge_patch(&mut patch, &difference.path, &difference.new);
            }
            patch
        } else {
            to_json_patch_operations(differences).into()
        };
        let kind =
            if matches!(target_ref.kind.as_str(), "Service" | "ConfigMap") { target_ref.kind.as_str() } else { "" };
        let words = target_ref.name.split(|c: char| !c.is_ascii_alphanumeric()).chain([kind, "patch"]);
        let stem = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-").to_ascii_lowercase();
        Self { target, content: patch, file_stem: stem }
    }

    pub(super) fn to_yaml(&self) -> String {
        format_as_block_yaml(&self.content, 2) + "\n"
    }
}

/// Returns true if a merge patch can express `difference`. Kustomize moves the list items that a merge patch names to
/// the front, and replaces the whole lists of custom resources.
fn fits_in_merge_patch(difference: &FieldDifference, is_custom_resource: bool) -> bool {
    let keeps_order = |step: &PathKey| !matches!(step, PathKey::Item { index, .. } if *index > 0 || is_custom_resource);
    let is_command =
        difference.path.last().is_some_and(|last| last.is_key_named("args") || last.is_key_named("command"));
    difference.path.iter().all(keeps_order)
        && (!difference.old.is_array() || is_command && difference.appended_list_items().is_none())
}

fn insert_into_merge_patch(patch: &mut Value, path: &[PathKey], new_value: &Value) {
    let Some((step, rest)) = path.split_first() else { return patch.clone_from(new_value) };
    if patch.is_null() {
        *patch = match step {
            PathKey::Key(_) => json!({}),
            PathKey::Item { name, .. } => json!([{"name": name}]),
        };
    }
    let child = match (step, patch) {
        (PathKey::Key(key), Value::Object(fields)) => Some(fields.entry(key).or_insert(Value::Null)),
        (PathKey::Item { .. }, Value::Array(items)) => items.first_mut(),
        _ => None,
    };
    if let Some(child) = child {
        insert_into_merge_patch(child, rest, new_value);
    }
}

fn to_json_patch_operations(differences: &[FieldDifference]) -> Vec<Value> {
    let mut operations = Vec::new();
    for difference in differences {
        // A `test` operation makes the build fail if the base reorders its containers, instead of patching the wrong
        // one.
        for (depth, step) in difference.path.iter().enumerate() {
            let (PathKey::Item { name, .. }, Some(path)) = (step, difference.path.get(..=depth)) else { continue };
            let test = json!({"op": "test", "path": to_pointer(path).key("name"), "value": name});
            if !operations.contains(&test) {
                operations.push(test);
            }
        }
        let at = difference.to_json_pointer();
        match (difference.appended_list_items(), &difference.new) {
            (Some(items), _) => {
                operations.extend(items.iter().map(|item| json!({"op": "add", "path": at.key("-"), "value": item})));
            }
            (None, Value::Null) => operations.push(json!({"op": "remove", "path": at})),
            // Kustomize adds annotations to every object during a build. Adding a whole map would replace any
            // annotations that the base gains later.
            (None, Value::Object(annotations))
                if difference.old.is_null() && at.as_str() == "/metadata/annotations" =>
            {
                for (key, value) in annotations {
                    operations.push(json!({"op": "add", "path": at.key(key), "value": value}));
                }
            }
            (None, value) => {
                let verb = if difference.old.is_null() { "add" } else { "replace" };
                operations.push(json!({"op": verb, "path": at, "value": value}));
            }
        }
    }
    operations
}
