//! A client that connects to a Sentinel-managed server directly.

use crate::kubernetes::ClientRole;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;

rule! {
    /// A client connects to a server instead of asking Sentinel
    ///
    /// ## What it checks
    /// The rule reports a workload whose variables, arguments or ConfigMaps name a Pod or Service of servers that Sentinels
    /// manage. It passes if they also mention Sentinel or its port. Exporters, backups, proxies and init containers do not count
    /// as clients, and Secrets are not read.
    ///
    /// ## Why it matters
    /// After a failover the address that the client knows belongs to a replica, and its writes fail with READONLY.
    ///
    /// ## Fails
    /// ```yaml
    /// pod:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4"}
    ///     - {name: sentinel, image: "redis:7.4", command: [redis-sentinel, /data/sentinel.conf]}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec: {selector: {app: cache}, ports: [{name: redis, port: 6379}, {name: sentinel, port: 26379}]}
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
    ///           env: [{name: REDIS_URL, value: "redis://cache-0.cache:6379"}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// pod:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4"}
    ///     - {name: sentinel, image: "redis:7.4", command: [redis-sentinel, /data/sentinel.conf]}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec: {selector: {app: cache}, ports: [{name: redis, port: 6379}, {name: sentinel, port: 26379}]}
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
    ///           env: [{name: REDIS_SENTINELS, value: "cache:26379"}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the client needs a library that supports Sentinel. `plimsoll inspect` names the endpoint to
    /// use.
    ///
    /// ## Sources
    /// Redis, "Sentinel client spec".
    pub(crate) struct ClientBypassesSentinel = RuleInfo {
        id: "client-bypasses-sentinel",
        group: "clients",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        explains: &[OutageCause::ServiceMissesMaster],
    }
}

impl SceneRule for ClientBypassesSentinel {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.servers().next().is_none() || (workload.sentinels.is_none() && workload.watched_by.is_none()) {
            return;
        }
        for connection in scene.list_client_connections(ClientRole::Application) {
            let client = &connection.from;
            if client.client.knows_sentinel {
                continue;
            }
            let Some(mention) = connection.mentions.first() else { continue };
            let target = if mention.host.pod.is_some() { "one of its Pods" } else { "its servers' Service" };
            let message = format!(
                "{} connects to {target} without asking Sentinel: its writes fail once that is a replica",
                client.name
            );
            let fix = Fix::display(
                "give the client the Sentinel Service and the master's name, as `plimsoll inspect` shows them",
            );
            findings.push(
                Self::finding(workload, &client.name.to_string(), client.place_of_host_mention(mention), message)
                    .with_fix(fix),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ClientBypassesSentinel;
    use crate::rules::testing::{CACHE_SERVICE, client, finds, passes};

    fn with_client(container: &str) -> String {
        let servers = "pod: {containers: [{name: redis, image: 'redis:7.4'}, \
                       {name: sentinel, image: 'redis:7.4', command: [redis-sentinel, /data/sentinel.conf]}]}";
        format!("{servers}{CACHE_SERVICE}{}", client(container))
    }

    #[test]
    fn variables_arguments_and_config_maps_are_read() {
        finds::<ClientBypassesSentinel>(
            &with_client("image: web, env: [{name: REDIS_HOST, value: cache}]"),
            "shop/web",
        );
        finds::<ClientBypassesSentinel>(
            &with_client("image: web, args: [--redis, 'cache-1.cache.shop.svc:6379']"),
            "one of its Pods",
        );
        let config_map = "\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: web, namespace: shop}, \
                          data: {CACHE_URL: 'redis://:hunter2@cache/0'}}";
        finds::<ClientBypassesSentinel>(
            &(with_client("image: web, envFrom: [{configMapRef: {name: web}}]") + config_map),
            "Service",
        );
    }

    #[test]
    fn sentinel_clients_exporters_and_backups_pass() {
        for container in [
            "image: web, env: [{name: REDIS_HOST, value: cache}, {name: REDIS_PORT, value: '26379'}]",
            "image: web, env: [{name: REDIS_HOST, value: cache}, {name: REDIS_SENTINEL_MASTER, value: mymaster}]",
            "image: web, env: [{name: REDIS_HOST, value: cache.other}]",
            "image: web, env: [{name: NO_PROXY, value: 'localhost,cache'}, {name: REPLICA_URL, value: 'redis://cache'}]",
            "image: redis_exporter, env: [{name: REDIS_ADDR, value: 'cache:6379'}]",
            "image: tools, args: [redis-cli, -h, cache, --rdb, /out]",
        ] {
            passes::<ClientBypassesSentinel>(&with_client(container));
        }
        passes::<ClientBypassesSentinel>(&format!("{{}}{CACHE_SERVICE}{}", client("image: web, args: ['cache:6379']")));
    }
}
