//! Applies each piece of advice to a copy of its workload, so that the advice can name the findings that it would
//! cause or make worse.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::AssessedComponent;
use super::assessment::Assessment;
use super::assessor::Assessor;
use crate::engine::findings::evaluate::Scope;
use crate::engine::resource::ComponentModel;
use crate::patch::suggested::apply_edit;
use crate::policy::{Action, ShownAdvice};
use crate::rules::{
    self, AdviceOption, Edit, Finding, Severity, SuggestionTarget, ViolationRemark, is_made_worse,
    rule_id_if_master_outgrows_replicas,
};
use crate::workload::Surroundings;

/// Fragments of the field paths and directive names whose changes can't cause a finding of another rule.
const SETTINGS_WITHOUT_EFFECT_ON_OTHER_RULES: [&str; 5] =
    ["/requests/", "/affinity/", "Probe", "client-output-buffer-limit", "/spec/strategy"];

impl<'p> Assessor<'p, '_> {
    /// Adds remarks to each shown finding. They name the rules that would newly report, or report something worse, if
    /// the user followed its advice.
    pub(super) fn remark_on_findings_advice_would_cause(
        &self,
        assessments: &mut [Assessment],
        assessed: &AssessedComponent<'p, '_>,
    ) {
        let AssessedComponent { resource, component: old, policy, .. } = *assessed;
        for index in 0..assessments.len() {
            let Assessment { finding, has_replicas_in_other_workload: has_replicas, .. } = &assessments[index];
            if !is_advice_shown(finding, self.policies.shown_advice) {
                continue;
            }
            let (mut new_rules, mut worsened_rules) = (BTreeSet::new(), BTreeSet::new());
            for edits in list_edits_affecting_other_rules(finding, assessed, self.surroundings) {
                new_rules.extend(rule_id_if_master_outgrows_replicas(&old.model, *has_replicas, &edits));
                let Some((object, new)) = apply_edits_to_copy(&edits, assessed, self.surroundings) else { continue };
                let resource = if old.component().is_some() { resource } else { &*object };
                let context = assessed.context.clone();
                let purpose = self.find_component_purpose(policy, &context, resource, &new);
                let changed = AssessedComponent { resource, component: &new, policy, context, purpose };
                let found = Assessor { scope: Scope::Builtin, ..*self }.run_rules(&changed);
                for next in found.iter().filter(|next| is_enabled_with_medium_or_high_severity(next)) {
                    let next = &next.finding;
                    let known: Vec<&Assessment> = assessments
                        .iter()
                        .filter(|known| is_enabled_with_medium_or_high_severity(known) && known.finding.is_same(next))
                        .collect();
                    if known.is_empty() {
                        new_rules.insert(next.rule.clone());
                    } else if known.iter().all(|known| is_made_worse(&known.finding, next, &old.model, &new.model)) {
                        worsened_rules.insert(next.rule.clone());
                    }
                }
            }
            let remarks = &mut assessments[index].finding.remarks;
            if !new_rules.is_empty() {
                remarks.push(ViolationRemark::FollowUpRules(new_rules.into_iter().collect()));
            }
            if !worsened_rules.is_empty() {
                remarks.push(ViolationRemark::WorsenedRules(worsened_rules.into_iter().collect()));
            }
        }
    }
}

fn is_advice_shown(finding: &Finding, shown: ShownAdvice) -> bool {
    let has_harm = || rules::entry(&finding.rule).is_some_and(|entry| entry.info.harm.is_some());
    shown == ShownAdvice::All || (shown == ShownAdvice::Urgent && finding.severity == Severity::High && has_harm())
}

fn is_enabled_with_medium_or_high_severity(Assessment { finding, policy, .. }: &Assessment) -> bool {
    finding.severity >= Severity::Medium && policy.action_and_fallback_for(finding).0 != Action::Off
}

/// Lists the edits of each alternative fix that may affect other rules.
fn list_edits_affecting_other_rules(
    finding: &Finding,
    assessed: &AssessedComponent,
    surroundings: Surroundings,
) -> Vec<Vec<Edit>> {
    let (model, object) = (&assessed.component.model, assessed.component.object(assessed.resource));
    let mut alternatives = Vec::new();
    // A fix that adds a directive leads to no new finding: the other rules already calculate with its value.
    let adds_directive = rules::entry(&finding.rule).is_some_and(|entry| entry.info.adds_directive.is_some());
    if finding.options().is_empty() && !adds_directive {
        alternatives.extend(finding.fix.as_ref().map(|fix| fix.edits.clone()));
    }
    if let Some(recipient) = SuggestionTarget::new(model, object, surroundings.inventory, finding.container.as_deref())
    {
        let suggestions = finding.options().iter().filter_map(AdviceOption::as_suggestion);
        alternatives.extend(suggestions.filter_map(|suggestion| recipient.list_edits_for_steps(&suggestion.steps)));
    }
    for edits in &mut alternatives {
        edits.retain(|edit| !matches!(edit, Edit::Set { object: Some(_), .. }));
    }
    alternatives.retain(|edits| !edits.iter().all(affects_no_other_rule));
    alternatives
}

fn affects_no_other_rule(edit: &Edit) -> bool {
    let name = match edit {
        // The other rules already assume a derived maxmemory before it is set.
        Edit::Directive { derived: Some(_), .. } => return true,
        Edit::Directive { name, .. } => name,
        Edit::Set { at, .. } => at.as_str(),
    };
    SETTINGS_WITHOUT_EFFECT_ON_OTHER_RULES.iter().any(|fragment| name.contains(fragment))
}

/// Applies `edits` to a copy of a component's object, and returns the copy with its new model.
fn apply_edits_to_copy(
    edits: &[Edit],
    assessed: &AssessedComponent,
    surroundings: Surroundings,
) -> Option<(Arc<Value>, ComponentModel)> {
    let component_model = assessed.component;
    let mut object = component_model.object(assessed.resource).clone();
    for edit in edits {
        apply_edit(&mut object, &component_model.model, edit)?;
    }
    let object = Arc::new(object);
    if let Some(component) = component_model.component() {
        let mut component = component.clone();
        component.object = Arc::clone(&object);
        let model = component.read_workload_model(surroundings)?;
        return Some((object, ComponentModel::from_component(component, model, Vec::new())));
    }
    let mut model = Arc::unwrap_or_clone(surroundings.read_workload(&object)?);
    // The edits don't change the Sentinels in other workloads, so the facts about them are copied from the old model.
    if component_model.model.watched_by.is_some() {
        model.watched_by.clone_from(&component_model.model.watched_by);
        model.topology = component_model.model.topology;
    }
    if let Some((new, old)) = model.sentinels.as_mut().zip(component_model.model.sentinels.as_ref()) {
        for (new, old) in new.masters.iter_mut().zip(&old.masters) {
            new.sentinels_in_other_workloads = old.sentinels_in_other_workloads;
        }
    }
    Some((object, ComponentModel::from_plain_workload(Arc::new(model))))
}
