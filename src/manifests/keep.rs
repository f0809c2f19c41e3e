//! Chooses which objects `check` keeps in memory. For the others, it keeps only the name and reads them again on
//! demand.

use std::collections::HashSet;

use serde_json::Value;

use super::document::ManifestDocument;
use super::read_result::ObjectRetention;
use super::render::is_gitops_release_source_or_deployer_kind;
use crate::kubernetes::{Kind, KindRole, ObjectRef, Snapshot, hash_each_label, json, text_at};
use crate::policy;
use crate::workload::Reading;

/// Chooses how much of an object stays in memory after its file is read: all of it, only its name, or no part.
pub(super) fn choose_how_much_of_object_to_keep(
    name: &ObjectRef,
    object: &Value,
    mentions_redis: bool,
) -> ObjectRetention {
    let Some(kind) = Kind::of(name) else {
        return match (name.group(), name.kind.as_str()) {
            (policy::GROUP, _) | ("admissionregistration.k8s.io", "MutatingWebhookConfiguration") => {
                ObjectRetention::WholeObject
            }
            ("", "Node" | "Event" | "Secret") | ("events.k8s.io", "Event") | (_, "ExternalSecret" | "SealedSecret") => {
                ObjectRetention::NameOnly
            }
            _ if is_gitops_release_source_or_deployer_kind(name) => ObjectRetention::WholeObject,
            _ => ObjectRetention::Nothing,
        };
    };
    match kind.role {
        KindRole::Workload if kind.is_redis_operator_custom_resource() => ObjectRetention::WholeObject,
        KindRole::Workload | KindRole::Controller if mentions_redis || may_be_redis(object) => {
            ObjectRetention::WholeObject
        }
        // The labels of Namespaces decide which policy applies, and a default PriorityClass decides which quotas count
        // a Pod.
        KindRole::Surroundings | KindRole::Policy => ObjectRetention::WholeObject,
        KindRole::Configuration | KindRole::Neighbour if kind.listed => ObjectRetention::WholeObject,
        KindRole::Neighbour
            if *kind == Kind::SERVICE && (mentions_redis || !selects_by_template_labels_without_cluster_ip(object)) =>
        {
            ObjectRetention::WholeObject
        }
        // Only the name is kept: a workload without Redis is not needed again, and a ConfigMap or Service matters only
        // if a workload refers to it.
        KindRole::Workload | KindRole::Controller | KindRole::Configuration | KindRole::Neighbour => {
            ObjectRetention::NameOnly
        }
        // A revision's name is kept because an audit of a cluster dump compares a crashing server with its previous
        // revision.
        KindRole::Revision if mentions_redis => ObjectRetention::NameOnly,
        KindRole::Revision => ObjectRetention::Nothing,
    }
}

/// Returns true if a workload may run Redis. The answer may be uncertain because the start script can be in a ConfigMap
/// that has not been read yet.
pub(super) fn may_be_redis(object: &Value) -> bool {
    !matches!(Reading::of_object(object, &Snapshot::new()), Reading::NotRedis)
}

/// Returns true if rules find a Service only through the labels of a Pod template. Returns false if they may find it by
/// its cluster IP, or by a label that the StatefulSet controller adds.
fn selects_by_template_labels_without_cluster_ip(service: &Value) -> bool {
    let selector = json::at(service, "/spec/selector").and_then(Value::as_object);
    matches!(text_at(service, "/spec/clusterIP"), "" | "None")
        && selector.is_some_and(|selector| !selector.is_empty() && !selector.keys().any(|key| key.contains("/pod-")))
}

/// A summary of the labels of the Pods that may run Redis, used to skip Services that can't select those Pods.
#[derive(Default)]
pub(super) struct RedisPodLabels {
    labels: HashSet<u64>,
    /// The namespaces that have an operator's custom resource. The manifests do not show the labels of such Pods.
    operator_namespaces: HashSet<String>,
}

impl RedisPodLabels {
    pub(super) fn from_workloads<'a>(candidates: impl Iterator<Item = &'a ManifestDocument>) -> Self {
        let mut pods = Self::default();
        for document in candidates {
            match Kind::of(&document.name).and_then(|kind| kind.template) {
                Some(template_pointer) => pods.labels.extend(hash_each_label(
                    &document.load_object_without_caching(),
                    &format!("{template_pointer}/metadata/labels"),
                )),
                None => drop(pods.operator_namespaces.insert(document.name.namespace.clone())),
            }
        }
        pods
    }

    /// Returns true if a Service may affect a Redis Pod; false if its selector shares no label with any such Pod.
    pub(super) fn may_service_select_or_affect_redis_pods(&self, service: &ManifestDocument) -> bool {
        // A Service named `dfly…` injects `DFLY…` environment variables into every Pod, which make Dragonfly exit.
        service.name.name.starts_with("dfly")
            || service.selector_hashes.is_empty()
            || self.operator_namespaces.contains(&service.name.namespace)
            || service.selector_hashes.iter().any(|label| self.labels.contains(label))
    }
}
