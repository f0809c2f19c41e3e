//! Formats a finding as warnings that are short enough for the API server not to truncate.
//!
//! A warning that is too long loses its explanatory remarks. Advice, assumptions and costs are never cut: they continue
//! in another warning.

use super::clauses::list_problem_and_fix_clauses;
use crate::kubernetes::ObjectRef;
use crate::operators::find_operator_of_resource;
use crate::rules::{Finding, Violation, ViolationRemark};

/// The API server never truncates a warning of up to 256 characters, regardless of the total length of all warnings.
pub(super) const MAX_WARNING_LENGTH: usize = 256;

/// Formats the warnings for an unfixed violation. `redact` removes the text that the user is not allowed to read.
pub(crate) fn warn_of_unfixed_violation(
    violation: &Violation,
    target: &ObjectRef,
    redact: &dyn Fn(&mut Finding),
) -> Vec<String> {
    let mut violation = violation.clone();
    violation.remarks.retain(ViolationRemark::is_shown_for_unapplied_fix);
    format_shortened_warnings(&mut violation, &|mut finding| {
        redact(&mut finding);
        list_problem_and_fix_clauses(&finding, target)
    })
}

/// Formats the warnings for an unfixed `Finding`, whose text is final and so can't be shortened.
pub(crate) fn warn_of_unfixed_finding_unshortened(finding: &Finding, target: &ObjectRef) -> Vec<String> {
    pack_clauses_into_warnings(&finding.rule, list_problem_and_fix_clauses(finding, target))
}

/// Formats the warnings for a violation that was fixed.
pub(crate) fn warn_of_fixed_violation(violation: &Violation) -> Vec<String> {
    let mut shown = violation.clone();
    let mut warnings = format_shortened_warnings(&mut shown, &|finding| {
        let change = finding.fix.map(|fix| fix.description).unwrap_or_default();
        vec![finding.message, format!("fixed: {change}")]
    });
    for remark in &violation.remarks {
        if matches!(remark, ViolationRemark::WriteRate(_)) && !shown.remarks.contains(remark) {
            warnings.push(format!("{}: with that maxmemory {remark}", violation.rule));
        }
    }
    warnings
}

/// Removes explanatory remarks from `violation` until it fits one warning, if possible, and returns the warnings. If
/// the full text is too long, each cost gets its own warning.
fn format_shortened_warnings(violation: &mut Violation, list_clauses: &dyn Fn(Finding) -> Vec<String>) -> Vec<String> {
    let format_warnings = |violation: &Violation| {
        pack_clauses_into_warnings(&violation.rule, list_clauses(violation.clone().into_finding_for_applied_fix()))
    };
    let unshortened = format_warnings(violation);
    if unshortened.len() == 1 || violation.remarks.is_empty() {
        return unshortened;
    }
    let costs = violation.take_cost_remarks();
    if format_warnings(violation).len() > 1 {
        violation
            .remarks
            .retain(|remark| !matches!(remark, ViolationRemark::WriteRate(_) | ViolationRemark::Preset(_)));
    }
    if format_warnings(violation).len() > 1 {
        violation.remarks.retain(|remark| !matches!(remark, ViolationRemark::Reason(_)));
    }
    let mut warnings = format_warnings(violation);
    for cost in costs {
        warnings.push(format!("{}: cost: {cost}", violation.rule));
    }
    warnings
}

/// Joins clauses into as few warnings as possible. Each warning begins with the rule id.
fn pack_clauses_into_warnings(prefix: &str, clauses: Vec<String>) -> Vec<String> {
    pack_items_into_warnings(prefix, clauses, "; ", "")
}

/// Joins items into as few warnings as possible. Each warning has the `prefix` and the `suffix`, so that it can be
/// read alone.
pub(crate) fn pack_items_into_warnings(prefix: &str, items: Vec<String>, separator: &str, suffix: &str) -> Vec<String> {
    let mut warnings: Vec<String> = Vec::new();
    for item in items {
        match warnings.last_mut() {
            Some(last) if last.len() + separator.len() + item.len() + suffix.len() <= MAX_WARNING_LENGTH => {
                last.push_str(separator);
                last.push_str(&item);
            }
            _ => warnings.push(format!("{prefix}: {item}")),
        }
    }
    for warning in &mut warnings {
        warning.push_str(suffix);
    }
    warnings
}

/// Returns the object's name, or its kind if it has no name. A warning must name its object, because Helm prints the
/// warnings of a whole release in one list.
pub(crate) fn object_name_or_kind(object: &ObjectRef) -> &str {
    if object.name.is_empty() { &object.kind } else { &object.name }
}

/// Formats the warnings for a violation in the brief style. Advice that doesn't fit gets its own warning.
pub(crate) fn format_brief_violation_warnings(
    violation: &Violation,
    target: &ObjectRef,

    redact: &dyn Fn(&mut Finding),
) -> Vec<String> {
    let mut violation = violation.clone();
    violation.remarks.retain(|remark| !matches!(remark, ViolationRemark::WriteRate(_) | ViolationRemark::Reason(_)));
    for remark in &mut violation.remarks {
        if let ViolationRemark::Assumption(text) = remark {
            "assumed from how it starts, not proved".clone_into(text);
        }
    }
    let mut finding = violation.into_finding();
    redact(&mut finding);
    let name = object_name_or_kind(target);
    // The message on an operator's resource begins with the name of its workload.
    let opening = if find_operator_of_resource(target).is_some() {
        finding.rule.to_string()
    } else {
        format!("{}: {name}", finding.rule)
    };
    let mut clauses = list_problem_and_fix_clauses(&finding, target);
    for opening in [opening.as_str(), &finding.rule] {
        let packed = pack_clauses_into_warnings(opening, clauses.clone());
        if packed.len() == 1 && packed.concat().len() <= MAX_WARNING_LENGTH {
            return packed;
        }
    }
    let fault = clauses.remove(0);
    let mut warnings = vec![format!("{opening}: {fault}")];
    warnings.extend(pack_clauses_into_warnings(&format!("{}: to fix {name}", finding.rule), clauses));
    warnings
}
