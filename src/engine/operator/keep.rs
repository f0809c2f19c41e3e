//! Restores the owned values that were removed from the draft ("released") and that no fix wrote again. That happens in
//! `warn` and `observe` mode, if the fix is withheld, and if the Redis configuration is unreadable.

use std::collections::BTreeSet;

use super::live::derive_maxmemory_per_component;
use super::preserve::PreservedResource;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::bound::{FieldValue, refit_kept_field};
use crate::engine::capacity::default_limit::{OwnedMemory, denies_low_memory_request};
use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::request::intent::is_opted_out;
use crate::engine::resource::{ComponentModel, Resource, expand_components, find_components_reading_field};
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::operators::ResourceField;
use crate::patch::Entry;
use crate::patch::resource::{FieldEntries, ResourceDraft, has_users_original_value};
use crate::policy::Mode;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{OutputBufferClass, has_no_maxmemory};
use crate::workload::Fact;

const REQUEST: &str = "resources.requests.memory";
const LIMIT: &str = "resources.limits.memory";

/// Writes each [memory limit from a LimitRange default](crate::engine::capacity::default_limit) that must be kept, for the
/// containers that have no limit, and an owned or `previously_owned` memory request or limit.
pub(super) fn keep_limit_range_default_limits(
    assessor: &Assessor,
    preserved: &mut PreservedResource,
    previously_owned: &FieldEntries,
) {
    let fields = previously_owned.keys().chain(preserved.draft.field_mark.owned.keys());
    let amounts = fields.filter(|field| [REQUEST, LIMIT].contains(&field.directive_name_or_path_in_block()));
    let mut limits: BTreeSet<ResourceField> = amounts.map(|field| field.sibling_field_in_same_block(LIMIT)).collect();
    limits.retain(|limit| {
        limit.read_effective_value(&preserved.draft.object).is_none()
            && preserved.can_change_without_extra_restart(limit)
    });
    if limits.is_empty() || (assessor.history.stored.is_none() && !assessor.is_new_workload()) {
        return;
    }
    let draft = &mut preserved.draft;
    let components = expand_components(&draft.object, assessor.surroundings);
    for limit in &limits {
        let Some((_, component)) = find_components_reading_field(&draft.object, &components, limit).into_iter().next()
        else {
            continue;
        };
        let Some(container) = component.operator_generated_container() else { continue };
        let policy = assessor.policy_for_component(&draft.object, component);
        let is_enforced = assessor.policies.effective_mode_of_policy(policy) == Mode::Enforce;
        if is_opted_out(&draft.object) && !(is_enforced && denies_low_memory_request(policy)) {
            continue;
        }
        let request = limit.sibling_field_in_same_block(REQUEST);
        let (staying, returning) = (draft.field_mark.owned.get(&request), previously_owned.get(&request));
        let owned = OwnedMemory {
            limit: previously_owned.get(limit),
            request: staying.or(returning),
            had_limit: assessor.prior_object().is_some_and(|stored| limit.read_effective_value(stored).is_some()),
            keeps_request: staying.is_some() || (returning.is_some() && !is_enforced),
        };
        let inventory = assessor.surroundings.inventory;
        let Some(value) =
            owned.choose_default_limit_to_write(component.object(&draft.object), &container.at, inventory)
        else {
            continue;
        };
        draft.write_limit_from_limit_range(limit, &value);
        if let Some(entry) = returning.filter(|_| request.read_effective_value(&draft.object).is_none()) {
            draft.restore_owned_value(&request, entry);
        }
        if draft.field_mark.owned.contains_key(&request)
            && request.read_effective_value(&draft.object).as_ref().and_then(parse_quantity_as_bytes)
                > parse_quantity_as_bytes(&value)
        {
            draft.write_owned_value(&request, &value, None);
        }
    }
}

/// Restores the previously owned values in `previously_owned` that are still needed. `unfixed` lists the findings that remain
/// on the draft.
pub(super) fn restore_needed_owned_values(
    assessor: &Assessor,
    draft: &mut ResourceDraft,
    previously_owned: &FieldEntries,
    unfixed: &[Assessment],
) {
    let (directives, values): (Vec<_>, Vec<_>) = previously_owned
        .iter()
        .filter(|(field, _)| !draft.field_mark.owned.contains_key(field))
        .partition(|(_, entry)| entry.is_directive());
    if directives.is_empty() && values.is_empty() {
        return;
    }
    let components = expand_components(&draft.object, assessor.surroundings);
    for (field, entry) in values {
        let readers = find_components_reading_field(&draft.object, &components, field);
        // A memory limit at or below the user's own maxmemory would get the server OOM-killed.
        let is_too_low = field.directive_name_or_path_in_block() == LIMIT
            && readers.iter().any(|(_, component)| read_maxmemory(component) >= parse_quantity_as_bytes(&entry.set));
        if !is_too_low
            && has_users_original_value(&draft.object, field, entry)
            && is_owned_value_still_needed(assessor, draft, (field, &readers), unfixed)
        {
            draft.restore_owned_value(field, entry);
        }
    }
    keep_requests_within_limits(draft);
    let components = expand_components(&draft.object, assessor.surroundings);
    for (field, entry) in directives {
        restore_directive_if_needed(assessor, draft, &components, (field, entry), unfixed);
    }
}

fn restore_directive_if_needed(
    assessor: &Assessor,
    draft: &mut ResourceDraft,
    components: &[ComponentModel],
    (field, entry): (&ResourceField, &Entry),
    unfixed: &[Assessment],
) {
    let name = field.directive_name_or_path_in_block();
    // A fix has already written this directive to a different field.
    if draft.field_mark.owned.keys().any(|other| {
        other.key_of_enclosing_directive_list_or_map().is_some() && other.directive_name_or_path_in_block() == name
    }) {
        return;
    }
    let readers = find_components_reading_field(&draft.object, components, field);
    let (mut is_set, mut is_unknown) = (false, false);
    let servers = || readers.iter().filter_map(|(_, component)| component.operator_generated_redis_server());
    for server in servers() {
        match server.config.as_ref().map(|config| config.directive(name)) {
            Some(Fact::Set(_)) => is_set |= name != MAXMEMORY || !has_no_maxmemory(server),
            Some(Fact::Unset) => {}
            Some(Fact::Unknown(_)) | None => is_unknown = true,
        }
    }
    // An owned value that replaced the user's value is kept only while the user's value is unchanged.
    let replaced = field.read_effective_value(&draft.object).is_some();
    if (is_set && !replaced) || !has_users_original_value(&draft.object, field, entry) {
        draft.field_mark.waiting.insert(field.clone(), entry.clone());
        return;
    }
    if !is_unknown && !is_owned_value_still_needed(assessor, draft, (field, &readers), unfixed) {
        return;
    }
    let smallest = servers().min_by_key(|server| server.memory.limit_bytes());
    if let Some((buffer, server)) = OutputBufferClass::from_directive_name(name).zip(smallest) {
        if let Some((value, derived)) = buffer.derive_directive_value(server) {
            draft.write_owned_value(field, &value.into(), Some(&derived));
        }
        return;
    }
    let mut refitted = None;
    if name == MAXMEMORY
        && let Some((bytes, (_, first))) = entry.maxmemory_bytes().zip(readers.first())
    {
        let object = &draft.object;
        let derivation = effective_maxmemory_derivation(assessor.policy_for_component(object, first), object);
        let derived = derive_maxmemory_per_component(&readers, derivation).unwrap_or_default();
        let running =
            assessor.read_running(Resource { object, components }, field, FieldValue { bytes, derived: None });
        refitted = refit_kept_field(&derived, &running);
    }
    match refitted {
        Some(FieldValue { bytes, derived }) => {
            draft.write_owned_value(field, &size::format_redis_size(bytes).into(), derived.as_ref())
        }
        None => draft.restore_owned_value(field, entry),
    };
}

/// Returns true if a component that reads `field` still needs the owned value: either its policy is not enforced and
/// the resource has not opted out, or an unfixed finding still asks for a value in that field.
fn is_owned_value_still_needed(
    assessor: &Assessor,
    draft: &ResourceDraft,
    (field, readers): (&ResourceField, &[(usize, &ComponentModel)]),
    unfixed: &[Assessment],
) -> bool {
    let policies = assessor.policies;
    readers.iter().any(|(index, component)| {
        let mut component_findings = unfixed.iter().filter(|assessment| {
            assessment.component_index == *index
                && assessment.is_policy_action_mutate()
                && !assessment.withhold_reasons.contains(&WithholdReason::OptedOut)
                && assessment.find_exception_title(policies).is_none()
        });
        (policies.effective_mode_of_policy(assessor.policy_for_component(&draft.object, component)) != Mode::Enforce
            && !is_opted_out(&draft.object))
            || component_findings.any(|assessment| {
                (assessment.fix_writes_operator_field(field) && !assessment.is_unschedulable())
                    || assessment.missing_directive() == Some(field.directive_name_or_path_in_block())
            })
    })
}

fn read_maxmemory(component: &ComponentModel) -> Option<u64> {
    Some(component.operator_generated_redis_server()?.config.as_ref()?.maxmemory.value()?.value)
}

/// Lowers an owned memory request or raises an owned memory limit if the request exceeds the limit, which Kubernetes
/// rejects.
pub(super) fn keep_requests_within_limits(draft: &mut ResourceDraft) {
    for field in draft.field_mark.owned.keys().cloned().collect::<Vec<_>>() {
        let [request, limit] =
            [REQUEST, LIMIT].map(|name| field.sibling_field_in_same_block(name).read_effective_value(&draft.object));
        let Some((request, limit)) = request.zip(limit).filter(|(_, limit)| parse_quantity_as_bytes(limit) > Some(0))
        else {
            continue;
        };
        if parse_quantity_as_bytes(&request) > parse_quantity_as_bytes(&limit) {
            match field.directive_name_or_path_in_block() {
                REQUEST => draft.write_owned_value(&field, &limit, None),
                LIMIT => draft.write_owned_value(&field, &request, None),
                _ => continue,
            };
        }
    }
}
