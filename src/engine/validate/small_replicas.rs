//! Warns of a replica that can't hold the data of its master in another workload.
//!
//! It never denies, since the same release may raise both limits.

use std::cmp::Reverse;
use std::sync::Arc;

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::bound::Earlier;
use crate::engine::message::warning::format_brief_warnings;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::resource::ComponentModel;
use crate::kubernetes::{
    Inventory, Kind, KindRole, Lookup, LookupRecorder, WithMasters, list_other_redis_workloads, text_at,
};
use crate::patch::ownership;
use crate::policy::{Action, Mode, Policies, Policy};
use crate::rules::maxmemory::own_limit::find_reason_in_master;
use crate::rules::{Context, Door, Lifecycle, REPLICA_SIZE_RULE, Scene};
use crate::workload::Workload;

/// The maximum number of workloads that are read to find a master's replicas.
const MAX_REPLICA_CANDIDATES: usize = 8;

pub(crate) fn small_replica_lookups(policies: &Policies, review: &Review) -> Vec<Lookup> {
    let recorder = LookupRecorder::new(review.surroundings.inventory);
    find_small_replicas(policies, review, &recorder);
    select_lookups_of_peers(&recorder)
}

/// Lists the look-ups that show whether the default limit holds the master of a new replica.
pub(crate) fn master_lookups(policies: &Policies, review: &Review, component: &ComponentModel) -> Vec<Lookup> {
    let (new, resource) = (&*component.model, &*review.request.object);
    if review.kind != RequestKind::Workload || review.request.old.is_some() {
        return Vec::new();
    }
    let mut replicas = new.servers().filter(|server| new.is_permanent_replica_of_other_workload(server));
    let Some(replica) = replicas.find(|server| server.memory.most_bytes().is_none()) else { return Vec::new() };
    let policy = component.policy(policies, resource);
    if policies.effective_mode_of_policy(policy) != Mode::Enforce {
        return Vec::new();
    }
    let context = Context::new(Door::Admission, Lifecycle::Creating, policy.derivation);
    let recorder = LookupRecorder::new(review.surroundings.inventory);
    find_reason_in_master(&Scene::new(&context, new, component.object(resource), &recorder), replica, 0);
    select_lookups_of_peers(&recorder)
}

fn select_lookups_of_peers(recorder: &LookupRecorder) -> Vec<Lookup> {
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
        let action = assessment.policy.action_and_fallback_for(&assessment.finding).0;
        if action >= Action::Warn && assessment.find_exception_title(policies).is_none() {
            warnings.extend(format_brief_warnings(&assessment.finding, &review.request.target));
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
        return check_replica(policy, &own.model, object, &WithMasters::for_replica(&own.model.object, inventory));
    }
    if !review.old.first().is_some_and(|old| gets_more_memory(&old.model, &own.model)) {
        return Vec::new();
    }
    let mut candidates = list_other_redis_workloads(&own.model.object, inventory);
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
    violations.into_iter().map(|finding| Assessment::new(policy, finding)).collect()
}

fn gets_more_memory(old: &Workload, new: &Workload) -> bool {
    let memory =
        |workload: &Workload, name: &str| Earlier::find(workload, name).map(|found| (found.bytes, found.limit));
    new.servers().any(|server| memory(new, &server.name) > memory(old, &server.name))
}

fn common_prefix_length(first: &str, second: &str) -> usize {
    first.bytes().zip(second.bytes()).take_while(|(first, second)| first == second).count()
}
