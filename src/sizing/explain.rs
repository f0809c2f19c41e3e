//! Formats the recommended sizes and the memory calculation behind them, as text and as JSON.

use serde_json::{Value, json};

use super::load::{Load, PersistenceKind, SizingProfile, TopologyKind, command_line_spelling_of};
use super::sizes::{
    RecommendedSizes, SENTINEL_CPU_REQUEST, format_byte_quantity, sentinel_resources, worst_case_data_copies_on_disk,
};
use crate::purpose::{PURPOSE, Purpose};
use crate::rules::Ratio;
use crate::rules::SENTINEL_MEMORY;
use crate::rules::maxmemory::headroom::SafeWriteRate;
use crate::rules::maxmemory::limit::{Need, Sizing, round_up};
use crate::rules::maxmemory::resilient::{ForkBehavior, OutputBufferClass};
use crate::rules::maxmemory::size::format_mi_rounded_up;

/// The maxmemory above which a note advises more shards, because a larger master forks and syncs slowly.
const LARGE_SHARD_BYTES: u64 = 25 << 30;
/// The single command thread of Redis may not keep up with more commands per second than this.
const HIGH_COMMANDS_PER_SECOND: u32 = 50_000;

pub(crate) fn format_sizes_as_text(sizes: &RecommendedSizes) -> String {
    let mut lines = vec![describe_load(&sizes.load), String::new(), "Memory of each server".to_owned()];
    for (name, bytes, reason) in list_peak_memory_summands_with_reasons(sizes) {
        lines.push(format!("  {name:<18}{:>9}   {reason}", format_mi_rounded_up(bytes)).trim_end().to_owned());
    }
    lines.extend([String::new(), "Set for each Pod".to_owned()]);
    for (name, value, reason) in list_setting_names_values_and_reasons(sizes) {
        lines.push(format!("  {name:<18}{value:<14}{reason}").trim_end().to_owned());
    }
    lines.push(String::new());
    lines.extend(list_sizing_notes(sizes));
    lines.join("\n") + "\n"
}

pub(crate) fn format_sizes_as_json(sizes: &RecommendedSizes) -> Value {
    let (load, [replica_buffer, subscriber_buffer]) = (&sizes.load, sizes.replica_and_subscriber_buffer_bytes());
    json!({
        "version": 1,
        "load": {
            "dataBytes": load.data_bytes,
            "growthPercent": load.growth_percent,
            "writesPerSecond": load.writes.per_second,
            "snapshotSeconds": sizes.snapshot_seconds,
            "commandsPerSecond": load.commands_per_second,
            "persistence": load.persistence,
            "topology": load.topology,
            "shards": load.shards,
            "replicas": load.replicas,
        },
        "sum": {
            "maxmemoryBytes": sizes.maxmemory,
            "overheadBytes": sizes.extra_memory.overhead,
            "forkBytes": sizes.extra_memory.fork,
            "replicaBufferBytes": replica_buffer,
            "subscriberBufferBytes": subscriber_buffer,
            "peakBytes": sizes.peak,
        },
        "pods": load.pod_count(),
        "maxmemory": sizes.format_maxmemory(),
        "maxmemoryPolicy": load.policy,
        "limitBytes": sizes.limit,
        "resources": sizes.container_resources(),
        "sentinelResources": (load.topology == TopologyKind::Sentinel).then(sentinel_resources),
        "claim": sizes.claim.map(format_byte_quantity),
        "claimBytes": sizes.claim,
        "snapshotWritesPerSecond": sizes.max_snapshot_write_rate.map(SafeWriteRate::capped_for_reporting),
        "loadSeconds": sizes.load_seconds,
        "terminationGracePeriodSeconds": sizes.grace_seconds,
        "profile": load.profile,
        "purpose": load.purpose,
        "directives": sizes.list_redis_directives().into_iter().collect::<Value>(),
        "notes": list_sizing_notes(sizes),
    })
}

/// Describes the load in one line.
pub(super) fn describe_load(load: &Load) -> String {
    let servers = match load.topology {
        TopologyKind::Standalone => "1 Pod".to_owned(),
        TopologyKind::Cluster => format!("{} shards in {} Pods", load.shards, load.pod_count()),
        TopologyKind::Replication | TopologyKind::Sentinel => format!("{} Pods", load.pod_count()),
    };
    let (topology, persistence) =
        (command_line_spelling_of(&load.topology), command_line_spelling_of(&load.persistence));
    format!("{} of data; {topology}, {servers}; persistence {persistence}", format_mi_rounded_up(load.data_bytes))
}

/// Formats the terms that add up to the peak memory, in one line.
pub(super) fn describe_memory_calculation(sizes: &RecommendedSizes) -> String {
    let terms: Vec<String> = list_peak_memory_summands_with_reasons(sizes)
        .iter()
        .map(|(name, bytes, _)| format!("{name} {}", format_mi_rounded_up(*bytes)))
        .collect();
    terms.join(" ")
}

/// Lists the terms that add up to the peak memory, each as a label, bytes and an explanation.
fn list_peak_memory_summands_with_reasons(sizes: &RecommendedSizes) -> Vec<(&'static str, u64, String)> {
    let (load, beside) = (&sizes.load, sizes.extra_memory);
    let share = if load.shards > 1 { "a shard's data" } else { "the data" };
    let floor = if sizes.fills_limit { "raised to fill the limit" } else { "at least 64Mi" };
    let mut terms = vec![
        ("maxmemory", sizes.maxmemory, format!("{share} + {}% to grow; {floor}", load.growth_percent)),
        ("+ overhead", beside.overhead, "10% for the allocator, 12Mi for the server".to_owned()),
    ];
    if load.profile.reserves_for_full_fork_and_limits_buffers() {
        let reason = if beside.fork > 0 { "a fork that copies every page" } else { "fragmentation and buffers" };
        terms.push(("+ reserve", beside.fork + beside.replica_buffer, format!("room for {reason}")));
        terms.push(("= peak", sizes.peak, String::new()));
        return terms;
    }
    if beside.fork > 0 {
        let (rate, seconds) = (load.writes.per_second, sizes.snapshot_seconds);
        terms.push(("+ snapshot", beside.fork, format!("copied by {rate} writes/s in {seconds} s; at least 36Mi")));
    }
    for (name, bytes) in
        ["+ slow replica", "+ slow subscriber"].into_iter().zip(sizes.replica_and_subscriber_buffer_bytes())
    {
        if bytes > 0 {
            terms.push((name, bytes, "its output buffer at the default hard limit".to_owned()));
        }
    }
    terms.push(("= peak", sizes.peak, String::new()));
    terms
}

/// Lists the recommended settings of a Pod, each as a name, a value and an explanation.
fn list_setting_names_values_and_reasons(sizes: &RecommendedSizes) -> Vec<(&'static str, String, String)> {
    let load = &sizes.load;
    let basis = if sizes.fills_limit {
        "the peak, at least 256Mi and the default memory"
    } else if Ratio::GUIDE.of(sizes.peak) < sizes.maxmemory {
        "maxmemory / 0.75, which holds the peak"
    } else {
        "the peak"
    };
    let cores =
        if sizes.extra_memory.fork > 0 { "a core for commands and one for snapshots" } else { "a core for commands" };
    let commands = if load.commands_per_second == 1 { "command" } else { "commands" };
    let mut settings = vec![
        ("memory", format_byte_quantity(sizes.limit), format!("request and limit: {basis}, rounded up")),
        ("maxmemory", sizes.format_maxmemory(), String::new()),
        ("maxmemory-policy", load.policy.clone(), String::new()),
        ("CPU request", sizes.cpu_request.to_owned(), format!("for {} {commands}/s", load.commands_per_second)),
        ("CPU limit", sizes.cpu_limit.to_owned(), cores.to_owned()),
    ];
    if let Some(claim) = sizes.claim {
        let reason =
            format!("on SSD: {} x maxmemory, at least 2 x memory", worst_case_data_copies_on_disk(load.persistence));
        settings.push(("claim", format_byte_quantity(claim), reason));
    }
    if matches!(load.persistence, PersistenceKind::Rdb | PersistenceKind::Both) {
        settings.push((
            "grace period",
            format!("{} s", sizes.grace_seconds),
            format!("the final save takes about {} s", sizes.load_seconds),
        ));
    }
    if load.topology == TopologyKind::Sentinel {
        settings.push((
            "Sentinel",
            SENTINEL_MEMORY.to_owned(),
            format!("request and limit; CPU request {SENTINEL_CPU_REQUEST}"),
        ));
    }
    settings
}

/// Returns a note with the memory limit and buffer limits that `derive: resilient` needs for the same maxmemory; `None`
/// unless that limit is smaller than the recommended limit.
fn suggest_resilient_profile_if_limit_is_smaller(sizes: &RecommendedSizes) -> Option<String> {
    let forks = if sizes.extra_memory.fork > 0 { ForkBehavior::Maybe } else { ForkBehavior::Never };
    let limit = round_up(Sizing::resilient(forks).limit(Need::Maxmemory(sizes.maxmemory), 0));
    let buffers = [OutputBufferClass::Replica, OutputBufferClass::Subscriber]
        .into_iter()
        .filter(|buffer| buffer.needs_directive_under_limit(limit));
    let lines: Vec<String> = buffers
        .map(|buffer| format!("`{} {}`", buffer.directive_name(), buffer.format_directive_value(limit)))
        .collect();
    (limit < sizes.limit).then(|| {
        format!(
            "A limit of {} is enough with {}, which the profile resilient writes.",
            format_byte_quantity(limit),
            lines.join(" and ")
        )
    })
}

pub(super) fn list_sizing_notes(sizes: &RecommendedSizes) -> Vec<String> {
    let load = &sizes.load;
    let mut notes = load.notes.clone();
    notes
        .extend(sizes.max_snapshot_write_rate.map(|write_rate| format!("At these sizes {write_rate} on each server.")));
    if load.profile.reserves_for_full_fork_and_limits_buffers() {
        notes.push(format!(
            "These sizes need `client-output-buffer-limit {}`.",
            sizes.format_output_buffer_limits_if_resilient()
        ));
    } else {
        notes.push(
            "Fragmentation is not counted: where the sizes of values change, keep maxmemory below 60% of the limit."
                .to_owned(),
        );
        notes.extend(suggest_resilient_profile_if_limit_is_smaller(sizes));
    }
    if sizes.maxmemory > LARGE_SHARD_BYTES {
        notes.push(format!(
            "A full server takes about {} s to load or sync; more shards shorten that.",
            sizes.load_seconds
        ));
    }
    if load.commands_per_second > HIGH_COMMANDS_PER_SECOND {
        notes.push(
            "One thread may not keep up with so many commands: measure it, then add shards or io-threads.".to_owned(),
        );
    }
    if load.persistence == PersistenceKind::None && load.purpose != Some(Purpose::Cache) {
        notes.push("Without persistence the data is lost at a restart.".to_owned());
    }
    if load.purpose == Some(Purpose::Queue) {
        notes.push("Give --data the longest backlog: a full queue stops its workers too.".to_owned());
    }
    notes.push(describe_passed_check(sizes));
    notes
}

pub(super) fn describe_passed_check(sizes: &RecommendedSizes) -> String {
    let load = &sizes.load;
    let mut check = "plimsoll check".to_owned();
    if load.profile != SizingProfile::default() {
        check = format!("{check} --profile {}", command_line_spelling_of(&load.profile));
    }
    match load.purpose {
        Some(purpose) => format!("With `{PURPOSE}: {purpose}`, these sizes pass `{check}`."),
        None => format!("These sizes pass `{check}`."),
    }
}
