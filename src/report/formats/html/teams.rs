//! Renders the totals of each team, or of each namespace if the workloads belong to fewer than two teams.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use maud::{Markup, html};

use super::filters::{link_to, name_group};
use super::row::Row;
use crate::report::saved::SavedReport;
use crate::report::summary::{Standing, Totals, count_totals};

/// The number of teams or namespaces that fit on the first screen. The remaining groups share one row.
const MAX_GROUPS: usize = 6;

pub(super) fn render_teams(report: &SavedReport, rows: &[Row], team_label: &str) -> Markup {
    let Some(first) = rows.first() else { return html! {} };
    let has_teams = rows.iter().any(|row| row.team != first.team);
    let (control, title) = if has_teams { ("team", team_label) } else { ("namespace", "namespace") };
    let mut groups: BTreeMap<&str, Vec<&Standing>> = BTreeMap::new();
    for row in rows {
        let name = if has_teams { row.team } else { &row.standing.workload.object.namespace };
        groups.entry(name_group(name)).or_default().push(row.standing);
    }
    if groups.len() < 2 {
        return html! {};
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_cached_key(|(_, members)| Reverse(count_totals(report, members.iter().copied()).counts));
    let others = if groups.len() > MAX_GROUPS + 1 { groups.split_off(MAX_GROUPS) } else { Vec::new() };
    let rest = count_totals(report, others.iter().flat_map(|(_, members)| members).copied());
    html! {
        table.teams {
            thead { tr {
                th scope="col" { "By " (title) } th scope="col" { "Redis" }
                @for concern in rest.counts.keys() { th scope="col" { (concern.words()) } }
            } }
            tbody {
                @for (name, members) in groups { (render_line(name, &link_to(control, name), &count_totals(report, members))) }
                @if !others.is_empty() { (render_line(&format!("{} others", others.len()), &link_to("group", control), &rest)) }
            }
        }
    }
}

fn render_line(group_name: &str, link: &str, totals: &Totals) -> Markup {
    html! {
        tr {
            th scope="row" { a href=(link) { bdi { (group_name) } } }
            td { (totals.workloads) }
            @for count in totals.counts.values() { @if *count == 0 { td.zero { "–" } } @else { td.deadly { (count) } } }
        }
    }
}
