//! The audit of dumps in which a Redis lacks ready Pods. The dumps are from a real control plane, with synthetic kubelet statuses.

use serde_json::{Value, json};

use crate::support::command::{conforms, piped, root};

const EARLY: &str = "2026-12-21T09:00:30Z";
const JUST_NOW: &str = "2026-12-21T11:00:00Z";

#[derive(Clone)]
struct Dump(Vec<Value>);

impl Dump {
    fn read(name: &str) -> Self {
        let text = std::fs::read_to_string(root().join(format!("tests/fixtures/not-ready/{name}.yaml"))).unwrap();
        Self(serde_saphyr::from_str::<Value>(&text).unwrap()["items"].as_array().unwrap().clone())
    }

    fn without(mut self, kind: &str) -> Self {
        self.0.retain(|object| object["kind"] != kind);
        self
    }

    /// Merges fields, written as YAML, into each object of a kind.
    fn with(mut self, kind: &str, fields: &str) -> Self {
        let patch: Value = serde_saphyr::from_str(&format!("{{{fields}}}")).unwrap();
        for object in self.0.iter_mut().filter(|object| object["kind"] == kind) {
            json_patch::merge(object, &patch);
        }
        self
    }

    fn print(&self, format: &str) -> String {
        piped(&["audit", "-A", "-o", format, "--from-dump", "-"], json!(self.0).to_string()).out
    }

    fn audit(&self) -> Value {
        let mut report: Value = serde_json::from_str(&self.print("json")).unwrap();
        conforms(&report, "check.schema.json");
        report["audit"].take()
    }

    #[track_caller]
    fn says(&self, risk: &str, words: &str) {
        let audit = self.audit();
        let current = audit["incidents"].as_array().unwrap().iter().filter(|incident| incident["current"] == true);
        assert_eq!((current.count(), &audit["risks"][0]["risk"]), (1, &json!(risk)), "{audit:#}");
        assert!(audit["incidents"][0]["message"].as_str().unwrap().contains(words), "{audit:#}");
    }

    #[track_caller]
    fn is_silent(&self) {
        let audit = self.audit();
        assert!(
            audit["incidents"].as_array().unwrap().iter().all(|incident| incident["current"] == false),
            "{audit:#}"
        );
    }
}

/// Returns a StatefulSet whose Pod a quota has refused for two hours.
fn refused() -> Dump {
    let event = "reason: FailedCreate, message: 'exceeded quota: team', \
                 involvedObject: {apiVersion: apps/v1, kind: StatefulSet, name: queue, uid: null}";
    Dump::read("never-ready").without("Pod").with("StatefulSet", "status: {replicas: 0}").with("Event", event)
}

#[test]
fn each_outage_is_named_with_its_reason() {
    for (name, risk, words) in [
        ("unbound-claim", "dying", "has no StorageClass and is not bound"),
        ("volume-in-another-zone", "dying", "didn't match PersistentVolume's node affinity"),
        ("multi-attach", "dying", "Multi-Attach error"),
        ("never-ready", "dying", "for 2 hours: container redis is not ready, and a probe gets WRONGPASS"),
        ("secret-key-missing", "dying", "couldn't find key password in Secret"),
        ("too-few-nodes", "at-risk", "didn't match pod anti-affinity rules"),
        ("rollout-stuck", "at-risk", "2 of 3 Pods ready; the rollout is stuck: Pod grid-2"),
    ] {
        Dump::read(name).says(risk, words);
        Dump::read(name).without("Event").says(risk, "Pod");
    }
}

#[test]
fn young_pods_advancing_rollouts_and_idle_sets_are_no_incident() {
    Dump::read("harmless").is_silent();
    Dump::read("unbound-claim").with("StatefulSet", "spec: {replicas: 0}").is_silent();
    refused().with("Event", &format!("firstTimestamp: '{JUST_NOW}'")).is_silent();
    refused().with("Event", "reason: SuccessfulDelete").is_silent();
    refused().without("Event").with("StatefulSet", "metadata: {generation: 2}").is_silent();
    let saving = "metadata: {deletionTimestamp: '2026-12-21T12:00:00Z', deletionGracePeriodSeconds: 10800}";
    Dump::read("never-ready").with("Pod", saving).is_silent();
    let mut advancing = Dump::read("rollout-stuck");
    advancing.0[1]["metadata"]["creationTimestamp"] = json!(JUST_NOW);
    advancing.is_silent();
}

#[test]
fn a_workload_of_any_kind_without_a_pod_is_down() {
    refused().says("dying", "missing for 2 hours: it can't be created: exceeded quota: team");
    refused().without("Event").says("dying", "has not created a missing Pod");
    let daemons = refused().with("StatefulSet", "kind: DaemonSet, status: {desiredNumberScheduled: 3}");
    daemons
        .with("Event", "involvedObject: {kind: DaemonSet}")
        .says("dying", "0 of 3 Pods ready; a Pod has been missing");
    let deployment = refused().with("StatefulSet", "kind: Deployment");
    deployment
        .clone()
        .with("Event", "involvedObject: {kind: ReplicaSet, name: queue-59f8d7c9b}")
        .says("dying", "quota");
    let failure =
        format!("{{type: ReplicaFailure, status: 'True', lastTransitionTime: '{EARLY}', message: PodSecurity}}");
    deployment
        .without("Event")
        .with("Deployment", &format!("status: {{conditions: [{failure}]}}"))
        .says("dying", "PodSecurity");
}

#[test]
fn outage_is_attributed_to_the_owning_custom_resource() {
    let owner = "{apiVersion: dragonflydb.io/v1alpha1, kind: Dragonfly, name: queue, controller: true}";
    let mut dump = Dump::read("never-ready").with("StatefulSet", &format!("metadata: {{ownerReferences: [{owner}]}}"));
    dump.0.push(json!({
        "apiVersion": "dragonflydb.io/v1alpha1", "kind": "Dragonfly", "spec": {"replicas": 1},
        "metadata": {"name": "queue", "namespace": "unready", "creationTimestamp": EARLY},
    }));
    dump.says("dying", "WRONGPASS");
    assert_eq!(dump.audit()["incidents"][0]["workload"]["kind"], "Dragonfly");
    let unmade = dump.without("StatefulSet").without("Pod");
    unmade.says("dying", "the resource has no Pod");
    unmade.with("Dragonfly", &format!("metadata: {{creationTimestamp: '{JUST_NOW}'}}")).is_silent();
}

#[test]
fn a_lost_node_is_named() {
    let dump = || Dump::read("never-ready");
    dump().with("Pod", "spec: {nodeName: node-z}").says("dying", "its node node-z is gone");
    let silent = format!("status: {{conditions: [{{type: Ready, status: Unknown, lastTransitionTime: '{EARLY}'}}]}}");
    let lost = dump().with("Node", &silent);
    lost.clone()
        .with("Pod", "status: {conditions: [{type: Ready, status: 'True'}]}")
        .says("dying", "node-b is not ready");
    lost.with("Pod", &format!("metadata: {{deletionTimestamp: '{EARLY}'}}"))
        .says("dying", "can't terminate, since its node");
}

#[test]
fn events_of_a_pod_with_another_uid_are_ignored() {
    Dump::read("never-ready")
        .with("Event", "involvedObject: {uid: other}")
        .says("dying", "does not pass its readiness probe");
}

#[test]
fn no_password_is_shown() {
    let mut dumps = vec![Dump::read("never-ready").with("Event", "message: 'probe failed: HUNTER2 hunter2: NOAUTH'")];
    for (reason, message) in [
        ("RunContainerError", "exec: \"echo requirepass hunter2\": not found"),
        ("CreateContainerError", "redis-server --requirepass hunter2"),
        ("CreateContainerError", "mount -o user=a,Password=hunter2"),
        ("ErrImagePull", "proxy http://a:hunter2@proxy refuses"),
        ("PostStartHookError", "hunter2"),
    ] {
        let status = json!({"name": "redis", "state": {"waiting": {"reason": reason, "message": message}}});
        dumps.push(Dump::read("never-ready").with("Pod", &format!("status: {{containerStatuses: [{status}]}}")));
    }
    for dump in dumps {
        dump.says("dying", "container redis");
        assert!(!dump.print("json").to_lowercase().contains("hunter2"), "{}", dump.audit());
    }
}

#[test]
fn event_message_is_truncated_and_escaped_in_every_format() {
    let message = format!("Multi-Attach <img src=x> [a](b)\n::error::x \u{1b}[2J {}", "ü".repeat(5000));
    let dump = Dump::read("multi-attach").with("Event", &format!("message: {}", json!(message)));
    for format in ["text", "short", "json", "sarif", "junit", "markdown", "html", "github"] {
        let out = dump.print(format);
        assert!(out.contains("Multi-Attach") && out.matches('ü').count() < 400, "{format}: {out}");
        assert!(!out.contains('\u{1b}') && !out.contains("\n::error::x"), "{format}: {out}");
        assert!(!["junit", "markdown", "html"].contains(&format) || !out.contains("<img src=x>"), "{format}: {out}");
        assert!(!["sarif", "markdown"].contains(&format) || !out.contains("[a](b)"), "{format}: {out}");
    }
}

#[test]
fn opstree_pods_that_start_without_maxmemory_are_reported() {
    let dump = std::fs::read_to_string(root().join("tests/fixtures/engine/late-maxmemory.yaml")).unwrap();
    let printed = piped(&["audit", "-A", "--from-dump", "-"], dump).out;
    assert!(printed.contains("Pods cart-0, cart-1, cart-2 start without maxmemory"), "{printed}");
}
