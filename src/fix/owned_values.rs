//! The Helm values that give a release all that the webhook wrote into one of its workloads.

use serde_json::{Value, json};

use super::helm::apply_value_edits;
use crate::kubernetes::plain;
use crate::patch::ownership::{ChartValues, chart_values};
use crate::patch::{AppliedValue, applied_values};
use crate::rules::{ChartKeys, Step};
use crate::workload::{ChartRelease, DirectiveForm, ValueEdit, Workload};

pub(crate) struct OwnedValues {
    pub(crate) values: Value,
    /// The keys that may hold lines or options of the user's too.
    pub(crate) shared_keys: Vec<String>,
    /// The owned values for which the chart has no key.
    pub(crate) missing: Vec<String>,
}

/// Returns `None` unless a known chart made the workload.
pub(crate) fn find_owned_values(workload: &Workload, object: &Value) -> Option<OwnedValues> {
    let release = ChartRelease::of(object, &workload.servers().next()?.name)?;
    let whole = chart_values(workload, object);
    let mut owned = OwnedValues { values: json!({}), shared_keys: Vec::new(), missing: Vec::new() };
    let mut edits = Vec::new();
    for applied in applied_values(object).iter().filter(|applied| applied.holds) {
        let AppliedValue { key, entry, .. } = applied;
        if entry.via.is_none() && whole.as_ref().is_some_and(|whole| is_in_whole_field(applied, whole)) {
            continue;
        }
        match to_edits(applied, workload, release) {
            Some(own) => edits.extend(own),
            // A probe's command may hold a password.
            None if entry.via.is_none() => owned.missing.push(format!("{} of container {}", key.path, key.container)),
            None => owned.missing.push(format!("{} {}", key.path, plain(&entry.set))),
        }
    }
    for edit in &edits {
        if let ValueEdit::Directive(edit) = edit
            && edit.form != DirectiveForm::Whole
            && !owned.shared_keys.contains(&edit.key)
        {
            owned.shared_keys.push(edit.key.clone());
        }
    }
    owned.values = apply_value_edits(&whole.map_or(owned.values, |whole| whole.values), &edits)?;
    Some(owned)
}

fn is_in_whole_field(AppliedValue { key, .. }: &AppliedValue, whole: &ChartValues) -> bool {
    !whole.left.iter().any(|(container, field)| *container == key.container && key.path.starts_with(field.as_str()))
}

fn to_edits(applied: &AppliedValue, workload: &Workload, release: ChartRelease) -> Option<Vec<ValueEdit>> {
    let AppliedValue { key, entry, .. } = applied;
    let container = workload.containers.iter().find(|container| container.name == key.container)?;
    ChartKeys::of(release, workload, container, "")?.to_edits(&match entry.via {
        Some(_) => Step::directive(&key.path, plain(&entry.set)),
        None => Step::of_change(container.at.join(&key.path.replace('.', "/")), &entry.set, None),
    })
}
