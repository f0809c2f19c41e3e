//! The story of a workload: its memory, what was found, what fixes it.

use std::collections::HashMap;

use maud::{Markup, html};

use super::amount::amount;
use super::memory::{bar, explain, verdict};
use crate::kubernetes::ObjectRef;
use crate::report::page::counted;
use crate::report::saved::{
    Headroom, SavedFinding, SavedReport, SavedRollout, SavedServer, SavedWorkload, WorkloadFindings,
};
use crate::rules::Severity;

/// A workload with everything reported about it.
pub(super) struct Story<'a> {
    pub(super) workload: &'a SavedWorkload,
    /// What its most endangered server is left; nothing where it runs none.
    pub(super) headroom: Option<Headroom>,
    findings: Vec<&'a SavedFinding>,
    rollout: Option<&'a SavedRollout>,
}

/// The stories, the most endangered first, and the findings that belong to none.
pub(super) fn stories(report: &SavedReport) -> (Vec<Story<'_>>, Vec<&SavedFinding>) {
    let (workloads, others) = report.by_workload();
    let rollouts = report.rollouts.iter().flatten();
    let rollouts: HashMap<&ObjectRef, &SavedRollout> = rollouts.map(|rollout| (&rollout.workload, rollout)).collect();
    let mut stories = Vec::with_capacity(workloads.len());
    for WorkloadFindings { workload, findings } in workloads {
        let headroom = workload.headroom();
        let rollout = rollouts.get(&workload.object).copied();
        stories.push(Story { workload, headroom, findings, rollout });
    }
    stories.sort_by_key(|story| (story.headroom.unwrap_or(Headroom::Enough), std::cmp::Reverse(story.worst())));
    (stories, others)
}

impl Story<'_> {
    fn worst(&self) -> Option<Severity> {
        self.known().map(|finding| finding.severity).max()
    }

    /// What counts and says more than that something could not be seen.
    fn known(&self) -> impl Iterator<Item = &SavedFinding> {
        self.findings.iter().copied().filter(|finding| finding.counts() && !finding.is_unknown())
    }

    pub(super) fn show(&self, index: usize) -> Markup {
        let object = &self.workload.object;
        html! {
            details.workload id=(format!("w{index}")) {
                summary {
                    span.name { bdi { (self.workload.component().unwrap_or(&object.name)) } span.kind { (object.kind) " " bdi { (object.namespace) } } }
                    span.state { (render_state(self.headroom)) }
                    span.counts { (self.counts()) }
                }
                div.story {
                    p.facts { (self.facts()) }
                    @for server in &self.workload.servers { (show_server(server)) }
                    @if let Some(rollout) = self.rollout { (show_rollout(rollout)) }
                    (show_findings(&self.findings))
                }
            }
        }
    }

    fn counts(&self) -> Markup {
        let count = |severity| self.known().filter(|finding| finding.severity == severity).count();
        let counts: Vec<_> = Severity::ALL.into_iter().rev().map(|severity| (severity, count(severity))).collect();
        html! {
            @if self.known().next().is_none() { "nothing found" }
            @for (severity, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
                span.severity.(severity.name()) { (count) " " (severity) }
            }
        }
    }

    fn facts(&self) -> Markup {
        let workload = self.workload;
        html! {
            (workload.topology)
            @if let Some(replicas) = workload.replicas {
                ", " (replicas) @if replicas == 1 { " replica" } @else { " replicas" }
            }
            @if let Some(file) = &workload.file { " · " bdi { (file) @if let Some(line) = workload.line { ":" (line) } } }
            @for (key, value) in &workload.labels { " " span.label { bdi { (key) "=" (value) } } }
        }
    }
}

/// The state of a workload, with a class for its colour.
fn render_state(headroom: Option<Headroom>) -> Markup {
    let Some(headroom) = headroom else { return html! { span.headroom { "runs no server" } } };
    let class = match headroom {
        Headroom::Unbounded | Headroom::Overfull => "deadly",
        Headroom::Tight | Headroom::NoLimit => "tight",
        Headroom::Unknown => "unknown",
        Headroom::Enough => "enough",
    };
    html! { span.headroom.(class) { (verdict(headroom)) } }
}

fn show_server(server: &SavedServer) -> Markup {
    let shown = |bytes: Option<u64>| bytes.map_or_else(|| "none".to_owned(), amount);
    let maxmemory = if server.maxmemory_bytes.is_none() && server.needs.is_some() {
        "not known".to_owned()
    } else {
        shown(server.maxmemory_bytes)
    };
    html! {
        section.server {
            h3 { "Container " bdi { (server.container) } }
            p { (explain(server)) }
            (bar(server))
            dl {
                div { dt { "Memory request" } dd { (shown(server.request_bytes)) } }
                div { dt { "Memory limit" } dd { (shown(server.limit_bytes)) } }
                div {
                    dt { "maxmemory" }
                    dd {
                        (maxmemory)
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

fn show_rollout(rollout: &SavedRollout) -> Markup {
    let rules = if rollout.denied.is_empty() { &rollout.patched } else { &rollout.denied };
    html! {
        p.rollout {
            "If the policies are enforced, its next rollout is " strong { (rollout.outcome) }
            @if !rules.is_empty() { " by " (rules.join(", ")) }
            "."
            @if let Some(bytes) = rollout.exceeds_nodes_bytes {
                " " strong { "Its Pods will wait for a larger node" } ": each asks for " (amount(bytes)) " then."
            }
        }
    }
}

fn show_findings(findings: &[&SavedFinding]) -> Markup {
    html! {
        @if !findings.is_empty() { ul.findings { @for finding in findings { (show_finding(finding)) } } }
    }
}

fn show_finding(finding: &SavedFinding) -> Markup {
    html! {
        li.quiet[!finding.counts() || finding.is_unknown()] {
            p {
                span.severity.(finding.severity.name()) { (finding.severity) } " "
                strong { (finding.rule) } " " small { "at admission: " (finding.action.name()) }
            }
            p { bdi { (finding.message) } }
            @if let Some(advice) = finding.advice() { p.advice { bdi { (advice) } } }
            @if let Some(by) = &finding.suppressed_by { p { "Suppressed by " bdi { (by) } } }
            p.place { bdi { (finding.place()) } }
        }
    }
}

/// Findings that belong to no workload.
pub(super) fn others(findings: &[&SavedFinding]) -> Markup {
    html! {
        @if !findings.is_empty() {
            section { h2 { (counted(findings.len(), "finding")) " on exceptions" } (show_findings(findings)) }
        }
    }
}
