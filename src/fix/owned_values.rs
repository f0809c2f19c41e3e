//! Computes the Helm values with which a release would render the values that the webhook wrote into its workload.

use serde_json::{Value, json};

use super::helm::apply_value_edits;
use crate::kubernetes::scalar_to_string;
use crate::patch::ownership::{ChartValues, chart_values};
use crate::patch::{AppliedValue, applied_values};
use crate::redis::probe_argument_may_hold_password;
use crate::rules::{AdviceStep, ChartKeys};
use crate::workload::{ChartRelease, DirectiveForm, HelmValueEdit, Workload};

pub(crate) struct OwnedValuesForHelm {
    pub(crate) values: Value,
    /// The chart keys whose value may also contain the user's own configuration lines or options.
    pub(crate) shared_keys: Vec<String>,
    /// The owned values for which the chart has no key.
    pub(crate) without_chart_key: Vec<String>,
}

/// Returns the Helm values that reproduce the workload's owned values; `None` unless a known chart rendered the
/// workload.
pub(crate) fn convert_owned_values_to_helm_values(workload: &Workload, object: &Value) -> Option<OwnedValuesForHelm> {
    let release = ChartRelease::recognise_from_workload(object, &workload.servers().next()?.name)?;
    let chart_fields = chart_values(object);
    let mut owned = OwnedValuesForHelm { values: json!({}), shared_keys: Vec::new(), without_chart_key: Vec::new() };
    let mut edits = Vec::new();
    for applied in applied_values(object).iter().filter(|applied| applied.holds) {
        let AppliedValue { key, entry, .. } = applied;
        if entry.via.is_none()
            && chart_fields.as_ref().is_some_and(|chart_fields| is_covered_by_chart_values(applied, chart_fields))
        {
            continue;
        }
        match to_helm_value_edits(applied, workload, release) {
            Some(value_edits) => edits.extend(value_edits),
            // The value is left out of the message, because a probe's command may contain a password.
            None if entry.via.is_none() => {
                owned.without_chart_key.push(format!("{} of {}", key.path, key.describe_holder()));
            }
            None => owned.without_chart_key.push(format!("{} {}", key.path, scalar_to_string(&entry.set))),
        }
    }
    for edit in &edits {
        if let HelmValueEdit::Directive(edit) = edit
            && edit.form != DirectiveForm::Whole
            && !owned.shared_keys.contains(&edit.key)
        {
            owned.shared_keys.push(edit.key.clone());
        }
    }
    owned.values = apply_value_edits(&chart_fields.map_or(owned.values, |chart_fields| chart_fields.values), &edits)?;
    Some(owned)
}

fn is_covered_by_chart_values(AppliedValue { key, .. }: &AppliedValue, chart_fields: &ChartValues) -> bool {
    !key.is_of_pod()
        && !chart_fields
            .left
            .iter()
            .any(|(container, field)| *container == key.container && key.path.starts_with(field.as_str()))
}

fn to_helm_value_edits(
    applied: &AppliedValue,
    workload: &Workload,
    release: ChartRelease,
) -> Option<Vec<HelmValueEdit>> {
    let AppliedValue { key, entry, .. } = applied;
    if key.is_probe_argument() && entry.set.as_str().is_some_and(probe_argument_may_hold_password) {
        return None;
    }
    let container = workload.containers.iter().find(|container| container.name == key.container)?;
    ChartKeys::for_container(release, workload, container, "")?.translate_step_to_value_edits(&match entry.via {
        Some(_) => AdviceStep::set_directive(&key.path, scalar_to_string(&entry.set)),
        None => AdviceStep::from_field_change(container.at.join(&key.path.replace('.', "/")), &entry.set, None),
    })
}
