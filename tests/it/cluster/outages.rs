//! Outages as a real API server, scheduler and controllers report them. Only their times are moved back.

use serde_json::{Value, json};

use super::continuous::audit as start_continuous_audit;
use super::plimsoll;
use crate::support::control_plane::{ControlPlane, PATIENCE, Place, free_port, tool, wait_until};
use crate::support::left_out::left_out;
use crate::support::plain;
use crate::support::statefulset::statefulset;

const LONG_AGO: &str = "2020-01-01T00:00:00Z";
const UNBOUND: &str = "its claim data-unbound-0 has no StorageClass and is not bound";
const CLAIM_EVENT: &str = "no persistent volumes available for this claim";
const TOO_FEW: &str = "1 node(s) didn't match pod anti-affinity rules";
const REFUSED: &str = "no PriorityClass with name absent";

#[test]
fn audit_reports_an_unbound_pvc_too_few_nodes_and_a_rejected_pod() {
    let programs = tool("kube-scheduler").and_then(|_| tool("kube-controller-manager"));
    let cluster = match programs.and_then(|_| ControlPlane::start("outages", &Place::here())) {
        Ok(cluster) => cluster,
        Err(why) => return left_out("audit_reports_an_unbound_pvc_too_few_nodes_and_a_rejected_pod", &why),
    };
    let _scheduler = cluster.start_scheduler();
    let namespace = cluster.namespace("outages");
    create_workloads(&cluster, &namespace);
    let audit = |more: &[&str]| plimsoll(&cluster, &[&["audit", "-n", &namespace], more].concat());
    let young = audit(&[]);
    assert!(!young.out.contains("What has happened"), "{}", young.out);

    let role = plimsoll(&cluster, &["generate", "rbac"]).out;
    cluster.kubectl(&["apply", "-f", "-"], &role).done();
    cluster.kubectl(&["create", "clusterrolebinding", "a", "--clusterrole=plimsoll-audit", "--user=a"], "").done();
    wait_until("the reasons", PATIENCE, || {
        move_times_back(&cluster, &namespace);
        has_all(audit(&["--as", "a"]).out, &[UNBOUND, CLAIM_EVENT, TOO_FEW, REFUSED])
    });

    cluster.kubectl(&["apply", "-f", "-"], &role.replace("events", "nodes")).done();
    wait_until("the lost right", PATIENCE, || has_all(audit(&["--as", "a"]).err, &["events can't be read"]));
    let without_events = audit(&["--as", "a"]);
    assert_eq!(without_events.code, young.code);
    has_all(without_events.out, &[UNBOUND, TOO_FEW]).unwrap();

    follow_continuously(&cluster, &namespace);
    explain_many_from_one_list(&cluster);
}

fn explain_many_from_one_list(cluster: &ControlPlane) {
    let namespace = cluster.namespace("many");
    let mut workloads = Vec::new();
    for number in 0..11 {
        let mut refused = statefulset(&format!("refused-{number}")).build();
        refused["spec"]["template"]["spec"]["priorityClassName"] = json!(format!("absent-{number}-class"));
        workloads.push(refused);
    }
    cluster.apply(&namespace, &json!({"apiVersion": "v1", "kind": "List", "items": workloads}).to_string());
    let audit = || plimsoll(cluster, &["audit", "-n", &namespace, "--all"]).out;
    wait_until("the reason of each", PATIENCE, || {
        move_times_back(cluster, &namespace);
        let out = audit();
        (0..11).try_for_each(|number| has_all(out.clone(), &[&format!("{REFUSED}-{number}-class")]))
    });
    let before = count_event_lists(cluster);
    audit();
    assert_eq!(count_event_lists(cluster) - before, 1);
}

fn count_event_lists(cluster: &ControlPlane) -> u64 {
    let metrics = cluster.api.read_text("/metrics").unwrap();
    let parts = ["apiserver_request_total{", r#"resource="events""#, r#"scope="namespace""#, r#"verb="LIST""#];
    let lines = metrics.lines().filter(|line| parts.iter().all(|part| line.contains(part)));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

fn follow_continuously(cluster: &ControlPlane, namespace: &str) {
    let address = format!("127.0.0.1:{}", free_port());
    let _audit = start_continuous_audit(cluster, "audit-outages", &["--metrics-listen", &address]);
    let metrics = || plain::get(address.parse().unwrap(), "/metrics").map(|(_, text)| text);
    let series = r#"kind="StatefulSet",workload="unbound",state="down",obstacle="volume"} 1"#;
    wait_until("the metric", PATIENCE, || has_all(metrics()?, &[series]));
    let events = cluster.kubectl(&["get", "events", "-A", "--field-selector", "reason=RedisNotReady"], "").done();
    has_all(events, &[UNBOUND, TOO_FEW]).unwrap();
    cluster.kubectl(&["scale", "sts/unbound", "-n", namespace, "--replicas=0"], "").done();
    wait_until("the end of the outage", PATIENCE, || {
        let text = metrics()?;
        if text.contains(series) { Err(text) } else { Ok(()) }
    });
}

fn has_all(text: String, parts: &[&str]) -> Result<(), String> {
    if parts.iter().all(|part| text.contains(part)) { Ok(()) } else { Err(text) }
}

fn create_workloads(cluster: &ControlPlane, namespace: &str) {
    let room = json!({"cpu": "8", "memory": "16Gi", "pods": "110"});
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": "only", "labels": {"kubernetes.io/hostname": "only"}},
        "status": {"allocatable": room, "capacity": room},
    });
    cluster.kubectl(&["create", "-f", "-"], &node.to_string()).done();
    let mut spread = statefulset("spread").replicas(2).build_as("Deployment");
    let term = json!({"labelSelector": spread["spec"]["selector"], "topologyKey": "kubernetes.io/hostname"});
    let pod = &mut spread["spec"]["template"]["spec"];
    pod["affinity"] = json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}});
    // The node has no kubelet, so it is tainted.
    pod["tolerations"] = json!([{"operator": "Exists"}]);
    let mut refused = statefulset("refused").build();
    refused["spec"]["template"]["spec"]["priorityClassName"] = json!("absent");
    for workload in [statefulset("unbound").claim("data", "/data", "4Gi").build(), spread, refused] {
        cluster.apply(namespace, &workload.to_string());
    }
    // Until the status counts them, the Pods look like those of an older revision.
    let counted = "--for=jsonpath={.status.updatedReplicas}=2";
    cluster.kubectl(&["wait", "deployment/spread", "-n", namespace, counted, "--timeout=90s"], "").done();
}

fn move_times_back(cluster: &ControlPlane, namespace: &str) {
    let listed = cluster.kubectl(&["get", "pods,events", "-n", namespace, "-o", "json"], "").done();
    for object in serde_json::from_str::<Value>(&listed).unwrap()["items"].as_array().unwrap() {
        let name = object["metadata"]["name"].as_str().unwrap();
        if object["reason"] == "FailedCreate" {
            let patch = json!({"firstTimestamp": LONG_AGO}).to_string();
            cluster.kubectl(&["patch", "event", name, "-n", namespace, "-p", &patch], "").done();
        } else if object["status"]["conditions"][0]["reason"] == "Unschedulable" {
            let patch = json!({"status": {"conditions": [{"type": "PodScheduled", "lastTransitionTime": LONG_AGO}]}});
            cluster
                .kubectl(&["patch", "pod", name, "-n", namespace, "--subresource=status", "-p", &patch.to_string()], "")
                .done();
        }
    }
}
