//! Lists the look-ups for the capacity checks. An object that can't affect the answer is never fetched.

use serde_json::Value;

use super::namespace::{NamespaceCapacity, quota_check_lookups};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::resource::ComponentModel;
use crate::engine::verdict::{Hook, Operation, Request};
use crate::kubernetes::capacity::WorkloadPods;
use crate::kubernetes::{Kind, Lookup, Quantity, Snapshot};
use crate::operators::find_operator_of_resource;
use crate::patch::ownership::have_same_pod_template;
use crate::patch::{Key, Mark};
use crate::policy::Policies;
use crate::workload::Workload;

/// Lists the look-ups that are needed to check a raised memory request or limit against the namespace's quotas and
/// LimitRanges.
pub(crate) fn namespace_capacity_lookups(review: &Review, request: &Request, workload: &Workload) -> Vec<Lookup> {
    let inventory = review.surroundings.inventory;
    // Only the mutation reapplies owned requests and limits; the validation finds them already raised. The stored mark
    // is checked too, because a request that replaces the object has no mark.
    let mut objects = review.marks.stored(review.request).into_iter().chain([review.received()]);
    let may_reapply_owned =
        review.hook == Hook::Mutate && objects.any(|object| has_request_or_limit_entry(&object.mark.owned));
    if !may_reapply_owned && !lacks_memory_limit_or_requests_less(workload) {
        return Vec::new();
    }
    let mut lookups = quota_check_lookups(&workload.object.namespace, inventory);
    let has_quota = lookups.len() > 1;
    let namespace =
        has_quota.then(|| NamespaceCapacity::read(&workload.object, request.old.as_deref(), inventory)).flatten();
    let Some(namespace) = namespace else { return lookups };
    let classes = namespace.runtime_class_lookups(&request.object);
    if classes.is_empty() && would_every_request_raise_exceed_quota(&namespace, &request.object, workload) {
        lookups.retain(|lookup| lookup.kind() == Some(&Kind::RESOURCE_QUOTA));
    }
    lookups.extend(classes);
    lookups
}

/// Lists the look-ups that are needed to check that a component's Pods can be scheduled with raised memory.
pub(crate) fn scheduling_lookups(policies: &Policies, review: &Review, component: &ComponentModel) -> Vec<Lookup> {
    let mut objects = review.stored().into_iter().chain([review.received()]);
    let may_reapply_owned =
        review.hook == Hook::Mutate && objects.any(|object| has_request_or_limit_entry(object.all_mark_entries()));
    if !may_reapply_owned && !lacks_memory_limit_or_requests_less(&component.model) {
        return Vec::new();
    }
    review.assessor(policies).scheduling_lookups(review.resource(), component)
}

/// Returns the look-up of the `ResourceQuotas` if an update may add or enlarge Pods; otherwise `None`.
pub(crate) fn quota_lookup_for_growing_update(kind: RequestKind, request: &Request) -> Option<Lookup> {
    if !matches!(kind, RequestKind::Workload | RequestKind::Scale) || request.operation != Operation::Update {
        return None;
    }
    let old = request.old.as_deref()?;
    let empty_inventory = Snapshot::new();
    let number = |object| WorkloadPods::from_workload(object, &empty_inventory).pod_count;
    let may_grow = match find_operator_of_resource(&request.target) {
        Some(_) => old.get("spec") != request.object.get("spec"),
        None => number(&request.object) > number(old) || !have_same_pod_template(old, &request.object),
    };
    may_grow.then(|| Lookup::All(&Kind::RESOURCE_QUOTA, request.target.namespace.clone()))
}

/// Returns true if a Redis container has no memory limit, or a request below its limit, so that a fix could raise
/// either.
fn lacks_memory_limit_or_requests_less(workload: &Workload) -> bool {
    if workload.pod_request_bytes() < workload.pod_limit_bytes() {
        return true;
    }
    let mut containers = workload.redis_containers().map(|redis| &redis.memory);
    containers.any(|memory| match (&memory.request, memory.limit_bytes()) {
        (Some(request), Some(limit)) => request.bytes < limit,
        (None, Some(_)) => false,
        (_, None) => true,
    })
}

/// Returns true if a mark has an entry for a request or a limit.
fn has_request_or_limit_entry(mark: &Mark) -> bool {
    mark.entries.keys().any(Key::is_request_or_limit)
}

/// Returns true if the quotas' current usage already rules out every raise of a request. The other workloads then don't
/// need to be listed.
fn would_every_request_raise_exceed_quota(namespace: &NamespaceCapacity, object: &Value, workload: &Workload) -> bool {
    if namespace.unseen.is_some() || !workload.pod_memory.is_unset() {
        return false;
    }
    let raised = workload.redis_containers().filter_map(|redis| {
        let limit = redis.memory.limit_bytes()?;
        let at = &redis.memory.request.as_ref().filter(|request| request.bytes < limit)?.at;
        let mut raised = object.clone();
        *raised.pointer_mut(at.as_str())? = Value::from(Quantity::of_bytes(limit).to_string());
        Some(raised)
    });
    let mut raised = raised.peekable();
    raised.peek().is_some()
        && workload.redis_containers().all(|redis| redis.memory.limit_bytes().is_some())
        && raised.all(|raised| namespace.find_quota_or_limit_range_objection(object, &raised).is_some())
}
