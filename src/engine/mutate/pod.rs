//! Patches a Pod that a controller creates. If a VerticalPodAutoscaler or a LimitRange changed the Pod's memory limit,
//! an owned maxmemory or output buffer size is adjusted to that limit, in every mode. A Pod of an adopted workload gets
//! [its maxmemory](super::adopted_pod). Nothing else is changed, because that would conflict with the controller.
//!
//! If a server may load data at startup, its maxmemory is only raised. The server would refuse writes under a maxmemory
//! below the size of that data, and users do not see the warnings for a Pod that a controller creates.

use serde_json::Value;

use super::adopted_pod::add_adopted_maxmemory;
use crate::engine::capacity::scheduling::{find_vertical_pod_autoscaler, vertical_pod_autoscalers_lookup};
use crate::engine::request::review::Review;
use crate::engine::verdict::{FIXED_RULES_ANNOTATION, Verdict};
use crate::kubernetes::Lookup;
use crate::patch::{self, Key, Mark, ownership, plan};
use crate::policy::{Policies, Target};
use crate::rules::maxmemory::headroom::max_data_bytes_under_limit;
use crate::rules::{self, Derivation, OutputBufferClass, maxmemory::size, may_load_data_at_startup};
use crate::workload::{Container, Workload};

pub(crate) fn adjust_directives_to_limits_of_new_pod(policies: &Policies, review: &Review) -> Verdict {
    let request = review.request;
    let Some((pod, owner)) = find_pod_and_owner(review) else { return Verdict::default() };
    let derivation = policies.of(&Target::workload(pod, &request.object)).derivation;
    let (mut object, mark) = ((*request.object).clone(), read_mark_of_plan_or_owner(review, owner));
    let is_adjusted = ownership::follow_limits(&mut object, &mark, &|key, _| {
        if let Some(buffer) = OutputBufferClass::from_directive_name(&key.path) {
            let server = pod.servers().find(|server| server.name == key.container)?;
            return server.memory.limit_bytes().map(|limit| buffer.format_directive_value(limit));
        }
        let server = find_server_with_changed_limit(pod, &mark, key)?;
        let owned = mark.entries.get(key)?.maxmemory_bytes()?;
        choose_maxmemory_for_changed_limit(review, derivation, pod, server, owned).map(size::format_redis_size)
    });
    let is_bounded = add_adopted_maxmemory(policies, review, pod, owner, &mut object);
    let mut verdict = Verdict { patch: patch::diff(&request.object, &object), ..Verdict::default() };
    if is_adjusted || is_bounded {
        let fixed = rules::entries().filter(|entry| {
            (is_adjusted && entry.info.follows_limit == Some(size::MAXMEMORY))
                || (is_bounded && entry.info.adds_directive == Some(size::MAXMEMORY))
        });
        let ids: Vec<&str> = fixed.map(|entry| entry.info.id).collect();
        verdict.audit_annotations.insert(FIXED_RULES_ANNOTATION.to_owned(), ids.join(","));
    }
    verdict
}

/// Returns the look-up of the namespace's VerticalPodAutoscalers if the Pod's memory limit was changed and its server
/// may load data at startup.
pub(crate) fn autoscaler_lookup_if_limit_changed(review: &Review) -> Option<Lookup> {
    let (pod, owner) = find_pod_and_owner(review)?;
    let mark = read_mark_of_plan_or_owner(review, owner);
    let mut resized = mark.entries.keys().filter_map(|key| find_server_with_changed_limit(pod, &mark, key));
    resized
        .any(|server| may_load_data_at_startup(pod, server))
        .then(|| vertical_pod_autoscalers_lookup(&review.request.target.namespace))
}

fn find_pod_and_owner<'r>(review: &'r Review) -> Option<(&'r Workload, &'r Value)> {
    let owner = review.surroundings.inventory.object(review.owners.last()?).found()?;
    let pod = &*review.new.first()?.model;
    pod.operator.is_none().then_some((pod, owner))
}

/// Returns the mark from the Pod's plan, which matches the Pod's own revision. Falls back to the mark of `owner` if the
/// Pod has no plan.
fn read_mark_of_plan_or_owner(review: &Review, owner: &Value) -> Mark {
    if plan::has_expanded_plan(&review.request.object) {
        review.received().all_mark_entries().clone()
    } else {
        Mark::of(owner)
    }
}

/// Returns the server container for `key` if `key` is an owned maxmemory that was derived from a memory limit other
/// than the container's current limit.
fn find_server_with_changed_limit<'w>(pod: &'w Workload, mark: &Mark, key: &Key) -> Option<&'w Container> {
    let server = pod.servers().find(|server| server.name == key.container && key.path == size::MAXMEMORY)?;
    (server.memory.limit_bytes()? != mark.entries.get(key)?.limit_bytes()?).then_some(server)
}

fn choose_maxmemory_for_changed_limit(
    review: &Review,
    derivation: Derivation,
    pod: &Workload,
    server: &Container,
    owned_maxmemory: u64,
) -> Option<u64> {
    let limit = server.memory.limit_bytes()?;
    let derived = derivation.maxmemory_for(pod, server, limit)?;
    if !may_load_data_at_startup(pod, server) {
        return Some(derived);
    }
    // A previous Pod may have had a higher maxmemory than the template sets. The memory request that the autoscaler
    // chose covers the memory which that Pod used.
    let used = match find_vertical_pod_autoscaler(&review.owners, &server.name, review.surroundings.inventory) {
        Some(_) => {
            server.memory.request.as_ref().map_or(limit, |request| request.bytes).min(max_data_bytes_under_limit(limit))
        }
        None => 0,
    };
    Some(derived.max(used)).filter(|bytes| *bytes > owned_maxmemory)
}
