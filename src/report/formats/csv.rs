//! Writes a report as CSV for spreadsheets, with one row for each finding.

use std::collections::HashMap;
use std::io::{self, Write};

use crate::kubernetes::to_printable_line;
use crate::report::combined::CombinedReport;
use crate::report::forecast::WebhookForecast;
use crate::report::page::format_count_with_noun;
use crate::report::saved::{SavedFinding, SavedReport, SavedUnread, UNREAD_REDIS};

const COLUMNS: [&str; 18] = [
    "severity",
    "rule",
    "action",
    "namespace",
    "kind",
    "name",
    "subject",
    "message",
    "fix",
    "needs",
    "file",
    "line",
    "column",
    "object",
    "suppressed_by",
    "fingerprint",
    "incident",
    "team",
];

pub(super) fn write_findings_as_csv(
    out: &mut dyn Write,
    report: &SavedReport,
    forecast: &WebhookForecast,
    team_label: &str,
) -> io::Result<()> {
    let mut table = csv::Writer::from_writer(out);
    table.write_record(COLUMNS)?;
    write_rows(&mut table, report, forecast, team_label)?;
    table.flush()
}

/// Writes a row with the totals of each cluster, and then all findings. The last column names the cluster.
pub(super) fn write_combined_csv(out: &mut dyn Write, combined: &CombinedReport, team_label: &str) -> io::Result<()> {
    let mut table = csv::Writer::from_writer(out);
    table.write_record(COLUMNS.iter().chain(&["cluster"]))?;
    for cluster in &combined.clusters {
        let mut totals = vec![
            format_count_with_noun(cluster.concerns.workloads, "Redis workload"),
            cluster.concerns.describe_counts(),
        ];
        totals.extend(cluster.findings.format_counts_by_severity());
        let cells = COLUMNS.map(|column| match column {
            "rule" => "cluster-totals".to_owned(),
            "message" => format!("{}. {}", totals.join(", "), cluster.list_notes().join(" ")),
            _ => String::new(),
        });
        write_row(&mut table, &cells, cluster.report)?;
    }
    for cluster in &combined.clusters {
        write_rows(&mut table, cluster.report, &WebhookForecast::new(cluster.report), team_label)?;
    }
    table.flush()
}

fn write_row(table: &mut csv::Writer<&mut dyn Write>, cells: &[String], report: &SavedReport) -> csv::Result<()> {
    table.write_record(cells.iter().chain(&report.sections.combined_as).map(|cell| escape_spreadsheet_formula(cell)))
}

fn write_rows(
    table: &mut csv::Writer<&mut dyn Write>,
    report: &SavedReport,
    forecast: &WebhookForecast,
    team_label: &str,
) -> csv::Result<()> {
    for unread in report.split_unreadable_into_redis_and_other().0 {
        write_row(table, &COLUMNS.map(|column| format_cell_for_unreadable_input(unread, column)), report)?;
    }
    let mut incidents = HashMap::new();
    for incident in report.current_incidents() {
        incidents.entry(&incident.workload).or_insert_with(|| incident.message_with_explanation());
    }
    for (finding, team) in report.findings.iter().zip(report.list_label_value_of_each_finding(team_label)) {
        let incident = incidents.get(&finding.workload).map_or("", String::as_str);
        let cells = build_finding_row(finding, forecast, incident, team);
        write_row(table, &cells, report)?;
    }
    Ok(())
}

/// Returns one cell of the row for an unreadable input that may contain Redis. Without such a row the table would
/// suggest that the input has no problem.
fn format_cell_for_unreadable_input(unread: &SavedUnread, column_name: &str) -> String {
    match column_name {
        "severity" => "high".to_owned(),
        "rule" => UNREAD_REDIS.to_owned(),
        "message" => unread.why.clone(),
        "file" => unread.file.clone().unwrap_or_default(),
        "line" => unread.line.map_or(String::new(), |line| line.to_string()),
        _ => String::new(),
    }
}

/// Returns the cells of a finding's row, in the order of `COLUMNS`.
fn build_finding_row(
    finding: &SavedFinding,
    forecast: &WebhookForecast,
    incident_description: &str,
    team: &str,
) -> [String; 18] {
    let number = |number: Option<usize>| number.map_or(String::new(), |number| number.to_string());
    [
        finding.severity.name().to_owned(),
        finding.rule.clone(),
        finding.action.name().to_owned(),
        finding.workload.namespace.clone(),
        finding.workload.kind.clone(),
        finding.workload.name.clone(),
        finding.subject.clone(),
        finding.message.clone(),
        forecast.format_advice_with_outcome(finding).unwrap_or_default(),
        finding.needs.clone().unwrap_or_default(),
        finding.file.clone().unwrap_or_default(),
        number(finding.line),
        number(finding.column),
        format!("{} {}", finding.object, finding.at),
        finding.suppressed_by.clone().unwrap_or_default(),
        finding.fingerprint.clone(),
        incident_description.to_owned(),
        team.to_owned(),
    ]
}

/// Puts an apostrophe before text that a spreadsheet would run as a formula. Text after `;` is escaped too, because in
/// many locales `;` starts a new cell.
fn escape_spreadsheet_formula(cell: &str) -> String {
    let mut escaped = String::with_capacity(cell.len());
    for part in to_printable_line(cell).split_inclusive(';') {
        // Some spreadsheets ignore leading blanks and quotes, and also start a formula at a full-width `＝`, `＋`, `－` or
        // `＠`.
        let start = part.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '"');
        if start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) {
            escaped.push('\'');
        }
        escaped.push_str(part);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_cells_that_start_a_formula() {
        for (cell, written) in [
            ("=HYPERLINK(\"http://a\")", "'=HYPERLINK(\"http://a\")"),
            ("\t=1+1", "' =1+1"),
            ("@SUM(1)", "'@SUM(1)"),
            ("-1", "'-1"),
            ("a;=1+1; \"@b;c", "a;'=1+1;' \"@b;c"),
            ("redis-0", "redis-0"),
            ("a\r\nb", "a  b"),
        ] {
            assert_eq!(escape_spreadsheet_formula(cell), written);
        }
    }
}
