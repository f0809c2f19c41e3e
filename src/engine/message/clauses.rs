//! The parts of a line in a denial or a warning.

use crate::kubernetes::ObjectRef;
use crate::rules::{ADOPT, Finding, Withheld};

/// Says what is wrong, and where.
pub(crate) fn describe_fault(finding: &Finding, target: &ObjectRef) -> String {
    format!("{}{}{}", describe_workload(finding, target), describe_line(finding, target), finding.message)
}

/// Says what would fix it, and why that is not done.
fn list_fix_clauses(finding: &Finding) -> Vec<String> {
    let Some(fix) = &finding.fix else { return Vec::new() };
    if let Some(why) = &fix.no_room {
        return vec![format!("not fixed: {why}")];
    }
    let Some(Withheld { why, is_adoptable }) = &fix.withheld else { return vec![fix.description.clone()] };
    let adopt = if *is_adoptable { format!(", or annotate {ADOPT}=true") } else { String::new() };
    vec![format!("{}{adopt}", fix.description), format!("not applied: {why}")]
}

/// Says the same in a denial, which has room for whole sentences.
pub(crate) fn describe_advice(finding: &Finding) -> Option<String> {
    let fix = finding.fix.as_ref()?;
    let mut advice = fix.description.clone();
    if fix.withheld.as_ref().is_some_and(|withheld| withheld.is_adoptable) {
        advice = format!("{advice}, or annotate the {} with `{ADOPT}: \"true\"`", finding.workload.kind);
    }
    match fix.no_room.as_ref().or(fix.withheld.as_ref().map(|withheld| &withheld.why)) {
        Some(why) => Some(format!("{advice}. Plimsoll leaves this to you, because {why}")),
        None => Some(advice),
    }
}

/// Lists the clauses on a finding that is left as it is.
pub(super) fn list_clauses(finding: &Finding, target: &ObjectRef) -> Vec<String> {
    let mut clauses = vec![describe_fault(finding, target)];
    clauses.extend(list_fix_clauses(finding));
    clauses
}

/// The workload of a finding, where the user is writing something else (a ConfigMap, a Service, a claim).
fn describe_workload(finding: &Finding, target: &ObjectRef) -> String {
    let (workload, kind) = (&finding.workload, &finding.workload.kind);
    if (kind, &workload.name) == (&target.kind, &target.name) {
        return String::new();
    }
    format!("{kind} {}: ", workload.name)
}

/// The configuration line of a finding. Keys are free text, so only those of the object under review are shown.
fn describe_line(finding: &Finding, target: &ObjectRef) -> String {
    let place = &finding.at;
    let Some(line) = place.line else { return String::new() };
    let column = place.column.map_or(String::new(), |column| format!(", column {column}"));
    if place.object != *target {
        return format!("{} {}, line {line}{column}: ", place.object.kind, place.object.name);
    }
    match place.at.segments().last() {
        // The pointer `/data/redis.conf` would read as a path in the container.
        Some(key) if target.kind == "ConfigMap" => format!("key {key}, line {line}{column}: "),
        _ => format!("{}, line {line}{column}: ", place.at),
    }
}
