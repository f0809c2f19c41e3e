//! Writes a report in the Markdown of GitHub and GitLab, for comments on a pull request and for CI job summaries.

use std::io::{self, Write};

use crate::kubernetes::is_control_or_line_break_or_bidi_char;
use crate::report::changes::Comparison;
use crate::report::combined::CombinedReport;
use crate::report::difference::{DiffStatus, Difference};
use crate::report::forecast::WebhookForecast;
use crate::report::numbered::{Numbered, attach_positions};
use crate::report::page::format_count_with_noun;
use crate::report::repeats::RepeatedFindings;
use crate::report::saved::{SavedFinding, SavedReport, SavedUnread, describe_unreadable_redis_inputs};
use crate::report::tally::FindingCounter;

/// An invisible character. After `@`, `#` or `!` it keeps a name or number from becoming a mention or a link.
const WORD_JOINER: char = '\u{2060}';

/// The byte budget for the tables of findings. A comment on GitHub is limited to 65,536 characters.
const MAX_BYTES: usize = 50_000;
/// The byte budget for each list after the tables of findings.
const MAX_LIST_BYTES: usize = 6_000;

/// The part of `MAX_BYTES` for the lines of `check --before`.
const MAX_CHANGE_BYTES: usize = 15_000;
/// The header of a table of findings.
const COLUMNS: &str = "| Severity | Rule | What is wrong | Where | At admission |\n|---|---|---|---|---|\n";
/// The header of a table in the difference between two reports.
const CHANGE_COLUMNS: &str = "| Severity | Rule | Workload | What is wrong |\n|---|---|---|---|\n";

/// The remaining byte budget for output lines, and the number of lines that did not fit.
struct ByteBudget {
    remaining_bytes: usize,
    omitted_lines: usize,
}

impl ByteBudget {
    fn new(bytes: usize) -> Self {
        Self { remaining_bytes: bytes, omitted_lines: 0 }
    }

    /// Writes the lines that fit into the budget. `heading` is written before the first of them.
    fn write_lines_that_fit(
        &mut self,
        out: &mut dyn Write,
        mut heading: &str,
        lines: impl Iterator<Item = String>,
    ) -> io::Result<()> {
        for line in lines {
            let Some(remaining) = self.remaining_bytes.checked_sub(heading.len() + line.len() + 1) else {
                self.omitted_lines += 1;
                continue;
            };
            writeln!(out, "{heading}{line}")?;
            (self.remaining_bytes, heading) = (remaining, "");
        }
        Ok(())
    }

    /// Writes how many lines did not fit, if any, and suggests `-o` with `complete_format` to see them all.
    fn write_omitted_lines_note(self, out: &mut dyn Write, complete_format: &str) -> io::Result<()> {
        if self.omitted_lines == 0 {
            return Ok(());
        }
        writeln!(out, "\nThere is no room here for {} more; `-o {complete_format}` shows all.", self.omitted_lines)
    }
}

pub(super) fn write_markdown_report(
    out: &mut dyn Write,
    report: &SavedReport,
    forecast: &WebhookForecast,
) -> io::Result<()> {
    writeln!(out, "## Plimsoll: {}", format_headline(report))?;
    write_findings(out, report, forecast, 1)
}

/// Writes the totals of several clusters, and then the findings of each.
pub(super) fn write_combined_markdown(out: &mut dyn Write, combined: &CombinedReport) -> io::Result<()> {
    let totals = combined.tabulate_totals();
    writeln!(out, "## Plimsoll: {}\n", combined.describe_size())?;
    writeln!(out, "| {} |\n|{}", totals.header.join(" | "), "---|".repeat(totals.header.len()))?;
    for row in totals.rows {
        let cells: Vec<String> = row.iter().map(|cell| escape_markdown(cell)).collect();
        writeln!(out, "| {} |", cells.join(" | "))?;
    }
    for note in combined.list_notes() {
        writeln!(out, "\n{}", escape_markdown(&note))?;
    }
    for cluster in &combined.clusters {
        writeln!(out, "\n## Cluster {}: {}", escape_markdown(cluster.cluster()), format_headline(cluster.report))?;
        write_findings(out, cluster.report, &WebhookForecast::new(cluster.report), combined.clusters.len())?;
    }
    Ok(())
}

/// Writes the findings of one of `report_count` reports, which share the byte budgets equally.
fn write_findings(
    out: &mut dyn Write,
    report: &SavedReport,
    forecast: &WebhookForecast,
    report_count: usize,
) -> io::Result<()> {
    let groups = report.group_findings_by_workload();
    let mut unsuppressed = attach_positions(&report.findings, 0);
    unsuppressed.retain(|finding| finding.counts());
    let repeats = RepeatedFindings::find_among_saved(&unsuppressed).with_saved_findings_merged_by_cause(&groups);
    let mut bytes = MAX_BYTES;
    if let Some(comparison) = &report.sections.comparison {
        write_comparison_section(out, comparison)?;
        bytes -= MAX_CHANGE_BYTES;
    }
    let sections = groups.workloads.into_iter().map(|(workload, findings)| (workload.display_name(), findings));
    let mut budget = ByteBudget::new(bytes / report_count);
    let incidents =
        report.list_incidents_as_notes().into_iter().map(|note| format!("- {}", escape_markdown(&note.why)));
    budget.write_lines_that_fit(out, "\n### What has happened\n\n", incidents)?;
    for (title, findings) in sections.chain([("Exceptions".to_owned(), groups.others)]) {
        let shown = findings
            .iter()
            .filter(|finding| belongs_in_findings_table(finding) && repeats.is_first_occurrence(finding));
        let rows = shown.map(|finding| format_finding_table_row(finding, forecast, &repeats));
        budget.write_lines_that_fit(
            out,
            &format!("\n### {}\n\n{COLUMNS}", escape_markdown(&report.name_with_cluster(&title))),
            rows,
        )?;
    }
    budget.write_omitted_lines_note(out, "html")?;
    let list_bytes = MAX_LIST_BYTES / report_count;
    write_unreadable_inputs_section(out, "Could not be read", &report.unread, list_bytes)?;
    write_unreadable_inputs_section(out, "Not judged", &report.not_judged, list_bytes)?;
    write_unknown_facts_section(out, report, list_bytes)
}

fn write_comparison_section(out: &mut dyn Write, comparison: &Comparison) -> io::Result<()> {
    writeln!(out, "\n### {}", escape_markdown(&comparison.format_heading()))?;
    let mut budget = ByteBudget::new(MAX_CHANGE_BYTES);
    budget.write_lines_that_fit(
        out,
        "\n",
        comparison.format_change_lines().map(|line| format!("- {}", escape_markdown(&line))),
    )?;
    budget.write_omitted_lines_note(out, "text")
}

/// Writes the difference between two reports. New findings come first, and unchanged findings are only counted.
pub(super) fn write_report_difference(out: &mut dyn Write, difference: &Difference) -> io::Result<()> {
    let incidents = difference.list_new_incidents();
    let mut counts =
        Vec::from_iter((!incidents.is_empty()).then(|| format_count_with_noun(incidents.len(), "new incident")));
    for status in DiffStatus::ALL {
        let count = difference.of(status).count();
        counts.extend((count > 0).then(|| format!("{count} {}", status.name())));
    }
    let counts = if counts.is_empty() { "nothing found in either".to_owned() } else { counts.join(", ") };
    writeln!(out, "## Plimsoll: {}{counts}", format_failure_prefix(difference.new))?;
    let mut budget = ByteBudget::new(MAX_BYTES);
    let warnings = difference.new.list_comparability_warnings(difference.old);
    budget.write_lines_that_fit(
        out,
        "\n",
        warnings.iter().map(|warning| format!("**Warning:** {}.", escape_markdown(warning))),
    )?;
    budget.write_lines_that_fit(
        out,
        "\n### What has happened\n\n",
        incidents.iter().map(|line| format!("- {}", escape_markdown(line))),
    )?;
    for status in DiffStatus::ALL.into_iter().filter(|status| *status != DiffStatus::Unchanged) {
        let mut findings = attach_positions(difference.of(status), 0);
        findings.sort_by_key(|finding| finding.rank());
        let repeats = RepeatedFindings::find_among_saved(&findings);
        findings.retain(|finding| repeats.is_first_occurrence(finding));
        let head = format!("\n### {}\n\n{CHANGE_COLUMNS}", status.section_heading());
        budget.write_lines_that_fit(
            out,
            &head,
            findings.iter().map(|finding| format_difference_table_row(finding, &repeats)),
        )?;
    }
    budget.write_omitted_lines_note(out, "text")
}

fn format_difference_table_row(finding: &Numbered<SavedFinding>, repeats: &RepeatedFindings) -> String {
    let (rule, workload) = (escape_markdown(&finding.rule), escape_markdown(&finding.format_workload_with_file()));
    format!(
        "| {} | {rule} | {workload} | {} |",
        finding.severity,
        escape_markdown(&repeats.format_message_with_occurrences(finding))
    )
}

fn belongs_in_findings_table(finding: &SavedFinding) -> bool {
    finding.counts() && !finding.is_unknown()
}

/// Formats the headline of a report, such as `2 high, 1 low on 3 Redis workloads`.
fn format_headline(report: &SavedReport) -> String {
    let mut parts = Vec::new();
    let incidents = report.list_incidents_as_notes().len();
    if incidents > 0 {
        parts.push(format_count_with_noun(incidents, "incident"));
    }
    let counts = FindingCounter::new(report).count_all_findings();
    parts.extend(counts.format_counts_by_severity());
    let summary = &report.summary;
    if parts.is_empty() && report.unread_redis == 0 {
        parts.push(if report.sections.comparison.is_some() { "no new finding" } else { "nothing found" }.to_owned());
    }
    parts.extend(summary.format_unknown_suppressed_and_skipped_counts(counts.unknown));
    format!(
        "{}{} on {}",
        format_failure_prefix(report),
        parts.join(", "),
        format_count_with_noun(summary.workloads, "Redis workload")
    )
}

/// Returns the prefix `failed, …; ` for a headline if a Redis may not have been read or compared; otherwise an empty
/// string.
fn format_failure_prefix(report: &SavedReport) -> String {
    if report.sections.comparison.as_ref().is_some_and(|comparison| !comparison.is_everything_compared()) {
        return "failed, not everything was compared; ".to_owned();
    }
    describe_unreadable_redis_inputs(report.unread_redis).map_or(String::new(), |why| format!("failed, {why}; "))
}

fn format_finding_table_row(
    finding: &Numbered<SavedFinding>,
    forecast: &WebhookForecast,
    repeats: &RepeatedFindings,
) -> String {
    let mut advice = String::new();
    for sentence in
        forecast.format_advice_with_outcome(finding).into_iter().chain(repeats.describe_same_cause_findings(finding))
    {
        advice.push_str("<br>");
        advice.push_str(&escape_markdown(&sentence));
    }
    let (rule, message) =
        (escape_markdown(&finding.rule), escape_markdown(&repeats.format_message_with_occurrences(finding)));
    let (severity, place, action) = (finding.severity, escape_markdown(&finding.place()), finding.action.name());
    format!("| {severity} | {rule} | {message}{advice} | {place} | {action} |")
}

fn write_unreadable_inputs_section(
    out: &mut dyn Write,
    title: &str,
    unread: &[SavedUnread],
    max_bytes: usize,
) -> io::Result<()> {
    let mut budget = ByteBudget::new(max_bytes);
    let lines = unread.iter().map(|unread| format!("- {}", escape_markdown(&unread.text())));
    budget.write_lines_that_fit(out, &format!("\n### {title}\n\n"), lines)?;
    budget.write_omitted_lines_note(out, "html")
}

/// Lists the unknown facts in a collapsed section, because they are neither passes nor failures.
fn write_unknown_facts_section(out: &mut dyn Write, report: &SavedReport, max_bytes: usize) -> io::Result<()> {
    let unknown: Vec<&SavedFinding> = report.counted().filter(|finding| finding.is_unknown()).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    writeln!(
        out,
        "\n<details><summary>{} could not be determined</summary>\n",
        format_count_with_noun(unknown.len(), "fact")
    )?;
    let lines = unknown.iter().map(|finding| format!("{}: {}", finding.workload, finding.message));
    let mut budget = ByteBudget::new(max_bytes);
    budget.write_lines_that_fit(out, "", lines.map(|line| format!("- {}", escape_markdown(&line))))?;
    budget.write_omitted_lines_note(out, "html")?;
    writeln!(out, "\n</details>")
}

/// Escapes `text` so that it can't form markup, HTML, a link or a mention, and can't end a table cell.
fn escape_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (at, letter) in text.char_indices() {
        match letter {
            '\\' | '`' | '*' | '_' | '[' | ']' | '<' | '>' | '|' | '~' | '&' | '$' => escaped.extend(['\\', letter]),
            // Markdown renderers turn a bare `http://…` or `www.…` into a link.
            ':' if text.get(at..).is_some_and(|rest| rest.starts_with("://")) => escaped.push_str("\\:"),
            '.' if escaped.ends_with("www") => escaped.push_str("\\."),
            '@' | '#' | '!' => escaped.extend(['\\', letter, WORD_JOINER]),
            letter if is_control_or_line_break_or_bidi_char(letter) => escaped.push(' '),
            letter => escaped.push(letter),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_markup_links_and_mentions() {
        for (text, written) in [
            ("a|b\nc", "a\\|b c"),
            ("<img src=x>", "\\<img src=x\\>"),
            ("[a](http://b)", "\\[a\\](http\\://b)"),
            ("www.a.b", "www\\.a.b"),
            ("@all #1", "\\@\u{2060}all \\#\u{2060}1"),
            ("memory-request 1.5Gi (limit)", "memory-request 1.5Gi (limit)"),
        ] {
            assert_eq!(escape_markdown(text), written);
        }
    }
}
