//! The text overview of a saved report: a table of finding counts, and the trend over earlier reports.

use std::collections::BTreeSet;
use std::io;

use comfy_table::{Table, presets};

use crate::kubernetes::to_printable_line;
use crate::report::combined::sum_servers;
use crate::report::format::ToText;
use crate::report::groups::group;
use crate::report::overview::Overview;
use crate::report::page::{BOLD, DIM, Page, format_count_with_noun};
use crate::report::saved::{BySeverity, SavedFinding, describe_unreadable_redis_inputs, format_time};
use crate::report::summary::{
    WorkloadSummary, choose_most_useful_tasks, count_workloads_by_concern, list_undercount_warnings,
    summarise_workloads,
};
use crate::report::tally::{FindingCounter, FindingsWithSameCause};
use crate::report::trend::TrendPoint;
use crate::report::triage::AuditNextStep;
use crate::report::{Group, GroupBy};
use crate::rules::Severity;

impl ToText for Overview<'_> {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        let summary = &self.report.summary;
        let workloads = format_count_with_noun(summary.workloads, "Redis workload");
        let time = format_time(self.report.time, "%Y-%m-%d %H:%M UTC");
        writeln!(
            page.out,
            "{BOLD}{workloads}{BOLD:#} in {}, {time}",
            format_count_with_noun(summary.objects, "object")
        )?;
        if let Some(settings) = &self.report.sections.settings {
            page.write_wrapped(&settings.describe_as_sentence(), 0)?;
        }
        let selection = &self.report.sections.selection;
        if !selection.is_empty() {
            page.write_wrapped(&format!("only {}", selection.join("; ")), 0)?;
        }
        if let Some(count) = sum_servers([self.report]) {
            page.write_wrapped(&count.to_string(), 0)?;
        }
        let mut summaries = summarise_workloads(self.report);
        summaries.sort_by_cached_key(WorkloadSummary::risk_level);
        page.write_wrapped(&count_workloads_by_concern(self.report, &summaries).describe_counts(), 0)?;
        for caveat in list_undercount_warnings(self.report.sections.settings.as_ref(), summary.unknown) {
            page.write_wrapped(caveat, 0)?;
        }
        if let Some(why) = describe_unreadable_redis_inputs(self.report.unread_redis) {
            writeln!(page.out, "{BOLD}Incomplete: {why}.{BOLD:#}")?;
        }
        for note in self.report.list_incidents_as_notes() {
            writeln!(page.out, "{BOLD}incident{BOLD:#}: {}", to_printable_line(&note.why))?;
        }
        let counts = FindingCounter::new(self.report).count_all_findings();
        let known = counts.format_counts_by_severity();
        if !known.is_empty() {
            page.write_wrapped(&format!("Findings: {}", known.join(", ")), 0)?;
        }
        let others = summary.format_unknown_suppressed_and_skipped_counts(counts.unknown);
        if !others.is_empty() {
            writeln!(page.out, "{DIM}not in the table: {}{DIM:#}", others.join(", "))?;
        }
        writeln!(page.out)?;
        if let Some(refusals) = &self.report.sections.refusals {
            page.write_creation_refusals(refusals, summary.workloads)?;
        }
        writeln!(page.out, "{}", format_finding_counts_table(&self.by, group(self.report, &self.by)))?;
        if !selection.is_empty() {
            write_workload_problems_and_tasks(page, &Vec::from_iter(&summaries))?;
        }
        if self.trend.len() > 1 {
            writeln!(page.out, "\n{}", format_trend_table(self.trend))?;
        }
        Ok(())
    }
}

pub(super) fn format_finding_counts_table(by: &GroupBy, groups: Vec<Group>) -> String {
    if groups.is_empty() {
        return "Nothing was found.".to_owned();
    }
    let mut table = empty_table([by.title(), "with findings", "high", "medium", "low", "info"]);
    for group in groups {
        let name = if group.name.is_empty() { "(none)".to_owned() } else { to_printable_line(&group.name) };
        let [high, medium, low, info] = format_severity_count_cells(group.findings);
        table.add_row([name, group.workloads.to_string(), high, medium, low, info]);
    }
    table.trim_fmt()
}

/// Writes each workload with its incidents, its high, medium and denied findings, and then the first tasks.
pub(super) fn write_workload_problems_and_tasks(page: &mut Page<'_>, summaries: &[&WorkloadSummary]) -> io::Result<()> {
    for workload_summary in summaries {
        let report = workload_summary.report;
        let title = to_printable_line(&report.name_with_cluster(&workload_summary.workload.display_name()));
        writeln!(page.out, "\n{BOLD}{title}{BOLD:#} (risk: {})", workload_summary.risk_level().display_label())?;
        write_incidents(page, workload_summary, report.next_steps())?;
        let mut minor = 0;
        for cause_group in workload_summary.cause_groups.iter().filter(|cause_group| !cause_group.lead.is_unknown()) {
            let is_refusing = cause_group
                .others
                .iter()
                .chain([&cause_group.lead])
                .any(|finding| would_block_workload_creation(workload_summary, finding));
            if cause_group.lead.severity < Severity::Medium && !is_refusing && !cause_group.lead.is_denied() {
                minor += 1;
            } else {
                write_finding(page, cause_group, is_refusing)?;
            }
        }
        if minor > 0 {
            let format = if report.sections.combined_as.is_some() { "html" } else { "short" };
            writeln!(
                page.out,
                "  {DIM}{}; `-o {format}` shows each{DIM:#}",
                format_count_with_noun(minor, "minor finding")
            )?;
        }
    }
    let tasks = choose_most_useful_tasks(summaries);
    if !tasks.is_empty() {
        writeln!(page.out, "\n{BOLD}What helps most{BOLD:#}")?;
    }
    for (task, number) in tasks.iter().zip(1..) {
        page.write_wrapped(&format!("{number}. {} ({})", task.sentence, task.workload_names), 2)?;
    }
    Ok(())
}

/// Returns true if the webhook would refuse to create the workload because of `finding`. For an audit, the simulated
/// creation decides.
fn would_block_workload_creation(summary: &WorkloadSummary, finding: &SavedFinding) -> bool {
    if summary.report.sections.refusals.is_none() {
        return finding.is_denied();
    }
    summary.refusing_rules.contains(finding.rule.as_str())
}

fn write_finding(
    page: &mut Page<'_>,
    cause_group: &FindingsWithSameCause,
    is_creation_refused: bool,
) -> io::Result<()> {
    let finding = cause_group.lead;
    let note = if is_creation_refused { "  (refused if created)" } else { "" };
    writeln!(page.out, "  {:<6}  {}{note}", finding.severity, to_printable_line(&finding.rule))?;
    page.write_wrapped(&finding.message, 10)?;
    if let Some(advice) = finding.advice() {
        page.write_wrapped(&advice, 10)?;
    }
    let mut rules = BTreeSet::new();
    for other in &cause_group.others {
        if other.rule == finding.rule {
            page.write_wrapped(&format!("also: {}", other.message), 10)?;
        } else {
            rules.insert(other.rule.as_str());
        }
    }
    if rules.is_empty() {
        return Ok(());
    }
    page.write_wrapped(&format!("same cause: {}", Vec::from_iter(rules).join(", ")), 10)
}

/// Writes the current incidents of a workload, and then the next steps that concern only this workload.
fn write_incidents(page: &mut Page<'_>, workload_summary: &WorkloadSummary, steps: &[AuditNextStep]) -> io::Result<()> {
    let incidents = workload_summary.audit_results.iter().flat_map(|audited| &audited.incidents);
    let mut current = incidents.filter(|incident| incident.is_current).peekable();
    if current.peek().is_none() {
        return Ok(());
    }
    for incident in current {
        page.write_wrapped(&format!("incident: {}", incident.message_with_explanation()), 2)?;
    }
    for step in steps.iter().filter(|step| step.workloads == std::slice::from_ref(&workload_summary.workload.object)) {
        page.write_wrapped(&format!("next step: {}", step.message), 2)?;
        for line in step.list_lines() {
            writeln!(page.out, "    {BOLD}{line}{BOLD:#}")?;
        }
    }
    Ok(())
}

fn format_trend_table(points: &[TrendPoint]) -> String {
    let mut table = empty_table(["over time", "workloads", "high", "medium", "low", "new", "fixed"]);
    for point in points {
        let [high, medium, low, _] = format_severity_count_cells(point.findings);
        let change = |count: Option<usize>| count.map_or_else(String::new, |count| count.to_string());
        let time = format_time(point.time, "%Y-%m-%d %H:%M");
        table.add_row([time, point.workloads.to_string(), high, medium, low, change(point.new), change(point.fixed)]);
    }
    table.trim_fmt()
}

pub(super) fn empty_table(header: impl Into<comfy_table::Row>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(header);
    table
}

/// Formats the counts of high, medium, low and info findings. A zero becomes `-`, so that only open work stands out.
fn format_severity_count_cells(findings: BySeverity) -> [String; 4] {
    let counts = [findings.high, findings.medium, findings.low, findings.info];
    counts.map(|count| if count == 0 { "-".to_owned() } else { count.to_string() })
}
