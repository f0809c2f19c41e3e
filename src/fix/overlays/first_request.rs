//! Preserves the effective memory request of a Kustomize overlay that sets only a limit.
//!
//! Kubernetes uses that limit as the request. Once a fix adds a limit and a request to the base, the overlay would
//! inherit the base's request, so it must set its own explicitly.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::Pointer;
use crate::manifests::{DocumentId, DocumentKeyPath, ManifestSet, OverlayFragments};
use crate::policy::Policies;

/// Identifies a server across overlays by the file and the document of its base, and by its container name.
pub(super) type ServerId = (PathBuf, Vec<DocumentKeyPath>, String);

/// A Redis container in the rendered output of a Kustomize overlay.
pub(super) struct OverlayServer {
    pub(super) id: ServerId,
    pub(super) document: DocumentId,
    pub(super) resources: Pointer,
}

pub(super) fn list_redis_containers(
    set: &ManifestSet,
    pieces: &OverlayFragments,
    policies: &Policies,
) -> Vec<OverlayServer> {
    let mut servers = Vec::new();
    for workload in
        set.redis_workloads_with_image_aliases(Some(policies)).iter().filter(|workload| workload.component().is_none())
    {
        let Some((document, base)) = set
            .find_document_id_for_workload(workload, workload.name())
            .zip(pieces.find_base_resource(workload.name()))
        else {
            continue;
        };
        for container in workload.workload.redis_containers() {
            let id = (base.address.file.clone(), base.address.nested_paths.clone(), container.name.clone());
            servers.push(OverlayServer { id, document, resources: container.at.key("resources") });
        }
    }
    servers
}

impl OverlayServer {
    pub(super) fn has_memory_limit(&self, object: &Value) -> bool {
        self.resources.join("limits/memory").find(object).is_some()
    }

    /// Returns true if the server's Pods in `set` differ from those of `original`.
    pub(super) fn has_other_pod_spec(&self, set: &ManifestSet, original: &Value) -> bool {
        let Some(document) = set.document(self.document) else { return false };
        let Some(spec) = self.resources.parent().and_then(|container| container.parent()?.parent()) else {
            return false;
        };
        spec.find(original) != spec.find(document.load_object())
    }

    /// Returns the server's workload with its memory request set to its limit; `None` if it already has a request, or
    /// if the server is not in `newly_limited`.
    pub(super) fn copy_limit_to_missing_request(
        &self,
        set: &ManifestSet,
        newly_limited: &BTreeSet<ServerId>,
    ) -> Option<Arc<Value>> {
        if !newly_limited.contains(&self.id) {
            return None;
        }
        let mut object = Value::clone(set.document(self.document)?.load_object());
        let resources = object.pointer_mut(self.resources.as_str())?;
        let limit = resources.pointer("/limits/memory").filter(|_| resources["requests"]["memory"].is_null())?.clone();
        let requests = resources.as_object_mut()?.entry("requests").or_insert_with(|| serde_json::json!({}));
        requests.as_object_mut()?.insert("memory".to_owned(), limit);
        Some(Arc::new(object))
    }
}
