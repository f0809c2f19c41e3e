//! Formats a finding as warnings that are short enough for the API server not to truncate.
//!
//! A warning that is too long loses its explanatory remarks. Advice, assumptions and costs are never cut: they continue
//! in another warning.

use super::clauses::list_problem_and_fix_clauses;
use crate::kubernetes::ObjectRef;
use crate::operators::find_operator_of_resource;
use crate::rules::{Finding, ViolationRemark};

/// The API server never truncates a warning of up to 256 characters, regardless of the total length of all warnings.
pub(super) const MAX_WARNING_LENGTH: usize = 256;

/// Formats the warnings for a finding that stays unfixed.
pub(crate) fn warn_of_unfixed_finding(finding: &Finding, target: &ObjectRef) -> Vec<String> {
    let mut shown = finding.clone();
    shown.remarks.retain(ViolationRemark::is_shown_for_unapplied_fix);
    format_shortened_warnings(&mut shown, &|shown| list_problem_and_fix_clauses(shown, target))
}

/// Formats the warnings for a finding that was fixed.
pub(crate) fn warn_of_fixed_finding(finding: &Finding) -> Vec<String> {
    let mut shown = finding.clone();
    let mut warnings = format_shortened_warnings(&mut shown, &|shown| {
        vec![shown.message(), format!("fixed: {}", shown.format_fix_with_remarks(|_| true).unwrap_or_default())]
    });
    for remark in &finding.remarks {
        if matches!(remark, ViolationRemark::WriteRate(_)) && !shown.remarks.contains(remark) {
            warnings.push(format!("{}: with that maxmemory {remark}", finding.rule));
        }
    }
    warnings
}

/// Removes explanatory remarks from `finding` until it fits one warning, if possible, and returns the warnings. If
/// the full text is too long, each cost gets its own warning.
fn format_shortened_warnings(finding: &mut Finding, list_clauses: &dyn Fn(&Finding) -> Vec<String>) -> Vec<String> {
    let format_warnings = |finding: &Finding| pack_clauses_into_warnings(&finding.rule, list_clauses(finding));
    let unshortened = format_warnings(finding);
    if unshortened.len() == 1 || finding.remarks.is_empty() {
        return unshortened;
    }
    let costs = finding.take_cost_remarks();
    if format_warnings(finding).len() > 1 {
        finding.remarks.retain(|remark| !matches!(remark, ViolationRemark::WriteRate(_) | ViolationRemark::Preset(_)));
    }
    if format_warnings(finding).len() > 1 {
        finding.remarks.retain(|remark| !matches!(remark, ViolationRemark::Reason(_)));
    }
    let mut warnings = format_warnings(finding);
    for cost in costs {
        warnings.push(format!("{}: cost: {cost}", finding.rule));
    }
    warnings
}

/// Joins clauses into as few warnings as possible. Each warning begins with `prefix`.
pub(crate) fn pack_clauses_into_warnings(prefix: &str, clauses: Vec<String>) -> Vec<String> {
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

/// Formats the warnings for a finding in the brief style. Advice that doesn't fit gets its own warning.
pub(crate) fn format_brief_warnings(finding: &Finding, target: &ObjectRef) -> Vec<String> {
    let mut finding = finding.clone();
    finding.remarks.retain(|remark| !matches!(remark, ViolationRemark::WriteRate(_) | ViolationRemark::Reason(_)));
    for remark in &mut finding.remarks {
        if let ViolationRemark::Assumption(text) = remark {
            "assumed from how it starts, not proved".clone_into(text);
        }
    }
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
