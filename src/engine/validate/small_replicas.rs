//! Warns of a replica that can't hold the data of its master in another workload.
//!
//! Only this rule sees the other workloads at admission, so that no patch or denial depends on their order in a release.

use std::cmp::Reverse;
use std::sync::Arc;

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::message::warning::format_brief_violation_warnings;
use crate::engine::mutate::prior_maxmemory::find_maxmemory_and_limit;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::related::workload_lookups;
use crate::engine::request::review::Review;
use crate::kubernetes::{
    Inventory, Kind, KindRole, Lookup, LookupRecorder, ObjectRef, WithMasters, has_container_named_after_redis, text_at,
};
use crate::patch::ownership;
use crate::policy::{Action, Policies, Policy};
use crate::rules::Context;
use crate::rules::Scene;
use crate::rules::{Door, Lifecycle, REPLICA_SIZE_RULE};
use crate::workload::Workload;

/// The maximum number of workloads that are read to find a master's replicas.
const MAX_REPLICA_CANDIDATES: usize = 8;

pub(crate) fn small_replica_lookups(policies: &Policies, review: &Review) -> Vec<Lookup> {
    let recorder = LookupRecorder::new(review.surroundings.inventory);
    find_small_replicas(policies, review, &recorder);
    let mut lookups = recorder.list_lookups_worth_fetching();
    lookups.retain(|lookup| {
        lookup.kind().is_some_and(|kind| match lookup {
            Lookup::Object(_) => kind.role == KindRole::Configuration || *kind == Kind::SERVICE,
            _ => kind.template.is_some(),
        })
    });
    lookups
}

pub(super) fn warn_of_small_replicas(policies: &Policies, review: &Review) -> Vec<String> {
    let mut warnings = Vec::new();
    for assessment in find_small_replicas(policies, review, review.surroundings.inventory) {
        let action = assessment.policy.action_and_fallback_for(&assessment.violation).0;
        if action >= Action::Warn && assessment.find_exception_title(policies).is_none() {
            warnings.extend(format_brief_violation_warnings(&assessment.violation, &review.request.target, &|_| {}));
        }
    }
    warnings
}

fn find_small_replicas<'p>(policies: &'p Policies, review: &Review, inventory: &dyn Inventory) -> Vec<Assessment<'p>> {
    let (Some(policy), [own]) = (review.policy(policies), review.new.as_slice()) else { return Vec::new() };
    let object = &review.request.object;
    let is_checked = review.kind == RequestKind::Workload
        && review.operator.is_none()
        && !review.is_simulation()
        && policies.effective_mode_of_policy(policy).cap() >= Action::Warn
        && review.stored().is_none_or(|stored| !ownership::have_same_pod_template(stored.object, object));
    if !is_checked {
        return Vec::new();
    }
    if own.model.servers().any(|server| own.model.is_permanent_replica_of_other_workload(server)) {
        let masters = list_other_workloads(&own.model.object, inventory);
        return check_replica(policy, &own.model, object, &WithMasters { inner: inventory, masters });
    }
    if !review.old.first().is_some_and(|old| gets_more_memory(&old.model, &own.model)) {
        return Vec::new();
    }
    let mut candidates = list_other_workloads(&own.model.object, inventory);
    candidates.sort_by_key(|other| Reverse(common_prefix_length(text_at(other, "/metadata/name"), own.name())));
    let with_master = WithMasters { inner: inventory, masters: vec![Arc::clone(object)] };
    let mut assessments = Vec::new();
    for candidate in candidates.iter().take(MAX_REPLICA_CANDIDATES) {
        if let Some(replica) = review.surroundings.with(inventory).read_workload(candidate) {
            assessments.extend(check_replica(policy, &replica, candidate, &with_master));
        }
    }
    assessments
}

fn check_replica<'p>(
    policy: &'p Policy,
    replica: &Workload,
    object: &Value,
    inventory: &WithMasters,
) -> Vec<Assessment<'p>> {
    let context =
        Context::new(Door::Cluster, Lifecycle::MayHoldData, policy.derivation).owned(ownership::owned_values(object));
    let mut violations = Vec::new();
    if let Some(rule) = policy.rules.get(REPLICA_SIZE_RULE) {
        rule.check.check_scene(&Scene::new(&context, replica, object, inventory), &mut violations);
    }
    violations.into_iter().map(|violation| Assessment::new(policy, violation)).collect()
}

fn gets_more_memory(old: &Workload, new: &Workload) -> bool {
    new.servers().any(|server| {
        find_maxmemory_and_limit(Some(new), &server.name) > find_maxmemory_and_limit(Some(old), &server.name)
    })
}

/// Lists the other workloads of the namespace that mention Redis, sorted by name.
fn list_other_workloads(own: &ObjectRef, inventory: &dyn Inventory) -> Vec<Arc<Value>> {
    let mut others = Vec::new();
    for lookup in workload_lookups(&own.namespace) {
        for other in inventory.look(&lookup).found().unwrap_or_default() {
            if ObjectRef::of(other) != *own && has_container_named_after_redis(other) {
                others.push(Arc::clone(other));
            }
        }
    }
    others.sort_by(|first, second| text_at(first, "/metadata/name").cmp(text_at(second, "/metadata/name")));
    others
}

fn common_prefix_length(first: &str, second: &str) -> usize {
    first.bytes().zip(second.bytes()).take_while(|(first, second)| first == second).count()
}
