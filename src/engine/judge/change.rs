//! Judges the change between two versions of the manifests, with the rules for updates.

use std::sync::Arc;

use super::ignore::{
    IGNORE_REASON, has_same_ignore_annotations, is_ignored_by_annotation, suppress_findings_and_report_unused_ignores,
};
use super::resource::ResourceComponent;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::Scope;
use crate::engine::history::{ComparisonBase, History};
use crate::engine::resource::{ComponentModel, Resource};
use crate::engine::verdict::Judged;
use crate::kubernetes::Inventory;
use crate::policy::{Action, Policies, Policy};
use crate::rules::{self, Door, Severity, ViolationRemark, WorkloadBeforeChange};
use crate::workload::Surroundings;

/// Lists the findings that a change to a component causes. `inventory` contains the other objects after the change.
pub(crate) fn judge_manifest_change(
    policies: &Policies,
    changed: ResourceComponent,
    before: WorkloadBeforeChange,
    inventory: &dyn Inventory,
) -> Vec<Judged> {
    let component_model = match changed.component {
        Some(component) => ComponentModel::from_component(component.clone(), changed.workload.clone(), Vec::new()),
        None => ComponentModel::from_plain_workload(Arc::new(changed.workload.clone())),
    };
    let policy = component_model.policy(policies, changed.resource);
    let surroundings =
        changed.provenance.models.map_or(inventory.into(), |models| Surroundings::new(inventory, models));
    let assessor = Assessor {
        policy: Some(policy),
        door: Door::Files,
        scope: Scope::Changes,
        history: History { comparison_base: ComparisonBase::Given(before), ..History::running() },
        ..Assessor::new(policies, surroundings)
    };
    let is_update = !before.is_removed && before.workload.object == changed.workload.object;
    // An annotation accepts only the change that adds or alters it. A removal can't bring one.
    let is_spent = !before.is_removed && has_same_ignore_annotations(before.resource, changed.resource);
    let mut findings = Vec::new();
    for mut assessment in assessor.assess(Resource { object: changed.resource, components: &[component_model] }) {
        let mut action = find_strongest_action_on_update(policies, policy, &assessment);
        if action == Action::Off {
            continue;
        }
        if !is_update || assessment.finding.is_only_in_files {
            action = Action::Audit; // The webhook can't detect this finding.
        }
        if let Some(assuming) = changed.provenance.assuming {
            assessment.finding.remarks.push(ViolationRemark::Assumption(assuming.to_owned()));
        }
        if is_spent && is_ignored_by_annotation(changed.resource, &assessment.finding.rule) {
            let detail =
                format!("its annotation accepted an earlier change, so give a new {IGNORE_REASON} for this one");
            assessment.finding.remarks.push(ViolationRemark::Detail(detail));
        }
        // A harmful change also fails a run with `--fail-on`.
        let counted_action = (assessment.finding.severity >= Severity::Medium).then_some(Action::Deny);
        let assumed = assessment.finding.split_assumptions();
        let is_advisory = policy.is_advisory(&assessment.finding.rule);
        let exception = assessment.find_exception_title(policies);
        let mut judged = Judged::new(
            assessment.into_finding().into_plain_text(),
            changed.provenance.cap_action_if_unserved_or_assumed(action),
            exception,
        );
        if !is_spent {
            let judged = std::slice::from_mut(&mut judged);
            suppress_findings_and_report_unused_ignores(judged, changed.workload, changed.resource);
        }
        changed.provenance.suppress_if_ignored(&mut judged);
        findings.push(Judged { counted_action, is_advisory, assumed, ..judged });
    }
    findings
}

/// Returns the strongest action that the webhook takes on an update with this finding.
fn find_strongest_action_on_update(policies: &Policies, policy: &Policy, assessment: &Assessment) -> Action {
    let strongest_at_admission =
        rules::entry(&assessment.finding.rule).map_or(Action::Audit, |entry| entry.info.doors.admission.into());
    let mut cap = strongest_at_admission.min(policies.effective_mode_of_policy(policy).cap()).max(Action::Audit);
    if assessment.finding.assumed_fact.is_some() {
        cap = cap.min(Action::Warn);
    }
    policy.action_and_fallback_for(&assessment.finding).0.min(cap)
}
