//! Requests that are never refused for Plimsoll's absence: Argo CD's comparisons, updates that leave the spec alone, and
//! workloads that are only named after Redis.

use serde_json::{Value, json};

use super::kinds::{KINDS, install, workload};
use super::manifests::Release;
use super::webhook::{PRODUCTION, Webhook, with_controllers};
use crate::support::control_plane::{ControlPlane, PATIENCE, Ran, wait_until};
use crate::support::operators::{edited, install_definitions, resource};
use crate::support::statefulset::{config_map, statefulset};

const UNANSWERED: &str = "failed calling webhook";
const DENIED: &str = "denied the request";
const REFUSED_ARGS: [&str; 2] = ["--maxmemory", "512Mi"];
const ARGO: &str = "--field-manager=argocd-controller";
const DRY_RUN: &str = "--dry-run=server";

/// A forced server-side apply, by which Argo CD both compares and syncs.
fn apply(cluster: &ControlPlane, namespace: &str, options: &[&str], object: &Value) -> Ran {
    let apply = ["apply", "--server-side", "--force-conflicts", "-n", namespace, "-o", "json", "-f", "-"];
    cluster.kubectl(&[&apply[..], options].concat(), &object.to_string())
}

#[track_caller]
fn assert_refused(ran: &Ran, why: &str) {
    assert!(!ran.ok && ran.stderr.contains(why), "not `{why}`: {}{}", ran.stdout, ran.stderr);
}

fn failover() -> Value {
    let storage = "{persistentVolumeClaim: {metadata: {name: data}, spec: {resources: {requests: {storage: 8Gi}}}}}";
    edited(
        &resource("failover"),
        &format!("{{metadata: {{namespace: null}}, spec: {{redis: {{storage: {storage}}}}}}}"),
    )
}

#[test]
fn argo_cd_dry_run_is_never_denied_but_its_sync_can_be() {
    let Some(cluster) = with_controllers("argo_cd_dry_run_is_never_denied_but_its_sync_can_be") else { return };
    install(cluster);
    install_definitions(cluster);
    let mut webhook = Webhook::start(cluster, "argo", PRODUCTION);
    let namespace = webhook.namespace("argo");
    let send = |options: &[&str], object: &Value| apply(cluster, &namespace, options, object);
    let wrong = || statefulset("wrong").args(&REFUSED_ARGS).limit("1Gi");
    let wrong_failover = "{metadata: {name: wrong}, spec: {redis: {customConfig: [maxmemory 4gb]}}}";
    let workloads = [
        wrong().build(),
        wrong().build_as("ReplicaSet"),
        workload(KINDS[0], "wrong", &REFUSED_ARGS),
        edited(&failover(), wrong_failover),
    ];
    let policy = json!({
        "apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "argo"},
        "spec": {"priority": 7104, "match": {"namespaces": ["nowhere"]}, "rules": {"maxmemory-mising": "deny"}},
    });
    for object in workloads.iter().chain([&wrong().build_pod(), &policy]) {
        send(&[ARGO, DRY_RUN], object).done();
        assert_refused(&send(&[ARGO], object), DENIED);
        assert_refused(&send(&[DRY_RUN], object), DENIED);
    }

    // The comparison is still patched, or it would differ from what is stored.
    let mounted = statefulset("mounted").limit("1Gi").args(&["/conf/redis.conf"]).claim("data", "/data", "8Gi");
    let mounted = mounted.volume("conf", "/conf", json!({"configMap": {"name": "redis"}})).build();
    cluster.apply(&namespace, &config_map("redis", "timeout 0\n").to_string());
    cluster.apply(&namespace, &Release::new("mounted").service().to_string());
    let patched = [mounted, workload(KINDS[0], "cart", &["--save", ""]), failover()];
    for object in &patched {
        let [stored, compared] = [&[ARGO][..], &[ARGO, DRY_RUN]]
            .map(|options| serde_json::from_str::<Value>(&send(options, object).done()).unwrap());
        assert!(stored["spec"].to_string().contains("768mb"), "{stored}");
        assert_eq!(compared["spec"], stored["spec"]);
    }
    let typo = config_map("redis", "appendonly true\n");
    send(&[ARGO, DRY_RUN], &typo).done();
    assert_refused(&send(&[ARGO], &typo), DENIED);

    webhook.kill();
    for object in workloads.iter().chain(&patched) {
        send(&[ARGO, DRY_RUN], object).done();
        assert_refused(&send(&[ARGO], object), UNANSWERED);
    }
}

#[test]
fn orphaning_and_labelling_pass_with_and_without_plimsoll() {
    let Some(cluster) = with_controllers("orphaning_and_labelling_pass_with_and_without_plimsoll") else { return };
    install(cluster);
    install_definitions(cluster);
    let mut webhook = Webhook::start(cluster, "collector", PRODUCTION);
    let namespace = cluster.namespace("collector");
    let kubectl = |words: &[&str]| cluster.kubectl(&[words, &["-n", &namespace]].concat(), "");
    let dependents = |name: &str| {
        let rollout = workload(KINDS[0], name, &REFUSED_ARGS);
        [statefulset(name).build(), rollout, edited(&failover(), &format!("metadata: {{name: {name}}}"))]
    };
    // The collector learns of new kinds twice a minute. Until then it would not orphan them, and delete them later.
    for mut object in dependents("stray") {
        let owner = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "stray", "uid": "gone"});
        object["metadata"]["ownerReferences"] = json!([owner]);
        cluster.apply(&namespace, &object.to_string());
    }
    wait_until("the collector to know each kind", PATIENCE, || {
        let left = kubectl(&["get", "statefulsets,rollouts,redisfailovers", "-o", "name"]).done();
        if left.is_empty() { Ok(()) } else { Err(left) }
    });
    for name in ["up", "down"] {
        cluster.apply(&namespace, &statefulset(name).args(&REFUSED_ARGS).build_as("Deployment").to_string());
        let uid = &cluster.get("deployment", &namespace, name)["metadata"]["uid"];
        for mut object in dependents(name) {
            let owner = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": name, "uid": uid});
            object["metadata"]["ownerReferences"] = json!([owner]);
            cluster.apply(&namespace, &object.to_string());
        }
    }
    wait_until("both ReplicaSets", PATIENCE, || {
        let sets = kubectl(&["get", "replicasets", "-o", "name"]).done();
        if sets.lines().count() == 2 { Ok(()) } else { Err(sets) }
    });
    webhook.cover(&namespace);

    let kinds = "replicasets,statefulsets,rollouts,redisfailovers";
    kubectl(&["delete", "deployment/up", "--cascade=orphan", "--timeout=80s"]).done();
    let told = kubectl(&["label", "statefulset/up", "team=shop"]).stderr;
    assert!(told.contains("Warning: as before: up: maxmemory-missing"), "it is still judged: {told}");
    webhook.kill();
    kubectl(&["delete", "deployment/down", "--cascade=orphan", "--timeout=80s"]).done();
    assert_eq!(kubectl(&["get", kinds, "-o", "jsonpath={.items[*].metadata.ownerReferences}"]).done(), "");
    assert_eq!(kubectl(&["label", kinds, "--all", "tier=cache"]).done().lines().count(), 8);
    for object in ["statefulset/down", "rollout/down", "redisfailover/down"] {
        kubectl(&["patch", object, "--type=merge", "-p", r#"{"metadata":{"finalizers":["a.example/b"]}}"#]).done();
        assert_refused(&kubectl(&["annotate", object, r#"plimsoll.dev/applied={"v":1}"#]), UNANSWERED);
    }
    assert_refused(&kubectl(&["set", "image", "statefulset/down", "redis=redis:8"]), UNANSWERED);
}

#[test]
fn workload_only_named_after_redis_is_validated_but_fails_open() {
    let Some(cluster) = with_controllers("workload_only_named_after_redis_is_validated_but_fails_open") else { return };
    install(cluster);
    let mut webhook = Webhook::start(cluster, "names", PRODUCTION);
    let namespace = webhook.namespace("names");
    let of_each_kind = |container: &Value| {
        let named = || statefulset("redis-sync").label("app", "redis-sync");
        let mut objects =
            [named().build_as("Deployment"), named().build_as("ReplicaSet"), workload(KINDS[0], "redis-sync", &[])];
        for object in &mut objects {
            object["spec"]["template"]["spec"]["containers"] = json!([container]);
        }
        objects
    };
    let create = |object: &Value| apply(cluster, &namespace, &[DRY_RUN], object);

    // Only its script shows that this is a server.
    let mut script = config_map("boot", "");
    script["data"] = json!({"boot": "exec redis-server --maxmemory 512Mi\n"});
    cluster.apply(&namespace, &script.to_string());
    let mounts = json!([{"name": "boot", "mountPath": "/boot"}]);
    let hidden =
        json!({"name": "redis-sync", "image": "shop/base", "command": ["sh", "/boot/boot"], "volumeMounts": mounts});
    for mut object in of_each_kind(&hidden) {
        object["spec"]["template"]["spec"]["volumes"] = json!([{"name": "boot", "configMap": {"name": "boot"}}]);
        assert_refused(&apply(cluster, &namespace, &[], &object), "validate-open.plimsoll.dev\" denied the request");
    }

    webhook.kill();
    cluster.kubectl(&["create", "deployment", "redis-sync", "--image=nginx", DRY_RUN, "-n", &namespace], "").done();
    for container in [
        json!({"name": "redis-sync", "image": "busybox", "command": ["sh", "-c", "sleep 1000"]}),
        json!({"name": "redis-sync", "image": "shop/redis-sync:3", "args": ["--from=redis://cart:6379"]}),
    ] {
        for object in of_each_kind(&container) {
            create(&object).done();
        }
    }
    for container in [
        json!({"name": "app", "image": "redis/redis-stack-server:7.4.0-v1"}),
        json!({"name": "redis", "image": "shop/store:1"}),
        json!({"name": "app", "image": "shop/store:1", "ports": [{"containerPort": 6379}]}),
        json!({"name": "redis-sync", "image": "shop/store:1", "args": ["--maxmemory", "1gb"]}),
    ] {
        for object in of_each_kind(&container) {
            assert_refused(&create(&object), UNANSWERED);
        }
    }
}
