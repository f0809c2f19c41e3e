//! The fixes and warnings of a service account's request become Events, on a real API server.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::manifests::{Release, list};
use super::webhook::{BASELINE, Serve, Webhook, with_controllers};
use crate::support::command::plimsoll;
use crate::support::control_plane::{ControlPlane, PATIENCE, Ran, wait_until};
use crate::support::passwords::{CANARY, releases};
use crate::support::releases::documents;
use crate::support::settings::TestSettings;

const ARGO: [&str; 2] = ["--as=system:serviceaccount:argocd:controller", "--as-group=system:masters"];

fn sync(cluster: &ControlPlane, namespace: &str, more: &[&str], release: &Release) -> Ran {
    cluster.kubectl(&[&["apply", "-n", namespace, "-f", "-"][..], &ARGO, more].concat(), &release.manifest())
}

/// Returns the webhook's Events as `KIND/NAME REASON NOTE`, once there is one on the object `last`. They are written in order.
fn events_up_to(cluster: &ControlPlane, namespace: &str, last: &str) -> Vec<String> {
    wait_until("an Event", PATIENCE, || {
        let events = cluster.list("events", namespace)?;
        let mut lines = Vec::new();
        for event in events.iter().filter(|event| event["reportingComponent"] == "plimsoll.dev/webhook") {
            let [kind, name, reason, note] = ["/involvedObject/kind", "/involvedObject/name", "/reason", "/message"]
                .map(|at| event.pointer(at).unwrap().as_str().unwrap());
            lines.push(format!("{kind}/{name} {reason} {note}"));
        }
        lines.sort();
        if lines.iter().any(|line| line.contains(&format!("/{last} "))) { Ok(lines) } else { Err(lines.join("\n")) }
    })
}

fn count(events: &[String], start: &str) -> usize {
    events.iter().filter(|event| event.starts_with(start)).count()
}

#[test]
fn events_and_suggested_command_show_findings_omitted_from_the_warning() {
    let Some(webhook) = super::takeover_walk::resilient("workload") else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("events-of-all"));
    let args = json!(["--save", "", "--requirepass", "example"]);
    let told = sync(cluster, &namespace, &[], &Release { args, image: "redis:7", ..Release::new("cart") });
    assert!(told.ok, "{}", told.stderr);
    let others = told.stderr.split_once("also found: cart: ").unwrap().1;
    let (rules, command) = others.split_once("; `plimsoll ").unwrap();
    let audit = super::plimsoll(cluster, &command.split_once('`').unwrap().0.split(' ').collect::<Vec<_>>());
    for rule in rules.split(", ") {
        assert!(audit.out.contains(rule), "{rule}: {}{}", audit.out, audit.err);
        events_up_to(cluster, &namespace, &format!("cart RedisWarning {rule}:"));
    }
}

#[test]
fn events_are_emitted_once_per_revision_applied_by_a_service_account() {
    let Some(cluster) = with_controllers("events_are_emitted_once_per_revision_applied_by_a_service_account") else {
        return;
    };
    let mut webhook = Webhook::start(cluster, "events", BASELINE);
    let namespace = webhook.namespace("events");
    let tight = Release { args: json!(["--maxmemory", "1gb"]), request: "1Gi", ..Release::new("tight") };
    for release in [&Release::new("cart"), &tight, &Release::new("cart"), &tight] {
        sync(cluster, &namespace, &[], release).done();
    }
    sync(cluster, &namespace, &["--dry-run=server"], &Release::new("dry")).done();
    let typo = Release { args: json!(["--maxmemory-policy", "allkeys-lur"]), ..Release::new("denied") };
    assert!(sync(cluster, &namespace, &[], &typo).stderr.contains("denied the request"));
    cluster.apply(&namespace, &Release::new("by-hand").manifest());
    sync(cluster, &namespace, &[], &Release::new("first-end")).done();
    let events = events_up_to(cluster, &namespace, "first-end");
    let fixed = "Plimsoll set maxmemory of redis to 768mb; resources.requests.memory of redis to 1Gi (was 256Mi)";
    assert!(events.contains(&format!("StatefulSet/cart RedisFixed {fixed}")), "{events:#?}");
    assert_eq!(count(&events, "StatefulSet/tight RedisWarning maxmemory-above-ratio: "), 1, "{events:#?}");
    let expected = ["cart", "tight", "first-end"].map(|name| count(&events, &format!("StatefulSet/{name} ")));
    assert_eq!(expected.iter().sum::<usize>(), events.len(), "none on Pods, or for the others: {events:#?}");
    let described = cluster.kubectl(&["describe", "statefulset", "cart", "-n", &namespace], "").done();
    assert!(described.contains(fixed), "{described}");

    // Another process sees the same revision with more replicas, and then new revisions.
    webhook.restart(BASELINE, &namespace);
    let mut scaled = tight.set();
    scaled["spec"]["replicas"] = json!(0);
    cluster.kubectl(&[&["apply", "-n", namespace.as_str(), "-f", "-"][..], &ARGO].concat(), &list(&[scaled])).done();
    sync(cluster, &namespace, &[], &Release { image: "redis:7.4.2", ..tight }).done();
    sync(cluster, &namespace, &[], &Release { limit: "2Gi", ..Release::new("cart") }).done();
    sync(cluster, &namespace, &[], &Release::new("second-end")).done();
    let events = events_up_to(cluster, &namespace, "second-end");
    assert_eq!(count(&events, "StatefulSet/tight RedisWarning maxmemory-above-ratio: "), 2, "{events:#?}");
    assert_eq!(count(&events, "StatefulSet/cart RedisFixed Plimsoll set maxmemory of redis to 1536mb"), 1);

    webhook.restart(Serve::from(BASELINE).flags(&["--no-events"]), &namespace);
    sync(cluster, &namespace, &[], &Release::new("quiet")).done();
    webhook.restart(BASELINE, &namespace);
    sync(cluster, &namespace, &[], &Release::new("third-end")).done();
    assert_eq!(count(&events_up_to(cluster, &namespace, "third-end"), "StatefulSet/quiet "), 0);
}

/// Puts another account into a kubeconfig, with the role of `generate manifests --no-events`.
fn use_role_without_events(cluster: &ControlPlane, namespace: &str, kubeconfig: &Path) {
    let objects = documents(&plimsoll(&["generate", "manifests", "--mode=enforce", "--no-events"]).out);
    let mut role = objects.into_iter().find(|object| object["kind"] == "ClusterRole").unwrap();
    role["metadata"] = json!({"name": "no-events"});
    cluster.apply(namespace, &role.to_string());
    cluster.kubectl(&["create", "serviceaccount", "quiet", "-n", namespace], "").done();
    let account = format!("--serviceaccount={namespace}:quiet");
    cluster.kubectl(&["create", "clusterrolebinding", "no-events", "--clusterrole=no-events", &account], "").done();
    let token = cluster.kubectl(&["create", "token", "quiet", "-n", namespace], "").done();
    let mut config: Value = serde_json::from_str(&fs::read_to_string(kubeconfig).unwrap()).unwrap();
    config["users"][0]["user"] = json!({"token": token.trim()});
    fs::write(kubeconfig, config.to_string()).unwrap();
}

#[test]
fn forbidden_events_are_logged_once_and_stop_no_request() {
    let Some(cluster) = with_controllers("forbidden_events_are_logged_once_and_stop_no_request") else { return };
    let mut webhook = Webhook::start(cluster, "no-events", BASELINE);
    let namespace = webhook.namespace("no-events");
    use_role_without_events(cluster, &namespace, &cluster.folder().join("webhook-no-events/kubeconfig"));
    webhook.restart(BASELINE, &namespace);
    for name in ["one", "two"] {
        sync(cluster, &namespace, &[], &Release::new(name)).done();
    }
    wait_until("failed Events", PATIENCE, || {
        let metrics = webhook.metrics();
        let failed = metrics.lines().find_map(|line| line.strip_prefix(r#"plimsoll_events_total{result="failed"} "#));
        if failed.is_some_and(|count| count != "1") { Ok(()) } else { Err(format!("{failed:?}")) }
    });
    let logged = webhook.log().into_iter().filter(|line| line.to_string().contains("--no-events"));
    assert_eq!(logged.count(), 1);
}

#[test]
fn no_event_log_or_metric_holds_a_password() {
    let Some(cluster) = with_controllers("no_event_log_or_metric_holds_a_password") else { return };
    let webhook =
        Webhook::start(cluster, "passwords", Serve::from(TestSettings::recommended()).flags(&["--log-level=debug"]));
    let namespace = webhook.namespace("passwords");
    let (mut by_person, mut by_account) = (Vec::new(), Vec::new());
    for mut object in releases(&format!("x{CANARY}y")).into_iter().filter(|release| release.len() == 2).flatten() {
        object["metadata"]["namespace"] = json!(namespace);
        // Events are written slowly, so only the workloads whose own text is patched get them.
        let is_patched = ["timeout 2", "VALKEY_EXTRA_FLAGS"].iter().any(|text| object.to_string().contains(text));
        let items = if is_patched { &mut by_account } else { &mut by_person };
        items.push(object);
    }
    let create = ["create", "-n", &namespace, "-f", "-"];
    let [by_person, by_account] =
        [by_person, by_account].map(|items| json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string());
    // Some of these are denied.
    cluster.kubectl(&create, &by_person);
    cluster.kubectl(&[&create[..], &ARGO].concat(), &by_account).done();
    sync(cluster, &namespace, &[], &Release::new("last")).done();
    let events = events_up_to(cluster, &namespace, "last").join("\n");
    assert!(events.contains("livenessProbe.exec.command.2 of redis"), "{events}");
    let stored = cluster.list("statefulsets", &namespace).unwrap();
    assert!(stored.len() > 30, "{}", stored.len());
    let annotations: Value = stored.iter().map(|set| set["metadata"]["annotations"].clone()).collect();
    let [audit, adopt] = [["audit", "--details"], ["adopt", "--live-secrets"]].map(|[command, flag]| {
        let ran = super::plimsoll(cluster, &[command, flag, "-n", &namespace]);
        assert!(ran.out.contains("cache-"), "{}", ran.err);
        ran.out + &ran.err
    });
    for text in [audit, adopt, events, annotations.to_string(), json!(webhook.log()).to_string(), webhook.metrics()] {
        assert!(!text.contains(CANARY), "{text}");
    }
}
