//! Serves one review's list look-ups from the workload index, and fetches each matching object by name.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use serde_json::Value;
use tokio::sync::OnceCell;

use super::keys::{IndexKeys, IndexQuery};
use super::workloads::WorkloadIndex;
use crate::kubernetes::capacity::ResourceQuota;
use crate::kubernetes::{
    FailedLookup, Kind, Lookup, LookupFuture, LookupResult, Lookups, ObjectRef, Seen, TryLookupFuture, json,
};

/// The maximum number of index matches of one kind that are fetched by name. For more, a list request is cheaper.
const MAX_HITS: usize = 48;
/// The number of objects that are fetched concurrently. It is small, because each object is in memory before its size
/// is checked.
const FETCH_BATCH_SIZE: usize = 4;
/// The maximum memory, in bytes, for the fetched objects of one kind. A list request has the same limit.
const MAX_BYTES: usize = 16 << 20;

/// A `Lookups` wrapper that answers a list of workloads or Services with only those that the index relates to the
/// object under review. The result may lack an object that was stored a moment ago. Lists of Pods and revisions are
/// narrowed to the workload's selector.
pub(crate) struct IndexedLookups {
    index: Arc<WorkloadIndex>,
    cluster: Arc<dyn Lookups>,
    /// The object under review.
    object: Arc<Value>,
    /// The index query for the objects related to the reviewed one, built on first use; `None` if every workload of the
    /// namespace has to be read.
    query: OnceCell<Option<IndexQuery>>,
}

impl IndexedLookups {
    pub(crate) fn new(
        index: Arc<WorkloadIndex>,
        cluster_lookups: Arc<dyn Lookups>,
        object_under_review: Arc<Value>,
    ) -> Self {
        Self { index, cluster: cluster_lookups, object: object_under_review, query: OnceCell::new() }
    }

    async fn build_index_query_unless_quota_usage_is_unknown(&self, namespace: &str) -> Option<IndexQuery> {
        if let Some(query) = IndexQuery::for_workloads_using_config_map_service_or_claim(&self.object) {
            return Some(query);
        }
        let quotas = match self.cluster.look(Lookup::All(&Kind::RESOURCE_QUOTA, namespace.to_owned())).await {
            Seen::Found(quotas) => quotas,
            Seen::Absent => Vec::new(),
            Seen::Unknown(_) => return None,
        };
        let quotas: Vec<ResourceQuota> =
            quotas.iter().filter_map(|quota| ResourceQuota::from_object_if_it_limits_memory(quota)).collect();
        // Until a ResourceQuota reports `status.used`, its usage has to be summed from all workloads.
        let is_counted = quotas.iter().flat_map(|quota| &quota.bounds).all(|bound| bound.used.is_some());
        is_counted.then(|| IndexQuery::for_objects_affecting_workload_review(&self.object, !quotas.is_empty()))
    }

    /// Returns the names of the objects of `kind` that the index relates to the object under review; `None` if the API
    /// server has to list the kind instead.
    async fn find_related_names_unless_full_list_needed(
        &self,
        kind: &Kind,
        namespace: &str,
    ) -> Option<BTreeSet<String>> {
        if self.index.is_kind_unwatched_and_recently_not_found(kind) {
            return Some(BTreeSet::new());
        }
        if namespace.is_empty() || !self.index.watches_kind(kind) {
            return None;
        }
        let query = self
            .query
            .get_or_init(|| self.build_index_query_unless_quota_usage_is_unknown(namespace))
            .await
            .as_ref()?;
        let mut names = self.index.find_matching_names_if_watch_is_current(kind, namespace, query)?;
        let own = ObjectRef::of(&self.object);
        if Kind::of(&own) == Some(kind) {
            names.remove(&own.name);
        }
        (names.len() <= MAX_HITS).then_some(names)
    }

    /// Returns the Deployments that the namespace's quotas count, summed up; `None` if the API server has to list them.
    async fn summarize_deployments(&self, namespace: &str) -> Option<Vec<Arc<Value>>> {
        let kind = Kind::find("apps", "Deployment")?;
        let related = self.find_related_names_unless_full_list_needed(kind, namespace).await;
        let own = ObjectRef::of(&self.object);
        // The engine skips by name the reviewed workload, an operator's components, and those that it has read fresh.
        self.index.summarize_deployments_if_many(namespace, |name, keys| match &related {
            _ if name == own.name => true,
            Some(related) => related.contains(name) || keys.is_some_and(IndexKeys::may_run_redis),
            None => keys.is_some(),
        })
    }

    async fn fetch_objects_by_name(&self, kind: &Kind, namespace: &str, names: &BTreeSet<String>) -> LookupResult {
        let hits: Vec<ObjectRef> =
            names.iter().map(|name| ObjectRef::new(kind.api_version, kind.name, namespace, name)).collect();
        let (mut objects, mut remaining_bytes) = (Vec::new(), MAX_BYTES);
        for batch in hits.chunks(FETCH_BATCH_SIZE) {
            let requests: Vec<_> =
                batch.iter().map(|hit| self.cluster.try_look(Lookup::Object(hit.clone()), "")).collect();
            for result in join_all(requests).await {
                let found = match result? {
                    Seen::Found(found) => found,
                    Seen::Absent => continue,
                    unknown @ Seen::Unknown(_) => return Ok(unknown),
                };
                for object in found {
                    let Some(bytes_after) = json::left_after(&object, remaining_bytes) else {
                        return Ok(Seen::Unknown(format!("smaller {} in {namespace}", kind.plural)));
                    };
                    remaining_bytes = bytes_after;
                    objects.push(object);
                }
            }
        }
        Ok(if objects.is_empty() { Seen::Absent } else { Seen::Found(objects) })
    }
}

/// Returns true for the lists in which a review searches only for its workload's own Pods or revisions.
fn is_searched_by_selector(kind: &Kind) -> bool {
    *kind == Kind::PODS_OF_NAMESPACE || ["ReplicaSet", "ControllerRevision"].contains(&kind.name)
}

/// Lists the labels that all Pods and revisions of a workload have. An operator's resource has no selector of its own.
fn list_selected_labels(workload: &Value) -> Vec<(String, String)> {
    let mut labels = Vec::new();
    if Kind::of(&ObjectRef::of(workload)).is_some_and(|kind| kind.template.is_some()) {
        let selected = json::at(workload, "/spec/selector/matchLabels").and_then(Value::as_object);
        for (key, value) in selected.into_iter().flatten() {
            labels.extend(value.as_str().map(|value| (key.clone(), value.to_owned())));
        }
    }
    labels
}

impl Lookups for IndexedLookups {
    fn look(&self, lookup: Lookup) -> LookupFuture<'_> {
        Box::pin(async move { self.try_look(lookup, "").await.unwrap_or_else(FailedLookup::into_unknown) })
    }

    fn has_access(&self) -> bool {
        self.cluster.has_access()
    }

    fn try_look(&self, lookup: Lookup, name: &str) -> TryLookupFuture<'_> {
        let name = name.to_owned();
        Box::pin(async move {
            let Lookup::All(kind, namespace) = &lookup else { return self.cluster.try_look(lookup, &name).await };
            if is_searched_by_selector(kind) {
                let labels = list_selected_labels(&self.object);
                return self.cluster.try_list_with_labels(lookup, &labels).await;
            }
            if **kind == Kind::ALL_DEPLOYMENTS
                && let Some(summary) = self.summarize_deployments(namespace).await
            {
                return Ok(Seen::Found(summary));
            }
            if let Some(names) = self.find_related_names_unless_full_list_needed(kind, namespace).await {
                return self.fetch_objects_by_name(kind, namespace, &names).await;
            }
            self.cluster.try_look(lookup, &name).await
        })
    }
}
