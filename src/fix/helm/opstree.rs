//! Names the values by which OpsTree's charts make a fix of their resource.

use serde_json::Value;

use super::state::RenderedFix;
use super::tree::{FieldChange, ValueAssignment, append_keys_to_pointer, find_non_null_value};
use super::value_edits::replace_or_add_directive_line;
use super::values::format_dotted_key;
use crate::kubernetes::Pointer;
use crate::rules::Edit;
use crate::workload::OpsTreeChart;

/// Lists the ways to make `changes` in the values, the best first; none unless one of OpsTree's charts is installed.
pub(super) fn list_assignments_for_opstree_chart(
    fix: &RenderedFix,
    changes: &[FieldChange],
    merged_values: &Value,
) -> Vec<Vec<ValueAssignment>> {
    let prefix: String = fix.subchart_prefix.segments().map(|key| key + ".").collect();
    let Some(chart) = OpsTreeChart::recognise(&fix.old, &prefix, None) else { return Vec::new() };
    let mut ways = Vec::from_iter(assign_to_keys_of_fields(&chart, changes));
    // Older charts have no value for dynamicConfig, but each takes a file.
    if let [Edit::Directive { name, value, .. }] = fix.edits() {
        let [enabled, data] = ["enabled", "data"].map(|key| fix.subchart_prefix.key("externalConfig").key(key));
        let is_enabled = find_non_null_value(merged_values, &enabled).is_some_and(|enabled| *enabled == true);
        // The chart's example lines must not come into force with the switch.
        let lines = find_non_null_value(merged_values, &data).and_then(Value::as_str);
        let lines = replace_or_add_directive_line(if is_enabled { lines.unwrap_or_default() } else { "" }, name, value);
        ways.push(vec![(enabled, true.into()), (data, lines.into())]);
    }
    ways
}

fn assign_to_keys_of_fields(chart: &OpsTreeChart, changes: &[FieldChange]) -> Option<Vec<ValueAssignment>> {
    let mut assignments = Vec::new();
    for change in changes {
        let key = chart.find_key(&format_dotted_key(&change.at))?;
        assignments.push((append_keys_to_pointer(&Pointer::root(), key.split('.')), change.new.clone()));
    }
    Some(assignments)
}
