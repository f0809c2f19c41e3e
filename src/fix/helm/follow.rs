//! Generates the Helm template code that computes maxmemory from the memory limit in a chart's values.

use crate::kubernetes::Quantity;
use crate::rules::maxmemory::size;
use crate::rules::{Derivation, DeriveMethod, Derived};

const HELPER: &str = include_str!("maxmemory.tpl");
const MIB: u128 = 1 << 20;

/// Returns the `{{ include … }}` action that computes maxmemory from `limit_expression`. For the current limit, the
/// action prints `maxmemory`.
pub(super) fn format_maxmemory_helper_call(
    chart_name: &str,
    limit_expression: &str,
    maxmemory: &str,
    derived: &Derived,
) -> Option<String> {
    let share = format_maxmemory_to_limit_ratio(size::parse_redis_size(maxmemory)?, derived)?;
    Some(format!(
        "{{{{ include \"{}\" (dict \"limit\" {limit_expression} \"share\" {share}) }}}}",
        format_maxmemory_helper_name(chart_name)
    ))
}

/// Returns `template` with the definition of the maxmemory helper appended, unless it is already defined there.
pub(super) fn append_maxmemory_helper_definition(chart_name: &str, template: &str) -> String {
    let name = format_maxmemory_helper_name(chart_name);
    if template.contains(&format!("define \"{name}\"")) {
        return template.to_owned();
    }
    let newline = if template.contains("\r\n") { "\r\n" } else { "\n" };
    let gap = if template.ends_with('\n') { "" } else { newline };
    [template, gap, &HELPER.replace("NAME", &name).replace('\n', newline)].concat()
}

fn format_maxmemory_helper_name(chart_name: &str) -> String {
    format!("{chart_name}.maxmemoryOfLimit")
}

/// Returns the ratio of maxmemory to the limit: the policy's ratio if it gives this maxmemory, or else the shortest
/// decimal that does so in whole MiB.
fn format_maxmemory_to_limit_ratio(maxmemory: u64, derived: &Derived) -> Option<String> {
    let limit = Quantity::parse(&derived.limit).ok()?.bytes()?;
    if let Some(derivation) = Derivation::parse(&derived.by)
        && (Derivation { method: DeriveMethod::Ratio, ..derivation }).maxmemory(limit) == Some(maxmemory)
    {
        return Some(derivation.ratio.to_string());
    }
    let [maxmemory, limit] = [maxmemory, limit.max(1)].map(u128::from);
    let mut scale = 10;
    for digits in 2..=8 {
        scale *= 10;
        let share = (maxmemory * scale).div_ceil(limit);
        if share < scale && limit * share / scale / MIB == maxmemory / MIB {
            return Some(format!("0.{share:0digits$}"));
        }
    }
    None
}

/// Returns `new_text` with `action` in place of the `literal` that was added since `old_text`.
pub(super) fn replace_added_literal_with_action(
    old_text: &str,
    new_text: &str,
    literal: &str,
    action: &str,
) -> Option<String> {
    let shared = old_text.bytes().zip(new_text.bytes()).take_while(|(old, new)| old == new).count();
    let (start, _) = new_text.match_indices(literal).find(|(start, _)| start + literal.len() > shared)?;
    Some([new_text.get(..start)?, action, new_text.get(start + literal.len()..)?].concat())
}
