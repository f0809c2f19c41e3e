//! Memory requests of a workload that runs already. Admission can't see the nodes, and a Pod that fits none stays Pending.
//! So a request is raised only where Plimsoll owns it, or where the owner of the workload chose that.

use serde_json::Value;

use crate::engine::findings::derivation::derivation_for;
use crate::kubernetes::capacity::bytes;
use crate::kubernetes::{Pointer, json, plain};
use crate::patch::ownership::{self, PastRevision, REQUEST};
use crate::patch::{self, Key, Mark};
use crate::policy::Policy;
use crate::rules::{Applicability, Edit, Existing, Finding, Fix, Withheld};

/// A workload that runs, and an update of it.
pub(crate) struct Running<'a> {
    stored: &'a Value,
    owned: Mark,
    /// The earlier revision to which the update goes back.
    revision: Option<&'a PastRevision>,
    /// Whether the policy or an annotation asks for raised requests.
    is_adopted: bool,
}

impl<'a> Running<'a> {
    pub(crate) fn new(policy: &Policy, stored: &'a Value, new: &Value, revision: Option<&'a PastRevision>) -> Self {
        let is_adopted = derivation_for(policy, new).existing == Existing::AtRollout;
        Self { stored, owned: ownership::still_owned(stored), revision, is_adopted }
    }

    /// Makes the fixes of `object` Unsafe that raise a request which has to stay. A rollback is raised no further than its
    /// revision was.
    pub(crate) fn withhold(&self, findings: &mut [Finding], object: &Value) {
        for finding in findings {
            let Some((key, at)) = raised_request(finding, object).map(|(key, at)| (key, at.clone())) else { continue };
            let Some(fix) = finding.fix.as_mut().filter(|fix| fix.applicability == Applicability::Safe) else {
                continue;
            };
            let Some(revision) = self.revision else {
                if !self.is_adopted && !self.owned.entries.contains_key(&key) {
                    withhold_fix(fix, "it might then fit on no node", true);
                }
                continue;
            };
            match revision.mark.entries.get(&key) {
                Some(entry) if at.find(object).and_then(bytes) < bytes(&entry.set) => raise_at_most(fix, &entry.set),
                _ => withhold_fix(fix, "this revision ran with it", false),
            }
        }
    }

    /// Whether a finding is about a withheld request that has run: the stored one or more, or that of an earlier revision.
    /// Such a finding is not denied.
    pub(crate) fn excuses(&self, finding: &Finding, object: &Value) -> bool {
        let is_withheld = finding.fix.as_ref().is_some_and(|fix| fix.withheld.is_some());
        let Some((key, at)) = raised_request(finding, object).filter(|_| is_withheld) else { return false };
        let before = stored_request(self.stored, &key);
        self.revision.is_some() || before.is_some_and(|before| at.find(object).and_then(bytes) >= Some(before))
    }
}

fn withhold_fix(fix: &mut Fix, why: &str, is_adoptable: bool) {
    fix.applicability = Applicability::Unsafe;
    fix.withheld = Some(Withheld { why: why.to_owned(), is_adoptable });
}

fn raise_at_most(fix: &mut Fix, most: &Value) {
    if let [Edit::Set { value, .. }] = fix.edits.as_mut_slice()
        && bytes(most) < bytes(value)
    {
        value.clone_from(most);
        fix.description = format!("raise the request to {}, with which this revision ran", plain(most));
    }
}

/// The request that a fix sets, if it does nothing else.
fn raised_request<'f>(finding: &'f Finding, object: &Value) -> Option<(Key, &'f Pointer)> {
    let [Edit::Set { at, .. }] = finding.fix.as_ref()?.edits.as_slice() else { return None };
    patch::key_of(object, at).filter(|key| key.path == REQUEST).map(|key| (key, at))
}

/// The memory that a stored container asks for, in bytes: without a request, its limit.
fn stored_request(stored: &Value, key: &Key) -> Option<u64> {
    let container = patch::container_at(stored, &key.container)?.find(stored)?;
    ["/resources/requests/memory", "/resources/limits/memory"].iter().find_map(|at| bytes(json::at(container, at)?))
}
