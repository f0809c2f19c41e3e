//! CSV: a line for each finding, for spreadsheets.

use std::borrow::Cow;
use std::io::{self, Write};

use crate::kubernetes::{is_unprintable, printable};
use crate::report::saved::{SavedFinding, SavedReport};

const COLUMNS: [&str; 16] = [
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
];

pub(super) fn write(out: &mut dyn Write, report: &SavedReport) -> io::Result<()> {
    let mut table = csv::Writer::from_writer(out);
    table.write_record(COLUMNS)?;
    for finding in &report.findings {
        let cells = build_row(finding);
        table.write_record(cells.iter().map(|cell| escape_formula(cell).into_owned()))?;
    }
    table.flush()
}

/// In the order of the columns.
fn build_row(finding: &SavedFinding) -> [String; 16] {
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
        finding.advice().unwrap_or_default(),
        finding.needs.clone().unwrap_or_default(),
        finding.file.clone().unwrap_or_default(),
        number(finding.line),
        number(finding.column),
        format!("{} {}", finding.object, finding.at),
        finding.suppressed_by.clone().unwrap_or_default(),
        finding.fingerprint.clone(),
    ]
}

/// A spreadsheet runs what begins with one of these as a formula; behind an apostrophe it is text.
fn escape_formula(cell: &str) -> Cow<'_, str> {
    let cell = if cell.contains(is_unprintable) { Cow::Owned(printable(cell)) } else { Cow::Borrowed(cell) };
    // Some spreadsheets skip blanks before they look, and take the wide forms too.
    if cell.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) {
        return Cow::Owned(format!("'{cell}"));
    }
    cell
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_are_text() {
        for (cell, written) in [
            ("=HYPERLINK(\"http://a\")", "'=HYPERLINK(\"http://a\")"),
            ("\t=1+1", "' =1+1"),
            ("@SUM(1)", "'@SUM(1)"),
            ("-1", "'-1"),
            ("redis-0", "redis-0"),
            ("a\r\nb", "a  b"),
        ] {
            assert_eq!(escape_formula(cell), written);
        }
    }
}
