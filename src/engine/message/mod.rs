//! What a user reads: denials, one line a finding, and warnings, which the API server drops silently when they hold a
//! control character and cuts when they are long.

pub(super) mod quotes;

use crate::kubernetes::{ObjectRef, printable};
use crate::operators::operator_of;
use crate::rules::maxmemory::derivation::SNAPSHOT_BEARS;
use crate::rules::{ADOPT, Finding, Fix, UNKNOWN_FACT, Withheld};
use crate::workload::{FactName, Needs};

/// The API server keeps warnings up to 256 characters whole, whatever their sum.
const WARNING_LENGTH: usize = 256;
/// The sum of all warnings that it passes on.
const WARNINGS_LENGTH: usize = 4096;

/// One line of a denial: rule id, what is wrong and on which line, the fix, where to read more.
pub(crate) fn denial_line(finding: &Finding, target: &ObjectRef) -> String {
    // A custom rule has no page: its message is all that its author says.
    let more = if finding.rule.is_custom() { String::new() } else { format!(" (plimsoll explain {})", finding.rule) };
    printable(&format!("{}{more}", format_warning(finding, target)))
}

/// A finding as it is reported.
pub enum ReportedFinding<'f> {
    /// Facts that wait for the same thing to be seen.
    Unseen(String),
    /// Any other.
    Finding(&'f Finding),
}

/// Groups findings for reporting, in order: facts that wait for the same input are merged.
#[must_use]
pub fn group_findings<'f>(findings: &[&'f Finding]) -> Vec<ReportedFinding<'f>> {
    let mut needed: Vec<&Needs> = Vec::new();
    let mut reported = Vec::new();
    for finding in findings {
        match finding.needs.as_ref().filter(|_| finding.fact.is_some()) {
            Some(needs) if needed.contains(&needs) => {}
            Some(needs) => {
                needed.push(needs);
                let same = findings.iter().filter(|other| other.needs.as_ref() == Some(needs));
                let facts: Vec<FactName> = same.filter_map(|other| other.fact).collect();
                let text = if facts.len() == 1 { finding.message.clone() } else { describe_unseen(&facts, needs) };
                reported.push(ReportedFinding::Unseen(text));
            }
            None => reported.push(ReportedFinding::Finding(finding)),
        }
    }
    reported
}

/// Warnings of findings that are left as they are.
pub(crate) fn warnings(findings: &[&Finding], target: &ObjectRef) -> Vec<String> {
    let reported = group_findings(findings).into_iter();
    reported
        .map(|reported| match reported {
            ReportedFinding::Unseen(text) => format!("{UNKNOWN_FACT}: {text}"),
            ReportedFinding::Finding(finding) => format_warning(finding, target),
        })
        .collect()
}

/// What is said of facts that wait for the same thing to be seen.
pub(crate) fn describe_unseen(facts: &[FactName], needs: &Needs) -> String {
    let facts: Vec<&str> = facts.iter().map(|fact| fact.words()).collect();
    format!("cannot determine {}: {}", facts.join(", "), needs.reason())
}

/// A warning of a finding that is left as it is.
fn format_warning(finding: &Finding, target: &ObjectRef) -> String {
    let fix = finding.fix.as_ref().map_or(String::new(), describe_fix);
    format!(
        "{}: {}{}{}{fix}",
        finding.rule,
        describe_workload(finding, target),
        describe_line(finding, target),
        finding.message
    )
}

/// What would fix it, and why that is not done.
fn describe_fix(fix: &Fix) -> String {
    if let Some(why) = &fix.no_room {
        return format!("; not fixed: {why}");
    }
    let Some(Withheld { why, is_adoptable }) = &fix.withheld else { return format!("; {}", fix.description) };
    let adopt = if *is_adoptable { format!(", or annotate {ADOPT}=true") } else { String::new() };
    format!("; {}{adopt}; not applied: {why}", fix.description)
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

/// A warning of a finding that was fixed.
pub(crate) fn fixed_warning(finding: &Finding, gitops: Option<&str>) -> String {
    let what = finding.fix.as_ref().map_or("", |fix| fix.description.as_str());
    let tracked = match gitops {
        // The fix of an operator's resource names its field, and a longer warning would be cut.
        Some(tool) if operator_of(&finding.workload).is_some() => format!(" ({tool}: write it there)"),
        Some(tool) => format!(" ({tool}: write it at {})", finding.at.at),
        None => String::new(),
    };
    format!("{}: {}; fixed: {what}{tracked}", finding.rule, finding.message)
}

/// Warnings as the API server passes them on: on one line each, cut where long, most severe first, no repeats.
pub(crate) fn fit(warnings: Vec<String>) -> Vec<String> {
    let mut fitting: Vec<String> = Vec::new();
    let mut sum = 0;
    for warning in warnings.into_iter().flat_map(split_off_rate) {
        let warning = truncate_text(&printable(&warning));
        if sum + warning.len() > WARNINGS_LENGTH {
            break;
        }
        if !fitting.contains(&warning) {
            sum += warning.len();
            fitting.push(warning);
        }
    }
    fitting
}

/// Takes the write rate out of a warning whose end it would push out. That of an applied fix becomes a warning of its own.
fn split_off_rate(warning: String) -> Vec<String> {
    if warning.len() > WARNING_LENGTH
        && let Some((before, rest)) = warning.split_once(&format!("; {SNAPSHOT_BEARS}"))
        && let Some((rate, after)) = rest.split_once(')')
        && let Some((rule, _)) = before.split_once(':')
    {
        let mut parts = vec![format!("{before}){after}")];
        if before.contains("; fixed: ") {
            parts.push(format!("{rule}: with that maxmemory {SNAPSHOT_BEARS}{rate}"));
        }
        return parts;
    }
    vec![warning]
}

/// At most 256 bytes, which is at most as many characters.
fn truncate_text(text: &str) -> String {
    const MORE: &str = "…";
    if text.len() <= WARNING_LENGTH {
        return text.to_owned();
    }
    let mut end = WARNING_LENGTH - MORE.len();
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    format!("{}{MORE}", text.get(..end).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_fit_the_api_server() {
        let long = "ü".repeat(300);
        let warnings = fit(vec!["a\nb\tc".into(), "a b c".into(), long]);
        assert_eq!(warnings.len(), 2);
        assert_eq!(warnings[0], "a b c");
        assert!(warnings[1].len() <= 256 && warnings[1].ends_with('…'));
        let many = (0..100).map(|number| format!("{number:0>100}")).collect();
        assert!(fit(many).iter().map(String::len).sum::<usize>() <= 4096);
    }
}
