//! Operators' resources: ours in `tests/fixtures/operators`, and the small definitions of their kinds.

use std::fs;

use serde_json::Value;

use super::command::root;
use super::control_plane::{ControlPlane, PATIENCE, wait_until};
use super::releases::documents;

/// The change that OpsTree makes to each new resource, as a merge patch: its finalizer, and the empty blocks of its Go types.
pub(crate) const FINALIZED: &str = "{metadata: {finalizers: [redisFinalizer]}, spec: {kubernetesConfig: {updateStrategy: {}}, storage: {volumeMount: {}}}}";

/// Lists the resources that admission has something to write to.
pub(crate) fn resources_to_fix() -> Vec<Value> {
    documents(&fs::read_to_string(root().join("tests/fixtures/operators/to-fix.yaml")).unwrap())
}

pub(crate) fn resource(name: &str) -> Value {
    resources_to_fix().into_iter().find(|resource| resource["metadata"]["name"] == name).unwrap()
}

/// Returns an object after a merge patch, which is written as YAML.
pub(crate) fn edited(object: &Value, change: &str) -> Value {
    let mut object = object.clone();
    json_patch::merge(&mut object, &serde_saphyr::from_str(change).unwrap());
    object
}

/// Installs the definitions, and waits until the API server serves them.
pub(crate) fn install_definitions(cluster: &ControlPlane) {
    let file = root().join("tests/fixtures/operators/definitions.yaml");
    cluster.kubectl(&["apply", "--server-side", "-f", file.to_str().unwrap()], "").done();
    let kinds = "redis,redisreplications,redissentinels,redisclusters,redisfailovers,valkeyclusters";
    wait_until("the operators' kinds to be served", PATIENCE, || {
        let ran = cluster.kubectl(&["get", kinds, "-n", "default"], "");
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
}

/// Returns the annotations that OpsTree copies from a resource into its Pod templates.
pub(crate) fn copied_annotations(resource: &Value) -> Value {
    let ignored = resource["spec"]["kubernetesConfig"]["ignoreAnnotations"].as_array().cloned().unwrap_or_default();
    let mut annotations = resource["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    annotations.retain(|name, _| !name.starts_with("kubectl.") && !ignored.iter().any(|listed| listed == name));
    Value::Object(annotations)
}
