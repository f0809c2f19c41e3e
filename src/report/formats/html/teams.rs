//! Renders the totals of each cluster and each team. Namespaces stand in for teams if there are fewer than two.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};

use super::filters::{build_filter_link, group_name_or_placeholder};
use super::row::WorkloadRow;
use crate::report::combined::CombinedReport;
use crate::report::summary::{Concern, ConcernTotals};

/// The number of teams or namespaces that fit on the first screen. The remaining groups share one row.
const MAX_GROUPS: usize = 6;

pub(super) fn render_totals_by_team(totals: &ConcernTotals, rows: &[WorkloadRow], team_label: &str) -> Markup {
    let Some(first) = rows.first() else { return html! {} };
    let has_teams = rows.iter().any(|row| row.team != first.team);
    let (control, title) = if has_teams { ("team", team_label) } else { ("namespace", "namespace") };
    let mut groups: BTreeMap<&str, Vec<&BTreeSet<Concern>>> = BTreeMap::new();
    for row in rows {
        let name = if has_teams { row.team } else { &row.standing.workload.object.namespace };
        groups.entry(group_name_or_placeholder(name)).or_default().push(&row.standing.concerns);
    }
    if groups.len() < 2 {
        return html! {};
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_cached_key(|(_, members)| Reverse(totals.recount(members.iter().copied()).counts));
    let others = if groups.len() > MAX_GROUPS + 1 { groups.split_off(MAX_GROUPS) } else { Vec::new() };
    let rest = totals.recount(others.iter().flat_map(|(_, members)| members).copied());
    html! {
        table.teams {
            thead { tr {
                th scope="col" { "By " (title) } th scope="col" { "Redis" }
                @for concern in rest.counts.keys() { th scope="col" { (concern.display_phrase()) } }
            } }
            tbody {
                @for (name, members) in groups { (render_group_totals_row(name, &build_filter_link(control, name), &totals.recount(members))) }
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

pub(super) fn render_totals_by_cluster(combined: &CombinedReport) -> Markup {
    let totals = combined.tabulate_totals();
    html! {
        section.printed aria-labelledby="clusters" {
            h2 #clusters { "By cluster" }
            div.wide tabindex="0" role="region" aria-label="Totals by cluster" {
                table.teams.clusters {
                    thead { tr { @for heading in &totals.header { th scope="col" { (heading) } } } }
                    tbody {
                        @for (name, cells) in totals.rows.iter().filter_map(|row| row.split_first()) {
                            tr {
                                th scope="row" { a href=(build_filter_link("cluster", name)) { bdi { (name) } } }
                                @for cell in cells { td.zero[cell == "0"] { (cell) } }
                            }
                        }
                    }
                }
            }
            @for note in combined.list_notes() { p.facts { bdi { (note) } } }
        }
    }
}
