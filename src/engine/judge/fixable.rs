//! Lists the findings on a manifest with the alternatives that end them. No admission is simulated, and no mark is written.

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

/// A finding that is neither off, ignored nor excepted.
#[derive(Debug, Clone)]
pub(crate) struct Fixable {
    pub(crate) finding: Finding,
    /// The name of the container that it is about.
    pub(crate) container: Option<String>,
    /// The action that its policy asks for; `None` if it can fail no run.
    pub(crate) action: Option<Action>,
    /// The source of the purpose that it rests on.
    pub(crate) purpose_source: Option<PurposeSource>,
    /// The rules whose findings may follow its suggestions.
    pub(crate) announced: Vec<RuleId>,
    /// The fix first, and then the suggestions in the order of the advice. Empty if the user has to decide.
    pub(crate) alternatives: Vec<Alternative>,
    /// The lines that carry out a decision.
    pub(crate) lines: Vec<Lines>,
}

impl Fixable {
    fn new(mut one: Assessment, mut alternatives: Vec<Alternative>) -> Self {
        let can_fail = one.policy.ruleset_to_count(&one.violation).is_none() && one.violation.needs.is_none();
        let costs = one.violation.take_costs();
        for alternative in &mut alternatives {
            alternative.costs.clone_from(&costs);
        }
        Self {
            container: one.violation.container.clone(),
            action: can_fail.then(|| one.policy.action_on(&one.violation).0),
            purpose_source: one.violation.purpose_source,
            announced: one.violation.announced().to_vec(),
            lines: std::mem::take(&mut one.violation.lines),
            finding: one.into_finding(),
            alternatives,
        }
    }

    /// Returns its Safe or Unsafe alternative.
    pub(crate) fn fix(&self) -> Option<&Alternative> {
        self.alternatives.first().filter(|first| first.trust <= FixTrust::Unsafe)
    }

    /// Returns the values of a known chart that do the same as its fix.
    pub(crate) fn fix_in_values(&self) -> Option<&Alternative> {
        self.alternatives
            .iter()
            .find(|alternative| alternative.trust <= FixTrust::Unsafe && !alternative.values.is_empty())
    }

    pub(crate) fn suggestions(&self) -> impl Iterator<Item = &Alternative> {
        self.alternatives.iter().filter(|alternative| alternative.trust > FixTrust::Unsafe)
    }
}

/// Lists the findings on all components of an object. `workload` is the model of the first.
///
/// Suggestions take all rules and cost much more, so they are only listed if `least` asks for them.
pub(crate) fn find_fixable(
    policies: &Policies,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
    provenance: &Provenance,
    least: FixTrust,
) -> Vec<Fixable> {
    let mut parts = expand_parts(object, Surroundings::from(inventory).with_aliases(policies.image_aliases()));
    if parts.is_empty() {
        parts.push(Part::plain(Arc::new(workload.clone())));
    }
    let resource = Resource { object, parts: &parts };
    with_assessor(policies, resource, inventory, |assessor| {
        let chart = ChartWording::of(&assessor, resource, provenance.parent_chart);
        let assess = |scope| {
            let mut found = Assessor { scope, rendering: provenance.rendering, ..assessor }.assess(resource);
            found.retain(|one| counts(policies, one, object) && provenance.find_ignored(&one.violation.rule).is_none());
            found
        };
        let mut fixes = Vec::new();
        for one in assess(Scope::Staged) {
            fixes.extend(with_fix(one, object, chart.as_ref()));
        }
        if least <= FixTrust::Unsafe {
            return fixes;
        }
        let mut all = Vec::new();
        for mut one in assess(Scope::All) {
            let question = parts.get(one.part).and_then(|part| {
                ask_for_purpose(&one, part, || purpose_at_rest(policies, &part.model, part.object(object), inventory))
            });
            let mut suggested = list_suggested(&mut one, resource, inventory, chart.as_ref(), provenance);
            if let (Some(question), Some(first), Some(fix)) = (question, suggested.first_mut(), &mut one.violation.fix)
            {
                fix.description = format!("{question}; then {}", first.words);
                first.trust = FixTrust::Conditional;
            }
            let mut fixable = Fixable::new(one, suggested);
            if let Some(index) = fixes.iter().position(|fix| fix.finding.is_same(&fixable.finding)) {
                fixable.alternatives.splice(..0, fixes.remove(index).alternatives);
            }
            all.push(fixable);
        }
        all.extend(fixes.into_iter().map(|fix| Fixable { action: None, ..fix }));
        all
    })
}

/// Returns the fix that admission applies to a new Service that no workload names.
pub(crate) fn find_fixable_in_service(policies: &Policies, service: &Value) -> Option<Fixable> {
    let found = unnamed_findings(policies, text(service, "/metadata/namespace"), service);
    found.into_iter().filter(|one| counts(policies, one, service)).find_map(|one| with_fix(one, service, None))
}

fn with_fix(one: Assessment, object: &Value, chart: Option<&ChartWording>) -> Option<Fixable> {
    let alternatives = list_fixes(&one, chart).filter(|_| maker_kind(object).is_none())?;
    Some(Fixable::new(one, alternatives))
}

fn counts(policies: &Policies, one: &Assessment, object: &Value) -> bool {
    one.policy.action_on(&one.violation).0 != Action::Off
        && one.policy.unnamed_widening(&one.violation).is_none()
        && !is_ignored(object, &one.violation.rule)
        && one.exception(policies).is_none()
}
