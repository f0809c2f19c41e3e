//! Workloads whose fixes are in a plan, and the Pods that a controller makes of them.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Inventory as _, ObjectRef};
use plimsoll::policy::Policies;
use serde_json::{Value, json};

use super::namespace::{Namespace, resolve};
use super::settings::TestSettings;

pub(crate) const PLAN: &str = "plimsoll.dev/plan";

pub(crate) fn writing_to(settings: TestSettings, place: &str) -> Policies {
    settings.policies_with(json!({"writeTo": place}))
}

pub(crate) fn policies_of(spec: &Value) -> Policies {
    let policy =
        json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "p"}, "spec": spec});
    Policies::parse(&[("p.yaml".to_owned(), policy.to_string())]).unwrap()
}

pub(crate) fn plan_of(workload: &Value) -> Option<&str> {
    workload["spec"]["template"]["metadata"]["annotations"][PLAN].as_str()
}

/// Returns the Pod template without the annotations of its plan.
pub(crate) fn bare_template(workload: &Value) -> Value {
    let mut template = workload["spec"]["template"].clone();
    if let Some(metadata) = template.get_mut("metadata").and_then(Value::as_object_mut) {
        if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) {
            annotations.retain(|key, _| !key.starts_with(PLAN));
        }
        metadata.retain(|_, value| *value != json!({}));
    }
    template
}

/// Returns a manifest as an apply leaves it: with the annotations of the stored plan.
pub(crate) fn with_plan_of(manifest: &Value, stored: &Value) -> Value {
    let mut merged = manifest.clone();
    for (key, value) in stored["spec"]["template"]["metadata"]["annotations"].as_object().into_iter().flatten() {
        if key.starts_with(PLAN) {
            merged["spec"]["template"]["metadata"]["annotations"][key] = value.clone();
        }
    }
    merged
}

/// Returns the Pod that a controller sends. Its owner is not among the stored objects.
pub(crate) fn child_of(workload: &Value) -> Value {
    let template = &workload["spec"]["template"];
    let mut pod =
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"]});
    pod["metadata"]["name"] = json!("child");
    pod["metadata"]["namespace"] = json!(ObjectRef::of(workload).namespace);
    pod["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "unseen", "controller": true}]);
    pod
}

/// Returns a new Pod as the mutating webhook leaves it.
pub(crate) fn admit(namespace: &Namespace, pod: &Value) -> Value {
    let request = Namespace::request(&Arc::new(pod.clone()), None);
    let verdict = resolve(&namespace.policies, Hook::Mutate, request, &mut |lookup| namespace.snapshot.answer(lookup));
    let mut admitted = pod.clone();
    json_patch::patch(&mut admitted, &verdict.patch).unwrap();
    admitted
}

/// Returns a workload with the Pod template that its Pods really have.
pub(crate) fn as_run(namespace: &Namespace, workload: &Value) -> Value {
    let mut run = workload.clone();
    if plan_of(workload).is_some() {
        let pod = admit(namespace, &child_of(workload));
        run["spec"]["template"]["spec"] = pod["spec"].clone();
        run["spec"]["template"]["metadata"]["annotations"] = pod["metadata"]["annotations"].clone();
        run["spec"]["template"] = bare_template(&run);
    }
    run
}
