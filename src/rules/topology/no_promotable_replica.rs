//! Reports a master under Sentinel whose replicas all have `replica-priority 0`, so that none can be promoted.

use crate::kubernetes::Place;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::{Scene, StartVariant, StartupRole};
use crate::workload::{Topology, Workload};

rule! {
    /// Every replica has priority 0, so Sentinel promotes none
    ///
    /// ## What it checks
    /// Among the replicas of a master that Sentinels watch, at least one has a `replica-priority` (or `slave-priority`)
    /// other than 0. Replicas in other workloads of the namespace count; a replica for backups or reports may well have
    /// 0.
    ///
    /// ## Why it matters
    /// Sentinel never promotes a replica with priority 0. If all have it, each failover ends with "no good slave", and
    /// writes fail until the old master is back.
    ///
    /// ## Fails
    /// ```yaml
    /// set: {replicas: 3}
    /// pod:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4", args: [--replica-priority, "0"]}
    ///     - name: sentinel
    ///       image: redis:7.4
    ///       command: [sh, -c]
    ///       args:
    ///         - |
    ///           echo 'sentinel monitor main 10.0.0.7 6379 2' > /tmp/s.conf
    ///           exec redis-sentinel /tmp/s.conf
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// set: {replicas: 3}
    /// pod:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4", args: [--replica-priority, "100"]}
    ///     - name: sentinel
    ///       image: redis:7.4
    ///       command: [sh, -c]
    ///       args:
    ///         - |
    ///           echo 'sentinel monitor main 10.0.0.7 6379 2' > /tmp/s.conf
    ///           exec redis-sentinel /tmp/s.conf
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Choose which replicas may become the master.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel", replica selection and priority. Tried on Redis 7.0, 8.8 and
    /// Valkey 9.1.
    pub(crate) struct NoPromotableReplica = RuleInfo {
        id: "no-promotable-replica",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).cache(AUDIT),
        doors: Doors::WARN_AT_ADMISSION,
        explains: &[OutageCause::DeadMaster],
    }
}

const DIRECTIVE: &str = "replica-priority";

impl SceneRule for NoPromotableReplica {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.topology != Topology::Sentinel {
            return;
        }
        let Some(server) = workload.servers().next() else { return };
        let Some(at) = find_place_if_all_replicas_have_priority_zero(scene) else { return };
        let message = format!("every replica has {DIRECTIVE} 0, so the Sentinels can't fail over");
        let fix = match find_place_of_replica_priority_zero(workload) {
            Some(own_place) if own_place == at => AdviceStep::set_directive(DIRECTIVE, "100").into(),
            _ => AdviceOption::from_decision_text(format!(
                "remove {DIRECTIVE} from the replicas that may become the master"
            )),
        };
        findings.push(Self::finding(workload, &server.name, at, message).with_fix(fix));
    }
}

/// Returns a place that sets `replica-priority 0`, if the master has replicas and all of them have that priority.
fn find_place_if_all_replicas_have_priority_zero(scene: &Scene) -> Option<Place> {
    let mut at = None;
    match scene.find_startup_role()? {
        StartupRole::Replica(_) => return None,
        StartupRole::Both if scene.count_own_servers()? > 1 => {
            at = Some(find_place_of_replica_priority_zero(scene.workload())?);
        }
        StartupRole::Both | StartupRole::Master => {}
    }
    if scene.can_list_other_workloads() {
        for follower in scene.list_replica_workloads()? {
            at = at.or(Some(find_place_of_replica_priority_zero(&follower.workload)?));
        }
    }
    at
}

/// Returns a place that sets `replica-priority 0`, if the workload's server has that priority in every execution path
/// of its start script that starts a replica.
fn find_place_of_replica_priority_zero(workload: &Workload) -> Option<Place> {
    let server = workload.servers().next()?;
    let mut variants: Vec<(StartVariant, Option<&str>)> = StartVariant::list_for_container(server)
        .zip(server.config.as_ref()?.replicaof_host_per_start_command())
        .collect();
    if variants.iter().any(|(_, host)| host.is_some()) {
        variants.retain(|(_, host)| host.is_some());
    }
    let (first, _) = variants.first()?;
    variants
        .iter()
        .all(|(variant, _)| variant.directive_value(DIRECTIVE).equals_ignoring_case("0"))
        .then(|| first.place_of_directive(DIRECTIVE))
}

#[cfg(test)]
mod tests {
    use super::NoPromotableReplica;
    use crate::rules::testing::replication_fixtures::{
        master_or_replica_container_yaml, replica_workload_yaml, sentinel_container_yaml, sentinel_workload_yaml,
        server_container_yaml, stateful_set_yaml, three_servers_with_sentinels_yaml,
    };
    use crate::rules::testing::{finds, passes};

    const NEVER: &str = "--slave-priority 0";

    #[test]
    fn ignores_the_priority_of_the_master() {
        finds::<NoPromotableReplica>(&three_servers_with_sentinels_yaml(NEVER, ""), "can't fail over");
        finds::<NoPromotableReplica>(
            &stateful_set_yaml(
                "cart",
                3,
                &[master_or_replica_container_yaml("", NEVER), sentinel_container_yaml("cart-0.cart", "")],
            ),
            "can't fail over",
        );
        finds::<NoPromotableReplica>(
            &(stateful_set_yaml("cart", 1, &[server_container_yaml("")])
                + &replica_workload_yaml(2, NEVER)
                + &sentinel_workload_yaml("")),
            "can't fail over",
        );
    }

    #[test]
    fn one_promotable_replica_is_enough() {
        passes::<NoPromotableReplica>(&(three_servers_with_sentinels_yaml("", "") + &replica_workload_yaml(1, NEVER)));
        passes::<NoPromotableReplica>(&(three_servers_with_sentinels_yaml(NEVER, "") + &replica_workload_yaml(1, "")));
        passes::<NoPromotableReplica>(&three_servers_with_sentinels_yaml(
            "--replica-priority \"$(cat /etc/priority)\"",
            "",
        ));
    }

    #[test]
    fn passes_without_sentinels() {
        passes::<NoPromotableReplica>(&stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml(NEVER, NEVER)]));
    }
}
