//! Reports a Redis Cluster that has too few masters to agree on a failover.

use crate::kubernetes::Pointer;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::door::Door;
use crate::rules::define::info::{Doors, FixSafety, Strongest};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::scene::{CommandScope, Scene};
use crate::workload::Topology;

rule! {
    /// A Cluster has fewer than three masters
    ///
    /// ## What it checks
    /// A Redis Cluster must have at least three masters. If the Pod's scripts or variables ask for replicas
    /// (`--cluster-replicas`, `REDIS_CLUSTER_REPLICAS`), there must be enough nodes for those too. Three masters with
    /// one replica each need six.
    ///
    /// Shards in other workloads of the namespace count. The webhook does not look these up, so it skips a workload
    /// whose name marks it as one part (`cart-shard1`, `cart-2`).
    ///
    /// ## Why it matters
    /// A replica is promoted only if a majority of the masters agrees. If one of only two masters fails, no majority is
    /// left, and the Cluster stops. `redis-cli --cluster create` refuses fewer than three masters.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 2}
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
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// New nodes have to join the Cluster, and slots have to move to them.
    ///
    /// ## Sources
    /// Redis, "Scale with Redis Cluster"; "Redis cluster specification", replica election.
    pub(crate) struct ClusterTooSmall = RuleInfo {
        id: "cluster-too-small",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        // Admission only warns, because the workloads of the other shards may be applied later.
        doors: Doors::WARN_AT_ADMISSION,
        at_scale: Strongest::Warn,
    }
}

const MIN_MASTERS: u64 = 3;

impl SceneRule for ClusterTooSmall {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.topology != Topology::Cluster {
            return;
        }
        let Some(server) = workload.servers().next() else { return };
        let Some(own_nodes) = scene.count_own_servers().filter(|own_nodes| *own_nodes > 0) else { return };
        let replicas = scene.script_text(CommandScope::Start).cluster_replicas_per_master().unwrap_or(0);
        let required_nodes = replicas.saturating_add(1).saturating_mul(MIN_MASTERS);
        let Some(nodes) = count_cluster_nodes_across_workloads(scene, own_nodes, required_nodes)
            .filter(|nodes| *nodes < required_nodes)
        else {
            return;
        };
        let counted = if nodes == 1 { "1 node".to_owned() } else { format!("{nodes} nodes") };
        let (message, fix) = if scene.custom_resource_kind().is_some() {
            (
                format!("the Cluster has {nodes} of the 3 masters that it takes to agree on a failover"),
                "run 3 shards".to_owned(),
            )
        } else if replicas == 0 {
            (
                format!("the Cluster has {counted}: fewer than 3 masters can't agree on a failover"),
                "run 6 nodes: 3 masters, each with a replica".to_owned(),
            )
        } else {
            (
                format!(
                    "the Cluster has {counted}, but 3 masters and their replicas ({replicas} each) take {required_nodes}"
                ),
                format!("run at least {required_nodes} nodes"),
            )
        };
        let fix = if nodes == own_nodes
            && scene.custom_resource_kind().is_none()
            && workload.replicas.value() == Some(&own_nodes)
        {
            AdviceStep::set_replicas(required_nodes)
                .suggest_with_note("a running Cluster has to be told of the new nodes")
                .into()
        } else {
            AdviceOption::from_decision_text(fix)
        };
        let finding = Self::finding(workload, &server.name, workload.place(Pointer::new("/spec/replicas")), message);
        findings
            .push(finding.with_fix(fix).with_gap_to_allowed_value(fraction_of(required_nodes - nodes, required_nodes)));
    }
}

fn count_cluster_nodes_across_workloads(scene: &Scene, own_nodes: u64, required_nodes: u64) -> Option<u64> {
    let workload = scene.workload();
    if scene.custom_resource_kind().is_some() {
        // The OpsTree Redis operator puts all masters in one workload, whose name ends in `-leader`.
        return scene.count_valkey_cluster_shards().or(workload.object.name.ends_with("-leader").then_some(own_nodes));
    }
    let is_whole_cluster = scene.context().door == Door::Admission && !scene.has_role_or_shard_in_name();
    if is_whole_cluster { Some(own_nodes) } else { scene.count_cluster_nodes(required_nodes) }
}

#[cfg(test)]
mod tests {
    use super::ClusterTooSmall;
    use crate::rules::testing::replication_fixtures::{
        repeat_as_old_and_new_object, server_container_yaml, stateful_set_yaml,
    };
    use crate::rules::testing::{finds, passes};

    fn shard(name: &str, nodes: u64) -> String {
        stateful_set_yaml(name, nodes, &[server_container_yaml("--cluster-enabled yes")])
    }

    #[test]
    fn three_masters_are_enough() {
        finds::<ClusterTooSmall>(&shard("cart", 1), "has 1 node:");
        for nodes in [0, 3, 4, 6] {
            passes::<ClusterTooSmall>(&shard("cart", nodes));
        }
        passes::<ClusterTooSmall>(&stateful_set_yaml("cart", 1, &[server_container_yaml("")]));
    }

    #[test]
    fn requires_nodes_for_the_configured_replicas() {
        let bitnami = |nodes: u64, each: u64| {
            format!(
                "image: bitnami/redis-cluster:8.2.1\nenv: [{{name: REDIS_CLUSTER_REPLICAS, value: '{each}'}}]\nset: {{replicas: {nodes}}}"
            )
        };
        finds::<ClusterTooSmall>(&bitnami(4, 1), "(1 each) take 6");
        finds::<ClusterTooSmall>(&bitnami(6, 2), "take 9");
        passes::<ClusterTooSmall>(&bitnami(6, 1));
        passes::<ClusterTooSmall>(&bitnami(3, 0));
    }

    #[test]
    fn shards_in_other_workloads_count() {
        passes::<ClusterTooSmall>(&["cart-a", "cart-b", "cart-c"].map(|name| shard(name, 2)).concat());
        passes::<ClusterTooSmall>(&["cart-shard1", "cart-shard2", "cart-shard3"].map(|name| shard(name, 1)).concat());
        finds::<ClusterTooSmall>(&(shard("cart", 2) + &shard("orders", 6)), "has 2 nodes");
        finds::<ClusterTooSmall>(
            &(shard("cart-a", 2) + &stateful_set_yaml("cart-b", 4, &[server_container_yaml("")])),
            "has 2 nodes",
        );
        passes::<ClusterTooSmall>(&repeat_as_old_and_new_object(&shard("cart-a", 2)));
    }
}
