//! What an apply makes of a stored object.

use serde_json::Value;

/// A manifest applied over the stored object, as `kubectl apply` and a Helm upgrade do it: what the manifest names it sets,
/// what `last` named and it names no more is removed, and the rest stays. Lists whose elements have names are merged by
/// name; any other list is the manifest's.
pub(crate) fn apply_over(stored: &Value, manifest: &Value, last: &Value) -> Value {
    match (stored, manifest) {
        (Value::Object(stored), Value::Object(manifest)) => {
            let mut whole = stored.clone();
            whole.retain(|key, _| manifest.contains_key(key) || last.get(key).is_none());
            for (key, value) in manifest {
                let last = last.get(key).unwrap_or(&Value::Null);
                let value = stored.get(key).map_or_else(|| value.clone(), |before| apply_over(before, value, last));
                whole.insert(key.clone(), value);
            }
            Value::Object(whole)
        }
        (Value::Array(stored), Value::Array(manifest)) if are_named(manifest) => {
            let last: &[Value] = last.as_array().map_or(&[], Vec::as_slice);
            let mut whole = Vec::new();
            for item in manifest {
                let named = find_named(last, item).unwrap_or(&Value::Null);
                let before = find_named(stored, item);
                whole.push(before.map_or_else(|| item.clone(), |before| apply_over(before, item, named)));
            }
            let not_in_manifest = stored.iter().filter(|item| find_named(manifest, item).is_none());
            whole.extend(not_in_manifest.filter(|item| find_named(last, item).is_none()).cloned());
            Value::Array(whole)
        }
        _ => manifest.clone(),
    }
}

/// The element of a list that has the name of another one.
fn find_named<'a>(list: &'a [Value], wanted: &Value) -> Option<&'a Value> {
    list.iter().find(|item| read_name(item) == read_name(wanted))
}

fn are_named(list: &[Value]) -> bool {
    !list.is_empty() && list.iter().all(|item| read_name(item).is_some())
}

/// The key by which an element of a list is merged. A mount is known by its path, not by its name.
fn read_name(item: &Value) -> Option<&str> {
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
        assert_eq!(apply_over(&stored, &manifest, &last), expected);
        assert_eq!(apply_over(&expected, &manifest, &manifest), expected);
    }
}
