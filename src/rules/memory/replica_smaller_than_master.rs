//! The rule for a replica whose memory limit is too small for its master's data set.

use serde_json::Value;

use crate::kubernetes::{Quantity, array_at, text_at};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::{Described, SceneRule};
use crate::rules::define::rule_id::RuleId;
use crate::rules::finding::fix::{Edit, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::size;
use crate::rules::scene::{Scene, StartupRole};
use crate::workload::{Container, Fact, Topology, Workload};

rule! {
    /// A replica's memory limit can't hold its master's data set
    ///
    /// ## What it checks
    /// The rule compares a replica with its master in another workload. It reports a memory limit that is below the master's, and
    /// below 1.1 x the master's maxmemory + 12 MiB. If the master has no maxmemory, the one that the policy would set counts.
    ///
    /// The buffer for writes during a full sync is added where the replica sets one: `replica-full-sync-buffer-limit`,
    /// or the replica output buffer with Valkey's `dual-channel-replication-enabled`.
    ///
    /// The webhook warns when such a replica rolls out, and when an update gives its master more memory. It never denies, since
    /// the same release may raise both.
    ///
    /// ## Why it matters
    /// A replica ignores its own maxmemory and keeps all that the master has. Once that exceeds its limit it is
    /// OOM-killed, starts a full sync, and is killed again. Each attempt makes the master fork.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 700mb]
    /// resources: {limits: {memory: 1Gi}}
    /// ---
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: cache-replicas, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: cache-replicas}}
    ///   template:
    ///     metadata: {labels: {app: cache-replicas}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--replicaof, cache-0.cache, "6379"], resources: {limits: {memory: 256Mi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 700mb]
    /// resources: {limits: {memory: 1Gi}}
    /// ---
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: cache-replicas, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: cache-replicas}}
    ///   template:
    ///     metadata: {labels: {app: cache-replicas}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--replicaof, cache-0.cache, "6379"], resources: {limits: {memory: 1Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Choose between a higher limit, which costs memory for each replica, and a lower maxmemory on the
    /// master.
    ///
    /// ## Sources
    /// redis.conf, `replica-ignore-maxmemory` and `replica-full-sync-buffer-limit`; valkey.conf,
    /// `dual-channel-replication-enabled`.
    pub(crate) struct ReplicaSmallerThanMaster = RuleInfo {
        id: "replica-smaller-than-master",
        group: "memory",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        harm: Some(Harm::OomKill),
        follows_resources: true,
    }
}

pub(crate) const REPLICA_SIZE_RULE: &str = ReplicaSmallerThanMaster::INFO.id;

impl SceneRule for ReplicaSmallerThanMaster {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(server) = workload.servers().next() else { return };
        let (Some(limit), Some(StartupRole::Replica(host))) = (server.memory.limit_bytes(), scene.find_startup_role())
        else {
            return;
        };
        if replica_enforces_own_maxmemory(server)
            || !scene.list_workloads_behind_host(host).iter().any(|other| may_have_larger_memory_limit(other, limit))
        {
            return;
        }
        let Some(master) = scene.find_master_workload_at_host(host) else { return };
        let Some(primary) = master.workload.servers().next() else { return };
        let Some(data) = configured_or_derived_maxmemory(scene, &master.workload, primary) else { return };
        let master_limit = primary.memory.limit_bytes();
        let needed = memory_needed_without_fork(data).saturating_add(full_sync_buffer_bytes(server));
        if limit >= needed.min(master_limit.unwrap_or(u64::MAX)) {
            return;
        }
        let message = ViolationMessage::with_container_label(
            &server.name,
            format!(
                "the memory limit {} can't hold the {} that master {} may keep, and a replica ignores maxmemory",
                server.memory.limit_text().unwrap_or_else(|| size::format_mi_rounded_up(limit)),
                size::format_mb_rounded_up(data),
                master.workload.object.name
            ),
        );
        let fix =
            suggest_replica_size_for_master_data(scene, server, data, needed.min(master_limit.unwrap_or(u64::MAX)));
        let at = server.memory.limit_written().map_or_else(|| server.at.clone(), |written| written.at.clone());
        let finding = Self::finding(workload, &server.name, workload.place(at), message);
        findings.push(finding.with_fix(fix).with_gap_to_allowed_value(fraction_of(needed - limit, needed)));
    }
}

/// Returns the steps that size a replica so that it can save its master's data set, and accept writes once it is
/// promoted.
fn suggest_replica_size_for_master_data(
    scene: &Scene,
    replica: &Container,
    master_maxmemory: u64,
    minimum_limit: u64,
) -> Vec<AdviceStep> {
    let context = scene.context();
    let limit =
        context.derivation.smallest_limit_for_server(scene.workload(), replica, master_maxmemory).max(minimum_limit);
    let mut steps = vec![AdviceStep::RaiseLimit(size::format_mi_rounded_up(limit))];
    let own_maxmemory = replica.config.as_ref().and_then(|config| config.maxmemory.value());
    if own_maxmemory.is_none_or(|own_maxmemory| own_maxmemory.value < master_maxmemory)
        && !context.owned.contains(&replica.name, size::MAXMEMORY)
    {
        steps.push(AdviceStep::set_directive(size::MAXMEMORY, size::format_redis_size(master_maxmemory)));
    }
    steps
}

/// Returns false if no container of `workload` has a memory limit above `limit`. The caller can then skip building the
/// workload's model.
fn may_have_larger_memory_limit(workload: &Value, limit: u64) -> bool {
    let containers = array_at(workload, "/spec/template/spec/containers").iter();
    let mut limits =
        containers.map(|container| Quantity::parse(text_at(container, "/resources/limits/memory")).ok()?.bytes());
    limits.len() == 0 || limits.any(|other| other.is_none_or(|other| other > limit))
}

/// Returns the master's configured maxmemory, or else the value that Plimsoll would derive for it.
fn configured_or_derived_maxmemory(scene: &Scene, workload: &Workload, master: &Container) -> Option<u64> {
    match &master.config.as_ref()?.maxmemory {
        Fact::Set(setting) if setting.value > 0 => Some(setting.value),
        Fact::Set(_) | Fact::Unset => {
            scene.context().derivation.maxmemory_for(workload, master, master.memory.limit_bytes()?)
        }
        Fact::Unknown(_) => None,
    }
}

fn replica_enforces_own_maxmemory(replica: &Container) -> bool {
    let Some(config) = &replica.config else { return false };
    config.directive("replica-ignore-maxmemory").value().is_some_and(|setting| setting.value == "no")
}

/// Returns the bytes that a replica is configured to buffer while it loads a full sync.
fn full_sync_buffer_bytes(replica: &Container) -> u64 {
    let Some(config) = &replica.config else { return 0 };
    if config.directive("dual-channel-replication-enabled").value().is_some_and(|setting| setting.value == "yes") {
        return config.replica_buffer_bytes.unwrap_or(0);
    }
    let written = config.directive("replica-full-sync-buffer-limit");
    written.value().and_then(|setting| size::parse_redis_size(&setting.value)).unwrap_or(0)
}

/// Returns this rule's id if `edits` let a master hold more data than its replicas in another workload were sized for.
pub(crate) fn rule_id_if_master_outgrows_replicas(
    master: &Workload,
    has_external_replicas: bool,
    edits: &[Edit],
) -> Option<RuleId> {
    let is_larger = |edit: &Edit| match edit {
        Edit::Set { at, .. } => at.as_str().ends_with("/limits/memory"),
        Edit::Directive { name, value, .. } if name == size::MAXMEMORY => {
            let old = master.servers().find_map(|server| server.config.as_ref()?.maxmemory.value());
            old.is_some_and(|old| Some(old.value) < size::parse_redis_size(value))
        }
        Edit::Directive { .. } => false,
    };
    let is_replicated =
        has_external_replicas || master.topology == Topology::Replication || master.watched_by.is_some();
    let is_master = is_replicated
        && master.replicas.value() == Some(&1)
        && !master.servers().any(|server| master.is_permanent_replica_of_other_workload(server));
    (is_master && edits.iter().any(is_larger)).then(|| ReplicaSmallerThanMaster::INFO.id.into())
}

#[cfg(test)]
mod tests {
    use super::ReplicaSmallerThanMaster;
    use crate::rules::testing::replication_fixtures::{add_container_fields, server_container_yaml, stateful_set_yaml};
    use crate::rules::testing::{advises, finds, passes};

    fn master_and_replica_yaml(master: &str, limit: &str, replica: &str) -> String {
        let limited = |container: &str, limit: &str| {
            add_container_fields(container, &format!("resources: {{limits: {{memory: {limit}}}}}"))
        };
        stateful_set_yaml("cart", 1, &[limited(&server_container_yaml(master), "1Gi")])
            + &stateful_set_yaml(
                "reports",
                2,
                &[limited(&server_container_yaml(&format!("{replica} --replicaof cart-0.cart 6379")), limit)],
            )
    }

    #[test]
    fn the_limit_is_compared_with_the_masters_data_set() {
        finds::<ReplicaSmallerThanMaster>(
            &master_and_replica_yaml("--maxmemory 500mb", "512Mi", "--maxmemory 300mb"),
            "512Mi can't hold the 500mb that master cart",
        );
        advises::<ReplicaSmallerThanMaster>(
            &master_and_replica_yaml("--maxmemory 500mb", "512Mi", ""),
            "to 667Mi and the request with it, and set `maxmemory 500mb`",
        );
        passes::<ReplicaSmallerThanMaster>(&master_and_replica_yaml("--maxmemory 400mb", "512Mi", ""));
        passes::<ReplicaSmallerThanMaster>(&master_and_replica_yaml("--maxmemory 1000mb", "1Gi", ""));
    }

    #[test]
    fn a_master_without_maxmemory_gets_the_derived_one() {
        finds::<ReplicaSmallerThanMaster>(&master_and_replica_yaml("", "512Mi", ""), "the 768mb");
        passes::<ReplicaSmallerThanMaster>(&master_and_replica_yaml("/etc/unknown.conf", "512Mi", ""));
    }

    #[test]
    fn considers_the_replicas_sync_buffer_and_eviction_settings() {
        let buffered = master_and_replica_yaml("--maxmemory 400mb", "512Mi", "--replica-full-sync-buffer-limit 128mb");
        finds::<ReplicaSmallerThanMaster>(&buffered.replace("7.4.1", "8.2.1"), "the 400mb");
        passes::<ReplicaSmallerThanMaster>(&master_and_replica_yaml("", "512Mi", "--replica-ignore-maxmemory no"));
    }
}
