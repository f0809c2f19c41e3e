//! A derived maxmemory in the mounted ConfigMap, where a policy wants it there (`delivery: configmap`), and with it the
//! maxmemory-policy and the limits on output buffers that the policy gives to servers without them.
//!
//! It is written if exactly one known workload reads the ConfigMap and has no maxmemory: when the ConfigMap is created
//! and no Pod of the workload is ready (it may be recreated, or optional); later only if it had an owned line. A
//! maxmemory from the user replaces that line, which comes back when the user's goes.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::purpose::would_wake_eviction;
use crate::engine::findings::evaluate::Scope;
use crate::engine::purpose::find_purpose;
use crate::engine::request::related::RelatedWorkload;
use crate::engine::request::review::Review;
use crate::engine::verdict::{Operation, Verdict};
use crate::kubernetes::{Layered, ObjectRef, Pointer, json};
use crate::patch::{self, Line, Mark};
use crate::policy::{Mode, Policies, Policy, Target};
use crate::rules::maxmemory::size;
use crate::rules::{Context, Cost, Derived, Door, Edit, Lifecycle, MAXMEMORY_POLICY, OwnedValues, Scene};
use crate::workload::{Container, ExternalSetting, Workload};

/// The directive that is written.
const MAXMEMORY: &str = "maxmemory";

/// The lines that were owned before a request.
struct OwnedLines {
    lines: Vec<Line>,
    /// Whether they are only kept, not derived anew: under `warn` and `observe`, and when they come back. A rollback applies
    /// the ConfigMap while the workload still has the later limit.
    are_kept: bool,
}

pub(crate) fn patch_config_map(policies: &Policies, review: &Review) -> Verdict {
    let request = review.request;
    let policy = choose_policy(policies, review);
    let is_enforced = policies.mode(policy) == Mode::Enforce;
    // An owned line that arrives with a CREATE counts as already present.
    let stored = request.old.as_deref().unwrap_or(&request.object);
    let present = patch::lines(stored);
    let is_created = request.operation == Operation::Create;
    let are_kept = !is_enforced || present.is_empty();
    let earlier = OwnedLines { lines: if is_created { present } else { patch::marked_lines(stored) }, are_kept };
    if earlier.lines.is_empty() && !(is_enforced && is_created && policy.adds_to_config_map(MAXMEMORY)) {
        return Verdict::default();
    }
    let mut object = (*request.object).clone();
    patch::take_out_lines(&mut object);
    let wanted = wanted_lines(policies, policy, review, &earlier, &object);
    if wanted.is_empty() {
        patch::keep_lines(&mut object, stored);
    }
    for line in &wanted {
        if patch::put_line(&mut object, line).is_err() {
            return Verdict::default();
        }
    }
    if !is_created && patch::lines(&object).is_empty() {
        Mark::of(stored).write(&mut object); // The lines wait until the user's maxmemory goes.
    }
    let warnings = if earlier.lines.is_empty() { warn_of_costs(review, &wanted) } else { Vec::new() };
    Verdict { patch: patch::diff(&request.object, &object), warnings, ..Verdict::default() }
}

/// Says what the first lines cost the server that reads them.
fn warn_of_costs(review: &Review, lines: &[Line]) -> Vec<String> {
    let Some(related) = review.related.first() else { return Vec::new() };
    let with_object = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let Some(workload) = review.surroundings.with(&with_object).read_workload(&related.object) else {
        return Vec::new();
    };
    let Some(server) = workload.servers().next() else { return Vec::new() };
    let writes_policy = lines.iter().any(|line| line.name == MAXMEMORY_POLICY);
    let mut warnings = Vec::new();
    for Line { name, value, .. } in lines {
        // A new eviction policy decides what the maxmemory costs.
        if name == MAXMEMORY && writes_policy {
            continue;
        }
        if let Some(cost) = Cost::of_directive(server, name, value) {
            warnings.push(format!("`{name} {value}` is added; cost: {cost}"));
        }
    }
    warnings
}

/// The policy of the one workload that reads the ConfigMap; of the namespace where none is seen.
pub(crate) fn choose_policy<'a>(policies: &'a Policies, review: &Review) -> &'a Policy {
    match review.related.first() {
        Some(RelatedWorkload { workload, object }) => policies.of(&Target::workload(workload, object)),
        None => policies.of(&Target::namespace(&review.request.target.namespace)),
    }
}

/// The lines that `object` should end with, based on the one workload that reads it. `object` has no owned lines.
fn wanted_lines(
    policies: &Policies,
    policy: &Policy,
    review: &Review,
    earlier: &OwnedLines,
    object: &Value,
) -> Vec<Line> {
    let Some((maxmemory, workload)) = maxmemory_line(policy, review, earlier, object) else { return Vec::new() };
    let before = &earlier.lines;
    if before.is_empty() && wakes_eviction(policies, policy, review, &workload) {
        return Vec::new();
    }
    let mut beside = policy_lines(policies, review, &workload, &maxmemory);
    if earlier.are_kept && !before.is_empty() {
        beside.clone_from(before);
        beside.retain(|line| line.name != MAXMEMORY && is_unset(&workload, &line.name));
    }
    let mut lines = vec![maxmemory];
    for line in beside {
        // We do not set an eviction policy on data that was never evicted.
        if before.is_empty() || before.iter().any(|previous| previous.name == line.name) {
            lines.push(line);
        }
    }
    lines
}

/// Returns true if a first maxmemory would make a queue or store evict keys.
fn wakes_eviction(policies: &Policies, policy: &Policy, review: &Review, workload: &Workload) -> bool {
    let Some(related) = review.related.first() else { return false };
    let context = Context::new(Door::Admission, Lifecycle::Creating, policy.derivation);
    let scene = Scene::new(&context, workload, &related.object, review.surroundings.inventory);
    let Some(purpose) = find_purpose(policies, policy, &scene) else { return false };
    workload.servers().any(|server| would_wake_eviction(policy, &purpose, server))
}

fn is_unset(workload: &Workload, directive: &str) -> bool {
    let mut configs = workload.servers().filter_map(|server| server.config.as_ref());
    configs.all(|config| config.directive(directive).is_unset())
}

/// What the policy gives to a server together with a maxmemory.
fn policy_lines(policies: &Policies, review: &Review, workload: &Workload, maxmemory: &Line) -> Vec<Line> {
    let Some(related) = review.related.first() else { return Vec::new() };
    let policy = Some(choose_policy(policies, review));
    let assessor = Assessor { policy, scope: Scope::Builtin, ..Assessor::new(policies, review.surroundings) };
    let mut bounded = workload.clone();
    for server in workload.servers() {
        let (container, value) = (server.name.clone(), Some(maxmemory.value.clone()));
        bounded.assume(&ExternalSetting { container, name: MAXMEMORY.to_owned(), value });
    }
    let mut lines = Vec::new();
    for one in assessor.assess_workload(&related.object, &Arc::new(bounded)) {
        if one.reported_with() != Some(size::MAXMEMORY) || !one.is_asked_for() {
            continue;
        }
        for edit in one.edits().iter().cloned() {
            if let Edit::Directive { name, value, derived, .. } = edit {
                lines.push(Line { key: maxmemory.key.clone(), name, value, derived });
            }
        }
    }
    lines
}

/// The line of maxmemory, and the workload that reads it.
fn maxmemory_line(
    policy: &Policy,
    review: &Review,
    earlier: &OwnedLines,
    object: &Value,
) -> Option<(Line, Arc<Workload>)> {
    let lines = &earlier.lines;
    let [RelatedWorkload { object: reader, .. }] = review.related.as_slice() else { return None };
    if review.has_unread || (lines.is_empty() && is_ready(reader)) {
        return None;
    }
    let without_lines = Layered::with(review.surroundings.inventory, Arc::new(object.clone()));
    let workload = review
        .surroundings
        .with(&without_lines)
        .read_workload(reader)
        .filter(|workload| workload.operator.is_none())?;
    let servers: Vec<&Container> = workload.servers().collect();
    let [server] = *servers.as_slice() else { return None };
    let key = winning_key(server, &ObjectRef::of(object))?;
    let before = lines.iter().find(|line| line.key == key && line.name == size::MAXMEMORY);
    if before.is_none() && !lines.is_empty() {
        return None;
    }
    let mut owned: OwnedValues = before.iter().map(|line| line.owned_by(&server.name)).collect();
    if let Some(derived) = before.and_then(|line| line.derived.as_ref()) {
        owned.derived_by(&server.name, &derived.by);
    }
    let context = Context::new(Door::Admission, Lifecycle::Creating, policy.derivation).owned(owned);
    let line = match (before, derive_line(&context, &workload, server, key)) {
        (Some(before), Some(derived)) if earlier.are_kept && !is_lower(&derived, before) => before.clone(),
        (before, derived) => derived.or_else(|| before.cloned())?,
    };
    Some((line, workload))
}

fn derive_line(context: &Context, workload: &Workload, server: &Container, key: String) -> Option<Line> {
    let (limit, text) = server.memory.limit_bytes().zip(server.memory.limit_text())?;
    let maxmemory = context.maxmemory_for(workload, server, limit)?;
    let derived = Some(Derived { limit: text, by: context.derivation.name() });
    Some(Line { key, name: size::MAXMEMORY.to_owned(), value: size::directive(maxmemory), derived })
}

fn is_lower(line: &Line, other: &Line) -> bool {
    size::of_directive(&line.value) < size::of_directive(&other.value)
}

/// Whether any Pod of a stored workload serves, and so may hold data.
fn is_ready(workload: &Value) -> bool {
    let counts =
        ["/status/readyReplicas", "/status/numberReady"].iter().filter_map(|at| json::at(workload, at)?.as_u64());
    counts.sum::<u64>() > 0
}

/// The key of the ConfigMap that the server reads last, where it has no maxmemory yet.
fn winning_key(server: &Container, config_map: &ObjectRef) -> Option<String> {
    let config = server.config.as_ref()?;
    // A key of `binaryData` can't get lines.
    let last = config
        .files
        .last()
        .filter(|place| place.object == *config_map && place.at.is_within(&Pointer::new("/data")))?;
    if config.maxmemory.is_unknown() || config.maxmemory.value().is_some_and(|set| set.value > 0) {
        return None;
    }
    last.at.segments().last()
}
