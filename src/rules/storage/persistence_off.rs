//! Reports a server that writes neither snapshots nor an append-only file.

use crate::purpose::KnownPurpose;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{OFF, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, StartVariant, StartupRole, has_persistence_disabled};

rule! {
    /// The server writes neither snapshots nor an append-only file
    ///
    /// ## What it checks
    /// A server has save points or `appendonly yes`. A replica of another workload passes, since it gets its data back
    /// from the master. For a master with replicas `empty-master-wipes-replicas` applies instead.
    ///
    /// ## Why it matters
    /// Every restart, rollout and drain loses all keys. That is acceptable for a cache, but not for queues, sessions or
    /// counters.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--save, "", --appendonly, "no"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--save, "", --appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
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
    /// Redis, "Redis persistence".
    pub(crate) struct PersistenceOff = RuleInfo {
        id: "persistence-off",
        group: "storage",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(OFF).production(WARN),
        chart_topic: Some(ChartTopic::Directive("appendonly")),
        is_about_durability: true,
        loses_data: Some(Severity::Medium),
    }
}

impl SceneRule for PersistenceOff {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers().filter(|server| has_persistence_disabled(server)) {
            let is_replica = matches!(scene.find_startup_role(), Some(StartupRole::Replica(_)));
            if is_replica || scene.count_own_servers() == Some(0) || scene.has_replicas_now_or_after_failover() {
                return;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                "persistence is off, so each restart loses all keys",
            );
            let at = StartVariant::list_for_container(server)
                .next()
                .map_or_else(|| workload.place(server.at.clone()), |variant| variant.place_of_directive("save"));
            let fix = scene.advise_keeping_data_or_not_saving(server, scene.suggest_durable_storage(server));
            let is_queue = scene.purpose().is_some_and(KnownPurpose::is_declared_queue);
            findings.push(Self::finding(workload, &server.name, at, message).with_fix(fix).waived_if(is_queue));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::PersistenceOff;
    use crate::rules::testing::replication_fixtures::{
        replica_workload_yaml, server_container_yaml, stateful_set_yaml, three_servers_with_sentinels_yaml,
    };
    use crate::rules::testing::{finds, passes};

    #[test]
    fn either_kind_of_persistence_is_enough() {
        finds::<PersistenceOff>("args: [--save, '']", "each restart loses all keys");
        finds::<PersistenceOff>("{args: [--save, '', --cluster-enabled, 'yes'], set: {replicas: 6}}", "loses all keys");
        finds::<PersistenceOff>(
            "{image: 'bitnami/redis:7.4.1', env: [{name: REDIS_AOF_ENABLED, value: 'no'}]}",
            "loses all keys",
        );
        for container in ["{}", "image: bitnami/redis:7.4.1", "args: [/etc/unknown.conf]"] {
            passes::<PersistenceOff>(container);
        }
    }

    #[test]
    fn skips_a_master_with_replicas() {
        passes::<PersistenceOff>(&three_servers_with_sentinels_yaml("--save ''", ""));
        passes::<PersistenceOff>(
            &(stateful_set_yaml("cart", 1, &[server_container_yaml("--save ''")])
                + &replica_workload_yaml(2, "--save ''")),
        );
    }
}
