//! Renders the totals of each team, or of each namespace if the workloads belong to fewer than two teams.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use maud::{Markup, html};

use super::filters::{build_filter_link, group_name_or_placeholder};
use super::row::WorkloadRow;
use crate::report::saved::SavedReport;
use crate::report::summary::{ConcernTotals, WorkloadSummary, count_workloads_by_concern};

/// The number of teams or namespaces that fit on the first screen. The remaining groups share one row.
const MAX_GROUPS: usize = 6;

pub(super) fn render_totals_by_team(report: &SavedReport, rows: &[WorkloadRow], team_label: &str) -> Markup {
    let Some(first) = rows.first() else { return html! {} };
    let has_teams = rows.iter().any(|row| row.team != first.team);
    let (control, title) = if has_teams { ("team", team_label) } else { ("namespace", "namespace") };
    let mut groups: BTreeMap<&str, Vec<&WorkloadSummary>> = BTreeMap::new();
    for row in rows {
        let name = if has_teams { row.team } else { &row.standing.workload.object.namespace };
        groups.entry(group_name_or_placeholder(name)).or_default().push(row.standing);
    }
    if groups.len() < 2 {
        return html! {};
    }
    let mut groups = Vec::from_iter(groups);
    groups
        .sort_by_cached_key(|(_, members)| Reverse(count_workloads_by_concern(report, members.iter().copied()).counts));
    let others = if groups.len() > MAX_GROUPS + 1 { groups.split_off(MAX_GROUPS) } else { Vec::new() };
    let rest = count_workloads_by_concern(report, others.iter().flat_map(|(_, members)| members).copied());
    html! {
        table.teams {
            thead { tr {
                th scope="col" { "By " (title) } th scope="col" { "Redis" }
                @for concern in rest.counts.keys() { th scope="col" { (concern.display_phrase()) } }
            } }
            tbody {
                @for (name, members) in groups { (render_group_totals_row(name, &build_filter_link(control, name), &count_workloads_by_concern(report, members))) }
                @if !others.is_empty() { (render_group_totals_row(&format!("{} others", others.len()), &build_filter_link("group", control), &rest)) }
            }
        }
    }
}

fn render_group_totals_row(group_name: &str, link: &str, totals: &ConcernTotals) -> Markup {
    html! {
        tr {
            th scope="row" { a href=(link) { bdi { (group_name) } } }
            td { (totals.workloads) }
            @for count in totals.counts.values() { @if *count == 0 { td.zero { "–" } } @else { td.deadly { (count) } } }
        }
    }
}
