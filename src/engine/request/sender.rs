//! Identifies the client that sends an update, and the fields of the object that the user wrote.
//!
//! A request contains both the user's values and Plimsoll's. Only kubectl's last applied configuration and the API
//! server's `managedFields` distinguish them.

use serde_json::{Map, Value, json};

use crate::engine::verdict::Request;
use crate::kubernetes::managers::{TERRAFORM_MANIFEST, has_field_manager, may_own_workload};
use crate::kubernetes::{estimate_parsed_json_bytes, parse_json_without_managed_fields, string_in_map, text_at};
use crate::patch::MARK_ANNOTATION;
use crate::patch::ownership::{MarkedObject, Update, classify_update, have_same_pod_template, mark_text};
use crate::rules::MEASURED_ANNOTATION;

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// The field managers of the commands that change a stored object, and send no manifest.
const EDITING_FIELD_MANAGERS: [&str; 4] = ["kubectl-edit", "kubectl-patch", "kubectl-set", "kubectl-replace"];

/// The kind of program that sends a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Client {
    /// No field manager is known. An autoscaler's updater names none.
    Unnamed,
    /// A person edits only this object with kubectl, so no update of a related object follows.
    LoneEdit,
    /// Terraform's `kubernetes_manifest`.
    Terraform,
    Adopt,
    Other,
}

/// The field manager of a request.
#[derive(Debug, Default)]
pub(crate) struct Sender {
    pub(crate) manager: String,
    /// True for a server-side apply.
    pub(crate) is_apply: bool,
    /// The field manager's `fieldsV1` in the `managedFields` of the received object.
    pub(crate) fields: Value,
}

impl Sender {
    /// The maximum memory of `fields` or of a manifest once parsed. A review's memory budget counts only their unparsed
    /// text.
    pub(crate) const MAX_TREE_BYTES: usize = 512 << 10;

    /// Searches the JSON text of the stored object.
    pub(crate) fn may_be_marked_or_adopted(stored: &str) -> bool {
        stored.contains(MARK_ANNOTATION) || stored.contains(MEASURED_ANNOTATION)
    }

    /// Returns the sender of a stored object's next deploy, if that changes the answer.
    pub(crate) fn of_next_deploy(stored: &Value) -> Option<Self> {
        has_field_manager(stored, TERRAFORM_MANIFEST)
            .then(|| Self { manager: TERRAFORM_MANIFEST.to_owned(), ..Self::default() })
    }

    pub(crate) fn client(&self) -> Client {
        match self.manager.as_str() {
            "kubectl-edit" | "kubectl-patch" => Client::LoneEdit,
            TERRAFORM_MANIFEST if may_own_workload(&self.fields) => Client::Terraform,
            "plimsoll-adopt" => Client::Adopt,
            _ => Client::Other,
        }
    }

    /// Returns true for the commands that remove an annotation only if their user says so.
    pub(crate) fn removes_annotations_on_purpose(&self) -> bool {
        matches!(self.client(), Client::LoneEdit | Client::Adopt) || self.manager == "kubectl-annotate"
    }

    /// Returns true for a tool that deploys a manifest.
    pub(crate) fn applies_manifest(&self) -> bool {
        self.is_apply
            || ["kubectl-client-side-apply", "helm", "argocd"].iter().any(|tool| self.manager.starts_with(tool))
    }

    /// Returns true if a person changes the stored object, as opposed to applying a manifest again.
    pub(crate) fn is_manual_edit_of_marked_object(&self, request: &Request) -> bool {
        EDITING_FIELD_MANAGERS.contains(&self.manager.as_str()) && mark_text(&request.object).is_some()
    }

    /// Returns the fields of a plain workload that come from the sender's manifest; `None` if they can't be determined.
    ///
    /// On reinvocation, the sender's managed fields include Plimsoll's own patch. The fields are therefore used only
    /// for a rollout whose mark still equals the stored mark. An update that only lacks owned values doesn't count as a
    /// rollout, because another webhook may have just replaced an owned value.
    pub(crate) fn extract_users_manifest(
        &self,
        stored: MarkedObject,
        received: MarkedObject,
        opts_out: bool,
    ) -> Option<Value> {
        let object = received.object;
        if have_same_pod_template(stored.object, object) {
            return None;
        }
        if !received.has_mark() && self.manager == "kubectl-replace" {
            return Some(object.clone());
        }
        // Helm 3 resets each field of its manifest, but only in built-in kinds.
        let sends_all =
            self.is_apply || (self.manager.starts_with("helm") && text_at(object, "/apiVersion") == "apps/v1");
        if !sends_all || (received.has_mark() && mark_text(object) != mark_text(stored.object)) {
            return None;
        }
        // A manifest with a mark is a copy of a stored object, and the values in it are still Plimsoll's.
        if self.fields["f:metadata"]["f:annotations"].get(format!("f:{MARK_ANNOTATION}")).is_some() {
            return None;
        }
        if !opts_out && matches!(classify_update(stored, received), Update::Unchanged(_)) {
            return None;
        }
        Some(json!({"kind": object["kind"], "spec": select_managed_fields(&object["spec"], &self.fields["f:spec"])?}))
    }
}

/// Returns the manifest of the last `kubectl apply`. A manifest with a mark is ignored, because it is a copy of a
/// stored object, such as `kubectl edit` leaves behind.
pub(crate) fn read_last_applied_configuration(object: &Value) -> Option<Value> {
    let text = string_in_map(object, "/metadata/annotations", LAST_APPLIED)?;
    if estimate_parsed_json_bytes(text) > Sender::MAX_TREE_BYTES {
        return None;
    }
    parse_json_without_managed_fields(text).ok().filter(|manifest| mark_text(manifest).is_none())
}

/// Returns a copy of `value` with only the fields that the `fieldsV1` tree `fields_v1` lists.
fn select_managed_fields(value: &Value, fields_v1: &Value) -> Option<Value> {
    let fields = fields_v1.as_object()?;
    match value {
        Value::Object(members) => {
            let mut selected = Map::new();
            for (key, member) in members {
                if let Some(member) = fields
                    .get(&format!("f:{key}"))
                    .and_then(|nested_fields| select_managed_fields(member, nested_fields))
                {
                    selected.insert(key.clone(), member);
                }
            }
            Some(Value::Object(selected))
        }
        // In a list of named items, each item has its own field manager. Any other list is managed as a whole.
        Value::Array(items) if items.iter().any(|item| item.get("name").is_some()) => {
            let mut selected = Vec::new();
            for item in items {
                let keys = ["name", "mountPath"].map(|key| format!("k:{}", json!({key: item[key]})));
                selected.extend(keys.iter().find_map(|key| select_managed_fields(item, fields.get(key)?)));
            }
            Some(Value::Array(selected))
        }
        other => Some(other.clone()),
    }
}
