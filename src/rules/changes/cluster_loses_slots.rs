//! A change that scales a Redis Cluster in, or after which the Cluster's nodes no longer recognise each other.

use crate::kubernetes::Pointer;
use crate::rules::advice::precaution::Precaution;
use crate::rules::define::info::{Doors, FixSafety, Strongest};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;
use crate::rules::scene::before::ChangeHarm;
use crate::workload::Topology;

rule! {
    /// A Cluster loses nodes, and nothing moves their slots first
    ///
    /// ## What it checks
    /// The rule reports a change that lowers the `replicas` of a Redis Cluster. Scaling to 0 passes, and so does an operator's resource.
    ///
    /// `check --before` also reports the restart of a Cluster whose `nodes.conf` is deleted with the Pod, even for a cache. Each new
    /// Pod then starts outside the Cluster, which has to be created again. This includes a `RedisCluster` without `nodeConfVolume`.
    ///
    /// The manifests don't show which nodes hold slots, or whether you have moved them already. So this rule never denies.
    ///
    /// ## Why it matters
    /// Kubernetes removes the Pods with the highest numbers, and any of them may be a master. If a master goes together with its
    /// replicas, its keys are gone, and by default the whole Cluster answers `CLUSTERDOWN`.
    ///
    /// ## Fails
    /// ```yaml
    /// # before
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 9}
    /// ---
    /// # after
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # before
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 9}
    /// ---
    /// # after
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 12}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: move the slots away from the nodes before you remove their Pods.
    ///
    /// ## Sources
    /// Redis, "Scale with Redis Cluster", "Remove a node".
    pub(crate) struct ClusterLosesSlots = RuleInfo {
        id: "cluster-loses-slots",
        group: "changes",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors { admission: Strongest::Warn, ..Doors::ADMISSION },
        at_scale: Strongest::Warn,
        change_harm: Some(ChangeHarm::PartLost),
        loses_data: Some(Severity::Medium),
    }
}

impl SceneRule for ClusterLosesSlots {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if scene.rollout_loses_cluster_membership() {
            let message = "each node loses its nodes.conf with its Pod, so the restart leaves no Cluster".to_owned();
            let fix = Fix::display(&format!("first {}", Precaution::AcceptClusterLoss.format_instruction(false)));
            let finding = Self::finding(workload, "restart", workload.place(workload.template.clone()), message);
            findings.push(finding.with_fix(fix).mark_as_found_only_in_files());
        }
        let Some(old) = scene.context().old else { return };
        let (Some(&old_pods), Some(&new_pods)) = (old.replicas.value(), workload.replicas.value()) else { return };
        let is_shrunk = scene.is_workload_updated_in_place() && (1..old_pods).contains(&new_pods);
        if !is_shrunk || old.topology != Topology::Cluster || scene.custom_resource_kind().is_some() {
            return;
        }
        let name = &workload.object.name;
        let is_numbered = workload.object.kind == "StatefulSet" && scene.object().pointer("/spec/ordinals").is_none();
        let removed_pods = match old_pods - new_pods {
            _ if !is_numbered => "those that go".to_owned(),
            1 => format!("{name}-{new_pods}"),
            _ => format!("{name}-{new_pods} to {name}-{}", old_pods - 1),
        };
        let message = format!(
            "the Cluster shrinks from {old_pods} to {new_pods} Pods, and nothing moves the slots of {removed_pods}"
        );
        let fix =
            Fix::display("first empty those nodes with `redis-cli --cluster reshard`, and remove them with `del-node`");
        let place = workload.place(Pointer::new("/spec/replicas"));
        findings.push(Self::finding(workload, "replicas", place, message).with_fix(fix));
    }
}
