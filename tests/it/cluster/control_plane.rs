//! The control plane itself: what all other tests stand on.

use crate::support::control_plane::{CHART, shared, shared_with_helm};

#[test]
fn api_server_reports_major_version_1() {
    let Some(cluster) = shared("api_server_reports_major_version_1") else { return };
    let version = cluster.kubectl(&["version", "-o", "json"], "").done();
    let version: serde_json::Value = serde_json::from_str(&version).unwrap();
    assert_eq!(version["serverVersion"]["major"], "1");
}

#[test]
fn api_server_stores_an_applied_config_map() {
    let Some(cluster) = shared("api_server_stores_an_applied_config_map") else { return };
    let namespace = cluster.namespace("stores");
    cluster.apply(&namespace, "{apiVersion: v1, kind: ConfigMap, metadata: {name: one}, data: {key: value}}");
    assert_eq!(cluster.get("configmap", &namespace, "one")["data"]["key"], "value");
}

#[test]
fn helm_upgrade_of_the_fixture_chart_changes_nothing_by_itself() {
    const TEST: &str = "helm_upgrade_of_the_fixture_chart_changes_nothing_by_itself";
    let Some(cluster) = shared_with_helm(TEST) else { return };
    let namespace = cluster.namespace("helm-alone");
    for _ in 0..2 {
        cluster.helm(&["upgrade", "--install", "cache", CHART, "-n", &namespace]).done();
    }
    assert_eq!(cluster.get("statefulset", &namespace, "cache")["metadata"]["generation"], 1);
}

#[test]
fn objects_are_read_as_kubectl_prints_them() {
    let Some(cluster) = shared("objects_are_read_as_kubectl_prints_them") else { return };
    let namespace = cluster.namespace("read-directly");
    cluster.apply(&namespace, "{apiVersion: v1, kind: ConfigMap, metadata: {name: one}, data: {key: value}}");
    for (kind, name) in
        [("cm", "one"), ("Namespace", &*namespace), ("clusterroles.rbac.authorization.k8s.io", "cluster-admin")]
    {
        let printed = cluster.kubectl(&["get", kind, name, "-n", &namespace, "-o=json"], "").done();
        let printed: serde_json::Value = serde_json::from_str(&printed).unwrap();
        assert_eq!(cluster.get(kind, &namespace, name), printed);
        assert!(cluster.list(kind, &namespace).unwrap().contains(&printed), "{kind}");
    }
    assert!(cluster.try_get("cm", &namespace, "two").unwrap_err().contains("NotFound"));
}
