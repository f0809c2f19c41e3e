//! Answers the resize of a running Pod, whose maxmemory can't change with it.
//!
//! A VerticalPodAutoscaler evicts a Pod whose resize is refused. So its request passes, and the limit gets a floor.

use serde_json::Value;

use super::adoption::takes_adopted_maxmemory;
use super::bound::find_maxmemory;
use super::capacity::scheduling::{find_vertical_pod_autoscaler, vertical_pod_autoscalers_lookup};
use super::request::intent::is_opted_out;
use super::request::kind::RequestKind;
use super::request::review::Review;
use super::request::sender::Client;
use super::verdict::Verdict;
use crate::kubernetes::capacity::{WorkloadPods, explain_limit_range_rejection, parse_quantity_as_bytes};
use crate::kubernetes::{Kind, Lookup, Quantity, Seen, find_controller_owner, text_at};
use crate::patch;
use crate::policy::{Mode, Policies};
use crate::rules::maxmemory::size;
use crate::rules::{Measurement, MemoryAutoscaler};
use crate::workload::{Container, Workload};

const LIMIT: &str = "resources/limits/memory";
const REQUEST: &str = "resources/requests/memory";

pub(super) fn resize_lookups(review: &Review) -> Vec<Lookup> {
    let mut lookups: Vec<Lookup> = review.owners.iter().cloned().map(Lookup::Object).collect();
    if review.client == Client::Unnamed && !lookups.is_empty() {
        let namespace = &review.request.target.namespace;
        lookups
            .extend([vertical_pod_autoscalers_lookup(namespace), Lookup::All(&Kind::LIMIT_RANGE, namespace.clone())]);
    }
    lookups
}

/// Returns true for a resize that an autoscaler sends, and for one whose look-ups failed to rule that out.
pub(super) fn may_be_resize_by_autoscaler(review: &Review) -> bool {
    if review.kind != RequestKind::Resize || review.client != Client::Unnamed {
        return false;
    }
    let mut containers = review.new.iter().flat_map(|pod| &pod.model.containers);
    containers.any(|container| find_autoscaler(review, container).is_some())
        || resize_lookups(review)
            .iter()
            .any(|lookup| matches!(review.surroundings.inventory.look(lookup), Seen::Unknown(_)))
}

/// Keeps the limit that each server's maxmemory needs, if an autoscaler lowers it.
pub(super) fn keep_limit_floor(policies: &Policies, review: &Review) -> Verdict {
    let request = review.request;
    let (Some(policy), Some(pod), Some(old)) = (review.policy(policies), review.new.first(), &request.old) else {
        return Verdict::default();
    };
    if review.client != Client::Unnamed
        || policies.effective_mode_of_policy(policy) != Mode::Enforce
        || find_workload(review).is_some_and(is_opted_out)
    {
        return Verdict::default();
    }
    let mut object = Value::clone(&request.object);
    for server in pod.model.servers() {
        let Some(maxmemory) = find_running_maxmemory(review, &pod.model, server) else { continue };
        let Some(old_limit) = server.at.join(LIMIT).find(old).and_then(parse_quantity_as_bytes) else { continue };
        let floor = policy.derivation.smallest_limit_for_server(&pod.model, server, maxmemory).min(old_limit);
        let is_scaled = find_autoscaler(review, server).is_some_and(|autoscaler| autoscaler.scales_limit);
        if !is_scaled || server.memory.limit_bytes().is_none_or(|limit| limit >= floor) {
            continue;
        }
        set_amount(&mut object, server, LIMIT, Quantity::of_bytes(floor).to_string().into());
        // The API server refuses another QoS class, and a ratio that a LimitRange forbids.
        if text_at(old, "/status/qosClass") == "Guaranteed" || !do_limit_ranges_admit(review, &object) {
            for path in [LIMIT, REQUEST] {
                if let Some(amount) = server.at.join(path).find(old) {
                    set_amount(&mut object, server, path, amount.clone());
                }
            }
        }
    }
    Verdict { patch: patch::diff(&request.object, &object), ..Verdict::default() }
}

/// Warns of a limit that is too low for an adopted maxmemory, which the rules don't see in the Pod.
pub(super) fn warn_of_resize_below_adopted_maxmemory(policies: &Policies, review: &Review) -> Vec<String> {
    let mut warnings = Vec::new();
    let (Some(policy), Some(pod)) = (review.policy(policies), review.new.first()) else { return warnings };
    if review.kind != RequestKind::Resize || policies.effective_mode_of_policy(policy) == Mode::Observe {
        return warnings;
    }
    let Some(workload) = find_workload(review) else { return warnings };
    for server in pod.model.servers().filter(|server| takes_adopted_maxmemory(server, workload)) {
        if let Some(maxmemory) = find_running_maxmemory(review, &pod.model, server)
            && let Some(limit) = server.memory.limit_bytes()
            && maxmemory > policy.derivation.ratio.of(limit)
        {
            warnings.push(format!(
                "container {} runs with the adopted maxmemory {}, and can be OOMKilled under the limit {}; resize it to {} or more",
                server.name,
                size::format_redis_size(maxmemory),
                Quantity::of_bytes(limit),
                Quantity::of_bytes(policy.derivation.smallest_limit_for_server(&pod.model, server, maxmemory))
            ));
        }
    }
    warnings
}

fn find_workload<'r>(review: &'r Review) -> Option<&'r Value> {
    review.surroundings.inventory.object(review.owners.last()?).found()
}

fn find_autoscaler<'r>(review: &'r Review, container: &Container) -> Option<MemoryAutoscaler<'r>> {
    let mut targets = review.owners.clone();
    targets.extend(find_workload(review).and_then(find_controller_owner)); // Such as an operator's resource.
    find_vertical_pod_autoscaler(&targets, &container.name, review.surroundings.inventory)
}

fn find_running_maxmemory(review: &Review, pod: &Workload, server: &Container) -> Option<u64> {
    find_maxmemory(Some(pod), &server.name)
        .or_else(|| Measurement::read_if_adopted(find_workload(review)?)?.highest_maxmemory_set(&server.name))
}

fn set_amount(pod: &mut Value, server: &Container, path: &str, amount: Value) {
    if let Some(field) = pod.pointer_mut(server.at.join(path).as_str()) {
        *field = amount;
    }
}

fn do_limit_ranges_admit(review: &Review, pod: &Value) -> bool {
    let inventory = review.surroundings.inventory;
    let ranges = inventory.look(&Lookup::All(&Kind::LIMIT_RANGE, review.request.target.namespace.clone())).listed();
    let pods = WorkloadPods::from_workload(pod, inventory);
    ranges.is_some_and(|ranges| explain_limit_range_rejection(&pods, ranges).is_none())
}
