//! Reports a master without automatic failover by Sentinel or Redis Cluster.

use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{OFF, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{CommandScope, Scene, StartupRole};
use crate::workload::Topology;

rule! {
    /// Nothing takes over when the master fails
    ///
    /// ## What it checks
    /// A master must be watched by Sentinels, or belong to a Cluster with replicas. The finding is on the master's
    /// workload, not on those of its replicas.
    ///
    /// The webhook does not look up Sentinels in other workloads. So it reports only a standalone server, and skips one
    /// whose name marks it as part of a set (`cart-master`).
    ///
    /// ## Why it matters
    /// Until Kubernetes has started the Pod again and the server has loaded its data, no write succeeds. After the loss
    /// of a node that takes minutes, and a StatefulSet waits until somebody deletes the old Pod. That may well be
    /// acceptable for a cache or for development.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--appendonly, "yes"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: clients have to support Sentinel or Cluster.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel"; Kubernetes, "Force Delete StatefulSet Pods".
    pub(crate) struct NoFailover = RuleInfo {
        id: "no-failover",
        group: "topology",
        severity: Severity::Info,
        fix: FixSafety::Display,
        profiles: Profiles::all(OFF).production(WARN),
        doors: Doors::WARN_AT_ADMISSION,
        in_values: Some(advise_failover_in_helm_values),
    }
}

/// The number of nodes in the smallest possible Redis Cluster, in which every node is a master.
const MIN_CLUSTER_NODES: u64 = 3;

impl SceneRule for NoFailover {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(server) = workload.servers().next() else { return };
        let (message, fix) = match workload.topology {
            Topology::Standalone if is_single_server_without_sentinel(scene) => (
                "a single server, which no Sentinel watches: Redis is down until its Pod is back",
                "if that is too long, run replicas with 3 Sentinels, or a Cluster",
            ),
            Topology::Replication if is_master_without_sentinel(scene) => (
                "no Sentinel promotes a replica: writes fail until the master's Pod is back",
                "if that is too long, add 3 Sentinels",
            ),
            Topology::Cluster if is_cluster_without_replicas(scene) => (
                "the Cluster's masters have no replicas: it is down until the Pod of a failed master is back",
                "if that is too long, give each master a replica",
            ),
            _ => return,
        };
        let finding = Self::finding(workload, &server.name, workload.place(server.at.clone()), message.to_owned());
        findings.push(
            finding
                .with_fix(Fix::display(fix))
                .with_risk_of_advice("another topology may start empty, and needs clients that can use it"),
        );
    }
}

fn is_single_server_without_sentinel(scene: &Scene) -> bool {
    scene.count_own_servers() == Some(1)
        && (scene.can_list_other_workloads() || !scene.has_role_or_shard_in_name())
        && !scene.has_nearby_sentinels_with_unknown_master()
}

fn is_master_without_sentinel(scene: &Scene) -> bool {
    // An operator's workload is skipped, because the operator may perform the failover itself.
    scene.custom_resource_kind().is_none()
        && scene.can_list_other_workloads()
        && matches!(scene.find_startup_role(), Some(StartupRole::Master | StartupRole::Both))
        && !scene.has_nearby_sentinels_with_unknown_master()
}

fn is_cluster_without_replicas(scene: &Scene) -> bool {
    scene.custom_resource_kind().is_none()
        && scene.count_own_servers() == Some(MIN_CLUSTER_NODES)
        && scene.count_cluster_nodes(MIN_CLUSTER_NODES + 1) == Some(MIN_CLUSTER_NODES)
        // If the start script asks for replicas, the rule `cluster-too-small` reports the missing nodes instead.
        && scene.script_text(CommandScope::Start).cluster_replicas_per_master().is_none_or(|replicas| replicas == 0)
}

/// Returns advice that names the Helm values which turn on failover; `None` if the chart has none for this topology.
fn advise_failover_in_helm_values(chart: &ChartFix) -> Option<HelmAdvice> {
    let is_cluster = chart.workload.topology == Topology::Cluster;
    if is_cluster != chart.keys.chart.cluster_pods.is_some() {
        return None;
    }
    let remark = if is_cluster {
        "a running Cluster has to be told of the new nodes"
    } else {
        "clients must then ask a Sentinel, and the servers may get other keys and new claims"
    };
    let settings = chart.format_helm_settings(chart.keys.chart.failover?);
    Some(chart.helm_advice_without_edits(&format!("if that is too long, set {settings}; {remark}")))
}

#[cfg(test)]
mod tests {
    use super::NoFailover;
    use crate::rules::testing::replication_fixtures::{
        master_or_replica_container_yaml, repeat_as_old_and_new_object, replica_workload_yaml, script_container_yaml,
        sentinel_workload_yaml, server_container_yaml, stateful_set_yaml, three_servers_with_sentinels_yaml,
    };
    use crate::rules::testing::{finds, passes};

    #[test]
    fn the_master_is_reported_once() {
        finds::<NoFailover>("{}", "a single server");
        finds::<NoFailover>(
            &stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml("", "")]),
            "no Sentinel promotes a replica",
        );
        finds::<NoFailover>(
            &(stateful_set_yaml("cart", 1, &[server_container_yaml("")]) + &replica_workload_yaml(2, "")),
            "no Sentinel watches",
        );
        finds::<NoFailover>("{args: [--cluster-enabled, 'yes'], set: {replicas: 3}}", "have no replicas");
    }

    #[test]
    fn passes_with_sentinels_in_any_workload() {
        passes::<NoFailover>(&three_servers_with_sentinels_yaml("", ""));
        passes::<NoFailover>(
            &(stateful_set_yaml("cart", 1, &[server_container_yaml("")])
                + &replica_workload_yaml(2, "")
                + &sentinel_workload_yaml("")),
        );
        let unknown = stateful_set_yaml(
            "watch",
            3,
            &[script_container_yaml("sentinel", "exec redis-sentinel /etc/unknown.conf")],
        );
        passes::<NoFailover>(&(stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml("", "")]) + &unknown));
    }

    #[test]
    fn unknown_partners_and_stopped_workloads_pass() {
        passes::<NoFailover>(&repeat_as_old_and_new_object(&stateful_set_yaml(
            "cart",
            3,
            &[master_or_replica_container_yaml("", "")],
        )));
        passes::<NoFailover>(&repeat_as_old_and_new_object(&stateful_set_yaml(
            "cart-master",
            1,
            &[server_container_yaml("")],
        )));
        passes::<NoFailover>("set: {replicas: 0}");
        passes::<NoFailover>("args: [/etc/unknown.conf]");
    }
}
