//! The fields that the API server won't change. `tests/it/changes/api_server.rs` compares them with a real one.

use serde_json::{Value, json};

use super::defaults::without_defaults;
use super::differences::list_differences;
use super::fields::{plain, text};
use super::json;
use super::object::Pointer;
use super::quantity::Quantity;

pub(crate) const CLAIM_SIZE: &str = "/spec/resources/requests/storage";
const SELECTOR: &str = "/spec/selector";

/// A change for which the API server refuses an update.
pub(crate) struct RefusedChange {
    /// The immutable field.
    pub(crate) field: &'static str,
    /// The first place in it that differs.
    pub(crate) at: Pointer,
    /// False if the cluster may have filled in the new value already, such as its default storage class.
    pub(crate) is_certain: bool,
}

/// Lists the changes between two manifests of an object that the API server refuses.
pub(crate) fn list_refused_changes(old: &Value, new: &Value) -> Vec<RefusedChange> {
    let mut refused = Vec::new();
    if old == new {
        return refused;
    }
    let mut normal_old = without_defaults(old);
    let mut normal_new = without_defaults(new);
    fill_in_selector(&mut normal_old);
    fill_in_selector(&mut normal_new);
    for field in list_immutable_fields(old) {
        let old_value = json::at(&normal_old, field).unwrap_or(&Value::Null);
        let new_value = json::at(&normal_new, field).unwrap_or(&Value::Null);
        let differences = list_differences(old_value, new_value);
        let Some(inner) = differences.iter().find(|inner| !is_allowed(field, inner, old, new)) else { continue };
        let is_chosen_by_cluster = matches!(*field, "/spec/storageClassName" | "/spec/volumeName" | "/spec/clusterIP");
        refused.push(RefusedChange {
            field,
            at: Pointer::new(&format!("{field}{}", inner.as_str())),
            is_certain: !(is_chosen_by_cluster && old_value.is_null() && new_value != "None"),
        });
    }
    refused
}

fn list_immutable_fields(object: &Value) -> &'static [&'static str] {
    match (text(object, "/apiVersion"), text(object, "/kind")) {
        ("apps/v1", "StatefulSet") => &[
            SELECTOR,
            "/spec/serviceName",
            "/spec/podManagementPolicy",
            "/spec/volumeClaimTemplates",
            "/spec/updateStrategy",
        ],
        ("apps/v1", "Deployment" | "DaemonSet" | "ReplicaSet") => &[SELECTOR],
        ("v1", "Pod") => &["/spec"],
        ("v1", "PersistentVolumeClaim") => &[
            "/spec/accessModes",
            "/spec/storageClassName",
            "/spec/volumeMode",
            "/spec/volumeName",
            "/spec/dataSource",
            "/spec/dataSourceRef",
            SELECTOR,
            CLAIM_SIZE,
        ],
        ("v1", "Service") => &["/spec/clusterIP", "/spec/loadBalancerClass"],
        ("v1", "ConfigMap") if object["immutable"] == true => &["/data", "/binaryData", "/immutable"],
        _ => &[],
    }
}

/// Returns true for the changes that an immutable field allows. `inner` is the place in that field.
fn is_allowed(field: &str, inner: &Pointer, old: &Value, new: &Value) -> bool {
    let types = [old, new].map(|service| text(service, "/spec/type"));
    match field {
        CLAIM_SIZE => claim_size(new) >= claim_size(old),
        "/spec/clusterIP" if types.contains(&"ExternalName") => true,
        // The API server keeps an address that is left out, and a Service that stays headless can't be exposed.
        "/spec/clusterIP" if text(new, field).is_empty() => {
            text(old, field) != "None" || matches!(text(new, "/spec/type"), "" | "ClusterIP")
        }
        // The `rollingUpdate` that the API server filled in for a missing type stays, and `OnDelete` allows none.
        "/spec/updateStrategy" => {
            let [old_type, new_type] = [old, new].map(|set| text(set, "/spec/updateStrategy/type"));
            let is_removed = [old, new].iter().any(|set| set.pointer("/spec/updateStrategy/rollingUpdate").is_some());
            !old_type.is_empty() || new_type != "OnDelete" || is_removed
        }
        "/spec/loadBalancerClass" => types != ["LoadBalancer"; 2],
        "/spec" => {
            let place = inner.as_str();
            place.ends_with("/image")
                || ["/tolerations", "/activeDeadlineSeconds", "/schedulingGates"]
                    .iter()
                    .any(|free| place.starts_with(free))
        }
        _ => false,
    }
}

fn claim_size(claim: &Value) -> Option<Quantity> {
    Quantity::parse(&plain(json::at(claim, CLAIM_SIZE)?)).ok()
}

/// The versions before `apps/v1` took a missing selector from the Pod's labels.
fn fill_in_selector(workload: &mut Value) {
    let Some(labels) = json::at(workload, "/spec/template/metadata/labels").cloned() else { return };
    if let Some(spec) = workload.get_mut("spec").and_then(Value::as_object_mut) {
        spec.entry("selector").or_insert(json!({"matchLabels": labels}));
    }
}
