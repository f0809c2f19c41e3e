//! Renders the parts of the HTML page that only an audit has: the cluster's name, the incidents and the next steps.

use maud::{Markup, html};

use super::amount::amount;
use crate::report::saved::SavedReport;
use crate::report::summary::Audited;

impl Audited<'_> {
    pub(super) fn render_details(&self) -> Markup {
        html! {
            @if !self.incidents.is_empty() {
                ul.incidents {
                    @for incident in &self.incidents {
                        li {
                            strong { bdi { (incident.describe()) } }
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
                        bdi { (server.name) } " uses " (amount(used))
                        @if let Some(maxmemory) = server.maxmemory.filter(|maxmemory| *maxmemory > 0) { " of maxmemory " (amount(maxmemory)) } "."
                    }
                }
            }
        }
    }
}

pub(super) fn name_cluster(report: &SavedReport) -> Option<&str> {
    report.sections.audit.as_ref()?.cluster.as_deref()
}

/// Renders the name of the cluster, and the namespace and other conditions to which the report is restricted.
pub(super) fn render_scope(report: &SavedReport) -> Markup {
    html! {
        @if let Some(cluster) = name_cluster(report) { "Cluster " strong { bdi { (cluster) } } " · " }
        @if let Some(namespace) = report.sections.audit.as_ref().and_then(|audit| audit.namespace.as_ref()) {
            "namespace " bdi { (namespace) } " · "
        }
        @for condition in &report.sections.selection { "only " strong { bdi { (condition) } } " · " }
    }
}

pub(super) fn render_step_link(report: &SavedReport) -> Markup {
    let has_steps = report.sections.audit.as_ref().is_some_and(|audit| !audit.next_steps.is_empty());
    html! { @if has_steps { " " a href="#steps" { "Next steps" } " ·" } }
}

pub(super) fn render_steps(report: &SavedReport) -> Markup {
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
