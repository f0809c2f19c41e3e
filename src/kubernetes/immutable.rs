//! Predicts which updates the API server rejects. `tests/it/changes/api_server.rs` compares the predictions with a real
//! API server.

use serde_json::{Value, json};

use super::defaults::strip_defaults_and_normalize_for_comparison;
use super::differences::list_differing_fields;
use super::fields::{array_at, scalar_to_string, text_at};
use super::invalid::{
    FieldConflict, is_recreate_or_on_delete_strategy, list_field_conflicts_that_api_server_rejects,
    update_strategy_pointer,
};
use super::json;
use super::object::Pointer;
use super::quantity::Quantity;
use super::secret::list_changed_secret_keys;

pub(crate) const CLAIM_SIZE: &str = "/spec/resources/requests/storage";
const SELECTOR: &str = "/spec/selector";
const CLAIM_TEMPLATES: &str = "/spec/volumeClaimTemplates";
const STORAGE_CLASS_FIELD: &str = "/spec/storageClassName";
const CLASS_ANNOTATION: &str = "/metadata/annotations/volume.beta.kubernetes.io~1storage-class";
const HEALTH_PORT: &str = "/spec/healthCheckNodePort";

/// A change for which the API server rejects an update.
pub(crate) struct RefusedChange {
    pub(crate) field: &'static str,
    /// The first place inside the rejected field at which the old and the new object differ.
    pub(crate) at: Pointer,
    pub(crate) cause: RefusalCause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RefusalCause {
    Immutable,
    /// The field is immutable, but the cluster may already have filled in the new value, such as its default storage
    /// class.
    ChosenByCluster,
    /// The stored object has a `rollingUpdate` that the API server filled in and no apply removes, and the new strategy
    /// type forbids it.
    StoredDefault,
    /// The stored object has a default `rollingUpdate` that the new strategy forbids, and server-side apply keeps it.
    StoredDefaultOnServerSide,
    Invalid(FieldConflict),
}

impl RefusedChange {
    fn new(field: &'static str, cause: RefusalCause) -> Self {
        Self { field, at: Pointer::new(field), cause }
    }
}

/// Lists the changes between two manifests of an object that the API server rejects.
pub(crate) fn list_changes_api_server_would_reject(old: &Value, new: &Value) -> Vec<RefusedChange> {
    if old == new {
        return Vec::new();
    }
    if old["kind"] == "Secret" {
        return Vec::from_iter(find_refused_secret_change(old, new));
    }
    let mut refused = list_refused_changes_to_immutable_fields(old, new);
    refused.extend(find_conflict_with_default_rolling_update(old, new));
    let old_contradictions = list_field_conflicts_that_api_server_rejects(old);
    for contradiction in list_field_conflicts_that_api_server_rejects(new) {
        if !old_contradictions.contains(&contradiction) {
            refused.push(RefusedChange::new(
                contradiction.json_pointer_to_rejected_field(),
                RefusalCause::Invalid(contradiction),
            ));
        }
    }
    refused
}

fn list_refused_changes_to_immutable_fields(old: &Value, new: &Value) -> Vec<RefusedChange> {
    let mut refused = Vec::new();
    let normal_old = normalize_as_api_server_does_before_comparing(old);
    let normal_new = normalize_as_api_server_does_before_comparing(new);
    for field in list_pointers_to_immutable_fields(old) {
        let old_value = normal_old.pointer(field).unwrap_or(&Value::Null);
        let new_value = normal_new.pointer(field).unwrap_or(&Value::Null);
        let differences = list_differing_fields(old_value, new_value);
        let Some(inner) =
            differences.iter().find(|inner| !is_permitted_change_to_immutable_field(field, inner, old, new))
        else {
            continue;
        };
        let may_be_chosen = matches!(*field, STORAGE_CLASS_FIELD | "/spec/volumeName" | "/spec/clusterIP")
            && old_value.is_null()
            && new_value != "None";
        let cause = if may_be_chosen { RefusalCause::ChosenByCluster } else { RefusalCause::Immutable };
        refused.push(RefusedChange { field, at: Pointer::new(&format!("{field}{}", inner.as_str())), cause });
    }
    refused
}

/// Normalizes an object as the API server does before it compares an immutable field. Defaults and empty fields are
/// dropped, except a claim template's namespace and empty selector.
fn normalize_as_api_server_does_before_comparing(object: &Value) -> Value {
    let mut normal = strip_defaults_and_normalize_for_comparison(object);
    default_selector_to_pod_labels(&mut normal);
    let templates = normal.pointer_mut(CLAIM_TEMPLATES).and_then(Value::as_array_mut).into_iter().flatten();
    for (template, written) in templates.zip(array_at(object, CLAIM_TEMPLATES)) {
        if let Some(metadata) = template.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.insert("namespace".to_owned(), text_at(written, "/metadata/namespace").into());
        }
        if let Some(spec) = template.get_mut("spec").and_then(Value::as_object_mut) {
            spec.entry("selector").or_insert(written["spec"]["selector"].is_object().into());
        }
    }
    normal
}

fn find_refused_secret_change(old: &Value, new: &Value) -> Option<RefusedChange> {
    let [old_type, new_type] = [old, new].map(|secret| secret["type"].as_str().unwrap_or("Opaque"));
    let field = if old_type != new_type {
        "/type"
    } else if old["immutable"] != true {
        return None;
    } else if new["immutable"] != true {
        "/immutable"
    } else if list_changed_secret_keys(old, new).is_empty() {
        return None;
    } else {
        "/data"
    };
    Some(RefusedChange::new(field, RefusalCause::Immutable))
}

/// Finds a new strategy type that conflicts with the `rollingUpdate` which the API server filled in as a default. An
/// apply removes only the fields that an earlier apply wrote, so that default stays.
fn find_conflict_with_default_rolling_update(old: &Value, new: &Value) -> Option<RefusedChange> {
    let field = update_strategy_pointer(new)?;
    let old_strategy = old.pointer(field).unwrap_or(&Value::Null);
    let new_strategy = new.pointer(field)?;
    let is_deployment = new["kind"] == "Deployment";
    let has_default = match text_at(old_strategy, "/type") {
        "" => true,
        "RollingUpdate" => is_deployment,
        _ => false,
    };
    let is_written = [old_strategy, new_strategy].iter().any(|strategy| strategy["rollingUpdate"].is_object());
    if !has_default || is_written || !is_recreate_or_on_delete_strategy(new_strategy) {
        return None;
    }
    // Only a server-side apply keeps the default `rollingUpdate` in these cases: a client-side apply replaces a
    // Deployment's whole strategy, and removes a field that the manifest sets to null.
    if is_deployment || new_strategy.get("rollingUpdate").is_some() {
        return Some(RefusedChange::new(field, RefusalCause::StoredDefaultOnServerSide));
    }
    Some(RefusedChange::new(field, RefusalCause::StoredDefault))
}

fn list_pointers_to_immutable_fields(object: &Value) -> &'static [&'static str] {
    match (text_at(object, "/apiVersion"), text_at(object, "/kind")) {
        ("apps/v1", "StatefulSet") => &[SELECTOR, "/spec/serviceName", "/spec/podManagementPolicy", CLAIM_TEMPLATES],
        ("apps/v1", "Deployment" | "DaemonSet" | "ReplicaSet") => &[SELECTOR],
        ("v1", "Pod") => &["/spec"],
        ("v1", "PersistentVolumeClaim") => &[
            "/spec/accessModes",
            STORAGE_CLASS_FIELD,
            CLASS_ANNOTATION,
            "/spec/resources/limits",
            "/spec/volumeMode",
            "/spec/volumeName",
            "/spec/dataSource",
            "/spec/dataSourceRef",
            SELECTOR,
            CLAIM_SIZE,
        ],
        ("v1", "Service") => &["/spec/clusterIP", "/spec/loadBalancerClass", HEALTH_PORT],
        ("v1", "ConfigMap") if object["immutable"] == true => &["/data", "/binaryData", "/immutable"],
        _ => &[],
    }
}

/// Returns true if the API server permits this change to an otherwise immutable field, such as growing a claim.
/// `changed_at` is relative to `field_pointer`.
fn is_permitted_change_to_immutable_field(field_pointer: &str, changed_at: &Pointer, old: &Value, new: &Value) -> bool {
    let types = [old, new].map(|service| text_at(service, "/spec/type"));
    match field_pointer {
        CLAIM_SIZE => read_claim_storage_request(new) >= read_claim_storage_request(old),
        "/spec/clusterIP" if types.contains(&"ExternalName") => true,
        // An update may omit `clusterIP`, since the API server keeps the stored value. But a headless Service then
        // stays headless, and so can't change to a type other than `ClusterIP`.
        "/spec/clusterIP" if text_at(new, field_pointer).is_empty() => {
            text_at(old, field_pointer) != "None" || matches!(text_at(new, "/spec/type"), "" | "ClusterIP")
        }
        "/spec/loadBalancerClass" => types != ["LoadBalancer"; 2],
        HEALTH_PORT => {
            let is_local = [old, new].iter().all(|service| service["spec"]["externalTrafficPolicy"] == "Local");
            types != ["LoadBalancer"; 2] || !is_local || json::at(new, field_pointer).is_none_or(Value::is_null)
        }
        // A claim's update may omit `dataSource` or `dataSourceRef`, or copy the other's value, because the API server
        // fills in each from the other.
        "/spec/dataSource" | "/spec/dataSourceRef" => {
            let source = json::at(new, field_pointer).unwrap_or(&Value::Null);
            source.is_null() || *source == old["spec"]["dataSource"] || *source == old["spec"]["dataSourceRef"]
        }
        // The storage class may move from the beta annotation into `storageClassName`.
        STORAGE_CLASS_FIELD | CLASS_ANNOTATION => {
            let annotated = old.pointer(CLASS_ANNOTATION);
            annotated.is_some()
                && old.pointer(STORAGE_CLASS_FIELD).is_none()
                && new.pointer(STORAGE_CLASS_FIELD) == annotated
        }
        "/spec" => is_permitted_pod_spec_change(changed_at, &old["spec"], &new["spec"]),
        _ => false,
    }
}

fn is_permitted_pod_spec_change(changed_at: &Pointer, old: &Value, new: &Value) -> bool {
    match changed_at.segments().next().as_deref() {
        Some("tolerations") => {
            let is_same = |first: &Value, second: &Value| {
                ["/key", "/operator", "/value", "/effect"].iter().all(|key| text_at(first, key) == text_at(second, key))
            };
            array_at(old, "/tolerations")
                .iter()
                .all(|old| array_at(new, "/tolerations").iter().any(|new| is_same(old, new)))
        }
        Some("schedulingGates") => {
            array_at(new, "/schedulingGates").iter().all(|gate| array_at(old, "/schedulingGates").contains(gate))
        }
        Some(key @ "activeDeadlineSeconds") => {
            new[key].as_u64().unwrap_or(u64::MAX) <= old[key].as_u64().unwrap_or(u64::MAX)
        }
        _ => changed_at.as_str().ends_with("/image"),
    }
}

fn read_claim_storage_request(claim: &Value) -> Option<Quantity> {
    Quantity::parse(&scalar_to_string(json::at(claim, CLAIM_SIZE)?)).ok()
}

/// Fills in a missing selector from the Pod template's labels, as the API versions before `apps/v1` did.
fn default_selector_to_pod_labels(workload: &mut Value) {
    let Some(labels) = json::at(workload, "/spec/template/metadata/labels").cloned() else { return };
    if let Some(spec) = workload.get_mut("spec").and_then(Value::as_object_mut) {
        spec.entry("selector").or_insert(json!({"matchLabels": labels}));
    }
}
