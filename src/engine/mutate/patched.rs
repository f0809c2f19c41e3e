//! The verdict of a mutation: the patch, and what it fixes.

use json_patch::PatchOperation;
use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::verdict::{FIXED, Judged, Verdict};
use crate::patch;
use crate::policy::Action;
use crate::rules::Violation;

/// The changes to a workload or an operator's resource; none by default.
#[derive(Default)]
pub(crate) struct Mutation<'p> {
    /// The object to store; `None` for the one that was received.
    pub(crate) object: Option<Value>,
    /// The findings whose fixes are news to the user.
    pub(crate) fixed: Vec<Violation>,
    /// The findings that are left after the fixes.
    pub(crate) left: Vec<Assessment<'p>>,
    pub(crate) warnings: Vec<String>,
}

impl Mutation<'_> {
    /// Returns a mutation that fixes nothing.
    pub(crate) fn storing(object: Value) -> Self {
        Self { object: Some(object), ..Self::default() }
    }

    /// Returns the JSON patch from the received object to the one to store.
    pub(crate) fn diff(&self, received: &Value) -> Vec<PatchOperation> {
        self.object.as_ref().map_or_else(Vec::new, |object| patch::diff(received, object))
    }
}

/// The verdict of a patch that applies the fixes of these findings. It has no warnings yet.
pub(crate) fn patched(patch: Vec<PatchOperation>, applied: &[Violation]) -> Verdict {
    let mut verdict = Verdict { patch, ..Verdict::default() };
    for violation in applied {
        verdict.judged.push(Judged::new(violation.clone().into_finding(), Action::Mutate, None));
    }
    if !applied.is_empty() {
        let mut ids: Vec<&str> = applied.iter().map(|finding| finding.rule.as_str()).collect();
        ids.sort_unstable();
        ids.dedup();
        verdict.audit_annotations.insert(FIXED.to_owned(), ids.join(","));
    }
    verdict
}
