//! Pods at the door: bare ones, those of controllers, and those whose resources change in place.

use serde_json::{Value, json};

use super::{POD, SET, bare, child, container, denied, ours, too_much};
use crate::cluster::manifests::{Release, list, sentinels};
use crate::cluster::other_hook::OtherHook;
use crate::cluster::webhook::{PRODUCTION, Webhook, baseline, production, with_controllers};
use crate::support::control_plane::{PATIENCE, wait_until};

#[test]
fn a_bare_pod_is_patched_and_denied_as_a_workload() {
    let Some(webhook) = production("a_bare_pod_is_patched_and_denied_as_a_workload") else { return };
    let namespace = webhook.namespace("bare-pods");
    let told = webhook.cluster.apply(&namespace, &bare("cart", &Release::new("cart").args).to_string()).stderr;
    let stored = container(webhook.cluster, "pod", &namespace, "cart");
    assert_eq!(stored["args"], ours("768mb"), "{told}");
    assert_eq!(stored["resources"]["requests"]["memory"], "1Gi");
    let told = denied(webhook.cluster, &namespace, &bare("other", &too_much()), &[]);
    assert!(
        told.contains(
            "\"pods.validate.plimsoll.dev\" denied the request: Plimsoll refused Pod other.\nmaxmemory-above-ratio: "
        ),
        "{told}"
    );
}

/// What a VerticalPodAutoscaler does: the controller's template stays, the Pod gets other limits on its way in.
#[test]
fn pod_maxmemory_follows_a_limit_changed_by_another_webhook() {
    let Some(webhook) = baseline("pod_maxmemory_follows_a_limit_changed_by_another_webhook") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("autoscaled");
    let _vpa = OtherHook::start(cluster, "aaa-autoscaler", &namespace, POD, "512Mi");
    // A new configuration is seen after a moment.
    wait_until("the other webhook", PATIENCE, || {
        let probe = bare("probe", &json!(["--maxmemory", "100mb"])).to_string();
        let args = ["create", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        let seen: Value = serde_json::from_str(&cluster.kubectl(&args, &probe).done()).unwrap();
        let limit = &seen["spec"]["containers"][0]["resources"]["limits"]["memory"];
        if limit == "512Mi" { Ok(()) } else { Err(limit.to_string()) }
    });
    let set = Release::new("cart");
    let mut deployment = Release::new("web").set();
    deployment["kind"] = json!("Deployment");
    deployment["spec"].as_object_mut().unwrap().remove("serviceName");
    cluster.apply(&namespace, &list(&[set.service(), set.set(), deployment]));
    for (kind, name) in [("statefulset", "cart"), ("deployment", "web")] {
        assert_eq!(container(cluster, kind, &namespace, name)["args"], ours("768mb"), "{kind}: its own limit is 1Gi");
        let pod = child(cluster, &namespace, name);
        let stored = &pod["spec"]["containers"][0];
        assert_eq!(stored["resources"]["limits"]["memory"], "512Mi", "{kind}");
        assert_eq!(stored["args"], ours("384mb"), "{kind}");
    }
}

/// One that runs after ours is no reason for a maxmemory that does not fit: the API server asks us again.
#[test]
fn maxmemory_follows_a_limit_set_by_a_later_webhook() {
    let Some(webhook) = baseline("maxmemory_follows_a_limit_set_by_a_later_webhook") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("reinvoked");
    let _later = OtherHook::start(cluster, "zzz-later", &namespace, SET, "2Gi");
    let release = Release::new("cart");
    cluster.apply(&namespace, &release.service().to_string());
    wait_until("the other webhook", PATIENCE, || {
        let args = ["create", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        let seen = cluster.kubectl(&args, &release.set().to_string()).done();
        if seen.contains("\"2Gi\"") { Ok(()) } else { Err(seen) }
    });
    cluster.apply(&namespace, &release.set().to_string());
    let stored = container(cluster, "statefulset", &namespace, "cart");
    assert_eq!(stored["resources"]["limits"]["memory"], "2Gi");
    assert_eq!(stored["args"], ours("1536mb"));
    let mark =
        cluster.get("statefulset", &namespace, "cart")["metadata"]["annotations"]["plimsoll.dev/applied"].clone();
    assert!(mark.as_str().unwrap().contains(r#""set":"1536mb","limit":"2Gi""#), "{mark}");
}

fn limit_range(memory: &str) -> String {
    json!({
        "apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "memory"},
        "spec": {"limits": [{"type": "Container", "default": {"memory": memory}, "defaultRequest": {"memory": memory}}]},
    })
    .to_string()
}

#[test]
fn pod_maxmemory_follows_the_limit_range_default() {
    let Some(webhook) = baseline("pod_maxmemory_follows_the_limit_range_default") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("limit-range");
    cluster.apply(&namespace, &limit_range("1Gi"));
    let release = Release::new("cart");
    let mut set = release.set();
    set["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
    let told = cluster.apply(&namespace, &list(&[release.service(), set])).stderr;
    assert!(!told.contains("memory-limit-missing") && !told.contains("memory-request-missing"), "{told}");
    assert_eq!(container(cluster, "statefulset", &namespace, "cart")["args"], ours("768mb"), "{told}");
    let first = child(cluster, &namespace, "cart");
    assert_eq!(first["spec"]["containers"][0]["args"], ours("768mb"));
    assert_eq!(first["spec"]["containers"][0]["resources"]["limits"]["memory"], "1Gi");

    cluster.apply(&namespace, &limit_range("512Mi"));
    wait_until("the API server's plugin to see it", PATIENCE, || {
        let probe = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "probe"}, "spec": {"containers": [{"name": "web", "image": "web"}]}});
        let args = ["create", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        let seen = cluster.kubectl(&args, &probe.to_string()).done();
        if seen.contains("\"512Mi\"") { Ok(()) } else { Err(seen) }
    });
    cluster.kubectl(&["delete", "pod", "cart-0", "-n", &namespace], "").done();
    let next = child(cluster, &namespace, "cart");
    assert_ne!(next["metadata"]["uid"], first["metadata"]["uid"]);
    assert_eq!(next["spec"]["containers"][0]["resources"]["limits"]["memory"], "512Mi");
    assert_eq!(next["spec"]["containers"][0]["args"], ours("384mb"));
}

#[test]
fn pod_resize_below_maxmemory_plus_overhead_is_denied() {
    const TEST: &str = "pod_resize_below_maxmemory_plus_overhead_is_denied";
    let Some(webhook) = production(TEST) else { return };
    let cluster = webhook.cluster;
    if cluster.is_older_than(33, TEST) {
        return;
    }
    let namespace = webhook.namespace("resized");
    let release = Release::new("cart");
    cluster.apply(&namespace, &release.manifest());
    assert_eq!(child(cluster, &namespace, "cart")["spec"]["containers"][0]["args"], ours("768mb"));
    let resize = |memory: &str| {
        let resources = json!({"requests": {"memory": memory}, "limits": {"memory": memory}});
        let patch = json!({"spec": {"containers": [{"name": "redis", "resources": resources}]}}).to_string();
        cluster.kubectl(&["patch", "pod", "cart-0", "-n", &namespace, "--subresource", "resize", "-p", &patch], "")
    };
    // 1.1 x 768 + 12 = 856.8 MiB
    let refused = resize("856Mi");
    assert!(!refused.ok);
    let expected = "webhook \"resize.validate.plimsoll.dev\" denied the request: Plimsoll refused this change to Pod cart-0.\n\
                    maxmemory-above-ratio: ";
    assert!(refused.stderr.contains(expected), "{}", refused.stderr);
    let limit = || child(cluster, &namespace, "cart")["spec"]["containers"][0]["resources"]["limits"]["memory"].clone();
    assert_eq!(limit(), "1Gi");
    let passes = resize("857Mi");
    assert!(passes.ok && passes.stderr.contains("Warning: Plimsoll: maxmemory-above-ratio: "), "{}", passes.stderr);
    assert_eq!(limit(), "857Mi");
    assert!(resize("2Gi").ok);
    assert_eq!(child(cluster, &namespace, "cart")["spec"]["containers"][0]["args"], ours("768mb"), "never patched");
}

#[test]
fn ephemeral_containers_and_the_removal_of_finalizers_pass() {
    let Some(webhook) = production("ephemeral_containers_and_the_removal_of_finalizers_pass") else { return };
    let cluster = webhook.cluster;
    let namespace = cluster.namespace("let-through");
    let mut pod = bare("cart", &too_much());
    pod["metadata"]["finalizers"] = json!(["tests.example/held"]);
    let mut set = Release { args: too_much(), ..Release::new("ledger") }.set();
    set["metadata"]["finalizers"] = json!(["tests.example/held"]);
    cluster.apply(&namespace, &list(&[pod, set]));
    webhook.cover(&namespace);
    let kubectl = |args: &[&str]| cluster.kubectl(&[args, &["-n", &namespace]].concat(), "");
    let ran = kubectl(&["debug", "pod/cart", "--image=redis:7.4", "--container=look", "--attach=false"]);
    assert!(ran.ok, "{}", ran.stderr);
    assert_eq!(cluster.get("pod", &namespace, "cart")["spec"]["ephemeralContainers"][0]["name"], "look");
    let worse = r#"[{"op": "replace", "path": "/spec/template/spec/containers/0/args/5", "value": "4gb"}]"#;
    let worsen = || kubectl(&["patch", "statefulset/ledger", "--type=json", "-p", worse]);
    let ran = worsen();
    assert!(!ran.ok && ran.stderr.contains("maxmemory-above-ratio"), "{}{}", ran.stdout, ran.stderr);
    kubectl(&["delete", "statefulset/ledger", "--wait=false"]).done();
    worsen().done(); // Whatever an update of what is being deleted holds: to deny it could hang the deletion.
    for object in ["pod/cart", "statefulset/ledger"] {
        kubectl(&["delete", object, "--wait=false"]).done();
        let ran = kubectl(&["patch", object, "--type=merge", "-p", r#"{"metadata":{"finalizers":null}}"#]);
        assert!(ran.ok && !ran.stderr.contains("Warning"), "{object}: {}", ran.stderr);
        kubectl(&["wait", "--for=delete", object, "--timeout=80s"]).done();
    }
}

/// The template stood before Plimsoll came; a denied Pod would turn the drain of a node into an outage.
#[test]
fn pods_of_an_existing_noncompliant_template_are_admitted_unchanged() {
    let Some(cluster) = with_controllers("pods_of_an_existing_noncompliant_template_are_admitted_unchanged") else {
        return;
    };
    let webhook = Webhook::start(cluster, "children", PRODUCTION);
    let namespace = cluster.namespace("children");
    let release = Release { args: too_much(), ..Release::new("ledger") };
    cluster.apply(&namespace, &release.manifest());
    let first = child(cluster, &namespace, "ledger");
    webhook.cover(&namespace);
    let told = denied(cluster, &namespace, &bare("probe", &too_much()), &["--dry-run=server"]);
    assert!(told.contains("maxmemory-above-ratio"), "{told}");
    let warned = || webhook.reviews(&[r#"kind="Pod""#, r#"result="warned""#]);
    let before = warned();
    cluster.kubectl(&["delete", "pod", "ledger-0", "-n", &namespace], "").done();
    let next = wait_until("the next Pod", PATIENCE, || {
        let next = child(cluster, &namespace, "ledger");
        if next["metadata"]["uid"] == first["metadata"]["uid"] { Err("the old one".to_owned()) } else { Ok(next) }
    });
    assert_eq!(next["spec"]["containers"][0]["args"], too_much());
    assert_eq!(next["spec"]["containers"][0]["resources"]["requests"]["memory"], "256Mi", "nothing of it is touched");
    assert!(warned() > before, "it was asked, and did not stop it");
}

#[test]
fn a_deployment_is_not_scaled_below_three_sentinels() {
    let Some(webhook) = production("a_deployment_is_not_scaled_below_three_sentinels") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("scaled-deployment");
    let objects = sentinels(|objects| {
        objects[2]["kind"] = json!("Deployment");
        objects[2]["spec"].as_object_mut().unwrap().remove("serviceName");
    });
    cluster.apply(&namespace, &list(&objects));
    let scale =
        |to: &str| cluster.kubectl(&["scale", "deployment/votes", "-n", &namespace, &format!("--replicas={to}")], "");
    let refused = scale("2");
    assert!(!refused.ok && refused.stderr.contains(" votes.\ntoo-few-sentinels: "), "{}", refused.stderr);
    assert_eq!(cluster.get("deployment", &namespace, "votes")["spec"]["replicas"], 3);
    scale("5").done();
    let off = scale("0");
    assert!(off.ok, "{}", off.stderr);
    assert_eq!(cluster.get("deployment", &namespace, "votes")["spec"]["replicas"], 0);
}
