//! Counts the extra Pods that a workload has during a rollout, and the Pods that already run its current template.

use serde_json::Value;

use crate::kubernetes::{json, scalar_to_string, text_at};

/// Returns the number of extra Pods during a rollout: `maxSurge`, with a percentage rounded up. The default is 25% for
/// a Deployment and 0 for a DaemonSet. A StatefulSet never surges, because it deletes each old Pod first.
pub(crate) fn count_extra_pods_during_rollout(workload: &Value, replicas: u64) -> u64 {
    let strategy = text_at(workload, "/spec/strategy/type");
    let (at, default) = match text_at(workload, "/kind") {
        _ if strategy == "Recreate" || text_at(workload, "/spec/updateStrategy/type") == "OnDelete" => return 0,
        "Deployment" => ("/spec/strategy/rollingUpdate/maxSurge", "25%"),
        "DeploymentConfig" => ("/spec/strategy/rollingParams/maxSurge", "25%"),
        "Rollout" if keeps_all_old_pods_until_traffic_moves(workload) => return replicas,
        "Rollout" => ("/spec/strategy/canary/maxSurge", "25%"),
        "DaemonSet" => ("/spec/updateStrategy/rollingUpdate/maxSurge", "0"),
        "CloneSet" => ("/spec/updateStrategy/maxSurge", "0"),
        _ => return 0,
    };
    let written = json::at(workload, at).filter(|surge| !surge.is_null());
    let surge = written.map_or_else(|| default.to_owned(), scalar_to_string);
    match surge.strip_suffix('%') {
        Some(share) => share.parse::<u64>().map_or(replicas, |share| replicas.saturating_mul(share).div_ceil(100)),
        None => surge.parse().unwrap_or(replicas),
    }
}

/// Returns true if an Argo Rollout keeps all old Pods until traffic has moved to the new ones.
fn keeps_all_old_pods_until_traffic_moves(rollout: &Value) -> bool {
    let strategies = ["/spec/strategy/blueGreen", "/spec/strategy/canary/trafficRouting"];
    strategies.iter().any(|at| json::at(rollout, at).is_some_and(Value::is_object))
}

/// Returns the number of Pods that run the workload's current template; 0 if the controller has not yet observed the
/// current generation.
pub(crate) fn count_pods_on_current_template(workload: &Value) -> u64 {
    let number = |at: &str| json::at(workload, at).and_then(Value::as_u64);
    if number("/status/observedGeneration") != number("/metadata/generation") {
        return 0;
    }
    count_updated_pods(workload)
}

/// Returns true while a workload's status shows an unfinished rollout, or a Pod that is not ready. `declared` is the
/// number of Pods in the spec that the status is about.
pub(crate) fn is_rolling_out(workload: &Value, declared: Option<u64>) -> bool {
    let count = |field: &str| workload["status"][field].as_u64().unwrap_or(0);
    let mut wanted = count("replicas").max(count("desiredNumberScheduled"));
    if count("observedGeneration") > 0 {
        // The status does not count a Pod that a quota refuses.
        wanted = wanted.max(declared.unwrap_or(0));
    }
    count("readyReplicas").max(count("numberReady")).min(count_updated_pods(workload)) < wanted
}

/// Returns the number of updated Pods in a workload's status, even if that status lags behind the spec.
pub(crate) fn count_updated_pods(workload: &Value) -> u64 {
    let status = &workload["status"];
    status["updatedReplicas"].as_u64().or(status["updatedNumberScheduled"].as_u64()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rounds_percentages_up_and_never_surges_a_stateful_set() {
        let surge = |kind: &str, strategy: Value, number: u64| {
            let field = if kind == "Deployment" { "strategy" } else { "updateStrategy" };
            count_extra_pods_during_rollout(&json!({"kind": kind, "spec": {field: strategy}}), number)
        };
        let rolling = |surge: Value| json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge}});
        assert_eq!([1, 4, 5].map(|number| surge("Deployment", Value::Null, number)), [1, 1, 2]);
        assert_eq!(surge("Deployment", rolling(json!("50%")), 3), 2);
        assert_eq!(surge("Deployment", rolling(json!(2)), 3), 2);
        assert_eq!(surge("Deployment", rolling(json!(0)), 3), 0);
        assert_eq!(surge("Deployment", json!({"type": "Recreate"}), 3), 0);
        assert_eq!(surge("DaemonSet", Value::Null, 3), 0);
        assert_eq!(surge("DaemonSet", rolling(json!("10%")), 3), 1);
        assert_eq!(surge("StatefulSet", json!({"rollingUpdate": {"maxUnavailable": 2}}), 3), 0);
        assert_eq!(surge("Pod", Value::Null, 1), 0);
    }

    #[test]
    fn counts_updated_pods_only_for_the_observed_generation() {
        let updated = |generation: u64, observed: u64| {
            count_pods_on_current_template(&json!({
                "metadata": {"generation": generation}, "status": {"observedGeneration": observed, "updatedReplicas": 2},
            }))
        };
        assert_eq!((updated(3, 3), updated(4, 3)), (2, 0));
        assert_eq!(count_pods_on_current_template(&json!({"status": {"updatedNumberScheduled": 5}})), 5);
        assert_eq!(count_pods_on_current_template(&json!({})), 0);
    }
}
