//! The chart's `MutatingAdmissionPolicy` applies the maxmemory and the request of a plan, on a real API server.

use serde_json::{Value, json};

use super::manifests::{Release, list, without_namespace};
use super::webhook::{Serve, Webhook, with_controllers};
use crate::support::chart::CHART;
use crate::support::control_plane::{ControlPlane, PATIENCE, shared_with_helm, wait_until};
use crate::support::plans::child_of;
use crate::support::policy::{RULES_IN_CLUSTER_TESTS, only, policy_file};
use crate::support::releases::documents;

const OVERLAID: &str = include_str!("../../fixtures/releases/bitnami-standalone.yaml");
/// Other tests share the API server, so the policy is bound to Pods with this label.
const LABEL: &str = "plan-policy";
const APPLIED: &str = "/metadata/annotations/plimsoll.dev~1plan-applied";
const MEMORY: &str = "/metadata/annotations/plimsoll.dev~1plan-memory";
const REQUEST: &str = "/spec/containers/0/resources/requests/memory";

/// Returns a StatefulSet for each way of a maxmemory, and one with two servers.
fn sets() -> Vec<Value> {
    let script =
        "echo 'größer'\nif [ \"$HOSTNAME\" = a ]; then exec redis-server --save ''; fi\nexec redis-server --save ''\n";
    let stack = json!("redis/redis-stack-server:7.4.0-v3");
    let ways = [
        ("args", json!({})),
        ("script", json!({"command": ["sh", "-c", script], "args": null})),
        ("new-env", json!({"image": stack, "args": null})),
        ("env", json!({"image": stack, "args": null, "env": [{"name": "REDIS_ARGS", "value": "--appendonly no\n"}]})),
    ];
    let mut sets = without_namespace(OVERLAID);
    for (name, fields) in ways {
        let mut set = Release::new(name).set();
        json_patch::merge(&mut set["spec"]["template"]["spec"]["containers"][0], &fields);
        sets.push(set);
    }
    let mut two = Release::new("two").set();
    let mut second = two["spec"]["template"]["spec"]["containers"][0].clone();
    json_patch::merge(&mut second, &json!({"name": "second", "args": ["--port", "6380", "--save", ""], "ports": null}));
    two["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap().push(second);
    sets.push(two);
    sets
}

fn install_policy(cluster: &ControlPlane) {
    let values = "--set=planPolicy.enabled=true,webhook.enabled=false,crds.install=false";
    let rendered = cluster.helm(&["template", "tests", CHART, "--validate", values]);
    let mut objects = documents(&rendered.done());
    objects[1]["spec"]["matchResources"] = json!({"objectSelector": {"matchLabels": {LABEL: "yes"}}});
    cluster.kubectl(&["apply", "-f", "-"], &list(&objects)).done();
}

/// Returns the Pod that the StatefulSet's controller would store.
#[track_caller]
fn create(cluster: &ControlPlane, namespace: &str, pod: &Value) -> Value {
    let controller = "--as=system:serviceaccount:kube-system:statefulset-controller";
    let create = ["create", "--dry-run=server", "--validate=false", controller, "-n", namespace, "-o=json", "-f", "-"];
    serde_json::from_str(&cluster.kubectl(&create, &pod.to_string()).done()).unwrap()
}

fn pod_of(set: &Value, is_bound: bool) -> Value {
    let mut pod = child_of(set);
    pod["metadata"]["namespace"] = Value::Null;
    pod["metadata"]["ownerReferences"][0]["uid"] = set["metadata"]["uid"].clone();
    pod["metadata"]["labels"][LABEL] = json!(if is_bound { "yes" } else { "no" });
    for claim in set["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten() {
        let volume = json!({"name": claim["metadata"]["name"], "persistentVolumeClaim": {"claimName": "data"}});
        pod["spec"]["volumes"].as_array_mut().unwrap().insert(0, volume);
    }
    pod
}

#[test]
fn mutating_admission_policy_applies_the_plan_without_the_webhook() {
    const TEST: &str = "mutating_admission_policy_applies_the_plan_without_the_webhook";
    let Some(cluster) = shared_with_helm(TEST).and_then(|_| with_controllers(TEST)) else { return };
    if cluster.is_older_than(34, TEST) {
        return;
    }
    install_policy(cluster);
    let policy = policy_file("plan-policy", &only("baseline", &RULES_IN_CLUSTER_TESTS, "writeTo: pods"));
    let mut webhook = Webhook::start(cluster, "plan-policy", Serve::policy(&policy));
    let (namespace, uncovered) = (webhook.namespace("plan-policy"), cluster.namespace("plan-policy-alone"));
    cluster.apply(&namespace, &list(&sets()));
    let args = cluster.get("statefulset", &namespace, "args");
    wait_until("the policy", PATIENCE, || {
        let create = ["create", "--dry-run=server", "-n", &uncovered, "-o=json", "-f", "-"];
        let ran = cluster.kubectl(&create, &pod_of(&args, true).to_string());
        if ran.stdout.contains("plan-applied") { Ok(()) } else { Err(ran.stderr) }
    });
    for name in ["args", "script", "new-env", "env", "two", "ledger-master"] {
        let set = cluster.get("statefulset", &namespace, name);
        let [alone, both, webhook] = [(&uncovered, true), (&namespace, true), (&namespace, false)]
            .map(|(namespace, is_bound)| create(cluster, namespace, &pod_of(&set, is_bound)));
        assert_eq!([alone.pointer(APPLIED).unwrap(), both.pointer(APPLIED).unwrap()], ["policy", "webhook"], "{name}");
        assert_eq!(both["spec"], webhook["spec"], "{name}: nothing is doubled");
        assert_eq!(maxmemories(&alone), maxmemories(&webhook), "{name}");
        assert_eq!(alone["spec"]["volumes"], webhook["spec"]["volumes"], "{name}");
        assert_eq!(alone.pointer(REQUEST), webhook.pointer(REQUEST), "{name}");
    }
    assert_changed_pods_get_nothing(cluster, &uncovered, &pod_of(&args, true));

    let mut labelled = Release::new("evicted").set();
    labelled["spec"]["template"]["metadata"]["labels"][LABEL] = json!("yes");
    cluster.apply(&namespace, &labelled.to_string());
    wait_until("the first Pod", PATIENCE, || cluster.try_get("pod", &namespace, "evicted-0"));
    webhook.kill();
    cluster.kubectl(&["delete", "pod", "evicted-0", "-n", &namespace], "").done();
    let pod = wait_until("the next Pod", PATIENCE, || cluster.try_get("pod", &namespace, "evicted-0"));
    assert_eq!([pod.pointer(APPLIED).unwrap(), pod.pointer(REQUEST).unwrap()], ["policy", "1Gi"]);
    assert_eq!(maxmemories(&pod), [r#"maxmemory","768mb"#]);
}

/// Lists each `maxmemory` with its value in the containers and the overlay of a Pod.
fn maxmemories(pod: &Value) -> Vec<String> {
    let text = json!([pod["spec"]["containers"], pod["metadata"]["annotations"]["plimsoll.dev/maxmemory-conf"]]);
    let pattern = regex::Regex::new(r#"maxmemory[ ",]+[0-9]+mb"#).unwrap();
    let found: Vec<String> = pattern.find_iter(&text.to_string()).map(|found| found.as_str().to_owned()).collect();
    assert!(!found.is_empty(), "{pod}");
    found
}

fn assert_changed_pods_get_nothing(cluster: &ControlPlane, namespace: &str, pod: &Value) {
    let line = pod.pointer(MEMORY).unwrap().as_str().unwrap();
    for (at, value) in [
        ("/spec/containers/0/resources/limits/memory", json!("512Mi")),
        ("/spec/containers/0/resources/limits", json!({})),
        ("/spec/containers/0/args/1", json!("on")),
        ("/spec/containers/0/image", json!("memcached:1")),
        ("/metadata/ownerReferences", json!([])),
        (MEMORY, json!("redis|x")),
        (MEMORY, json!(format!("{line}\n{line}"))),
        (MEMORY, json!(line.replace("|1Gi|768mb|", "|2Gi|2048mb|"))),
    ] {
        let mut changed = pod.clone();
        *changed.pointer_mut(at).unwrap() = value;
        let stored = create(cluster, namespace, &changed);
        assert_eq!(stored.pointer(APPLIED), None, "{at}: {stored}");
    }
    let mut own_request = pod.clone();
    *own_request.pointer_mut(REQUEST).unwrap() = json!("300Mi");
    let stored = create(cluster, namespace, &own_request);
    assert_eq!((stored.pointer(REQUEST).unwrap(), maxmemories(&stored).len()), (&json!("300Mi"), 1));
}
