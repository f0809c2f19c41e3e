//! Advice on a low memory request, for the cases in which raising the request in the manifest would not help.

use super::action::action_at_admission;
use super::ratchet::PriorFindings;
use crate::engine::assess::assessment::Assessment;
use crate::engine::request::review::Review;
use crate::engine::resource::{ComponentModel, find_component};
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::scalar_to_string;
use crate::patch::ownership::Record;
use crate::patch::ownership::receipt::has_valid_receipt;
use crate::patch::{self, resource};
use crate::policy::Action;
use crate::rules::{SettingGroup, setting_group_of_rule};
use crate::workload::Amount;

/// Replaces the advice on a low memory request if another webhook lowered the request, or if the user lowered it and is
/// denied. The actions don't change.
pub(super) fn replace_memory_request_advice(
    review: &Review,
    prior_findings: &PriorFindings,
    assessments: &mut [Assessment],
) {
    for assessment in assessments
        .iter_mut()
        .filter(|assessment| setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::Request))
    {
        let Some(component) = review
            .new
            .get(assessment.component_index)
            .filter(|_| !assessment.fix_edits().is_empty() && assessment.capacity_shortage_reason().is_none())
        else {
            continue;
        };
        let container =
            component.model.redis_containers().find(|container| container.name == assessment.finding.subject);
        let request = if component.model.pod_memory.is_unset() {
            container.and_then(|container| container.memory.request.as_ref())
        } else {
            component.model.pod_memory.request.as_ref()
        };
        let Some(request) = request else { continue };
        if let Some(raised) = find_owned_memory_request_lowered_by_webhook(review, assessment, request) {
            assessment.finding.replace_fix_with_advice(format!(
                "another mutating webhook changed it after Plimsoll had set {raised}: have that webhook skip this workload, \
                 or set the limit to {} too",
                request.text
            ));
        } else if is_memory_request_lowered(find_component(&review.old, component.name()), assessment, request)
            && action_at_admission(review, assessment, prior_findings) == Action::Deny
        {
            let raise = assessment.finding.fix.as_ref().map(|fix| fix.description.clone()).unwrap_or_default();
            assessment.finding.replace_fix_with_advice(format!(
                "{raise}; or, to get a Pending Pod onto a node, lower the limit to {} too if the data \
                 fits, and delete that Pod",
                request.text
            ));
        }
    }
}

/// Returns true if an update lowers the memory request to a value above zero.
fn is_memory_request_lowered(old: Option<&ComponentModel>, assessment: &Assessment, memory_request: &Amount) -> bool {
    let container =
        old.and_then(|old| old.model.redis_containers().find(|container| container.name == assessment.finding.subject));
    let Some(memory) = container.map(|container| &container.memory) else { return false };
    let of_container = memory.request.as_ref().or(memory.limit.as_ref()).map(|amount| amount.bytes);
    let old_request = old.and_then(|old| old.model.pod_request_bytes()).or(of_container);
    memory_request.bytes > 0 && old_request > Some(memory_request.bytes)
}

/// Returns the memory request that Plimsoll wrote while mutating this admission request, if the object has a lower
/// value at validation.
fn find_owned_memory_request_lowered_by_webhook(
    review: &Review,
    assessment: &Assessment,
    memory_request: &Amount,
) -> Option<String> {
    let received = review.received();
    // A mark that this request's mutation didn't write may be older than the user's own change.
    let is_mutated = match review.request.old.as_deref() {
        Some(stored) => has_valid_receipt(stored, received.mark),
        None => review.operator.is_some() || Record::from_mark(&received.mark.content).is_some(),
    };
    let key = match assessment.field_writes.first() {
        Some(write) => resource::mark_key_for_field(&write.field),
        None => patch::key_of(received.object, &memory_request.at)?,
    };
    let set = &received.all_mark_entries().entries.get(&key)?.set;
    (is_mutated && parse_quantity_as_bytes(set)? > memory_request.bytes).then(|| scalar_to_string(set))
}
