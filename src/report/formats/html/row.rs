//! Renders the row of a workload in the HTML table, with its memory bar and its counts of findings.

use std::cmp::Reverse;

use maud::{Markup, html};

use super::amount::format_bytes;
use super::memory::{
    exceeds_limit_only_with_replica_buffer, format_peak_and_limit, label_memory_risk, render_memory_bar,
    scaled_peak_to_limit_ratio,
};
use crate::kubernetes::ObjectRef;
use crate::report::combined::SummarisedReport;
use crate::report::forecast::{PredictedOutcome, WebhookForecast};
use crate::report::saved::{BySeverity, Headroom, OutgrowsMemory, SavedFinding, SavedServer, SavedSnapshot};
use crate::report::summary::{Concern, WorkloadSummary};
use crate::report::tally::DisplayedFindingCounts;
use crate::report::triage::WorkloadRisk;
use crate::rules::maxmemory::headroom::SafeWriteRate;

/// A workload with everything reported about it.
pub(super) struct WorkloadRow<'a> {
    pub(super) standing: &'a WorkloadSummary<'a>,
    pub(super) forecast: &'a WebhookForecast<'a>,
    /// The workload's team; empty if it has no team label.
    pub(super) team: &'a str,
    server: Option<&'a SavedServer>,
    snapshots: &'a [SavedSnapshot],
    /// The number of findings of each severity, without suppressed findings and unknown facts.
    pub(super) counts: BySeverity,
}

/// Returns one table row for each workload, the worst first.
pub(super) fn build_rows_worst_first<'a>(
    summarised: &'a SummarisedReport<'a>,
    forecast: &'a WebhookForecast<'a>,
    team_label: &str,
) -> Vec<WorkloadRow<'a>> {
    let SummarisedReport { report, workloads: standings, .. } = summarised;
    let mut rows = Vec::with_capacity(standings.len());
    for (index, standing) in standings.iter().enumerate() {
        let workload = standing.workload;
        let start = report.sections.snapshots.partition_point(|snapshot| snapshot.workload < index);
        let end = report.sections.snapshots.partition_point(|snapshot| snapshot.workload <= index);
        let server = workload
            .servers
            .iter()
            .min_by_key(|server| (server.headroom(), Reverse(scaled_peak_to_limit_ratio(server))));
        let counts = DisplayedFindingCounts::from_cause_groups(&standing.cause_groups).known;
        rows.push(WorkloadRow {
            standing,
            forecast,
            team: report.find_workload_or_namespace_label(workload, team_label),
            server: if standing.headroom.is_some() { server } else { None },
            snapshots: report.sections.snapshots.get(start..end).unwrap_or_default(),
            counts,
        });
    }
    if report.sections.audit.is_some() {
        return rows; // An audit has already sorted its workloads by risk.
    }
    rows.sort_by_cached_key(|row| {
        let headroom = row.standing.headroom.unwrap_or(Headroom::Enough);
        let excess = if headroom == Headroom::Enough { None } else { row.server.map(scaled_peak_to_limit_ratio) };
        let serves = !row.standing.concerns.contains(&Concern::CannotServe);
        (serves, row.standing.risk_level(), headroom, Reverse(excess), Reverse(row.counts))
    });
    rows
}

pub(super) fn render_column_headings(forecast: &WebhookForecast) -> Markup {
    html! {
        div.columns {
            span.name { "Workload" }
            span.memory { "Memory when full" }
            span.state { "Risk" }
            span.counts { "Findings" }
            span.next { @if forecast.is_for_running_workloads() { "Next rollout" } @else { "At creation" } }
        }
    }
}

impl WorkloadRow<'_> {
    /// Returns the workload's cluster, if the page shows several.
    pub(super) fn cluster(&self) -> Option<&str> {
        self.standing.report.sections.combined_as.as_deref()
    }

    /// Returns what the row shows to tell its workload from the others.
    pub(super) fn identity(&self) -> (Option<&str>, &ObjectRef, Option<&str>) {
        (self.cluster(), &self.standing.workload.object, self.standing.workload.component_name())
    }

    /// Returns the write rate above which a snapshot takes `server` over its memory limit; `None` if the report has no
    /// such rate, as in reports from earlier releases.
    pub(super) fn find_max_write_rate_during_snapshot(&self, server: &SavedServer) -> Option<SafeWriteRate> {
        let snapshot = self.snapshots.iter().find(|snapshot| snapshot.container == server.container)?;
        Some(SafeWriteRate(snapshot.writes_per_second))
    }

    /// Returns true if only a replica's output buffer takes the workload's peak memory above the limit.
    pub(super) fn exceeds_limit_only_with_replica_buffer(&self) -> bool {
        self.standing.headroom == Some(Headroom::Tight)
            && self.server.is_some_and(exceeds_limit_only_with_replica_buffer)
    }

    pub(super) fn render_summary_line(&self, shows_file: bool) -> Markup {
        let forecast = self.forecast;
        let object = &self.standing.workload.object;
        html! {
            summary {
                span.name {
                    bdi { (self.standing.workload.component_name().unwrap_or(&object.name)) }
                    span.kind {
                        (object.kind) @if !object.namespace.is_empty() { " in " bdi { (object.namespace) } }
                        @if let Some(cluster) = self.cluster() { " on " strong { bdi { (cluster) } } }
                        @if !self.team.is_empty() { " · " bdi { (self.team) } }
                    }
                    @if shows_file {
                        @if let Some(file) = &self.standing.workload.file { span.kind { bdi { (file) } } }
                    }
                }
                span.memory { @if let Some(server) = self.server { (self.render_memory_cell(server)) } }
                span.state { (self.render_risk_cell()) }
                span.counts { (self.render_finding_counts()) }
                span.next { (self.describe_predicted_webhook_action(forecast)) @if forecast.would_deny_creation(object) { "; refused if created today" } }
            }
        }
    }

    fn render_memory_cell(&self, server: &SavedServer) -> Markup {
        let standing = self.standing;
        let outgrows = standing.concerns.contains(&Concern::OutOfMemory)
            && standing
                .audit_results
                .as_ref()
                .is_none_or(|audited| audited.risk.outgrows_memory == OutgrowsMemory::Now);
        let running = standing.audit_results.iter().flat_map(|audited| &audited.servers);
        let used = running.filter_map(|running| running.used_memory).max();
        let used = used.map(|bytes| format!("uses {} now; ", format_bytes(bytes))).unwrap_or_default();
        // If the data can outgrow the memory, then maxmemory is unset.
        if outgrows && server.needs.is_some() && server.maxmemory_bytes.or(server.limit_bytes).is_none() {
            let unbounded = SavedServer { needs: None, ..server.clone() };
            let limit = if server.unlimited { "no limit" } else { "limit unknown" };
            return html! { (render_memory_bar(&unbounded)) small { (used) "unbounded, " (limit) } };
        }
        html! { (render_memory_bar(server)) small { (used) (format_peak_and_limit(server)) } }
    }

    /// Renders the workload's risk with the same label as the text format. Only a workload without findings is green.
    fn render_risk_cell(&self) -> Markup {
        let standing = self.standing;
        let is_clean =
            standing.headroom == Some(Headroom::Enough) && standing.list_unsuppressed_known_findings().next().is_none();
        let class = match standing.risk_level() {
            _ if standing.concerns.contains(&Concern::CannotServe) => "deadly",
            WorkloadRisk::Dying | WorkloadRisk::Open | WorkloadRisk::WillDie => "deadly",
            WorkloadRisk::UntilRestart | WorkloadRisk::Endangered => "tight",
            _ if standing.concerns.contains(&Concern::DataLoss) => "tight",
            WorkloadRisk::Low if standing.list_unsuppressed_known_findings().any(SavedFinding::is_denied) => "tight",
            WorkloadRisk::Low if is_clean => "enough",
            WorkloadRisk::Unknown | WorkloadRisk::Low | WorkloadRisk::Idle => "unknown",
        };
        html! { span.risk.(class) { (standing.risk_level().display_label()) } " " small { (self.list_risk_reasons().join(", ")) } }
    }

    fn list_risk_reasons(&self) -> Vec<&str> {
        let standing = self.standing;
        let incident = standing.audit_results.as_ref().and_then(|audited| audited.incidents.first());
        let mut reasons: Vec<&str> = Vec::from_iter(incident.map(|incident| incident.short_label()));
        for concern in &standing.concerns {
            reasons.push(match (concern, self.server) {
                (Concern::OutOfMemory, Some(server)) if server.headroom().is_deadly() => label_memory_risk(server),
                (Concern::AwaitsRollout, _) => continue,
                (Concern::NoPassword, _) => "no password",
                _ => concern.display_phrase(),
            });
        }
        match standing.risk_level() {
            _ if standing.is_adopted() => reasons.push("its next rollout makes the bound permanent"),
            WorkloadRisk::UntilRestart => reasons.push("capped until a restart"),
            _ if !reasons.is_empty() => {}
            WorkloadRisk::Idle => reasons.push("scaled to 0"),
            WorkloadRisk::Dying => reasons.push("refuses commands"),
            WorkloadRisk::Endangered => {
                reasons.extend(standing.list_unsuppressed_known_findings().next().map(|finding| finding.rule.as_str()));
            }
            _ if standing.list_unsuppressed_known_findings().any(SavedFinding::is_denied) => {
                reasons.push("but it breaks the policy");
            }
            _ if standing.headroom.is_none() => reasons.push("runs no server"),
            _ if standing.headroom == Some(Headroom::Enough) && self.counts != BySeverity::default() => {}
            _ => reasons.extend(self.server.map(label_memory_risk)),
        }
        reasons
    }

    fn render_finding_counts(&self) -> Markup {
        let BySeverity { high, medium, low, info } = self.counts;
        let suppressed = self.standing.findings.iter().filter(|finding| !finding.counts()).count();
        let unknown = DisplayedFindingCounts::from_cause_groups(&self.standing.cause_groups).unknown;
        let counts = [
            (high, "high"),
            (medium, "medium"),
            (low, "low"),
            (info, "info"),
            (suppressed, "suppressed"),
            (unknown, "undetermined"),
        ];
        let is_at_risk = self.standing.headroom.is_some_and(|headroom| headroom < Headroom::Unknown);
        html! {
            // The memory bar shows a risk even if no rule of the policy reports it, so `nothing found` would then
            // mislead.
            @if self.standing.findings.is_empty() { small { @if is_at_risk { "not reported by this policy" } @else { "nothing found" } } }
            @for (count, name) in counts.into_iter().filter(|(count, _)| *count > 0) {
                span.severity.(name) { (count) " " (name) } " "
            }
        }
    }

    /// Returns a short label for the webhook's action on the workload at its creation or next rollout.
    fn describe_predicted_webhook_action(&self, forecast: &WebhookForecast) -> String {
        let object = &self.standing.workload.object;
        let outlooks: Vec<PredictedOutcome> =
            self.standing.findings.iter().filter_map(|finding| forecast.predict_outcome(finding)).collect();
        let fixed = outlooks.iter().filter(|outlook| outlook.is_fixed_by_webhook()).count();
        match forecast.find_next_rollout(object) {
            _ if forecast.find_namespace_exclusion_reason(object).is_some() => "webhook off".to_owned(),
            Some(rollout) if !rollout.denied.is_empty() => "denied".to_owned(),
            None if !forecast.is_for_running_workloads()
                && self.standing.findings.iter().any(|finding| finding.is_denied()) =>
            {
                "denied".to_owned()
            }
            _ if fixed > 0 => format!("the webhook would fix {fixed} of {}", outlooks.len()),
            None if forecast.is_for_running_workloads() => "no rollouts".to_owned(),
            Some(rollout) if rollout.outcome == "patched" => "patched".to_owned(),
            _ => "no change".to_owned(),
        }
    }
}
