//! Lists the alternatives that resolve a finding, as edits of objects, of an operator's resource, or of Helm values.

use serde_json::Value;

use super::provenance::Provenance;
use crate::engine::assess::assessment::Assessment;
use crate::engine::findings::charts::ChartWording;
use crate::engine::operator::fields::write_for;
use crate::engine::operator::wording::find_switch;
use crate::engine::request::maker::maker_kind;
use crate::engine::resource::{Expanded, Part, Resource};
use crate::kubernetes::Inventory;
use crate::operators::{Field, Switch};
use crate::patch::resource::write_fields;
use crate::policy::DeliveryMode;
use crate::purpose::{KnownPurpose, PURPOSE};
use crate::rules::{
    Advice, Applicability, Cost, Edit, MAXMEMORY_POLICY, Precaution, Recipient, Remedy, Scene, Step, Suggestion,
};
use crate::workload::ValueEdit;

/// The confidence that an alternative can be applied without harm, from highest to lowest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum FixTrust {
    Safe,
    Unsafe,
    #[default]
    Suggested,
    /// The alternative is correct only under a condition that the user has to confirm.
    Conditional,
}

/// One change that resolves a finding: its fix, or one of its suggestions.
#[derive(Debug, Clone, Default)]
pub(crate) struct Alternative {
    pub(crate) trust: FixTrust,
    /// The description of the edits, without their costs and precautions.
    pub(crate) words: String,
    pub(crate) edits: Vec<Edit>,
    /// The fields of an operator's resource that the alternative sets, with their values.
    pub(crate) fields: Vec<(Field, Value)>,
    /// The Helm values to set for a known chart. If there are any, `edits` and `fields` are empty.
    pub(crate) values: Vec<ValueEdit>,
    pub(crate) costs: Vec<Cost>,
    pub(crate) precautions: Vec<Precaution>,
    /// The reason why the namespace or the nodes lack the capacity for this change.
    pub(crate) no_room: Option<String>,
    /// True if the policy allows the alternative's directive to be delivered only in a ConfigMap.
    pub(crate) needs_config_map: bool,
}

impl Alternative {
    fn of(suggestion: &Suggestion, component_model: &Part) -> Self {
        let is_conditional = suggestion.condition.is_some() || suggestion.is_left_to_user;
        Self {
            words: suggestion.word_steps(component_model.component()),
            precautions: suggestion.precautions.clone(),
            trust: if is_conditional { FixTrust::Conditional } else { FixTrust::Suggested },
            ..Self::default()
        }
    }

    /// Returns a copy of an operator's `resource` with `self.fields` written; `None` if a field can't be set.
    pub(crate) fn write_fields(&self, resource: &Value) -> Option<Value> {
        write_fields(resource, self.fields.iter().map(|(field, value)| (field, value)))
    }
}

/// Lists the fix of a finding, followed by the equivalent Helm values if the chart is known; `None` if the finding has
/// no automatic fix.
pub(super) fn list_fixes(assessment: &Assessment, chart: Option<&ChartWording>) -> Option<Vec<Alternative>> {
    let mut violation = assessment.violation.clone();
    violation.take_costs();
    let fix = violation.into_finding().fix.filter(|fix| fix.applicability != Applicability::Display)?;
    if fix.edits.is_empty() || !(assessment.is_delivered() || assessment.policy.delivery == DeliveryMode::ConfigMap) {
        return None;
    }
    let trust = if assessment.is_safe() { FixTrust::Safe } else { FixTrust::Unsafe };
    let mut alternatives = vec![Alternative {
        trust,
        words: fix.description,
        edits: fix.edits,
        fields: list_fields(assessment),
        no_room: assessment.no_room().map(str::to_owned),
        needs_config_map: !assessment.is_delivered(),
        ..Alternative::default()
    }];
    if let Some(Advice::Set { words, remedies }) = chart.and_then(|chart| chart.advice(&assessment.violation))
        && let Some(first) = remedies.iter().find_map(Remedy::suggestion)
    {
        let values = first.steps.iter().flat_map(Step::value_edits).cloned().collect();
        alternatives.push(Alternative { trust, words, values, ..Alternative::default() });
    }
    Some(alternatives)
}

/// Lists the suggestions of a finding that can be applied as edits without further input, and rewrites the finding's
/// advice to match.
pub(super) fn list_suggested(
    assessment: &mut Assessment,
    Resource { object, parts: components }: Resource,
    inventory: &dyn Inventory,
    chart: Option<&ChartWording>,
    provenance: &Provenance,
) -> Vec<Alternative> {
    let Some(component_model) =
        components.get(assessment.part).filter(|_| maker_kind(object).is_none() && assessment.no_room().is_none())
    else {
        return Vec::new();
    };
    let precaution = find_unworded_precaution(assessment, component_model);
    // Chart output that was saved to a file has no Helm values, so it is edited like any manifest.
    let mut alternatives = match (chart.zip(provenance.values), &component_model.expanded) {
        (Some((chart, values)), _) => {
            chart.rewrite(&mut assessment.violation);
            chart.name_ignored_values(&mut assessment.violation, values, provenance.unread_keys);
            list_in_values(assessment, component_model)
        }
        (None, Some(expanded)) => list_in_resource(assessment, component_model, object, expanded, inventory),
        (None, None) => list_in_objects(assessment, component_model, object, inventory),
    };
    if let (Some(precaution), Some(first), Some(fix)) =
        (precaution, alternatives.first_mut(), &mut assessment.violation.fix)
    {
        fix.description = format!("first {}; then {}", precaution.word(false), fix.description);
        first.precautions.push(precaution);
    }
    alternatives
}

/// Returns a message that asks the user to declare the workload's purpose, if the advice would replace the server's
/// eviction policy and no purpose is declared.
pub(super) fn ask_for_purpose(
    assessment: &Assessment,
    component_model: &Part,
    find_purpose: impl FnOnce() -> Option<KnownPurpose>,
) -> Option<String> {
    let sets_policy =
        assessment.edits().iter().any(|edit| matches!(edit, Edit::Directive { name, .. } if name == MAXMEMORY_POLICY))
            || list_suggestions(assessment)
                .take(1)
                .filter(|first| first.condition.is_none())
                .flat_map(|first| &first.steps)
                .any(|step| matches!(step, Step::Directive { name, .. } if name == MAXMEMORY_POLICY));
    let server = component_model
        .model
        .servers()
        .find(|server| sets_policy && assessment.violation.container.as_ref() == Some(&server.name))?;
    server.config.as_ref()?.maxmemory_policy.value()?;
    let Some(purpose) = find_purpose() else { return Some(format!("first declare its purpose with `{PURPOSE}`")) };
    let others = describe_other_clients(&purpose.other_clients);
    let question = format!("the purpose of {} is a guess{others}. If it is right, declare", purpose.name_server());
    (!purpose.is_declared()).then(|| format!("{question} `{PURPOSE}: {}`", purpose.value))
}

/// Formats a clause about the other clients of a server. Up to two clients are named; if there are more, the first is
/// named and the rest are counted.
fn describe_other_clients(clients: &[String]) -> String {
    let users = match clients {
        [] => return String::new(),
        [client] => format!("{client} uses"),
        [first, second] => format!("{first} and {second} use"),
        [first, rest @ ..] => format!("{first} and {} other clients use", rest.len()),
    };
    format!(", and {users} it too, perhaps as a cache")
}

fn list_fields(assessment: &Assessment) -> Vec<(Field, Value)> {
    assessment.writes.iter().map(|write| (write.field.clone(), write.value.clone())).collect()
}

fn list_suggestions<'a>(assessment: &'a Assessment) -> impl Iterator<Item = &'a Suggestion> {
    assessment.violation.remedies.iter().filter_map(Remedy::suggestion)
}

fn list_in_values(assessment: &Assessment, component_model: &Part) -> Vec<Alternative> {
    let mut alternatives = Vec::new();
    for suggestion in list_suggestions(assessment) {
        let mut alternative = Alternative::of(suggestion, component_model);
        for step in &suggestion.steps {
            if let Step::Values { edits, .. } = step {
                alternative.values.extend(edits.iter().cloned());
            }
        }
        if !alternative.values.is_empty() {
            alternatives.push(alternative);
        }
    }
    alternatives
}

/// Returns the alternative that corresponds to the finding's fix, without edits.
fn describe_fix(assessment: &Assessment, component_model: &Part) -> Alternative {
    if let Some(first) = list_suggestions(assessment).next() {
        return Alternative::of(first, component_model);
    }
    let words = assessment.violation.fix.as_ref().map(|fix| fix.description.clone()).unwrap_or_default();
    Alternative { words, ..Alternative::default() }
}

fn list_in_objects(
    assessment: &Assessment,
    component_model: &Part,
    object: &Value,
    inventory: &dyn Inventory,
) -> Vec<Alternative> {
    let mut alternatives = Vec::new();
    if !assessment.edits().is_empty() {
        alternatives
            .push(Alternative { edits: assessment.edits().to_vec(), ..describe_fix(assessment, component_model) });
    }
    let recipient =
        Recipient::new(&component_model.model, object, inventory, assessment.violation.container.as_deref());
    for suggestion in list_suggestions(assessment).skip(alternatives.len()) {
        if let Some(edits) = recipient.as_ref().and_then(|recipient| recipient.list_edits(&suggestion.steps)) {
            alternatives.push(Alternative { edits, ..Alternative::of(suggestion, component_model) });
        }
    }
    alternatives
}

/// Returns the precaution to take before a fix. The fix's own description omits the precaution, because the same text
/// also reports a fix that was already applied.
fn find_unworded_precaution(assessment: &Assessment, component_model: &Part) -> Option<Precaution> {
    let Some(first) = list_suggestions(assessment).next() else {
        return Precaution::for_replacement(&assessment.violation.workload);
    };
    let keeps_keys = !component_model.model.servers().all(|server| Scene::is_cache(&component_model.model, server));
    let lowers = first.steps.iter().any(|step| matches!(step, Step::LowerMaxmemory(_)));
    (keeps_keys && lowers).then_some(Precaution::MeasureData)
}

fn list_in_resource(
    assessment: &Assessment,
    component_model: &Part,
    resource: &Value,
    expanded: &Expanded,
    inventory: &dyn Inventory,
) -> Vec<Alternative> {
    let component = &expanded.component;
    let mut alternatives = Vec::new();
    if !assessment.writes.is_empty() {
        alternatives.push(Alternative { fields: list_fields(assessment), ..describe_fix(assessment, component_model) });
    } else if let Some(edit) = find_switch(&assessment.violation, component).and_then(turn_on) {
        return vec![Alternative { edits: vec![edit], ..describe_fix(assessment, component_model) }];
    }
    let recipient =
        Recipient::new(&component_model.model, &component.object, inventory, assessment.violation.container.as_deref());
    let skipped = usize::from(!alternatives.is_empty() || assessment.obstacle().is_some());
    for suggestion in list_suggestions(assessment).skip(skipped) {
        if let Some(edits) = recipient.as_ref().and_then(|recipient| recipient.list_edits(&suggestion.steps)) {
            alternatives.extend(move_to_resource(
                Alternative::of(suggestion, component_model),
                edits,
                resource,
                expanded,
            ));
        }
    }
    alternatives
}

/// Returns the edit that turns on an operator's feature; `None` if the feature's value is not a boolean.
fn turn_on(Switch { field, value, .. }: &Switch) -> Option<Edit> {
    Some(Edit::Set { object: None, at: field.clone(), value: value.parse::<bool>().ok()?.into() })
}

/// Translates the `edits` of a component into changes to the operator's resource, and adds them to `alternative`.
/// Returns `None` if the resource has no field for one of the edits.
fn move_to_resource(
    mut alternative: Alternative,
    edits: Vec<Edit>,
    resource: &Value,
    expanded: &Expanded,
) -> Option<Alternative> {
    for edit in edits {
        match (write_for(&edit, false, resource, expanded), edit) {
            (_, Edit::Directive { value, .. }) if expanded.component.find_other_place(&value).is_some() => return None,
            (Ok(write), _) => alternative.fields.push((write.field, write.value)),
            (Err(_), Edit::Set { object: None, at, value }) => {
                alternative.edits.push(Edit::Set { object: None, at: expanded.component.field_of(&at)?, value });
            }
            (Err(_), _) => return None,
        }
    }
    Some(alternative)
}
