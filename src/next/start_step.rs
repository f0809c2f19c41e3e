//! The step after which the Pods of an operator's workload start with their maxmemory.

use serde_json::json;

use super::change::RedisChange;
use crate::command::Command;
use crate::engine::LateStart;
use crate::kubernetes::{ObjectRef, Pointer};
use crate::manifests::ManifestWorkload;

/// A new value of this annotation of a Pod template restarts the Pods.
const RESTART_ANNOTATION: &str = "plimsoll.dev/restart";

#[derive(Debug, Clone)]
pub(crate) struct StartStep {
    pub(crate) late_start: LateStart,
    /// The operator's resource if Plimsoll knows its kind, and otherwise the workload.
    target: ObjectRef,
    stamp: String,
    /// The number of Pods that the workload should have.
    pod_count: Option<u64>,
    /// The effect of deleting the Pods; `None` unless [the step does that](Self::deletes_pods).
    pub(super) deletion: Option<RedisChange>,
    /// The Pods that start without the maxmemory.
    pub(crate) pods: Vec<String>,
}

impl StartStep {
    /// `is_enforced` is false if no webhook patches the Pods of the namespace.
    pub(crate) fn new(workload: &ManifestWorkload, mut late_start: LateStart, is_enforced: bool) -> Self {
        late_start.reaches_new_pods &= is_enforced;
        let stamp = workload.written_object()["metadata"]["resourceVersion"].as_str().unwrap_or("1");
        let scheduled = workload.object()["status"]["desiredNumberScheduled"].as_u64();
        let pod_count = scheduled.or(workload.workload.replicas.value().copied());
        Self {
            late_start,
            target: workload.name().clone(),
            stamp: stamp.to_owned(),
            pod_count,
            deletion: None,
            pods: Vec::new(),
        }
    }

    /// An unknown operator would undo a change of the Pod template, so no rollout can be started.
    pub(crate) fn deletes_pods(&self) -> bool {
        self.late_start.delivery.is_none() && self.late_start.reaches_new_pods
    }

    pub(crate) fn describe(&self) -> String {
        if let Some(gate) = self.late_start.missing_gate {
            return format!(
                "its image reads no file at its start, so use the operator's own image, or run the operator with its gate {gate}"
            );
        }
        match (self.late_start.delivery, self.late_start.reaches_new_pods) {
            (Some(_), true) => {
                "roll it out, so that the webhook gives its Pods their maxmemory at each start".to_owned()
            }
            (None, true) => {
                let how = if self.deletion.as_ref().is_some_and(|deletion| deletion.shares_folder) {
                    "have its operator stop its Pods before it starts new ones"
                } else {
                    "replace its Pods"
                };
                let effect = self.deletion.as_ref().map(RedisChange::describe_effect_of_applying);
                let effect = effect.map(|effect| format!(". Deleting a Pod {effect}")).unwrap_or_default();
                format!("{how}, so that the webhook gives them their maxmemory at each start{effect}")
            }
            (Some(delivery), false) => format!(
                "the webhook gives its Pods no start value, so write its maxmemory into {} too",
                delivery.place_read_at_start
            ),
            (None, false) => {
                "its operator resets the Pod template, so write a maxmemory into the operator's resource, \
                or let the webhook enforce there"
                    .to_owned()
            }
        }
    }

    /// Lists the commands that replace the Pods; none if that would not help, or needs care.
    pub(super) fn list_commands(&self) -> Vec<Command> {
        let target = &self.target;
        let is_safe = |deletion: &RedisChange| !deletion.shares_folder && deletion.notes.is_empty();
        let mut commands = Vec::new();
        if let Some(delivery) = self.late_start.delivery.filter(|_| self.late_start.reaches_new_pods) {
            let patch = Pointer::new(delivery.pod_annotations).nest(json!({RESTART_ANNOTATION: self.stamp}));
            commands.push(Command::Patch(target.clone(), patch));
        } else if let Some(count) = self.pod_count
            && self.deletion.as_ref().is_some_and(is_safe)
            && target.group() == "apps"
        {
            for pod in &self.pods {
                commands.push(Command::DeletePod(ObjectRef::new("v1", "Pod", &target.namespace, pod)));
                // A wait for the rollout fails under `OnDelete`, and for a ReplicaSet.
                commands.push(Command::AwaitReady(target.clone(), count));
            }
        }
        commands
    }
}
