//! Reports a master without persistence: it restarts empty, and its replicas then copy the empty data set.

use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, DENY, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, StartVariant, StartupRole, has_persistence_disabled};

rule! {
    /// A master without persistence empties its replicas when it restarts
    ///
    /// ## What it checks
    /// A master with replicas must write snapshots or an append-only file, and so must a replica that Sentinels may
    /// promote. `check` and audits also count replicas in other workloads of the namespace, but the webhook does not.
    ///
    /// The finding is low for a cache, which fills again: a server with an `allkeys` eviction policy, or Argo CD's
    /// Redis. If the files are written but lost with the Pod, `storage-ephemeral` applies instead.
    ///
    /// ## Why it matters
    /// Kubernetes restarts a crashed or OOM-killed container within seconds. The master comes back empty, and its
    /// replicas drop their data to copy it. Sentinel does not prevent that, because the master is back before it counts
    /// as down.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     if [ "$HOSTNAME" = cache-0 ]; then exec redis-server --save ""; fi
    ///     exec redis-server --save "" --replicaof cache-0.cache 6379
    /// set: {replicas: 3}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     if [ "$HOSTNAME" = cache-0 ]; then exec redis-server --appendonly yes; fi
    ///     exec redis-server --save "" --replicaof cache-0.cache 6379
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    ///   replicas: 3
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. Persistence needs a claim, and memory for the
    /// fork. If the server may lose its data, [declare it a cache](../purposes.md#declaring-a-purpose).
    ///
    /// ## Sources
    /// Redis, "Redis replication", safety of replication when master has persistence turned off. Tried on Redis 7.0,
    /// 8.8 and Valkey 9.1.
    pub(crate) struct EmptyMasterWipesReplicas = RuleInfo {
        id: "empty-master-wipes-replicas",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(DENY),
        is_about_durability: true,
        loses_data: Some(Severity::Medium),
    }
}

impl SceneRule for EmptyMasterWipesReplicas {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(server) = workload.servers().find(|server| has_persistence_disabled(server)) else { return };
        if !scene.has_replicas_now_or_after_failover() {
            return;
        }
        let condition = if matches!(scene.find_startup_role(), Some(StartupRole::Replica(_))) {
            "once it is promoted, "
        } else {
            ""
        };
        let message = ViolationMessage::with_container_label(
            &server.name,
            format!(
                "persistence is off, so {condition}a restarted master is empty and its replicas drop their data too"
            ),
        );
        let at = StartVariant::list_for_container(server)
            .next()
            .map_or_else(|| workload.place(server.at.clone()), |variant| variant.place_of_directive("save"));
        let fix = scene.suggest_durable_storage(server);
        let severity = if Scene::has_disposable_data(workload, server) { Severity::Low } else { Severity::High };
        findings.push(Self::finding(workload, &server.name, at, message).with_severity(severity).with_fix(fix));
    }
}

#[cfg(test)]
mod tests {
    use super::EmptyMasterWipesReplicas;
    use crate::rules::testing::replication_fixtures::{
        replica_workload_yaml, sentinel_workload_yaml, server_container_yaml, stateful_set_yaml,
        three_servers_with_sentinels_yaml,
    };
    use crate::rules::testing::{finds, passes};

    const OFF: &str = "--save ''";

    #[test]
    fn a_master_with_replicas_is_reported_once() {
        finds::<EmptyMasterWipesReplicas>(&three_servers_with_sentinels_yaml(OFF, ""), "a restarted master is empty");
        finds::<EmptyMasterWipesReplicas>(
            &(stateful_set_yaml("cart", 1, &[server_container_yaml(OFF)]) + &replica_workload_yaml(2, OFF)),
            "a restarted master is empty",
        );
        passes::<EmptyMasterWipesReplicas>(&three_servers_with_sentinels_yaml("", ""));
    }

    #[test]
    fn a_master_without_replicas_passes() {
        let master = stateful_set_yaml("cart", 1, &[server_container_yaml(OFF)]);
        passes::<EmptyMasterWipesReplicas>(&master);
        passes::<EmptyMasterWipesReplicas>(&(master.clone() + &replica_workload_yaml(0, OFF)));
        passes::<EmptyMasterWipesReplicas>(
            &(master + &replica_workload_yaml(2, OFF).replace("cart-0.cart", "orders-0.orders")),
        );
    }

    #[test]
    fn a_replica_counts_only_if_it_may_be_promoted() {
        let master = stateful_set_yaml("cart", 1, &[server_container_yaml("--appendonly yes")]);
        passes::<EmptyMasterWipesReplicas>(&(master.clone() + &replica_workload_yaml(2, OFF)));
        finds::<EmptyMasterWipesReplicas>(
            &(master.clone() + &replica_workload_yaml(2, OFF) + &sentinel_workload_yaml("")),
            "once it is promoted",
        );
        passes::<EmptyMasterWipesReplicas>(
            &(master + &replica_workload_yaml(2, "--save '' --replica-priority 0") + &sentinel_workload_yaml("")),
        );
    }
}
