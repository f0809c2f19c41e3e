//! Lists the findings on one component, each with the action that admission would take if the object were created.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::creation::SimulatedCreate;
use super::outside_admission::with_assessor_outside_admission;
use super::provenance::Provenance;
use super::unapplied::explain_unapplied_safe_fix;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::charts::ChartMessages;
use crate::engine::request::maker::{find_managing_owner_kind, with_operator_settings_unknown};
use crate::engine::resource::{ComponentModel, Resource};
use crate::engine::verdict::{Judged, ObjectPatch};
use crate::kubernetes::{Inventory, ObjectRef};
use crate::patch;
use crate::patch::resource::with_fields_written;
use crate::policy::{Action, Policies, ShownAdvice, Target};
use crate::rules::{Applicability, Edit, Finding, OperatorChartMessages, ViolationRemark};
use crate::workload::Workload;

/// Judges a workload outside admission. A manifest is judged as if it were being created. An object that a cluster has
/// stored (it has a uid), or whose servers were queried, is judged as running. `object` is the object that `workload`
/// was read from. Each action is the action that admission would take if the object were created.
#[must_use]
pub fn judge(policies: &Policies, workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Vec<Judged> {
    judge_plain_workload(policies, workload, object, inventory, &Provenance::default())
}

/// Judges a workload that is not an operator's custom resource.
pub(super) fn judge_plain_workload(
    policies: &Policies,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
    provenance: &Provenance,
) -> Vec<Judged> {
    let component_model =
        ComponentModel::from_plain_workload(Arc::new(with_operator_settings_unknown(workload, object).into_owned()));
    let policy = Some(policies.of(&Target::workload(workload, object)));
    let resource = Resource { object, components: &[component_model] };
    with_assessor_outside_admission(policies, resource, inventory, provenance.models, |assessor| {
        judge_first_component(&Assessor { policy, ..assessor }, resource, provenance)
    })
}

/// Judges the first component of `resource`. The other components are passed too, because they may share fields of the
/// resource with the first.
pub(super) fn judge_first_component(assessor: &Assessor, resource: Resource, provenance: &Provenance) -> Vec<Judged> {
    let (policies, object) = (assessor.policies, resource.object);
    let with_rendering = Assessor { rendering: provenance.rendering, ..*assessor };
    let mut assessments = with_rendering.assess(resource);
    assessments.retain(|assessment| assessment.component_index == 0);
    let (Some(component_model), false) = (resource.components.first(), assessments.is_empty()) else {
        return Vec::new();
    };
    let is_twin = component_model.component().is_some_and(|component| component.is_twin);
    let creation = if is_twin || policies.shown_advice == ShownAdvice::Urgent {
        SimulatedCreate::default()
    } else {
        SimulatedCreate::simulate(assessor, object, component_model, &assessments)
    };
    let chart = ChartMessages::for_resource(&with_rendering, resource, provenance.parent_chart);
    let operator_chart = OperatorChartMessages::for_resource(object, provenance.parent_chart, provenance.values);
    assessments.retain(|assessment| creation.action_for_finding(assessment, component_model) != Action::Off);
    let mut findings = Vec::with_capacity(assessments.len());
    for mut assessment in assessments {
        let action = creation.action_for_finding(&assessment, component_model);
        let unapplied = explain_unapplied_fix(assessor, &assessment, action, object, provenance);
        let finding = &mut assessment.finding;
        match &chart {
            Some(chart) if action == Action::Mutate => chart.rewrite_applied_fix_as_helm_values(finding),
            Some(chart) => chart.rewrite_unfixed_advice_as_helm_values(finding),
            None => {}
        }
        if let Some(chart) = &operator_chart {
            chart.rewrite(finding);
        }
        if let (Some(chart), Some(values)) = (&chart, provenance.values) {
            chart.remark_on_helm_values_chart_ignores(finding, values, provenance.unread_keys);
        }
        if find_managing_owner_kind(object).is_some()
            && let Some(fix) = &mut finding.fix
        {
            fix.make_manual(&fix.description.clone());
        }
        let patches = match policies.shown_advice {
            ShownAdvice::None => Vec::new(),
            _ => build_fix_patches(&assessment, &component_model.model, object, assessor.surroundings.inventory),
        };
        let suppressed_by = assessment.find_exception_title(policies);
        let action = provenance.cap_action_if_unserved_or_assumed(action);
        let assumed = assessment.finding.add_rendering_assumption(provenance.assuming);
        let counts_as_denied = action != Action::Mutate && is_proved_denial(policies, &assessment);
        let is_advisory = assessment.policy.is_advisory(&assessment.finding.rule);
        let mut finding = assessment.into_finding();
        mark_fix_unsafe_if_over_capacity(&mut finding);
        findings.push(Judged {
            patches,
            unapplied,
            counted_action: counts_as_denied.then_some(Action::Deny),
            is_advisory,
            assumed,
            brief: finding.format_brief_text(),
            ..Judged::new(finding.into_plain_text(), action, suppressed_by)
        });
    }
    findings
}

/// Marks a fix that exceeds the available capacity as unsafe, because applying it by hand would lose Pods too.
fn mark_fix_unsafe_if_over_capacity(finding: &mut Finding) {
    let Some(fix) = &mut finding.fix else { return };
    let Some(reason) = &fix.no_room else { return };
    finding.remarks.push(ViolationRemark::FixAssumption(format!("if the namespace has room: {reason}")));
    if fix.applicability == Applicability::Safe {
        fix.applicability = Applicability::Unsafe;
    }
}

/// Returns true if an enforcing policy denies a proved finding, even one that only files show.
fn is_proved_denial(policies: &Policies, assessment: &Assessment) -> bool {
    let Assessment { policy, finding, .. } = assessment;
    finding.needs.is_none()
        && finding.assumed_fact.is_none()
        && policy.action_and_fallback_for(finding).0 == Action::Deny
        && policies.effective_mode_of_policy(policy).cap() == Action::Deny
}

/// Returns the reason why the webhook would not apply a safe fix to the manifest; `None` if there is no such reason.
fn explain_unapplied_fix(
    assessor: &Assessor,
    assessment: &Assessment,
    action: Action,
    object: &Value,
    provenance: &Provenance,
) -> Option<String> {
    if action == Action::Mutate {
        provenance.needed_version.map(|version| format!("it is applied once the apiVersion is {version}"))
    } else if assessor.history.stored.is_none() {
        explain_unapplied_safe_fix(assessor.policies, assessment, object)
    } else {
        None
    }
}

/// Builds the fix of a finding as one JSON patch for each object that the fix changes. The patches write no mark.
fn build_fix_patches(
    assessment: &Assessment,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
) -> Vec<ObjectPatch> {
    let finding = &assessment.finding;
    let Some(fix) = finding.fix.as_ref().filter(|fix| fix.applicability != Applicability::Display) else {
        return Vec::new();
    };
    let mut targets: BTreeMap<ObjectRef, &Value> = BTreeMap::new();
    for edit in &fix.edits {
        let name = match edit {
            Edit::Set { object: Some(object), .. } => object,
            _ => &finding.workload,
        };
        let before = if *name == finding.workload { Some(object) } else { inventory.object(name).found() };
        if let Some(before) = before {
            targets.insert(name.clone(), before);
        }
    }
    let mut patches = Vec::with_capacity(targets.len());
    for (name, before) in targets {
        let after = if assessment.field_writes.is_empty() {
            let mut after = before.clone();
            patch::apply_fix(&mut after, Some(workload), finding).ok().map(|_| after)
        } else {
            with_fields_written(before, assessment.field_writes.iter().map(|write| (&write.field, &write.value)))
        };
        let Some(after) = after else { continue };
        let mut patch = patch::diff(before, &after);
        patch.shrink_to_fit(); // A report can contain thousands of patches.
        if !patch.is_empty() {
            patches.push(ObjectPatch { object: name, patch });
        }
    }
    patches
}
