//! Restores the owned values that were removed from the draft ("released") and that no fix wrote again. That happens in
//! `warn` and `observe` mode, if the fix is withheld, and if the Redis configuration is unreadable.

use std::collections::BTreeSet;

use super::live::{derive_highest, derive_lowest};
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::hold::Hold;
use crate::engine::capacity::default_limit::{OwnedMemory, demands_request};
use crate::engine::request::intent::is_opted_out;
use crate::engine::resource::{Part, Resource, expand_parts, find_readers};
use crate::kubernetes::capacity::bytes;
use crate::operators::Field;
use crate::patch::Entry;
use crate::patch::resource::{Draft, Entries, has_original};
use crate::policy::Mode;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Buffer, is_unbounded};
use crate::workload::Fact;

const REQUEST: &str = "resources.requests.memory";
const LIMIT: &str = "resources.limits.memory";

/// Writes into the unset fields `limits` each [memory limit from a LimitRange
/// default](crate::engine::capacity::default_limit) that must be kept.
pub(super) fn keep_default_limits(assessor: &Assessor, draft: &mut Draft, released: &Entries, limits: &[Field]) {
    if limits.is_empty() {
        return;
    }
    let components = expand_parts(&draft.object, assessor.surroundings);
    for limit in limits {
        let Some((_, component)) = find_readers(&draft.object, &components, limit).into_iter().next() else { continue };
        let Some(container) = component.container() else { continue };
        let policy = assessor.policy_of(&draft.object, component);
        let is_enforced = assessor.policies.mode(policy) == Mode::Enforce;
        if is_opted_out(&draft.object) && !(is_enforced && demands_request(policy)) {
            continue;
        }
        let request = limit.sibling(REQUEST);
        let (staying, returning) = (draft.marked.owned.get(&request), released.get(&request));
        let owned = OwnedMemory {
            limit: released.get(limit),
            request: staying.or(returning),
            had_limit: assessor.stored_value().is_some_and(|stored| limit.get(stored).is_some()),
            keeps_request: staying.is_some() || (returning.is_some() && !is_enforced),
        };
        let inventory = assessor.surroundings.inventory;
        let Some(value) = owned.choose_limit(component.object(&draft.object), &container.at, inventory) else {
            continue;
        };
        draft.put_default_limit(limit, &value);
        if let Some(entry) = returning.filter(|_| request.get(&draft.object).is_none()) {
            draft.put_back(&request, entry);
        }
        if draft.marked.owned.contains_key(&request)
            && request.get(&draft.object).as_ref().and_then(bytes) > bytes(&value)
        {
            draft.put(&request, &value, None);
        }
    }
}

/// Lists the memory limit fields that are unset in the draft, for the containers with an owned or `released` memory
/// request or limit.
pub(super) fn list_open_limits(draft: &Draft, released: &Entries) -> Vec<Field> {
    let amounts =
        released.keys().chain(draft.marked.owned.keys()).filter(|field| [REQUEST, LIMIT].contains(&field.name()));
    let limits: BTreeSet<Field> = amounts.map(|field| field.sibling(LIMIT)).collect();
    limits.into_iter().filter(|limit| limit.get(&draft.object).is_none()).collect()
}

/// Restores the previously owned values in `released` that are still needed. `unfixed` lists the findings that remain
/// on the draft.
pub(super) fn keep_released(assessor: &Assessor, draft: &mut Draft, released: &Entries, unfixed: &[Assessment]) {
    let (directives, values): (Vec<_>, Vec<_>) = released
        .iter()
        .filter(|(field, _)| !draft.marked.owned.contains_key(field))
        .partition(|(_, entry)| entry.is_directive());
    if directives.is_empty() && values.is_empty() {
        return;
    }
    let components = expand_parts(&draft.object, assessor.surroundings);
    for (field, entry) in values {
        let readers = find_readers(&draft.object, &components, field);
        // A memory limit at or below the user's own maxmemory would get the server OOM-killed.
        let is_too_low =
            field.name() == LIMIT && readers.iter().any(|(_, component)| maxmemory_of(component) >= bytes(&entry.set));
        if !is_too_low
            && has_original(&draft.object, field, entry)
            && is_wanted(assessor, draft, (field, &readers), unfixed)
        {
            draft.put_back(field, entry);
        }
    }
    fit_amounts(draft);
    let components = expand_parts(&draft.object, assessor.surroundings);
    for (field, entry) in directives {
        keep_directive(assessor, draft, &components, (field, entry), unfixed);
    }
}

fn keep_directive(
    assessor: &Assessor,
    draft: &mut Draft,
    components: &[Part],
    (field, entry): (&Field, &Entry),
    unfixed: &[Assessment],
) {
    // A fix has already written this directive to a different field.
    if draft.marked.owned.keys().any(|other| other.via().is_some() && other.name() == field.name()) {
        return;
    }
    let readers = find_readers(&draft.object, components, field);
    let (mut is_set, mut is_unknown) = (false, false);
    for server in readers.iter().filter_map(|(_, component)| component.server()) {
        match server.config.as_ref().map(|config| config.directive(field.name())) {
            Some(Fact::Set(_)) => is_set |= field.name() != MAXMEMORY || !is_unbounded(server),
            Some(Fact::Unset) => {}
            Some(Fact::Unknown(_)) | None => is_unknown = true,
        }
    }
    // An owned value that replaced the user's value is kept only while the user's value is unchanged.
    let replaced = field.get(&draft.object).is_some();
    if (is_set && !replaced) || !has_original(&draft.object, field, entry) {
        draft.marked.waiting.insert(field.clone(), entry.clone());
        return;
    }
    if !is_unknown && !is_wanted(assessor, draft, (field, &readers), unfixed) {
        return;
    }
    let smallest =
        readers.iter().filter_map(|(_, component)| component.server()).min_by_key(|server| server.memory.limit_bytes());
    if let Some((buffer, server)) = Buffer::of_directive(field.name()).zip(smallest) {
        if let Some((value, derived)) = buffer.derive(server) {
            draft.put(field, &value.into(), Some(&derived));
        }
        return;
    }
    let derivation = readers.first().map(|(_, component)| assessor.policy_of(&draft.object, component).derivation);
    if let Some(derivation) = derivation
        && let Some(running) = entry.maxmemory_bytes()
        && let Some(higher) = derive_lowest(&readers, derivation, field)
        && higher.maxmemory() > Some(running)
        && let Some(restored) = assessor.return_to_earlier(&higher, running)
    {
        draft.put(field, &restored.value, restored.derived.as_ref());
        return;
    }
    let is_lowered = field.name() == MAXMEMORY
        && assessor.lowers_limit(Resource { object: &draft.object, parts: components }, field);
    let lower = derivation.filter(|_| is_lowered).and_then(|derivation| derive_highest(&readers, derivation, field));
    match lower.filter(|lower| lower.maxmemory() < entry.maxmemory_bytes()) {
        Some(lower) => draft.put(field, &lower.value, lower.derived.as_ref()),
        None => draft.put_back(field, entry),
    };
}

/// Returns true if a component that reads `field` still needs the owned value: either its policy is not enforced and
/// the resource has not opted out, or an unfixed finding still asks for a value in that field.
fn is_wanted(
    assessor: &Assessor,
    draft: &Draft,
    (field, readers): (&Field, &[(usize, &Part)]),
    unfixed: &[Assessment],
) -> bool {
    let policies = assessor.policies;
    readers.iter().any(|(index, component)| {
        let mut component_findings = unfixed.iter().filter(|assessment| {
            assessment.part == *index
                && assessment.is_asked_for()
                && !assessment.holds.contains(&Hold::OptedOut)
                && assessment.exception(policies).is_none()
        });
        (policies.mode(assessor.policy_of(&draft.object, component)) != Mode::Enforce && !is_opted_out(&draft.object))
            || component_findings.any(|assessment| {
                (assessment.writes_to(field) && !assessment.is_unschedulable())
                    || assessment.added_directive() == Some(field.name())
            })
    })
}

fn maxmemory_of(component: &Part) -> Option<u64> {
    Some(component.server()?.config.as_ref()?.maxmemory.value()?.value)
}

/// Lowers an owned memory request or raises an owned memory limit if the request exceeds the limit, which Kubernetes
/// rejects.
pub(super) fn fit_amounts(draft: &mut Draft) {
    for field in draft.marked.owned.keys().cloned().collect::<Vec<_>>() {
        let [request, limit] = [REQUEST, LIMIT].map(|name| field.sibling(name).get(&draft.object));
        let Some((request, limit)) = request.zip(limit).filter(|(_, limit)| bytes(limit) > Some(0)) else { continue };
        match field.name() {
            REQUEST if bytes(&request) > bytes(&limit) => draft.put(&field, &limit, None),
            LIMIT if bytes(&request) > bytes(&limit) => draft.put(&field, &request, None),
            _ => continue,
        };
    }
}
