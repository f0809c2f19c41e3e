//! Writes a report as workflow commands of GitHub Actions. Each command is a log line that GitHub shows as an
//! annotation on a line of a file.

use std::io::{self, Write};

use super::checkout::RepositoryCheckout;
use crate::kubernetes::to_printable_line;
use crate::report::forecast::WebhookForecast;
use crate::report::numbered::{Numbered, attach_positions};
use crate::report::repeats::RepeatedFindings;
use crate::report::saved::{SavedFinding, SavedReport};
use crate::rules::Severity;

/// Writes the annotations of a report. Suppressed findings and unknown facts get none, because GitHub shows only ten
/// annotations of each level for a step.
pub(super) fn write_report_annotations(
    out: &mut dyn Write,
    report: &SavedReport,
    forecast: &WebhookForecast,
    checkout: &RepositoryCheckout,
) -> io::Result<()> {
    for note in report.list_incidents_as_notes() {
        writeln!(out, "::warning title=incident::{}", escape_command_message(&note.why))?;
    }
    for (index, unread) in report.unread.iter().chain(&report.not_judged).enumerate() {
        let title = if index < report.unread.len() { "could not be read" } else { "not judged" };
        let level = if index < report.unread_redis { "error" } else { "warning" };
        let file =
            unread.file.as_ref().map_or(String::new(), |file| format!("{},", format_file_property(file, checkout)));
        let line = unread.line.map_or(String::new(), |line| format!("line={line},"));
        writeln!(out, "::{level} {file}{line}title={title}::{}", escape_command_message(&unread.why))?;
    }
    write_finding_annotations(out, report.counted().filter(|finding| !finding.is_unknown()), forecast, checkout)
}

/// Writes an annotation for each of `findings`, except for repeats of an earlier finding.
pub(super) fn write_finding_annotations<'a>(
    out: &mut dyn Write,
    findings: impl IntoIterator<Item = &'a SavedFinding>,
    forecast: &WebhookForecast,
    checkout: &RepositoryCheckout,
) -> io::Result<()> {
    let findings = attach_positions(findings, 0);
    let repeats = RepeatedFindings::find_among_saved(&findings);
    for finding in findings.iter().filter(|finding| repeats.is_first_occurrence(finding)) {
        writeln!(
            out,
            "::{} {}::{}",
            annotation_level_for_severity(finding.severity),
            format_annotation_properties(finding, checkout),
            escape_command_message(&format_annotation_message(finding, forecast, &repeats))
        )?;
    }
    Ok(())
}

fn annotation_level_for_severity(severity: Severity) -> &'static str {
    match severity {
        Severity::High => "error",
        Severity::Medium => "warning",
        Severity::Low | Severity::Info => "notice",
    }
}

/// Formats the `file=` property. GitHub matches an annotation to a pull request's file only if the path is normalized
/// and relative to the repository root.
fn format_file_property(file: &str, checkout: &RepositoryCheckout) -> String {
    format!("file={}", escape_command_property(&checkout.path_from_repository_root(file)))
}

fn format_annotation_properties(finding: &SavedFinding, checkout: &RepositoryCheckout) -> String {
    let mut properties = Vec::new();
    if let Some(file) = &finding.file {
        properties.push(format_file_property(file, checkout));
        for (name, number) in [("line", finding.line), ("endLine", finding.end_line)] {
            properties.extend(number.map(|number| format!("{name}={number}")));
        }
        // GitHub accepts columns only if the annotation starts and ends on the same line.
        if finding.line == finding.end_line {
            for (name, number) in [("col", finding.column), ("endColumn", finding.end_column)] {
                properties.extend(number.map(|number| format!("{name}={number}")));
            }
        }
    }
    properties.push(format!("title={}", escape_command_property(&finding.rule)));
    properties.join(",")
}

fn format_annotation_message(
    finding: &Numbered<SavedFinding>,
    forecast: &WebhookForecast,
    repeats: &RepeatedFindings,
) -> String {
    let advice = forecast.format_advice_with_outcome(finding).map_or(String::new(), |advice| format!("\n{advice}"));
    format!("{}: {}{advice}", finding.workload, repeats.format_message_with_occurrences(finding))
}

/// Escapes the message of a workflow command, in which a line break would start another command.
fn escape_command_message(text: &str) -> String {
    to_printable_line(&text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A"))
}

/// Escapes the value of a workflow command's property, in which a comma would end the value and `::` all properties.
fn escape_command_property(text: &str) -> String {
    escape_command_message(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_characters_that_end_a_workflow_command() {
        assert_eq!(escape_command_message("a\n::error::b 100%"), "a%0A::error::b 100%25");
        assert_eq!(escape_command_property("a,line=1::x\r"), "a%2Cline=1%3A%3Ax%0D");
    }
}
