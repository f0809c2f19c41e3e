//! What it costs to fix what was found: memory, work, and what enforcing the policies would do.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::amount::amount;
use super::workload::Story;
use crate::kubernetes::ObjectRef;
use crate::policy::Action;
use crate::report::page::counted;
use crate::report::saved::{Headroom, SavedFinding, SavedNamespace, SavedReport, SavedServer};
use crate::rules::Applicability;

pub(super) fn cost(report: &SavedReport, stories: &[Story]) -> Markup {
    let fixes = report.counted().filter(|finding| !finding.is_unknown() && finding.fix.is_some());
    let (by_itself, by_people): (Vec<_>, Vec<_>) = fixes.partition(|finding| is_applied(finding));
    let (by_itself, by_people) = (by_itself.len(), by_people.len());
    if by_itself + by_people == 0 {
        return html! {};
    }
    html! {
        section aria-labelledby="cost" {
            h2 #cost { "What it costs to fix" }
            ul {
                @if by_itself > 0 {
                    li {
                        strong { (counted(by_itself, "finding")) }
                        ": fixed at the next rollout of the workload, where the policies are enforced."
                    }
                }
                @if by_people > 0 {
                    li { strong { (counted(by_people, "finding")) } ": for people to fix; each of them says how." }
                }
                (memory_to_add(stories))
                (render_rollouts(report))
            }
            (render_namespaces(report.namespaces.as_deref().unwrap_or_default()))
            (render_nodes(report))
        }
    }
}

/// Whether admission fixes it.
fn is_applied(finding: &SavedFinding) -> bool {
    let is_safe = finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe);
    is_safe && finding.action == Action::Mutate
}

/// What limits lack to hold every peak as it is configured.
fn memory_to_add(stories: &[Story]) -> Markup {
    let (mut missing, mut pods) = (0_u64, 0_u64);
    for story in stories {
        let lacks = story.workload.servers.iter().filter_map(SavedServer::missing_bytes).fold(0, u64::saturating_add);
        // What runs on each node is counted once: nobody knows the nodes.
        let replicas = story.workload.replicas.unwrap_or(1);
        if lacks > 0 && replicas > 0 {
            missing = missing.saturating_add(lacks.saturating_mul(replicas));
            pods = pods.saturating_add(replicas);
        }
    }
    html! {
        @if missing > 0 {
            li {
                strong { (amount(missing)) } " more memory, over " (pods) @if pods == 1 { " Pod" } @else { " Pods" }
                ", would hold the peak of each server that has a maxmemory. A lower maxmemory costs none, and holds less data."
                @if stories.iter().any(|story| story.headroom == Some(Headroom::Unbounded)) {
                    " No amount is enough for a server without one."
                }
            }
        }
    }
}

fn render_rollouts(report: &SavedReport) -> Markup {
    let Some(rollouts) = &report.rollouts else { return html! {} };
    let count = |outcome: &str| rollouts.iter().filter(|rollout| rollout.outcome == outcome).count();
    // The components of an operator's resource share one rollout.
    let names: BTreeSet<&ObjectRef> = rollouts.iter().map(|rollout| &rollout.workload).collect();
    let rolled_out = report.workloads.iter().filter(|workload| names.contains(&workload.object)).count();
    let others = report.summary.workloads.saturating_sub(rolled_out.max(rollouts.len()));
    html! {
        li {
            "If the policies are enforced, the next rollout is denied to " strong { (counted(count("denied"), "workload")) }
            ", patched for " strong { (count("patched")) } ", and left alone for " strong { (count("unchanged")) } "."
            @if others > 0 { " " (counted(others, "workload")) ", such as a Pod of its own, is never rolled out." }
        }
    }
}

/// The memory requests that enforcing adds, against quotas.
fn render_namespaces(namespaces: &[SavedNamespace]) -> Markup {
    html! {
        @if !namespaces.is_empty() {
            div.wide tabindex="0" role="region" aria-label="Memory requests by namespace" {
                table {
                    caption { "What that adds to memory requests" }
                    thead { tr { @for name in ["Namespace", "Added", "Left of its quotas"] { th scope="col" { (name) } } } }
                    tbody { @for namespace in namespaces { (namespace_row(namespace)) } }
                }
            }
        }
    }
}

/// What the nodes have, and what is left of it then.
fn render_nodes(report: &SavedReport) -> Markup {
    let Some(nodes) = report.nodes else { return html! {} };
    let namespaces = report.namespaces.iter().flatten();
    let added = namespaces.fold(0, |sum: i64, namespace| sum.saturating_add(namespace.added_bytes));
    let left = nodes.left_after(added);
    html! {
        p {
            "The nodes that take Pods have " (amount(nodes.allocatable)) " of memory, of which " (amount(nodes.requested))
            " is requested now. After these rollouts "
            @if left < 0 { strong { (amount(left.unsigned_abs())) " will be missing" } }
            @else { (amount(left.unsigned_abs())) " will be left" }
            "."
        }
    }
}

fn namespace_row(namespace: &SavedNamespace) -> Markup {
    html! {
        tr {
            th scope="row" { bdi { (namespace.namespace) } }
            td { (format_signed(namespace.added_bytes)) @if namespace.for_each_node_bytes != 0 { ", some of it for each node" } }
            td {
                @if namespace.quotas.is_empty() { "none seen" }
                @for quota in &namespace.quotas {
                    p {
                        bdi { (quota.name) } ": "
                        @match (quota.left_bytes, &quota.undecided) {
                            (Some(left), _) => {
                                @if left < 0 { strong { (format_signed(left)) ": Pods will be refused" } } @else { (format_signed(left)) }
                            }
                            (None, why) => { "not known" @if let Some(why) = why { ": " (why) } }
                        }
                    }
                }
            }
        }
    }
}

fn format_signed(bytes: i64) -> String {
    format!("{}{}", if bytes < 0 { "−" } else { "" }, amount(bytes.unsigned_abs()))
}
