//! Recognises objects that a backup or sync tool creates as copies of objects that were already admitted. Denying such
//! a copy breaks a restore, or keeps a Pod from being recreated after a node drain.
//!
//! A label is enough for Pods and ReplicaSets, although any user can write it: see docs/security.md. For StatefulSets,
//! Deployments and DaemonSets, the request must also come from Velero's service account.

use serde_json::Value;

use super::kind::RequestKind;
use crate::engine::verdict::{Operation, Request};
use crate::kubernetes::{json, string_in_map, text_at};

/// The labels and annotations that Velero and Portworx's Stork put on restored objects.
const RESTORE_KEYS: [&str; 3] =
    ["velero.io/restore-name", "velero.io/backup-name", "stork.libopenstorage.org/migrated"];

/// The labels and annotations on Pods that vcluster, K3k, Liqo and Cluster API's nested provider copy from another
/// cluster.
const SYNC_KEYS: [&str; 4] =
    ["vcluster.loft.sh/managed-by", "k3k.io/clusterName", "offloading.liqo.io/origin", "tenancy.x-k8s.io/uid"];

/// The labels that controllers put on their Pods and ReplicaSets.
const CONTROLLER_KEYS: [&str; 3] = ["controller-revision-hash", "pod-template-hash", "rollouts-pod-template-hash"];

/// The namespaces in which Velero and Red Hat's OADP are installed by default.
const VELERO_NAMESPACES: [&str; 2] = ["velero", "openshift-adp"];

/// The source from which a tool copied an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CopyOrigin {
    /// The object comes from a backup, which contains the object as it ran.
    Restored,
    /// The object comes from another cluster, whose original lacks Plimsoll's patch.
    Synced,
}

impl CopyOrigin {
    /// Returns the origin if a backup or sync tool creates a workload with this request; otherwise `None`.
    pub(crate) fn from_request(request: &Request) -> Option<Self> {
        if request.operation != Operation::Create || RequestKind::from_request(request) != RequestKind::Workload {
            return None;
        }
        if is_restored_by_velero(request) { Some(Self::Restored) } else { Self::from_object(&request.object) }
    }

    /// Returns the origin of a copied Pod or ReplicaSet from the object alone, regardless of the requesting user.
    pub(crate) fn from_object(object: &Value) -> Option<Self> {
        match text_at(object, "/kind") {
            "Pod" | "ReplicaSet" | "ReplicationController" if has_backup_restore_metadata(object) => {
                Some(Self::Restored)
            }
            "ReplicaSet" if is_replica_set_revision_scaled_to_zero(object) => Some(Self::Restored),
            "Pod" if has_any_label_or_annotation(object, &SYNC_KEYS) => Some(Self::Synced),
            _ => None,
        }
    }

    /// Returns the origin as a clause for messages.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Self::Restored => "it is restored from a backup",
            Self::Synced => "it is synced from another cluster",
        }
    }
}

/// Returns true if Velero creates the object from a backup.
pub(crate) fn is_restored_by_velero(request: &Request) -> bool {
    request.operation == Operation::Create
        && is_velero_service_account(&request.user)
        && has_any_label_or_annotation(&request.object, &RESTORE_KEYS)
}

/// Returns true if `object` is a Pod from a backup. Such a Pod is never patched, because it already has the values that
/// it ran with.
pub(crate) fn is_pod_restored_from_backup(object: &Value) -> bool {
    text_at(object, "/kind") == "Pod" && has_backup_restore_metadata(object)
}

/// Returns true if `object` has a label or annotation of a known backup tool. Other tools are recognised by a key such
/// as `example.com/restore-id` on an object that a controller created.
pub(crate) fn has_backup_restore_metadata(object: &Value) -> bool {
    let mut names = label_and_annotation_keys(object).filter_map(|key| Some(key.split_once('/')?.1));
    has_any_label_or_annotation(object, &RESTORE_KEYS)
        || (has_any_label_or_annotation(object, &CONTROLLER_KEYS) && names.any(|name| name.contains("restore")))
}

/// Returns true if a ReplicaSet is an old revision of a Deployment or Argo Rollout, scaled to zero replicas.
fn is_replica_set_revision_scaled_to_zero(object: &Value) -> bool {
    let revisions = ["deployment.kubernetes.io/revision", "rollout.argoproj.io/revision"];
    json::at(object, "/spec/replicas").and_then(Value::as_u64) == Some(0)
        && revisions.iter().any(|key| string_in_map(object, "/metadata/annotations", key).is_some())
}

fn is_velero_service_account(user: &str) -> bool {
    let account = user.strip_prefix("system:serviceaccount:").and_then(|account| account.split_once(':'));
    account.is_some_and(|(namespace, name)| VELERO_NAMESPACES.contains(&namespace) && name.starts_with("velero"))
}

fn has_any_label_or_annotation(object: &Value, wanted_keys: &[&str]) -> bool {
    label_and_annotation_keys(object).any(|key| wanted_keys.contains(&key))
}

/// Lists the keys of an object's labels and annotations.
fn label_and_annotation_keys(object: &Value) -> impl Iterator<Item = &str> {
    let maps = ["/metadata/labels", "/metadata/annotations"].map(|at| json::at(object, at).and_then(Value::as_object));
    maps.into_iter().flatten().flat_map(|map| map.keys()).map(String::as_str)
}
