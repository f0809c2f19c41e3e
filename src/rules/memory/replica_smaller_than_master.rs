//! The rule for a replica whose memory limit is too small for its master's data set.

use serde_json::Value;

use crate::kubernetes::{Quantity, list, text};
use crate::rules::finding::{Edit, Severity};
use crate::rules::gap::share;
use crate::rules::harm::Harm;
use crate::rules::info::{Doors, FixSafety};
use crate::rules::maxmemory::headroom::floor_of_use;
use crate::rules::maxmemory::size;
use crate::rules::profile::{Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::{Described, SceneRule};
use crate::rules::rule_id::RuleId;
use crate::rules::scene::{Scene, StartsAs};
use crate::rules::step::Step;
use crate::rules::violation::{Message, Violation};
use crate::workload::{Container, Fact, Topology, Workload};

rule! {
    /// A replica's memory limit can't hold its master's data set
    ///
    /// ## What it checks
    /// A replica whose memory limit is below that of its master in another workload still holds the master's maxmemory
    /// with its overhead: 1.1 x maxmemory + 12 MiB. Where the master has no maxmemory, the one that the policy derives
    /// from its limit counts.
    ///
    /// The buffer for writes during a full sync is added where the replica sets one: `replica-full-sync-buffer-limit`,
    /// or the replica output buffer with Valkey's `dual-channel-replication-enabled`.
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
        since: (0, 2),
    }
    RuleTraits {
        harm: Some(Harm::OomKill),
        follows_resources: true,
    }
}

impl SceneRule for ReplicaSmallerThanMaster {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        let Some(server) = workload.servers().next() else { return };
        let (Some(limit), Some(StartsAs::Replica(host))) = (server.memory.limit_bytes(), scene.starts_as()) else {
            return;
        };
        if evicts_by_itself(server) || !scene.workloads_behind(host).iter().any(|other| may_be_larger(other, limit)) {
            return;
        }
        let Some(master) = scene.master_at(host) else { return };
        let Some(primary) = master.workload.servers().next() else { return };
        let Some(data) = data_set_of(scene, &master.workload, primary) else { return };
        let master_limit = primary.memory.limit_bytes();
        let needed = floor_of_use(data).saturating_add(sync_buffer(server));
        if limit >= needed.min(master_limit.unwrap_or(u64::MAX)) {
            return;
        }
        let message = Message::in_container(
            &server.name,
            format!(
                "the memory limit {} can't hold the {} that master {} may keep, and a replica ignores maxmemory",
                server.memory.limit_text().unwrap_or_else(|| size::rounded_up(limit)),
                size::about(data),
                master.workload.object.name
            ),
        );
        let fix = size_like_master(scene, server, data, needed.min(master_limit.unwrap_or(u64::MAX)));
        let at = server.memory.limit_written().map_or_else(|| server.at.clone(), |written| written.at.clone());
        let finding = Self::finding(workload, &server.name, workload.place(at), message);
        findings.push(finding.fix(fix).gap(share(needed - limit, needed)));
    }
}

/// Returns the steps that size a replica so that it can save its master's data set, and accept writes once it is
/// promoted.
fn size_like_master(scene: &Scene, replica: &Container, master_maxmemory: u64, minimum_limit: u64) -> Vec<Step> {
    let context = scene.context();
    let limit = context.derivation.smallest_limit(scene.workload(), replica, master_maxmemory).max(minimum_limit);
    let mut steps = vec![Step::RaiseLimit(size::rounded_up(limit))];
    let own_maxmemory = replica.config.as_ref().and_then(|config| config.maxmemory.value());
    if own_maxmemory.is_none_or(|own_maxmemory| own_maxmemory.value < master_maxmemory)
        && !context.owned.contains(&replica.name, size::MAXMEMORY)
    {
        steps.push(Step::directive(size::MAXMEMORY, size::directive(master_maxmemory)));
    }
    steps
}

/// Returns false if no container of `workload` has a memory limit above `limit`. The caller can then skip building the
/// workload's model.
fn may_be_larger(workload: &Value, limit: u64) -> bool {
    let containers = list(workload, "/spec/template/spec/containers").iter();
    let mut limits =
        containers.map(|container| Quantity::parse(text(container, "/resources/limits/memory")).ok()?.bytes());
    limits.len() == 0 || limits.any(|other| other.is_none_or(|other| other > limit))
}

/// Returns the master's configured maxmemory, or else the value that Plimsoll would derive for it.
fn data_set_of(scene: &Scene, workload: &Workload, master: &Container) -> Option<u64> {
    match &master.config.as_ref()?.maxmemory {
        Fact::Set(setting) if setting.value > 0 => Some(setting.value),
        Fact::Set(_) | Fact::Unset => {
            scene.context().derivation.maxmemory_for(workload, master, master.memory.limit_bytes()?)
        }
        Fact::Unknown(_) => None,
    }
}

fn evicts_by_itself(replica: &Container) -> bool {
    let Some(config) = &replica.config else { return false };
    config.directive("replica-ignore-maxmemory").value().is_some_and(|setting| setting.value == "no")
}

/// Returns the bytes that a replica is configured to buffer while it loads a full sync.
fn sync_buffer(replica: &Container) -> u64 {
    let Some(config) = &replica.config else { return 0 };
    if config.directive("dual-channel-replication-enabled").value().is_some_and(|setting| setting.value == "yes") {
        return config.replica_buffer_bytes.unwrap_or(0);
    }
    let written = config.directive("replica-full-sync-buffer-limit");
    written.value().and_then(|setting| size::of_directive(&setting.value)).unwrap_or(0)
}

/// Returns this rule's id if `edits` let a master hold more data than its replicas in another workload were sized for.
pub(crate) fn rule_on_larger_master(master: &Workload, has_external_replicas: bool, edits: &[Edit]) -> Option<RuleId> {
    let is_larger = |edit: &Edit| match edit {
        Edit::Set { at, .. } => at.as_str().ends_with("/limits/memory"),
        Edit::Directive { name, value, .. } if name == size::MAXMEMORY => {
            let old = master.servers().find_map(|server| server.config.as_ref()?.maxmemory.value());
            old.is_some_and(|old| Some(old.value) < size::of_directive(value))
        }
        Edit::Directive { .. } => false,
    };
    let is_replicated =
        has_external_replicas || master.topology == Topology::Replication || master.watched_by.is_some();
    let is_master = is_replicated
        && master.replicas.value() == Some(&1)
        && !master.servers().any(|server| master.is_plain_replica(server));
    (is_master && edits.iter().any(is_larger)).then(|| ReplicaSmallerThanMaster::INFO.id.into())
}

#[cfg(test)]
mod tests {
    use super::ReplicaSmallerThanMaster;
    use crate::rules::replication_fixtures::{server, set, with};
    use crate::rules::testing::{advises, finds, passes};

    fn master_and_replica_yaml(master: &str, limit: &str, replica: &str) -> String {
        let limited =
            |container: &str, limit: &str| with(container, &format!("resources: {{limits: {{memory: {limit}}}}}"));
        set("cart", 1, &[limited(&server(master), "1Gi")])
            + &set("reports", 2, &[limited(&server(&format!("{replica} --replicaof cart-0.cart 6379")), limit)])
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
