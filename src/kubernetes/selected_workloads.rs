//! Finds the workloads that a Service selects, without comparing each Service with each workload.

use std::collections::HashMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::clients::{ClientIndex, NamedClient, format_namespace_slash_service_key};
use super::object::ObjectRef;
use super::pod_facts::PodFacts;
use super::selector::hash_each_label;

/// The most workloads that are listed for one Service, so that a wide selector costs no more than a narrow one.
const MAX_WORKLOADS_PER_SERVICE: usize = 16;

/// An entry of a list of `Kind::SELECTED_WORKLOADS`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LabelledWorkload {
    pub(crate) name: ObjectRef,
    pub(crate) is_proxy: bool,
    pods: PodFacts,
}

impl LabelledWorkload {
    pub(crate) fn from_list_entry(entry: &Value) -> Option<Self> {
        Self::deserialize(entry).ok()
    }

    pub(crate) fn is_selected_by(&self, service: &Value) -> bool {
        self.has_labels(&hash_each_label(service, "/spec/selector"))
    }

    pub(crate) fn declares_port(&self, number: u16) -> bool {
        self.pods.ports.iter().any(|(_, declared)| *declared == u64::from(number))
    }

    pub(crate) fn declares_port_named(&self, name: &str) -> bool {
        self.pods.ports.iter().any(|(declared, _)| declared == name)
    }

    fn has_labels(&self, hashes: &[u64]) -> bool {
        hashes.iter().all(|hash| self.pods.label_hashes.contains(hash))
    }
}

/// The running workloads that don't declare Redis's port, by the labels of their Pods.
#[derive(Default)]
pub(crate) struct WorkloadsByLabel {
    workloads: Vec<LabelledWorkload>,
    /// Positions in `workloads`, by namespace and then by the hash of a label.
    positions: HashMap<String, HashMap<u64, Vec<usize>>>,
}

impl WorkloadsByLabel {
    /// Moves the facts about the Pods out of `named`, since no reader of clients needs them.
    pub(crate) fn take_pods_of(&mut self, named: &mut NamedClient) {
        let Some(pods) = named.client.pods.take() else { return };
        let by_label = self.positions.entry(named.name.namespace.clone()).or_default();
        for hash in &pods.label_hashes {
            by_label.entry(*hash).or_default().push(self.workloads.len());
        }
        let is_proxy = named.client.proxy.is_some();
        self.workloads.push(LabelledWorkload { name: named.name.clone(), is_proxy, pods });
    }

    pub(crate) fn has_namespace(&self, namespace: &str) -> bool {
        self.positions.contains_key(namespace)
    }

    /// Maps the `namespace/name` of each Service to the workloads that it selects.
    pub(crate) fn index_by_service(&self, services: impl Iterator<Item = Arc<Value>>) -> ClientIndex {
        let mut index = ClientIndex::new();
        for service in services {
            let name = ObjectRef::of(&service);
            let Some(by_label) = self.positions.get(&name.namespace) else { continue };
            let selector = hash_each_label(&service, "/spec/selector");
            let with_each_label = selector.iter().map(|hash| by_label.get(hash).map_or(&[] as &[usize], Vec::as_slice));
            let with_rarest_label = with_each_label.min_by_key(|positions| positions.len()).unwrap_or_default();
            let candidates = with_rarest_label.iter().filter_map(|position| self.workloads.get(*position));
            for workload in candidates.filter(|workload| workload.has_labels(&selector)).take(MAX_WORKLOADS_PER_SERVICE)
            {
                let key = format_namespace_slash_service_key(&name.namespace, &name.name);
                index.entry(key).or_default().push(Arc::new(json!(workload)));
            }
        }
        index
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_only_what_has_every_label_and_only_a_few() {
        let mut by_label = WorkloadsByLabel::default();
        for number in 0..100 {
            let template = json!({"metadata": {"labels": {"team": "a", "app": number.to_string()}}, "spec": {}});
            let metadata = json!({"name": format!("web-{number}"), "namespace": "shop"});
            let spec = json!({"template": template});
            let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec});
            by_label.take_pods_of(&mut NamedClient::from_workload_or_stub_object(&object));
        }
        for (namespace, selector, count) in [
            ("shop", json!({"team": "a", "app": "7"}), 1),
            ("shop", json!({"team": "b", "app": "7"}), 0),
            ("shop", json!({"team": "a"}), MAX_WORKLOADS_PER_SERVICE),
            ("shop", json!({}), 0),
            ("wiki", json!({"team": "a"}), 0),
        ] {
            let service = json!({"metadata": {"name": "a", "namespace": namespace}, "spec": {"selector": selector}});
            let index = by_label.index_by_service([Arc::new(service)].into_iter());
            assert_eq!(index.values().flatten().count(), count, "{namespace} {selector}");
        }
    }
}
