//! Merges a manifest into a stored object, as `kubectl apply` does.

use serde_json::Value;

/// Merges `manifest` into `stored`, as `kubectl apply` and a Helm upgrade do. Fields in `manifest` are set, fields that
/// only `last_applied` has are removed, and all other fields are kept. Lists whose items have names are merged by name;
/// any other list is replaced.
pub(crate) fn merge_manifest_into_stored(stored: &Value, manifest: &Value, last_applied: &Value) -> Value {
    match (stored, manifest) {
        (Value::Object(stored), Value::Object(manifest)) => {
            let mut merged = stored.clone();
            merged.retain(|key, _| manifest.contains_key(key) || last_applied.get(key).is_none());
            for (key, value) in manifest {
                let last_applied = last_applied.get(key).unwrap_or(&Value::Null);
                let value = stored
                    .get(key)
                    .map_or_else(|| value.clone(), |before| merge_manifest_into_stored(before, value, last_applied));
                merged.insert(key.clone(), value);
            }
            Value::Object(merged)
        }
        (Value::Array(stored), Value::Array(manifest)) if is_non_empty_and_all_items_have_merge_key(manifest) => {
            let last_applied: &[Value] = last_applied.as_array().map_or(&[], Vec::as_slice);
            let mut merged = Vec::new();
            for item in manifest {
                let named = find_item_with_same_merge_key(last_applied, item).unwrap_or(&Value::Null);
                let before = find_item_with_same_merge_key(stored, item);
                merged.push(
                    before.map_or_else(|| item.clone(), |before| merge_manifest_into_stored(before, item, named)),
                );
            }
            let not_in_manifest = stored.iter().filter(|item| find_item_with_same_merge_key(manifest, item).is_none());
            merged.extend(
                not_in_manifest.filter(|item| find_item_with_same_merge_key(last_applied, item).is_none()).cloned(),
            );
            Value::Array(merged)
        }
        _ => manifest.clone(),
    }
}

/// Returns the item of `list` that has the same merge key as `wanted`.
fn find_item_with_same_merge_key<'a>(list: &'a [Value], wanted: &Value) -> Option<&'a Value> {
    list.iter().find(|item| read_mount_path_or_name(item) == read_mount_path_or_name(wanted))
}

fn is_non_empty_and_all_items_have_merge_key(list: &[Value]) -> bool {
    !list.is_empty() && list.iter().all(|item| read_mount_path_or_name(item).is_some())
}

/// Returns the key by which a list item is merged: `mountPath` for a volume mount, and otherwise `name`.
fn read_mount_path_or_name(item: &Value) -> Option<&str> {
    item.get("mountPath").or_else(|| item.get("name")).and_then(Value::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_apply_sets_what_it_names_and_removes_what_it_named() {
        let stored = json!({
            "annotations": {"ours": "1", "theirs": "2"},
            "containers": [
                {"name": "redis", "args": ["a", "b"], "memory": "1Gi", "image": "redis"}, {"name": "extra"}, {"name": "old"},
            ],
        });
        let last = json!({
            "annotations": {"theirs": "2"},
            "containers": [{"name": "redis", "args": ["a"], "image": "redis"}, {"name": "old"}],
        });
        let manifest = json!({"containers": [{"name": "redis", "args": ["a"]}], "replicas": 3, "annotations": {}});
        let expected = json!({
            "annotations": {"ours": "1"},
            "containers": [{"name": "redis", "args": ["a"], "memory": "1Gi"}, {"name": "extra"}],
            "replicas": 3,
        });
        assert_eq!(merge_manifest_into_stored(&stored, &manifest, &last), expected);
        assert_eq!(merge_manifest_into_stored(&expected, &manifest, &manifest), expected);
    }
}
