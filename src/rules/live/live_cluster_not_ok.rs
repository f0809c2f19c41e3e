//! A node of a Redis Cluster that answers no client.

use crate::rules::context::Context;
use crate::rules::finding::{Finding, Severity};
use crate::rules::info::{Doors, FixSafety};
use crate::rules::live_check::{Wrong, check_running, is_fresh};
use crate::rules::profile::{AUDIT, Profiles};
use crate::rules::registry::{Rule, rule};
use crate::workload::{SLOTS, Workload};

rule! {
    /// A running node says that its Redis Cluster is down
    ///
    /// ## What it checks
    /// `cluster_state` of `CLUSTER INFO`. Where slots are served by nobody `live-slots-uncovered` speaks instead.
    ///
    /// ## Why it matters
    /// The node answers every command with CLUSTERDOWN. With all slots served the cause is that it can't reach most of the masters:
    /// the bus port (client port + 10000) is blocked, or it remembers addresses that its peers no longer have.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// cluster: {cluster_state: fail, cluster_slots_assigned: 16384, cluster_slots_ok: 16384, cluster_known_nodes: 6}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// cluster: {cluster_state: ok, cluster_slots_assigned: 16384, cluster_slots_ok: 16384, cluster_known_nodes: 6}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// A human must choose: `CLUSTER NODES` on the node shows which nodes it can't reach.
    ///
    /// ## Sources
    /// Redis, "Redis cluster specification".
    pub(crate) struct LiveClusterNotOk = RuleInfo {
        id: "live-cluster-not-ok",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

impl Rule for LiveClusterNotOk {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running::<Self>(findings, workload, |server| {
            if is_fresh(server) {
                return None;
            }
            let cluster = &server.answers.cluster;
            if cluster.text("cluster_state")? != "fail" || cluster.number("cluster_slots_ok")? < u64::from(SLOTS) {
                return None;
            }
            let nodes = cluster.number("cluster_known_nodes")?;
            Some(Wrong {
                severity: Severity::High,
                gap: 1.0,
                message: format!("it says that the cluster is down, though all slots of its {nodes} nodes are served"),
                fix: format!(
                    "run `CLUSTER NODES` on {} to see which nodes it can't reach, and open their bus port",
                    server.name
                ),
            })
        });
    }
}
