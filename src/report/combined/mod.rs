//! One report of several clusters. Each cluster keeps its own saved report, so workloads of the same name stay apart.

mod context;

use std::collections::BTreeMap;

use self::context::{name_context_in_command, name_context_in_sentence};
use super::page::format_count_with_noun;
use super::saved::{describe_unreadable_redis_inputs, format_time};
use super::summary::{
    ConcernTotals, WorkloadSummary, count_workloads_by_concern, list_undercount_warnings, summarise_workloads,
};
use super::tally::{DisplayedFindingCounts, FindingCounter};
use super::{BySeverity, GroupBy, RunSettings, SavedReport};
use crate::next::ServerCount;

/// Stands for an unknown context, so that a pasted command fails instead of reaching another cluster.
const UNKNOWN_CONTEXT: &str = "CONTEXT";

/// The reports of several clusters, each named by [`SavedReport::prepare_to_combine`].
pub(crate) struct CombinedReport<'a> {
    pub(super) clusters: Vec<SummarisedReport<'a>>,
    pub(super) by: GroupBy,
}

/// A saved report with its totals.
pub(super) struct SummarisedReport<'a> {
    pub(super) report: &'a SavedReport,
    pub(super) workloads: Vec<WorkloadSummary<'a>>,
    pub(super) concerns: ConcernTotals,
    pub(super) findings: DisplayedFindingCounts,
}

impl SavedReport {
    /// Returns the context or address of the audited cluster, if the report has one.
    pub(crate) fn audited_cluster(&self) -> Option<&str> {
        self.sections.audit.as_ref()?.cluster.as_deref()
    }

    /// Gives the report the name under which it is shown among others, and makes its commands name their context.
    pub(crate) fn prepare_to_combine(&mut self, name: String) {
        let context = self.audited_cluster().unwrap_or(UNKNOWN_CONTEXT).to_owned();
        self.sections.combined_as = Some(name);
        for finding in &mut self.findings {
            name_context_in_sentence(&mut finding.message, &context);
            if let Some(fix) = &mut finding.fix {
                name_context_in_sentence(&mut fix.description, &context);
            }
        }
        let Some(audit) = &mut self.sections.audit else { return };
        for sentence in audit.risks.iter_mut().filter_map(|risk| risk.memory.as_mut()) {
            name_context_in_sentence(sentence, &context);
        }
        for step in &mut audit.next_steps {
            name_context_in_sentence(&mut step.message, &context);
            let lines: Vec<String> =
                step.list_command_lines().map(|line| name_context_in_command(&line, &context)).collect();
            step.command = lines.join("\n");
            step.manual = step.manual.iter().map(|line| name_context_in_command(line, &context)).collect();
        }
    }

    /// Returns `subject`, followed by the name of its cluster if several clusters are shown.
    pub(super) fn name_with_cluster(&self, subject: &str) -> String {
        match &self.sections.combined_as {
            Some(cluster) => format!("{subject} on {cluster}"),
            None => subject.to_owned(),
        }
    }
}

impl<'a> SummarisedReport<'a> {
    pub(super) fn new(report: &'a SavedReport) -> Self {
        let workloads = summarise_workloads(report);
        let concerns = count_workloads_by_concern(report, &workloads);
        Self { report, workloads, concerns, findings: FindingCounter::new(report).count_all_findings() }
    }

    /// Returns the name of the cluster; empty if the report is shown alone.
    pub(super) fn cluster(&self) -> &'a str {
        self.report.sections.combined_as.as_deref().unwrap_or_default()
    }

    /// Lists sentences on how the report was made, and on what it leaves out.
    pub(super) fn list_notes(&self) -> Vec<String> {
        let SavedReport { sections, summary, .. } = self.report;
        let settings = sections.settings.as_ref();
        let mut notes =
            vec![settings.map_or("The settings were not saved.".to_owned(), RunSettings::describe_as_sentence)];
        if let Some(audit) = &sections.audit {
            notes.extend(audit.namespace.iter().map(|namespace| format!("Only namespace {namespace}.")));
            if audit.cluster.is_none() && !audit.next_steps.is_empty() {
                notes.push(format!("The context was not saved; write it in place of {UNKNOWN_CONTEXT}."));
            }
        }
        notes.extend(sections.selection.iter().map(|condition| format!("Only {condition}.")));
        notes.extend(
            describe_unreadable_redis_inputs(self.report.unread_redis).map(|why| format!("Incomplete: {why}.")),
        );
        if summary.unreadable + summary.not_judged > 0 {
            notes.push(format!(
                "{} could not be read or judged.",
                format_count_with_noun(summary.unreadable + summary.not_judged, "input")
            ));
        }
        notes.extend(list_undercount_warnings(settings, summary.unknown).into_iter().map(str::to_owned));
        notes
    }
}

/// Returns `None` unless each report has counted its servers, and there are some.
pub(super) fn sum_servers<'a>(reports: impl IntoIterator<Item = &'a SavedReport>) -> Option<ServerCount> {
    let sum: Option<ServerCount> = reports.into_iter().map(|report| report.sections.audit.as_ref()?.servers).sum();
    sum.filter(|count| count.total > 0)
}

/// Adds up the workloads of `reports` by concern.
pub(super) fn sum_concerns(reports: &[SummarisedReport]) -> ConcernTotals {
    let mut sum = ConcernTotals { workloads: 0, counts: BTreeMap::new() };
    for report in reports {
        sum.workloads += report.concerns.workloads;
        for (concern, count) in &report.concerns.counts {
            *sum.counts.entry(*concern).or_default() += count;
        }
    }
    sum
}

impl<'a> CombinedReport<'a> {
    pub(crate) fn new(reports: &'a [SavedReport], by: GroupBy) -> Self {
        Self { clusters: reports.iter().map(SummarisedReport::new).collect(), by }
    }

    /// Returns a phrase such as `12 Redis workloads on 2 clusters`.
    pub(super) fn describe_size(&self) -> String {
        let workloads = format_count_with_noun(sum_concerns(&self.clusters).workloads, "Redis workload");
        format!("{workloads} on {}", format_count_with_noun(self.clusters.len(), "cluster"))
    }

    pub(super) fn list_workloads_worst_first(&self) -> Vec<&WorkloadSummary<'a>> {
        let mut workloads: Vec<_> = self.clusters.iter().flat_map(|cluster| &cluster.workloads).collect();
        workloads.sort_by_cached_key(|workload| workload.risk_level());
        workloads
    }

    /// Returns the totals of each cluster. A count that a report does not hold is `?`.
    pub(super) fn tabulate_totals(&self) -> TotalsTable {
        let concerns = sum_concerns(&self.clusters).counts;
        let mut header = vec!["cluster", "Redis"];
        header.extend(concerns.keys().map(|concern| concern.display_phrase()));
        header.extend(["refused if created", "high", "medium", "low", "saved"]);
        let mut rows = Vec::new();
        for cluster in &self.clusters {
            let BySeverity { high, medium, low, .. } = cluster.findings.known;
            let mut counts = vec![Some(cluster.concerns.workloads)];
            counts.extend(concerns.keys().map(|concern| cluster.concerns.counts.get(concern).copied()));
            counts.extend([
                cluster.report.sections.refusals.as_ref().map(Vec::len),
                Some(high),
                Some(medium),
                Some(low),
            ]);
            let mut row = vec![cluster.cluster().to_owned()];
            row.extend(counts.iter().map(|count| count.map_or("?".to_owned(), |count| count.to_string())));
            row.push(format_time(cluster.report.time, "%Y-%m-%d"));
            rows.push(row);
        }
        TotalsTable { header, rows }
    }

    /// Lists each note once. A note that does not hold for all clusters names those for which it does.
    pub(super) fn list_notes(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let settings: Vec<_> =
            self.clusters.iter().filter_map(|cluster| cluster.report.sections.settings.as_ref()).collect();
        if settings.iter().zip(settings.iter().skip(1)).any(|(one, next)| one.describe_difference_from(next).is_some())
        {
            lines.push(
                "The clusters were judged by different settings or policies, so their counts can't be compared."
                    .to_owned(),
            );
        }
        let mut clusters_by_note: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for cluster in &self.clusters {
            for note in cluster.list_notes() {
                clusters_by_note.entry(note).or_default().push(cluster.cluster());
            }
        }
        for (note, mut clusters) in clusters_by_note {
            clusters.dedup();
            lines.push(if clusters.len() == self.clusters.len() {
                note
            } else {
                format!("On {}: {note}", clusters.join(", "))
            });
        }
        lines
    }
}

/// The cells of a table with one row for each cluster. The first cell of a row is the cluster's name.
pub(super) struct TotalsTable {
    pub(super) header: Vec<&'static str>,
    pub(super) rows: Vec<Vec<String>>,
}
