//! Chooses which objects `check` keeps in memory. For the others, it keeps only the name and reads them again on
//! demand.

use std::collections::HashSet;

use serde_json::Value;

use super::document::{Document, hash_labels};
use super::read::Keep;
use super::render::describes_release;
use crate::kubernetes::{Kind, KindRole, ObjectRef, Snapshot, json, text_at};
use crate::policy;
use crate::workload::Reading;

/// Chooses how much of an object is kept while files are read.
pub(super) fn choose(name: &ObjectRef, object: &Value, mentions_redis: bool) -> Keep {
    let Some(kind) = Kind::of(name) else {
        return match (name.group(), name.kind.as_str()) {
            (policy::GROUP, _) | ("admissionregistration.k8s.io", "MutatingWebhookConfiguration") => Keep::Value,
            ("", "Node" | "Event" | "Secret") | ("events.k8s.io", "Event") | (_, "ExternalSecret" | "SealedSecret") => {
                Keep::Name
            }
            _ if describes_release(name) => Keep::Value,
            _ => Keep::Nothing,
        };
    };
    match kind.role {
        KindRole::Workload if kind.is_operator_resource() => Keep::Value,
        KindRole::Workload | KindRole::Controller if mentions_redis || may_be_redis(object) => Keep::Value,
        // The labels of Namespaces decide which policy applies, and a default PriorityClass decides which quotas count
        // a Pod.
        KindRole::Surroundings | KindRole::Policy => Keep::Value,
        KindRole::Configuration | KindRole::Neighbour if kind.listed => Keep::Value,
        KindRole::Neighbour if *kind == Kind::SERVICE && (mentions_redis || !is_found_by_labels(object)) => Keep::Value,
        // A workload that is not Redis is not needed again. The other kinds matter only if a workload refers to them.
        KindRole::Workload | KindRole::Controller | KindRole::Configuration | KindRole::Neighbour => Keep::Name,
        // The audit of a dump compares a crashing server with its previous revision.
        KindRole::Revision if mentions_redis => Keep::Name,
        KindRole::Revision => Keep::Nothing,
    }
}

/// Returns true if a workload may run Redis. The answer may be uncertain because the start script can be in a ConfigMap
/// that has not been read yet.
pub(super) fn may_be_redis(object: &Value) -> bool {
    !matches!(Reading::of_object(object, &Snapshot::new()), Reading::NotRedis)
}

/// Returns true if rules find a Service only through the labels of a Pod template. Returns false if they may find it by
/// its cluster IP, or by a label that the StatefulSet controller adds.
fn is_found_by_labels(service: &Value) -> bool {
    let selector = json::at(service, "/spec/selector").and_then(Value::as_object);
    matches!(text_at(service, "/spec/clusterIP"), "" | "None")
        && selector.is_some_and(|selector| !selector.is_empty() && !selector.keys().any(|key| key.contains("/pod-")))
}

/// A summary of the labels of the Pods that may run Redis, used to skip Services that can't select those Pods.
#[derive(Default)]
pub(super) struct RedisPods {
    labels: HashSet<u64>,
    /// The namespaces that have an operator's custom resource. The manifests do not show the labels of such Pods.
    operated: HashSet<String>,
}

impl RedisPods {
    pub(super) fn of<'a>(candidates: impl Iterator<Item = &'a Document>) -> Self {
        let mut pods = Self::default();
        for document in candidates {
            match Kind::of(&document.name).and_then(|kind| kind.template) {
                Some(template_pointer) => {
                    pods.labels.extend(hash_labels(&document.peek(), &format!("{template_pointer}/metadata/labels")))
                }
                None => drop(pods.operated.insert(document.name.namespace.clone())),
            }
        }
        pods
    }

    /// Returns true if a Service may affect a Redis Pod; false if its selector shares no label with any such Pod.
    pub(super) fn may_concern(&self, service: &Document) -> bool {
        // A Service named `dfly…` injects `DFLY…` environment variables into every Pod, which make Dragonfly exit.
        service.name.name.starts_with("dfly")
            || service.selector.is_empty()
            || self.operated.contains(&service.name.namespace)
            || service.selector.iter().any(|label| self.labels.contains(label))
    }
}
