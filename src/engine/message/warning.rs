//! One finding as warnings that the API server keeps whole.
//!
//! A warning that is too long loses the remarks that only explain. Its advice, its assumptions and its costs are never cut:
//! they go on in a further warning.

use super::clauses::list_clauses;
use crate::kubernetes::ObjectRef;
use crate::operators::operator_of;
use crate::rules::{Finding, Remark, Violation};

/// The API server keeps warnings up to 256 characters whole, whatever their sum.
pub(super) const WARNING_LENGTH: usize = 256;

/// The circumstances of a fix that is applied.
#[derive(Clone, Copy, Default)]
pub(crate) struct Applied<'a> {
    /// The GitOps tool that tracks the object.
    pub(crate) gitops: Option<&'a str>,
    /// True if a finding that comes with the fix is left. The value is then called a change, and no fix.
    pub(crate) leaves_finding: bool,
}

/// Warns of a finding that is left as it is. `hide` takes out what the recipient may not read.
pub(crate) fn warn_of_unfixed(violation: &Violation, target: &ObjectRef, hide: &dyn Fn(&mut Finding)) -> Vec<String> {
    let mut violation = violation.clone();
    violation.remarks.retain(Remark::is_shown_with_advice);
    shorten(&mut violation, &|mut finding| {
        hide(&mut finding);
        list_clauses(&finding, target)
    })
}

/// Does the same for a finding that is worded already.
pub(crate) fn warn_of_worded(finding: &Finding, target: &ObjectRef) -> Vec<String> {
    pack(&finding.rule, list_clauses(finding, target))
}

/// Warns of a finding that was fixed.
pub(crate) fn warn_of_fixed(violation: &Violation, applied: Applied) -> Vec<String> {
    let verb = if applied.leaves_finding { "changed" } else { "fixed" };
    let tracked = match applied.gitops {
        // The fix of an operator's resource names its field.
        Some(tool) if operator_of(&violation.workload).is_some() => format!(" ({tool}: write it there)"),
        Some(tool) => format!(" ({tool}: write it at {})", violation.at.at),
        None => String::new(),
    };
    let mut shown = violation.clone();
    let mut warnings = shorten(&mut shown, &|finding| {
        let change = finding.fix.map(|fix| fix.description).unwrap_or_default();
        vec![finding.message, format!("{verb}: {change}{tracked}")]
    });
    for remark in &violation.remarks {
        if matches!(remark, Remark::WriteRate(_)) && !shown.remarks.contains(remark) {
            warnings.push(format!("{}: with that maxmemory {remark}", violation.rule));
        }
    }
    warnings
}

/// Takes remarks out of a violation until it fits one warning, and returns that with the costs.
fn shorten(violation: &mut Violation, list_clauses: &dyn Fn(Finding) -> Vec<String>) -> Vec<String> {
    let word = |violation: &Violation| pack(&violation.rule, list_clauses(violation.clone().into_fixed_finding()));
    let whole = word(violation);
    if whole.len() == 1 || violation.remarks.is_empty() {
        return whole;
    }
    let costs = violation.take_costs();
    if word(violation).len() > 1 {
        violation.remarks.retain(|remark| !matches!(remark, Remark::WriteRate(_) | Remark::Preset(_)));
    }
    if word(violation).len() > 1 {
        violation.remarks.retain(|remark| !matches!(remark, Remark::Reason(_)));
    }
    let mut warnings = word(violation);
    for cost in costs {
        warnings.push(format!("{}: cost: {cost}", violation.rule));
    }
    warnings
}

/// Joins clauses into as few warnings as hold them. Each begins with the rule.
fn pack(rule: &str, clauses: Vec<String>) -> Vec<String> {
    pack_list(rule, clauses, "; ", "")
}

/// Joins items into as few warnings as hold them. Each has the `opening` and the `ending`, so that it can be read alone.
pub(crate) fn pack_list(opening: &str, items: Vec<String>, separator: &str, ending: &str) -> Vec<String> {
    let mut warnings: Vec<String> = Vec::new();
    for item in items {
        match warnings.last_mut() {
            Some(last) if last.len() + separator.len() + item.len() + ending.len() <= WARNING_LENGTH => {
                last.push_str(separator);
                last.push_str(&item);
            }
            _ => warnings.push(format!("{opening}: {item}")),
        }
    }
    for warning in &mut warnings {
        warning.push_str(ending);
    }
    warnings
}

/// Names the object of a warning. Helm prints those of a whole release in one list.
pub(crate) fn name_object(object: &ObjectRef) -> &str {
    if object.name.is_empty() { &object.kind } else { &object.name }
}

/// Warns of a finding in a short answer. If its advice does not fit, `command` stands for it; without a command the advice
/// gets a warning of its own.
pub(crate) fn warn_briefly(
    violation: &Violation,
    target: &ObjectRef,
    command: Option<&str>,
    hide: &dyn Fn(&mut Finding),
) -> Vec<String> {
    let mut violation = violation.clone();
    violation.remarks.retain(|remark| !matches!(remark, Remark::WriteRate(_) | Remark::Reason(_)));
    for remark in &mut violation.remarks {
        if let Remark::Assumption(text) = remark {
            "assumed from how it starts, not proved".clone_into(text);
        }
    }
    let mut finding = violation.into_finding();
    hide(&mut finding);
    let name = name_object(target);
    // The message on an operator's resource begins with the name of its workload.
    let opening =
        if operator_of(target).is_some() { finding.rule.to_string() } else { format!("{}: {name}", finding.rule) };
    let mut clauses = list_clauses(&finding, target);
    for opening in [opening.as_str(), &finding.rule] {
        let whole = pack(opening, clauses.clone());
        if whole.len() == 1 && whole.concat().len() <= WARNING_LENGTH {
            return whole;
        }
    }
    let fault = clauses.remove(0);
    if let Some(command) = command {
        let pointing = format!("{opening}: {fault}; for the fix, run `{command}`");
        if pointing.len() <= WARNING_LENGTH {
            return vec![pointing];
        }
    }
    let mut warnings = vec![format!("{opening}: {fault}")];
    warnings.extend(pack(&format!("{}: to fix {name}", finding.rule), clauses));
    warnings
}
