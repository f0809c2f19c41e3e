//! A client that is configured with only one Pod of a Redis Cluster.

use std::collections::BTreeSet;

use crate::kubernetes::ClientRole;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;
use crate::workload::Topology;

rule! {
    /// A client knows only one node of a Cluster
    ///
    /// ## What it checks
    /// The rule reports a workload whose variables, arguments or ConfigMaps name one Pod of a Redis Cluster, and neither a second
    /// Pod nor the Service. Exporters, backups, proxies and init containers do not count as clients, and Secrets are not read.
    ///
    /// ## Why it matters
    /// A client learns the other nodes from the first that answers. While its only seed is down, it cannot start,
    /// though the Cluster works.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ---
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: web, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: web}}
    ///   template:
    ///     metadata: {labels: {app: web}}
    ///     spec:
    ///       containers:
    ///         - name: web
    ///           image: shop/web:1
    ///           env: [{name: REDIS_NODES, value: "cache-0.cache:6379"}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ---
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: web, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: web}}
    ///   template:
    ///     metadata: {labels: {app: web}}
    ///     spec:
    ///       containers:
    ///         - name: web
    ///           image: shop/web:1
    ///           env: [{name: REDIS_NODES, value: "cache:6379"}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. `plimsoll inspect` names the seeds to use.
    ///
    /// ## Sources
    /// Redis, "Cluster specification".
    pub(crate) struct ClientSingleNodeOfCluster = RuleInfo {
        id: "client-single-node-of-cluster",
        group: "clients",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        doors: Doors::FILES_AND_CLUSTER,
    }
}

impl SceneRule for ClientSingleNodeOfCluster {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.topology != Topology::Cluster {
            return;
        }
        for connection in scene.list_client_connections(ClientRole::Application) {
            let client = &connection.from;
            let Some(mention) = connection.mentions.first() else { continue };
            // Count all of the client's seed nodes: some may be in other shards, which are separate workloads.
            let seeds = client.client.mentions.iter().filter(|other| other.host.pod.is_some());
            let pods: BTreeSet<_> = seeds.map(|other| &other.host.pod).collect();
            if pods.len() == 1 && connection.mentions.iter().all(|other| other.host.pod.is_some()) {
                let message = format!(
                    "{} knows only one Pod of the Cluster: it cannot connect while that Pod is down",
                    client.name
                );
                let fix = Fix::display(
                    "give the client the Cluster's Service, or several Pods, as `plimsoll inspect` shows them",
                );
                findings.push(
                    Self::finding(workload, &client.name.to_string(), client.place_of_host_mention(mention), message)
                        .with_fix(fix),
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ClientSingleNodeOfCluster;
    use crate::rules::testing::{CACHE_SERVICE, client, finds, passes};

    fn with_seeds(seeds: &str) -> String {
        let web = client(&format!("image: web, env: [{{name: REDIS_NODES, value: '{seeds}'}}]"));
        format!("args: [--cluster-enabled, 'yes']{CACHE_SERVICE}{web}")
    }

    #[test]
    fn passes_with_a_second_pod_or_the_service() {
        finds::<ClientSingleNodeOfCluster>(&with_seeds("cache-0.cache"), "only one Pod");
        passes::<ClientSingleNodeOfCluster>(&with_seeds("cache-0.cache:6379,cache-1.cache:6379"));
        passes::<ClientSingleNodeOfCluster>(&with_seeds("cache-0.cache:6379,cache:6379"));
        passes::<ClientSingleNodeOfCluster>(&with_seeds("cache-0.cache").replace("'yes'", "'no'"));
    }
}
