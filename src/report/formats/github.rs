//! Workflow commands of GitHub Actions: a line of the log that becomes an annotation at a line of a file.

use std::io::{self, Write};

use super::checkout::Checkout;
use crate::kubernetes::printable;
use crate::report::forecast::Forecast;
use crate::report::numbered::{Numbered, number};
use crate::report::repeats::Repeats;
use crate::report::saved::{SavedFinding, SavedReport};
use crate::rules::Severity;

/// What is suppressed or could not be seen makes no annotation: GitHub shows ten of each kind for a step.
pub(super) fn write(
    out: &mut dyn Write,
    report: &SavedReport,
    forecast: &Forecast,
    checkout: &Checkout,
) -> io::Result<()> {
    for note in report.incident_notes() {
        writeln!(out, "::warning title=incident::{}", escape_data(&note.why))?;
    }
    for (index, unread) in report.unread.iter().chain(&report.not_judged).enumerate() {
        let title = if index < report.unread.len() { "could not be read" } else { "not judged" };
        let level = if index < report.unread_redis { "error" } else { "warning" };
        let file = unread.file.as_ref().map_or(String::new(), |file| format!("{},", name_file(file, checkout)));
        let line = unread.line.map_or(String::new(), |line| format!("line={line},"));
        writeln!(out, "::{level} {file}{line}title={title}::{}", escape_data(&unread.why))?;
    }
    annotate(out, report.counted().filter(|finding| !finding.is_unknown()), forecast, checkout)
}

/// An annotation for each of these findings.
pub(super) fn annotate<'a>(
    out: &mut dyn Write,
    findings: impl IntoIterator<Item = &'a SavedFinding>,
    forecast: &Forecast,
    checkout: &Checkout,
) -> io::Result<()> {
    let findings = number(findings, 0);
    let repeats = Repeats::of_saved(&findings);
    for finding in findings.iter().filter(|finding| repeats.is_first(finding)) {
        writeln!(
            out,
            "::{} {}::{}",
            choose_command(finding.severity),
            format_properties(finding, checkout),
            escape_data(&format_message(finding, forecast, &repeats))
        )?;
    }
    Ok(())
}

fn choose_command(severity: Severity) -> &'static str {
    match severity {
        Severity::High => "error",
        Severity::Medium => "warning",
        Severity::Low | Severity::Info => "notice",
    }
}

/// GitHub matches only a plain path from the top of the repository to the files of a pull request.
fn name_file(file: &str, checkout: &Checkout) -> String {
    format!("file={}", escape_property(&checkout.path_of(file)))
}

fn format_properties(finding: &SavedFinding, checkout: &Checkout) -> String {
    let mut properties = Vec::new();
    if let Some(file) = &finding.file {
        properties.push(name_file(file, checkout));
        for (name, number) in [("line", finding.line), ("endLine", finding.end_line)] {
            properties.extend(number.map(|number| format!("{name}={number}")));
        }
        // GitHub takes columns only where a finding is on one line.
        if finding.line == finding.end_line {
            for (name, number) in [("col", finding.column), ("endColumn", finding.end_column)] {
                properties.extend(number.map(|number| format!("{name}={number}")));
            }
        }
    }
    properties.push(format!("title={}", escape_property(&finding.rule)));
    properties.join(",")
}

fn format_message(finding: &Numbered<SavedFinding>, forecast: &Forecast, repeats: &Repeats) -> String {
    let advice = forecast.advice(finding).map_or(String::new(), |advice| format!("\n{advice}"));
    format!("{}: {}{advice}", finding.workload, repeats.message(finding))
}

/// Text behind the last `::`: a new line would start another command.
fn escape_data(text: &str) -> String {
    printable(&text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A"))
}

/// The value of a property: it ends at a comma, and all end at `::`.
fn escape_property(text: &str) -> String {
    escape_data(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_ends_its_command() {
        assert_eq!(escape_data("a\n::error::b 100%"), "a%0A::error::b 100%25");
        assert_eq!(escape_property("a,line=1::x\r"), "a%2Cline=1%3A%3Ax%0D");
    }
}
