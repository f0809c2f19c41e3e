//! Writes a report as one self-contained HTML page: a summary and a table of the workloads, worst first. The page can
//! be filtered, printed and read on a phone. `maud` escapes all names, and the page runs no script but its own.

mod amount;
mod audit;
mod cost;
mod filters;
mod memory;
mod overview;
mod row;
mod section;
mod teams;
mod trend;
mod workload;

use std::collections::HashMap;
use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use self::filters::{group_name_or_placeholder, render_filter_controls};
use self::row::{WorkloadRow, build_rows_worst_first, render_column_headings};
use self::section::render_section;
use crate::kubernetes::to_printable_text_keeping_line_feeds;
use crate::report::combined::{CombinedReport, SummarisedReport, sum_concerns};
use crate::report::forecast::WebhookForecast;
use crate::report::page::format_count_with_noun;
use crate::report::saved::{SavedReport, format_time};
use crate::report::summary::{ChangesSinceReport, ConcernTotals, WorkloadSummary};
use crate::report::trend::TrendPoint;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// The inputs of the HTML page other than the report.
pub(super) struct PageOptions<'a> {
    pub(super) trend: &'a [TrendPoint],
    pub(super) progress: Option<&'a ChangesSinceReport>,
    pub(super) team_label: &'a str,
    /// True if the table of workloads is grouped by team when the page opens.
    pub(super) groups_by_team: bool,
}

pub(super) fn write_html_page(out: &mut dyn Write, report: &SavedReport, options: &PageOptions) -> io::Result<()> {
    let heading = PageHeading {
        place: report.audited_cluster().unwrap_or("Kubernetes").to_owned(),
        about: render_report_metadata(report),
        cluster_totals: html! {},
    };
    write_page(out, &[SummarisedReport::new(report)], &heading, options)
}

pub(super) fn write_combined_page(
    out: &mut dyn Write,
    combined: &CombinedReport,
    options: &PageOptions,
) -> io::Result<()> {
    let heading = PageHeading {
        place: format_count_with_noun(combined.clusters.len(), "cluster"),
        about: html! { (combined.describe_size()) " · Plimsoll " (env!("CARGO_PKG_VERSION")) },
        cluster_totals: teams::render_totals_by_cluster(combined),
    };
    write_page(out, &combined.clusters, &heading, options)
}

/// The parts in which the page of one report differs from the page of several clusters.
struct PageHeading {
    /// What follows "Redis on" in the title.
    place: String,
    about: Markup,
    cluster_totals: Markup,
}

fn write_page(
    out: &mut dyn Write,
    reports: &[SummarisedReport],
    heading: &PageHeading,
    options: &PageOptions,
) -> io::Result<()> {
    let forecasts: Vec<WebhookForecast> =
        reports.iter().map(|summarised| WebhookForecast::new(summarised.report)).collect();
    let totals = sum_concerns(reports);
    let mut rows = Vec::with_capacity(totals.workloads);
    for (summarised, forecast) in reports.iter().zip(&forecasts) {
        rows.extend(build_rows_worst_first(summarised, forecast, options.team_label));
    }
    let mut standings: Vec<&WorkloadSummary> = reports.iter().flat_map(|summarised| &summarised.workloads).collect();
    if reports.len() > 1 {
        rows.sort_by_cached_key(|row| row.standing.risk_level());
        standings.sort_by_cached_key(|standing| standing.risk_level());
    }
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(build_content_security_policy());
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { "Redis on " (heading.place) ": " (overview::format_worst_problem_headline(reports, &rows, &totals)) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                header {
                    h1 { "Redis on Kubernetes" }
                    p.about { (heading.about) }
                }
                main {
                    @for summarised in reports { (render_changes_since_earlier_state(summarised.report)) }
                    (overview::render_overview_section(reports, &rows, &totals, options.progress))
                    (heading.cluster_totals)
                    div.brief.printed { (overview::render_most_helpful_tasks(&standings)) (teams::render_totals_by_team(&totals, &rows, options.team_label)) }
                    (render_workload_table(&rows, &totals, options))
                    @for (summarised, forecast) in reports.iter().zip(&forecasts) {
                        @let report = summarised.report;
                        (audit::render_next_steps(report))
                        (cost::render_fix_cost_section(summarised, forecast))
                        (trend::render_trend_section(options.trend))
                        (workload::render_exception_findings(report, forecast))
                        (render_unreadable_and_unjudged_inputs(report))
                    }
                }
                footer { (render_memory_estimate_explanation()) }
                script { (PreEscaped(SCRIPT)) }
            }
        }
    };
    writeln!(out, "{}", to_printable_text_keeping_line_feeds(&page.into_string()))
}

/// Builds a Content Security Policy that forbids all network access and embedding. Only the page's own script and style
/// apply, even if a name injects markup.
fn build_content_security_policy() -> String {
    let hash = |text: &str| STANDARD.encode(Sha256::digest(text.as_bytes()));
    format!(
        "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; base-uri 'none'; form-action 'none'",
        hash(STYLE),
        hash(SCRIPT)
    )
}

fn render_report_metadata(report: &SavedReport) -> Markup {
    let summary = &report.summary;
    html! {
        (audit::render_cluster_and_selection(report))
        time datetime=(report.time) { (format_time(report.time, "%-d %B %Y, %H:%M UTC")) }
        " · " (format_count_with_noun(summary.workloads, "workload")) " among " (format_count_with_noun(summary.objects, "object"))
        @if summary.unreadable > 0 { " · " a href="#unread" { strong { (format_count_with_noun(summary.unreadable, "input")) " could not be read" } } }
        @if summary.not_judged > 0 { " · " (summary.not_judged) " not judged" }
        " · Plimsoll " (env!("CARGO_PKG_VERSION"))
        @if let Some(settings) = &report.sections.settings { br; bdi { (settings.describe_as_sentence()) } }
    }
}

fn render_workload_table(rows: &[WorkloadRow], totals: &ConcernTotals, options: &PageOptions) -> Markup {
    let Some(first) = rows.first() else { return html! {} };
    // Environments of one application repeat workload names, so a row shows its file if its name is not unique.
    let mut namesakes: HashMap<_, usize> = HashMap::new();
    for row in rows {
        *namesakes.entry(row.identity()).or_default() += 1;
    }
    html! {
        section.workloads.printed aria-label="Workloads, worst first" {
            (render_filter_controls(rows, totals, options.team_label, options.groups_by_team))
            (memory::render_color_legend())
            (render_column_headings(first.forecast))
            div #rows {
                @for (index, row) in rows.iter().enumerate() {
                    @let saved = row.standing.workload;
                    @let concerns = row.standing.concerns.iter().map(|concern| concern.html_link_name()).collect::<Vec<_>>();
                    details.workload id=(format!("w{index}")) data-namespace=(group_name_or_placeholder(&saved.object.namespace)) data-cluster=[row.cluster()]
                        data-team=(group_name_or_placeholder(row.team)) data-risk=(row.standing.risk_level().display_label()) data-show=(concerns.join(" ")) {
                        (row.render_summary_line(namesakes.get(&row.identity()) > Some(&1)))
                        (workload::render_workload_details(row, row.forecast))
                    }
                }
            }
            button #more type="button" hidden {}
            p #omitted {}
        }
    }
}

fn render_changes_since_earlier_state(report: &SavedReport) -> Markup {
    html! {
        @if let Some(comparison) = &report.sections.comparison {
            section.printed aria-labelledby="changes" {
                h2 #changes { (comparison.format_heading()) }
                ul { @for line in comparison.format_change_lines() { li { bdi { (line) } } } }
            }
        }
    }
}

fn render_unreadable_and_unjudged_inputs(report: &SavedReport) -> Markup {
    html! {
        @for (id, title, inputs) in [("unread", "Could not be read", &report.unread), ("unjudged", "Not judged", &report.not_judged)] {
            @if !inputs.is_empty() {
                (render_section(report, id, title, &html! { ul { @for input in inputs { li { bdi { (input.text()) } } } } }))
            }
        }
    }
}

fn render_memory_estimate_explanation() -> Markup {
    html! {
        h2 { "How memory is counted" }
        p {
            "A full server uses its maxmemory, plus a tenth of it and 12 MiB. A snapshot copies the pages that are written \
             while it runs, and runs longer with more data or less than a core. A replica or subscriber that falls behind fills \
             its output buffer up to the configured limit. The bars show these measured upper bounds, not current usage; a \
             server with few writes stays below them. Fragmentation after the sizes of values change is not counted."
        }
        p { code { "plimsoll explain RULE" } " says why a rule matters and how to fix it." }
    }
}
