//! The text of a report of several clusters: their totals, their workloads with the worst first, and the next steps.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;

use super::overview::{empty_table, format_finding_counts_table, write_workload_problems_and_tasks};
use crate::kubernetes::to_printable_line;
use crate::report::combined::{CombinedReport, sum_concerns};
use crate::report::format::ToText;
use crate::report::page::{BOLD, Page};
use crate::report::summary::WorkloadSummary;
use crate::report::{Group, group};

/// The width at which a heading of the totals is wrapped, so that the table fits a terminal.
const HEADING_WIDTH: usize = 8;

impl ToText for CombinedReport<'_> {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        writeln!(page.out, "{BOLD}{}{BOLD:#}", self.describe_size())?;
        page.write_wrapped(&sum_concerns(&self.clusters).describe_counts(), 0)?;
        for note in self.list_notes() {
            page.write_wrapped(&note, 0)?;
        }
        for note in self.clusters.iter().flat_map(|cluster| cluster.report.list_incidents_as_notes()) {
            writeln!(page.out, "{BOLD}incident{BOLD:#}: {}", to_printable_line(&note.why))?;
        }
        let totals = self.tabulate_totals();
        let mut table = empty_table(totals.header.iter().map(|heading| textwrap::fill(heading, HEADING_WIDTH)));
        for row in totals.rows {
            table.add_row(row.iter().map(|cell| to_printable_line(cell)));
        }
        writeln!(page.out, "\n{}", table.trim_fmt())?;
        writeln!(page.out, "\n{}", format_finding_counts_table(&self.by, self.group_across_clusters()))?;

        let workloads = self.list_workloads_worst_first();
        if self.clusters.iter().all(|cluster| !cluster.report.sections.selection.is_empty()) {
            write_workload_problems_and_tasks(page, &workloads)?;
        } else if !workloads.is_empty() {
            writeln!(page.out, "\n{}", format_workload_table(&workloads))?;
        }
        for cluster in self.clusters.iter().filter(|cluster| !cluster.report.next_steps().is_empty()) {
            writeln!(page.out)?;
            page.write_numbered_steps(&cluster.report.name_with_cluster("Next steps"), cluster.report.next_steps())?;
        }
        Ok(())
    }
}

impl CombinedReport<'_> {
    fn group_across_clusters(&self) -> Vec<Group> {
        let mut sums: BTreeMap<String, Group> = BTreeMap::new();
        for Group { name, workloads, findings } in
            self.clusters.iter().flat_map(|cluster| group(cluster.report, &self.by))
        {
            let sum = sums.entry(name.clone()).or_insert(Group { name, ..Group::default() });
            sum.workloads += workloads;
            sum.findings.add_counts(findings);
        }
        let mut groups: Vec<Group> = sums.into_values().collect();
        groups.sort_by_key(|group| Reverse(group.findings));
        groups
    }
}

fn format_workload_table(workloads: &[&WorkloadSummary]) -> String {
    let mut table = empty_table(["risk", "cluster", "workload", "problems"]);
    for summary in workloads {
        let cluster = summary.report.sections.combined_as.as_deref().unwrap_or_default();
        let mut problems: Vec<&str> = summary.concerns.iter().map(|concern| concern.display_phrase()).collect();
        if problems.is_empty() {
            problems.extend(summary.list_unsuppressed_known_findings().next().map(|finding| finding.rule.as_str()));
        }
        let cells =
            [summary.risk_level().display_label(), cluster, &summary.workload.display_name(), &problems.join(", ")];
        table.add_row(cells.map(to_printable_line));
    }
    table.trim_fmt()
}
