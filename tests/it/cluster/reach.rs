//! Whom the API server asks us about, and what happens while we are away: other people's objects, namespaces that are
//! switched off, a webhook that is dead.

use std::collections::BTreeMap;

use serde_json::json;

use super::manifests::{Release, list, sentinels, without_namespace};
use super::webhook::{BASELINE, PRODUCTION, Serve, Webhook, baseline, root, with_controllers};
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::left_out::left_out;

/// Objects that mention Redis and are none: all of them are stored as they are. Few even reach us.
#[test]
#[ignore = "long: `make test-all` runs it"]
fn non_redis_objects_are_not_patched_warned_or_denied() {
    const TEST: &str = "non_redis_objects_are_not_patched_warned_or_denied";
    let Ok(files) = std::fs::read_dir(root().join("../shared/corpus/not-redis")) else {
        return left_out(TEST, "../shared/corpus is absent");
    };
    let Some(cluster) = with_controllers(TEST) else { return };
    let webhook = Webhook::start(cluster, "not-redis", PRODUCTION);
    let namespace = webhook.namespace("not-redis");
    let mut texts: Vec<String> = files.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap()).collect();
    texts.sort();
    assert_eq!(texts.len(), 28);
    let mut objects: Vec<_> = texts.iter().flat_map(|text| without_namespace(text)).collect();
    objects.retain(|object| object["kind"] != "RedisEnterpriseCluster");
    // Dragonfly has rules of its own. One that keeps them is left alone too.
    for object in objects.iter_mut().filter(|it| it["kind"] == "StatefulSet" && it["metadata"]["name"] == "dragonfly") {
        let container = &mut object["spec"]["template"]["spec"]["containers"][0];
        container["args"] = serde_json::json!(["--maxmemory=3gb", "--proactor_threads=2", "--aclfile=/etc/users.acl"]);
        container["readinessProbe"] = serde_json::json!({"tcpSocket": {"port": 6379}});
    }
    let mut kinds = BTreeMap::new();
    for object in &objects {
        *kinds.entry(object["kind"].as_str().unwrap()).or_insert(0_u64) += 1;
    }
    let ends = || ["patched", "warned", "denied", "error"].map(|result| webhook.reviews(&[result]));
    // Not of Pods: those come when their controllers make them.
    let judged = ["StatefulSet", "Deployment", "Service", "ConfigMap"];
    let asked = || judged.map(|kind| webhook.reviews(&[&format!("kind=\"{kind}\"")])).iter().sum::<u64>();
    let asked_before = asked();
    let before = ends();
    let told = cluster.apply(&namespace, &list(&objects)).stderr;
    let plain = cluster.namespace("not-redis-without");
    assert_eq!(told, cluster.apply(&plain, &list(&objects)).stderr, "only the API server's own warnings");
    let after = ends();
    assert_eq!(after, before, "patched, warned, denied, error");
    let asked = asked() - asked_before;
    let possible = 2 * judged.map(|kind| kinds[kind]).iter().sum::<u64>();
    assert!(asked * 2 < possible, "{asked} of {possible}");
    // `try` evaluates the match conditions itself, and asks exactly as often as this API server did, but for `workloads.retry`.
    // That repeats a review for one of these objects, with the same answer.
    let asked = asked - 1;
    let sent: Vec<_> =
        objects.iter().filter(|object| judged.iter().any(|kind| object["kind"] == *kind)).cloned().collect();
    let tried = crate::support::command::piped(&["try", "--profile", "production", "-"], list(&sent)).out;
    assert!(tried.contains(&format!("\n{asked} reviews over TLS")), "{asked}: {tried}");
    for object in &objects {
        let (kind, name) = (object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap());
        if ["StatefulSet", "Deployment", "Service", "ConfigMap"].contains(&kind) {
            let stored = cluster.get(kind, &namespace, name);
            assert!(stored["metadata"]["annotations"]["plimsoll.dev/applied"].is_null(), "{kind}/{name}");
        }
    }
}

#[test]
fn webhook_skips_kube_system_and_namespaces_with_mode_off() {
    let Some(webhook) = baseline("webhook_skips_kube_system_and_namespaces_with_mode_off") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("switched-off");
    cluster.kubectl(&["label", "namespace", &namespace, "plimsoll.dev/mode=off"], "").done();
    webhook.await_silence(&namespace);
    let release = Release::new("redis-unseen");
    // Denied everywhere else, by every profile.
    let mut refused = Release::new("redis-refused");
    refused.args = json!(["--maxmemory", "512Mi"]);
    webhook.label("kube-system");
    webhook.await_silence("kube-system");
    for namespace in [&namespace, "kube-system"] {
        for release in [&release, &refused] {
            let ran = cluster.apply(namespace, &release.manifest());
            assert!(!ran.stderr.contains("Warning"), "{}", ran.stderr);
            let stored = cluster.get("statefulset", namespace, release.name);
            assert_eq!(stored["spec"]["template"]["spec"]["containers"][0]["args"], release.args);
            assert!(stored["metadata"]["annotations"]["plimsoll.dev/applied"].is_null());
        }
    }
    cluster.kubectl(&["label", "namespace", &namespace, "plimsoll.dev/mode-"], "").done();
    webhook.await_asked(&namespace);
    let ran = cluster.kubectl(&["replace", "-n", &namespace, "-f", "-"], &refused.set().to_string());
    assert!(ran.ok, "it stands already, so the ratchet holds: {}", ran.stderr);
}

/// A trial can't stop anybody's work, whatever becomes of Plimsoll.
#[test]
fn observe_and_warn_modes_fail_open_while_the_webhook_is_down() {
    let Some(cluster) = with_controllers("observe_and_warn_modes_fail_open_while_the_webhook_is_down") else { return };
    for mode in ["observe", "warn"] {
        let mut webhook = Webhook::start(cluster, mode, Serve::from(PRODUCTION).mode(mode));
        let namespace = webhook.namespace(&format!("trial-{mode}"));
        let release = Release::new("cart");
        cluster.apply(&namespace, &release.manifest());
        webhook.kill();
        let label = ["label", "statefulset", "cart", "-n", &namespace, "team=shop"];
        cluster.kubectl(&label, "").done();
        cluster.apply(&namespace, &Release::new("other").manifest());
        let stored = cluster.get("statefulset", &namespace, "cart");
        assert_eq!(stored["spec"]["template"]["spec"]["containers"][0]["args"], release.args, "{mode} patches nothing");
    }
}

/// Killed as the kernel kills, its configurations still there.
#[test]
fn webhook_outage_blocks_new_redis_workloads_but_not_other_requests() {
    let Some(cluster) = with_controllers("webhook_outage_blocks_new_redis_workloads_but_not_other_requests") else {
        return;
    };
    let mut webhook = Webhook::start(cluster, "killed", PRODUCTION);
    let namespace = webhook.namespace("killed");
    let objects = sentinels(|_| ());
    cluster.apply(&namespace, &list(&objects));
    let release = Release::new("cart");
    let mut unrelated = Release::new("web").set();
    unrelated["spec"]["template"]["spec"]["containers"] = json!([{"name": "web", "image": "nginx:1.27"}]);

    webhook.kill();
    let apply = |manifest: &str| cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], manifest);
    let refused = apply(&release.set().to_string());
    assert!(!refused.ok, "the webhooks of workloads must not be skipped");
    assert!(refused.stderr.contains("failed calling webhook \"workloads.retry.plimsoll.dev\""), "{}", refused.stderr);
    for passes in [release.service(), objects[0].clone(), unrelated] {
        let ran = apply(&passes.to_string());
        assert!(ran.ok, "{}", ran.stderr);
    }
    let scale = |replicas: &str| cluster.kubectl(&["scale", "statefulset/votes", "-n", &namespace, replicas], "");
    scale("--replicas=2").done();
    let delete = ["delete", "statefulset/votes", "-n", &namespace, "--timeout=80s"];
    cluster.kubectl(&delete, "").done();

    webhook.revive(&namespace);
    apply(&release.set().to_string()).done();
    let stored = cluster.get("statefulset", &namespace, "cart");
    assert_eq!(stored["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"], "1Gi");

    webhook.kill();
    cluster.kubectl(&["label", "namespace", &namespace, "plimsoll.dev/mode=off"], "").done();
    // The glass is broken: a namespace that is off needs us for nothing.
    let mut other = Release::new("other");
    other.limit = "2Gi";
    wait_until("the label to be seen", PATIENCE, || {
        let ran = apply(&other.manifest());
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
}

/// With `--client-ca` the API server is answered as before, by the certificate that its configuration names.
#[test]
fn client_ca_accepts_the_api_server_certificate() {
    let Some(cluster) = with_controllers("client_ca_accepts_the_api_server_certificate") else { return };
    let authority = format!("--client-ca={}", cluster.folder().join("authority.pem").display());
    let webhook = Webhook::start(cluster, "callers", Serve::from(BASELINE).flags(&[&authority]));
    let namespace = webhook.namespace("callers");
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let stored = cluster.get("statefulset", &namespace, "cart");
    assert_eq!(stored["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"], "1Gi");
}

/// The API server refuses an object on which a match condition takes too long: sizes are asked first.
#[test]
#[ignore = "long: `make test-all` runs it"]
fn match_conditions_reject_no_object_for_its_size() {
    let Some(cluster) = with_controllers("match_conditions_reject_no_object_for_its_size") else { return };
    let webhook = Webhook::start(cluster, "large", BASELINE);
    let namespace = webhook.namespace("large");
    let variables: Vec<_> =
        (0..14_000).map(|at| json!({"name": format!("A_VARIABLE_{at:0>9}"), "value": ""})).collect();
    for (name, field, value) in [
        ("one-long-argument", "args", json!(["x".repeat(600_000)])),
        ("many-arguments", "args", json!(vec!["abc"; 100_000])),
        ("many-variables", "env", json!(variables)),
    ] {
        let container = json!({"name": "web", "image": "nginx", field: value});
        let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}});
        for (kind, spec) in [
            ("Deployment", json!({"replicas": 0, "selector": {"matchLabels": {"app": name}}, "template": template})),
            ("Pod", template["spec"].clone()),
        ] {
            let version = if kind == "Pod" { "v1" } else { "apps/v1" };
            let object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec});
            let ran = cluster.kubectl(&["create", "-n", &namespace, "-f", "-"], &object.to_string());
            assert!(ran.ok, "{kind} {name}: {}", ran.stderr);
        }
    }
    // For each label of a selector the API server reads all of them: with these it took longer than a request may.
    let selector: serde_json::Map<_, _> = (0..60_000).map(|at| (format!("k{at}"), json!("v"))).collect();
    let spec = json!({"selector": selector, "ports": [{"port": 80}]});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "many-labels"}, "spec": spec});
    let ran = cluster.kubectl(&["create", "--dry-run=server", "-n", &namespace, "-f", "-"], &service.to_string());
    assert!(ran.ok, "{}", ran.stderr);
    // A Pod's webhook is left out where a condition takes too long: that must not hide a Redis behind another container.
    let web = json!({"name": "web", "image": "nginx", "args": vec!["abc"; 100_000]});
    let redis = json!({"name": "redis", "image": "redis:7.4", "args": ["--port", "none"]});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "hidden"}, "spec": {"containers": [web, redis]}});
    let ran = cluster.kubectl(&["create", "-n", &namespace, "-f", "-"], &pod.to_string());
    // So much is more than one review may take: that is said, and a stricter policy denies it.
    assert!(ran.stderr.contains("it was not checked"), "{}", ran.stderr);
}

/// A Scale does not say what runs: only those that start no Pods can be kept away.
#[test]
fn scale_that_adds_no_pods_is_not_sent_to_the_webhook() {
    let Some(cluster) = with_controllers("scale_that_adds_no_pods_is_not_sent_to_the_webhook") else { return };
    let webhook = Webhook::start(cluster, "scales", PRODUCTION);
    let namespace = webhook.namespace("scales");
    let mut web = Release::new("web").set();
    web["spec"]["template"]["spec"]["containers"] = json!([{"name": "web", "image": "nginx:1.27"}]);
    web["spec"]["replicas"] = json!(0);
    cluster.apply(&namespace, &list(&[Release::new("cart").service(), Release::new("cart").set(), web]));
    let asked = || webhook.reviews(&[r#"kind="Scale""#]);
    let before = asked();
    // The last two start Pods. A review is counted once its answer was sent.
    for (name, replicas) in [("cart", 1), ("cart", 0), ("web", 0), ("web", 1), ("cart", 2)] {
        let replicas = format!("--replicas={replicas}");
        // A real write can conflict with the controller's update of the status, and is then reviewed again.
        let ran = cluster.kubectl(&["scale", "statefulset", name, "-n", &namespace, &replicas, "--dry-run=server"], "");
        assert!(ran.ok && ran.stderr.is_empty(), "{}", ran.stderr);
    }
    wait_until("two reviews", PATIENCE, || match asked() - before {
        2 => Ok(()),
        reviews => Err(format!("{reviews} reviews")),
    });
}
