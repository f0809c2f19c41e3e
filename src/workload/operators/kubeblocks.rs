//! Recognises the Redis resources of `KubeBlocks`, an operator for many databases. Each `Cluster` names its database.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, array_at, text_at};

/// Returns true if an object is a `KubeBlocks` resource that defines Redis or Valkey.
pub(super) fn is_kubeblocks_redis_resource(name: &ObjectRef, object: &Value) -> bool {
    const DEFINITIONS: [&str; 3] = ["/componentDef", "/componentDefRef", "/name"];
    let is_redis = |text: &str| text.contains("redis") || text.contains("valkey");
    let of_cluster = ["/spec/clusterDef", "/spec/clusterDefinitionRef"].map(|at| text_at(object, at));
    let mut components = array_at(object, "/spec/componentSpecs").iter();
    name.group() == "apps.kubeblocks.io"
        && (of_cluster.into_iter().any(is_redis)
            || components.any(|component| DEFINITIONS.iter().any(|at| is_redis(text_at(component, at)))))
}
