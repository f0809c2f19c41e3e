//! Crash loops in saved clusters: the step for an OOM kill, restarts of which the status has only the count, and probes.

use serde_json::{Value, json};

use crate::support::command::{conforms, piped};
use crate::support::statefulset::{StatefulSet, statefulset};

const NOON: &str = "2026-03-10T12:00:00Z";
const RAISE: &str = "kubectl set resources sts/cart -n shop -c redis --limits=memory=128Mi --requests=memory=128Mi";

fn audit(objects: &[Value]) -> Value {
    let mut report = piped(&["audit", "-o", "json", "--from-dump", "-"], json!(objects).to_string()).json();
    conforms(&report, "check.schema.json");
    report["audit"].take()
}

fn cart(limit: &str) -> StatefulSet {
    statefulset("cart").namespace("shop").limit(limit)
}

fn pod_of(set: StatefulSet, ordinal: u32, mut status: Value) -> Value {
    let mut pod = set.build_pod();
    pod["metadata"]["name"] = json!(format!("cart-{ordinal}"));
    pod["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cart", "controller": true}]);
    status["name"] = json!("redis");
    pod["status"] = json!({"phase": "Running", "containerStatuses": [status]});
    pod
}

fn killed(limit: &str, ordinal: u32) -> Value {
    let exit = json!({"reason": "OOMKilled", "exitCode": 137, "startedAt": NOON, "finishedAt": NOON});
    let state = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    pod_of(cart(limit), ordinal, json!({"restartCount": 6, "state": state, "lastState": {"terminated": exit}}))
}

fn list_commands(objects: &[Value]) -> Vec<String> {
    audit(objects)["nextSteps"][0]["command"].as_str().unwrap().split(" && ").map(str::to_owned).collect()
}

#[test]
fn oom_steps_delete_looping_pods_and_raise_only_a_limit_that_was_hit() {
    let [first, second] = [0, 1].map(|ordinal| format!("kubectl delete pod/cart-{ordinal} -n shop --ignore-not-found"));
    let set = cart("64Mi").replicas(2).build();
    assert_eq!(list_commands(&[set.clone(), killed("32Mi", 0), killed("64Mi", 1)]), [RAISE, &first, &second]);
    assert_eq!(list_commands(&[set.clone(), killed("32Mi", 0)]), [first]);

    let mut partitioned = set;
    partitioned["spec"]["updateStrategy"] = json!({"type": "RollingUpdate", "rollingUpdate": {"partition": 1}});
    assert_eq!(list_commands(&[partitioned.clone(), killed("64Mi", 1)]), [RAISE, &second]);
    assert!(list_commands(&[partitioned, killed("64Mi", 0)])[1].contains(r#"{"partition":0}"#));
}

#[test]
fn pod_deletion_is_not_suggested_when_data_is_on_an_empty_dir() {
    let set = cart("64Mi").args(&["--appendonly", "yes"]).volume("data", "/data", json!({"emptyDir": {}})).build();
    for limit in ["32Mi", "64Mi"] {
        assert_eq!(list_commands(&[set.clone(), killed(limit, 0)]), [""]);
    }
}

#[test]
fn crash_loop_is_detected_from_restart_count_and_events_without_last_state() {
    const KILL: &str = "Container redis failed liveness probe, will be restarted";
    const BACK_OFF: &str = "Back-off restarting failed container redis in pod cart-0_shop(1)";
    let (young, old) = ("2026-03-10T11:55:00Z", "2026-01-01T00:00:00Z");
    for (restarts, is_ready, created, note, expected) in [
        (2, false, young, KILL, Some(("probe-killed", false))),
        (2, true, old, KILL, Some(("probe-killed", false))),
        (3, false, old, KILL, Some(("probe-killed", true))),
        (2, false, old, BACK_OFF, Some(("crashed", true))),
        (4, false, young, "", Some(("crashed", true))),
        // Its node has restarted, or it has waited for a peer.
        (4, false, old, "", None),
        (1, false, young, "Container metrics failed liveness probe, will be restarted", None),
        (4, true, young, BACK_OFF, None),
    ] {
        let set = cart("64Mi").container("livenessProbe", json!({"tcpSocket": {"port": 6379}}));
        let status = json!({"restartCount": restarts, "ready": is_ready, "state": {"running": {"startedAt": NOON}}});
        let mut pod = pod_of(set.clone(), 0, status);
        pod["metadata"]["creationTimestamp"] = json!(created);
        let event = json!({
            "apiVersion": "v1", "kind": "Event", "metadata": {"name": "event", "namespace": "shop"},
            "involvedObject": {"kind": "Pod", "name": "cart-0"}, "message": note, "lastTimestamp": NOON,
        });
        let incident = audit(&[set.build(), pod, event])["incidents"][0].clone();
        assert_eq!(
            incident["kind"].as_str().zip(incident["down"].as_bool()),
            expected,
            "{restarts} {note}: {incident}"
        );
        assert_eq!(incident["reason"] == "probe-failed", note == KILL, "{incident}");
    }
}

const TIMED_OUT: &str = r#"Liveness probe failed: command timed out: "grep LOADING" timed out after 1s"#;

/// Returns an Event about a container of `cart-0`, which has happened `count` times at this time of the day.
fn event(container: &str, text: &str, time: &str, count: u32) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Event", "metadata": {"name": format!("event-{count}"), "namespace": "shop"},
        "involvedObject": {"kind": "Pod", "name": "cart-0", "fieldPath": format!("spec.containers{{{container}}}")},
        "message": text, "count": count, "lastTimestamp": format!("2026-03-10T{time}Z"),
    })
}

/// Returns the incident of a server with this liveness probe, which was killed at noon after a run of five minutes.
fn explain_kill(script: &str, events: &[Value]) -> Value {
    let probe = json!({"exec": {"command": ["sh", "-c", script]}, "initialDelaySeconds": 1});
    let set = cart("64Mi").container("livenessProbe", probe);
    let exit = json!({"reason": "Error", "exitCode": 137, "startedAt": "2026-03-10T11:55:00Z", "finishedAt": NOON});
    let status =
        json!({"restartCount": 1, "state": {"running": {"startedAt": NOON}}, "lastState": {"terminated": exit}});
    let mut objects = vec![set.clone().build(), pod_of(set, 0, status)];
    objects.extend_from_slice(events);
    audit(&objects)["incidents"][0].take()
}

#[test]
fn a_probe_is_blamed_only_for_failures_that_could_end_the_run() {
    let kill = "Container redis failed liveness probe, will be restarted";
    for (container, text, time, count, is_blamed) in [
        ("redis", TIMED_OUT, "11:59:30", 3, true),
        ("redis", kill, "11:59:30", 1, true),
        ("redis", TIMED_OUT, "12:00:02", 3, false),
        ("redis", TIMED_OUT, "11:59:30", 1, false),
        ("redis", kill, "11:54:00", 1, false),
        ("metrics", TIMED_OUT, "11:59:30", 3, false),
    ] {
        let incident = explain_kill("redis-cli ping", &[event(container, text, time, count)]);
        assert_eq!(incident["reason"] == "probe-failed", is_blamed, "{container} {text} {time} {count}: {incident}");
        assert!(is_blamed || incident["likelyCause"].is_null(), "{incident}");
    }
}

#[test]
fn a_timeout_is_blamed_only_if_the_probe_got_no_answer() {
    let no_quorum = "Liveness probe failed: NOQUORUM 1 usable Sentinels.";
    for (script, text, rule) in [
        ("redis-cli ping", TIMED_OUT, Some("probe-timeout-short")),
        ("redis-cli ping", "Liveness probe failed: Could not connect to Redis: Connection refused", None),
        ("redis-cli ping", "Liveness probe failed: ", None),
        ("redis-cli -e sentinel ckquorum cart", no_quorum, Some("liveness-depends-on-others")),
    ] {
        let events = [event("redis", TIMED_OUT, "11:56:00", 1), event("redis", text, "11:59:30", 3)];
        let incident = explain_kill(script, &events);
        assert_eq!(incident["reason"], "probe-failed", "{incident}");
        assert_eq!(incident["likelyCause"]["rule"].as_str(), rule, "{incident}");
    }
}

#[test]
fn an_event_explains_the_restarts_of_an_exporter() {
    let exporter = json!({"name": "metrics", "image": "oliver006/redis_exporter:v1.62.0",
        "livenessProbe": {"httpGet": {"path": "/metrics", "port": 9121}}});
    let mut set = cart("64Mi").build();
    set["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap().push(exporter);
    let exit = json!({"reason": "Error", "exitCode": 2, "startedAt": "2026-03-10T11:59:00Z", "finishedAt": NOON});
    let state = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    let mut pod =
        pod_of(cart("64Mi"), 0, json!({"restartCount": 6, "state": state, "lastState": {"terminated": exit}}));
    pod["status"]["containerStatuses"][0]["name"] = json!("metrics");
    let text = r#"Liveness probe failed: Get "http://10.0.0.9:9121/metrics": context deadline exceeded"#;
    let incident = audit(&[set, pod, event("metrics", text, "11:59:58", 18)])["incidents"][0].take();
    assert_eq!(incident["reason"], "probe-failed", "{incident}");
    assert!(incident["explanation"].as_str().unwrap().ends_with("no answer within its timeout"), "{incident}");
}
