//! Splits a large cluster into groups of namespaces, so that an audit keeps the parsed objects of only one group in
//! memory at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::document::{DocumentSource, ManifestDocument};
use super::set::{DocumentId, ManifestSet};
use super::workload::ManifestWorkload;
use crate::kubernetes::Kind;
use crate::policy::Policies;

/// The number of workloads at which an audit closes a batch of namespaces. A namespace is never split, so a batch may
/// be larger.
const WORKLOADS_PER_BATCH: usize = 256;

/// The documents in a group of namespaces that may be Redis workloads.
#[derive(Default)]
pub(crate) struct WorkloadBatch(Vec<DocumentId>);

impl ManifestSet {
    pub(crate) fn collect_redis_candidates_into_one_batch(&self) -> WorkloadBatch {
        WorkloadBatch(self.redis_candidate_documents().filter_map(|document| self.id_of(document)).collect())
    }

    /// Splits the possible workloads into at least one batch. If Sentinels in one namespace monitor a server in
    /// another, both namespaces are in the same batch.
    pub(crate) fn split_redis_candidates_into_namespace_batches(&mut self, policies: &Policies) -> Vec<WorkloadBatch> {
        let all = self.collect_redis_candidates_into_one_batch();
        if all.0.len() <= WORKLOADS_PER_BATCH {
            return vec![all];
        }
        let mut namespaces: BTreeMap<String, WorkloadBatch> = BTreeMap::new();
        for document in self.redis_candidate_documents() {
            namespaces.entry(document.name.namespace.clone()).or_default().0.extend(self.id_of(document));
        }
        let mut current = WorkloadBatch::default();
        for namespace in self.find_namespaces_that_sentinels_may_link(&namespaces, policies) {
            current.0.extend(namespaces.remove(&namespace).unwrap_or_default().0);
        }
        let mut batches = Vec::new();
        for namespace in namespaces.into_values() {
            if current.0.len() >= WORKLOADS_PER_BATCH {
                batches.push(std::mem::take(&mut current));
            }
            current.0.extend(namespace.0);
        }
        batches.push(current);
        for batch in &mut batches {
            batch.0.sort_unstable();
        }
        batches
    }

    /// Parses the documents of a batch of namespaces, and returns the Redis workloads among them.
    pub(crate) fn parse_redis_workloads_of_batch(
        &self,
        batch: &WorkloadBatch,
        policies: &Policies,
    ) -> Vec<ManifestWorkload<'_>> {
        let documents: Vec<&ManifestDocument> = batch.0.iter().filter_map(|id| self.document(*id)).collect();
        self.read_workloads(&documents, Some(policies))
    }

    /// Finds the namespaces whose Sentinels monitor an IP address or a host in another namespace, and those other
    /// namespaces.
    fn find_namespaces_that_sentinels_may_link(
        &mut self,
        namespaces: &BTreeMap<String, WorkloadBatch>,
        policies: &Policies,
    ) -> BTreeSet<String> {
        let mut with_sentinels = BTreeSet::new();
        for document in self.redis_candidate_documents().chain(self.documents_of_kind("ConfigMap")) {
            if may_configure_sentinel(document) {
                with_sentinels.insert(document.name.namespace.clone());
            }
        }
        let mut linked = BTreeSet::new();
        for (sentinel_namespace, batch) in
            namespaces.iter().filter(|(namespace, _)| with_sentinels.contains(*namespace))
        {
            for workload in self.parse_redis_workloads_of_batch(batch, policies) {
                for host in workload.workload.peer().known_non_loopback_master_hosts() {
                    if host.parse::<IpAddr>().is_ok() {
                        linked.insert(sentinel_namespace.clone());
                    }
                    for other in host
                        .split('.')
                        .skip(1)
                        .filter(|label| label != sentinel_namespace && namespaces.contains_key(*label))
                    {
                        linked.extend([sentinel_namespace.clone(), other.to_owned()]);
                    }
                }
            }
            self.free_json_that_can_be_parsed_again();
        }
        linked
    }
}

fn may_configure_sentinel(document: &ManifestDocument) -> bool {
    let DocumentSource::ClusterJson(text) = &*document.source else { return true };
    Kind::of(&document.name).is_some_and(Kind::is_redis_operator_custom_resource)
        || text.to_ascii_lowercase().contains("sentinel")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use super::*;
    use crate::manifests::UnseenClusterObjects;

    fn stateful_set(namespace: &str, name: &str, command: &Value) -> ManifestDocument {
        let pod = json!({"containers": [{"name": "main", "image": "redis:7.4", "command": command}]});
        ManifestDocument::from_cluster_object_stored_as_json(Arc::new(json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"namespace": namespace, "name": name},
            "spec": {"replicas": 3, "serviceName": name, "template": {"spec": pod}},
        })))
    }

    #[test]
    fn sentinels_share_a_batch_with_their_master_in_another_namespace() {
        let server = json!(["redis-server"]);
        let script =
            "echo 'sentinel monitor main cart-0.cart.a.svc 6379 2' > /tmp/s.conf; exec redis-sentinel /tmp/s.conf";
        let mut documents = vec![stateful_set("a", "cart", &server)];
        for number in 0..WORKLOADS_PER_BATCH {
            documents.push(stateful_set("b", &format!("cache-{number}"), &server));
        }
        documents.push(stateful_set("c", "cache", &server));
        documents.push(stateful_set("d", "watchers", &json!(["sh", "-c", script])));
        let mut set = ManifestSet::from_cluster_documents(documents, 0, UnseenClusterObjects::default());
        let policies = Policies::profile("baseline").unwrap();

        let batches = set.split_redis_candidates_into_namespace_batches(&policies);
        let sizes: Vec<usize> = batches.iter().map(|batch| batch.0.len()).collect();
        assert_eq!(sizes, [WORKLOADS_PER_BATCH + 2, 1]);
        let master = set.parse_redis_workloads_of_batch(&batches[0], &policies).remove(0).workload;
        assert_eq!(master.watched_by.unwrap().name, "watchers");
        set.free_json_that_can_be_parsed_again();
        assert!(set.redis_candidate_documents().all(|document| document.value.get().is_none()));
    }
}
