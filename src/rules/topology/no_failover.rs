//! Reports a master without automatic failover by Sentinel or Redis Cluster.

use crate::rules::chart_fix::{Advice, ChartFix};
use crate::rules::finding::{Fix, Severity};
use crate::rules::info::{Doors, FixSafety};
use crate::rules::profile::{OFF, Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::scene::{Commands, Scene, StartsAs};
use crate::rules::violation::Violation;
use crate::workload::Topology;

rule! {
    /// Nothing takes over when the master fails
    ///
    /// ## What it checks
    /// Sentinels watch the master, or it belongs to a Cluster with replicas. The finding is on the master's workload,
    /// not on those of its replicas.
    ///
    /// Admission does not look up Sentinels in other workloads, so it reports only a standalone server whose name does
    /// not mark it as one part (`cart-master`).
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
        since: (0, 2),
    }
    RuleTraits {
        in_values: Some(in_values),
    }
}

/// The number of nodes in the smallest possible Redis Cluster, in which every node is a master.
const SMALLEST_CLUSTER: u64 = 3;

impl SceneRule for NoFailover {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        let Some(server) = workload.servers().next() else { return };
        let (message, fix) = match workload.topology {
            Topology::Standalone if is_lone_server(scene) => (
                "a single server, which no Sentinel watches: Redis is down until its Pod is back",
                "if that is too long, run replicas with 3 Sentinels, or a Cluster",
            ),
            Topology::Replication if is_unwatched_master(scene) => (
                "no Sentinel promotes a replica: writes fail until the master's Pod is back",
                "if that is too long, add 3 Sentinels",
            ),
            Topology::Cluster if has_only_masters(scene) => (
                "the Cluster's masters have no replicas: it is down until the Pod of a failed master is back",
                "if that is too long, give each master a replica",
            ),
            _ => return,
        };
        let finding = Self::finding(workload, &server.name, workload.place(server.at.clone()), message.to_owned());
        findings.push(
            finding.fix(Fix::display(fix)).risk("another topology may start empty, and needs clients that can use it"),
        );
    }
}

fn is_lone_server(scene: &Scene) -> bool {
    scene.server_count() == Some(1)
        && (scene.knows_partners() || !scene.is_named_as_part())
        && !scene.may_have_unknown_sentinels()
}

fn is_unwatched_master(scene: &Scene) -> bool {
    // An operator's workload is skipped, because the operator may perform the failover itself.
    scene.operator_kind().is_none()
        && scene.knows_partners()
        && matches!(scene.starts_as(), Some(StartsAs::Master | StartsAs::Both))
        && !scene.may_have_unknown_sentinels()
}

fn has_only_masters(scene: &Scene) -> bool {
    scene.operator_kind().is_none()
        && scene.server_count() == Some(SMALLEST_CLUSTER)
        && scene.count_cluster_nodes(SMALLEST_CLUSTER + 1) == Some(SMALLEST_CLUSTER)
        // If the start script asks for replicas, the rule `cluster-too-small` reports the missing nodes instead.
        && scene.scripts(Commands::Start).cluster_replicas().is_none_or(|replicas| replicas == 0)
}

/// Returns advice that names the Helm values which turn on failover; `None` if the chart has none for this topology.
fn in_values(chart: &ChartFix) -> Option<Advice> {
    let is_cluster = chart.workload.topology == Topology::Cluster;
    if is_cluster != chart.keys.chart.cluster_pods.is_some() {
        return None;
    }
    let remark = if is_cluster {
        "a running Cluster has to be told of the new nodes"
    } else {
        "clients must then ask a Sentinel, and the servers may get other keys and new claims"
    };
    let settings = chart.list_settings(chart.keys.chart.failover?);
    Some(chart.ask_for(&format!("if that is too long, set {settings}; {remark}")))
}

#[cfg(test)]
mod tests {
    use super::NoFailover;
    use crate::rules::replication_fixtures::{at_admission, by_ordinal, replicas, script, server, set, trio, watchers};
    use crate::rules::testing::{finds, passes};

    #[test]
    fn the_master_is_reported_once() {
        finds::<NoFailover>("{}", "a single server");
        finds::<NoFailover>(&set("cart", 3, &[by_ordinal("", "")]), "no Sentinel promotes a replica");
        finds::<NoFailover>(&(set("cart", 1, &[server("")]) + &replicas(2, "")), "no Sentinel watches");
        finds::<NoFailover>("{args: [--cluster-enabled, 'yes'], set: {replicas: 3}}", "have no replicas");
    }

    #[test]
    fn passes_with_sentinels_in_any_workload() {
        passes::<NoFailover>(&trio("", ""));
        passes::<NoFailover>(&(set("cart", 1, &[server("")]) + &replicas(2, "") + &watchers("")));
        let unknown = set("watch", 3, &[script("sentinel", "exec redis-sentinel /etc/unknown.conf")]);
        passes::<NoFailover>(&(set("cart", 3, &[by_ordinal("", "")]) + &unknown));
    }

    #[test]
    fn unknown_partners_and_stopped_workloads_pass() {
        passes::<NoFailover>(&at_admission(&set("cart", 3, &[by_ordinal("", "")])));
        passes::<NoFailover>(&at_admission(&set("cart-master", 1, &[server("")])));
        passes::<NoFailover>("set: {replicas: 0}");
        passes::<NoFailover>("args: [/etc/unknown.conf]");
    }
}
