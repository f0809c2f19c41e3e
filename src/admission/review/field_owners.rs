//! Keeps a field that Plimsoll patches with the tool that deployed it.
//!
//! The API server assigns fields before it asks a webhook. To it, `kubectl replace` with an unchanged manifest changes each
//! value that Plimsoll has replaced, and so takes that field over. The next server-side apply would then conflict.

use json_patch::{PatchOperation, ReplaceOperation};
use serde_json::{Map, Value, json};

use crate::admission::envelope::AdmissionRequest;
use crate::engine::Sender;
use crate::kubernetes::{array_at, estimate_parsed_json_bytes, text_at};

const ENTRIES: &str = "/metadata/managedFields";

/// Returns the operation that gives the fields which `patch` alters back to their managers; `None` if the sender took none.
pub(super) fn give_back_patched_fields(
    request: &AdmissionRequest<'_>,
    sender: &Sender,
    patch: &[PatchOperation],
) -> Option<PatchOperation> {
    let (received, stored) = (request.object?.get(), request.old_object?.get());
    if sender.is_apply
        || sender.fields.is_null()
        || !patch.iter().any(|operation| operation.path().as_str().starts_with("/spec"))
        || estimate_parsed_json_bytes(received) + estimate_parsed_json_bytes(stored) > 2 * Sender::MAX_TREE_BYTES
    {
        return None;
    }
    let (received, stored): (Value, Value) = (serde_json::from_str(received).ok()?, serde_json::from_str(stored).ok()?);
    let mut patched = received.clone();
    json_patch::patch(&mut patched, patch).ok()?;
    let value = move_fields(&sender.manager, &stored, &received, &patched)?.into();
    Some(PatchOperation::Replace(ReplaceOperation { path: ENTRIES.parse().ok()?, value }))
}

/// Returns the new `managedFields`; `None` if they stay as received.
fn move_fields(sender: &str, stored: &Value, received: &Value, patched: &Value) -> Option<Vec<Value>> {
    let own = json!({"manager": sender, "operation": "Update"});
    let mut entries = array_at(received, ENTRIES).to_vec();
    let own_index = entries.iter().position(|entry| is_same_manager(entry, &own))?;
    let mut paths = Vec::new();
    list_altered_fields(&entries[own_index]["fieldsV1"], received, patched, &mut Vec::new(), &mut paths);
    let mut is_moved = false;
    for earlier in array_at(stored, ENTRIES).iter().filter(|entry| !is_same_manager(entry, &own) && is_deployer(entry))
    {
        for path in
            paths.iter().filter(|path| path.iter().try_fold(&earlier["fieldsV1"], |set, key| set.get(key)).is_some())
        {
            let index = entries.iter().position(|entry| is_same_manager(entry, earlier)).unwrap_or_else(|| {
                let mut emptied = earlier.clone();
                emptied["fieldsV1"] = json!({});
                entries.push(emptied);
                entries.len() - 1
            });
            let field = path.iter().rev().fold(json!({}), |inner, key| json!({key: inner}));
            json_patch::merge(&mut entries[index]["fieldsV1"], &field);
            remove_field(&mut entries[own_index]["fieldsV1"], path);
            is_moved = true;
        }
    }
    entries.retain(|entry| entry["fieldsV1"] != json!({}));
    is_moved.then_some(entries)
}

fn is_same_manager(first: &Value, second: &Value) -> bool {
    ["manager", "operation", "subresource"].iter().all(|field| first[field] == second[field])
}

fn is_deployer(entry: &Value) -> bool {
    let (manager, is_apply) = (text_at(entry, "/manager").to_owned(), entry["operation"] == "Apply");
    Sender { manager, is_apply, ..Sender::default() }.applies_manifest()
}

/// Adds to `paths` each field of the set `fields` that has different values in the two objects.
fn list_altered_fields(
    fields: &Value,
    received: &Value,
    patched: &Value,
    at: &mut Vec<String>,
    paths: &mut Vec<Vec<String>>,
) {
    for (key, inner) in fields.as_object().into_iter().flatten() {
        let Some((before, after)) = find_member(received, key).zip(find_member(patched, key)) else { continue };
        if before != after {
            at.push(key.clone());
            if inner.as_object().is_some_and(Map::is_empty) {
                paths.push(at.clone());
            }
            list_altered_fields(inner, before, after, at, paths);
            at.pop();
        }
    }
}

/// A key of a field set names a member, as `f:args` does, or an item of a list, as `k:{"name":"redis"}` does.
fn find_member<'v>(value: &'v Value, key: &str) -> Option<&'v Value> {
    if let Some(name) = key.strip_prefix("f:") {
        return value.get(name);
    }
    let wanted: Map<String, Value> = serde_json::from_str(key.strip_prefix("k:")?).ok()?;
    value.as_array()?.iter().find(|item| wanted.iter().all(|(name, value)| item.get(name) == Some(value)))
}

/// Also removes the parents that this leaves empty, since an empty one would stand for the parent itself.
fn remove_field(fields: &mut Value, path: &[String]) {
    let (Some((key, rest)), Some(members)) = (path.split_first(), fields.as_object_mut()) else { return };
    let Some(inner) = members.get_mut(key) else { return };
    remove_field(inner, rest);
    if inner.as_object().is_some_and(Map::is_empty) {
        members.shift_remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(manager: &str, operation: &str, fields: &[&str]) -> Value {
        let fields: Map<String, Value> = fields.iter().map(|name| (format!("f:{name}"), json!({}))).collect();
        json!({"manager": manager, "operation": operation, "fieldsV1": {"f:containers": {r#"k:{"name":"redis"}"#: fields}}})
    }

    fn object(args: &[&str], entries: &[Value]) -> Value {
        json!({"metadata": {"managedFields": entries}, "containers": [{"name": "redis", "image": "redis:8", "args": args}]})
    }

    #[test]
    fn only_a_patched_field_returns_and_only_to_a_deployer() {
        let received = object(&["--hz"], &[entry("replace", "Update", &["args", "image"])]);
        let patched = object(&["--hz", "--maxmemory"], &[]);
        let moved = |earlier| move_fields("replace", &object(&[], &[earlier]), &received, &patched);
        assert_eq!(
            moved(entry("flux", "Apply", &["args", "image"])),
            Some(vec![entry("replace", "Update", &["image"]), entry("flux", "Apply", &["args"])])
        );
        assert_eq!(moved(entry("kubectl-edit", "Update", &["args"])), None);
        assert_eq!(moved(entry("flux", "Apply", &["image"])), None);
    }
}
