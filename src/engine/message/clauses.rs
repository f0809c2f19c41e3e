//! The clauses that make up a line in a denial or a warning.

use crate::kubernetes::ObjectRef;
use crate::operators::find_operator_of_resource;
use crate::rules::{ADOPT, Finding, Withheld, rule_adds_maxmemory};

/// Formats a finding's message, prefixed with its workload and configuration line if needed.
pub(crate) fn format_problem_with_location(finding: &Finding, target: &ObjectRef) -> String {
    format!(
        "{}{}{}",
        format_workload_prefix(finding, target),
        format_config_line_prefix(finding, target),
        finding.message()
    )
}

/// Returns the clauses that describe a finding's fix, and the reason why the fix was not applied.
fn list_fix_clauses(finding: &Finding) -> Vec<String> {
    let (Some(fix), Some(advice)) = (&finding.fix, finding.advice()) else { return Vec::new() };
    if let Some(why) = &fix.no_room {
        return vec![format!("not fixed: {why}")];
    }
    let Some(Withheld { why, is_adoptable }) = &fix.withheld else { return vec![advice] };
    // `adopt` can't change the servers of an operator.
    let adopt = if !is_adoptable {
        String::new()
    } else if rule_adds_maxmemory(&finding.rule) && find_operator_of_resource(&finding.workload).is_none() {
        " if its data fits, or run `plimsoll adopt`".to_owned()
    } else {
        format!(", or annotate {ADOPT}=true")
    };
    vec![format!("{advice}{adopt}"), format!("not applied: {why}")]
}

/// Describes a finding's fix and why it was not applied, in whole sentences for a denial; `None` if there is no fix.
pub(crate) fn format_fix_advice(finding: &Finding) -> Option<String> {
    let fix = finding.fix.as_ref()?;
    let mut advice = finding.advice()?;
    if fix.withheld.as_ref().is_some_and(|withheld| withheld.is_adoptable) {
        advice = format!("{advice}, or annotate the {} with `{ADOPT}: \"true\"`", finding.workload.kind);
    }
    match fix.no_room.as_ref().or(fix.withheld.as_ref().map(|withheld| &withheld.why)) {
        Some(why) => Some(format!("{advice}. Plimsoll leaves this to you, because {why}")),
        None => Some(advice),
    }
}

/// Lists the clauses for an unfixed finding: the problem, then the fix.
pub(super) fn list_problem_and_fix_clauses(finding: &Finding, target: &ObjectRef) -> Vec<String> {
    let mut clauses = vec![format_problem_with_location(finding, target)];
    clauses.extend(list_fix_clauses(finding));
    clauses
}

/// Returns a prefix that names the finding's workload if the request is for another object, such as a ConfigMap,
/// Service or claim.
fn format_workload_prefix(finding: &Finding, target: &ObjectRef) -> String {
    let (workload, kind) = (&finding.workload, &finding.workload.kind);
    if (kind, &workload.name) == (&target.kind, &target.name) {
        return String::new();
    }
    format!("{kind} {}: ", workload.name)
}

/// Returns a prefix with the finding's configuration line. Keys are free text, so a key is shown only for the object
/// under review.
fn format_config_line_prefix(finding: &Finding, target: &ObjectRef) -> String {
    let place = &finding.at;
    let Some(line) = place.line else { return String::new() };
    let column = place.column.map_or(String::new(), |column| format!(", column {column}"));
    if place.object != *target {
        return format!("{} {}, line {line}{column}: ", place.object.kind, place.object.name);
    }
    match place.at.segments().last() {
        // The JSON pointer `/data/redis.conf` would look like a file path in the container, so only the key is shown.
        Some(key) if target.kind == "ConfigMap" => format!("key {key}, line {line}{column}: "),
        _ => format!("{}, line {line}{column}: ", place.at),
    }
}
