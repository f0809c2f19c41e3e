//! Reports a StatefulSet with `OrderedReady` whose first Pod can become ready only after the later Pods have started.

use crate::kubernetes::{Pointer, text_at};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, MountedFile, Scene, runs_bitnami_probe_script};
use crate::workload::{Container, Probe, Role, Topology};

rule! {
    /// The first Pod waits for Pods that start only after it
    ///
    /// ## What it checks
    /// A StatefulSet has `podManagementPolicy: Parallel` if a readiness or startup probe demands `cluster_state:ok`, or
    /// an OK from `SENTINEL CKQUORUM`.
    ///
    /// A probe passes if it has another way to succeed, such as for a node that has not joined yet. So does a set whose
    /// peers may run in other workloads.
    ///
    /// ## Why it matters
    /// Under `OrderedReady`, the default, each Pod is created when the one before it is ready. A node that is alone
    /// reports `cluster_state:fail`, so the second Pod is never created. This happens at the first start, and whenever
    /// all Pods have been deleted.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// readinessProbe: {exec: {command: [sh, -c, "redis-cli cluster info | grep -q cluster_state:ok"]}}
    /// set: {replicas: 6}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// readinessProbe: {exec: {command: [sh, -c, "redis-cli cluster info | grep -q cluster_state:ok"]}}
    /// set: {replicas: 6, podManagementPolicy: Parallel}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// The field is immutable, so the StatefulSet has to be created again (`kubectl delete
    /// --cascade=orphan` keeps its Pods). No profile denies it, since other nodes may be deployed by other means.
    ///
    /// ## Sources
    /// Kubernetes, "StatefulSets", Pod management policies.
    pub(crate) struct OrderedStartDeadlocks = RuleInfo {
        id: "ordered-start-deadlocks",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        harm: Some(Harm::Unreachable),
    }
}

/// The smallest number of Pods that can form a Redis Cluster or a quorum of Sentinels without other workloads.
const MIN_PODS_FOR_QUORUM: u64 = 3;

impl SceneRule for OrderedStartDeadlocks {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let policy = text_at(scene.object(), "/spec/podManagementPolicy");
        let is_ordered = workload.object.kind == "StatefulSet" && matches!(policy, "" | "OrderedReady");
        let pod_count = workload.replicas.value().copied().unwrap_or(0);
        if !is_ordered || pod_count < MIN_PODS_FOR_QUORUM || scene.custom_resource_kind().is_some() {
            return;
        }
        for redis in workload.redis_containers() {
            for (name, probe) in redis.probes.declared().filter(|(name, _)| *name != "livenessProbe") {
                let Some(requirement) = find_probe_condition_that_needs_other_pods(scene, redis, probe, pod_count)
                else {
                    continue;
                };
                let message = ViolationMessage::with_container_label(
                    &redis.name,
                    format!(
                        "{name} demands {requirement}, but the other Pods start only when the first is ready: \
                     the set stays at one Pod"
                    ),
                );
                let fix = AdviceStep::set_workload_field(Pointer::new("/spec/podManagementPolicy"), "Parallel");
                let at = if policy.is_empty() { probe.at.clone() } else { Pointer::new("/spec/podManagementPolicy") };
                findings
                    .push(Self::finding(workload, "podManagementPolicy", workload.place(at), message).with_fix(fix));
                return;
            }
        }
    }
}

/// Returns the condition that `probe` requires and that the StatefulSet's first Pod can't meet alone: a Sentinel quorum
/// or `cluster_state:ok`.
fn find_probe_condition_that_needs_other_pods(
    scene: &Scene,
    redis: &Container,
    probe: &Probe,
    pod_count: u64,
) -> Option<&'static str> {
    const STATE: &str = "cluster_state:ok";
    if redis.role == Role::Sentinel {
        let master = scene.workload().sentinels.as_ref()?.masters.first()?;
        let script = scene.parse_probe_script(redis, probe);
        let needs_others = master.quorum.value > 1
            && master.other_sentinels_in_config == 0
            && master.sentinels_in_other_workloads == Some(0);
        return (needs_others
            && script.contains_text_outside_echo("ckquorum")
            && script.requires_text_without_alternative("ok"))
        .then_some("a quorum");
    }
    if scene.workload().topology != Topology::Cluster {
        return None;
    }
    let demands_state = if runs_bitnami_probe_script(probe) {
        // The readiness script of Bitnami's Cluster charts requires `cluster_state:ok` until it has succeeded once.
        let files = scene.list_mounted_files(scene.container_json(redis));
        let script =
            files.iter().find(|file| file.file_name() == "ping_readiness_local.sh").and_then(MountedFile::contents);
        script.is_some_and(|script| script.contains(STATE)) && probe.declared.to_string().contains("ping_readiness")
    } else {
        scene.parse_probe_script(redis, probe).requires_text_without_alternative(STATE)
    };
    if !demands_state {
        return None;
    }
    let is_alone = match scene.count_cluster_nodes(pod_count.saturating_add(1)) {
        Some(nodes) => nodes == pod_count,
        None => !scene.has_role_or_shard_in_name(),
    };
    // A node whose script runs `CLUSTER ADDSLOTS` may form a complete Cluster alone, and then passes the probe.
    (is_alone && !scene.script_text(CommandScope::All).contains_phrase("addslots")).then_some(STATE)
}
