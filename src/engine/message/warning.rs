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
    const SEPARATOR: &str = "; ";
    let mut warnings: Vec<String> = Vec::new();
    for clause in clauses {
        match warnings.last_mut() {
            Some(last) if last.len() + SEPARATOR.len() + clause.len() <= WARNING_LENGTH => {
                last.push_str(SEPARATOR);
                last.push_str(&clause);
            }
            _ => warnings.push(format!("{rule}: {clause}")),
        }
    }
    warnings
}
