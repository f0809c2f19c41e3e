//! Memory requests of a workload that runs already. Admission can't see the nodes, and a Pod that fits none stays Pending.
//! So a request is raised only where Plimsoll owns it, or where the owner of the workload chose that.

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
    /// Makes the fixes Unsafe that raise a request which has to stay. A rollback is raised no further than its revision was. A
    /// withheld request that has run is excused: the stored one or more, or that of an earlier revision.
    pub(crate) fn keep_requests(&self, found: &mut [Assessment], resource: &Value, part: &Part) {
        let Some(stored) = self.stored else { return self.keep_last_requests(found, resource, part) };
        if !self.keeps_requests {
            return;
        }
        let old = if part.expanded.is_some() { find_part(self.old, part.name()) } else { Some(part) };
        let Some(old) = old else { return }; // A component that is added has no Pods.
        let object = part.object(resource);
        for one in found.iter_mut().filter(|one| one.is_safe()) {
            let Some((key, at)) = raised_request(&one.violation, object) else { continue };
            let request = at.find(object).and_then(bytes);
            if self.obeys_request && request < stored_request(old.object(stored.object), &key) {
                one.withhold("a Pod waits for a node; delete it if it stays Pending", false);
                continue;
            }
            let Some(revision) = self.revision else {
                let is_adopted = derivation_for(one.policy, resource).existing == Existing::AtRollout;
                let is_given_back = self.context(resource, part).owned.is_waiting(&key.container, REQUEST)
                    && request < stored_request(old.object(stored.object), &key);
                if !is_adopted
                    && !is_given_back
                    && !self.owned_in_stored(stored, resource, old).entries.contains_key(&key)
                {
                    one.withhold("it might then fit on no node", true);
                    if stored_request(old.object(stored.object), &key).is_some_and(|old| request >= Some(old)) {
                        one.hold(Hold::RanAsItIs);
                    }
                }
                continue;
            };
            if let Some(entry) = revision.mark.entries.get(&key).filter(|entry| request < bytes(&entry.set)) {
                raise_at_most(&mut one.violation, &entry.set);
            } else {
                one.withhold("this revision ran with it", false);
                one.hold(Hold::RanAsItIs);
            }
        }
    }

    /// Withholds the raise of a request that was below its limit before the workload was deleted.
    fn keep_last_requests(&self, found: &mut [Assessment], resource: &Value, part: &Part) {
        for one in found.iter_mut().filter(|one| one.is_safe()) {
            let Some((key, _)) = raised_request(&one.violation, part.object(resource)) else { continue };
            let Some(ran) = self.find_last_run(part, &key.container).map(|ran| &ran.memory) else { continue };
            let was_lower = ran.request.as_ref().is_some_and(|request| Some(request.bytes) < ran.limit_bytes());
            if was_lower && derivation_for(one.policy, resource).existing != Existing::AtRollout {
                one.withhold("it ran with less, and might then fit on no node", true);
            }
        }
    }

    /// Returns the owned values that a stored component holds.
    fn owned_in_stored(&self, stored: MarkedObject, resource: &Value, old: &Part) -> Mark {
        let Some(component) = old.component() else { return stored.mark.owned.clone() };
        let listed = self.mark_of(resource, old, &self.marked(resource).owned);
        ParsedMark::new(&component.object, MarkContent { listed, ..MarkContent::default() }).owned
    }
}

fn raise_at_most(finding: &mut Violation, most: &Value) {
    if let Some(fix) = &mut finding.fix
        && let [Edit::Set { value, .. }, ..] = fix.edits.as_mut_slice()
        && bytes(most) < bytes(value)
    {
        value.clone_from(most);
        fix.description = format!("raise the request to {}, with which this revision ran", plain(most));
        finding.remarks.retain(|remark| !matches!(remark, Remark::MoreToSchedule { .. }));
    }
}

/// The request that a fix sets, if it does nothing else but write the default limit behind it.
fn raised_request<'f>(finding: &'f Finding, object: &Value) -> Option<(Key, &'f Pointer)> {
    let [Edit::Set { at, .. }, ..] = finding.fix.as_ref()?.edits.as_slice() else { return None };
    patch::key_of(object, at).filter(|key| key.path == REQUEST).map(|key| (key, at))
}

/// The memory that a stored container asks for, in bytes: without a request, its limit.
fn stored_request(stored: &Value, key: &Key) -> Option<u64> {
    let container = patch::container_at(stored, &key.container)?.find(stored)?;
    ["/resources/requests/memory", "/resources/limits/memory"].iter().find_map(|at| bytes(json::at(container, at)?))
}
