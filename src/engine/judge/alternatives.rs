//! The ways to end a finding, as edits: of the objects, of an operator's resource, or of a chart's values.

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

/// The trust in an alternative, the highest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum FixTrust {
    Safe,
    Unsafe,
    #[default]
    Suggested,
    /// It is right only under a condition that the user has to confirm.
    Conditional,
}

/// One way to end a finding.
#[derive(Debug, Clone, Default)]
pub(crate) struct Alternative {
    pub(crate) trust: FixTrust,
    /// The words for its edits, without their costs and precautions.
    pub(crate) words: String,
    pub(crate) edits: Vec<Edit>,
    /// The fields of an operator's resource that it sets.
    pub(crate) fields: Vec<(Field, Value)>,
    /// The values of a known chart. It then has neither edits nor fields.
    pub(crate) values: Vec<ValueEdit>,
    pub(crate) costs: Vec<Cost>,
    pub(crate) precautions: Vec<Precaution>,
    /// The reason why the namespace or the nodes have no room for it.
    pub(crate) no_room: Option<String>,
    /// True if the policy allows its directive only in a ConfigMap.
    pub(crate) needs_config_map: bool,
}

impl Alternative {
    fn of(suggestion: &Suggestion, part: &Part) -> Self {
        let is_conditional = suggestion.condition.is_some() || suggestion.is_left_to_user;
        Self {
            words: suggestion.word_steps(part.component()),
            precautions: suggestion.precautions.clone(),
            trust: if is_conditional { FixTrust::Conditional } else { FixTrust::Suggested },
            ..Self::default()
        }
    }

    /// Returns an operator's resource with its fields; `None` if that has no place for one.
    pub(crate) fn write_fields(&self, resource: &Value) -> Option<Value> {
        write_fields(resource, self.fields.iter().map(|(field, value)| (field, value)))
    }
}

/// Lists the fix of a finding, and then the values of a known chart that do the same; `None` if a person has to fix it.
pub(super) fn list_fixes(one: &Assessment, chart: Option<&ChartWording>) -> Option<Vec<Alternative>> {
    let mut violation = one.violation.clone();
    violation.take_costs();
    let fix = violation.into_finding().fix.filter(|fix| fix.applicability != Applicability::Display)?;
    if fix.edits.is_empty() || !(one.is_delivered() || one.policy.delivery == DeliveryMode::ConfigMap) {
        return None;
    }
    let trust = if one.is_safe() { FixTrust::Safe } else { FixTrust::Unsafe };
    let mut alternatives = vec![Alternative {
        trust,
        words: fix.description,
        edits: fix.edits,
        fields: list_fields(one),
        no_room: one.no_room().map(str::to_owned),
        needs_config_map: !one.is_delivered(),
        ..Alternative::default()
    }];
    if let Some(Advice::Set { words, remedies }) = chart.and_then(|chart| chart.advice(&one.violation))
        && let Some(first) = remedies.iter().find_map(Remedy::suggestion)
    {
        let values = first.steps.iter().flat_map(Step::value_edits).cloned().collect();
        alternatives.push(Alternative { trust, words, values, ..Alternative::default() });
    }
    Some(alternatives)
}

/// Lists the suggestions of a finding that can be followed as they stand, and words its advice to match.
pub(super) fn list_suggested(
    one: &mut Assessment,
    Resource { object, parts }: Resource,
    inventory: &dyn Inventory,
    chart: Option<&ChartWording>,
    provenance: &Provenance,
) -> Vec<Alternative> {
    let Some(part) = parts.get(one.part).filter(|_| maker_kind(object).is_none() && one.no_room().is_none()) else {
        return Vec::new();
    };
    let precaution = find_unworded_precaution(one, part);
    // A saved rendering has no values, and is edited as a manifest.
    let mut alternatives = match (chart.zip(provenance.values), &part.expanded) {
        (Some((chart, values)), _) => {
            chart.rewrite(&mut one.violation);
            chart.name_ignored_values(&mut one.violation, values, provenance.unread_keys);
            list_in_values(one, part)
        }
        (None, Some(expanded)) => list_in_resource(one, part, object, expanded, inventory),
        (None, None) => list_in_objects(one, part, object, inventory),
    };
    if let (Some(precaution), Some(first), Some(fix)) = (precaution, alternatives.first_mut(), &mut one.violation.fix) {
        fix.description = format!("first {}; then {}", precaution.word(false), fix.description);
        first.precautions.push(precaution);
    }
    alternatives
}

/// Asks for a declared purpose before advice replaces the eviction policy that a server has. Returns the question.
pub(super) fn ask_for_purpose(
    one: &Assessment,
    part: &Part,
    find_purpose: impl FnOnce() -> Option<KnownPurpose>,
) -> Option<String> {
    let sets_policy =
        one.edits().iter().any(|edit| matches!(edit, Edit::Directive { name, .. } if name == MAXMEMORY_POLICY))
            || list_suggestions(one)
                .take(1)
                .filter(|first| first.condition.is_none())
                .flat_map(|first| &first.steps)
                .any(|step| matches!(step, Step::Directive { name, .. } if name == MAXMEMORY_POLICY));
    let server =
        part.model.servers().find(|server| sets_policy && one.violation.container.as_ref() == Some(&server.name))?;
    server.config.as_ref()?.maxmemory_policy.value()?;
    let Some(purpose) = find_purpose() else { return Some(format!("first declare its purpose with `{PURPOSE}`")) };
    let others = describe_other_clients(&purpose.other_clients);
    let question = format!("the purpose of {} is a guess{others}. If it is right, declare", purpose.name_server());
    (!purpose.is_declared()).then(|| format!("{question} `{PURPOSE}: {}`", purpose.value))
}

/// Names up to two clients that share a server. Of more, it names the first and counts the rest.
fn describe_other_clients(clients: &[String]) -> String {
    let users = match clients {
        [] => return String::new(),
        [client] => format!("{client} uses"),
        [first, second] => format!("{first} and {second} use"),
        [first, rest @ ..] => format!("{first} and {} other clients use", rest.len()),
    };
    format!(", and {users} it too, perhaps as a cache")
}

fn list_fields(one: &Assessment) -> Vec<(Field, Value)> {
    one.writes.iter().map(|write| (write.field.clone(), write.value.clone())).collect()
}

fn list_suggestions<'a>(one: &'a Assessment) -> impl Iterator<Item = &'a Suggestion> {
    one.violation.remedies.iter().filter_map(Remedy::suggestion)
}

fn list_in_values(one: &Assessment, part: &Part) -> Vec<Alternative> {
    let mut alternatives = Vec::new();
    for suggestion in list_suggestions(one) {
        let mut alternative = Alternative::of(suggestion, part);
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

/// Returns the alternative that a fix applies, without its edits.
fn describe_fix(one: &Assessment, part: &Part) -> Alternative {
    if let Some(first) = list_suggestions(one).next() {
        return Alternative::of(first, part);
    }
    let words = one.violation.fix.as_ref().map(|fix| fix.description.clone()).unwrap_or_default();
    Alternative { words, ..Alternative::default() }
}

fn list_in_objects(one: &Assessment, part: &Part, object: &Value, inventory: &dyn Inventory) -> Vec<Alternative> {
    let mut alternatives = Vec::new();
    if !one.edits().is_empty() {
        alternatives.push(Alternative { edits: one.edits().to_vec(), ..describe_fix(one, part) });
    }
    let recipient = Recipient::new(&part.model, object, inventory, one.violation.container.as_deref());
    for suggestion in list_suggestions(one).skip(alternatives.len()) {
        if let Some(edits) = recipient.as_ref().and_then(|recipient| recipient.list_edits(&suggestion.steps)) {
            alternatives.push(Alternative { edits, ..Alternative::of(suggestion, part) });
        }
    }
    alternatives
}

/// Returns the step before a fix whose description has no room for it, because it also says what was applied.
fn find_unworded_precaution(one: &Assessment, part: &Part) -> Option<Precaution> {
    let Some(first) = list_suggestions(one).next() else { return Precaution::for_replacement(&one.violation.workload) };
    let keeps_keys = !part.model.servers().all(|server| Scene::is_cache(&part.model, server));
    let lowers = first.steps.iter().any(|step| matches!(step, Step::LowerMaxmemory(_)));
    (keeps_keys && lowers).then_some(Precaution::MeasureData)
}

fn list_in_resource(
    one: &Assessment,
    part: &Part,
    resource: &Value,
    expanded: &Expanded,
    inventory: &dyn Inventory,
) -> Vec<Alternative> {
    let component = &expanded.component;
    let mut alternatives = Vec::new();
    if !one.writes.is_empty() {
        alternatives.push(Alternative { fields: list_fields(one), ..describe_fix(one, part) });
    } else if let Some(edit) = find_switch(&one.violation, component).and_then(turn_on) {
        return vec![Alternative { edits: vec![edit], ..describe_fix(one, part) }];
    }
    let recipient = Recipient::new(&part.model, &component.object, inventory, one.violation.container.as_deref());
    let skipped = usize::from(!alternatives.is_empty() || one.obstacle().is_some());
    for suggestion in list_suggestions(one).skip(skipped) {
        if let Some(edits) = recipient.as_ref().and_then(|recipient| recipient.list_edits(&suggestion.steps)) {
            alternatives.extend(move_to_resource(Alternative::of(suggestion, part), edits, resource, expanded));
        }
    }
    alternatives
}

/// Returns `None` if the switch needs more than a boolean.
fn turn_on(Switch { field, value, .. }: &Switch) -> Option<Edit> {
    Some(Edit::Set { object: None, at: field.clone(), value: value.parse::<bool>().ok()?.into() })
}

/// Adds a component's edits as those of its resource; `None` if that lacks a field for one.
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
