//! Renders the details under a workload's row: its memory, its findings and their fixes.

use maud::{Markup, html};

use super::amount::format_bytes;
use super::memory::{explain_memory_risk, render_memory_bar, render_memory_breakdown};
use super::row::WorkloadRow;
use crate::policy::Action;
use crate::report::forecast::{PredictedOutcome, WebhookForecast};
use crate::report::page::format_count_with_noun;
use crate::report::rollout::REQUEST_LOWERED_MESSAGE;
use crate::report::saved::{Headroom, SavedFinding, SavedReport, SavedRollout, SavedServer};
use crate::report::tally::FindingsWithSameCause;
use crate::rules::{self, Harm};

pub(super) fn render_workload_details(row: &WorkloadRow, forecast: &WebhookForecast) -> Markup {
    let workload = row.standing.workload;
    html! {
        div.story {
            p.facts { (render_topology_file_and_labels(row)) }
            @if let Some(audited) = &row.standing.audit_results { (audited.render_incidents_and_memory_usage()) }
            @if row.standing.headroom.is_some() {
                @for server in &workload.servers { (render_server_memory_details(row, server)) }
            }
            @if let Some(why) = forecast.find_namespace_exclusion_reason(&workload.object) {
                p.rollout { "The webhook is off for its namespace: " (why) "." }
            } @else if let Some(rollout) = forecast.find_next_rollout(&workload.object) {
                (render_next_rollout(rollout))
                @if forecast.will_lower_memory_request(&workload.object) { p.rollout { "Next rollout: " (REQUEST_LOWERED_MESSAGE) "." } }
            }
            (render_findings(&row.standing.findings, &row.standing.cause_groups, forecast))
        }
    }
}

fn render_topology_file_and_labels(row: &WorkloadRow) -> Markup {
    let workload = row.standing.workload;
    html! {
        (workload.topology)
        @if let Some(replicas) = workload.replicas {
            ", " (replicas) @if replicas == 1 { " replica" } @else { " replicas" }
        }
        @if let Some(purpose) = &row.standing.purpose { " · " bdi { (render_with_inline_code(&purpose.to_string())) } }
        @if let Some(file) = &workload.file { " · " bdi { (file) @if let Some(line) = workload.line { ":" (line) } } }
        @for (key, value) in &workload.labels { " " span.label { bdi { (key) "=" (value) } } }
    }
}

/// Renders the memory details of one server. The workload's row already shows one bar, so a server gets its own bar
/// only if the workload has several servers.
fn render_server_memory_details(row: &WorkloadRow, server: &SavedServer) -> Markup {
    let mut violated_rules =
        row.standing.list_unsuppressed_known_findings().filter_map(|finding| rules::entry(&finding.rule));
    let is_disputed =
        server.headroom() == Headroom::Enough && violated_rules.any(|entry| entry.info.harm == Some(Harm::OomKill));
    let amount_or_none = |bytes: Option<u64>| bytes.map_or_else(|| "none".to_owned(), format_bytes);
    let amount_or_unknown = |bytes: Option<u64>| {
        if bytes.is_none() && server.needs.is_some() { "unknown".to_owned() } else { amount_or_none(bytes) }
    };
    html! {
        section.server {
            h3 { "Container " bdi { (server.container) } }
            @if is_disputed {
                p { "The bar stays within the limit, but a finding below shows a risk that it leaves out." }
            } @else {
                p { (explain_memory_risk(server)) }
            }
            @if row.standing.workload.servers.len() > 1 { (render_memory_bar(server)) }
            (render_memory_breakdown(server, row.find_max_write_rate_during_snapshot(server)))
            dl {
                div { dt { "Memory request" } dd { (amount_or_none(server.request_bytes)) } }
                div { dt { "Memory limit" } dd { (amount_or_unknown(server.limit_bytes)) } }
                div {
                    dt { "maxmemory" }
                    dd {
                        (amount_or_unknown(server.maxmemory_bytes))
                        @if let Some(origin) = &server.maxmemory_origin {
                            small {
                                " from " bdi { (origin.object) " " (origin.at) }
                                @if let Some(line) = origin.line { " line " (line) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn render_next_rollout(rollout: &SavedRollout) -> Markup {
    let rules = if rollout.denied.is_empty() { &rollout.patched } else { &rollout.denied };
    html! {
        @if !rules.is_empty() {
            p.rollout {
                "Next rollout: " strong { (rollout.outcome) } " by " (rules.join(", ")) "."
                @if let Some(bytes) = rollout.exceeds_nodes_bytes {
                    " " strong { "Its Pods will wait for a larger node" } ": each then requests " (format_bytes(bytes)) "."
                }
            }
        }
    }
}

fn render_findings(
    findings: &[&SavedFinding],
    same_cause_groups: &[FindingsWithSameCause],
    forecast: &WebhookForecast,
) -> Markup {
    html! {
        @if !findings.is_empty() { ul.findings { @for finding in findings { (render_finding(finding, same_cause_groups, forecast)) } } }
    }
}

fn render_finding(
    finding: &SavedFinding,
    same_cause_groups: &[FindingsWithSameCause],
    forecast: &WebhookForecast,
) -> Markup {
    let cause =
        same_cause_groups.iter().find(|counted| counted.others.iter().any(|other| std::ptr::eq(*other, finding)));
    let outcome = match forecast.predict_outcome(finding) {
        Some(PredictedOutcome::Stays) if finding.action == Action::Deny => Some("denied when the workload is created"),
        None | Some(PredictedOutcome::Stays) => None,
        Some(outlook) => Some(outlook.description()),
    };
    html! {
        li.quiet[!finding.counts() || finding.is_unknown()] {
            p {
                span.severity.(finding.severity.name()) { (finding.severity) } " " strong { (finding.rule) }
                @if let Some(outcome) = outcome { " " small { (outcome) } }
                @if let Some(cause) = cause { " " small { "(counted with " (cause.lead.rule) ")" } }
            }
            p { bdi { (render_with_inline_code(&finding.message)) } }
            @if let Some(advice) = finding.advice() { p.advice { bdi { (render_with_inline_code(&advice)) } } }
            @if let Some(by) = &finding.suppressed_by { p { "Suppressed by " bdi { (by) } } }
            p.place { bdi { (finding.place()) } }
        }
    }
}

/// Renders a message, and formats the text between backticks as code.
pub(super) fn render_with_inline_code(text: &str) -> Markup {
    if !text.matches('`').count().is_multiple_of(2) {
        return html! { (text) };
    }
    html! {
        @for (index, part) in text.split('`').enumerate() { @if index.is_multiple_of(2) { (part) } @else { code { (part) } } }
    }
}

/// Renders the findings that belong to no workload, which are the findings on exceptions.
pub(super) fn render_exception_findings(report: &SavedReport, forecast: &WebhookForecast) -> Markup {
    let findings: Vec<_> = report.group_findings_by_workload().others.iter().map(|finding| finding.item).collect();
    let title = format!("{} on exceptions", format_count_with_noun(findings.len(), "finding"));
    html! {
        @if !findings.is_empty() {
            section { h2 { (report.name_with_cluster(&title)) } (render_findings(&findings, &[], forecast)) }
        }
    }
}
