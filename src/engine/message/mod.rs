//! Formats the denials and warnings that a user reads. The API server silently drops a warning that contains a control
//! character, and truncates long warnings.

pub(super) mod changes;
mod clauses;
pub(super) mod exception;
pub(super) mod kept_bound;
pub(super) mod mutation;
pub(super) mod overridden;
pub(super) mod redactor;
pub(super) mod snippet;
pub(super) mod warning;

pub(super) use self::clauses::{format_fix_advice, format_problem_with_location};
use self::warning::MAX_WARNING_LENGTH;
use crate::kubernetes::to_printable_line;
use crate::rules::Finding;
use crate::workload::{FactName, Needs};

/// The maximum total length of the warnings that the API server passes on.
const MAX_TOTAL_WARNING_LENGTH: usize = 4096;

/// A finding, or a group of unknown facts, as it is reported to the user.
pub(crate) enum ReportedFinding<'f> {
    /// The message for all unknown facts that need the same missing input.
    Unseen(String),
    /// Any other finding.
    Finding(&'f Finding),
}

/// Groups findings for reporting and keeps their order. Unknown facts that need the same missing input are merged.
#[must_use]
pub(crate) fn group_findings<'f>(findings: &[&'f Finding]) -> Vec<ReportedFinding<'f>> {
    let mut needed: Vec<&Needs> = Vec::new();
    let mut reported = Vec::new();
    for finding in findings {
        match finding.needs.as_ref().filter(|_| finding.fact.is_some()) {
            Some(needs) if needed.contains(&needs) => {}
            Some(needs) => {
                needed.push(needs);
                let with_same_needs = findings.iter().filter(|other| other.needs.as_ref() == Some(needs));
                let facts: Vec<FactName> = with_same_needs.filter_map(|other| other.fact).collect();
                let text = if facts.len() == 1 { finding.message() } else { format_unknown_facts(&facts, needs) };
                reported.push(ReportedFinding::Unseen(text));
            }
            None => reported.push(ReportedFinding::Finding(finding)),
        }
    }
    reported
}

/// Formats one message for unknown facts that need the same missing input.
pub(crate) fn format_unknown_facts(facts: &[FactName], needs: &Needs) -> String {
    let facts: Vec<&str> = facts.iter().map(|fact| fact.words()).collect();
    format!("cannot determine {}: {}", facts.join(", "), needs.format_reason_for_unknown_fact())
}

/// Puts Plimsoll's name before the first warning, because kubectl and Helm don't print which webhook sent a warning.
pub(crate) fn prefix_with_plimsoll_name(warnings: &mut Vec<String>) {
    const NAME: &str = "Plimsoll: ";
    match warnings.first_mut() {
        Some(first) if first.starts_with(NAME) => {}
        Some(first) if NAME.len() + first.len() <= MAX_WARNING_LENGTH => first.insert_str(0, NAME),
        Some(_) => warnings.insert(0, format!("{NAME}the next warnings are about a Redis")),
        None => {}
    }
}

/// Fits warnings to the API server's limits: makes each a single line, splits long ones, and drops duplicates.
/// Warnings beyond the total length are dropped, so the most severe must come first.
pub(crate) fn fit_warnings_to_api_limits(warnings: Vec<String>) -> Vec<String> {
    let mut fitting: Vec<Vec<String>> = Vec::new();
    let mut total_length = 0;
    for warning in warnings {
        let parts = split_long_warning(to_printable_line(&warning));
        let length: usize = parts.iter().map(String::len).sum();
        if total_length + length > MAX_TOTAL_WARNING_LENGTH {
            break;
        }
        if !fitting.contains(&parts) {
            total_length += length;
            fitting.push(parts);
        }
    }
    fitting.concat()
}

/// Continues a long warning in further ones, after a clause if possible. Only absurd names make it longer than those.
fn split_long_warning(mut text: String) -> Vec<String> {
    const MAX_PARTS: usize = 4;
    let mut parts = Vec::new();
    while text.len() > MAX_WARNING_LENGTH && parts.len() + 1 < MAX_PARTS {
        let head = text.get(..text.floor_char_boundary(MAX_WARNING_LENGTH)).unwrap_or_default();
        let mut ends = ["; ", ": ", ", ", " "]
            .into_iter()
            .flat_map(|gap| head.rmatch_indices(gap).map(|(at, gap)| at + gap.len()));
        let is_outside_code = |end: usize| head.bytes().take(end).filter(|byte| *byte == b'`').count() % 2 == 0;
        let Some(end) = ends.find(|end| *end > MAX_WARNING_LENGTH / 4 && is_outside_code(*end)) else { break };
        let rest = text.split_off(end);
        parts.push(text.trim_end().to_owned());
        text = format!("(continued) {rest}");
    }
    parts.push(truncate_to_warning_length(&text));
    parts
}

/// Truncates `text` to 256 bytes, and so to at most 256 characters.
fn truncate_to_warning_length(text: &str) -> String {
    const MORE: &str = "…";
    if text.len() <= MAX_WARNING_LENGTH {
        return text.to_owned();
    }
    let end = text.floor_char_boundary(MAX_WARNING_LENGTH - MORE.len());
    format!("{}{MORE}", text.get(..end).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_advice_continues_with_its_command_whole() {
        let (problem, command) = (format!("rule: {}run", "word ".repeat(46)), "`plimsoll adopt -A --apply --now`");
        let warnings = fit_warnings_to_api_limits(vec![format!("{problem} {command}")]);
        assert_eq!(warnings, [problem, format!("(continued) {command}")]);
    }

    #[test]
    fn warnings_fit_the_api_server() {
        let long = "ü".repeat(300);
        let warnings = fit_warnings_to_api_limits(vec!["a\nb\tc".into(), "a b c".into(), long]);
        assert_eq!(warnings.len(), 2);
        assert_eq!(warnings[0], "a b c");
        assert!(warnings[1].len() <= 256 && warnings[1].ends_with('…'));
        let many = (0..100).map(|number| format!("{number:0>100}")).collect();
        assert!(fit_warnings_to_api_limits(many).iter().map(String::len).sum::<usize>() <= 4096);
    }
}
