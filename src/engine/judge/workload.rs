//! Lists the findings on one component, each with the action that admission would take if the object were created.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::at_rest::with_assessor;
use super::creation::Creation;
use super::provenance::Provenance;
use super::unapplied::why_unapplied;
use super::weighed::{AssumedFault, WeighedFinding, Weight};
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::charts::ChartWording;
use crate::engine::request::maker::{as_its_maker_leaves_it, maker_kind};
use crate::engine::resource::{Part, Resource};
use crate::engine::verdict::{Judged, ObjectPatch};
use crate::kubernetes::{Inventory, ObjectRef};
use crate::patch;
use crate::patch::resource::write_fields;
use crate::policy::{Action, Policies, ShownAdvice, Target};
use crate::rules::{Applicability, BriefWording, Edit, Fix, ruleset};
use crate::workload::Workload;

/// Judges a workload outside admission. A manifest is judged as if it were being created. An object that a cluster has
/// stored (it has a uid), or whose servers were queried, is judged as running. `object` is the object that `workload`
/// was read from. Each action is the action that admission would take if the object were created.
#[must_use]
pub fn judge(policies: &Policies, workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Vec<Judged> {
    let findings = judge_plain(policies, workload, object, inventory, &Provenance::default());
    findings.into_iter().map(|finding| finding.judged).collect()
}

/// Judges a workload that is not an operator's custom resource.
pub(super) fn judge_plain(
    policies: &Policies,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
    provenance: &Provenance,
) -> Vec<WeighedFinding> {
    let component_model = Part::plain(Arc::new(as_its_maker_leaves_it(workload, object).into_owned()));
    let policy = Some(policies.of(&Target::workload(workload, object)));
    let resource = Resource { object, parts: &[component_model] };
    with_assessor(policies, resource, inventory, |assessor| {
        judge_first(&Assessor { policy, ..assessor }, resource, provenance)
    })
}

/// Judges the first component of `resource`. The other components are passed too, because they may share fields of the
/// resource with the first.
pub(super) fn judge_first(assessor: &Assessor, resource: Resource, provenance: &Provenance) -> Vec<WeighedFinding> {
    let (policies, object) = (assessor.policies, resource.object);
    let mut assessments = Assessor { rendering: provenance.rendering, ..*assessor }.assess(resource);
    assessments.retain(|assessment| assessment.part == 0);
    let (Some(component_model), false) = (resource.parts.first(), assessments.is_empty()) else { return Vec::new() };
    let creation = if component_model.component().is_some_and(|component| component.is_twin) {
        Creation::default()
    } else {
        Creation::simulate(assessor, object, component_model, &assessments)
    };
    let chart = ChartWording::of(assessor, resource, provenance.parent_chart);
    let mut findings = Vec::with_capacity(assessments.len());
    for mut assessment in assessments {
        let action = creation.action_for(&assessment, component_model);
        if action == Action::Off {
            continue;
        }
        let unapplied = if action == Action::Mutate {
            provenance.needed_version.map(|version| format!("it is applied once the apiVersion is {version}"))
        } else if assessor.stored.is_none() {
            why_unapplied(policies, &assessment, object)
        } else {
            None
        };
        match &chart {
            Some(chart) if action == Action::Mutate => chart.rewrite_applied(&mut assessment.violation),
            Some(chart) => chart.rewrite(&mut assessment.violation),
            None => {}
        }
        if let (Some(chart), Some(values)) = (&chart, provenance.values) {
            chart.name_ignored_values(&mut assessment.violation, values, provenance.unread_keys);
        }
        if maker_kind(object).is_some() {
            assessment.violation.fix =
                assessment.violation.fix.take().map(|fix| Fix { needs: fix.needs, ..Fix::display(&fix.description) });
        }
        let patches = match policies.shown_advice {
            ShownAdvice::None => Vec::new(),
            _ => build_patches(&assessment, &component_model.model, object, assessor.surroundings.inventory),
        };
        let suppressed_by = assessment.exception(policies);
        let action = provenance.cap(action);
        let assumed = AssumedFault::add_caveat(&mut assessment.violation, provenance.assuming);
        let mut weight = Weight::of(policies, &assessment, &component_model.model, action);
        if provenance.since > assessment.policy.ruleset {
            weight.ruleset_to_count = weight.ruleset_to_count.max(provenance.since);
        }
        let is_brief = ruleset::prints_briefly(assessment.policy.ruleset);
        let violation = assessment.into_violation();
        let brief = if is_brief { violation.word_briefly() } else { BriefWording::default() };
        let judged = Judged { patches, unapplied, ..Judged::new(violation.into_finding(), action, suppressed_by) };
        findings.push(WeighedFinding { judged: judged.warn_of_no_room(), weight, assumed, brief });
    }
    findings
}

/// Builds the fix of a finding as one JSON patch for each object that the fix changes. The patches write no mark.
fn build_patches(
    assessment: &Assessment,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
) -> Vec<ObjectPatch> {
    let finding = &assessment.violation;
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
        let after = if assessment.writes.is_empty() {
            let mut after = before.clone();
            patch::apply_fix(&mut after, Some(workload), finding).ok().map(|_| after)
        } else {
            write_fields(before, assessment.writes.iter().map(|write| (&write.field, &write.value)))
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
