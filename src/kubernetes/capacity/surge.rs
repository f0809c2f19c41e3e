//! How many Pods a workload has beyond its number while it is rolled out, and how many of them are of its template of now.

use serde_json::Value;

use crate::kubernetes::{json, plain, text};

/// The Pods that are made before others go, for a workload of this many: `maxSurge`, whose share is rounded up. By default a
/// quarter for a Deployment, and none for a DaemonSet. A StatefulSet replaces one Pod after the other, whatever
/// `maxUnavailable` says: the old one goes first.
pub(crate) fn count_surge(object: &Value, number: u64) -> u64 {
    let strategy = text(object, "/spec/strategy/type");
    let (at, default) = match text(object, "/kind") {
        _ if strategy == "Recreate" || text(object, "/spec/updateStrategy/type") == "OnDelete" => return 0,
        "Deployment" => ("/spec/strategy/rollingUpdate/maxSurge", "25%"),
        "DeploymentConfig" => ("/spec/strategy/rollingParams/maxSurge", "25%"),
        "Rollout" if runs_both_versions(object) => return number,
        "Rollout" => ("/spec/strategy/canary/maxSurge", "25%"),
        "DaemonSet" => ("/spec/updateStrategy/rollingUpdate/maxSurge", "0"),
        "CloneSet" => ("/spec/updateStrategy/maxSurge", "0"),
        _ => return 0,
    };
    let written = json::at(object, at).filter(|surge| !surge.is_null());
    let surge = written.map_or_else(|| default.to_owned(), plain);
    match surge.strip_suffix('%') {
        Some(share) => share.parse::<u64>().map_or(number, |share| number.saturating_mul(share).div_ceil(100)),
        None => surge.parse().unwrap_or(number),
    }
}

/// Returns true if a Rollout keeps all old Pods until traffic has moved to the new ones.
fn runs_both_versions(rollout: &Value) -> bool {
    let strategies = ["/spec/strategy/blueGreen", "/spec/strategy/canary/trafficRouting"];
    strategies.iter().any(|at| json::at(rollout, at).is_some_and(Value::is_object))
}

/// How many of its Pods a cluster has made from the template that the object has now; none where its controller has not seen
/// the object yet.
pub(crate) fn count_updated(object: &Value) -> u64 {
    let number = |at: &str| json::at(object, at).and_then(Value::as_u64);
    if number("/status/observedGeneration") != number("/metadata/generation") {
        return 0;
    }
    number("/status/updatedReplicas").or_else(|| number("/status/updatedNumberScheduled")).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_share_is_rounded_up_and_sets_do_not_surge() {
        let surge = |kind: &str, strategy: Value, number: u64| {
            let field = if kind == "Deployment" { "strategy" } else { "updateStrategy" };
            count_surge(&json!({"kind": kind, "spec": {field: strategy}}), number)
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
    fn only_pods_of_the_template_of_now_are_known() {
        let updated = |generation: u64, observed: u64| {
            count_updated(&json!({
                "metadata": {"generation": generation}, "status": {"observedGeneration": observed, "updatedReplicas": 2},
            }))
        };
        assert_eq!((updated(3, 3), updated(4, 3)), (2, 0));
        assert_eq!(count_updated(&json!({"status": {"updatedNumberScheduled": 5}})), 5);
        assert_eq!(count_updated(&json!({})), 0);
    }
}
