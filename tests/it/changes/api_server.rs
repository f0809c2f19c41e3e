//! The immutable fields and the defaults, against a real API server.

use serde_json::{Value, json};

use super::{QUEUE, compare, edited};
use crate::support::control_plane::shared;
use crate::support::releases::documents;

/// More objects around the queue's Pods.
const OTHERS: &str = "---
{apiVersion: v1, kind: Service, metadata: {name: clients}, spec: {selector: {app: queue}, ports: [{port: 6379}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: outside},
  spec: {type: LoadBalancer, loadBalancerClass: example.com/a, selector: {app: queue}, ports: [{port: 6379}]}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: conf}, immutable: true, data: {a: b}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: files},
  spec: {accessModes: [ReadWriteOnce], storageClassName: growing, volumeName: disk, resources: {requests: {storage: 4Gi}}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: cache}, spec: {selector: {matchLabels: {app: cache}},
  template: {metadata: {labels: {app: cache, tier: data}}, spec: {containers: [{name: redis, image: redis}],
  volumes: [{name: a, configMap: {name: conf}}, {name: b, persistentVolumeClaim: {claimName: files}}]}}}}
";

/// Merge patches, each with the position of its object.
const PATCHES: [(usize, &str); 26] = [
    (0, "spec: {serviceName: other}"),
    (0, "spec: {podManagementPolicy: Parallel}"),
    (0, "spec: {podManagementPolicy: OrderedReady, replicas: 2, minReadySeconds: 5}"),
    (0, "spec: {updateStrategy: {type: OnDelete}}"),
    (0, "spec: {selector: {matchExpressions: [{key: app, operator: Exists}]}}"),
    (
        0,
        "spec: {volumeClaimTemplates: [{metadata: {name: data}, spec: {MODES, resources: {requests: {storage: 8Gi}}}}]}",
    ),
    (0, "spec: {volumeClaimTemplates: [{metadata: {name: data, labels: {a: b}}, spec: {MODES, SIZE}}]}"),
    (0, "spec: {volumeClaimTemplates: [{metadata: {name: data}, spec: {MODES, SIZE, storageClassName: ''}}]}"),
    (0, "spec: {volumeClaimTemplates: [{kind: PersistentVolumeClaim, metadata: {name: data}, spec: {MODES, SIZE}}]}"),
    (1, "spec: {clusterIP: null}"),
    (1, "spec: {clusterIP: null, type: NodePort}"),
    (2, "spec: {clusterIP: None}"),
    (2, "spec: {type: NodePort}"),
    (3, "spec: {loadBalancerClass: example.com/b}"),
    (3, "spec: {loadBalancerClass: null, type: ClusterIP}"),
    (4, "data: {a: c}"),
    (5, "spec: {accessModes: [ReadWriteMany]}"),
    (5, "spec: {storageClassName: other}"),
    (5, "spec: {storageClassName: null}"),
    (5, "spec: {volumeName: other}"),
    (5, "spec: {volumeMode: Block}"),
    (5, "spec: {dataSource: {kind: PersistentVolumeClaim, name: other}}"),
    (5, "spec: {resources: {requests: {storage: 2Gi}}}"),
    (5, "spec: {volumeMode: Filesystem, resources: {requests: {storage: 8Gi}}}"),
    (6, "spec: {selector: {matchLabels: {tier: data}}}"),
    (6, "spec: {replicas: 2}"),
];

fn stream(objects: &[Value]) -> String {
    objects.iter().map(|object| format!("---\n{object}\n")).collect()
}

fn manifests() -> Vec<Value> {
    documents(&(edited(QUEUE, &[(", namespace: shop", "")]) + OTHERS))
}

#[test]
fn a_change_is_called_refused_exactly_if_the_api_server_refuses_it() {
    let Some(cluster) = shared("immutable_fields") else { return };
    let namespace = cluster.namespace("immutable-fields");
    let class = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: growing}, provisioner: example.com/a, \
                 allowVolumeExpansion: true}\n---\n\
                 {apiVersion: v1, kind: PersistentVolume, metadata: {name: disk}, spec: {storageClassName: growing, \
                 accessModes: [ReadWriteOnce], capacity: {storage: 4Gi}, hostPath: {path: /unused}}}";
    cluster.apply(&namespace, class);
    let before = manifests();
    cluster.apply(&namespace, &stream(&before));
    // Only a bound claim may grow.
    cluster
        .kubectl(&["wait", "pvc/files", "-n", &namespace, "--for=jsonpath={.status.phase}=Bound", "--timeout=2m"], "")
        .done();
    for (index, patch) in PATCHES {
        let patch = patch
            .replace("MODES", "accessModes: [ReadWriteOnce]")
            .replace("SIZE", "resources: {requests: {storage: 4096Mi}}");
        let mut after = before.clone();
        json_patch::merge(&mut after[index], &serde_saphyr::from_str(&patch).unwrap());
        let applied =
            cluster.kubectl(&["apply", "--dry-run=server", "-n", &namespace, "-f", "-"], &after[index].to_string());
        let compared = compare(&stream(&before), &stream(&after));
        assert_eq!(
            compared.changes.iter().any(|change| change["refused"] == true),
            !applied.ok,
            "{patch}: {}",
            applied.stderr
        );
        assert_eq!(compared.has("immutable-field-changed"), !applied.ok, "{patch}");
    }
    let mut as_advised = before[0].clone();
    as_advised["spec"]["updateStrategy"] = json!({"type": "OnDelete", "rollingUpdate": null});
    cluster.apply(&namespace, &as_advised.to_string());
    compare(&before[0].to_string(), &as_advised.to_string()).passes_as(&["changed"]);
}

#[test]
fn the_defaults_of_the_api_server_are_no_change() {
    let Some(cluster) = shared("stored_defaults") else { return };
    let namespace = cluster.namespace("stored-defaults");
    for workload in manifests().iter().filter(|object| object["apiVersion"] == "apps/v1") {
        let create = ["create", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        let stored = cluster.kubectl(&create, &workload.to_string()).done();
        assert_eq!(compare(&stored, &workload.to_string()).changes, [Value::Null; 0]);
    }
}
