//! Operators' resources: ours in `tests/fixtures/operators`, and the small definitions of their kinds.

use std::fs;

use serde_json::Value;

use super::command::root;
use super::control_plane::{ControlPlane, PATIENCE, wait_until};
use super::releases::documents;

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
