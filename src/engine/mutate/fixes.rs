//! The fixes of a policy, applied to a workload until none is left.

use std::sync::Arc;

use serde_json::Value;

use super::bounds::Bounds;
use crate::engine::capacity::Capacity;
use crate::engine::capacity::running::Running;
use crate::engine::findings::charts::ChartWording;
use crate::engine::findings::evaluate::builtin_findings;
use crate::engine::findings::fixes::{is_audited, is_delivered_here, is_reported_with, may_apply_fix, touches_others};
use crate::engine::message;
use crate::engine::verdict::{Judged, Verdict};
use crate::kubernetes::ObjectRef;
use crate::patch::ownership::Rollout;
use crate::patch::{self, Evaluation, Fixed};
use crate::policy::Action;
use crate::rules::{Context, Edit, Finding, Scene};
use crate::workload::{Surroundings, Workload};

/// The fixes of one policy.
pub(super) struct Fixes<'a> {
    /// What the namespace has room for, and the policy.
    capacity: &'a Capacity<'a>,
    context: &'a Context<'a>,
    surroundings: Surroundings<'a>,
    /// The requests and bounds of the stored workload; `None` for a new one.
    before: Option<(&'a Running<'a>, &'a Bounds<'a>)>,
    /// Findings that the policy only audits, but that may be reported with a fix.
    audited: Vec<Finding>,
}

impl<'a> Fixes<'a> {
    pub(super) fn new(capacity: &'a Capacity<'a>, context: &'a Context<'a>, surroundings: Surroundings<'a>) -> Self {
        Self { capacity, context, surroundings, before: None, audited: Vec::new() }
    }

    /// The same for a workload that runs.
    pub(super) fn after(self, running: Option<&'a Running<'a>>, bounds: &'a Bounds<'a>) -> Self {
        Self { before: running.map(|running| (running, bounds)), ..self }
    }

    /// Applies them until none is left. `model` is that of the object, and so is the one that comes back.
    pub(super) fn apply(
        &mut self,
        rollout: &mut Rollout,
        mut model: Option<Arc<Workload>>,
    ) -> (Fixed, Option<Arc<Workload>>) {
        let Capacity { policies, policy, .. } = *self.capacity;
        let Rollout { object, carried, mark, .. } = rollout;
        let fixed = patch::apply_to_fixpoint(object, mark, carried, &mut |object, fixed| {
            if !fixed.is_empty() {
                model = model.take().and_then(|model| model_after_fixes(model, fixed, object, self.surroundings));
            }
            let Some(workload) = model.clone() else { return Evaluation::default() };
            let mut findings =
                builtin_findings(policy, &Scene::new(self.context, &workload, object, self.surroundings.inventory));
            if let Some((running, bounds)) = self.before {
                running.withhold(&mut findings, object);
                bounds.adjust_fixes(&mut findings, &workload);
            }
            self.capacity.withhold(&mut findings, object, &workload);
            self.audited.clone_from(&findings);
            self.audited.retain(|finding| is_audited(policies, policy, finding));
            ChartWording::new(self.context, &workload, object).rewrite(&mut self.audited);
            findings.retain(|finding| self.includes(finding));
            Evaluation { workload: Some(workload), findings }
        });
        (fixed, model)
    }

    fn includes(&self, finding: &Finding) -> bool {
        let Capacity { policies, policy, .. } = *self.capacity;
        may_apply_fix(policies, policy, finding)
            && !touches_others(finding)
            && is_delivered_here(policy, &self.context.owned, finding)
    }

    /// Adds warnings for the audited findings that must be reported with these fixes.
    pub(super) fn add_audit_warnings(&self, fixed: &[&Finding], target: &ObjectRef, mut verdict: Verdict) -> Verdict {
        let mut reported: Vec<&Finding> = self.audited.iter().collect();
        reported.retain(|finding| fixed.iter().any(|fixed| is_reported_with(finding, fixed)));
        verdict.judged.extend(reported.iter().map(|finding| Judged::new((*finding).clone(), Action::Warn, None)));
        verdict.warnings.extend(message::warnings(&reported, target));
        verdict.warnings = message::fit(verdict.warnings);
        verdict
    }
}

/// The model once these findings were fixed. Most fixes change what no configuration depends on: then nothing is read again.
fn model_after_fixes(
    mut model: Arc<Workload>,
    fixed: &[Finding],
    object: &Value,
    surroundings: Surroundings,
) -> Option<Arc<Workload>> {
    let mut edits = fixed.iter().filter_map(|finding| finding.fix.as_ref()).flat_map(|fix| &fix.edits);
    let only_amounts = edits.all(|edit| matches!(edit, Edit::Set { at, .. } if model.is_resource_field(at)));
    if only_amounts && Arc::make_mut(&mut model).refresh_resources(object) {
        return Some(model);
    }
    surroundings.read_draft(object)
}
