//! Lists the alternatives that resolve a finding, as edits of objects, of an operator's resource, or of Helm values.

use serde_json::Value;

use super::provenance::Provenance;
use crate::engine::assess::assessment::Assessment;
use crate::engine::findings::charts::ChartMessages;
use crate::engine::operator::fields::translate_edit_to_field_write;
use crate::engine::operator::messages::find_field_enabling_missing_feature;
use crate::engine::request::maker::find_managing_owner_kind;
use crate::engine::resource::{ComponentModel, OperatorComponent, Resource};
use crate::kubernetes::Inventory;
use crate::operators::{FeatureSwitch, ResourceField};
use crate::patch::resource::with_fields_written;
use crate::policy::DeliveryMode;
use crate::purpose::{KnownPurpose, PURPOSE};
use crate::rules::{
    AdviceOption, AdviceStep, Applicability, Edit, FixSideEffect, HelmAdvice, MAXMEMORY_POLICY, Precaution, Scene,
    Suggestion, SuggestionTarget,
};
use crate::workload::HelmValueEdit;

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
    pub(crate) description: String,
    pub(crate) edits: Vec<Edit>,
    /// The fields of an operator's resource that the alternative sets, with their values.
    pub(crate) fields: Vec<(ResourceField, Value)>,
    /// The Helm values to set for a known chart. If there are any, `edits` and `fields` are empty.
    pub(crate) values: Vec<HelmValueEdit>,
    pub(crate) costs: Vec<FixSideEffect>,
    pub(crate) precautions: Vec<Precaution>,
    /// The reason why the namespace or the nodes lack the capacity for this change.
    pub(crate) capacity_shortage: Option<String>,
    /// True if the policy allows the alternative's directive to be delivered only in a ConfigMap.
    pub(crate) needs_config_map: bool,
}

impl Alternative {
    fn from_suggestion(suggestion: &Suggestion, component_model: &ComponentModel) -> Self {
        let is_conditional = suggestion.condition.is_some() || suggestion.is_left_to_user;
        Self {
            description: suggestion.format_edits(component_model.component()),
            precautions: suggestion.precautions.clone(),
            trust: if is_conditional { FixTrust::Conditional } else { FixTrust::Suggested },
            ..Self::default()
        }
    }

    /// Returns a copy of an operator's `resource` with `self.fields` written; `None` if a field can't be set.
    pub(crate) fn apply_to_operator_resource(&self, resource: &Value) -> Option<Value> {
        with_fields_written(resource, self.fields.iter().map(|(field, value)| (field, value)))
    }
}

/// Lists the fix of a finding, followed by the equivalent Helm values if the chart is known; `None` if the finding has
/// no automatic fix.
pub(super) fn list_automatic_fix_and_helm_equivalent(
    assessment: &Assessment,
    chart: Option<&ChartMessages>,
) -> Option<Vec<Alternative>> {
    let fix = assessment.finding.fix.as_ref().filter(|fix| fix.applicability != Applicability::Display)?;
    if fix.edits.is_empty()
        || !(assessment.is_directive_delivery_allowed() || assessment.policy.delivery == DeliveryMode::ConfigMap)
    {
        return None;
    }
    let trust = if assessment.has_safe_fix() { FixTrust::Safe } else { FixTrust::Unsafe };
    let mut alternatives = vec![Alternative {
        trust,
        description: assessment.finding.format_fix_with_remarks(|remark| remark.as_cost().is_none())?,
        edits: fix.edits.clone(),
        fields: list_operator_fields_to_set(assessment),
        capacity_shortage: assessment.capacity_shortage_reason().map(str::to_owned),
        needs_config_map: !assessment.is_directive_delivery_allowed(),
        ..Alternative::default()
    }];
    if let Some(HelmAdvice::SetValues { message: words, remedies }) =
        chart.and_then(|chart| chart.advice_as_helm_values(&assessment.finding))
        && let Some(first) = remedies.iter().find_map(AdviceOption::as_suggestion)
    {
        let values = first.steps.iter().flat_map(AdviceStep::helm_value_edits).cloned().collect();
        alternatives.push(Alternative { trust, description: words, values, ..Alternative::default() });
    }
    Some(alternatives)
}

/// Lists the suggestions of a finding that can be applied as edits without further input, and rewrites the finding's
/// advice to match.
pub(super) fn list_suggested_alternatives(
    assessment: &mut Assessment,
    Resource { object, components }: Resource,
    inventory: &dyn Inventory,
    chart: Option<&ChartMessages>,
    provenance: &Provenance,
) -> Vec<Alternative> {
    let Some(component_model) = components
        .get(assessment.component_index)
        .filter(|_| find_managing_owner_kind(object).is_none() && assessment.capacity_shortage_reason().is_none())
    else {
        return Vec::new();
    };
    let precaution = find_precaution_to_take_before_fix(assessment, component_model);
    // Chart output that was saved to a file has no Helm values, so it is edited like any manifest.
    let mut alternatives = match (chart.zip(provenance.values), &component_model.expanded) {
        (Some((chart, values)), _) => {
            chart.rewrite_unfixed_advice_as_helm_values(&mut assessment.finding);
            chart.remark_on_helm_values_chart_ignores(&mut assessment.finding, values, provenance.unread_keys);
            list_alternatives_as_helm_values(assessment, component_model)
        }
        (None, Some(expanded)) => {
            list_alternatives_as_operator_edits(assessment, component_model, object, expanded, inventory)
        }
        (None, None) => list_alternatives_as_object_edits(assessment, component_model, object, inventory),
    };
    if let (Some(precaution), Some(first), Some(fix)) =
        (precaution, alternatives.first_mut(), &mut assessment.finding.fix)
    {
        fix.description = format!("first {}; then {}", precaution.format_instruction(false), fix.description);
        first.precautions.push(precaution);
    }
    if assessment.finding.needs_user_decision {
        for alternative in &mut alternatives {
            alternative.trust = FixTrust::Conditional;
        }
    }
    alternatives
}

/// Returns a message that asks the user to declare the workload's purpose, if the advice would replace the server's
/// eviction policy and no purpose is declared.
pub(super) fn format_advice_to_declare_purpose(
    assessment: &Assessment,
    component_model: &ComponentModel,
    find_purpose: impl FnOnce() -> Option<KnownPurpose>,
) -> Option<String> {
    let sets_policy = assessment
        .fix_edits()
        .iter()
        .any(|edit| matches!(edit, Edit::Directive { name, .. } if name == MAXMEMORY_POLICY))
        || list_suggestions(assessment)
            .take(1)
            .filter(|first| first.condition.is_none())
            .flat_map(|first| &first.steps)
            .any(|step| matches!(step, AdviceStep::Directive { name, .. } if name == MAXMEMORY_POLICY));
    let server = component_model
        .model
        .servers()
        .find(|server| sets_policy && assessment.finding.container.as_ref() == Some(&server.name))?;
    server.config.as_ref()?.maxmemory_policy.value()?;
    let Some(purpose) = find_purpose() else { return Some(format!("first declare its purpose with `{PURPOSE}`")) };
    let others = format_clause_on_clients_sharing_server(&purpose.other_clients);
    let question = format!(
        "the purpose of {} is a guess{others}. If it is right, declare",
        purpose.describe_as_purpose_with_evidence()
    );
    (!purpose.is_declared()).then(|| format!("{question} `{PURPOSE}: {}`", purpose.value))
}

/// Formats a clause about the other clients of a server. Up to two clients are named; if there are more, the first is
/// named and the rest are counted.
fn format_clause_on_clients_sharing_server(client_names: &[String]) -> String {
    let users = match client_names {
        [] => return String::new(),
        [client] => format!("{client} uses"),
        [first, second] => format!("{first} and {second} use"),
        [first, rest @ ..] => format!("{first} and {} other clients use", rest.len()),
    };
    format!(", and {users} it too, perhaps as a cache")
}

fn list_operator_fields_to_set(assessment: &Assessment) -> Vec<(ResourceField, Value)> {
    assessment.field_writes.iter().map(|write| (write.field.clone(), write.value.clone())).collect()
}

fn list_suggestions<'a>(assessment: &'a Assessment) -> impl Iterator<Item = &'a Suggestion> {
    assessment.finding.options().iter().filter_map(AdviceOption::as_suggestion)
}

fn list_alternatives_as_helm_values(assessment: &Assessment, component_model: &ComponentModel) -> Vec<Alternative> {
    let mut alternatives = Vec::new();
    for suggestion in list_suggestions(assessment) {
        let mut alternative = Alternative::from_suggestion(suggestion, component_model);
        for step in &suggestion.steps {
            if let AdviceStep::Values { edits, .. } = step {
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
fn fix_as_alternative_without_edits(assessment: &Assessment, component_model: &ComponentModel) -> Alternative {
    if let Some(first) = list_suggestions(assessment).next() {
        return Alternative::from_suggestion(first, component_model);
    }
    let words = assessment.finding.fix.as_ref().map(|fix| fix.description.clone()).unwrap_or_default();
    Alternative { description: words, ..Alternative::default() }
}

fn list_alternatives_as_object_edits(
    assessment: &Assessment,
    component_model: &ComponentModel,
    object: &Value,
    inventory: &dyn Inventory,
) -> Vec<Alternative> {
    let mut alternatives = Vec::new();
    if !assessment.fix_edits().is_empty() {
        alternatives.push(Alternative {
            edits: assessment.fix_edits().to_vec(),
            ..fix_as_alternative_without_edits(assessment, component_model)
        });
    }
    let recipient =
        SuggestionTarget::new(&component_model.model, object, inventory, assessment.finding.container.as_deref());
    for suggestion in list_suggestions(assessment).skip(alternatives.len()) {
        if let Some(edits) = recipient.as_ref().and_then(|recipient| recipient.list_edits_for_steps(&suggestion.steps))
        {
            alternatives.push(Alternative { edits, ..Alternative::from_suggestion(suggestion, component_model) });
        }
    }
    alternatives
}

/// Returns the precaution to take before a fix. The fix's own description omits the precaution, because the same text
/// also reports a fix that was already applied.
fn find_precaution_to_take_before_fix(assessment: &Assessment, component_model: &ComponentModel) -> Option<Precaution> {
    let Some(first) = list_suggestions(assessment).next() else {
        return Precaution::delete_if_bare_pod(&assessment.finding.workload);
    };
    let keeps_keys =
        !component_model.model.servers().all(|server| Scene::has_disposable_data(&component_model.model, server));
    let lowers = first.steps.iter().any(|step| matches!(step, AdviceStep::LowerMaxmemory(_)));
    (keeps_keys && lowers).then_some(Precaution::CheckUsedMemory)
}

fn list_alternatives_as_operator_edits(
    assessment: &Assessment,
    component_model: &ComponentModel,
    resource: &Value,
    expanded: &OperatorComponent,
    inventory: &dyn Inventory,
) -> Vec<Alternative> {
    let component = &expanded.component;
    let mut alternatives = Vec::new();
    if !assessment.field_writes.is_empty() {
        alternatives.push(Alternative {
            fields: list_operator_fields_to_set(assessment),
            ..fix_as_alternative_without_edits(assessment, component_model)
        });
    } else if let Some(edit) = find_field_enabling_missing_feature(&assessment.finding, component)
        .and_then(build_edit_to_enable_operator_feature)
    {
        return vec![Alternative {
            edits: vec![edit],
            ..fix_as_alternative_without_edits(assessment, component_model)
        }];
    }
    let recipient = SuggestionTarget::new(
        &component_model.model,
        &component.object,
        inventory,
        assessment.finding.container.as_deref(),
    );
    let skipped = usize::from(!alternatives.is_empty() || assessment.operator_field_blocker().is_some());
    for suggestion in list_suggestions(assessment).skip(skipped) {
        if let Some(edits) = recipient.as_ref().and_then(|recipient| recipient.list_edits_for_steps(&suggestion.steps))
        {
            alternatives.extend(translate_edits_to_operator_resource(
                Alternative::from_suggestion(suggestion, component_model),
                edits,
                resource,
                expanded,
            ));
        }
    }
    alternatives
}

/// Returns the edit that turns on an operator's feature; `None` if the feature's value is not a boolean.
fn build_edit_to_enable_operator_feature(FeatureSwitch { field, value, .. }: &FeatureSwitch) -> Option<Edit> {
    Some(Edit::Set { object: None, at: field.clone(), value: value.parse::<bool>().ok()?.into() })
}

/// Translates the `edits` of a component into changes to the operator's resource, and adds them to `alternative`.
/// Returns `None` if the resource has no field for one of the edits.
fn translate_edits_to_operator_resource(
    mut alternative: Alternative,
    edits: Vec<Edit>,
    resource: &Value,
    expanded: &OperatorComponent,
) -> Option<Alternative> {
    for edit in edits {
        match (translate_edit_to_field_write(&edit, false, resource, expanded), edit) {
            (_, Edit::Directive { value, .. })
                if expanded.component.describe_where_to_put_directive_if_appending_fails(&value).is_some() =>
            {
                return None;
            }
            (Ok(write), _) => alternative.fields.push((write.field, write.value)),
            (Err(_), Edit::Set { object: None, at, value }) => {
                alternative.edits.push(Edit::Set {
                    object: None,
                    at: expanded.component.find_resource_field_copied_to(&at)?,
                    value,
                });
            }
            (Err(_), _) => return None,
        }
    }
    Some(alternative)
}
