//! Reports a master whose `min-replicas-to-write` is not below the number of its replicas.

use crate::kubernetes::Place;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{Doors, FixSafety, Strongest};
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, Scene, StartupRole};
use crate::workload::{Container, Fact, Topology};

rule! {
    /// The master demands more replicas than it can have
    ///
    /// ## What it checks
    /// `min-replicas-to-write` (or `min-slaves-to-write`) must be below the number of the master's replicas, including
    /// those in other workloads of the namespace. The finding is high above that number, and medium if the two are
    /// equal. `min-replicas-max-lag 0` turns the setting off, and passes.
    ///
    /// The webhook does not look up other workloads. It checks only a workload that holds both the master and its
    /// replicas, and never denies.
    ///
    /// ## Why it matters
    /// With too few replicas the master answers every write with `NOREPLICAS`. With exactly as many, it does so during
    /// each restart of a replica, and after a failover until the old master is back.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--min-replicas-to-write, "1"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--min-replicas-to-write, "0"]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Choose between more replicas and a weaker guarantee.
    ///
    /// ## Sources
    /// redis.conf, `min-replicas-to-write`. Tried on Redis 7.0, 8.8 and Valkey 9.1.
    pub(crate) struct MinReplicasUnreachable = RuleInfo {
        id: "min-replicas-unreachable",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        // Admission only warns, because the workload of the replicas may be applied later.
        doors: Doors::WARN_AT_ADMISSION,
        at_scale: Strongest::Warn,
        explains: &[OutageCause::TooFewReplicas],
        is_essential: true,
    }
}

const DIRECTIVE: &str = "min-replicas-to-write";
/// The number of masters in the smallest possible Redis Cluster.
const MIN_CLUSTER_MASTERS: u64 = 3;

impl SceneRule for MinReplicasUnreachable {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some((server, (min_replicas, at))) =
            workload.servers().find_map(|server| Some((server, read_min_replicas_to_write(server)?)))
        else {
            return;
        };
        let Some(replicas) = count_replicas_of_master(scene, min_replicas).filter(|replicas| *replicas <= min_replicas)
        else {
            return;
        };
        let (severity, outcome) = if replicas < min_replicas {
            (Severity::High, "every write fails")
        } else {
            (Severity::Medium, "writes fail whenever one of them is away")
        };
        let noun = if replicas == 1 { "replica" } else { "replicas" };
        let message = ViolationMessage::with_container_label(
            &server.name,
            format!("{DIRECTIVE} is {min_replicas} and the master has {replicas} {noun}, so {outcome} (NOREPLICAS)"),
        );
        let lower = AdviceStep::set_directive(DIRECTIVE, replicas.saturating_sub(1).to_string());
        let fix = Fix::manual_from_options(match workload.replicas.value() {
            Some(pods) if scene.find_startup_role() == Some(StartupRole::Both) => {
                vec![AdviceStep::set_replicas(pods + min_replicas + 1 - replicas).into(), lower.into()]
            }
            _ => vec![lower.into(), AdviceOption::from_decision_text(format!("run {} replicas", min_replicas + 1))],
        });
        let finding = Self::finding(workload, &server.name, at, message).with_severity(severity);
        findings.push(
            finding.with_fix(fix).with_gap_to_allowed_value(fraction_of(min_replicas + 1 - replicas, min_replicas + 1)),
        );
    }
}

/// Returns the value of `min-replicas-to-write` and the place that sets it; `None` if the setting is off or unknown.
fn read_min_replicas_to_write(server: &Container) -> Option<(u64, Place)> {
    let config = server.config.as_ref()?;
    let Fact::Set(setting) = config.directive(DIRECTIVE) else { return None };
    let min_replicas: u32 = setting.value.parse().ok().filter(|min_replicas| *min_replicas > 0)?;
    let lag = config.directive("min-replicas-max-lag");
    let is_on = lag.is_unset() || lag.value().is_some_and(|lag| lag.value != "0");
    is_on.then(|| (u64::from(min_replicas), setting.origin))
}

/// Counts the replicas that a master of the workload can have; `None` if unknown. Counting may stop once the number
/// exceeds `min_replicas`.
fn count_replicas_of_master(scene: &Scene, min_replicas: u64) -> Option<u64> {
    let workload = scene.workload();
    let servers = scene.count_own_servers().filter(|servers| *servers > 0)?;
    if workload.topology == Topology::Cluster {
        if let Some(replicas_per_master) = scene.script_text(CommandScope::Start).cluster_replicas_per_master() {
            return Some(replicas_per_master);
        }
        let nodes = scene
            .count_cluster_nodes((min_replicas + 2) * MIN_CLUSTER_MASTERS)
            .filter(|_| scene.custom_resource_kind().is_none())?;
        return (nodes / MIN_CLUSTER_MASTERS).checked_sub(1);
    }
    let mut replicas = match scene.find_startup_role()? {
        StartupRole::Replica(_) => return None,
        StartupRole::Master => 0,
        StartupRole::Both => servers - 1,
    };
    if replicas > min_replicas || (replicas > 0 && !scene.can_list_other_workloads()) {
        return Some(replicas);
    }
    let followers = scene.list_replica_workloads()?;
    // A master that is configured for replication has replicas somewhere. If none is found, they are missing from the
    // checked files, so their number is unknown.
    if followers.is_empty()
        && workload.topology == Topology::Replication
        && scene.find_startup_role() == Some(StartupRole::Master)
    {
        return None;
    }
    for follower in &followers {
        replicas = replicas.saturating_add(scene.scene_for_peer_workload(follower).count_own_servers()?);
    }
    Some(replicas)
}

#[cfg(test)]
mod tests {
    use super::MinReplicasUnreachable;
    use crate::rules::finding::fix::Severity;
    use crate::rules::testing::replication_fixtures::{
        repeat_as_old_and_new_object, replica_workload_yaml, server_container_yaml, service_yaml, stateful_set_yaml,
        three_servers_with_sentinels_yaml,
    };
    use crate::rules::testing::{Fixture, finds, passes};

    fn master(options: &str) -> String {
        stateful_set_yaml("cart", 1, &[server_container_yaml(options)])
    }

    #[test]
    fn replicas_of_all_workloads_count() {
        let wants_two = master("--min-slaves-to-write 2");
        finds::<MinReplicasUnreachable>(&wants_two, "has 0 replicas, so every write fails");
        finds::<MinReplicasUnreachable>(
            &(wants_two.clone() + &replica_workload_yaml(1, "")),
            "has 1 replica, so every write fails",
        );
        passes::<MinReplicasUnreachable>(&(wants_two.clone() + &replica_workload_yaml(3, "--min-replicas-to-write 2")));
        let by_service = stateful_set_yaml("reports", 3, &[server_container_yaml("--replicaof writes.shop.svc 6379")]);
        passes::<MinReplicasUnreachable>(
            &(wants_two.clone() + &by_service + &service_yaml("writes", "selector: {app: cart}")),
        );
        finds::<MinReplicasUnreachable>(
            &(wants_two + &by_service + &service_yaml("writes", "selector: {app: other}")),
            "has 0 replicas",
        );
    }

    #[test]
    fn is_medium_if_the_minimum_equals_the_replicas() {
        let findings = Fixture::new(&three_servers_with_sentinels_yaml("--min-replicas-to-write 2", ""))
            .findings_of_scene_rule(MinReplicasUnreachable {});
        assert_eq!(findings.iter().map(|finding| finding.severity).collect::<Vec<_>>(), [Severity::Medium]);
        passes::<MinReplicasUnreachable>(&three_servers_with_sentinels_yaml("--min-replicas-to-write 1", ""));
        finds::<MinReplicasUnreachable>(
            &stateful_set_yaml("cart", 6, &[server_container_yaml("--cluster-enabled yes --min-replicas-to-write 1")]),
            "has 1 replica",
        );
    }

    #[test]
    fn a_setting_that_is_off_and_unknown_replicas_pass() {
        let wants_one = master("--min-replicas-to-write 1");
        passes::<MinReplicasUnreachable>(&master("--min-replicas-to-write 1 --min-slaves-max-lag 0"));
        passes::<MinReplicasUnreachable>(&repeat_as_old_and_new_object(&wants_one));
        passes::<MinReplicasUnreachable>(
            &(wants_one
                + &stateful_set_yaml(
                    "cart-replicas",
                    2,
                    &[server_container_yaml("--replicaof \"$(cat /etc/master)\" 6379")],
                )),
        );
    }

    #[test]
    fn a_large_namespace_is_searched_by_name() {
        let others: Vec<String> =
            (0..300).map(|index| stateful_set_yaml(&format!("cart{index}"), 1, &[server_container_yaml("")])).collect();
        finds::<MinReplicasUnreachable>(
            &(replica_workload_yaml(1, "") + &others.concat() + &master("--min-replicas-to-write 2")),
            "has 1 replica,",
        );
    }
}
