//! A workload's owned values as lines for its manifest: a strategic merge patch from the object without them to the
//! stored object. Once the manifest has them, removing Plimsoll changes nothing.

use serde_json::{Map, Value, json};

use super::resubmitted::take_out_resubmitted;

/// The fields of a Pod template whose lists the API server merges element by element, and by which key (`patchMergeKey` in
/// the reference of the API). All other lists are replaced whole.
const MERGED_LISTS: [(&str, &str); 5] = [
    ("containers", "name"),
    ("initContainers", "name"),
    ("env", "name"),
    ("volumes", "name"),
    ("volumeMounts", "mountPath"),
];

/// The part of a workload with the owned values of its Pods, plus version, kind and name; `None` if nothing is owned.
#[must_use]
pub fn extract_owned_lines(object: &Value) -> Option<Value> {
    let without = take_out_resubmitted(object, &Value::Null)?.object;
    let spec = merge_patch("spec", &without["spec"], &object["spec"])?;
    // Manifests leave their namespace to whoever applies them, and Kustomize compares it.
    let metadata = json!({"name": object["metadata"]["name"]});
    Some(json!({"apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": metadata, "spec": spec}))
}

/// What has to be merged into `before`, the value of a field, to make it `after`; nothing where they are equal.
fn merge_patch(field: &str, before: &Value, after: &Value) -> Option<Value> {
    if before == after {
        return None;
    }
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => Some(merge_maps(before, after)),
        (Value::Null, Value::Object(after)) => Some(merge_maps(&Map::new(), after)),
        (Value::Array(before), Value::Array(after)) => {
            let merged = MERGED_LISTS.iter().find(|(name, _)| *name == field);
            Some(merged.map_or_else(|| json!(after), |(_, key)| merge_lists(key, before, after)))
        }
        _ => Some(after.clone()),
    }
}

fn merge_maps(before: &Map<String, Value>, after: &Map<String, Value>) -> Value {
    let mut patch = Map::new();
    for (key, value) in after {
        if let Some(value) = merge_patch(key, before.get(key).unwrap_or(&Value::Null), value) {
            patch.insert(key.clone(), value);
        }
    }
    Value::Object(patch)
}

/// All elements by their keys, in their order, with what differs. Kustomize puts those that a patch names before the others,
/// and another order is another Pod template.
fn merge_lists(key: &str, before: &[Value], after: &[Value]) -> Value {
    let mut patch = Vec::with_capacity(after.len());
    for element in after {
        let Some(was) = before.iter().find(|was| was[key] == element[key]) else {
            patch.push(element.clone());
            continue;
        };
        let mut lines = json!({key: element[key]});
        if let (Some(lines), Some(Value::Object(changed))) = (lines.as_object_mut(), merge_patch("", was, element)) {
            lines.extend(changed);
        }
        patch.push(lines);
    }
    Value::Array(patch)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(mark: &Value, container: &Value) -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": "cart", "namespace": "shop", "annotations": {"plimsoll.dev/applied": mark.to_string()}},
            "spec": {"replicas": 3, "template": {"spec": {"containers": [{"name": "side", "image": "x"}, container]}}},
        })
    }

    #[test]
    fn only_what_is_owned_is_named() {
        let mark = json!({"v": 1, "redis/resources.requests.memory": {"set": "1Gi", "was": "256Mi"},
            "redis/maxmemory": {"via": "args", "set": "768mb"}});
        let container = json!({"name": "redis", "image": "redis:7", "args": ["--save", "", "--maxmemory", "768mb"],
            "resources": {"requests": {"cpu": "1", "memory": "1Gi"}, "limits": {"memory": "1Gi"}}});
        let lines = extract_owned_lines(&stored(&mark, &container)).unwrap();
        let expected = json!({"template": {"spec": {"containers": [{"name": "side"}, {
            "name": "redis",
            "args": ["--save", "", "--maxmemory", "768mb"],
            "resources": {"requests": {"memory": "1Gi"}},
        }]}}});
        assert_eq!(lines["spec"], expected);
        assert_eq!(lines["metadata"], json!({"name": "cart"}));
        assert_eq!(extract_owned_lines(&stored(&json!({"v": 1}), &container)), None);
    }

    #[test]
    fn elements_keep_their_order() {
        let mark = json!({"v": 1, "redis/maxmemory": {"via": "env:REDIS_ARGS", "set": "768mb"}});
        let container = json!({"name": "redis", "image": "redis/redis-stack-server", "env": [
            {"name": "A", "value": "1"}, {"name": "REDIS_ARGS", "value": "--maxmemory 768mb"},
        ]});
        let lines = extract_owned_lines(&stored(&mark, &container)).unwrap();
        assert_eq!(
            lines["spec"]["template"]["spec"]["containers"][1]["env"],
            json!([{"name": "A"}, {"name": "REDIS_ARGS", "value": "--maxmemory 768mb"}])
        );
    }
}
