//! The advice on refused changes, followed on a real API server.

use super::{QUEUE, compare, deleting, deployment, edited, without_namespace};
use crate::support::control_plane::{ControlPlane, PATIENCE, run, shared, tool, wait_until};

/// A volume that the claim of the queue binds, and that may grow.
const VOLUME: &str = "---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: enlarged}, provisioner: example.com/a, allowVolumeExpansion: true}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: enlarged}, spec: {storageClassName: enlarged,
  accessModes: [ReadWriteOnce], capacity: {storage: 4Gi}, hostPath: {path: /unused}}}";

#[track_caller]
fn run_as_printed(cluster: &ControlPlane, line: &str) {
    let mut shell = cluster.place.command("/bin/sh");
    shell.env_clear().env("PATH", tool("kubectl").unwrap().parent().unwrap());
    shell.env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder());
    run(shell.args(["-c", line]), "").done();
}

#[test]
fn the_printed_commands_change_a_statefulset_and_keep_its_claim() {
    let Some(cluster) = shared("printed_commands") else { return };
    let namespace = cluster.namespace("printed-commands");
    let mut before = edited(
        &deleting("whenDeleted"),
        &[("shop", &namespace), ("accessModes:", "storageClassName: enlarged, accessModes:")],
    );
    cluster.apply(&namespace, VOLUME);
    cluster.apply(&namespace, &before);
    let first = wait_until("a bound claim", PATIENCE, || {
        let claim = cluster.try_get("pvc", &namespace, "data-queue-0")?;
        if claim["status"]["phase"] == "Bound" { Ok(claim) } else { Err(claim.to_string()) }
    });
    for edit in [("4Gi", "8Gi"), ("replicas: 1", "podManagementPolicy: Parallel"), ("app: queue", "app: jobs")] {
        let after = edited(&before, &[edit]);
        assert!(!cluster.kubectl(&["apply", "--dry-run=server", "-f", "-"], &after).ok);
        for line in compare(&before, &after).advised {
            run_as_printed(cluster, &line);
        }
        if edit.0 == "app: queue" {
            cluster.kubectl(&["label", "pod/queue-0", "-n", &namespace, "--overwrite", "app=jobs"], "").done();
        }
        cluster.apply(&namespace, &after);
        let uid = cluster.get("statefulset", &namespace, "queue")["metadata"]["uid"].take();
        wait_until("the Pod's adoption", PATIENCE, || {
            let pod = cluster.try_get("pod", &namespace, "queue-0")?;
            if pod["metadata"]["ownerReferences"][0]["uid"] == uid { Ok(()) } else { Err(pod.to_string()) }
        });
        before = after;
    }
    let last = cluster.get("pvc", &namespace, "data-queue-0");
    assert_eq!(last["metadata"]["uid"], first["metadata"]["uid"]);
    assert_eq!(last["spec"]["resources"]["requests"]["storage"], "8Gi");
}

#[test]
fn advised_two_step_strategy_change_works_with_client_and_server_side_apply() {
    let Some(cluster) = shared("strategy_in_two_steps") else { return };
    let rolling = edited(&deployment(), &[("strategy: {type: Recreate}", "")]);
    for is_server_side in [false, true] {
        let namespace = cluster.namespace(&format!("two-steps-{is_server_side}"));
        let mode = format!("--server-side={is_server_side}");
        for (first, field, kind) in [(QUEUE, "updateStrategy", "OnDelete"), (&rolling, "strategy", "Recreate")] {
            let with = |strategy: &str| edited(first, &[("replicas: 1", &format!("{field}: {{{strategy}}}"))]);
            let last = with(&format!("type: {kind}"));
            let between = with(&compare(first, &last).advised[0]);
            compare(first, &between).passes_as(&[]);
            assert!(!compare(&between, &last).has("immutable-field-changed"));
            for step in [first, &between, &last] {
                cluster.kubectl(&["apply", &mode, "-n", &namespace, "-f", "-"], &without_namespace(step)).done();
            }
        }
    }
}
