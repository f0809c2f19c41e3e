//! Reports a master under Sentinel whose replicas all have `replica-priority 0`, so that none can be promoted.

use crate::kubernetes::Place;
use crate::rules::fault::Fault;
use crate::rules::finding::Severity;
use crate::rules::info::{Doors, FixSafety};
use crate::rules::profile::{AUDIT, Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::remedy::Remedy;
use crate::rules::rule::SceneRule;
use crate::rules::scene::{Scene, StartVariant, StartsAs};
use crate::rules::step::Step;
use crate::rules::violation::Violation;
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
        since: (0, 2),
    }
    RuleTraits {
        explains: &[Fault::DeadMaster],
    }
}

const DIRECTIVE: &str = "replica-priority";

impl SceneRule for NoPromotableReplica {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        if workload.topology != Topology::Sentinel {
            return;
        }
        let Some(server) = workload.servers().next() else { return };
        let Some(at) = find_priority(scene) else { return };
        let message = format!("every replica has {DIRECTIVE} 0, so the Sentinels can't fail over");
        let fix = match find_zero(workload) {
            Some(own_place) if own_place == at => Step::directive(DIRECTIVE, "100").into(),
            _ => Remedy::decision(format!("remove {DIRECTIVE} from the replicas that may become the master")),
        };
        findings.push(Self::finding(workload, &server.name, at, message).fix(fix));
    }
}

/// Returns a place that sets `replica-priority 0`, if the master has replicas and all of them have that priority.
fn find_priority(scene: &Scene) -> Option<Place> {
    let mut at = None;
    match scene.starts_as()? {
        StartsAs::Replica(_) => return None,
        StartsAs::Both if scene.server_count()? > 1 => at = Some(find_zero(scene.workload())?),
        StartsAs::Both | StartsAs::Master => {}
    }
    if scene.knows_partners() {
        for follower in scene.followers()? {
            at = at.or(Some(find_zero(&follower.workload)?));
        }
    }
    at
}

/// Returns a place that sets `replica-priority 0`, if the workload's server has that priority in every execution path
/// of its start script that starts a replica.
fn find_zero(workload: &Workload) -> Option<Place> {
    let server = workload.servers().next()?;
    let mut variants: Vec<(StartVariant, Option<&str>)> =
        StartVariant::all(server).zip(server.config.as_ref()?.master_hosts()).collect();
    if variants.iter().any(|(_, host)| host.is_some()) {
        variants.retain(|(_, host)| host.is_some());
    }
    let (first, _) = variants.first()?;
    variants.iter().all(|(variant, _)| variant.value(DIRECTIVE).is("0")).then(|| first.place_of(DIRECTIVE))
}

#[cfg(test)]
mod tests {
    use super::NoPromotableReplica;
    use crate::rules::replication_fixtures::{by_ordinal, replicas, sentinel, server, set, trio, watchers};
    use crate::rules::testing::{finds, passes};

    const NEVER: &str = "--slave-priority 0";

    #[test]
    fn ignores_the_priority_of_the_master() {
        finds::<NoPromotableReplica>(&trio(NEVER, ""), "can't fail over");
        finds::<NoPromotableReplica>(
            &set("cart", 3, &[by_ordinal("", NEVER), sentinel("cart-0.cart", "")]),
            "can't fail over",
        );
        finds::<NoPromotableReplica>(
            &(set("cart", 1, &[server("")]) + &replicas(2, NEVER) + &watchers("")),
            "can't fail over",
        );
    }

    #[test]
    fn one_promotable_replica_is_enough() {
        passes::<NoPromotableReplica>(&(trio("", "") + &replicas(1, NEVER)));
        passes::<NoPromotableReplica>(&(trio(NEVER, "") + &replicas(1, "")));
        passes::<NoPromotableReplica>(&trio("--replica-priority \"$(cat /etc/priority)\"", ""));
    }

    #[test]
    fn passes_without_sentinels() {
        passes::<NoPromotableReplica>(&set("cart", 3, &[by_ordinal(NEVER, NEVER)]));
    }
}
