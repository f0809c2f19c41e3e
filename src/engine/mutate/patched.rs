//! The result of a mutation: the patch, and the findings that the patch fixes.

use json_patch::PatchOperation;
use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::verdict::{Judged, Verdict};
use crate::patch;
use crate::policy::Action;
use crate::rules::Finding;

/// The changes to a workload or an operator's resource. The default value changes nothing.
#[derive(Default)]
pub(crate) struct Mutation<'p> {
    /// The object to store; `None` if the received object is stored unchanged.
    pub(crate) object: Option<Value>,
    /// The fixed findings to report to the user. Fixes that only restore a previously owned value are omitted.
    pub(crate) fixed: Vec<Finding>,
    /// The findings that remain after the fixes are applied.
    pub(crate) unfixed: Vec<Assessment<'p>>,
    pub(crate) warnings: Vec<String>,
}

impl Mutation<'_> {
    /// Returns a mutation that stores `object` and reports no findings.
    pub(crate) fn from_object_to_store(object: Value) -> Self {
        Self { object: Some(object), ..Self::default() }
    }

    /// Returns the JSON patch that turns `received` into the object to store.
    pub(crate) fn to_json_patch(&self, received: &Value) -> Vec<PatchOperation> {
        self.object.as_ref().map_or_else(Vec::new, |object| patch::diff(received, object))
    }
}

/// Returns a verdict with `patch` that records the `applied` findings as fixed. The caller adds the warnings.
pub(crate) fn verdict_from_patch(patch: Vec<PatchOperation>, applied: &[Finding]) -> Verdict {
    let mut verdict = Verdict { patch, ..Verdict::default() };
    for finding in applied {
        verdict.judged.push(Judged::new(finding.clone().into_plain_text(), Action::Mutate, None));
        verdict.fixed.push(finding.rule.clone());
    }
    verdict.fixed.sort_unstable();
    verdict.fixed.dedup();
    verdict
}
