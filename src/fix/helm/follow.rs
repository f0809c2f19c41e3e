//! Writes the actions by which a size in a template follows a value.

use crate::kubernetes::Quantity;
use crate::rules::maxmemory::size;
use crate::rules::{Derivation, Derived};

const HELPER: &str = include_str!("maxmemory.tpl");
const MIB: u128 = 1 << 20;

/// Writes the action that derives maxmemory from the expression of a limit. It gives `value` for the present limit.
pub(super) fn call_helper(chart: &str, limit: &str, value: &str, derived: &Derived) -> Option<String> {
    let share = find_share(size::of_directive(value)?, derived)?;
    Some(format!("{{{{ include \"{}\" (dict \"limit\" {limit} \"share\" {share}) }}}}", name_helper(chart)))
}

/// Returns the text of a template with the definition of the helper.
pub(super) fn define_helper(chart: &str, template: &str) -> String {
    let name = name_helper(chart);
    if template.contains(&format!("define \"{name}\"")) {
        return template.to_owned();
    }
    let newline = if template.contains("\r\n") { "\r\n" } else { "\n" };
    let gap = if template.ends_with('\n') { "" } else { newline };
    [template, gap, &HELPER.replace("NAME", &name).replace('\n', newline)].concat()
}

fn name_helper(chart: &str) -> String {
    format!("{chart}.maxmemoryOfLimit")
}

/// Returns the policy's ratio, or else the shortest decimal that gives this maxmemory in whole MiB.
fn find_share(maxmemory: u64, derived: &Derived) -> Option<String> {
    let limit = Quantity::parse(&derived.limit).ok()?.bytes()?;
    if let Some(derivation) = Derivation::parse(&derived.by)
        && derivation.resilient(false).maxmemory(limit) == Some(maxmemory)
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

/// Puts an action in the place of the literal that an edit has added to a text.
pub(super) fn replace_added(old: &str, new: &str, literal: &str, action: &str) -> Option<String> {
    let shared = old.bytes().zip(new.bytes()).take_while(|(old, new)| old == new).count();
    let (start, _) = new.match_indices(literal).find(|(start, _)| start + literal.len() > shared)?;
    Some([new.get(..start)?, action, new.get(start + literal.len()..)?].concat())
}
