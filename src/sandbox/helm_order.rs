//! The order in which Helm applies objects, and the names and default namespace that kubectl gives them.

use serde_json::Value;

use crate::kubernetes::ObjectRef;

/// The order in which Helm installs kinds; any other kind comes last. Kinds without a webhook are listed too, because
/// an object is judged against the objects that were applied before it.
const HELM_INSTALL_ORDER: [&str; 35] = [
    "PriorityClass",
    "Namespace",
    "NetworkPolicy",
    "ResourceQuota",
    "LimitRange",
    "PodSecurityPolicy",
    "PodDisruptionBudget",
    "ServiceAccount",
    "Secret",
    "SecretList",
    "ConfigMap",
    "StorageClass",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "CustomResourceDefinition",
    "ClusterRole",
    "ClusterRoleList",
    "ClusterRoleBinding",
    "ClusterRoleBindingList",
    "Role",
    "RoleList",
    "RoleBinding",
    "RoleBindingList",
    "Service",
    "DaemonSet",
    "Pod",
    "ReplicationController",
    "ReplicaSet",
    "Deployment",
    "HorizontalPodAutoscaler",
    "StatefulSet",
    "Job",
    "CronJob",
    "IngressClass",
    "Ingress",
];

/// The cluster-scoped kinds, which don't get the default namespace.
const CLUSTER_SCOPED: [&str; 10] = [
    "Namespace",
    "PriorityClass",
    "PersistentVolume",
    "StorageClass",
    "CustomResourceDefinition",
    "ClusterRole",
    "ClusterRoleBinding",
    "IngressClass",
    "RedisPolicy",
    "APIService",
];

/// Returns the position of `kind` in Helm's install order. A kind that Helm does not list comes last.
pub(crate) fn helm_install_rank(kind: &str) -> usize {
    HELM_INSTALL_ORDER.iter().position(|other| *other == kind).unwrap_or(HELM_INSTALL_ORDER.len())
}

/// Formats an object's name as kubectl prints it, such as `statefulset.apps/cart`.
pub(crate) fn format_kubectl_object_name(object: &ObjectRef) -> String {
    let kind = object.kind.to_lowercase();
    let group = object.group();
    if group.is_empty() { format!("{kind}/{}", object.name) } else { format!("{kind}.{group}/{}", object.name) }
}

/// Sets the namespace `default` on a namespaced object that has no namespace, as kubectl does.
pub(crate) fn set_default_namespace_if_missing(object: &mut Value) {
    let name = ObjectRef::of(object);
    if !name.namespace.is_empty() || CLUSTER_SCOPED.contains(&name.kind.as_str()) {
        return;
    }
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.insert("namespace".to_owned(), "default".into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn installs_referenced_kinds_before_workloads() {
        let order = ["NetworkPolicy", "PodDisruptionBudget", "Secret", "ConfigMap", "PersistentVolumeClaim", "Service"];
        let rest = ["DaemonSet", "Deployment", "StatefulSet", "Job", "CronJob", "ServiceMonitor"];
        let ranks: Vec<usize> = order.iter().chain(&rest).map(|kind| helm_install_rank(kind)).collect();
        assert!(ranks.is_sorted(), "{ranks:?}");
    }

    #[test]
    fn a_namespaced_object_gets_the_default_namespace() {
        let mut set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cart"}});
        set_default_namespace_if_missing(&mut set);
        assert_eq!(set["metadata"]["namespace"], "default");
        let mut class =
            json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "fast"}});
        set_default_namespace_if_missing(&mut class);
        assert!(class["metadata"].get("namespace").is_none());
    }
}
