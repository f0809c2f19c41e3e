//! A change of a resource that restarts all its Pods and means nothing else, for predictions of the next rollout.

use serde_json::{Value, json};

use crate::kubernetes::{Kind, ObjectRef, json};

/// Returns the resource with such a change; `None` for any other object.
pub(crate) fn restart_resource(resource: &Value) -> Option<Value> {
    let kind = Kind::of(&ObjectRef::of(resource)).filter(|kind| kind.is_operator_resource())?;
    let stamp = json!({"plimsoll.example/restarted": "true"});
    let change = match kind.group() {
        "databases.spotahome.com" => {
            json!({"spec": {"redis": {"podAnnotations": stamp}, "sentinel": {"podAnnotations": stamp}}})
        }
        "valkey.io" => json!({"spec": {"scheduling": {"nodeSelector": stamp}}}),
        _ if json::at(resource, "/spec/sentinel").is_some_and(Value::is_object) => {
            json!({"metadata": {"annotations": stamp}, "spec": {"sentinel": {"nodeSelector": stamp}}})
        }
        _ => json!({"metadata": {"annotations": stamp}}),
    };
    let mut resource = resource.clone();
    json_patch::merge(&mut resource, &change);
    Some(resource)
}
