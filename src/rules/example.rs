//! The short form in which rules write their examples: a fragment of a container stands for a StatefulSet.

use serde_json::{Value, json};

use crate::purpose::PURPOSE;

/// Returns the StatefulSet that a fragment stands for, and an object with a `kind` as it is.
///
/// `pod` and `set` in a fragment are merged into the specs of the Pod and of the StatefulSet. `purpose` is its annotation.
pub(crate) fn expand_fragment(document: Value) -> Value {
    if document.get("kind").is_some() {
        return document;
    }
    let mut container = json!({"name": "redis", "image": "redis:7.4"});
    let (mut pod, mut set) = (json!({}), json!({}));
    let mut metadata = json!({"name": "cache", "namespace": "shop"});
    for (key, value) in document.as_object().into_iter().flatten() {
        match key.as_str() {
            "pod" => pod = value.clone(),
            "set" => set = value.clone(),
            "purpose" => metadata["annotations"][PURPOSE] = value.clone(),
            _ => container[key] = value.clone(),
        }
    }
    let mut object = json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": metadata,
        "spec": {
            "replicas": 1,
            "serviceName": "cache",
            "selector": {"matchLabels": {"app": "cache"}},
            "template": {"metadata": {"labels": {"app": "cache"}}, "spec": {"containers": [container]}},
        },
    });
    json_patch::merge(&mut object["spec"]["template"]["spec"], &pod);
    json_patch::merge(&mut object["spec"], &set);
    object
}
