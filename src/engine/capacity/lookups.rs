//! What has to be looked up to know whether a namespace has room: nothing where no answer depends on it.

use serde_json::Value;

use super::namespace::{Namespace, namespace_lookups};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::resource::Part;
use crate::engine::verdict::{Hook, Operation, Request};
use crate::kubernetes::capacity::Pods;
use crate::kubernetes::{Kind, Lookup, Quantity, Snapshot};
use crate::operators::operator_of;
use crate::patch::ownership::same_template;
use crate::patch::{Key, Mark};
use crate::policy::Policies;
use crate::workload::Workload;

/// What has to be looked up to know whether a namespace holds what a hook may raise.
pub(crate) fn capacity_lookups(review: &Review, request: &Request, workload: &Workload) -> Vec<Lookup> {
    let seen = review.surroundings.inventory;
    // An amount that validation finds already raised is not new. A request that replaces the object has no mark.
    let mut objects = review.marks.stored(review.request).into_iter().chain([review.received()]);
    let may_return = review.hook == Hook::Mutate && objects.any(|object| has_amounts(&object.mark.owned));
    if !may_return && !may_be_raised(workload) {
        return Vec::new();
    }
    let mut lookups = namespace_lookups(&workload.object.namespace, seen);
    let has_quota = lookups.len() > 1;
    let namespace = has_quota.then(|| Namespace::read(&workload.object, request.old.as_deref(), seen)).flatten();
    let Some(namespace) = namespace else { return lookups };
    let classes = namespace.runtime_class_lookups(&request.object);
    if classes.is_empty() && is_refused_by_quotas(&namespace, &request.object, workload) {
        lookups.retain(|lookup| lookup.kind() == Some(&Kind::RESOURCE_QUOTA));
    }
    lookups.extend(classes);
    lookups
}

/// What has to be looked up to know whether a component's Pods can run with what a hook may raise.
pub(crate) fn scheduling_lookups(policies: &Policies, review: &Review, part: &Part) -> Vec<Lookup> {
    let mut objects = review.stored().into_iter().chain([review.received()]);
    let may_return = review.hook == Hook::Mutate && objects.any(|object| has_amounts(object.listed()));
    if !may_return && !may_be_raised(&part.model) {
        return Vec::new();
    }
    review.assessor(policies).scheduling_lookups(review.resource(), part)
}

/// What has to be looked up to know whether there is room for more or larger Pods; nothing where an update asks for none.
pub(crate) fn shortage_lookup(kind: RequestKind, request: &Request) -> Option<Lookup> {
    if !matches!(kind, RequestKind::Workload | RequestKind::Scale) || request.operation != Operation::Update {
        return None;
    }
    let old = request.old.as_deref()?;
    let nothing = Snapshot::new();
    let number = |object| Pods::read(object, &nothing).number;
    let may_grow = match operator_of(&request.target) {
        Some(_) => old.get("spec") != request.object.get("spec"),
        None => number(&request.object) > number(old) || !same_template(old, &request.object),
    };
    may_grow.then(|| Lookup::All(&Kind::RESOURCE_QUOTA, request.target.namespace.clone()))
}

/// Whether any memory of a workload could be raised.
fn may_be_raised(workload: &Workload) -> bool {
    let mut containers = workload.redis_containers().map(|redis| &redis.memory);
    containers.any(|memory| match (&memory.request, memory.limit_bytes()) {
        (Some(request), Some(limit)) => request.bytes < limit,
        (None, Some(_)) => false,
        (_, None) => true,
    })
}

/// Returns true if a mark has an entry for a request or a limit.
fn has_amounts(mark: &Mark) -> bool {
    mark.entries.keys().any(Key::is_amount)
}

/// Whether quotas refuse each raise by what they have given out: then it does not matter who else waits for Pods.
fn is_refused_by_quotas(namespace: &Namespace, object: &Value, workload: &Workload) -> bool {
    if namespace.unseen.is_some() {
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
        && raised.all(|raised| namespace.refusal(object, &raised).is_some())
}
