//! Renders the controls that filter and group the table of workloads, and builds links that set these controls.
//! `page.js` implements their behaviour.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use maud::{Markup, html};

use super::row::WorkloadRow;
use crate::report::summary::ConcernTotals;

/// Returns the name of a namespace or a team, or `(none)` if the name is empty.
pub(super) fn group_name_or_placeholder(name: &str) -> &str {
    if name.is_empty() { "(none)" } else { name }
}

/// Returns a URL fragment that sets the filter `control_id` to `value`, and resets the other filters.
pub(super) fn build_filter_link(control_id: &str, value: &str) -> String {
    let mut link = format!("#{control_id}=");
    for byte in value.bytes() {
        if byte.is_ascii_alphanumeric() || byte == b'-' {
            link.push(char::from(byte));
        } else {
            let _ = write!(link, "%{byte:02X}");
        }
    }
    link
}

pub(super) fn render_filter_controls(
    rows: &[WorkloadRow],
    totals: &ConcernTotals,
    team_label: &str,
    groups_by_team: bool,
) -> Markup {
    let has_teams = rows.iter().any(|row| !row.team.is_empty());
    let namespaces: BTreeSet<&str> =
        rows.iter().map(|row| group_name_or_placeholder(&row.standing.workload.object.namespace)).collect();
    let teams: BTreeSet<&str> = rows.iter().map(|row| group_name_or_placeholder(row.team)).collect();
    let clusters: BTreeSet<&str> = rows.iter().filter_map(WorkloadRow::cluster).collect();
    html! {
        // The filters need JavaScript, so they start hidden. Without it, the browser's own search still finds every
        // row.
        div #filters hidden {
            input #search type="search" autocomplete="off" spellcheck="false" aria-label="Search"
                placeholder="Search name, label, rule";
            select #cluster aria-label="Cluster" hidden[clusters.is_empty()] {
                option value="" { "Any cluster" }
                @for name in &clusters { option value=(name) { (name) } }
            }
            select #namespace aria-label="Namespace" {
                option value="" { "Any namespace" }
                @for name in namespaces { option value=(name) { (name) } }
            }
            select #team aria-label=(team_label) hidden[!has_teams] {
                option value="" { "Any " (team_label) }
                @for name in teams { option value=(name) { (name) } }
            }
            select #show aria-label="State" {
                option value="" { "Any state" }
                @for concern in totals.counts.keys() { option value=(concern.html_link_name()) { (concern.display_phrase()) } }
            }
            select #group aria-label="Order" {
                option value="" { "Worst first" }
                @if !clusters.is_empty() { option value="cluster" { "By cluster" } }
                option value="namespace" { "By namespace" }
                @if has_teams { option value="team" selected[groups_by_team] { "By " (team_label) } }
                option value="risk" { "By risk" }
            }
        }
        p #shown role="status" {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percent_encodes_the_value_of_a_filter_link() {
        assert_eq!(build_filter_link("team", "a-b&show=ü"), "#team=a-b%26show%3D%C3%BC");
    }
}
