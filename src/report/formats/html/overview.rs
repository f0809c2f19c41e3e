//! Renders the top of the HTML page: the worst problem, the totals, the changes since the previous report, and the most
//! helpful tasks.

use maud::{Markup, html};

use super::audit::render_step_link;
use super::filters::link_to;
use super::row::Row;
use crate::report::page::counted;
use crate::report::refusals::{describe_by_rule, describe_total, offer_bounded};
use crate::report::saved::{Headroom, SavedFinding, SavedReport, describe_unread_redis, format_time};
use crate::report::summary::{Concern, Progress, Standing, TaskSubject, Totals, choose_tasks, list_caveats};
use crate::report::tally::{Counts, Tally};
use crate::report::triage::Risk;

/// Returns one sentence that states the worst problem in the report and the number of workloads that have it.
pub(super) fn headline(report: &SavedReport, rows: &[Row], totals: &Totals) -> String {
    if let Some(why) = describe_unread_redis(report.unread_redis) {
        return format!("Incomplete: {why}");
    }
    let with_risk = |risk| rows.iter().filter(|row| row.standing.risk() == risk).count();
    let denied = rows.iter().filter(|row| row.standing.list_known().any(SavedFinding::is_denied)).count();
    // Each entry is a count of workloads with its phrase in the singular and in the plural, the worst problem first.
    let problems = [
        (totals.count(Concern::Down), "is down", "are down"),
        (with_risk(Risk::Dying), "is dying now", "are dying now"),
        (totals.count(Concern::CannotServe), "would not serve", "would not serve"),
        (totals.count(Concern::Open), "is open to the outside", "are open to the outside"),
        (
            totals.count(Concern::OutOfMemory),
            "has no memory cap that fits, and is killed if its data outgrows the limit",
            "have no memory cap that fits, and are killed if their data outgrows the limit",
        ),
        (totals.count(Concern::DataLoss), "can lose data", "can lose data"),
        (totals.count(Concern::NoPassword), "has no password", "have no password"),
        (with_risk(Risk::UntilRestart), "loses its memory cap at a restart", "lose their memory cap at a restart"),
        (with_risk(Risk::Endangered), "is at risk", "are at risk"),
        (denied, "breaks the policy", "break the policy"),
    ];
    let workload_total = counted(rows.len(), "workload");
    match problems.into_iter().find(|(count, ..)| *count > 0) {
        Some((1, phrase, _)) => format!("1 of {workload_total} {phrase}"),
        Some((count, _, phrase)) => format!("{count} of {workload_total} {phrase}"),
        None => describe_memory(report, rows, &workload_total),
    }
}

/// Returns the headline of a report in which no workload is at risk.
fn describe_memory(report: &SavedReport, rows: &[Row], workload_total: &str) -> String {
    let count = |headroom| rows.iter().filter(|row| row.standing.headroom == Some(headroom)).count();
    let (tight, unknown) = (count(Headroom::Tight) + count(Headroom::NoLimit), count(Headroom::Unknown));
    // Even the recommended maxmemory leaves too little memory for a replica's full output buffer, so that alone is no
    // cause for alarm.
    let slow_replicas = rows.iter().filter(|row| row.lacks_only_replica_buffer()).count();
    let with_findings = rows.iter().filter(|row| row.counts.high + row.counts.medium + row.counts.low > 0).count();
    match rows {
        [] if report.summary.unreadable > 0 => "No Redis workload was read".to_owned(),
        [] => "No Redis workload was found".to_owned(),
        _ if tight > slow_replicas => format!("{tight} of {workload_total} may run short of memory under load"),
        _ if unknown > 0 => format!("The memory of {unknown} of {workload_total} is unknown"),
        _ if with_findings > 0 => format!("Findings remain in {with_findings} of {workload_total}"),
        _ if rows.iter().all(|row| row.standing.headroom.is_none()) => "No workload runs a Redis server".to_owned(),
        _ if report.summary.unreadable + report.summary.not_judged > 0 => {
            "Every server that was checked fits its memory limit".to_owned()
        }
        _ if slow_replicas > 0 => "Every server fits its memory limit, unless a replica falls far behind".to_owned(),
        _ => "Every server fits its memory limit".to_owned(),
    }
}

pub(super) fn overview(report: &SavedReport, rows: &[Row], totals: &Totals, progress: Option<&Progress>) -> Markup {
    let summary = &report.summary;
    let Counts { known: counts, unknown } = Tally::new(report).count_all();
    let info = counts.info;
    html! {
        section.printed aria-labelledby="overview" {
            h2 #overview { (headline(report, rows, totals)) }
            @for warning in progress.iter().flat_map(|progress| &progress.warnings) {
                p.tight { strong { "Warning:" } " " bdi { (warning) } "." }
            }
            @if !rows.is_empty() { (render_tiles(totals, progress.map(|progress| &progress.before))) }
            @if let Some(progress) = progress {
                p {
                    strong { "Since " (format_time(progress.since, "%-d %B %Y")) ":" } " " (progress.findings) "."
                    @if !progress.worsened.is_empty() { " New trouble in " bdi { (progress.worsened) } "." }
                }
            }
            @if !rows.is_empty() { (render_refusals(report)) }
            p.facts {
                "Findings: " (counts.high) " high, " (counts.medium) " medium, " (counts.low) " low"
                @if info > 0 { ", " (info) " info" }
                @if summary.suppressed > 0 { ", " (summary.suppressed) " suppressed" }
                @if unknown > 0 { ", " (unknown) " undetermined" }
                "."
                @for caveat in list_caveats(report.sections.settings.as_ref(), summary.unknown) { " " (caveat) }
                span.unprinted {
                    (render_step_link(report))
                    @if counts.high + counts.medium + counts.low + info > 0 { " " a href="#cost" { "What it takes to fix them" } }
                }
            }
        }
    }
}

fn render_refusals(report: &SavedReport) -> Markup {
    let Some(refusals) = &report.sections.refusals else { return html! {} };
    html! {
        p { strong { (describe_total(refusals, report.workloads.len())) } " with the policies enforced." }
        ul.facts.refusals { @for line in describe_by_rule(refusals) { li { bdi { (line) } } } }
        @if let Some(offer) = offer_bounded(refusals) { p.refusals { (offer) } }
    }
}

fn render_tiles(totals: &Totals, previous: Option<&Totals>) -> Markup {
    html! {
        ul.tiles {
            li { a href=(link_to("show", "")) {
                strong { (totals.workloads) } " " span { @if totals.workloads == 1 { "Redis workload" } @else { "Redis workloads" } }
                (render_change(totals.workloads, previous.map(|previous| previous.workloads)))
            } }
            @for (concern, count) in &totals.counts {
                li class=(if *count == 0 { "zero" } else { "deadly" }) { a href=(link_to("show", concern.name())) {
                    strong { (count) } " " span { (concern.words()) }
                    (render_change(*count, previous.and_then(|previous| previous.counts.get(concern).copied())))
                } }
            }
        }
    }
}

fn render_change(count: usize, previous_count: Option<usize>) -> Markup {
    let Some(previous_count) = previous_count else { return html! {} };
    html! {
        " " small {
            @if count > previous_count { "▲ " (count - previous_count) " more" }
            @else if count < previous_count { "▼ " (previous_count - count) " fewer" }
            @else { "as before" }
        }
    }
}

pub(super) fn render_tasks(standings: &[Standing]) -> Markup {
    let tasks = choose_tasks(standings);
    let link = |subject| match subject {
        TaskSubject::Concern(concern) => link_to("show", concern.name()),
        TaskSubject::Rule(_, rule) => link_to("search", rule),
    };
    html! {
        @if !tasks.is_empty() {
            section aria-labelledby="tasks" {
                h2 #tasks { "What helps most" }
                ol.tasks {
                    @for task in &tasks { li { a href=(link(task.subject)) { (task.sentence) } " " small { bdi { (task.names) } } } }
                }
            }
        }
    }
}
