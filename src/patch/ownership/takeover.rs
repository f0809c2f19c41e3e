//! Exports a workload's owned values for its manifest, as a strategic merge patch from the object without those values
//! to the stored object. Once the manifest has the values, uninstalling Plimsoll changes nothing.

use serde_json::{Map, Value, json};

use super::resubmitted::take_out_resubmitted;

/// The lists in a Pod template that the API server merges element by element, each with its merge key (`patchMergeKey`
/// in the Kubernetes API reference). All other lists are replaced whole.
pub(super) const MERGED_LISTS: [(&str, &str); 5] = [
    ("containers", "name"),
    ("initContainers", "name"),
    ("env", "name"),
    ("volumes", "name"),
    ("volumeMounts", "mountPath"),
];

/// Returns a strategic merge patch with the owned values of `object`, plus its `apiVersion`, kind and name; `None` if
/// nothing is owned.
#[must_use]
pub(crate) fn extract_owned_lines(object: &Value) -> Option<Value> {
    let without = without_owned_values(object)?;
    let spec = build_strategic_merge_patch("spec", &without["spec"], &object["spec"])?;
    // The patch omits the namespace, because manifests usually omit it too and Kustomize matches patches by namespace.
    let metadata = json!({"name": object["metadata"]["name"]});
    Some(json!({"apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": metadata, "spec": spec}))
}

/// Returns the object as its user wrote it; `None` if it has no owned values.
pub(crate) fn without_owned_values(object: &Value) -> Option<Value> {
    Some(take_out_resubmitted(object, &Value::Null)?.object)
}

/// Returns the strategic merge patch that turns `before` into `after`, two values of `field`; `None` if they are equal.
fn build_strategic_merge_patch(field: &str, before: &Value, after: &Value) -> Option<Value> {
    if before == after {
        return None;
    }
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => Some(build_patch_for_map(before, after)),
        (Value::Null, Value::Object(after)) => Some(build_patch_for_map(&Map::new(), after)),
        (Value::Array(before), Value::Array(after)) => {
            let merged = MERGED_LISTS.iter().find(|(name, _)| *name == field);
            Some(merged.map_or_else(|| json!(after), |(_, key)| build_patch_for_keyed_list(key, before, after)))
        }
        _ => Some(after.clone()),
    }
}

fn build_patch_for_map(before: &Map<String, Value>, after: &Map<String, Value>) -> Value {
    let mut patch = Map::new();
    for (key, value) in after {
        if let Some(value) = build_strategic_merge_patch(key, before.get(key).unwrap_or(&Value::Null), value) {
            patch.insert(key.clone(), value);
        }
    }
    Value::Object(patch)
}

/// Returns the patch for a list that is merged by `merge_key`. The patch names every element, even if unchanged, because
/// Kustomize moves the named elements to the front, and a different order changes the Pod template.
fn build_patch_for_keyed_list(merge_key: &str, before: &[Value], after: &[Value]) -> Value {
    let mut patch = Vec::with_capacity(after.len());
    for element in after {
        let Some(old_element) = before.iter().find(|old_element| old_element[merge_key] == element[merge_key]) else {
            patch.push(element.clone());
            continue;
        };
        let mut element_patch = json!({merge_key: element[merge_key]});
        if let (Some(element_patch), Some(Value::Object(changed))) =
            (element_patch.as_object_mut(), build_strategic_merge_patch("", old_element, element))
        {
            element_patch.extend(changed);
        }
        patch.push(element_patch);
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
    fn patch_contains_only_owned_values() {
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
