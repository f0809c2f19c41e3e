//! Keeps the memory request of an overlay that sets only a limit.
//!
//! Kubernetes takes that limit for the request. Once the base gets a first limit with its request, the overlay has to
//! write its own out.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::Pointer;
use crate::manifests::{DocumentId, Hop, ManifestSet, Pieces};
use crate::policy::Policies;

/// A server by the file and the document of its base, and the name of its container.
pub(super) type ServerId = (PathBuf, Vec<Hop>, String);

/// A Redis container of a rendering.
pub(super) struct Server {
    pub(super) id: ServerId,
    pub(super) document: DocumentId,
    pub(super) resources: Pointer,
}

pub(super) fn list_servers(set: &ManifestSet, pieces: &Pieces, policies: &Policies) -> Vec<Server> {
    let mut servers = Vec::new();
    for workload in set.workloads_under(Some(policies)).iter().filter(|workload| workload.component().is_none()) {
        let Some((document, base)) = set.find_id(workload, workload.name()).zip(pieces.find_base(workload.name()))
        else {
            continue;
        };
        for container in workload.workload.redis_containers() {
            let id = (base.address.file.clone(), base.address.hops.clone(), container.name.clone());
            servers.push(Server { id, document, resources: container.at.key("resources") });
        }
    }
    servers
}

impl Server {
    pub(super) fn has_limit(&self, object: &Value) -> bool {
        self.resources.join("limits/memory").find(object).is_some()
    }

    /// Returns its workload with the limit as the request; `None` if it has a request, or its base gets none.
    pub(super) fn write_request(&self, set: &ManifestSet, limited: &BTreeSet<ServerId>) -> Option<Arc<Value>> {
        let mut object = Value::clone(set.document(self.document).filter(|_| limited.contains(&self.id))?.value());
        let resources = object.pointer_mut(self.resources.as_str())?;
        let limit = resources.pointer("/limits/memory").filter(|_| resources["requests"]["memory"].is_null())?.clone();
        let requests = resources.as_object_mut()?.entry("requests").or_insert_with(|| serde_json::json!({}));
        requests.as_object_mut()?.insert("memory".to_owned(), limit);
        Some(Arc::new(object))
    }
}
