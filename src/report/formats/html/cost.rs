//! Renders the cost of fixing the findings: the added memory, the manual work, and the effect of enforcing the
//! policies.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};

use super::amount::format_bytes;
use super::section::render_section;
use crate::kubernetes::ObjectRef;
use crate::report::combined::SummarisedReport;
use crate::report::forecast::{PredictedOutcome, WebhookForecast};
use crate::report::page::format_count_with_noun;
use crate::report::saved::{Headroom, SavedNamespace, SavedReport, SavedServer};
use crate::report::summary::WorkloadSummary;

/// The number of findings of each rule.
type RuleCounts<'a> = BTreeMap<&'a str, usize>;

pub(super) fn render_fix_cost_section(summarised: &SummarisedReport, forecast: &WebhookForecast) -> Markup {
    let report = summarised.report;
    let mut groups: BTreeMap<PredictedOutcome, RuleCounts> = BTreeMap::new();
    for finding in report.counted().filter(|finding| !finding.is_unknown()) {
        let outlook = forecast.predict_outcome(finding).unwrap_or(PredictedOutcome::Stays);
        *groups.entry(outlook).or_default().entry(&finding.rule).or_default() += 1;
    }
    if groups.is_empty() {
        return html! {};
    }
    // A report without the section `gaps` comes from an earlier release, which did not save how much the fixes of
    // manifests raise the memory requests.
    let lacks_requests = groups.contains_key(&PredictedOutcome::FixedAtCreation) && report.sections.gaps.is_none();
    let costs = html! {
        p { "With the webhook installed and its policies enforced:" }
        ul.costs {
            @for (outlook, rules) in &groups { (render_findings_with_outcome(*outlook, rules)) }
            (render_rollout_outcome_counts(report))
            (render_total_request_change(report))
            @if lacks_requests { li { "Fixes may raise memory requests; these saved findings don't say by how much." } }
            (render_needed_limit_increase(&summarised.workloads))
        }
        (render_namespace_request_table(report.sections.namespaces.as_deref().unwrap_or_default()))
        (render_node_memory_after_rollouts(report))
    };
    render_section(report, "cost", "What it takes to fix", &costs)
}

fn render_findings_with_outcome(outlook: PredictedOutcome, rules: &RuleCounts) -> Markup {
    let listed: Vec<String> = rules.iter().map(|(rule, count)| format!("{rule} ({count})")).collect();
    html! {
        li {
            strong { (format_count_with_noun(rules.values().sum(), "finding")) } ": "
            @match outlook {
                PredictedOutcome::FixedAtCreation => {
                    (outlook.description()) ". One that already runs may keep them; " code { "plimsoll audit" } " shows which."
                }
                PredictedOutcome::FixedAtRollout => { (outlook.description()) "." }
                PredictedOutcome::FixedIfAdopted => {
                    "fixed only in workloads that you annotate " code { "plimsoll.dev/adopt=true" }
                    ", because the data may not fit, or no node may have room for the larger request."
                }
                PredictedOutcome::DeniesRollout => { "the next rollout is denied until you fix them." }
                PredictedOutcome::Stays => { "for you to fix." }
                PredictedOutcome::Excluded => { "for you to fix, in namespaces where the webhook is off." }
            }
            small { (listed.join(", ")) }
        }
    }
}

/// Returns the bytes that the fixes add to the requests of all namespaces.
fn sum_added_request_bytes(report: &SavedReport) -> i64 {
    report.sections.namespaces.iter().flatten().fold(0, |sum, namespace| namespace.added_bytes.saturating_add(sum))
}

fn render_total_request_change(report: &SavedReport) -> Markup {
    let added = sum_added_request_bytes(report);
    html! {
        @if added != 0 {
            li {
                strong { (format_bytes(added.unsigned_abs())) } @if added > 0 { " more" } @else { " less" }
                " memory is requested " @if report.rollouts.is_some() { "after these rollouts." } @else { "after these fixes." }
            }
        }
    }
}

/// Renders the total by which the memory limits must rise to cover the peak memory of every server.
fn render_needed_limit_increase(standings: &[WorkloadSummary]) -> Markup {
    let (mut missing, mut pods) = (0_u64, 0_u64);
    for standing in standings {
        let missing_per_pod =
            standing.workload.servers.iter().filter_map(SavedServer::missing_bytes).fold(0, u64::saturating_add);
        // A workload with one Pod on each node counts as one replica, because the number of nodes is unknown.
        let replicas = standing.workload.replicas.unwrap_or(1);
        if missing_per_pod > 0 && replicas > 0 {
            missing = missing.saturating_add(missing_per_pod.saturating_mul(replicas));
            pods = pods.saturating_add(replicas);
        }
    }
    html! {
        @if missing > 0 {
            li {
                strong { (format_bytes(missing)) } " more in memory limits, over " (pods) @if pods == 1 { " Pod" } @else { " Pods" }
                ", would hold the peak of each server that has a maxmemory. Lowering maxmemory costs nothing, but holds less data."
                @if standings.iter().any(|standing| standing.headroom == Some(Headroom::Unbounded)) {
                    " No limit is high enough for a server without one."
                }
            }
        }
    }
}

fn render_rollout_outcome_counts(report: &SavedReport) -> Markup {
    let Some(rollouts) = &report.rollouts else { return html! {} };
    let count = |outcome: &str| rollouts.iter().filter(|rollout| rollout.outcome == outcome).count();
    // The components of an operator's resource share one rollout.
    let names: BTreeSet<&ObjectRef> = rollouts.iter().map(|rollout| &rollout.workload).collect();
    let rolled_out = report.workloads.iter().filter(|workload| names.contains(&workload.object)).count();
    let others = report.summary.workloads.saturating_sub(rolled_out.max(rollouts.len()));
    html! {
        li {
            "The next rollout is denied for " strong { (format_count_with_noun(count("denied"), "workload")) }
            ", patched for " strong { (count("patched")) } ", and unchanged for " strong { (count("unchanged")) } "."
            @if others > 0 { " Bare Pods and the like are never rolled out: " (others) "." }
        }
    }
}

/// Renders a table of the memory requests that enforcing the policies adds to each namespace, and the remaining quota.
fn render_namespace_request_table(namespaces: &[SavedNamespace]) -> Markup {
    let has_quotas = namespaces.iter().any(|namespace| !namespace.quotas.is_empty());
    html! {
        @if !namespaces.is_empty() {
            div.wide tabindex="0" role="region" aria-label="Memory requests by namespace" {
                table {
                    caption { "Memory requests by namespace" }
                    thead { tr {
                        th scope="col" { "Namespace" } th scope="col" { "Added" }
                        @if has_quotas { th scope="col" { "Quota left" } }
                    } }
                    tbody { @for namespace in namespaces { (render_namespace_row(namespace, has_quotas)) } }
                }
            }
        }
    }
}

/// Renders the allocatable memory of the nodes, and how much of it remains after the next rollouts.
fn render_node_memory_after_rollouts(report: &SavedReport) -> Markup {
    let Some(nodes) = report.sections.nodes else { return html! {} };
    let remaining_bytes = nodes.unrequested_cluster_bytes_after_adding_requests(sum_added_request_bytes(report));
    html! {
        p {
            "The schedulable nodes have " (format_bytes(nodes.allocatable)) " of memory, of which " (format_bytes(nodes.requested))
            " is requested now"
            @if nodes.unrequested_cluster_bytes_after_adding_requests(0) < 0 { ", so " (format_bytes(nodes.unrequested_cluster_bytes_after_adding_requests(0).unsigned_abs())) " is missing already" }
            ". After these rollouts "
            @if remaining_bytes < 0 { strong { (format_bytes(remaining_bytes.unsigned_abs())) " will be missing" } }
            @else { (format_bytes(remaining_bytes.unsigned_abs())) " will be left" }
            "."
        }
    }
}

fn render_namespace_row(namespace: &SavedNamespace, has_quotas: bool) -> Markup {
    html! {
        tr {
            th scope="row" { @if namespace.namespace.is_empty() { "(not set)" } @else { bdi { (namespace.namespace) } } }
            td { (format_signed_bytes(namespace.added_bytes)) @if namespace.for_each_node_bytes != 0 { ", some of it for each node" } }
            @if has_quotas { td { (render_remaining_quotas(namespace)) } }
        }
    }
}

fn render_remaining_quotas(namespace: &SavedNamespace) -> Markup {
    html! {
        @if namespace.quotas.is_empty() { "no quota found" }
        @for quota in &namespace.quotas {
            p {
                bdi { (quota.name) } ": "
                @match (quota.left_bytes, &quota.undecided) {
                    (Some(remaining_bytes), _) => {
                        @if remaining_bytes < 0 { strong { (format_signed_bytes(remaining_bytes)) ": Pods will be refused" } }
                        @else { (format_signed_bytes(remaining_bytes)) }
                    }
                    (None, why) => { "unknown" @if let Some(why) = why { ": " (why) } }
                }
            }
        }
    }
}

fn format_signed_bytes(bytes: i64) -> String {
    format!("{}{}", if bytes < 0 { "−" } else { "" }, format_bytes(bytes.unsigned_abs()))
}
