//! The short form of the examples in the rules' documentation: a few container fields stand for a whole StatefulSet.

use serde_json::{Value, json};

use crate::purpose::PURPOSE;

/// Expands an example that has only container fields into a StatefulSet. An object with a `kind` is returned unchanged.
///
/// The example's keys `pod` and `set` are merged into the specs of the Pod and of the StatefulSet. The key `purpose`
/// becomes the purpose annotation.
pub(crate) fn expand_example_to_statefulset(document: Value) -> Value {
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
