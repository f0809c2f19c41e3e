//! What Kubernetes does when it replaces the Pods of a workload: whether they stop at once, or overlap with new ones.

use std::fmt;

use serde_json::Value;

use super::lists::Scene;
use super::refusals::RemovalCause;
use super::replication::StartupRole;
use crate::operators::OperatorFeature;
use crate::rules::scene::transition::PodReplacement;
use crate::workload::{Claim, Strategy, Topology, VolumeSource};

/// The reason why a change stops all Pods at once instead of one by one.
#[derive(Debug, Clone)]
pub(crate) enum AllPodsStopCause {
    /// The deployment tool deletes and recreates the workload.
    Removal(RemovalCause),
    Recreate,
    MaxUnavailable,
}

impl fmt::Display for AllPodsStopCause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Removal(removal) => write!(formatter, "{removal}"),
            Self::Recreate => formatter.write_str("the strategy is Recreate"),
            Self::MaxUnavailable => formatter.write_str("maxUnavailable covers every Pod"),
        }
    }
}

impl Scene<'_> {
    /// Returns `None` if the controller leaves the Pods running, and at admission.
    pub(crate) fn pod_replacement(&self) -> Option<PodReplacement> {
        self.deployment_facts_of_change()?.replacement
    }

    /// Returns true if a change of the files replaces the running Pods of a workload that stays.
    pub(crate) fn restarts_pods_in_place(&self) -> bool {
        let (Some(before), Some(transition)) = (self.before, self.deployment_facts_of_change()) else { return false };
        let has_pods = [before.workload, self.workload()].iter().all(|side| side.replicas.value() != Some(&0));
        let [old_start, new_start] =
            [before.object, self.object()].map(|side| side["spec"]["ordinals"]["start"].as_u64().unwrap_or(0));
        let is_recreated = || self.find_removal_of_old_workload().is_some_and(|removal| removal.is_certain());
        has_pods
            && self.is_workload_updated_in_place()
            && (transition.replacement.is_some() || old_start != new_start || is_recreated())
    }

    /// Lists the changed passwords that the running Pods don't get, each as the name of a Secret and its key. An
    /// operator may pass them on without a restart.
    pub(crate) fn list_passwords_awaiting_restart(&self) -> &[(String, String)] {
        let (Some(before), Some(transition)) = (self.before, self.deployment_facts_of_change()) else { return &[] };
        let has_pods = [before.workload, self.workload()].iter().all(|side| side.replicas.value() != Some(&0));
        let keeps_pods = has_pods && self.is_workload_updated_in_place() && !self.restarts_pods_in_place();
        if keeps_pods && self.custom_resource_kind().is_none() { transition.changed_passwords.as_slice() } else { &[] }
    }

    /// Returns true if the Pods restart one by one, and a replica may take over from a master that keeps no files.
    pub(crate) fn may_fail_over_during_restart(&self) -> bool {
        let topology = self.workload().topology;
        // An operator's Sentinels watch only the servers of their own resource.
        let is_alone = self.custom_resource_kind().is_some()
            && topology == Topology::Sentinel
            && self.count_own_servers() == Some(1);
        self.restarts_pods_in_place()
            && !is_alone
            && matches!(topology, Topology::Sentinel | Topology::Cluster)
            && !(self.can_fail_over_within_workload() && self.find_cause_of_all_pods_stopping().is_some())
    }

    /// Returns the reason why the change stops all Pods at once; `None` for a rolling restart or a single Pod.
    pub(crate) fn find_cause_of_all_pods_stopping(&self) -> Option<AllPodsStopCause> {
        let transition = self.deployment_facts_of_change()?;
        let pods = *self.workload().replicas.value()?;
        let old_pods = *self.before?.workload.replicas.value()?;
        if !self.is_workload_updated_in_place() || pods.min(old_pods) < 2 {
            return None;
        }
        match self.find_removal_of_old_workload() {
            Some(removal) if removal.is_certain() => Some(AllPodsStopCause::Removal(removal)),
            _ if transition.replacement == Some(PodReplacement::Rollout) => {
                find_all_pods_stop_in_strategy(&self.object()["spec"], pods)
            }
            _ => None,
        }
    }

    /// Returns true if each rollout loses the keys that a failover would keep: all Pods stop at once, and none keeps
    /// files.
    pub(crate) fn any_rollout_loses_keys(&self) -> bool {
        let Some(&pods) = self.workload().replicas.value() else { return false };
        pods >= 2
            && self.can_fail_over_within_workload()
            && find_all_pods_stop_in_strategy(&self.object()["spec"], pods).is_some()
            && self.workload().servers().any(|server| self.keeps_no_files(server))
    }

    /// Returns true if a change replaces the Pods of a Redis Cluster, and each Pod loses its `nodes.conf`.
    pub(crate) fn rollout_loses_cluster_membership(&self) -> bool {
        let is_replaced = self.is_workload_updated_in_place() && self.pod_replacement().is_some();
        if !is_replaced || self.workload().topology != Topology::Cluster || self.workload().replicas.value() == Some(&0)
        {
            return false;
        }
        let Some(old) = self.scene_before_change().filter(|old| old.workload().replicas.value() != Some(&0)) else {
            return false;
        };
        if let Some(component) = self.before.and_then(|before| before.component) {
            return old.with_operator_component(component).is_operator_feature_off(OperatorFeature::NodesFileClaim)
                || self.is_operator_feature_off(OperatorFeature::NodesFileClaim);
        }
        // A script in the new version of the workload may join the new nodes to the Cluster again.
        old.find_nodes_conf_without_rejoin().is_some_and(|file| file.is_lost_with_pod)
            && self.scripts_lack_cluster_join_commands()
    }

    /// Returns true if a new Pod may start on the volume with the data while the old Pod still uses it.
    pub(crate) fn new_pod_shares_data_folder(&self, replacement: PodReplacement) -> bool {
        let workload = self.workload();
        let overlaps = match (workload.object.kind.as_str(), replacement) {
            ("StatefulSet" | "Pod", _) => false,
            ("DaemonSet", _) => daemon_set_surges(&self.object()["spec"]["updateStrategy"]),
            // `Recreate` orders only a rollout. A ReplicaSet replaces a deleted Pod at once.
            (_, PodReplacement::Deletion) => true,
            (_, PodReplacement::Rollout) => matches!(workload.strategy, Some(Strategy::Rolling { .. })),
        };
        overlaps
            && workload.servers().any(|server| {
                let volume = server.storage.as_ref().and_then(|storage| storage.volume.value());
                match volume.map(|volume| &volume.source) {
                    Some(VolumeSource::Claim(_, claim)) if claim.value().is_some_and(Claim::is_exclusive) => true,
                    _ => !self.keeps_no_files(server) && volume.is_none_or(|volume| !volume.is_split),
                }
            })
    }

    /// Returns true if the workload contains both the master and the replicas that would take over in a failover.
    pub(crate) fn can_fail_over_within_workload(&self) -> bool {
        matches!(self.workload().topology, Topology::Sentinel | Topology::Cluster)
            && !matches!(self.find_startup_role(), Some(StartupRole::Replica(_)))
    }
}

/// A DaemonSet that may surge does not wait for the old Pod, also after a deletion.
fn daemon_set_surges(strategy: &Value) -> bool {
    let surge = &strategy["rollingUpdate"]["maxSurge"];
    strategy["type"] != "OnDelete" && (surge.as_u64() > Some(0) || surge.as_str().is_some_and(|share| share != "0%"))
}

fn find_all_pods_stop_in_strategy(spec: &Value, pod_count: u64) -> Option<AllPodsStopCause> {
    let strategy = spec.get("updateStrategy").unwrap_or(&spec["strategy"]);
    if strategy["type"] == "Recreate" {
        return Some(AllPodsStopCause::Recreate);
    }
    let rolling = &strategy["rollingUpdate"];
    let covers_all = match &rolling["maxUnavailable"] {
        // The controllers round a percentage down, so only 100% stops all Pods.
        Value::String(share) => share == "100%",
        count => count.as_u64() >= Some(pod_count),
    };
    (covers_all && rolling["partition"].as_u64().unwrap_or(0) == 0).then_some(AllPodsStopCause::MaxUnavailable)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::find_all_pods_stop_in_strategy;

    #[test]
    fn stops_all_pods_only_if_max_unavailable_covers_them() {
        for (rolling, stops_all) in [
            (json!({"maxUnavailable": 3}), true),
            (json!({"maxUnavailable": "100%"}), true),
            (json!({"maxUnavailable": 2}), false),
            (json!({"maxUnavailable": "99%"}), false),
            (json!({"maxUnavailable": 3, "partition": 1}), false),
            (json!(null), false),
        ] {
            let spec = json!({"updateStrategy": {"rollingUpdate": rolling}});
            assert_eq!(find_all_pods_stop_in_strategy(&spec, 3).is_some(), stops_all, "{spec}");
        }
    }
}
