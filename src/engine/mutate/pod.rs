//! Patches a Pod that a controller creates. If a VerticalPodAutoscaler or a LimitRange changed the Pod's memory limit,
//! an owned maxmemory or output buffer size is adjusted to that limit, in every mode. A Pod of an adopted workload gets
//! [its maxmemory](super::adopted_pod), an operator's Pod [its start value](super::operator_pod), and an autoscaled Pod
//! [its limit](super::autoscaled_pod). A server that has lost its maxmemory gets [the last one](super::last_bound).
//! Nothing else is changed, because that would conflict with the controller.

use serde_json::Value;

use super::adopted_pod::add_adopted_maxmemory;
use super::autoscaled_pod::NewPod;
use super::last_bound::add_last_maxmemory;
use super::operator_pod::{start_value_lookup, with_start_value};
use crate::engine::bound::{Earlier, Occasion, ServerFacts, choose};
use crate::engine::capacity::scheduling::{find_vertical_pod_autoscaler, vertical_pod_autoscalers_lookup};
use crate::engine::request::review::Review;
use crate::engine::verdict::Verdict;
use crate::kubernetes::{Kind, Lookup};
use crate::operators::find_owning_operator_resource;
use crate::patch::{self, Key, Mark, ownership, plan};
use crate::policy::{Mode, Policies, Target};
use crate::rules::maxmemory::headroom::max_data_bytes_under_limit;
use crate::rules::{self, OutputBufferClass, maxmemory::size, may_load_data_at_startup};
use crate::workload::{Container, Workload};

pub(crate) fn adjust_directives_to_limits_of_new_pod(policies: &Policies, review: &Review) -> Verdict {
    let request = review.request;
    let Some(new_pod) = read_new_pod(policies, review) else { return Verdict::default() };
    let NewPod { model: pod, owner, ref mark, .. } = new_pod;
    let mut object = (*request.object).clone();
    let mut with_restored_limits = None;
    if new_pod.raise_autoscaled_limits(&mut object) {
        with_restored_limits = review.surroundings.read_draft(&object);
    }
    let pod = with_restored_limits.as_deref().unwrap_or(pod);
    let is_adjusted = ownership::follow_limits(&mut object, mark, &|key, _| {
        if let Some(buffer) = OutputBufferClass::from_directive_name(&key.path) {
            let server = pod.servers().find(|server| server.name == key.container)?;
            return server.memory.limit_bytes().map(|limit| buffer.format_directive_value(limit));
        }
        // A plan's maxmemory was lowered for the limit that has just been restored.
        let server = match &with_restored_limits {
            Some(_) => pod.servers().find(|server| server.name == key.container && key.path == size::MAXMEMORY)?,
            None => find_server_with_changed_limit(pod, mark, key)?,
        };
        let has_template_limit =
            with_restored_limits.is_none() && new_pod.find_template_limit(server) == server.memory.limit_bytes();
        let mut facts = read_facts_of_resized_server(&new_pod, pod, server, has_template_limit);
        facts.past.marked = Earlier::from_entry(mark.entries.get(key)?);
        Some(size::format_redis_size(choose(&facts).into_written()?.bytes))
    });
    let is_bounded = if let Some(resource) = find_owning_operator_resource(owner) {
        let started = with_start_value(policies, review, owner, &resource, &object);
        started.is_some_and(|started| std::mem::replace(&mut object, started) != object)
    } else {
        let is_adopted = add_adopted_maxmemory(policies, review, pod, owner, &mut object);
        add_last_maxmemory(&new_pod, pod, &mut object) || is_adopted
    };
    let mut verdict = Verdict { patch: patch::diff(&request.object, &object), ..Verdict::default() };
    if is_adjusted || is_bounded {
        let fixed = rules::entries().filter(|entry| {
            (is_adjusted && entry.info.follows_limit == Some(size::MAXMEMORY))
                || (is_bounded && entry.info.adds_directive == Some(size::MAXMEMORY))
        });
        verdict.fixed = fixed.map(|entry| entry.info.id.into()).collect();
    }
    verdict
}

/// Lists the look-ups that a new Pod needs beside its owners.
pub(crate) fn new_pod_lookups(policies: &Policies, review: &Review) -> Vec<Lookup> {
    let Some(new_pod) = read_new_pod(policies, review) else { return Vec::new() };
    let mut lookups = resized_pod_lookups(&new_pod);
    if policies.effective_mode_of_policy(new_pod.policy) == Mode::Enforce {
        lookups.extend(start_value_lookup(new_pod.model, new_pod.owner));
    }
    lookups
}

/// Lists the look-ups for a Pod whose memory limit is not that of its template.
fn resized_pod_lookups(new_pod: &NewPod) -> Vec<Lookup> {
    let NewPod { review, model: pod, ref mark, .. } = *new_pod;
    let namespace = &review.request.target.namespace;
    let may_get_higher_limit = |redis: &Container| {
        redis.memory.limit_bytes() < new_pod.find_template_limit(redis) || !new_pod.list_higher_limits(redis).is_empty()
    };
    if pod.redis_containers().any(may_get_higher_limit) {
        let kinds = [&Kind::VERTICAL_POD_AUTOSCALER, &Kind::LIMIT_RANGE, &Kind::RESOURCE_QUOTA];
        return kinds.map(|kind| Lookup::All(kind, namespace.clone())).into();
    }
    let mut resized = mark.entries.keys().filter_map(|key| find_server_with_changed_limit(pod, mark, key));
    if resized.any(|server| may_load_data_at_startup(pod, server)) {
        return vec![vertical_pod_autoscalers_lookup(namespace)];
    }
    Vec::new()
}

fn read_new_pod<'r>(policies: &'r Policies, review: &'r Review) -> Option<NewPod<'r>> {
    let owner = review.surroundings.inventory.object(review.owners.last()?).found()?;
    let model = &*review.new.first().filter(|pod| pod.model.operator.is_none())?.model;
    let policy = policies.of(&Target::workload(model, &review.request.object));
    Some(NewPod { policies, policy, review, model, owner, mark: read_mark_of_plan_or_owner(review, owner) })
}

/// Returns the mark from the Pod's plan, which matches the Pod's own revision. Falls back to the mark of `owner` if the
/// Pod has no plan.
fn read_mark_of_plan_or_owner(review: &Review, owner: &Value) -> Mark {
    if plan::has_expanded_plan(&review.request.object) {
        // A request or limit that an autoscaler has replaced is only in the plan.
        let mut mark = plan::read_planned_values(&review.request.object).unwrap_or_default();
        mark.entries.retain(|key, _| key.is_request_or_limit());
        mark.entries.extend(review.received().all_mark_entries().entries.clone());
        mark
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

fn read_facts_of_resized_server(
    new_pod: &NewPod,
    pod: &Workload,
    server: &Container,
    has_template_limit: bool,
) -> ServerFacts {
    let NewPod { review, policy, .. } = new_pod;
    let may_load_data = may_load_data_at_startup(pod, server);
    let mut requested = 0;
    if may_load_data
        && let Some(limit) = server.memory.limit_bytes()
        && find_vertical_pod_autoscaler(&review.owners, &server.name, review.surroundings.inventory).is_some()
    {
        let request = server.memory.request.as_ref().map_or(limit, |request| request.bytes);
        requested = request.min(max_data_bytes_under_limit(limit));
    }
    let in_template = new_pod.find_owned_maxmemory(server).and_then(|entry| entry.maxmemory_bytes()).unwrap_or(0);
    let occasion = Occasion::ResizedPod { has_template_limit, may_load_data, requested, in_template };
    ServerFacts::new(occasion, policy.derivation, pod, server)
}
