//! The step after which the Pods of an operator's workload start with their maxmemory.

use serde_json::json;

use super::changes::RedisChange;
use crate::engine::LateStart;
use crate::kubernetes::{ObjectRef, Pointer, quote_for_shell};
use crate::manifests::ManifestWorkload;

/// A new value of this annotation of a Pod template restarts the Pods.
const RESTART_ANNOTATION: &str = "plimsoll.dev/restart";

#[derive(Debug)]
pub(crate) struct StartStep {
    pub(crate) late_start: LateStart,
    /// The operator's resource if Plimsoll knows its kind, and otherwise the workload.
    target: ObjectRef,
    stamp: String,
}

impl StartStep {
    /// `is_enforced` is false if no webhook patches the Pods of the namespace.
    pub(crate) fn new(workload: &ManifestWorkload, mut late_start: LateStart, is_enforced: bool) -> Self {
        late_start.reaches_new_pods &= is_enforced;
        let stamp = workload.written_object()["metadata"]["resourceVersion"].as_str().unwrap_or("1");
        Self { late_start, target: workload.name().clone(), stamp: stamp.to_owned() }
    }

    pub(crate) fn describe(&self) -> String {
        match (self.late_start.delivery, self.late_start.reaches_new_pods) {
            (Some(_), true) => {
                "roll it out, so that the webhook gives its Pods their maxmemory at each start".to_owned()
            }
            (None, true) => "replace its Pods, so that the webhook gives them their maxmemory at each start".to_owned(),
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

    /// Returns the command that replaces `pods`; `None` if that would not help, or needs care.
    pub(crate) fn format_command(
        &self,
        pods: &[String],
        restart: Option<&RedisChange>,
        cluster_options: &str,
    ) -> Option<String> {
        if !self.late_start.reaches_new_pods {
            return None;
        }
        let place = format!("-n {}{cluster_options}", quote_for_shell(&self.target.namespace));
        let kind = self.target.kind.to_lowercase();
        if let Some(delivery) = self.late_start.delivery {
            // Other operators have kinds of the same name.
            let target = quote_for_shell(&format!("{kind}.{}/{}", self.target.group(), self.target.name));
            let patch = Pointer::new(delivery.pod_annotations).nest(json!({RESTART_ANNOTATION: self.stamp}));
            return Some(format!(
                "kubectl patch {target} {place} --type=merge -p {}",
                quote_for_shell(&patch.to_string())
            ));
        }
        if !restart.is_some_and(|restart| restart.notes.is_empty()) {
            return None;
        }
        let target = quote_for_shell(&format!("{kind}/{}", self.target.name));
        let mut lines = Vec::new();
        for pod in pods {
            let pod = quote_for_shell(pod);
            lines.push(format!(
                "kubectl delete pod {pod} {place} && kubectl rollout status {target} {place} --timeout=10m"
            ));
        }
        Some(lines.join(" && "))
    }
}
