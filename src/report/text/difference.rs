//! The text output for the difference between two reports, with new incidents and findings first.

use std::io;

use crate::kubernetes::to_printable_line;
use crate::report::difference::{DiffStatus, Difference};
use crate::report::format::ToText;
use crate::report::page::{BOLD, Page, format_count_with_noun};
use crate::report::saved::SavedFinding;

impl ToText for Difference<'_> {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        for warning in self.new.list_comparability_warnings(self.old) {
            page.write_wrapped(&format!("Warning: {warning}."), 0)?;
            writeln!(page.out)?;
        }
        let mut parts = Vec::new();
        let incidents = self.list_new_incidents();
        if !incidents.is_empty() {
            parts.push(format_count_with_noun(incidents.len(), "new incident"));
            writeln!(page.out, "{BOLD}What has happened{BOLD:#}")?;
            for incident in &incidents {
                page.write_wrapped(incident, 2)?;
            }
            writeln!(page.out)?;
        }
        for status in DiffStatus::ALL {
            let findings: Vec<&SavedFinding> = self.of(status).collect();
            if findings.is_empty() {
                continue;
            }
            parts.push(format!("{} {}", findings.len(), status.name()));
            if status != DiffStatus::Unchanged {
                writeln!(page.out, "{BOLD}{}{BOLD:#}", status.section_heading())?;
                for finding in findings {
                    write_finding(page, finding)?;
                }
                writeln!(page.out)?;
            }
        }
        if parts.is_empty() {
            parts.push("nothing found in either".to_owned());
        }
        writeln!(page.out, "{}", parts.join(", "))
    }
}

fn write_finding(page: &mut Page<'_>, finding: &SavedFinding) -> io::Result<()> {
    let (rule, workload) = (&finding.rule, finding.format_workload_with_file());
    writeln!(page.out, "  {:<6}  {rule}  {}", finding.severity, to_printable_line(&workload))?;
    page.write_wrapped(&finding.message, 10)
}
