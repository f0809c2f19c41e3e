//! The memory of a server as a picture: its limit, and what a full server takes of it.

use maud::{Markup, html};

use super::amount::amount;
use crate::report::saved::{Headroom, SavedPeak, SavedServer};

/// A piece of the bar.
struct Part {
    class: &'static str,
    name: &'static str,
    bytes: u64,
}

/// What a limit leaves, in a few words.
pub(super) fn verdict(headroom: Headroom) -> &'static str {
    match headroom {
        Headroom::Unbounded => "no maxmemory",
        Headroom::Overfull => "killed before it is full",
        Headroom::Tight => "little room for its peak",
        Headroom::NoLimit => "no memory limit",
        Headroom::Unknown => "not known",
        Headroom::Enough => "room for its peak",
    }
}

/// The same in a sentence.
pub(super) fn explain(server: &SavedServer) -> String {
    let limit = server.limit_bytes.map_or(String::new(), |bytes| format!(" of {}", amount(bytes)));
    match server.headroom() {
        Headroom::Unbounded => {
            format!("Nothing bounds its data. Once they need more than the memory limit{limit}, it is killed.")
        }
        Headroom::Overfull => format!("It reaches its memory limit{limit} before its maxmemory, and is killed."),
        Headroom::Tight if holds_snapshot(server) => {
            format!(
                "Its memory limit{limit} holds its data and a snapshot. A replica that falls far behind could exceed it."
            )
        }
        Headroom::Tight => {
            format!("Its memory limit{limit} holds its data. A snapshot under these writes could exceed it.")
        }
        Headroom::NoLimit => "Nothing limits its container: it takes what the node has.".to_owned(),
        Headroom::Unknown => {
            format!("What it takes is not known: that needs {}.", server.needs.as_deref().unwrap_or_default())
        }
        Headroom::Enough => format!("Its memory limit{limit} holds even its peak."),
    }
}

/// Returns true if only the buffer of a replica takes the peak above the limit.
fn holds_snapshot(server: &SavedServer) -> bool {
    server.missing_bytes().zip(server.peak).is_some_and(|(missing, peak)| missing <= peak.replica_buffer_bytes)
}

/// The bar with its legend; nothing where the limit or maxmemory is missing.
pub(super) fn bar(server: &SavedServer) -> Markup {
    let (Some(limit), Some(maxmemory), Some(peak)) = (server.limit_bytes, server.maxmemory_bytes, server.peak) else {
        return html! {};
    };
    let parts = split_peak(maxmemory, &peak);
    let taken = parts.iter().fold(0_u64, |sum, part| sum.saturating_add(part.bytes));
    let whole = taken.max(limit);
    let mut start = 0_u64;
    let mut pieces = Vec::with_capacity(parts.len());
    for part in &parts {
        pieces.push((part.class, format_percent(start, whole), format_percent(part.bytes, whole)));
        start = start.saturating_add(part.bytes);
    }
    html! {
        figure.memory {
            svg.bar width="100%" height="28" role="img" aria-label=(describe_bar(&parts, limit, taken)) {
                rect.room width="100%" height="28" {}
                @for (class, x, width) in pieces { rect class=(class) x=(x) width=(width) height="28" {} }
                @if taken > limit {
                    @let at = format_percent(limit, whole);
                    line.limit x1=(at) x2=(at) y1="-5" y2="33" {}
                }
            }
            ul.legend {
                @for part in parts.iter().filter(|part| part.bytes > 0) {
                    li { span.swatch.(part.class) {} (part.name) " " strong { (amount(part.bytes)) } }
                }
                @if taken > limit {
                    li.over { "above the limit " strong { (amount(taken - limit)) } }
                } @else {
                    li { span.swatch.room {} "left " strong { (amount(limit - taken)) } }
                }
            }
            @if peak.fork_bytes > 0 {
                figcaption {
                    "A snapshot is counted with " (peak.writes_per_second) " writes a second for " (peak.snapshot_seconds) " s."
                }
            }
        }
    }
}

fn split_peak(maxmemory: u64, peak: &SavedPeak) -> [Part; 4] {
    [
        Part { class: "data", name: "data (maxmemory)", bytes: maxmemory },
        Part { class: "overhead", name: "the server itself", bytes: peak.overhead_bytes },
        Part { class: "fork", name: "a snapshot", bytes: peak.fork_bytes },
        Part { class: "buffer", name: "a slow replica", bytes: peak.replica_buffer_bytes },
    ]
}

/// The bar for those who don't see it.
fn describe_bar(parts: &[Part], limit: u64, taken: u64) -> String {
    let parts = parts.iter().filter(|part| part.bytes > 0).map(|part| format!("{} {}", part.name, amount(part.bytes)));
    let parts = parts.collect::<Vec<_>>().join(", ");
    format!("Memory limit {}; at its peak {}: {parts}", amount(limit), amount(taken))
}

fn format_percent(part: u64, whole: u64) -> String {
    let hundredths = u128::from(part) * 10_000 / u128::from(whole.max(1));
    format!("{}.{:02}%", hundredths / 100, hundredths % 100)
}
