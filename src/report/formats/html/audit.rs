//! Renders the parts of the HTML page that only an audit has: the cluster's name, the incidents and the next steps.

use maud::{Markup, html};

use super::amount::format_bytes;
use super::section::render_section;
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

/// Renders the name of the cluster, and the namespace and other conditions to which the report is restricted.
pub(super) fn render_cluster_and_selection(report: &SavedReport) -> Markup {
    html! {
        @if let Some(cluster) = report.audited_cluster() { "Cluster " strong { bdi { (cluster) } } " · " }
        @if let Some(namespace) = report.sections.audit.as_ref().and_then(|audit| audit.namespace.as_ref()) {
            "namespace " bdi { (namespace) } " · "
        }
        @for condition in &report.sections.selection { "only " strong { bdi { (condition) } } " · " }
    }
}

pub(super) fn render_next_steps(report: &SavedReport) -> Markup {
    if report.next_steps().is_empty() {
        return html! {};
    }
    let steps = html! {
        ol.steps { @for step in report.next_steps() { li { bdi { (step.message) } @if step.list_lines().next().is_some() { pre { code { (step.list_lines().collect::<Vec<_>>().join("\n")) } } } } } }
    };
    render_section(report, "steps", "Next steps", &steps)
}
