//! Writes a report as one self-contained HTML page: a summary and a table of the workloads, worst first. The page can
//! be filtered, printed and read on a phone. `maud` escapes all names, and the page runs no script but its own.

mod amount;
mod audit;
mod cost;
mod filters;
mod memory;
mod overview;
mod row;
mod teams;
mod trend;
mod workload;

use std::collections::HashMap;
use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use self::filters::{name_group, render_filters};
use self::row::{Row, build_rows, render_headings};
use crate::kubernetes::{ObjectRef, to_printable_lines};
use crate::report::forecast::Forecast;
use crate::report::page::counted;
use crate::report::saved::{SavedReport, format_time};
use crate::report::summary::{Progress, Totals, count_totals, list_standings};
use crate::report::trend::TrendPoint;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// The inputs of the HTML page other than the report.
pub(super) struct PageOptions<'a> {
    pub(super) trend: &'a [TrendPoint],
    pub(super) progress: Option<&'a Progress>,
    pub(super) team_label: &'a str,
    /// True if the table of workloads is grouped by team when the page opens.
    pub(super) groups_by_team: bool,
}

pub(super) fn write(
    out: &mut dyn Write,
    report: &SavedReport,
    forecast: &Forecast,
    options: &PageOptions,
) -> io::Result<()> {
    writeln!(out, "{}", to_printable_lines(&render_page(report, forecast, options).into_string()))
}

fn render_page(report: &SavedReport, forecast: &Forecast, options: &PageOptions) -> Markup {
    let standings = list_standings(report);
    let totals = count_totals(report, &standings);
    let rows = build_rows(report, &standings, options.team_label);
    let (_, exception_findings) = report.by_workload();
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(build_content_security_policy());
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { "Redis on " (audit::name_cluster(report).unwrap_or("Kubernetes")) ": " (overview::headline(report, &rows, &totals)) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                header {
                    h1 { "Redis on Kubernetes" }
                    p.about { (render_about(report)) }
                }
                main {
                    (render_changes(report))
                    (overview::overview(report, &rows, &totals, options.progress))
                    div.brief.printed { (overview::render_tasks(&standings)) (teams::render_teams(report, &rows, options.team_label)) }
                    (render_table(&rows, &totals, forecast, options))
                    (audit::render_steps(report))
                    (cost::cost(report, &rows, forecast))
                    (trend::trend(options.trend))
                    (workload::render_others(&exception_findings, forecast))
                    (render_unread(report))
                }
                footer { (how_counted()) }
                script { (PreEscaped(SCRIPT)) }
            }
        }
    }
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

fn render_about(report: &SavedReport) -> Markup {
    let summary = &report.summary;
    html! {
        (audit::render_scope(report))
        time datetime=(report.time) { (format_time(report.time, "%-d %B %Y, %H:%M UTC")) }
        " · " (counted(summary.workloads, "workload")) " among " (counted(summary.objects, "object"))
        @if summary.unreadable > 0 { " · " a href="#unread" { strong { (counted(summary.unreadable, "input")) " could not be read" } } }
        @if summary.not_judged > 0 { " · " (summary.not_judged) " not judged" }
        " · Plimsoll " (env!("CARGO_PKG_VERSION"))
        @if let Some(settings) = &report.sections.settings { br; bdi { (settings.to_sentence()) } }
    }
}

fn render_table(rows: &[Row], totals: &Totals, forecast: &Forecast, options: &PageOptions) -> Markup {
    if rows.is_empty() {
        return html! {};
    }
    // Environments of one application repeat workload names, so a row shows its file if its name is not unique.
    let mut namesakes: HashMap<(&ObjectRef, Option<&str>), usize> = HashMap::new();
    for row in rows {
        *namesakes.entry((&row.standing.workload.object, row.standing.workload.component())).or_default() += 1;
    }
    html! {
        section.workloads.printed aria-label="Workloads, worst first" {
            (render_filters(rows, totals, options.team_label, options.groups_by_team))
            (memory::key())
            (render_headings(forecast))
            div #rows {
                @for (index, row) in rows.iter().enumerate() {
                    @let saved = row.standing.workload;
                    @let concerns = row.standing.concerns.iter().map(|concern| concern.name()).collect::<Vec<_>>();
                    details.workload id=(format!("w{index}")) data-namespace=(name_group(&saved.object.namespace))
                        data-team=(name_group(row.team)) data-risk=(row.standing.risk().words()) data-show=(concerns.join(" ")) {
                        (row.render(forecast, namesakes.get(&(&saved.object, saved.component())) > Some(&1)))
                        (workload::render_details(row, forecast))
                    }
                }
            }
            button #more type="button" hidden {}
            p #omitted {}
        }
    }
}

fn render_changes(report: &SavedReport) -> Markup {
    html! {
        @if let Some(comparison) = &report.sections.comparison {
            section.printed aria-labelledby="changes" {
                h2 #changes { (comparison.title()) }
                ul { @for line in comparison.lines() { li { bdi { (line) } } } }
            }
        }
    }
}

fn render_unread(report: &SavedReport) -> Markup {
    html! {
        @if !report.unread.is_empty() {
            section aria-labelledby="unread" {
                h2 #unread { "Could not be read" }
                ul { @for unread in &report.unread { li { bdi { (unread.text()) } } } }
            }
        }
        @if !report.not_judged.is_empty() {
            section aria-labelledby="unjudged" {
                h2 #unjudged { "Not judged" }
                ul { @for object in &report.not_judged { li { bdi { (object.text()) } } } }
            }
        }
    }
}

fn how_counted() -> Markup {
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
