//! Renders the top of the HTML page: the worst problem, the totals, the changes since the previous report, and the most
//! helpful tasks.

use maud::{Markup, html};

use super::filters::build_filter_link;
use super::row::WorkloadRow;
use super::workload::render_with_inline_code;
use crate::report::combined::{SummarisedReport, sum_servers};
use crate::report::page::format_count_with_noun;
use crate::report::refusals::{RECREATION_RISK, describe_denied_creation_total, describe_denied_creations_by_rule};
use crate::report::saved::{
    BySeverity, Headroom, SavedFinding, SavedReport, describe_unreadable_redis_inputs, format_time,
};
use crate::report::summary::{
    ChangesSinceReport, Concern, ConcernTotals, TaskSubject, WorkloadSummary, choose_most_useful_tasks,
    list_undercount_warnings,
};
use crate::report::triage::WorkloadRisk;

/// Returns one sentence that states the worst problem in the report and the number of workloads that have it.
pub(super) fn format_worst_problem_headline(
    reports: &[SummarisedReport],
    rows: &[WorkloadRow],
    totals: &ConcernTotals,
) -> String {
    if let Some(why) =
        describe_unreadable_redis_inputs(reports.iter().map(|summarised| summarised.report.unread_redis).sum())
    {
        return format!("Incomplete: {why}");
    }
    let with_risk = |risk| rows.iter().filter(|row| row.standing.risk_level() == risk).count();
    let denied =
        rows.iter().filter(|row| row.standing.list_unsuppressed_known_findings().any(SavedFinding::is_denied)).count();
    // Each entry is a count of workloads with its phrase in the singular and in the plural, the worst problem first.
    let problems = [
        (totals.count_workloads_with(Concern::Down), "is down", "are down"),
        (with_risk(WorkloadRisk::Dying), "is dying now", "are dying now"),
        (totals.count_workloads_with(Concern::CannotServe), "would not serve", "would not serve"),
        (totals.count_workloads_with(Concern::OpenToOutside), "is open to the outside", "are open to the outside"),
        (
            totals.count_workloads_with(Concern::OutOfMemory),
            "has no memory cap that fits, and is killed if its data outgrows the limit",
            "have no memory cap that fits, and are killed if their data outgrows the limit",
        ),
        (totals.count_workloads_with(Concern::DataLoss), "can lose data", "can lose data"),
        (totals.count_workloads_with(Concern::NoPassword), "has no password", "have no password"),
        (
            totals.count_workloads_with(Concern::AwaitsRollout),
            "loses its memory cap at a restart, until that is rolled out",
            "lose their memory cap at a restart, until that is rolled out",
        ),
        (with_risk(WorkloadRisk::Endangered), "is at risk", "are at risk"),
        (denied, "breaks the policy", "break the policy"),
    ];
    let workload_total = format_count_with_noun(rows.len(), "workload");
    match problems.into_iter().find(|(count, ..)| *count > 0) {
        Some((1, phrase, _)) => format!("1 of {workload_total} {phrase}"),
        Some((count, _, phrase)) => format!("{count} of {workload_total} {phrase}"),
        None => format_headline_when_none_at_risk(reports, rows, &workload_total),
    }
}

/// Returns the headline of a report in which no workload is at risk.
fn format_headline_when_none_at_risk(
    reports: &[SummarisedReport],
    rows: &[WorkloadRow],
    workload_total: &str,
) -> String {
    let count = |headroom| rows.iter().filter(|row| row.standing.headroom == Some(headroom)).count();
    let (tight, unknown) = (count(Headroom::Tight) + count(Headroom::NoLimit), count(Headroom::Unknown));
    // Even the recommended maxmemory leaves too little memory for a replica's full output buffer, so that alone is no
    // cause for alarm.
    let slow_replicas = rows.iter().filter(|row| row.exceeds_limit_only_with_replica_buffer()).count();
    let with_findings = rows.iter().filter(|row| row.counts.high + row.counts.medium + row.counts.low > 0).count();
    let has_unreadable = reports.iter().any(|summarised| summarised.report.summary.unreadable > 0);
    let has_unjudged = reports.iter().any(|summarised| summarised.report.summary.not_judged > 0);
    match rows {
        [] if has_unreadable => "No Redis workload was read".to_owned(),
        [] => "No Redis workload was found".to_owned(),
        _ if tight > slow_replicas => format!("{tight} of {workload_total} may run short of memory under load"),
        _ if unknown > 0 => format!("The memory of {unknown} of {workload_total} is unknown"),
        _ if with_findings > 0 => format!("Findings remain in {with_findings} of {workload_total}"),
        _ if rows.iter().all(|row| row.standing.headroom.is_none()) => "No workload runs a Redis server".to_owned(),
        _ if has_unreadable || has_unjudged => "Every server that was checked fits its memory limit".to_owned(),
        _ if slow_replicas > 0 => "Every server fits its memory limit, unless a replica falls far behind".to_owned(),
        _ => "Every server fits its memory limit".to_owned(),
    }
}

pub(super) fn render_overview_section(
    reports: &[SummarisedReport],
    rows: &[WorkloadRow],
    totals: &ConcernTotals,
    progress: Option<&ChangesSinceReport>,
) -> Markup {
    let (mut counts, mut unknown, mut suppressed) = (BySeverity::default(), 0, 0);
    for summarised in reports {
        counts.add_counts(summarised.findings.known);
        unknown += summarised.findings.unknown;
        suppressed += summarised.report.summary.suppressed;
    }
    // The refusals and the caveats of several clusters stand with their totals.
    let single =
        reports.iter().map(|summarised| summarised.report).find(|report| report.sections.combined_as.is_none());
    let info = counts.info;
    html! {
        section.printed aria-labelledby="overview" {
            @if let Some(count) = sum_servers(reports.iter().map(|summarised| summarised.report)) { p.count { strong { (count) } } }
            h2 #overview { (format_worst_problem_headline(reports, rows, totals)) }
            @for warning in progress.iter().flat_map(|progress| &progress.warnings) {
                p.tight { strong { "Warning:" } " " bdi { (warning) } "." }
            }
            @if !rows.is_empty() { (render_count_tiles(reports, totals, progress.map(|progress| &progress.earlier_totals))) }
            @if let Some(progress) = progress {
                p {
                    strong { "Since " (format_time(progress.since, "%-d %B %Y")) ":" } " " (progress.finding_changes) "."
                    @if !progress.worsened_workloads.is_empty() { " New trouble in " bdi { (progress.worsened_workloads) } "." }
                }
            }
            @if let Some(report) = single { @if !rows.is_empty() { (render_denied_creations(report)) } }
            p.facts {
                "Findings: " (counts.high) " high, " (counts.medium) " medium, " (counts.low) " low"
                @if info > 0 { ", " (info) " info" }
                @if suppressed > 0 { ", " (suppressed) " suppressed" }
                @if unknown > 0 { ", " (unknown) " undetermined" }
                "."
                @if let Some(report) = single {
                    @for caveat in list_undercount_warnings(report.sections.settings.as_ref(), report.summary.unknown) { " " (caveat) }
                    span.unprinted {
                        @if !report.next_steps().is_empty() { " " a href="#steps" { "Next steps" } " ·" }
                        @if counts != BySeverity::default() { " " a href="#cost" { "What it takes to fix them" } }
                    }
                }
            }
        }
    }
}

fn render_denied_creations(report: &SavedReport) -> Markup {
    let Some(refusals) = &report.sections.refusals else { return html! {} };
    html! {
        p { strong { (describe_denied_creation_total(refusals, report.workloads.len())) } " with the policies enforced." }
        ul.facts.refusals { @for line in describe_denied_creations_by_rule(refusals) { li { bdi { (line) } } } }
        @if !refusals.is_empty() { p.facts.refusals { (render_with_inline_code(RECREATION_RISK)) } }
    }
}

/// Says which audits asked no server, since those miss an outage behind ready Pods.
fn describe_audits_without_queries(reports: &[SummarisedReport]) -> Option<String> {
    let mut unasked = 0;
    for SummarisedReport { report, .. } in reports {
        let Some(audit) = &report.sections.audit else { continue };
        // A server that is down leaves a verdict, but no answer.
        let has_asked = !audit.verdicts.is_empty() || report.workloads.iter().any(|workload| workload.asked);
        unasked += usize::from(!has_asked && !report.workloads.is_empty());
    }
    match unasked {
        0 => None,
        all if all == reports.len() => Some("no server was asked".to_owned()),
        some => Some(format!("no server was asked in {}", format_count_with_noun(some, "cluster"))),
    }
}

fn render_count_tiles(
    reports: &[SummarisedReport],
    totals: &ConcernTotals,
    previous: Option<&ConcernTotals>,
) -> Markup {
    let unasked = describe_audits_without_queries(reports);
    html! {
        ul.tiles {
            li { a href=(build_filter_link("show", "")) {
                strong { (totals.workloads) } " " span { @if totals.workloads == 1 { "Redis workload" } @else { "Redis workloads" } }
                (render_count_change(totals.workloads, previous.map(|previous| previous.workloads)))
            } }
            @for (concern, count) in &totals.counts {
                li class=(if *count == 0 { "zero" } else { "deadly" }) { a href=(build_filter_link("show", concern.html_link_name())) {
                    strong { (count) } " " span { (concern.display_phrase()) }
                    @if *concern == Concern::Down { @if let Some(unasked) = &unasked { " " small { (unasked) } } }
                    (render_count_change(*count, previous.and_then(|previous| previous.counts.get(concern).copied())))
                } }
            }
        }
    }
}

fn render_count_change(count: usize, previous_count: Option<usize>) -> Markup {
    let Some(previous_count) = previous_count else { return html! {} };
    html! {
        " " small {
            @if count > previous_count { "▲ " (count - previous_count) " more" }
            @else if count < previous_count { "▼ " (previous_count - count) " fewer" }
            @else { "as before" }
        }
    }
}

pub(super) fn render_most_helpful_tasks(standings: &[&WorkloadSummary]) -> Markup {
    let tasks = choose_most_useful_tasks(standings);
    let link = |subject| match subject {
        TaskSubject::Concern(concern) => build_filter_link("show", concern.html_link_name()),
        TaskSubject::Rule(_, rule) => build_filter_link("search", rule),
    };
    html! {
        @if !tasks.is_empty() {
            section aria-labelledby="tasks" {
                h2 #tasks { "What helps most" }
                ol.tasks {
                    @for task in &tasks { li { a href=(link(task.subject)) { (task.sentence) } " " small { bdi { (task.workload_names) } } } }
                }
            }
        }
    }
}
