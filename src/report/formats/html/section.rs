//! The frame of a section that each report of the page has for itself.

use maud::{Markup, html};

use crate::report::SavedReport;

/// Renders a section about one report. Among several clusters, its title names the cluster, and it has no `id`.
pub(super) fn render_section(report: &SavedReport, id: &str, title: &str, content: &Markup) -> Markup {
    let id = report.sections.combined_as.is_none().then_some(id);
    html! { section aria-labelledby=[id] { h2 id=[id] { (report.name_with_cluster(title)) } (content) } }
}
