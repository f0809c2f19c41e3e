//! Lists the findings on a manifest with the alternatives that resolve them. No admission is simulated, and no mark is
//! written.

use std::sync::Arc;

use serde_json::Value;

use super::alternatives::{
    Alternative, FixTrust, format_advice_to_declare_purpose, list_automatic_fix_and_helm_equivalent,
    list_suggested_alternatives,
};
use super::ignore::is_ignored_by_annotation;
use super::outside_admission::with_assessor_outside_admission;
use super::provenance::Provenance;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::charts::ChartMessages;
use crate::engine::findings::evaluate::{Scope, findings_for_unreferenced_object};
use crate::engine::purpose::find_purpose_outside_admission;
use crate::engine::request::maker::find_managing_owner_kind;
use crate::engine::resource::{ComponentModel, Resource, expand_components};
use crate::kubernetes::{Inventory, text_at};
use crate::policy::{Action, Policies};
use crate::rules::advice::lines::AdviceSnippet;
use crate::rules::{Finding, OperatorChartMessages, RuleId};
use crate::workload::{Surroundings, Workload};

/// A finding with the alternatives that resolve it. The finding is not turned off, ignored or covered by an exception.
#[derive(Debug, Clone)]
pub(crate) struct FixableFinding {
    pub(crate) finding: Finding,
    /// The action that the policy sets for the finding; `None` if the finding can't fail a run.
    pub(crate) action: Option<Action>,
    /// The rules that may report new findings once a suggestion is applied.
    pub(crate) possible_follow_up_rules: Vec<RuleId>,
    /// The fix first, and then the suggestions in the order of the advice. Empty if the user has to decide.
    pub(crate) alternatives: Vec<Alternative>,
    /// The lines that the user can write to implement a choice that Plimsoll leaves to the user.
    pub(crate) lines: Vec<AdviceSnippet>,
}

impl FixableFinding {
    /// Names the reason for the fix: its rule, or the option that asked for it.
    pub(crate) fn label(&self) -> &str {
        if self.finding.is_resize { "--memory" } else { &self.finding.rule }
    }

    fn new(mut assessment: Assessment, mut alternatives: Vec<Alternative>) -> Self {
        let can_fail = assessment.finding.needs.is_none();
        let costs = assessment.finding.take_cost_remarks();
        for alternative in &mut alternatives {
            alternative.costs.clone_from(&costs);
        }
        Self {
            action: can_fail.then(|| assessment.policy.action_and_fallback_for(&assessment.finding).0),
            possible_follow_up_rules: assessment.finding.list_follow_up_rules().to_vec(),
            lines: std::mem::take(&mut assessment.finding.lines),
            finding: assessment.into_finding().into_plain_text(),
            alternatives,
        }
    }

    /// Returns the finding's fix, which is the first alternative if that is `Safe` or `Unsafe`.
    pub(crate) fn automatic_fix(&self) -> Option<&Alternative> {
        self.alternatives.first().filter(|first| first.trust <= FixTrust::Unsafe)
    }

    /// Returns the alternative that applies the fix through the Helm values of a known chart.
    pub(crate) fn fix_as_helm_values(&self) -> Option<&Alternative> {
        self.alternatives
            .iter()
            .find(|alternative| alternative.trust <= FixTrust::Unsafe && !alternative.values.is_empty())
    }

    pub(crate) fn suggestions(&self) -> impl Iterator<Item = &Alternative> {
        self.alternatives.iter().filter(|alternative| alternative.trust > FixTrust::Unsafe)
    }
}

/// Lists the findings on all components of `object`. `workload` is the model of the first component.
///
/// Suggestions need a run of all rules, which is much slower, so they are listed only if `least_trusted_to_list` is `Suggested`
/// or `Conditional`.
pub(crate) fn list_fixable_findings(
    policies: &Policies,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
    provenance: &Provenance,
    least_trusted_to_list: FixTrust,
) -> Vec<FixableFinding> {
    let mut components =
        expand_components(object, Surroundings::from(inventory).with_image_aliases(policies.image_aliases()));
    if components.is_empty() {
        components.push(ComponentModel::from_plain_workload(Arc::new(workload.clone())));
    }
    let resource = Resource { object, components: &components };
    // A chart's output that was saved to a file has no values, and is edited like any manifest.
    let operator_chart = provenance
        .values
        .and_then(|values| OperatorChartMessages::for_resource(object, provenance.parent_chart, Some(values)));
    with_assessor_outside_admission(policies, resource, inventory, provenance.models, |assessor| {
        let assessor = Assessor { rendering: provenance.rendering, ..assessor };
        let chart = ChartMessages::for_resource(&assessor, resource, provenance.parent_chart);
        let assess = |scope| {
            let mut assessments = Assessor { scope, ..assessor }.assess(resource);
            assessments.retain(|assessment| {
                is_enabled_and_not_suppressed(policies, assessment, object)
                    && provenance.find_ignore_setting(&assessment.finding.rule).is_none()
            });
            for assessment in &mut assessments {
                if let Some(chart) = &operator_chart {
                    chart.rewrite(&mut assessment.finding);
                }
            }
            assessments
        };
        let mut fixes = Vec::new();
        for assessment in assess(Scope::Staged) {
            fixes.extend(to_fixable_if_automatic_fix(assessment, object, chart.as_ref()));
        }
        if least_trusted_to_list <= FixTrust::Unsafe {
            return fixes;
        }
        let mut fixables = Vec::new();
        for mut assessment in assess(Scope::All) {
            let mut suggested = list_suggestions_after_purpose(
                policies,
                &mut assessment,
                resource,
                inventory,
                chart.as_ref(),
                provenance,
            );
            if let Some(chart) = &operator_chart {
                name_values_of_chart(chart, &mut assessment, &mut suggested);
            }
            let mut fixable = FixableFinding::new(assessment, suggested);
            if let Some(index) = fixes.iter().position(|fix| fix.finding.is_same(&fixable.finding)) {
                fixable.alternatives.splice(..0, fixes.remove(index).alternatives);
            }
            fixables.push(fixable);
        }
        fixables.extend(fixes.into_iter().map(|fix| FixableFinding { action: None, ..fix }));
        fixables
    })
}

fn name_values_of_chart(chart: &OperatorChartMessages, assessment: &mut Assessment, suggested: &mut [Alternative]) {
    for alternative in suggested {
        alternative.description = chart.name_values(&alternative.description);
    }
    if let Some(fix) = &mut assessment.finding.fix {
        fix.description = chart.name_values(&fix.description);
    }
}

/// Lists a finding's suggestions. If the first depends on a purpose that is not declared, the advice asks for that.
fn list_suggestions_after_purpose(
    policies: &Policies,
    assessment: &mut Assessment,
    resource: Resource,
    inventory: &dyn Inventory,
    chart: Option<&ChartMessages>,
    provenance: &Provenance,
) -> Vec<Alternative> {
    let Resource { object, components } = resource;
    let question = components.get(assessment.component_index).and_then(|component| {
        format_advice_to_declare_purpose(assessment, component, || {
            find_purpose_outside_admission(policies, &component.model, component.object(object), inventory)
        })
    });
    let mut suggested = list_suggested_alternatives(assessment, resource, inventory, chart, provenance);
    if let (Some(question), Some(first), Some(fix)) = (question, suggested.first_mut(), &mut assessment.finding.fix) {
        fix.description = format!("{question}; then {}", first.description);
        first.trust = FixTrust::Conditional;
    }
    suggested
}

/// Returns the fix that admission applies to a new Service that no workload refers to.
pub(crate) fn find_fixable_finding_on_new_service(policies: &Policies, service: &Value) -> Option<FixableFinding> {
    let assessments = findings_for_unreferenced_object(policies, text_at(service, "/metadata/namespace"), service);
    assessments
        .into_iter()
        .filter(|assessment| is_enabled_and_not_suppressed(policies, assessment, service))
        .find_map(|assessment| to_fixable_if_automatic_fix(assessment, service, None))
}

fn to_fixable_if_automatic_fix(
    assessment: Assessment,
    object: &Value,
    chart: Option<&ChartMessages>,
) -> Option<FixableFinding> {
    let alternatives = list_automatic_fix_and_helm_equivalent(&assessment, chart)
        .filter(|_| find_managing_owner_kind(object).is_none())?;
    Some(FixableFinding::new(assessment, alternatives))
}

fn is_enabled_and_not_suppressed(policies: &Policies, assessment: &Assessment, object: &Value) -> bool {
    assessment.policy.action_and_fallback_for(&assessment.finding).0 != Action::Off
        && !assessment.policy.is_advisory(&assessment.finding.rule)
        && !is_ignored_by_annotation(object, &assessment.finding.rule)
        && assessment.find_exception_title(policies).is_none()
}
