//! Reports a StatefulSet whose Pods start in parallel, so that each may find no master and become one itself.

use crate::kubernetes::{Pointer, text_at};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::{CommandScope, Scene, StartupRole};

rule! {
    /// Pods that elect their master by script start in parallel
    ///
    /// ## What it checks
    /// The rule reports a StatefulSet with `podManagementPolicy: Parallel` whose start script asks the Sentinels for
    /// the master, and starts a master if none answers. Bitnami's Sentinel mode does that.
    ///
    /// A script that falls back on the first Pod passes, and so do a Cluster and the workloads of an operator.
    ///
    /// ## Why it matters
    /// At the first start, and after all Pods were down, no Sentinel answers. Every Pod then starts as a master with a
    /// Sentinel of its own, and clients write to several data sets, of which all but one are lost in the end.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     MASTER=$(redis-cli -h sentinels -p 26379 sentinel get-master-addr-by-name main | head -1)
    ///     if [ -z "$MASTER" ]; then exec redis-server; fi
    ///     exec redis-server --replicaof "$MASTER" 6379
    /// set: {replicas: 3, podManagementPolicy: Parallel}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     MASTER=$(redis-cli -h sentinels -p 26379 sentinel get-master-addr-by-name main | head -1)
    ///     if [ -z "$MASTER" ]; then exec redis-server; fi
    ///     exec redis-server --replicaof "$MASTER" 6379
    /// set: {replicas: 3, podManagementPolicy: OrderedReady}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// The field is immutable, so the StatefulSet has to be created again (`kubectl delete
    /// --cascade=orphan` keeps its Pods).
    ///
    /// ## Sources
    /// Kubernetes, "StatefulSets", Pod management policies; bitnami/charts#17047.
    pub(crate) struct ParallelStart = RuleInfo {
        id: "parallel-start",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
    }
}

/// Text fragments which suggest that a start script distinguishes Pod 0 from the other Pods by its ordinal.
const ORDINAL_CHECK_MARKERS: [&str; 5] = ["##*-", "*-0", "s/.*-//", "ordinal", "pod_index"];

impl SceneRule for ParallelStart {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let is_parallel = text_at(scene.object(), "/spec/podManagementPolicy") == "Parallel";
        let Some(pods) = workload.replicas.value().filter(|pods| is_parallel && **pods > 1) else { return };
        let Some(server) = workload.servers().next() else { return };
        if scene.custom_resource_kind().is_some()
            || scene.find_startup_role() != Some(StartupRole::Both)
            || !may_every_pod_start_as_master(scene)
        {
            return;
        }
        let message = format!("{pods} Pods start at once, and each becomes a master if no Sentinel answers yet");
        let at = workload.place(Pointer::new("/spec/podManagementPolicy"));
        let fix = AdviceStep::set_workload_field(at.at.clone(), "OrderedReady");
        findings.push(Self::finding(workload, &server.name, at, message).with_fix(fix));
    }
}

fn may_every_pod_start_as_master(scene: &Scene) -> bool {
    let scripts = scene.script_text(CommandScope::Start);
    let asks_sentinel =
        scripts.contains_phrase("get-master-addr-by-name") || scripts.contains_phrase("get-primary-addr-by-name");
    let first_pod = format!("{}-0", scene.workload().object.name);
    asks_sentinel
        && !scripts.contains_phrase(&first_pod)
        && !ORDINAL_CHECK_MARKERS.iter().any(|marker| scripts.contains_phrase(marker))
}

#[cfg(test)]
mod tests {
    use super::ParallelStart;
    use crate::rules::testing::replication_fixtures::{
        master_or_replica_container_yaml, script_container_yaml, sentinel_container_yaml, server_container_yaml,
        stateful_set_yaml,
    };
    use crate::rules::testing::{finds, passes};

    fn parallel(containers: &[String]) -> String {
        stateful_set_yaml("cart", 3, containers).replace("replicas: 3", "replicas: 3, podManagementPolicy: Parallel")
    }

    fn electing(fallback: &str) -> String {
        let ask = "M=$(redis-cli -h cart -p 26379 SENTINEL get-master-addr-by-name main | head -1)";
        script_container_yaml(
            "redis",
            &format!(
                "{ask}\nif [ -z \"$M\" ]{fallback}; then exec redis-server; fi\nexec redis-server --replicaof \"$M\" 6379"
            ),
        )
    }

    #[test]
    fn only_pods_that_may_all_become_masters_are_reported() {
        finds::<ParallelStart>(
            &parallel(&[electing(""), sentinel_container_yaml("localhost", "")]),
            "3 Pods start at once",
        );
        passes::<ParallelStart>(&parallel(&[electing(" && [ \"$HOSTNAME\" = cart-0 ]")]));
        passes::<ParallelStart>(&parallel(&[
            master_or_replica_container_yaml("", ""),
            sentinel_container_yaml("cart-0.cart", ""),
        ]));
        passes::<ParallelStart>(&parallel(&[server_container_yaml("--cluster-enabled yes")]));
        passes::<ParallelStart>(&parallel(&[electing("")]).replace("replicas: 3", "replicas: 1"));
    }
}
