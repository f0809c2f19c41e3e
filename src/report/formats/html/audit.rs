//! Renders the parts of the HTML page that only an audit has: the cluster's name, the incidents and the next steps.

use maud::{Markup, html};

use super::amount::format_bytes;
use crate::report::saved::SavedReport;
use crate::report::summary::WorkloadAuditResults;

impl WorkloadAuditResults<'_> {
    pub(super) fn render_incidents_and_memory_usage(&self) -> Markup {
        html! {
            @if !self.incidents.is_empty() {
                ul.incidents {
                    @for incident in &self.incidents {
                        li {
                            strong { bdi { (incident.message_with_explanation()) } }
                            @if let Some(cause) = &incident.likely_cause {
                                " " small { "Likely cause: " (cause.rule) ": " bdi { (cause.message) } }
                            }
                        }
                    }
                }
            }
            @if let Some(memory) = &self.risk.memory { p { "As it runs: " (memory.replace('`', "")) "." } }
            @for server in &self.servers {
                @if let Some(used) = server.used_memory {
                    p.facts {
                        bdi { (server.name) } " uses " (format_bytes(used))
                        @if let Some(maxmemory) = server.maxmemory.filter(|maxmemory| *maxmemory > 0) { " of maxmemory " (format_bytes(maxmemory)) } "."
                    }
                }
            }
        }
    }
}

pub(super) fn find_cluster_name(report: &SavedReport) -> Option<&str> {
    report.sections.audit.as_ref()?.cluster.as_deref()
}

/// Renders the name of the cluster, and the namespace and other conditions to which the report is restricted.
pub(super) fn render_cluster_and_selection(report: &SavedReport) -> Markup {
    html! {
        @if let Some(cluster) = find_cluster_name(report) { "Cluster " strong { bdi { (cluster) } } " · " }
        @if let Some(namespace) = report.sections.audit.as_ref().and_then(|audit| audit.namespace.as_ref()) {
            "namespace " bdi { (namespace) } " · "
        }
        @for condition in &report.sections.selection { "only " strong { bdi { (condition) } } " · " }
    }
}

pub(super) fn render_link_to_next_steps(report: &SavedReport) -> Markup {
    let has_steps = report.sections.audit.as_ref().is_some_and(|audit| !audit.next_steps.is_empty());
    html! { @if has_steps { " " a href="#steps" { "Next steps" } " ·" } }
}

pub(super) fn render_next_steps(report: &SavedReport) -> Markup {
    let Some(audit) = report.sections.audit.as_ref().filter(|audit| !audit.next_steps.is_empty()) else {
        return html! {};
    };
    html! {
        section aria-labelledby="steps" {
            h2 #steps { "Next steps" }
            ol.steps { @for step in &audit.next_steps { li { bdi { (step.message) } @if !step.command.is_empty() { pre { code { (step.command) } } } } } }
        }
    }
}
