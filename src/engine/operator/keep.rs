//! Keeps the owned values that no fix has written again: under `warn` and `observe`, where the fix is withheld, and where
//! the configuration can't be seen.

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

/// Writes the [limits from a default](crate::engine::capacity::default_limit) that have to stay, in these open `limits`.
pub(super) fn keep_default_limits(assessor: &Assessor, draft: &mut Draft, released: &Entries, limits: &[Field]) {
    if limits.is_empty() {
        return;
    }
    let parts = expand_parts(&draft.object, assessor.surroundings);
    for limit in limits {
        let Some((_, part)) = find_readers(&draft.object, &parts, limit).into_iter().next() else { continue };
        let Some(container) = part.container() else { continue };
        let policy = assessor.policy_of(&draft.object, part);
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
        let Some(value) = owned.choose_limit(part.object(&draft.object), &container.at, inventory) else { continue };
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

/// Lists the limits beside which an amount is owned, and which the resource lacks.
pub(super) fn list_open_limits(draft: &Draft, released: &Entries) -> Vec<Field> {
    let amounts = released.keys().chain(draft.marked.owned.keys()).filter(|it| [REQUEST, LIMIT].contains(&it.name()));
    let limits: BTreeSet<Field> = amounts.map(|field| field.sibling(LIMIT)).collect();
    limits.into_iter().filter(|limit| limit.get(&draft.object).is_none()).collect()
}

/// Puts back the `released` values that are still needed. `left` are the findings on the draft.
pub(super) fn keep_released(assessor: &Assessor, draft: &mut Draft, released: &Entries, left: &[Assessment]) {
    let (directives, values): (Vec<_>, Vec<_>) = released
        .iter()
        .filter(|(field, _)| !draft.marked.owned.contains_key(field))
        .partition(|(_, entry)| entry.is_directive());
    if directives.is_empty() && values.is_empty() {
        return;
    }
    let parts = expand_parts(&draft.object, assessor.surroundings);
    for (field, entry) in values {
        let readers = find_readers(&draft.object, &parts, field);
        // A limit that can't hold the user's own maxmemory would kill the server.
        let is_too_low =
            field.name() == LIMIT && readers.iter().any(|(_, part)| maxmemory_of(part) >= bytes(&entry.set));
        if !is_too_low
            && has_original(&draft.object, field, entry)
            && is_wanted(assessor, draft, (field, &readers), left)
        {
            draft.put_back(field, entry);
        }
    }
    fit_amounts(draft);
    let parts = expand_parts(&draft.object, assessor.surroundings);
    for (field, entry) in directives {
        keep_directive(assessor, draft, &parts, (field, entry), left);
    }
}

fn keep_directive(
    assessor: &Assessor,
    draft: &mut Draft,
    parts: &[Part],
    (field, entry): (&Field, &Entry),
    left: &[Assessment],
) {
    // It went to another field.
    if draft.marked.owned.keys().any(|other| other.via().is_some() && other.name() == field.name()) {
        return;
    }
    let readers = find_readers(&draft.object, parts, field);
    let (mut is_set, mut is_unknown) = (false, false);
    for server in readers.iter().filter_map(|(_, part)| part.server()) {
        match server.config.as_ref().map(|config| config.directive(field.name())) {
            Some(Fact::Set(_)) => is_set |= field.name() != MAXMEMORY || !is_unbounded(server),
            Some(Fact::Unset) => {}
            Some(Fact::Unknown(_)) | None => is_unknown = true,
        }
    }
    // A value that replaced the user's own is kept while that one is unchanged.
    let replaced = field.get(&draft.object).is_some();
    if (is_set && !replaced) || !has_original(&draft.object, field, entry) {
        draft.marked.waiting.insert(field.clone(), entry.clone());
        return;
    }
    if !is_unknown && !is_wanted(assessor, draft, (field, &readers), left) {
        return;
    }
    let smallest =
        readers.iter().filter_map(|(_, part)| part.server()).min_by_key(|server| server.memory.limit_bytes());
    if let Some((buffer, server)) = Buffer::of_directive(field.name()).zip(smallest) {
        if let Some((value, derived)) = buffer.derive(server) {
            draft.put(field, &value.into(), Some(&derived));
        }
        return;
    }
    let derivation = readers.first().map(|(_, part)| assessor.policy_of(&draft.object, part).derivation);
    if let Some(derivation) = derivation
        && let Some(running) = entry.maxmemory_bytes()
        && let Some(higher) = derive_lowest(&readers, derivation, field)
        && higher.maxmemory() > Some(running)
        && let Some(earlier) = assessor.return_to_earlier(&higher, running)
    {
        draft.put(field, &earlier.value, earlier.derived.as_ref());
        return;
    }
    let is_lowered =
        field.name() == MAXMEMORY && assessor.lowers_limit(Resource { object: &draft.object, parts }, field);
    let lower = derivation.filter(|_| is_lowered).and_then(|derivation| derive_highest(&readers, derivation, field));
    match lower.filter(|lower| lower.maxmemory() < entry.maxmemory_bytes()) {
        Some(lower) => draft.put(field, &lower.value, lower.derived.as_ref()),
        None => draft.put_back(field, entry),
    };
}

/// Returns true if no rule is applied to a field's readers, or one still asks for a value there.
fn is_wanted(
    assessor: &Assessor,
    draft: &Draft,
    (field, readers): (&Field, &[(usize, &Part)]),
    left: &[Assessment],
) -> bool {
    let policies = assessor.policies;
    readers.iter().any(|(index, part)| {
        let mut own = left.iter().filter(|one| {
            one.part == *index
                && one.is_asked_for()
                && !one.holds.contains(&Hold::OptedOut)
                && one.exception(policies).is_none()
        });
        (policies.mode(assessor.policy_of(&draft.object, part)) != Mode::Enforce && !is_opted_out(&draft.object))
            || own.any(|one| {
                (one.writes_to(field) && !one.is_unschedulable()) || one.added_directive() == Some(field.name())
            })
    })
}

fn maxmemory_of(part: &Part) -> Option<u64> {
    Some(part.server()?.config.as_ref()?.maxmemory.value()?.value)
}

/// Moves an owned amount where the request would be above the limit, which Kubernetes refuses.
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
