//! Restricts fixes to the memory requests of a workload that is already running. Admission may be unable to read the
//! nodes, and a Pod that fits no node stays Pending. A request is therefore raised only if Plimsoll owns it, or if the
//! user opted in.

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::bound::find_maxmemory;
use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::request::copy_origin::CopyOrigin;
use crate::engine::resource::{ComponentModel, find_component};
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{Pointer, Quantity, json, scalar_to_string};
use crate::patch::ownership::{MEMORY_REQUEST_PATH, MarkContent, MarkedObject, ParsedMark};
use crate::patch::{self, Entry, Key, Mark};
use crate::rules::{Edit, Existing, Finding, ViolationRemark};
use crate::workload::declared_pod_request;

impl Assessor<'_, '_> {
    /// Withholds the fixes that would raise a memory request that must stay as it is. In a rollback, a request is
    /// raised at most to the value of the restored revision, or of a bound that stays. A withheld finding is not denied
    /// if the request is at least the stored request, or is the request of a previous revision.
    pub(crate) fn withhold_request_raises_for_running_pods(
        &self,
        assessments: &mut [Assessment],
        resource: &Value,
        component: &ComponentModel,
    ) {
        if CopyOrigin::from_object(resource) == Some(CopyOrigin::Synced) {
            return keep_requests_of_synced_pod(assessments, resource);
        }
        let Some(stored) = self.history.stored else {
            return self.withhold_request_raises_after_recreate(assessments, resource, component);
        };
        if !self.history.keeps_stored_memory_requests {
            return;
        }
        let old = if component.expanded.is_some() {
            find_component(self.history.old_components, component.name())
        } else {
            Some(component)
        };
        let Some(old) = old else { return }; // A newly added component has no running Pods.
        let object = component.object(resource);
        for assessment in assessments.iter_mut().filter(|assessment| assessment.has_safe_fix()) {
            let Some((key, at)) = find_request_set_by_fix(&assessment.finding, object) else { continue };
            let request = if key.is_of_pod() {
                component.model.pod_request_bytes()
            } else {
                at.find(object).and_then(parse_quantity_as_bytes)
            };
            let stored_request = stored_request_bytes(old.object(stored.object), &key);
            let is_lowered = request < stored_request;
            if self.history.accepts_lowered_memory_request && is_lowered {
                assessment.withhold_fix_as_risky("a Pod waits for a node; delete it if it stays Pending", false);
                continue;
            }
            let Some(revision) = self.history.rollback_revision else {
                let is_adopted =
                    effective_maxmemory_derivation(assessment.policy, resource).existing == Existing::AtRollout;
                let is_released_by_user = is_lowered
                    && self
                        .build_rule_context(resource, component)
                        .owned
                        .is_waiting(&key.container, MEMORY_REQUEST_PATH);
                if !is_adopted
                    && !is_released_by_user
                    && !self.owned_values_of_stored_component(stored, resource, old).entries.contains_key(&key)
                {
                    assessment.withhold_fix_as_risky("it might then fit on no node", true);
                    if stored_request.is_some() && !is_lowered {
                        assessment.add_withhold_reason(WithholdReason::RanWithSameRequest);
                    }
                }
                continue;
            };
            // The ConfigMap may have lost its maxmemory just before this update.
            let is_bounded = find_maxmemory(self.history.find_old(component), &key.container).is_some()
                || self.read_last_bound(&key.container).is_some_and(|last| last.maxmemory.is_some());
            let present = stored_request.filter(|_| revision.keeps_bound && is_bounded);
            cap_request_at_rollback(assessment, request, present, revision.mark.entries.get(&key));
        }
    }

    /// For a recreated workload, withholds the fix that raises a memory request if the deleted workload ran with a
    /// request below its limit.
    fn withhold_request_raises_after_recreate(
        &self,
        assessments: &mut [Assessment],
        resource: &Value,
        component: &ComponentModel,
    ) {
        for assessment in assessments.iter_mut().filter(|assessment| assessment.has_safe_fix()) {
            let Some((key, _)) = find_request_set_by_fix(&assessment.finding, component.object(resource)) else {
                continue;
            };
            let was_lower = if key.is_of_pod() {
                let last = self.history.find_model_before_deletion(component);
                last.is_some_and(|last| last.pod_request_bytes() < last.pod_limit_bytes())
            } else {
                self.history.find_container_before_deletion(component, &key.container).is_some_and(|last| {
                    last.memory.request.as_ref().is_some_and(|request| Some(request.bytes) < last.memory.limit_bytes())
                })
            };
            if was_lower && effective_maxmemory_derivation(assessment.policy, resource).existing != Existing::AtRollout
            {
                assessment.withhold_fix_as_risky("it ran with less, and might then fit on no node", true);
            }
        }
    }

    /// Returns the owned values that the stored component `stored_component` contains.
    fn owned_values_of_stored_component(
        &self,
        stored: MarkedObject,
        resource: &Value,
        stored_component: &ComponentModel,
    ) -> Mark {
        let Some(component) = stored_component.component() else { return stored.mark.owned.clone() };
        let listed = self.build_component_mark_from_fields(
            resource,
            stored_component,
            &self.read_owned_operator_fields(resource).owned,
        );
        ParsedMark::from_content(&component.object, MarkContent { listed, ..MarkContent::default() }).owned
    }
}

/// Lets a rollback raise `request` to the higher of the `present` one that stays, and the `earlier` one of its revision.
fn cap_request_at_rollback(
    assessment: &mut Assessment,
    request: Option<u64>,
    present: Option<u64>,
    earlier: Option<&Entry>,
) {
    if present > request.max(earlier.and_then(Entry::amount_bytes)) {
        let present = present.map(|bytes| Quantity::of_bytes(bytes).to_string());
        cap_request_fix(&mut assessment.finding, &present.into(), "it");
    } else if let Some(entry) = earlier.filter(|entry| request < entry.amount_bytes()) {
        cap_request_fix(&mut assessment.finding, &entry.set, "this revision");
    } else {
        assessment.withhold_fix_as_risky("this revision ran with it", false);
        assessment.add_withhold_reason(WithholdReason::RanWithSameRequest);
    }
}

/// vcluster resizes its copy of a Pod back to the original's requests, and gets stuck if that changes the QoS class.
fn keep_requests_of_synced_pod(assessments: &mut [Assessment], pod: &Value) {
    let is_request = |edit: &Edit| matches!(edit, Edit::Set { at, .. } if at.as_str().contains("/resources/requests/"));
    for assessment in assessments.iter_mut().filter(|assessment| assessment.has_safe_fix()) {
        if find_request_set_by_fix(&assessment.finding, pod).is_some() {
            assessment.withhold_fix_as_risky(CopyOrigin::Synced.reason(), false);
        } else if let Some(fix) = &mut assessment.finding.fix {
            fix.edits.retain(|edit| !is_request(edit));
            assessment.finding.remarks.retain(|remark| !matches!(remark, ViolationRemark::AddedMemoryRequest { .. }));
        }
    }
}

/// Lowers the request that a fix sets to `most`, with which `what` ran. Returns false if it is not higher.
pub(super) fn cap_request_fix(finding: &mut Finding, most: &Value, what: &str) -> bool {
    if let Some(fix) = &mut finding.fix
        && let [Edit::Set { value, .. }, ..] = fix.edits.as_mut_slice()
        && parse_quantity_as_bytes(most) < parse_quantity_as_bytes(value)
    {
        value.clone_from(most);
        fix.description = format!("raise the request to {}, with which {what} ran", scalar_to_string(most));
        finding.remarks.retain(|remark| !matches!(remark, ViolationRemark::AddedMemoryRequest { .. }));
        return true;
    }
    false
}

/// Returns the mark key and the pointer of the memory request that a finding's fix sets in its first edit; `None` for
/// any other fix. A further edit only writes the default limit.
fn find_request_set_by_fix<'f>(finding: &'f Finding, object: &Value) -> Option<(Key, &'f Pointer)> {
    let [Edit::Set { at, .. }, ..] = finding.fix.as_ref()?.edits.as_slice() else { return None };
    patch::key_of(object, at).filter(|key| key.path == MEMORY_REQUEST_PATH).map(|key| (key, at))
}

/// Returns the memory request of a stored container or Pod in bytes, as the API server defaults it.
fn stored_request_bytes(stored: &Value, key: &Key) -> Option<u64> {
    if key.is_of_pod() {
        return declared_pod_request(patch::holder_at(stored, key)?.find(stored)?);
    }
    let container = patch::container_at(stored, &key.container)?.find(stored)?;
    ["/resources/requests/memory", "/resources/limits/memory"]
        .iter()
        .find_map(|at| parse_quantity_as_bytes(json::at(container, at)?))
}
