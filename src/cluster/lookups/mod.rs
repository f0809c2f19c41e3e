//! Look-ups in a live cluster: plain GETs and LISTs, read into JSON trees without typed decoding.
//!
//! Every result comes from a quorum read that began after the look-up was requested. There is no cache, because a stale
//! one could make Plimsoll override a maxmemory that was just written. Only nodes come from a watch, and so do
//! ResourceQuotas while their watch is healthy.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use kube::Client;
use kube::api::GetParams;
use serde_json::Value;

use super::answers::{BoundedLookupClient, LookupResponseError};
use super::lists::{ListResponsePage, has_redis_keyword_or_workload_ref, item_of_list};
use super::missing_kinds::MissingKinds;
use super::node_watch::NodeWatch;
use super::paths::{
    build_params_for_one_list_page, create_request_builder_if_names_are_valid, format_label_selector_if_valid,
    is_valid_object_name,
};
use super::quota_watch::QuotaWatch;
use crate::kubernetes::capacity::{reduce_unterminated_pod_to_scheduling_fields, strip_fields_irrelevant_to_quota};
use crate::kubernetes::{
    self, FailedLookup, Kind, Lookup, LookupFuture, LookupResult, Lookups, ObjectRef, Seen, TryLookupFuture,
    estimate_parsed_json_bytes, json,
};

/// The number of items per page of a list, as in the standard Kubernetes clients.
const PAGE_ITEMS: usize = 500;
/// The number of Pods that are requested for a workload; enough to see whether any Pod keeps running.
const POD_PAGE_ITEMS: usize = 100;
/// The maximum number of page requests for one list, including retries with smaller pages. A longer list gives
/// `Seen::Unknown`.
const MAX_PAGES: usize = 40;
/// The maximum memory for the parsed JSON of one look-up, in bytes.
const MAX_TREE_BYTES: usize = 16 << 20;
/// The `Accept` header that requests whole objects.
const ACCEPT_WHOLE_OBJECTS: &str = "application/json";
/// The `Accept` header that requests only the metadata of list items, which is enough to see that an object exists.
const ACCEPT_METADATA_LIST: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";

const FORBIDDEN: &str = "forbidden; deploy/manifests/rbac.yaml grants the right";

type SeenObjects = Seen<Vec<Arc<Value>>>;

/// A `Lookups` implementation that reads from the API server. Concurrent identical look-ups share a request.
#[derive(Clone)]
pub struct ClusterLookups {
    client: BoundedLookupClient,
    quotas: Option<Arc<QuotaWatch>>,
    nodes: Option<Arc<NodeWatch>>,
    singleflight: Arc<Singleflight>,
    /// The custom resource kinds whose list recently returned 404. Only look-ups through the workload index read this
    /// cache, so the webhook gets a fresh list when it repeats a review without the index to confirm a denial.
    pub(crate) missing_kinds: Arc<MissingKinds>,
}

impl ClusterLookups {
    /// Creates a `ClusterLookups` that reads from the API server through `client`, and so has that client's
    /// permissions.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self {
            client: BoundedLookupClient::new(client),
            quotas: None,
            nodes: None,
            singleflight: Arc::default(),
            missing_kinds: Arc::default(),
        }
    }

    /// Serves look-ups of ResourceQuotas from the cache of the watch `quotas`, instead of from the API server.
    #[must_use]
    pub(crate) fn with_quotas(mut self, quotas: Arc<QuotaWatch>) -> Self {
        self.quotas = Some(quotas);
        self
    }

    /// Serves look-ups of nodes from this watch. Without a watch, nodes are reported as absent.
    pub(crate) fn with_node_watch(self, nodes: NodeWatch) -> Self {
        Self { nodes: Some(Arc::new(nodes)), ..self }
    }

    /// Serves a look-up of quotas or nodes from a watch; `None` if the look-up needs an API request.
    fn look_up_quotas_or_nodes_in_watch_cache(&self, lookup: &Lookup) -> Option<SeenObjects> {
        match lookup {
            Lookup::All(kind, namespace) if **kind == Kind::RESOURCE_QUOTA => {
                self.quotas.as_ref()?.look_up_quotas_if_watch_is_current(namespace)
            }
            Lookup::All(kind, _) if **kind == Kind::NODE => {
                Some(self.nodes.as_ref().map_or(Seen::Absent, |nodes| nodes.list_watched_nodes()))
            }
            _ => None,
        }
    }

    fn fetch_or_share(&self, request: LookupRequest) -> TryLookupFuture<'_> {
        Box::pin(async move {
            self.singleflight
                .fetch_or_reuse_result_fetched_since_this_call(&request, || self.fetch_from_api_server(&request))
                .await
        })
    }

    /// Sends a look-up to the API server. A namespaced kind is never read across all namespaces, because any caller of
    /// the webhook can send a review without a namespace.
    async fn fetch_from_api_server(&self, request: &LookupRequest) -> LookupResult {
        let lookup = &request.lookup;
        if lookup.namespace().is_empty() && lookup.kind().is_none_or(|kind| kind.namespaced) {
            return Ok(Seen::Unknown(format!("{}: the object names no namespace", lookup.needs())));
        }
        match lookup {
            Lookup::Object(name) => self.get_object(name).await,
            Lookup::All(kind, namespace) => {
                let list = ListParameters {
                    kind,
                    namespace,
                    selector: request.label_selector.clone(),
                    page_items: PAGE_ITEMS,
                    accept: ACCEPT_WHOLE_OBJECTS,
                };
                self.list_objects_dropping_non_redis_workloads(request, &list).await
            }
            Lookup::Pods(namespace, labels) => {
                let (Some(kind), Some(selector)) = (lookup.kind(), format_label_selector_if_valid(labels)) else {
                    return Ok(Seen::Unknown("labels that the API server would accept".to_owned()));
                };
                let list = ListParameters {
                    kind,
                    namespace,
                    selector,
                    page_items: POD_PAGE_ITEMS,
                    accept: ACCEPT_METADATA_LIST,
                };
                self.list_objects_dropping_non_redis_workloads(request, &list).await
            }
        }
    }

    async fn get_object(&self, name: &ObjectRef) -> LookupResult {
        let requests = Kind::of(name)
            .and_then(|kind| create_request_builder_if_names_are_valid(kind, &name.api_version, &name.namespace));
        let Some(requests) = requests else { return Ok(Seen::Unknown(format!("a look at {name}"))) };
        if !is_valid_object_name(&name.name) {
            return Ok(Seen::Unknown(format!("a {} with a name that the API server would accept", name.kind)));
        }
        let mut reader = self.client.wait_for_permit_and_create_reader(&name.namespace).await;
        let text =
            reader.send_and_read_body(requests.get(&name.name, &GetParams::default()), ACCEPT_WHOLE_OBJECTS).await;
        Ok(match text.and_then(|text| parse_object_within_size_limit(&text)) {
            Ok(object) => Seen::Found(vec![Arc::new(set_version_and_kind(object, &name.api_version, &name.kind))]),
            Err(LookupResponseError::NotFound) => Seen::Absent,
            Err(LookupResponseError::Forbidden) => Seen::Unknown(format!("a look at {name}: {FORBIDDEN}")),
            Err(LookupResponseError::TooLarge) => Seen::Unknown(format!("a look at {name}, which is too large")),
            Err(LookupResponseError::Other(needs)) => Seen::Unknown(format!("a look at {name}: {needs}")),
            Err(LookupResponseError::Failed(reason)) => {
                return Err(FailedLookup(format!("a look at {name}: {reason}")));
            }
        })
    }

    /// Reads all pages of a list, but for Pods by label only up to the first non-empty page. Workloads are kept only if
    /// they may concern Redis and contain the request's name filter.
    async fn list_objects_dropping_non_redis_workloads(
        &self,
        request: &LookupRequest,
        list: &ListParameters<'_>,
    ) -> LookupResult {
        let needs = request.lookup.needs();
        let ListParameters { kind, namespace, selector, accept, .. } = list;
        let is_of_node = **kind == Kind::PODS_OF_NODE;
        let is_reduced = is_of_node || [Kind::PODS_OF_NAMESPACE, Kind::ALL_DEPLOYMENTS].contains(kind);
        let requests =
            create_request_builder_if_names_are_valid(kind, kind.api_version, if is_of_node { "" } else { namespace });
        let Some(requests) = requests else { return Ok(Seen::Unknown(needs)) };
        // A list of a node's Pods spans all namespaces, so all such lists share the concurrency limit of the empty
        // namespace name.
        let mut reader = self.client.wait_for_permit_and_create_reader(if is_of_node { "" } else { namespace }).await;
        let (mut objects, mut remaining_bytes) = (Vec::new(), MAX_TREE_BYTES);
        let (mut page, mut token) = (list.page_items, String::new());
        for _ in 0..MAX_PAGES {
            let mut params = build_params_for_one_list_page(selector, page, &token);
            params.field_selector = is_of_node.then(|| format!("spec.nodeName={namespace}"));
            let text = match reader.send_and_read_body(requests.list(&params), accept).await {
                Ok(text) => text,
                Err(LookupResponseError::TooLarge) if page > 1 => {
                    page = (page / 10).max(1);
                    continue;
                }
                Err(error) => return self.classify_list_error_and_record_missing_kind(error, list, &needs),
            };
            let Ok(response) = serde_json::from_slice::<ListResponsePage>(&text) else {
                return Ok(Seen::Unknown(format!("{needs}: the answer holds no items")));
            };
            for item in response.items.iter().flatten().map(|item| item.get()) {
                if !request.is_non_workload_or_mentions_redis_and_wanted_name(kind, item) {
                    continue;
                }
                let Some(bytes_after) = remaining_bytes.checked_sub(estimate_parsed_json_bytes(item)) else {
                    return Ok(Seen::Unknown(format!("{needs}: they are too large")));
                };
                let mut object = item_of_list(kind, item);
                if is_reduced {
                    object = object.and_then(reduce_to_memory_fields);
                    remaining_bytes = object
                        .iter()
                        .try_fold(remaining_bytes, |remaining_bytes, pod| json::left_after(pod, remaining_bytes))
                        .unwrap_or(0);
                } else {
                    remaining_bytes = bytes_after;
                }
                objects.extend(object.map(Arc::new));
            }
            let is_enough = list.page_items == POD_PAGE_ITEMS && !objects.is_empty();
            match response.metadata.token.as_str() {
                next if !next.is_empty() && !is_enough => next.clone_into(&mut token),
                _ if objects.is_empty() => return Ok(Seen::Absent),
                _ => return Ok(Seen::Found(objects)),
            }
        }
        Ok(Seen::Unknown(format!("{needs}: there are too many")))
    }

    /// Converts the error of a list request into a result or a failure, and remembers a custom resource
    /// kind that is not installed (404).
    fn classify_list_error_and_record_missing_kind(
        &self,
        error: LookupResponseError,
        list: &ListParameters<'_>,
        lookup_description: &str,
    ) -> LookupResult {
        let kind = list.kind;
        Ok(match error {
            LookupResponseError::NotFound => {
                self.missing_kinds.record_not_found_if_custom_resource(kind);
                Seen::Absent
            }
            // A forbidden list of an optional workload kind, such as Argo Rollouts, counts as empty: an installation
            // older than Plimsoll's support for the kind has neither RBAC rules nor webhooks for it.
            LookupResponseError::Forbidden if kind.is_defined_by_crd() && kind.can_have_findings() => Seen::Absent,
            // A forbidden list of VerticalPodAutoscalers counts as empty, because the permission to read them is
            // optional.
            LookupResponseError::Forbidden if *kind == Kind::VERTICAL_POD_AUTOSCALER => Seen::Absent,
            LookupResponseError::Forbidden => Seen::Unknown(format!("{lookup_description}: {FORBIDDEN}")),
            LookupResponseError::TooLarge => Seen::Unknown(format!("{lookup_description}: one is too large")),
            LookupResponseError::Other(reason) => Seen::Unknown(format!("{lookup_description}: {reason}")),
            LookupResponseError::Failed(reason) => return Err(FailedLookup(format!("{lookup_description}: {reason}"))),
        })
    }
}

/// Reduces a Pod or a Deployment to what the checks of nodes and quotas read; `None` for a Pod that has ended.
fn reduce_to_memory_fields(mut object: Value) -> Option<Value> {
    if object["kind"] == "Pod" {
        return reduce_unterminated_pod_to_scheduling_fields(&object);
    }
    let generation = object.pointer_mut("/metadata/generation")?.take();
    strip_fields_irrelevant_to_quota(&mut object);
    object["metadata"]["generation"] = generation;
    Some(object)
}

/// The parameters of one list request to the API server.
struct ListParameters<'a> {
    kind: &'static Kind,
    namespace: &'a str,
    /// The label selector of the list request; empty to list all objects.
    selector: String,
    /// The initial number of items per page of the list. The number is reduced if a response is too large.
    page_items: usize,
    accept: &'static str,
}

/// Parses an object, unless its JSON tree would be too large. A tree of small values takes a hundred times its text.
fn parse_object_within_size_limit(text: &[u8]) -> Result<Value, LookupResponseError> {
    let text = std::str::from_utf8(text).map_err(|_| build_not_json_error())?;
    if estimate_parsed_json_bytes(text) > MAX_TREE_BYTES {
        return Err(LookupResponseError::TooLarge);
    }
    kubernetes::parse_json_without_managed_fields(text).map_err(|_| build_not_json_error())
}

fn build_not_json_error() -> LookupResponseError {
    LookupResponseError::Other("an answer in JSON".to_owned())
}

impl Lookups for ClusterLookups {
    fn look(&self, lookup: Lookup) -> LookupFuture<'_> {
        Box::pin(async move { self.try_look(lookup, "").await.unwrap_or_else(FailedLookup::into_unknown) })
    }

    fn has_access(&self) -> bool {
        self.quotas.as_ref().is_none_or(|quotas| !quotas.has_never_reached_api_server())
    }

    fn try_look(&self, lookup: Lookup, name: &str) -> TryLookupFuture<'_> {
        if let Some(objects) = self.look_up_quotas_or_nodes_in_watch_cache(&lookup) {
            return Box::pin(std::future::ready(Ok(objects)));
        }
        self.fetch_or_share(LookupRequest { lookup, name_filter: name.to_owned(), label_selector: String::new() })
    }

    fn try_list_with_labels(&self, list: Lookup, labels: &[(String, String)]) -> TryLookupFuture<'_> {
        let label_selector = format_label_selector_if_valid(labels).unwrap_or_default();
        self.fetch_or_share(LookupRequest { lookup: list, name_filter: String::new(), label_selector })
    }
}

/// A look-up, with a name that each listed workload's JSON must contain; an empty name matches all workloads.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct LookupRequest {
    lookup: Lookup,
    name_filter: String,
    /// The label selector for a list of a kind; empty to list all objects.
    label_selector: String,
}

impl LookupRequest {
    /// Returns false for a listed workload whose JSON does not mention Redis or lacks `name_filter`, and true for any
    /// other list item.
    fn is_non_workload_or_mentions_redis_and_wanted_name(&self, kind: &Kind, item_json: &str) -> bool {
        let is_any_workload = matches!(self.lookup, Lookup::All(..)) && kind.template.is_some();
        !is_any_workload || has_redis_keyword_or_workload_ref(item_json) && item_json.contains(&self.name_filter)
    }
}

/// Allows one request per look-up at a time. Callers that arrive during a request share the **next** request, because
/// the running one may have read the object before a recent write.
#[derive(Default)]
struct Singleflight {
    clock: AtomicU64,
    slots: Mutex<HashMap<LookupRequest, Arc<SharedLookupResult>>>,
}

type SharedLookupResult = tokio::sync::Mutex<Option<(u64, LookupResult)>>;

impl Singleflight {
    async fn fetch_or_reuse_result_fetched_since_this_call<F: Future<Output = LookupResult>>(
        &self,
        request: &LookupRequest,
        fetch: impl FnOnce() -> F,
    ) -> LookupResult {
        let requested = self.clock.fetch_add(1, Ordering::SeqCst);
        let slot = Arc::clone(self.lock_pending_requests().entry(request.clone()).or_default());
        let waiter = Waiter { singleflight: self, request, slot };
        let mut last = waiter.slot.lock().await;
        if let Some((began, objects)) = &*last
            && *began > requested
        {
            return objects.clone();
        }
        let began = self.clock.fetch_add(1, Ordering::SeqCst);
        let objects = fetch().await;
        *last = Some((began, objects.clone()));
        objects
    }

    fn lock_pending_requests(&self) -> std::sync::MutexGuard<'_, HashMap<LookupRequest, Arc<SharedLookupResult>>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A caller that waits for the shared result of a look-up. Dropping the last waiter, also on cancellation, removes the
/// look-up from the `Singleflight`.
struct Waiter<'a> {
    singleflight: &'a Singleflight,
    request: &'a LookupRequest,
    slot: Arc<SharedLookupResult>,
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut slots = self.singleflight.lock_pending_requests();
        if Arc::strong_count(&self.slot) <= 2 {
            slots.remove(self.request);
        }
    }
}

/// Sets an object's `apiVersion` and `kind`. A metadata-only response has those of `PartialObjectMetadata` instead.
fn set_version_and_kind(mut object: Value, api_version: &str, kind: &str) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.insert("apiVersion".to_owned(), api_version.into());
        fields.insert("kind".to_owned(), kind.into());
    }
    object
}
