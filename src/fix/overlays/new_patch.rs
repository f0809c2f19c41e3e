//! Writes the changes to one object as a Kustomize patch.
//!
//! A merge patch reads best. A JSON patch is used where that would repeat a list, or change its order.

use serde_json::{Value, json};

use super::difference::{Difference, PathKey, to_pointer};
use crate::kubernetes::{Kind, ObjectRef};
use crate::yaml::print_block;

pub(super) struct NewPatch {
    /// The `target` of its entry in `patches`.
    pub(super) target: Value,
    pub(super) content: Value,
    /// The start of its file's name.
    pub(super) stem: String,
}

impl NewPatch {
    /// `name` is the object's where the patch is applied. Its namespace is empty unless another object has that name.
    pub(super) fn new(name: &ObjectRef, differences: &[Difference]) -> Self {
        let mut target = json!({"kind": name.kind, "name": name.name});
        if !name.namespace.is_empty() {
            target["namespace"] = name.namespace.as_str().into();
        }
        let is_custom = Kind::of(name).is_none_or(Kind::is_operator_resource);
        let patch = if differences.iter().all(|difference| can_merge(difference, is_custom)) {
            let mut patch = json!({"apiVersion": name.api_version, "kind": name.kind, "metadata": {"name": name.name}});
            for difference in differences {
                merge(&mut patch, &difference.path, &difference.new);
            }
            patch
        } else {
            list_operations(differences).into()
        };
        let kind = if matches!(name.kind.as_str(), "Service" | "ConfigMap") { name.kind.as_str() } else { "" };
        let words = name.name.split(|c: char| !c.is_ascii_alphanumeric()).chain([kind, "patch"]);
        let stem = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-").to_ascii_lowercase();
        Self { target, content: patch, stem }
    }

    pub(super) fn print(&self) -> String {
        print_block(&self.content, 2) + "\n"
    }
}

/// Kustomize moves the items that a merge patch names to the front, and replaces the lists of custom resources.
fn can_merge(difference: &Difference, is_custom: bool) -> bool {
    let keeps_order = |step: &PathKey| !matches!(step, PathKey::Item { index, .. } if *index > 0 || is_custom);
    let is_command = difference.path.last().is_some_and(|last| last.is("args") || last.is("command"));
    difference.path.iter().all(keeps_order)
        && (!difference.old.is_array() || is_command && difference.appended().is_none())
}

fn merge(patch: &mut Value, path: &[PathKey], new: &Value) {
    let Some((step, rest)) = path.split_first() else { return patch.clone_from(new) };
    if patch.is_null() {
        *patch = match step {
            PathKey::Key(_) => json!({}),
            PathKey::Item { name, .. } => json!([{"name": name}]),
        };
    }
    let below = match (step, patch) {
        (PathKey::Key(key), Value::Object(fields)) => Some(fields.entry(key).or_insert(Value::Null)),
        (PathKey::Item { .. }, Value::Array(items)) => items.first_mut(),
        _ => None,
    };
    if let Some(below) = below {
        merge(below, rest, new);
    }
}

fn list_operations(differences: &[Difference]) -> Vec<Value> {
    let mut operations = Vec::new();
    for difference in differences {
        // If the base's order changes, the build fails instead of patching another container.
        for (depth, step) in difference.path.iter().enumerate() {
            let (PathKey::Item { name, .. }, Some(path)) = (step, difference.path.get(..=depth)) else { continue };
            let test = json!({"op": "test", "path": to_pointer(path).key("name"), "value": name});
            if !operations.contains(&test) {
                operations.push(test);
            }
        }
        let at = difference.pointer();
        match (difference.appended(), &difference.new) {
            (Some(items), _) => {
                operations.extend(items.iter().map(|item| json!({"op": "add", "path": at.key("-"), "value": item})));
            }
            (None, Value::Null) => operations.push(json!({"op": "remove", "path": at})),
            // Kustomize gives every object annotations while it builds. A whole map would replace those that the base gains later.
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
