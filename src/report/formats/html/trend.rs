//! Renders the number of findings over time: a chart with one column for each report, and a table of the numbers.

use maud::{Markup, html};

use crate::report::saved::format_time;
use crate::report::trend::TrendPoint;

/// The maximum number of columns in the chart. More columns would be too thin to see.
const MAX_COLUMNS: usize = 24;
/// A chart with fewer columns than this draws them as narrow as if it had this many.
const MIN_COLUMNS: usize = 8;
const HEIGHT: usize = 120;

pub(super) fn render_trend_section(points: &[TrendPoint]) -> Markup {
    if points.len() < 2 {
        return html! {};
    }
    let shown = points.get(points.len().saturating_sub(MAX_COLUMNS)..).unwrap_or_default();
    let max_findings = shown.iter().map(count_findings_above_info).max().unwrap_or_default().max(1);
    html! {
        section aria-labelledby="trend" {
            h2 #trend { "Over time" }
            // The chart is hidden from screen readers, because the table below it has the same numbers.
            svg.trend width="100%" height=(HEIGHT) aria-hidden="true" {
                @for (index, point) in shown.iter().enumerate() { (render_stacked_chart_column(point, index, shown.len().max(MIN_COLUMNS), max_findings)) }
            }
            ul.legend aria-hidden="true" {
                @for name in ["high", "medium", "low"] { li { span.swatch.(name) {} (name) } }
            }
            div.wide tabindex="0" role="region" aria-label="Findings over time" {
                table {
                    thead {
                        tr {
                            th scope="col" { "Report" } th scope="col" { "Out of memory" }
                            @for name in ["High", "Medium", "Low", "New", "Fixed"] { th scope="col" { (name) } }
                        }
                    }
                    tbody { @for point in shown { (render_trend_table_row(point)) } }
                }
            }
        }
    }
}

fn count_findings_above_info(point: &TrendPoint) -> usize {
    point.findings.high + point.findings.medium + point.findings.low
}

/// Renders the chart column of one report, stacked by severity with the highest severity at the bottom.
fn render_stacked_chart_column(
    point: &TrendPoint,
    column_index: usize,
    column_count: usize,
    max_findings: usize,
) -> Markup {
    let mut top = HEIGHT;
    let mut pieces = Vec::with_capacity(3);
    for (class, count) in
        [("high", point.findings.high), ("medium", point.findings.medium), ("low", point.findings.low)]
    {
        let height = count * HEIGHT / max_findings;
        top = top.saturating_sub(height);
        pieces.push((class, top, height));
    }
    let (x, width) = (column_index * 1000 / column_count, 850 / column_count);
    let percent = |tenths: usize| format!("{}.{}%", tenths / 10, tenths % 10);
    html! {
        @for (class, top, height) in pieces {
            rect class=(class) x=(percent(x)) width=(percent(width)) y=(top) height=(height) {}
        }
    }
}

fn render_trend_table_row(point: &TrendPoint) -> Markup {
    let change = |count: Option<usize>| count.map_or_else(String::new, |count| count.to_string());
    html! {
        tr {
            th scope="row" { time datetime=(point.time) { (format_time(point.time, "%-d %b %Y, %H:%M")) } }
            td { (point.deadly) " of " (point.workloads) }
            td { (point.findings.high) } td { (point.findings.medium) } td { (point.findings.low) }
            td { (change(point.new)) } td { (change(point.fixed)) }
        }
    }
}
