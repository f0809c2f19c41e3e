//! Reports a server that writes neither snapshots nor an append-only file.

use crate::purpose::KnownPurpose;
use crate::rules::chart_fix::ChartTopic;
use crate::rules::finding::Severity;
use crate::rules::info::FixSafety;
use crate::rules::profile::{OFF, Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::scene::{Scene, StartVariant, StartsAs, keeps_nothing};
use crate::rules::violation::{Message, Violation};

rule! {
    /// The server writes neither snapshots nor an append-only file
    ///
    /// ## What it checks
    /// A server has save points or `appendonly yes`. A replica of another workload passes, since it gets its data back
    /// from the master. For a master with replicas `empty-master-wipes-replicas` applies instead.
    ///
    /// ## Why it matters
    /// Every restart, rollout and drain loses all keys. That is right for a cache, which belongs under the profile
    /// `cache`, but not for queues, sessions or counters.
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
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Persistence takes a claim, and memory for the fork.
    ///
    /// ## Sources
    /// Redis, "Redis persistence".
    pub(crate) struct PersistenceOff = RuleInfo {
        id: "persistence-off",
        group: "storage",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(OFF).production(WARN),
        since: (0, 2),
    }
    RuleTraits {
        chart_topic: Some(ChartTopic::Directive("appendonly")),
        is_about_durability: true,
        loses_data: Some(Severity::Medium),
    }
}

impl SceneRule for PersistenceOff {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        for server in workload.servers().filter(|server| keeps_nothing(server)) {
            let is_replica = matches!(scene.starts_as(), Some(StartsAs::Replica(_)));
            if is_replica || scene.server_count() == Some(0) || scene.feeds_replicas() {
                return;
            }
            let message = Message::in_container(&server.name, "persistence is off, so each restart loses all keys");
            let at = StartVariant::all(server)
                .next()
                .map_or_else(|| workload.place(server.at.clone()), |variant| variant.place_of("save"));
            let fix = scene.keep_or_stop_saving(server, scene.keep_data(server));
            let is_queue = scene.deciding_purpose().is_some_and(KnownPurpose::is_declared_queue);
            findings.push(Self::finding(workload, &server.name, at, message).fix(fix).waived_if(is_queue));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::PersistenceOff;
    use crate::rules::replication_fixtures::{replicas, server, set, trio};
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
        passes::<PersistenceOff>(&trio("--save ''", ""));
        passes::<PersistenceOff>(&(set("cart", 1, &[server("--save ''")]) + &replicas(2, "--save ''")));
    }
}
