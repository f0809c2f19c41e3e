//! Bounds a new Pod whose server has lost its maxmemory without a rollout that Plimsoll saw, as through its ConfigMap.

use serde_json::Value;

use super::autoscaled_pod::NewPod;
use crate::engine::adoption::may_give_pods_maxmemory;
use crate::engine::bound::{Occasion, ServerFacts, choose_maxmemory_for_pod, find_maxmemory, find_recorded_maxmemory};
use crate::kubernetes::ObjectRef;
use crate::patch::ownership::ParsedMark;
use crate::patch::{self, Key, Mark};
use crate::policy::{Policy, Target};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Finding, Identity, RuleInfo, SettingGroup, has_no_maxmemory};
use crate::workload::{Container, CustomResourceOwner, Workload};

/// Returns true if a server in `object` got a maxmemory. `pod` is its model before any adoption's value.
pub(super) fn add_last_maxmemory(new_pod: &NewPod, pod: &Workload, object: &mut Value) -> bool {
    let NewPod { policies, review, owner, .. } = *new_pod;
    let policy = policies.of(&Target::workload(pod, owner));
    if !pod.servers().any(|server| may_be_unbounded(pod, server))
        || !may_give_pods_maxmemory(policies, policy, owner)
        || CustomResourceOwner::find_in_owner_references(owner).is_some()
    {
        return false;
    }
    let Some(pod) = review.surroundings.read_draft(object) else { return false };
    let (owners_mark, mut mark) = (ParsedMark::read(owner), Mark::of(object));
    let mut is_changed = false;
    for server in pod.servers().filter(|server| may_be_unbounded(&pod, server)) {
        let limit = new_pod.find_template_limit(server).or(server.memory.limit_bytes());
        let ratio = policy.derivation.ratio;
        let Some(last) = find_recorded_maxmemory(owners_mark.with_object(owner), &server.name, limit, ratio) else {
            continue;
        };
        let configured = find_maxmemory(Some(&pod), &server.name);
        let facts = ServerFacts::new(Occasion::Keep, policy.derivation, &pod, server);
        if let Some(bytes) = choose_maxmemory_for_pod(last, configured, &facts)
            && !has_exception(new_pod, policy, server)
        {
            let (key, value) = (Key::directive(&server.name, MAXMEMORY), size::format_redis_size(bytes));
            is_changed |= patch::add_and_record_directive((object, &mut mark), &pod, &key, &value, None) == Ok(true);
        }
    }
    is_changed
}

/// Returns true if the server has no maxmemory, or one from another object that reaches its limit.
fn may_be_unbounded(pod: &Workload, server: &Container) -> bool {
    let setting = server.config.as_ref().and_then(|config| config.maxmemory.value());
    has_no_maxmemory(server)
        || setting.is_some_and(|setting| {
            setting.origin.object != pod.object
                && server.memory.limit_bytes().is_some_and(|limit| setting.value >= limit)
        })
}

fn has_exception(new_pod: &NewPod, policy: &Policy, server: &Container) -> bool {
    let is_concerned = |rule: &RuleInfo| {
        if has_no_maxmemory(server) {
            rule.adds_directive == Some(MAXMEMORY)
        } else {
            rule.settings == Some(SettingGroup::MaxmemoryValue) && rule.is_essential
        }
    };
    rules::entries().filter(|entry| is_concerned(entry.info)).any(|entry| {
        let workload = ObjectRef::of(new_pod.owner);
        let identity = Identity { rule: entry.info.id.into(), workload, subject: server.name.clone() };
        let finding =
            Finding::new(identity, entry.info.severity, new_pod.model.place(server.at.clone()), String::new());
        new_pod.policies.find_unexpired_exception_waiving_finding(policy, &finding).is_some()
    })
}
