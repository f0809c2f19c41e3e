//! The alerting rules. `docs/reference/alerts.md` lists them, and `tests/it/monitoring` makes each of them fire.

use super::promql::{LAG_BYTES, LAG_SECONDS, LabelMatcher, MEMORY_RATIO};
use super::readiness;
use super::thresholds::Thresholds;

/// Matches servers that may evict any key. Such caches are full and evict by design, so the alerts check their hit
/// ratio instead.
const CACHE: &str = r#"on(namespace, job, instance) redis_instance_info{maxmemory_policy=~"allkeys-.*"}"#;

/// A Prometheus alerting rule.
#[derive(Debug)]
pub(super) struct AlertRule {
    pub(super) name: &'static str,
    pub(super) expression: String,
    /// The rule's `for`: the time for which the expression must be true before the alert fires.
    pub(super) for_duration: &'static str,
    pub(super) severity: &'static str,
    pub(super) summary: &'static str,
    /// The alert's `description` annotation, as a Prometheus template.
    pub(super) description: &'static str,
}

/// Returns all alerting rules for Redis servers.
pub(super) fn build_server_alert_rules(thresholds: &Thresholds, matchers: &[LabelMatcher]) -> Vec<AlertRule> {
    [
        build_memory_alerts(thresholds),
        build_container_memory_alerts(thresholds),
        build_traffic_alerts(thresholds),
        build_replication_alerts(thresholds),
        build_availability_alerts(),
        build_pod_readiness_alerts(matchers),
        build_audit_verdict_alerts(matchers),
        build_persistence_alerts(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn build_memory_alerts(
    Thresholds { memory_ratio, queue_ratio, hit_ratio, evicted_keys, .. }: &Thresholds,
) -> Vec<AlertRule> {
    let (hits, misses) = ("rate(redis_keyspace_hits_total[15m])", "rate(redis_keyspace_misses_total[15m])");
    let refused = r#"redis_errors_total{err="OOM"}"#;
    vec![
        AlertRule {
            name: "RedisMemoryHigh",
            expression: format!("{MEMORY_RATIO} > {memory_ratio}\nunless {CACHE}"),
            for_duration: "10m",
            severity: "warning",
            summary: "Redis is close to its maxmemory",
            description: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its maxmemory. \
                Raise maxmemory and the memory limit, or remove data.",
        },
        AlertRule {
            name: "RedisQueueFilling",
            // The metrics can't distinguish a queue from a store, so the alert looks for the fast growth of a backlog.
            expression: format!(
                "{MEMORY_RATIO} > {queue_ratio}\n\
                and predict_linear(redis_memory_used_bytes[10m], 3600) > redis_memory_max_bytes\n\
                and on(namespace, job, instance) redis_instance_info{{maxmemory_policy=\"noeviction\"}}"
            ),
            for_duration: "2m",
            severity: "warning",
            summary: "A Redis that evicts nothing will be full within an hour",
            description: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its maxmemory, and grows. \
                A full queue stops its workers too. Add workers or pause the producers.",
        },
        AlertRule {
            name: "RedisHitRatioLow",
            // Only busy, warm caches alert, because misses are normal for a queue and for a cache that has just
            // started.
            expression: format!(
                "{hits} / ({hits} + {misses} > 10) < {hit_ratio}\nand redis_uptime_in_seconds > 3600\nand {CACHE}"
            ),
            for_duration: "30m",
            severity: "warning",
            summary: "A Redis cache misses too often",
            description: "{{ $labels.instance }} has a hit ratio of {{ $value | humanizePercentage }}. \
                If it also evicts keys, give it more memory; otherwise check the keys' TTLs.",
        },
        AlertRule {
            name: "RedisEvictingKeys",
            expression: format!("increase(redis_evicted_keys_total[10m]) > {evicted_keys}\nunless {CACHE}"),
            for_duration: "0m",
            severity: "warning",
            summary: "Redis evicts keys before they expire",
            description: "{{ $labels.instance }} evicted about {{ $value | humanize }} keys in ten minutes. \
                Raise maxmemory and the memory limit, or remove data.",
        },
        AlertRule {
            name: "RedisWritesRefused",
            // The counter appears with the first error, so `increase` alone would miss a single burst.
            expression: format!(
                "increase({refused}[10m]) > 0\nor ({refused} unless last_over_time({refused}[1h] offset 10m))\n\
                and on(namespace, job, instance) redis_up offset 10m == 1"
            ),
            for_duration: "0m",
            severity: "critical",
            summary: "Redis refuses writes for lack of memory",
            description: "{{ $labels.instance }} is at its maxmemory and can evict no key. \
                Raise maxmemory and the memory limit, or remove data.",
        },
    ]
}

/// Returns the alerts on container memory, which work without a maxmemory. They join the exporter's series by Pod only,
/// because the `container` label of those series names the exporter's container.
fn build_container_memory_alerts(Thresholds { limit_ratio, .. }: &Thresholds) -> Vec<AlertRule> {
    vec![
        AlertRule {
            name: "RedisMemoryNearLimit",
            // The RSS includes the process that Redis forks for a snapshot. The working set is not used, because it
            // also counts cached files, which can be reclaimed.
            expression: format!(
                "max by(namespace, pod, container) (container_memory_rss)\n\
                / max by(namespace, pod, container) (kube_pod_container_resource_limits{{resource=\"memory\"}} > 0) > {limit_ratio}\n\
                and on(namespace, pod) redis_up"
            ),
            for_duration: "2m",
            severity: "critical",
            summary: "Redis is close to its container's memory limit",
            description: "The container {{ $labels.container }} of {{ $labels.namespace }}/{{ $labels.pod }} uses \
                {{ $value | humanizePercentage }} of its memory limit, at which it is killed. Raise the limit, or set a \
                maxmemory that fits it.",
        },
        AlertRule {
            name: "RedisOomKilled",
            // The `OOMKilled` reason stays until the next restart, so the alert also requires a recent restart. The
            // 15-minute window is longer than the restart back-off.
            expression: "max by(namespace, pod, container) (increase(kube_pod_container_status_restarts_total[15m])) > 0\n\
                and on(namespace, pod, container) kube_pod_container_status_last_terminated_reason{reason=\"OOMKilled\"} == 1\n\
                and on(namespace, pod) last_over_time(redis_up[1d])"
                .to_owned(),
            for_duration: "0m",
            severity: "critical",
            summary: "Redis was killed for lack of memory",
            description: "The container {{ $labels.container }} of {{ $labels.namespace }}/{{ $labels.pod }} was OOMKilled, \
                and lost what it had not saved. `plimsoll audit -n {{ $labels.namespace }}` names the likely cause.",
        },
    ]
}

fn build_traffic_alerts(
    Thresholds { clients_factor, clients_ratio, commands_ratio, .. }: &Thresholds,
) -> Vec<AlertRule> {
    vec![
        AlertRule {
            name: "RedisClientsSpike",
            expression: format!(
                "redis_connected_clients > {clients_factor} * avg_over_time(redis_connected_clients[1h] offset 15m) + 50"
            ),
            for_duration: "5m",
            severity: "warning",
            summary: "Redis has far more clients than usual",
            description: "{{ $labels.instance }} has {{ $value }} clients. Look for a connection leak with CLIENT LIST.",
        },
        AlertRule {
            name: "RedisClientsNearLimit",
            // Exporter 1.45 lacks `redis_max_clients`, and `redis_config_maxclients` is missing if `CONFIG` is renamed.
            expression: format!(
                "redis_connected_clients / (redis_max_clients or redis_config_maxclients) > {clients_ratio}"
            ),
            for_duration: "5m",
            severity: "warning",
            summary: "Redis is close to its maxclients",
            description: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its maxclients. \
                Shrink the clients' pools, or raise maxclients.",
        },
        AlertRule {
            name: "RedisCommandsDropped",
            // The rates are summed over the job, because a failover moves traffic between servers. The minimum of 20
            // commands a second is above the traffic that scrapes and replicas cause.
            expression: format!(
                "sum by(namespace, job) (rate(redis_commands_processed_total[5m]))\n\
                < {commands_ratio} * (sum by(namespace, job) (rate(redis_commands_processed_total[1h] offset 15m)) > 20)"
            ),
            for_duration: "10m",
            severity: "warning",
            summary: "Redis gets far fewer commands than usual",
            description: "The servers of {{ $labels.job }} process only {{ $value | humanize }} commands a second. \
                Check that their clients can reach them.",
        },
    ]
}

fn build_replication_alerts(Thresholds { lag_seconds, lag_bytes, .. }: &Thresholds) -> Vec<AlertRule> {
    vec![
        AlertRule {
            name: "RedisReplicaSilent",
            expression: format!("{LAG_SECONDS} > {lag_seconds}"),
            // The alert fires at once, because the series ends when the master drops a silent replica after
            // `repl-timeout` (60 s by default).
            for_duration: "0m",
            severity: "warning",
            summary: "A Redis replica does not acknowledge its master",
            description: "The replica {{ $labels.slave_ip }}:{{ $labels.slave_port }} of {{ $labels.instance }} has been \
                silent for {{ $value }} seconds. Check its CPU, its disk and the network.",
        },
        AlertRule {
            name: "RedisReplicaBehind",
            expression: format!("{LAG_BYTES} > {lag_bytes}"),
            for_duration: "2m",
            severity: "warning",
            summary: "A Redis replica lags behind its master",
            description: "The replica {{ $labels.slave_ip }}:{{ $labels.slave_port }} is {{ $value | humanize1024 }}B behind \
                {{ $labels.instance }}. A failover would lose these writes.",
        },
        AlertRule {
            name: "RedisReplicaLinkDown",
            expression: "redis_master_link_up == 0".to_owned(),
            for_duration: "2m",
            severity: "warning",
            summary: "A Redis replica is not connected to its master",
            description: "{{ $labels.instance }} does not replicate from {{ $labels.master_host }}, so its data is stale. \
                Its log gives the reason.",
        },
    ]
}

/// Returns the availability alerts. A dead or hung server has no other metrics, so no other alert would fire for it.
fn build_availability_alerts() -> Vec<AlertRule> {
    vec![
        AlertRule {
            name: "RedisDown",
            expression: "redis_up == 0".to_owned(),
            for_duration: "2m",
            severity: "critical",
            summary: "Redis is down",
            description: "The exporter of {{ $labels.instance }} can't query its server. \
                Check the Pod for an OOM kill, and the exporter's password.",
        },
        AlertRule {
            name: "RedisScrapeFailing",
            // A hung server shows as a failed scrape, because Prometheus times out before the exporter does.
            expression: "up == 0\nand on(namespace, job, instance) last_over_time(redis_up[1d])".to_owned(),
            for_duration: "5m",
            severity: "critical",
            summary: "Redis or its exporter does not answer",
            description: "Prometheus can't scrape {{ $labels.instance }}. The server hangs, or the exporter is down.",
        },
        AlertRule {
            name: "RedisSentinelQuorumLost",
            // The `message` label is dropped, so that a new message does not restart the alert's `for` period.
            expression: "min without(message) (redis_sentinel_master_ckquorum_status) == 0".to_owned(),
            for_duration: "2m",
            severity: "critical",
            summary: "The Sentinels can't fail over",
            description: "{{ $labels.instance }} reaches too few Sentinels to fail over {{ $labels.master_name }}. \
                Check the other Sentinels with SENTINEL CKQUORUM.",
        },
    ]
}

fn build_pod_readiness_alerts(matchers: &[LabelMatcher]) -> Vec<AlertRule> {
    vec![
        AlertRule {
            name: "RedisNoReadyPod",
            expression: readiness::build_no_ready_pod_query(matchers),
            for_duration: "5m",
            severity: "critical",
            summary: "A Redis workload has no ready Pod",
            description: "{{ $labels.namespace }}/{{ $labels.workload }} has no ready Pod. \
                `plimsoll audit -n {{ $labels.namespace }}` gives the reason.",
        },
        AlertRule {
            name: "RedisPodsNotReady",
            expression: readiness::build_partly_ready_query(matchers),
            for_duration: "10m",
            severity: "warning",
            summary: "A Redis workload lacks ready Pods",
            description: "Some Pods of {{ $labels.namespace }}/{{ $labels.workload }} are missing or not ready. \
                `plimsoll audit -n {{ $labels.namespace }}` gives the reason.",
        },
    ]
}

/// Returns the alerts on the continuous audit's verdicts, which the audit has already confirmed over several rounds.
fn build_audit_verdict_alerts(matchers: &[LabelMatcher]) -> Vec<AlertRule> {
    vec![
        AlertRule {
            name: "RedisNotServing",
            expression: readiness::build_audit_verdict_query("not-serving", matchers),
            for_duration: "0m",
            severity: "critical",
            summary: "Clients can't write to Redis",
            description: "{{ $labels.namespace }}/{{ $labels.workload }} does not serve: {{ $labels.reason }}. \
                `plimsoll audit -n {{ $labels.namespace }} --live` gives the next step.",
        },
        AlertRule {
            name: "RedisDegraded",
            expression: readiness::build_audit_verdict_query("degraded", matchers),
            for_duration: "10m",
            severity: "warning",
            summary: "A part of a Redis does not work",
            description: "{{ $labels.namespace }}/{{ $labels.workload }} is degraded: {{ $labels.reason }}. \
                `plimsoll audit -n {{ $labels.namespace }} --live` gives the next step.",
        },
    ]
}

fn build_persistence_alerts() -> Vec<AlertRule> {
    vec![
        AlertRule {
            name: "RedisSnapshotFailing",
            expression: "redis_rdb_last_bgsave_status == 0".to_owned(),
            for_duration: "2m",
            severity: "critical",
            summary: "Redis can't save its snapshot",
            description: "The last snapshot of {{ $labels.instance }} failed, so by default it refuses writes. \
                Check its disk space, permissions and memory.",
        },
        AlertRule {
            name: "RedisAofWriteFailing",
            expression: "redis_aof_last_write_status == 0".to_owned(),
            for_duration: "2m",
            severity: "critical",
            summary: "Redis can't write its append-only file",
            description: "{{ $labels.instance }} refuses writes until it can write its append-only file. Check its disk space.",
        },
        AlertRule {
            name: "RedisDiskLow",
            // A save writes the new file beside the old one, so it can fail on a volume that is only half full. The new
            // file's size is estimated as the smaller of the current files and the used memory.
            expression: "(kubelet_volume_stats_available_bytes < kubelet_volume_stats_used_bytes)\n\
                < on(namespace, persistentvolumeclaim) group_left() max by(namespace, persistentvolumeclaim) (\n\
                kube_pod_spec_volumes_persistentvolumeclaims_info\n\
                * on(namespace, pod) group_left() max by(namespace, pod) (redis_memory_used_bytes))"
                .to_owned(),
            for_duration: "15m",
            severity: "warning",
            summary: "A Redis volume has no room for the next snapshot",
            description: "The claim {{ $labels.persistentvolumeclaim }} has {{ $value | humanize1024 }}B free, which may \
                not hold a second copy of the data. Enlarge it.",
        },
    ]
}
