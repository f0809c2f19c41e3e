//! One page that needs no network: what a manager reads first, then every workload's story, to search, to print and to read
//! on a phone. Names are text wherever they appear (`maud` escapes them), and the page runs no script but its own.

mod amount;
mod cost;
mod memory;
mod overview;
mod trend;
mod workload;

use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use self::workload::{Story, stories};
use crate::kubernetes::printable_lines;
use crate::report::page::counted;
use crate::report::saved::{SavedReport, format_time};
use crate::report::trend::TrendPoint;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

pub(super) fn write(out: &mut dyn Write, report: &SavedReport, trend: &[TrendPoint]) -> io::Result<()> {
    writeln!(out, "{}", printable_lines(&render_page(report, trend).into_string()))
}

fn render_page(report: &SavedReport, points: &[TrendPoint]) -> Markup {
    let (stories, others) = stories(report);
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(build_content_security_policy());
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { "Redis on Kubernetes: " (overview::headline(&stories)) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                header {
                    h1 { "Redis on Kubernetes" }
                    p.about { (render_about(report)) }
                }
                main {
                    (overview::overview(report, &stories))
                    (cost::cost(report, &stories))
                    (trend::trend(points))
                    (render_list(&stories))
                    (workload::others(&others))
                }
                footer { (how_counted()) }
                script { (PreEscaped(SCRIPT)) }
            }
        }
    }
}

/// The page loads, sends and embeds nothing. Only its own scripts and styles apply, whatever a name injects.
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
        time datetime=(report.time) { (format_time(report.time, "%-d %B %Y, %H:%M UTC")) }
        " · " (counted(summary.workloads, "workload")) " among " (counted(summary.objects, "object"))
        @if summary.unreadable > 0 { " · " strong { (summary.unreadable) " of the files or kinds could not be read" } }
        @if summary.not_judged > 0 { " · " (summary.not_judged) " not judged" }
        " · Plimsoll " (env!("CARGO_PKG_VERSION"))
    }
}

fn render_list(stories: &[Story]) -> Markup {
    html! {
        section.workloads aria-labelledby="workloads" {
            h2 #workloads { "All workloads" }
            // Without scripts there is nothing to search with, and the browser's own search finds all.
            div.search hidden {
                label for="search" { "Search by name, namespace, label or rule" }
                input #search type="search" autocomplete="off" spellcheck="false";
                p #shown role="status" {}
            }
            @if stories.is_empty() { p { "No Redis workload." } }
            @for (index, story) in stories.iter().enumerate() { (story.show(index)) }
        }
    }
}

fn how_counted() -> Markup {
    html! {
        h2 { "How memory is counted" }
        p {
            "A full server takes its maxmemory, a tenth more and 12 MiB for itself. A snapshot copies what is written \
             while it runs, 6 KiB a write at most, counted with the writes that each bar names. A replica that falls \
             behind fills its output buffer up to the limit of the server. These are upper bounds that were measured; a \
             server with few writes stays below them."
        }
        p { code { "plimsoll explain RULE" } " says why a rule matters and how to fix it." }
    }
}
