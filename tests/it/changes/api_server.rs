//! The immutable fields and the defaults, against a real API server.

use serde_json::Value;

use super::{QUEUE, compare, edited};
use crate::support::control_plane::shared;
use crate::support::releases::documents;

/// More objects around the queue's Pods.
const OTHERS: &str = "---
{apiVersion: v1, kind: Service, metadata: {name: clients}, spec: {selector: {app: queue}, ports: [{port: 6379}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: outside},
  spec: {type: LoadBalancer, loadBalancerClass: example.com/a, externalTrafficPolicy: Local,
  selector: {app: queue}, ports: [{port: 6379}]}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: conf}, immutable: true, data: {a: b}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: files},
  spec: {accessModes: [ReadWriteOnce], storageClassName: growing, volumeName: disk,
  dataSource: {kind: PersistentVolumeClaim, name: seed}, resources: {requests: {storage: 4Gi}}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: cache}, spec: {selector: {matchLabels: {app: cache}},
  template: {metadata: {labels: {app: cache, tier: data}}, spec: {
  containers: [{name: redis, image: redis, envFrom: [{secretRef: {name: auth}}], volumeMounts: [{name: a, mountPath: /a}]}],
  volumes: [{name: a, configMap: {name: conf}}, {name: b, persistentVolumeClaim: {claimName: files}}]}}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: auth}, immutable: true, data: {password: YQ==}}
---
{apiVersion: v1, kind: Pod, metadata: {name: lone}, spec: {activeDeadlineSeconds: 9000, tolerations: [{key: a, operator: Exists}],
  containers: [{name: redis, image: redis, resources: {limits: {memory: 1Gi}}}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: surging}, spec: {selector: {matchLabels: {app: surging}},
  strategy: {rollingUpdate: {maxSurge: 1}}, template: {metadata: {labels: {app: surging}}, spec: {containers: [{name: redis, image: redis}]}}}}
";

/// Merge patches, each with the position of its object. `NULL` is a null that stays in the manifest.
const PATCHES: &[(usize, &str)] = &[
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
    (0, "spec: {updateStrategy: {type: OnDelete, rollingUpdate: 'NULL'}}"),
    (0, "spec: {updateStrategy: {type: OnDelete, rollingUpdate: {partition: 0}}}"),
    (0, "spec: {template: {metadata: {labels: {app: other}}}}"),
    (0, "spec: {volumeClaimTemplates: [{metadata: {name: data}, spec: {MODES, SIZE, selector: {}}}]}"),
    (0, "spec: {volumeClaimTemplates: [{metadata: {name: data, namespace: a}, spec: {MODES, SIZE}}]}"),
    (1, "spec: {clusterIP: null}"),
    (1, "spec: {clusterIP: null, type: NodePort}"),
    (1, "spec: {type: LoadBalancer}"),
    (1, "spec: {type: NodePort}"),
    (2, "spec: {clusterIP: None}"),
    (2, "spec: {type: NodePort}"),
    (2, "spec: {ports: [{port: 6379}, {name: metrics, port: 9121}]}"),
    (3, "spec: {loadBalancerClass: example.com/b}"),
    (3, "spec: {loadBalancerClass: null, externalTrafficPolicy: null, type: ClusterIP}"),
    (3, "spec: {healthCheckNodePort: 30001}"),
    (4, "data: {a: c}"),
    (5, "spec: {accessModes: [ReadWriteMany]}"),
    (5, "spec: {storageClassName: other}"),
    (5, "spec: {storageClassName: null}"),
    (5, "spec: {volumeName: other}"),
    (5, "spec: {volumeMode: Block}"),
    (5, "spec: {dataSource: {kind: PersistentVolumeClaim, name: other}}"),
    (5, "spec: {resources: {requests: {storage: 2Gi}}}"),
    (5, "spec: {volumeMode: Filesystem, resources: {requests: {storage: 8Gi}}}"),
    (5, "spec: {dataSource: null}"),
    (5, "spec: {resources: {limits: {storage: 9Gi}}}"),
    (5, "metadata: {annotations: {volume.beta.kubernetes.io/storage-class: other}}"),
    (6, "spec: {selector: {matchLabels: {tier: data}}}"),
    (6, "spec: {replicas: 2}"),
    (6, "spec: {strategy: {type: Recreate}}"),
    (6, "spec: {strategy: {type: Recreate, rollingUpdate: 'NULL'}}"),
    (6, "spec: {strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 0}}}"),
    (6, "spec: {template: {spec: {volumes: null}}}"),
    (7, "data: {password: Yg==}"),
    (7, "stringData: {password: a}"),
    (7, "immutable: false"),
    (7, "type: example.com/a"),
    (8, "spec: {tolerations: null}"),
    (8, "spec: {tolerations: [{key: b, operator: Exists}, {key: a, operator: Exists}]}"),
    (8, "spec: {enableServiceLinks: true, priority: 0, activeDeadlineSeconds: 8000}"),
    (8, "spec: {enableServiceLinks: false}"),
    (8, "spec: {activeDeadlineSeconds: 9999}"),
    (
        8,
        "spec: {containers: [{name: redis, image: redis, resources: {limits: {memory: 1Gi}, requests: {memory: 1024Mi}}}]}",
    ),
    (9, "spec: {strategy: {type: Recreate}}"),
    (9, "spec: {strategy: {type: Recreate, rollingUpdate: null}}"),
];

fn stream(objects: &[Value]) -> String {
    objects.iter().map(|object| format!("---\n{object}\n")).collect()
}

fn manifests() -> Vec<Value> {
    documents(&(edited(QUEUE, &[(", namespace: shop", "")]) + OTHERS))
}

#[test]
fn predicted_rejections_match_client_side_apply() {
    compare_with_api_server(false);
}

#[test]
fn predicted_rejections_match_server_side_apply() {
    compare_with_api_server(true);
}

fn compare_with_api_server(is_server_side: bool) {
    let Some(cluster) = shared("immutable_fields") else { return };
    let namespace = cluster.namespace(&format!("immutable-fields-{is_server_side}"));
    let mode = format!("--server-side={is_server_side}");
    let class = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: growing}, provisioner: example.com/a, \
                 allowVolumeExpansion: true}\n---\n\
                 {apiVersion: v1, kind: PersistentVolume, metadata: {name: disk}, spec: {storageClassName: growing, \
                 accessModes: [ReadWriteOnce], capacity: {storage: 4Gi}, hostPath: {path: /unused}}}";
    cluster
        .kubectl(&["apply", "--server-side", "-f", "-"], &format!("---\n{}", class.replace("disk", &namespace)))
        .done();
    let mut before = manifests();
    before[5]["spec"]["volumeName"] = namespace.as_str().into();
    for object in &mut before {
        object["metadata"]["annotations"]["argocd.argoproj.io/sync-options"] =
            format!("ServerSideApply={is_server_side}").into();
    }
    cluster.kubectl(&["apply", &mode, "-n", &namespace, "-f", "-"], &stream(&before)).done();
    // Only a bound claim may grow.
    cluster
        .kubectl(&["wait", "pvc/files", "-n", &namespace, "--for=jsonpath={.status.phase}=Bound", "--timeout=2m"], "")
        .done();
    let mut wrong = Vec::new();
    for &(index, patch) in PATCHES {
        let patch = patch
            .replace("MODES", "accessModes: [ReadWriteOnce]")
            .replace("SIZE", "resources: {requests: {storage: 4096Mi}}");
        let mut after = before.clone();
        json_patch::merge(&mut after[index], &serde_saphyr::from_str(&patch).unwrap());
        let manifest = after[index].to_string().replace("\"NULL\"", "null");
        after[index] = serde_json::from_str(&manifest).unwrap();
        let applied = cluster.kubectl(&["apply", &mode, "--dry-run=server", "-n", &namespace, "-f", "-"], &manifest);
        let compared = compare(&stream(&before), &stream(&after));
        let is_called_refused = compared.changes.iter().any(|change| change["refused"] == true);
        if is_called_refused == applied.ok || compared.has("immutable-field-changed") == applied.ok {
            wrong.push(format!("{index} {patch}: {}", applied.stderr));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn api_server_defaults_are_not_reported_as_changes() {
    let Some(cluster) = shared("stored_defaults") else { return };
    let namespace = cluster.namespace("stored-defaults");
    for workload in manifests().iter().filter(|object| object["apiVersion"] == "apps/v1") {
        let create = ["create", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        let stored = cluster.kubectl(&create, &workload.to_string()).done();
        assert_eq!(compare(&stored, &workload.to_string()).changes, [Value::Null; 0]);
    }
}
