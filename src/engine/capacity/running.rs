//! Restricts fixes to the memory requests of a workload that is already running. Admission may be unable to read the
//! nodes, and a Pod that fits no node stays Pending. A request is therefore raised only if Plimsoll owns it, or if the
//! user opted in.

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::hold::Hold;
use crate::engine::findings::derivation::derivation_for;
use crate::engine::resource::{Part, find_part};
use crate::kubernetes::capacity::bytes;
use crate::kubernetes::{Pointer, json, plain};
use crate::patch::ownership::{MarkContent, MarkedObject, ParsedMark, REQUEST};
use crate::patch::{self, Key, Mark};
use crate::rules::{Edit, Existing, Finding, Remark, Violation};

impl Assessor<'_, '_> {
    /// Withholds the fixes that would raise a memory request that must stay as it is. In a rollback, a request is
    /// raised at most to the value of the restored revision. A withheld finding is not denied if the request is at
    /// least the stored request, or is the request of a previous revision.
    pub(crate) fn keep_requests(&self, assessments: &mut [Assessment], resource: &Value, component: &Part) {
        let Some(stored) = self.stored else { return self.keep_last_requests(assessments, resource, component) };
        if !self.keeps_requests {
            return;
        }
        let old = if component.expanded.is_some() { find_part(self.old, component.name()) } else { Some(component) };
        let Some(old) = old else { return }; // A newly added component has no running Pods.
        let object = component.object(resource);
        for assessment in assessments.iter_mut().filter(|assessment| assessment.is_safe()) {
            let Some((key, at)) = raised_request(&assessment.violation, object) else { continue };
            let request = at.find(object).and_then(bytes);
            if self.obeys_request && request < stored_request(old.object(stored.object), &key) {
                assessment.withhold("a Pod waits for a node; delete it if it stays Pending", false);
                continue;
            }
            let Some(revision) = self.revision else {
                let is_adopted = derivation_for(assessment.policy, resource).existing == Existing::AtRollout;
                let is_released_by_user = self.context(resource, component).owned.is_waiting(&key.container, REQUEST)
                    && request < stored_request(old.object(stored.object), &key);
                if !is_adopted
                    && !is_released_by_user
                    && !self.owned_in_stored(stored, resource, old).entries.contains_key(&key)
                {
                    assessment.withhold("it might then fit on no node", true);
                    if stored_request(old.object(stored.object), &key).is_some_and(|old| request >= Some(old)) {
                        assessment.hold(Hold::RanAsItIs);
                    }
                }
                continue;
            };
            if let Some(entry) = revision.mark.entries.get(&key).filter(|entry| request < bytes(&entry.set)) {
                raise_at_most(&mut assessment.violation, &entry.set);
            } else {
                assessment.withhold("this revision ran with it", false);
                assessment.hold(Hold::RanAsItIs);
            }
        }
    }

    /// For a recreated workload, withholds the fix that raises a memory request if the deleted workload ran with a
    /// request below its limit.
    fn keep_last_requests(&self, assessments: &mut [Assessment], resource: &Value, component: &Part) {
        for assessment in assessments.iter_mut().filter(|assessment| assessment.is_safe()) {
            let Some((key, _)) = raised_request(&assessment.violation, component.object(resource)) else { continue };
            let Some(last_memory) = self.find_last_run(component, &key.container).map(|container| &container.memory)
            else {
                continue;
            };
            let was_lower =
                last_memory.request.as_ref().is_some_and(|request| Some(request.bytes) < last_memory.limit_bytes());
            if was_lower && derivation_for(assessment.policy, resource).existing != Existing::AtRollout {
                assessment.withhold("it ran with less, and might then fit on no node", true);
            }
        }
    }

    /// Returns the owned values that the stored component `old` contains.
    fn owned_in_stored(&self, stored: MarkedObject, resource: &Value, old: &Part) -> Mark {
        let Some(component) = old.component() else { return stored.mark.owned.clone() };
        let listed = self.mark_of(resource, old, &self.marked(resource).owned);
        ParsedMark::new(&component.object, MarkContent { listed, ..MarkContent::default() }).owned
    }
}

fn raise_at_most(finding: &mut Violation, max_request: &Value) {
    if let Some(fix) = &mut finding.fix
        && let [Edit::Set { value, .. }, ..] = fix.edits.as_mut_slice()
        && bytes(max_request) < bytes(value)
    {
        value.clone_from(max_request);
        fix.description = format!("raise the request to {}, with which this revision ran", plain(max_request));
        finding.remarks.retain(|remark| !matches!(remark, Remark::MoreToSchedule { .. }));
    }
}

/// Returns the mark key and the pointer of the memory request that a finding's fix sets in its first edit; `None` for
/// any other fix. A further edit only writes the default limit.
fn raised_request<'f>(finding: &'f Finding, object: &Value) -> Option<(Key, &'f Pointer)> {
    let [Edit::Set { at, .. }, ..] = finding.fix.as_ref()?.edits.as_slice() else { return None };
    patch::key_of(object, at).filter(|key| key.path == REQUEST).map(|key| (key, at))
}

/// Returns a stored container's memory request in bytes, or its limit if it has no request.
fn stored_request(stored: &Value, key: &Key) -> Option<u64> {
    let container = patch::container_at(stored, &key.container)?.find(stored)?;
    ["/resources/requests/memory", "/resources/limits/memory"].iter().find_map(|at| bytes(json::at(container, at)?))
}
