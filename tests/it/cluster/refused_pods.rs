//! Pod Security levels and mounts: there is a finding exactly where the real API server refuses the Pod.

use serde_json::{Value, json};

use crate::rules::down::findings;
use crate::support::control_plane::shared;

/// Changes to the Pod's spec and to its container.
const CHANGES: [(&str, &str); 15] = [
    ("{}", "{}"),
    ("{hostNetwork: true}", "{}"),
    ("{volumes: [{name: sys, hostPath: {path: /sys}}]}", "{}"),
    ("{volumes: [{name: data, nfs: {server: files, path: /data}}]}", "{}"),
    ("{securityContext: {sysctls: [{name: net.core.somaxconn, value: '1024'}]}}", "{}"),
    ("{securityContext: {runAsNonRoot: null}}", "{}"),
    ("{securityContext: {runAsNonRoot: null}}", "{securityContext: {runAsNonRoot: true}}"),
    ("{securityContext: {seccompProfile: null}}", "{}"),
    ("{initContainers: [{name: tune, image: busybox, securityContext: {privileged: true}}]}", "{}"),
    ("{}", "{securityContext: {allowPrivilegeEscalation: null}}"),
    ("{}", "{securityContext: {capabilities: {drop: [all]}}}"),
    ("{}", "{securityContext: {capabilities: {add: [CHOWN]}}}"),
    ("{}", "{securityContext: {capabilities: {add: [SYS_RESOURCE]}}}"),
    ("{}", "{ports: [{containerPort: 6379, hostPort: 6379}]}"),
    ("{}", "{volumeMounts: [{name: data, mountPath: /data}]}"),
];

fn hardened_pod(namespace: &str) -> Value {
    let context = json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "cache", "namespace": namespace},
        "spec": {
            "securityContext": {"runAsNonRoot": true, "runAsUser": 999, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{"name": "redis", "image": "redis:7.4", "securityContext": context}],
        },
    })
}

#[test]
fn a_pod_is_reported_where_the_api_server_refuses_it() {
    let Some(cluster) = shared("refused Pods") else { return };
    for level in ["baseline", "restricted"] {
        let name = cluster.namespace(&format!("level-{level}"));
        let metadata = json!({"name": name, "labels": {"pod-security.kubernetes.io/enforce": level}});
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
        cluster.apply(&name, &namespace.to_string()).done();
        for (of_pod, of_container) in CHANGES {
            let mut pod = hardened_pod(&name);
            json_patch::merge(&mut pod["spec"], &serde_saphyr::from_str(of_pod).unwrap());
            json_patch::merge(&mut pod["spec"]["containers"][0], &serde_saphyr::from_str(of_container).unwrap());
            let created = cluster.kubectl(&["create", "--dry-run=server", "-f", "-"], &pod.to_string());
            let reported = findings(&format!("---\n{namespace}\n---\n{pod}"));
            assert_eq!(
                reported.is_empty(),
                created.ok,
                "{level}: {of_pod} {of_container}: {reported:?} {}",
                created.stderr
            );
        }
    }
}
