//! Sums up the Deployments of a namespace for the check of its ResourceQuotas, which counts them all, Redis or not.
//!
//! That check reads the Pods that they have yet to create, and the first Deployment whose rollout would not fit.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::kubernetes::Snapshot;
use crate::kubernetes::capacity::{
    WorkloadPods, count_extra_pods_during_rollout, count_pods_on_current_template, parse_quantity_as_bytes,
    strip_fields_irrelevant_to_quota,
};

/// The maximum length of an indexed Pod spec. It holds the amounts of about twenty containers.
const MAX_SPEC_BYTES: usize = 2048;

/// What a quota counts of one Deployment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DeploymentPods {
    /// The reduced Pod spec, as JSON. Pods with the same text take the same amount of every quota.
    spec: Box<str>,
    counts: PodCounts,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct PodCounts {
    desired: u64,
    created: u64,
    /// The extra Pods of a rollout.
    surge: u64,
}

/// The Deployments with the same Pod spec.
#[derive(Default)]
struct Group {
    largest_surge: u64,
    /// The sum of those that are not listed by name.
    rest: PodCounts,
}

impl DeploymentPods {
    /// Reads a stored Deployment; `None` if its Pod spec is missing or too large.
    pub(super) fn read(mut deployment: Value) -> Option<Self> {
        let inventory = Snapshot::new();
        let pods = WorkloadPods::from_workload(&deployment, &inventory);
        let (desired, affinity_matters) = (pods.pod_count, pods.has_cross_namespace_affinity());
        let counts = PodCounts {
            desired,
            created: count_pods_on_current_template(&deployment).min(desired),
            surge: count_extra_pods_during_rollout(&deployment, desired).min(desired),
        };
        strip_fields_irrelevant_to_quota(&mut deployment);
        let spec = deployment.pointer_mut("/spec/template/spec")?;
        if !affinity_matters {
            spec.as_object_mut()?.shift_remove("affinity");
        }
        for container in spec.get_mut("containers").and_then(Value::as_array_mut).into_iter().flatten() {
            remove_amounts_beside_memory(container);
        }
        let spec = spec.to_string();
        (spec.len() <= MAX_SPEC_BYTES).then(|| Self { spec: spec.into(), counts })
    }
}

/// Other amounts only take a Pod out of the class `BestEffort`, which memory does too.
fn remove_amounts_beside_memory(container: &mut Value) {
    for at in ["/resources/requests", "/resources/limits"] {
        if let Some(amounts) = container.pointer_mut(at).and_then(Value::as_object_mut)
            && amounts.get("memory").and_then(parse_quantity_as_bytes) > Some(0)
        {
            amounts.retain(|resource, _| resource == "memory");
        }
    }
}

/// Returns a few Deployments that take the same of every quota as `deployments`, which are sorted by name.
///
/// One keeps its name if `is_kept` says so, or if its rollout needs more Pods than those before it with the same spec.
/// The others can't be the first that does not fit, so they are added up into one Deployment for each spec.
pub(super) fn summarize_deployments(
    namespace: &str,
    deployments: &[(&str, &DeploymentPods)],
    is_kept: impl Fn(&str) -> bool,
) -> Vec<Arc<Value>> {
    let mut groups: BTreeMap<&str, Group> = BTreeMap::new();
    let mut summary = Vec::new();
    for &(name, pods) in deployments {
        let group = groups.entry(&*pods.spec).or_default();
        if is_kept(name) {
            summary.push(build_deployment(namespace, name, &pods.spec, pods.counts));
        } else if pods.counts.surge > group.largest_surge {
            group.largest_surge = pods.counts.surge;
            summary.push(build_deployment(namespace, name, &pods.spec, pods.counts));
        } else {
            group.rest.desired = group.rest.desired.saturating_add(pods.counts.desired);
            group.rest.created = group.rest.created.saturating_add(pods.counts.created);
        }
    }
    for (number, (spec, group)) in groups.into_iter().enumerate() {
        // No object can have this name, and no message shows it, since its rollout needs no room.
        summary.push(build_deployment(namespace, &format!("others {number}"), spec, group.rest));
    }
    summary
}

fn build_deployment(namespace: &str, name: &str, spec: &str, counts: PodCounts) -> Arc<Value> {
    let spec: Value = serde_json::from_str(spec).unwrap_or_default();
    Arc::new(json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "replicas": counts.desired,
            "strategy": {"rollingUpdate": {"maxSurge": counts.surge}},
            "template": {"spec": spec},
        },
        "status": {"updatedReplicas": counts.created},
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::capacity::RequestsOrLimits;
    use crate::kubernetes::text_at;

    /// Returns Deployments of three sizes, which differ in all else.
    fn build_namespace(count: u64) -> Vec<Arc<Value>> {
        let mut deployments = Vec::new();
        for number in 0..count {
            let name = format!("app-{number:04}");
            let requests = json!({"cpu": format!("{}m", number + 1), "memory": format!("{}Mi", 64 << (number % 3))});
            let term = json!({"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": name}}});
            let affinity = json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}});
            let containers = json!([{"name": name, "resources": {"requests": requests}}]);
            let strategy = if number % 5 == 0 { "Recreate" } else { "RollingUpdate" };
            deployments.push(Arc::new(json!({
                "apiVersion": "apps/v1", "kind": "Deployment",
                "metadata": {"name": name, "namespace": "shop", "generation": 2},
                "spec": {
                    "replicas": number % 11, "strategy": {"type": strategy},
                    "template": {"spec": {"affinity": affinity, "containers": containers}},
                },
                "status": {"observedGeneration": 1 + number % 2, "updatedReplicas": number % 7},
            })));
        }
        deployments
    }

    fn summarize(deployments: &[Arc<Value>], kept: &str) -> Vec<Arc<Value>> {
        let pods: Vec<_> = deployments.iter().map(|one| DeploymentPods::read(Value::clone(one)).unwrap()).collect();
        let named: Vec<_> = deployments.iter().map(|one| text_at(one, "/metadata/name")).zip(&pods).collect();
        summarize_deployments("shop", &named, |name| name == kept)
    }

    /// Returns the bytes of all Pods and of those yet to create, and the first Deployment whose rollout exceeds `room`.
    fn count_as_a_quota(deployments: &[Arc<Value>], reviewed: &str, room: u64) -> (u64, u64, Option<String>) {
        let inventory = Snapshot::new();
        let (mut all, mut waiting, mut blocked) = (0, 0, None);
        for deployment in deployments {
            let name = text_at(deployment, "/metadata/name");
            if name == reviewed {
                continue;
            }
            let pods = WorkloadPods::from_workload(deployment, &inventory);
            let bytes = pods.effective_memory_bytes_per_pod(RequestsOrLimits::Requests);
            all += bytes * pods.pod_count;
            waiting += bytes * pods.pod_count.saturating_sub(count_pods_on_current_template(deployment));
            let surge = count_extra_pods_during_rollout(deployment, pods.pod_count).min(pods.pod_count);
            if blocked.is_none() && bytes * surge > room {
                blocked = Some(name.to_owned());
            }
        }
        (all, waiting, blocked)
    }

    #[test]
    fn a_summary_takes_the_same_of_a_quota_and_names_the_same_rollout() {
        let deployments = build_namespace(150);
        for reviewed in ["new", "app-0001", "app-0032", "app-0149"] {
            let summary = summarize(&deployments, reviewed);
            for room in (0..14).map(|steps: u64| steps * (64 << 20)) {
                let expected = count_as_a_quota(&deployments, reviewed, room);
                assert_eq!(count_as_a_quota(&summary, reviewed, room), expected, "{reviewed}, {room}");
            }
        }
    }

    #[test]
    fn a_summary_does_not_grow_with_its_namespace() {
        let [few, many] = [150, 1500].map(|count| summarize(&build_namespace(count), "").len());
        assert!(few == many && many <= 12, "{few}, {many}");
    }

    #[test]
    fn a_spec_keeps_what_the_scopes_of_a_quota_read() {
        let term = json!({"topologyKey": "zone", "namespaces": ["other"]});
        let spec = json!({
            "affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}},
            "containers": [{"resources": {"requests": {"cpu": "1", "memory": "0"}}}],
            "priorityClassName": "high", "runtimeClassName": "kata",
        });
        let deployment = json!({"kind": "Deployment", "metadata": {"name": "a"}, "spec": {"template": {"spec": spec}}});
        assert_eq!(summarize(&[Arc::new(deployment)], "")[0]["spec"]["template"]["spec"], spec);
    }

    #[test]
    fn a_large_spec_is_not_indexed() {
        let containers = vec![json!({"resources": {"limits": {"memory": "1Gi"}}}); 100];
        assert_eq!(DeploymentPods::read(json!({"spec": {"template": {"spec": {"containers": containers}}}})), None);
    }
}
