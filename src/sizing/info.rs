//! Estimates the load of a running Redis server from its `INFO` output.

use super::load::{LoadInput, PersistenceKind, SizingProfile, TopologyKind};
use crate::rules::maxmemory::disk::SaveLoadSpeed;
use crate::rules::maxmemory::headroom::{measure_write_rate, memory_needed_without_fork};
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::maxmemory::size::format_mi_rounded_up;
use crate::workload::{Answers, Fields};

/// The reason why an `INFO` output can't be used to measure a data set.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InfoError {
    #[error("this is a Sentinel, which holds no data; ask the master")]
    Sentinel,
    #[error("there is no `used_memory` in it; give the whole output of `redis-cli info`")]
    MissingUsedMemory,
    #[error("the server is still loading its data set; ask again when it is done")]
    Loading,
    #[error("it holds the answers of more than one server; give those of one, the master with the most data")]
    SeveralServers,
}

/// Returns an error if `output` has the `INFO` replies of several servers, because parsing would keep only the last.
pub(crate) fn reject_info_output_of_several_servers(output: &str) -> Result<(), InfoError> {
    let servers = output.lines().filter(|line| line.trim().starts_with("used_memory:")).count();
    if servers > 1 { Err(InfoError::SeveralServers) } else { Ok(()) }
}

/// Parses the output of `redis-cli info`.
pub(crate) fn parse_info_output(output: &str) -> Answers {
    let pairs = output.lines().filter_map(|line| line.trim().split_once(':'));
    Answers { info: pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(), ..Answers::default() }
}

/// Estimates the load of a server. `fallback_shards` is used if the replies don't include the size of the cluster.
pub(crate) fn estimate_load_from_info(answers: &Answers, fallback_shards: Option<u16>) -> Result<LoadInput, InfoError> {
    let info = &answers.info;
    if [info.text("redis_mode"), info.text("server_mode")].contains(&Some("sentinel")) {
        return Err(InfoError::Sentinel);
    }
    if info.number("loading") == Some(1) {
        return Err(InfoError::Loading);
    }
    let used = info.number("used_memory").ok_or(InfoError::MissingUsedMemory)?;
    // The buffers of replicas and of the append-only file don't count against maxmemory.
    let mut data = used.saturating_sub(info.number("mem_not_counted_for_evict").unwrap_or(0));
    let replicas =
        info.number("connected_slaves").and_then(|count| u16::try_from(count).ok()).filter(|count| *count > 0);
    let topology = match info.number("cluster_enabled") {
        Some(1) => TopologyKind::Cluster,
        _ if replicas.is_some() || info.text("role") == Some("slave") => TopologyKind::Replication,
        _ => TopologyKind::Standalone,
    };
    let reported_shards =
        answers.cluster.number("cluster_size").and_then(|size| u16::try_from(size).ok()).filter(|size| *size > 0);
    let masters = if topology == TopologyKind::Cluster { reported_shards.or(fallback_shards).unwrap_or(3) } else { 1 };
    let total_over_masters = |rate: u64| u32::try_from(rate.saturating_mul(masters.into())).unwrap_or(u32::MAX);
    let mut notes = list_measurement_caveats(info, data);
    let reserved = ReservedMemory::for_running_server(answers);
    if reserved.is_large() {
        data = data.saturating_add(answers.unfilled_backlog_bytes()).max(reserved.lowest_maxmemory());
        notes.push(format!("The data includes room for memory that holds no key: {reserved}."));
    }
    if masters > 1 {
        notes.push(format!("Each of the {masters} masters is taken to be as large and as busy as this node."));
    }
    Ok(LoadInput {
        data_bytes: Some(data.saturating_mul(masters.into())),
        growth_percent: None,
        purpose: None,
        profile: SizingProfile::default(),
        writes_per_second: measure_write_rate(info).map(total_over_masters),
        commands_per_second: estimate_commands_per_second(info).map(total_over_masters),
        // A measured snapshot time is used only if it is over twice the estimate, because the next disk may be slower.
        snapshot_seconds: info
            .number("rdb_last_bgsave_time_sec")
            .and_then(|seconds| u32::try_from(seconds).ok())
            .filter(|seconds| {
                u64::from(*seconds) > SaveLoadSpeed::FULL.seconds_to_save_or_load(data).saturating_mul(2)
            }),
        persistence: Some(detect_persistence(answers)),
        topology: Some(topology),
        shards: (topology == TopologyKind::Cluster).then_some(masters.max(3)),
        replicas,
        eviction_policy: info
            .text("maxmemory_policy")
            .filter(|name| looks_like_eviction_policy(name))
            .map(str::to_owned),
        notes,
    })
}

/// Returns the current or the average commands per second, whichever is higher; `None` if `INFO` has neither.
fn estimate_commands_per_second(info: &Fields) -> Option<u64> {
    let totals = info.number("total_commands_processed").zip(info.number("uptime_in_seconds"));
    totals.map(|(commands, seconds)| commands / seconds.max(1)).max(info.number("instantaneous_ops_per_sec"))
}

/// Detects the persistence. Without a reply to `CONFIG GET save`, a server without an append-only file is assumed to
/// have the default save points.
fn detect_persistence(answers: &Answers) -> PersistenceKind {
    let has_aof = answers.info.number("aof_enabled") == Some(1);
    let has_saved = answers.info.number("rdb_saves").is_some_and(|saves| saves > 0);
    match (has_aof, answers.config.text("save").map_or(!has_aof || has_saved, |points| !points.is_empty())) {
        (true, true) => PersistenceKind::Both,
        (true, false) => PersistenceKind::Aof,
        (false, true) => PersistenceKind::Rdb,
        (false, false) => PersistenceKind::None,
    }
}

/// Returns true if `name` has 1 to 20 lower-case letters and hyphens, like a `maxmemory-policy`. The name is copied
/// into manifests, so it must have no other characters.
fn looks_like_eviction_policy(name: &str) -> bool {
    (1..=20).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-')
}

fn list_measurement_caveats(info: &Fields, data_bytes: u64) -> Vec<String> {
    let mut notes =
        vec!["The server's write rate is an average since its last snapshot; give the peak with --writes.".to_owned()];
    if info.number("evicted_keys").is_some_and(|keys| keys > 0) {
        notes
            .push("The server has evicted keys, so its data would be larger without its present maxmemory.".to_owned());
    }
    let resident = info.number("used_memory_rss").unwrap_or(0);
    if resident > memory_needed_without_fork(data_bytes).saturating_add(data_bytes / 4).saturating_add(32 << 20) {
        notes.push(format!(
            "The server holds {} now, far more than its data: this sum does not cover such fragmentation.",
            format_mi_rounded_up(resident)
        ));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scales_the_load_of_a_cluster_node_to_all_masters() {
        let info = "used_memory:1100\r\nmem_not_counted_for_evict:100\r\ncluster_enabled:1\r\nconnected_slaves:2\r\naof_enabled:1\r\n\
                    rdb_changes_since_last_save:5000\r\nrdb_last_save_time:90\r\nserver_time_usec:100000000\r\nmaxmemory_policy:a: b";
        let given = estimate_load_from_info(&parse_info_output(info), Some(4)).unwrap();
        assert_eq!((given.data_bytes, given.writes_per_second), (Some(4000), Some(2000)));
        assert_eq!((given.shards, given.replicas, given.persistence), (Some(4), Some(2), Some(PersistenceKind::Aof)));
        assert_eq!(given.eviction_policy, None);
    }

    #[test]
    fn rejects_info_output_without_a_data_set() {
        for (info, error) in [
            ("redis_mode:sentinel", InfoError::Sentinel),
            ("NOAUTH Authentication required.", InfoError::MissingUsedMemory),
            ("used_memory:1\nloading:1", InfoError::Loading),
        ] {
            assert_eq!(estimate_load_from_info(&parse_info_output(info), None).unwrap_err(), error);
        }
    }
}
