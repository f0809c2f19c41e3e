//! The strongest action that any policy may take for each kind of request. This cap limits the policy's action before
//! the ratchet applies.

use serde_json::Value;

use crate::engine::request::kind::{RequestKind, is_sent_by_redis_operator};
use crate::engine::verdict::Request;
use crate::kubernetes::json;
use crate::policy::Action;
use crate::rules::{self, Finding, Strongest};

const OPENSHIFT_CONTROLLER_PREFIX: &str = "system:serviceaccount:openshift-infra:";

/// Returns the strongest action that a finding may get in this kind of request.
pub(crate) fn strongest_allowed_action(kind: RequestKind, request: &Request, finding: &Finding) -> Action {
    if finding.needs.is_some() {
        return Action::Audit;
    }
    let info = rules::entry(&finding.rule).map(|entry| entry.info);
    match kind {
        // OpenShift's image trigger fills in the image. If that update is denied, the `DeploymentConfig` never starts,
        // and no user sees the denial.
        RequestKind::Workload if request.user.starts_with(OPENSHIFT_CONTROLLER_PREFIX) => Action::Warn,
        RequestKind::Workload => info.map_or(Strongest::Deny, |info| info.doors.admission).into(),
        RequestKind::Resize => info.map_or(Strongest::Audit, |info| info.at_resize.strongest(finding.severity)).into(),
        RequestKind::Scale if has_zero_replicas(&request.object) => Action::Audit, // Scaling to zero always passes.
        RequestKind::Scale => {
            // A custom rule may depend on the number of replicas, so it may deny. If the scaling didn't cause the
            // finding, the ratchet lifts the denial.
            let strongest = info.map_or(Strongest::Deny, |info| info.at_scale);
            // A denied autoscaler retries for ever.
            let cap = if is_kubernetes_controller(&request.user) { Action::Warn } else { Action::Deny };
            cap.min(strongest.into())
        }
        RequestKind::ConfigMap if finding.at.object.kind == "ConfigMap" && !is_sent_by_redis_operator(request) => {
            info.map_or(Strongest::Warn, |info| info.at_config_map).into()
        }
        // Denying a controller's child, such as a Pod, would turn the drain of a node into an outage.
        RequestKind::ConfigMap | RequestKind::Service | RequestKind::Claim | RequestKind::Child => Action::Warn,
        RequestKind::Other => Action::Off,
    }
}

fn has_zero_replicas(object: &Value) -> bool {
    json::at(object, "/spec/replicas").and_then(Value::as_u64) == Some(0)
}

fn is_kubernetes_controller(user: &str) -> bool {
    user.starts_with("system:serviceaccount:kube-system:") || user.starts_with("system:kube-")
}
