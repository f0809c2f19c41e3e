//! Lists the findings on a manifest with the alternatives that resolve them. No admission is simulated, and no mark is
//! written.

use std::sync::Arc;

use serde_json::Value;

use super::alternatives::{Alternative, FixTrust, ask_for_purpose, list_fixes, list_suggested};
use super::at_rest::with_assessor;
use super::ignore::is_ignored;
use super::provenance::Provenance;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::charts::ChartWording;
use crate::engine::findings::evaluate::{Scope, unnamed_findings};
use crate::engine::purpose::purpose_at_rest;
use crate::engine::request::maker::maker_kind;
use crate::engine::resource::{Part, Resource, expand_parts};
use crate::kubernetes::{Inventory, text};
use crate::policy::{Action, Policies};
use crate::purpose::PurposeSource;
use crate::rules::lines::Lines;
use crate::rules::{Finding, RuleId};
use crate::workload::{Surroundings, Workload};

/// A finding with the alternatives that resolve it. The finding is not turned off, ignored or covered by an exception.
#[derive(Debug, Clone)]
pub(crate) struct Fixable {
    pub(crate) finding: Finding,
    /// The name of the container that the finding is about.
    pub(crate) container: Option<String>,
    /// The action that the policy sets for the finding; `None` if the finding can't fail a run.
    pub(crate) action: Option<Action>,
    /// The source of the workload's purpose (cache, queue or store), if the finding depends on the purpose.
    pub(crate) purpose_source: Option<PurposeSource>,
    /// The rules that may report new findings once a suggestion is applied.
    pub(crate) announced: Vec<RuleId>,
    /// The fix first, and then the suggestions in the order of the advice. Empty if the user has to decide.
    pub(crate) alternatives: Vec<Alternative>,
    /// The lines that the user can write to implement a choice that Plimsoll leaves to the user.
    pub(crate) lines: Vec<Lines>,
}

impl Fixable {
    fn new(mut assessment: Assessment, mut alternatives: Vec<Alternative>) -> Self {
        let can_fail =
            assessment.policy.ruleset_to_count(&assessment.violation).is_none() && assessment.violation.needs.is_none();
        let costs = assessment.violation.take_costs();
        for alternative in &mut alternatives {
            alternative.costs.clone_from(&costs);
        }
        Self {
            container: assessment.violation.container.clone(),
            action: can_fail.then(|| assessment.policy.action_on(&assessment.violation).0),
            purpose_source: assessment.violation.purpose_source,
            announced: assessment.violation.announced().to_vec(),
            lines: std::mem::take(&mut assessment.violation.lines),
            finding: assessment.into_finding(),
            alternatives,
        }
    }

    /// Returns the finding's fix, which is the first alternative if that is `Safe` or `Unsafe`.
    pub(crate) fn fix(&self) -> Option<&Alternative> {
        self.alternatives.first().filter(|first| first.trust <= FixTrust::Unsafe)
    }

    /// Returns the alternative that applies the fix through the Helm values of a known chart.
    pub(crate) fn fix_in_values(&self) -> Option<&Alternative> {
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
/// Suggestions need a run of all rules, which is much slower, so they are listed only if `lowest_trust` is `Suggested`
/// or `Conditional`.
pub(crate) fn find_fixable(
    policies: &Policies,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
    provenance: &Provenance,
    lowest_trust: FixTrust,
) -> Vec<Fixable> {
    let mut components = expand_parts(object, Surroundings::from(inventory).with_aliases(policies.image_aliases()));
    if components.is_empty() {
        components.push(Part::plain(Arc::new(workload.clone())));
    }
    let resource = Resource { object, parts: &components };
    with_assessor(policies, resource, inventory, |assessor| {
        let chart = ChartWording::of(&assessor, resource, provenance.parent_chart);
        let assess = |scope| {
            let mut assessments = Assessor { scope, rendering: provenance.rendering, ..assessor }.assess(resource);
            assessments.retain(|assessment| {
                counts(policies, assessment, object) && provenance.find_ignored(&assessment.violation.rule).is_none()
            });
            assessments
        };
        let mut fixes = Vec::new();
        for assessment in assess(Scope::Staged) {
            fixes.extend(with_fix(assessment, object, chart.as_ref()));
        }
        if lowest_trust <= FixTrust::Unsafe {
            return fixes;
        }
        let mut fixables = Vec::new();
        for mut assessment in assess(Scope::All) {
            let question = components.get(assessment.part).and_then(|component| {
                ask_for_purpose(&assessment, component, || {
                    purpose_at_rest(policies, &component.model, component.object(object), inventory)
                })
            });
            let mut suggested = list_suggested(&mut assessment, resource, inventory, chart.as_ref(), provenance);
            if let (Some(question), Some(first), Some(fix)) =
                (question, suggested.first_mut(), &mut assessment.violation.fix)
            {
                fix.description = format!("{question}; then {}", first.words);
                first.trust = FixTrust::Conditional;
            }
            let mut fixable = Fixable::new(assessment, suggested);
            if let Some(index) = fixes.iter().position(|fix| fix.finding.is_same(&fixable.finding)) {
                fixable.alternatives.splice(..0, fixes.remove(index).alternatives);
            }
            fixables.push(fixable);
        }
        fixables.extend(fixes.into_iter().map(|fix| Fixable { action: None, ..fix }));
        fixables
    })
}

/// Returns the fix that admission applies to a new Service that no workload refers to.
pub(crate) fn find_fixable_in_service(policies: &Policies, service: &Value) -> Option<Fixable> {
    let assessments = unnamed_findings(policies, text(service, "/metadata/namespace"), service);
    assessments
        .into_iter()
        .filter(|assessment| counts(policies, assessment, service))
        .find_map(|assessment| with_fix(assessment, service, None))
}

fn with_fix(assessment: Assessment, object: &Value, chart: Option<&ChartWording>) -> Option<Fixable> {
    let alternatives = list_fixes(&assessment, chart).filter(|_| maker_kind(object).is_none())?;
    Some(Fixable::new(assessment, alternatives))
}

fn counts(policies: &Policies, assessment: &Assessment, object: &Value) -> bool {
    assessment.policy.action_on(&assessment.violation).0 != Action::Off
        && assessment.policy.unnamed_widening(&assessment.violation).is_none()
        && !is_ignored(object, &assessment.violation.rule)
        && assessment.exception(policies).is_none()
}
