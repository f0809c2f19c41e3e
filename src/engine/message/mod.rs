//! What a user reads: denials, one line a finding, and warnings, which the API server drops silently when they hold a
//! control character and cuts when they are long.

pub(super) mod changes;
mod clauses;
pub(super) mod mutation;
pub(super) mod overridden;
pub(super) mod quotes;
pub(super) mod snippet;
pub(super) mod warning;

use self::clauses::list_clauses;
pub(super) use self::clauses::{describe_advice, describe_fault};
use self::warning::WARNING_LENGTH;
use crate::kubernetes::{ObjectRef, printable};
use crate::rules::Finding;
use crate::workload::{FactName, Needs};

/// The sum of all warnings that it passes on.
const WARNINGS_LENGTH: usize = 4096;

/// One line of a denial: rule id, what is wrong and on which line, the fix, where to read more.
pub(crate) fn denial_line(finding: &Finding, target: &ObjectRef) -> String {
    // A custom rule has no page: its message is all that its author says.
    let more = if finding.rule.is_custom() { String::new() } else { format!(" (plimsoll explain {})", finding.rule) };
    printable(&format!("{}: {}{more}", finding.rule, list_clauses(finding, target).join("; ")))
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

/// What is said of facts that wait for the same thing to be seen.
pub(crate) fn describe_unseen(facts: &[FactName], needs: &Needs) -> String {
    let facts: Vec<&str> = facts.iter().map(|fact| fact.words()).collect();
    format!("cannot determine {}: {}", facts.join(", "), needs.reason())
}

/// Begins warnings with Plimsoll's name, which kubectl and Helm don't print.
pub(crate) fn sign(warnings: &mut Vec<String>) {
    const NAME: &str = "Plimsoll: ";
    match warnings.first_mut() {
        Some(first) if NAME.len() + first.len() <= WARNING_LENGTH => first.insert_str(0, NAME),
        Some(_) => warnings.insert(0, format!("{NAME}the next warnings are about a Redis")),
        None => {}
    }
}

/// Warnings as the API server passes them on: on one line each, cut where long, most severe first, no repeats.
pub(crate) fn fit(warnings: Vec<String>) -> Vec<String> {
    let mut fitting: Vec<String> = Vec::new();
    let mut sum = 0;
    for warning in warnings {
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
