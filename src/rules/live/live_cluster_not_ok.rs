//! A running node of a Redis Cluster that refuses all clients with CLUSTERDOWN.

use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{ServerProblem, check_running_servers, count_uncovered_slots};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::workload::Workload;

rule! {
    /// A running node says that its Redis Cluster is down
    ///
    /// ## What it checks
    /// The rule reports a node whose `cluster_state` in `CLUSTER INFO` is not `ok`. If slots are unassigned, or the cluster has
    /// agreed that their master failed, `live-slots-uncovered` is reported instead.
    ///
    /// ## Why it matters
    /// The node answers every command with CLUSTERDOWN. It can't reach most of the masters: they are down, the bus port (client
    /// port + 10000) is blocked, or it remembers addresses that its peers no longer have. The rest of the cluster may be healthy.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// cluster: {cluster_state: fail, cluster_slots_assigned: 16384, cluster_slots_ok: 0, cluster_slots_pfail: 16384, cluster_known_nodes: 6}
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
    /// Manual fix: `CLUSTER NODES` on the node shows which nodes it can't reach. Never force a failover on a node that
    /// is cut off: it would replace a healthy master, and lose the writes since the cut.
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
        harm: Some(Harm::Outage),
    }
}

impl ModelRule for LiveClusterNotOk {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let cluster = &server.answers.cluster;
            if server.answers.has_uptime_under_ten_seconds()
                || cluster.text("cluster_state")? != "fail"
                || count_uncovered_slots(server)? > 0
            {
                return None;
            }
            let cause = match cluster.number("cluster_slots_pfail").unwrap_or(0) {
                0 => "although all slots have a master".to_owned(),
                slots => format!("because it can't reach the masters of {slots} slots; other nodes may be healthy"),
            };
            Some(ServerProblem {
                severity: Severity::High,
                gap: 1.0,
                message: format!("answers CLUSTERDOWN {cause}"),
                fix: format!(
                    "run `CLUSTER NODES` on {}, and check that the nodes marked `fail?` are running and their bus port is open",
                    server.name
                ),
            })
        });
    }
}
