//! The tools that have written an object, from its `managedFields`. Only the entries that matter here are kept.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::fields::{array_at, string_in_map, text_at};
use super::parse::parse_json_without_managed_fields;

/// The field manager of Terraform's `kubernetes_manifest`.
pub(crate) const TERRAFORM_MANIFEST: &str = "Terraform";
/// The field manager that the API server derives from the user agent of Terraform's typed resources.
pub(crate) const TERRAFORM_TYPED: &str = "HashiCorp";
pub(crate) const ARGO_CD: &str = "argocd-controller";
const DEPLOYERS: [&str; 3] = [TERRAFORM_MANIFEST, TERRAFORM_TYPED, ARGO_CD];
const RESIZE: &str = "resize";

/// The annotations that a VerticalPodAutoscaler leaves on a Pod whose resources it has changed.
pub(crate) const VPA_ANNOTATIONS: [&str; 2] = ["vpaUpdates", "vpaInPlaceUpdated"];

#[derive(Deserialize)]
struct Object {
    metadata: Metadata,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    managed_fields: Vec<Entry>,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct Entry {
    manager: String,
    subresource: String,
    #[serde(rename = "fieldsV1", skip_serializing)]
    fields: Value,
}

impl Entry {
    fn is_of_deployer(&self) -> bool {
        match self.manager.as_str() {
            TERRAFORM_MANIFEST | TERRAFORM_TYPED => may_own_workload(&self.fields),
            manager => manager == ARGO_CD,
        }
    }
}

/// Returns false if a manager's `fieldsV1` lack every container's image, or the spec of an object without a Pod template.
/// Terraform's `kubernetes_labels`, `kubernetes_annotations` and `kubernetes_env` write into the workloads of others.
pub(crate) fn may_own_workload(fields: &Value) -> bool {
    let Some(mut part) = fields["f:spec"].get("f:template") else {
        return fields.is_null() || fields["f:spec"].is_object();
    };
    for key in ["f:spec", "f:containers"] {
        // A custom resource may be owned as a whole from any level on.
        if part == &json!({}) {
            return true;
        }
        part = &part[key];
    }
    part.as_object().is_some_and(|containers| {
        containers.is_empty() || containers.values().any(|container| container.get("f:image").is_some())
    })
}

/// Parses an object, and keeps of `managedFields` only the names of deployers and of whoever resized a Pod.
pub(crate) fn parse_json_with_managers(text: &str) -> serde_json::Result<Value> {
    let mut object = parse_json_without_managed_fields(text)?;
    if DEPLOYERS.iter().chain([&RESIZE]).any(|word| text.contains(word))
        && let Ok(Object { metadata }) = serde_json::from_str(text)
    {
        write_managers(&mut object, metadata.managed_fields);
    }
    Ok(object)
}

/// Reduces the `managedFields` of a parsed object in the same way.
pub(crate) fn trim_managed_fields(object: &mut Value) {
    let removed =
        object.get_mut("metadata").and_then(|metadata| metadata.as_object_mut()?.shift_remove("managedFields"));
    write_managers(object, removed.and_then(|entries| serde_json::from_value(entries).ok()).unwrap_or_default());
}

fn write_managers(object: &mut Value, mut entries: Vec<Entry>) {
    entries.retain(|entry| entry.subresource == RESIZE || entry.is_of_deployer());
    if let Some(Value::Object(metadata)) = object.get_mut("metadata")
        && !entries.is_empty()
    {
        metadata.insert("managedFields".to_owned(), json!(entries));
    }
}

pub(crate) fn has_field_manager(object: &Value, manager: &str) -> bool {
    array_at(object, "/metadata/managedFields").iter().any(|entry| entry["manager"] == manager)
}

/// Names who changed the resources of a Pod; `None` if nothing shows such a change.
pub(crate) fn describe_resizer(pod: &Value) -> Option<&'static str> {
    let resize = array_at(pod, "/metadata/managedFields").iter().rfind(|entry| entry["subresource"] == RESIZE);
    let is_autoscaled = VPA_ANNOTATIONS.iter().any(|key| string_in_map(pod, "/metadata/annotations", key).is_some());
    match resize {
        Some(entry) if text_at(entry, "/manager").starts_with("kubectl") => Some("a resize with kubectl"),
        _ if is_autoscaled => Some("a VerticalPodAutoscaler"),
        Some(_) => Some("a resize in place"),
        None => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_names_of_deployers_and_resizers_are_kept() {
        let mut object = json!({"metadata": {"managedFields": [
            {"manager": "kubelet", "subresource": "status"},
            {"manager": "HashiCorp", "fieldsV1": {"f:spec": {}}},
            {"manager": "kubectl-patch", "subresource": "resize"},
        ]}});
        let parsed = parse_json_with_managers(&object.to_string()).unwrap();
        assert!(has_field_manager(&parsed, TERRAFORM_TYPED) && !has_field_manager(&parsed, "kubelet"));
        assert!(!parsed.to_string().contains("f:spec"));
        assert_eq!(describe_resizer(&parsed), Some("a resize with kubectl"));
        trim_managed_fields(&mut object);
        assert_eq!(object, parsed);
    }

    #[test]
    fn terraform_counts_only_if_it_owns_an_image() {
        let in_container = |field: &str| json!({"f:spec": {"f:template": {"f:spec": {"f:containers": {r#"k:{"name":"redis"}"#: {field: {}}}}}}});
        for (fields, counts) in [
            (in_container("f:image"), true),
            (json!({"f:spec": {"f:template": {"f:spec": {"f:containers": {}}}}}), true),
            (json!({"f:spec": {"f:kubernetesConfig": {}}}), true),
            (in_container("f:env"), false),
            (json!({"f:metadata": {"f:labels": {"f:team": {}}}}), false),
            (json!({"f:spec": {"f:template": {"f:metadata": {"f:annotations": {}}}}}), false),
        ] {
            let mut object = json!({"metadata": {"managedFields": [{"manager": "Terraform", "fieldsV1": fields}]}});
            trim_managed_fields(&mut object);
            trim_managed_fields(&mut object);
            assert_eq!(has_field_manager(&object, TERRAFORM_MANIFEST), counts, "{fields}");
        }
    }
}
