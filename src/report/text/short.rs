//! Prints one line for each finding, in a form for editors and `grep`: `FILE:LINE:COLUMN: SEVERITY RULE: WORKLOAD:
//! MESSAGE`.

use std::io;

use super::findings::style_for_severity;
use crate::kubernetes::to_printable_line;
use crate::report::changes::Comparison;
use crate::report::format::ToText;
use crate::report::page::{BOLD, Page};
use crate::report::saved::{SavedReport, describe_unreadable_redis_inputs};

/// The output format `short`: one line for each unsuppressed finding of a report.
pub(crate) struct ShortText<'a>(pub(crate) &'a SavedReport);

impl ToText for ShortText<'_> {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        for line in self.0.sections.comparison.iter().flat_map(Comparison::format_change_lines) {
            writeln!(page.out, "{}", to_printable_line(&line))?;
        }
        for note in self.0.list_incidents_as_notes() {
            writeln!(page.out, "{BOLD}incident{BOLD:#}: {}", to_printable_line(&note.why))?;
        }
        for finding in self.0.counted() {
            if let (Some(file), Some(line)) = (&finding.file, finding.line) {
                write!(page.out, "{}:{line}:{}: ", to_printable_line(file), finding.column.unwrap_or(1))?;
            }
            let (style, rule) = (style_for_severity(finding.severity), to_printable_line(&finding.rule));
            let text = to_printable_line(&format!("{}: {}", finding.workload, finding.message));
            writeln!(page.out, "{style}{}{style:#} {BOLD}{rule}{BOLD:#}: {text}", finding.severity)?;
        }
        if let Some(why) = describe_unreadable_redis_inputs(self.0.unread_redis) {
            writeln!(page.out, "Failed: {why}.")?;
        }
        Ok(())
    }
}
