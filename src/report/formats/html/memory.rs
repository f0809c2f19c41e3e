//! Renders the memory of a server as a bar. Every bar draws the memory limit at the same position, so that the rows can
//! be compared.

use maud::{Markup, html};

use super::amount::format_bytes;
use crate::report::saved::{Headroom, SavedPeak, SavedServer};
use crate::rules::maxmemory::headroom::SafeWriteRate;

/// The full width of a memory bar, in hundredths of a percent.
const BAR_WIDTH: u64 = 10_000;
/// The position of the memory limit in a bar, in hundredths of a percent.
const LIMIT_POSITION: u64 = 7_000;

/// A segment of the memory bar: its CSS class and the bytes that it represents.
struct BarSegment {
    class: &'static str,
    bytes: u64,
}

/// The CSS class and the label of each segment of the memory bar, from left to right.
const SEGMENT_CLASSES_AND_LABELS: [(&str, &str); 4] =
    [("data", "data (maxmemory)"), ("overhead", "server overhead"), ("fork", "snapshot"), ("buffer", "output buffer")];

/// Returns a short label for the server's risk of running out of memory.
pub(super) fn label_memory_risk(server: &SavedServer) -> &'static str {
    match server.headroom() {
        Headroom::Unbounded => "no maxmemory",
        Headroom::Overfull => "maxmemory too high",
        Headroom::Tight if !needs_memory_for_snapshot_fork(server) => "tight with a slow subscriber",
        Headroom::Tight if exceeds_limit_only_with_replica_buffer(server) => "tight with a slow replica",
        Headroom::Tight => "tight during a snapshot",
        Headroom::NoLimit => "no memory limit",
        Headroom::Unknown => "memory unknown",
        Headroom::Enough => "fits",
    }
}

/// Returns a sentence that explains the server's risk of running out of memory.
pub(super) fn explain_memory_risk(server: &SavedServer) -> String {
    let limit = server.limit_bytes.map_or(String::new(), format_bytes);
    match server.headroom() {
        Headroom::Unbounded => format!("It has no maxmemory, so it would be killed if its data grew to {limit}."),
        Headroom::Overfull => format!("It would be killed at {limit}, before its data reached maxmemory."),
        Headroom::Tight if !needs_memory_for_snapshot_fork(server) => {
            format!("The limit of {limit} holds its data, but leaves little room for a subscriber that stops reading.")
        }
        Headroom::Tight if exceeds_limit_only_with_replica_buffer(server) => {
            format!(
                "The limit of {limit} holds its data and a snapshot, but not the buffer of a replica that falls far behind."
            )
        }
        Headroom::Tight => {
            format!("The limit of {limit} holds its data, but leaves little room for a snapshot under these writes.")
        }
        Headroom::NoLimit if server.maxmemory_bytes.is_some() => {
            "Its maxmemory bounds its data, but it has no memory limit.".to_owned()
        }
        Headroom::NoLimit => "No memory limit: it can use all the memory of its node.".to_owned(),
        Headroom::Unknown => {
            format!("Its memory is unknown. Missing input: {}.", server.needs.as_deref().unwrap_or_default())
        }
        Headroom::Enough => format!("The limit of {limit} holds even its peak."),
    }
}

/// Returns true if the data and a snapshot fit the memory limit, and only a replica's output buffer exceeds it.
pub(super) fn exceeds_limit_only_with_replica_buffer(server: &SavedServer) -> bool {
    needs_memory_for_snapshot_fork(server)
        && server.missing_bytes().zip(server.peak).is_some_and(|(missing, peak)| missing <= peak.replica_buffer_bytes)
}

fn needs_memory_for_snapshot_fork(server: &SavedServer) -> bool {
    server.peak.is_some_and(|peak| peak.fork_bytes > 0)
}

/// Formats the server's peak memory and its limit, such as `peak 892 MiB, limit 1 GiB`.
pub(super) fn format_peak_and_limit(server: &SavedServer) -> String {
    let peak = match total_peak_bytes(server) {
        // If the peak and the limit round to the same text, the peak is shown in MiB to reveal which is larger.
        Some(bytes) if server.limit_bytes.map(format_bytes) == Some(format_bytes(bytes)) => {
            format!("peak {} MiB", bytes >> 20)
        }
        Some(bytes) => format!("peak {}", format_bytes(bytes)),
        None if server.needs.is_some() => "peak unknown".to_owned(),
        None => "unbounded".to_owned(),
    };
    match server.limit_bytes {
        Some(limit) => format!("{peak}, limit {}", format_bytes(limit)),
        None if server.needs.is_some() && !server.unlimited => format!("{peak}, limit unknown"),
        None => format!("{peak}, no limit"),
    }
}

/// Returns the ratio of peak memory to limit, scaled to an integer for sorting; 0 if either is missing.
pub(super) fn scaled_peak_to_limit_ratio(server: &SavedServer) -> u64 {
    total_peak_bytes(server).zip(server.limit_bytes).map_or(0, |(peak, limit)| bytes_to_bar_width(peak, limit))
}

fn total_peak_bytes(server: &SavedServer) -> Option<u64> {
    Some(split_peak_into_segments(server)?.iter().fold(0, |sum, part| part.bytes.saturating_add(sum)))
}

fn split_peak_into_segments(server: &SavedServer) -> Option<Vec<BarSegment>> {
    let SavedPeak { overhead_bytes, fork_bytes, replica_buffer_bytes, .. } = server.peak?;
    let amounts = [server.maxmemory_bytes?, overhead_bytes, fork_bytes, replica_buffer_bytes];
    Some(
        SEGMENT_CLASSES_AND_LABELS
            .into_iter()
            .zip(amounts)
            .map(|((class, _), bytes)| BarSegment { class, bytes })
            .collect(),
    )
}

/// Returns the width of `bytes` in hundredths of a percent, in the bar of a server whose limit is `limit_bytes`.
fn bytes_to_bar_width(bytes: u64, limit_bytes: u64) -> u64 {
    u64::try_from(u128::from(bytes) * u128::from(LIMIT_POSITION) / u128::from(limit_bytes.max(1))).unwrap_or(u64::MAX)
}

/// Renders the server's memory bar. The bar is cut at the right edge, however far the peak exceeds the limit.
pub(super) fn render_memory_bar(server: &SavedServer) -> Markup {
    let limit = server.limit_bytes.or_else(|| total_peak_bytes(server)).unwrap_or_default();
    let mut pieces = Vec::new();
    let mut start = 0;
    for part in split_peak_into_segments(server).unwrap_or_default() {
        let width = bytes_to_bar_width(part.bytes, limit).min(BAR_WIDTH - start);
        if width > 0 {
            pieces.push((part.class, start, width));
        }
        start += width;
    }
    if server.peak.is_none() && server.needs.is_none() {
        pieces.push(("unbounded", 0, BAR_WIDTH));
    }
    html! {
        svg.bar width="100%" height="22" aria-hidden="true" {
            rect.room width=(format_hundredths_as_percent(LIMIT_POSITION)) y="4" height="14" {}
            @for (class, x, width) in pieces {
                rect class=(class) x=(format_hundredths_as_percent(x)) width=(format_hundredths_as_percent(width)) y="4" height="14" {}
            }
            @if server.limit_bytes.is_some() { line.limit x1=(format_hundredths_as_percent(LIMIT_POSITION)) x2=(format_hundredths_as_percent(LIMIT_POSITION)) y2="22" {} }
        }
    }
}

/// Renders the legend that explains the colours of all memory bars.
pub(super) fn render_color_legend() -> Markup {
    html! {
        ul.legend aria-hidden="true" {
            @for (class, name) in SEGMENT_CLASSES_AND_LABELS { li { span.swatch.(class) {} (name) } }
            li { span.swatch.unbounded {} "no maxmemory" }
            li { span.swatch.line {} "memory limit" }
        }
    }
}

/// Renders the size of each segment of a server's memory bar, and the write load that its snapshot is estimated with.
pub(super) fn render_memory_breakdown(server: &SavedServer, max_write_rate: Option<SafeWriteRate>) -> Markup {
    let (Some(parts), Some(used_at_peak), Some(peak)) =
        (split_peak_into_segments(server), total_peak_bytes(server), server.peak)
    else {
        return html! {};
    };
    html! {
        ul.legend {
            @for (part, (_, name)) in parts.iter().zip(SEGMENT_CLASSES_AND_LABELS).filter(|(part, _)| part.bytes > 0) {
                li { span.swatch.(part.class) {} (name) " " strong { (format_bytes(part.bytes)) } }
            }
            @if let Some(limit) = server.limit_bytes {
                @if used_at_peak > limit {
                    li { "above the limit " strong { (format_bytes(used_at_peak - limit)) } }
                } @else {
                    li { span.swatch.room {} "free " strong { (format_bytes(limit - used_at_peak)) } }
                }
            }
        }
        @if peak.fork_bytes > 0 {
            p.facts {
                "A snapshot is counted with " (peak.writes_per_second) " writes a second for " (peak.snapshot_seconds) " s."
                @if let Some(max_write_rate) = max_write_rate { " Under this limit " (max_write_rate.to_string()) "." }
            }
        }
    }
}

fn format_hundredths_as_percent(hundredths: u64) -> String {
    format!("{}.{:02}%", hundredths / 100, hundredths % 100)
}
