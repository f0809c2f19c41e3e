//! The program that sends an update, and the part of the object that its user wrote.
//!
//! A request holds the user's values and Plimsoll's alike. Only kubectl's last applied configuration and the API server's
//! `managedFields` tell them apart.

use serde_json::{Map, Value, json};

use crate::engine::verdict::Request;
use crate::kubernetes::{field, parse_object, text, tree_bytes};
use crate::patch::MARK_ANNOTATION;
use crate::patch::ownership::{MarkedObject, Update, classify_update, mark_text, same_template};

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// The field managers of the commands that change a stored object, and send no manifest.
const EDITORS: [&str; 4] = ["kubectl-edit", "kubectl-patch", "kubectl-set", "kubectl-replace"];

/// The field manager of a request.
#[derive(Debug, Default)]
pub(crate) struct Sender {
    pub(crate) manager: String,
    /// True for a server-side apply.
    pub(crate) is_apply: bool,
    /// Its `fieldsV1` in the received object.
    pub(crate) fields: Value,
}

impl Sender {
    /// The memory of the tree of `fields` or of a manifest. A review's budget counts them as mere texts.
    pub(crate) const MAX_TREE_BYTES: usize = 512 << 10;

    /// Returns true if the stored object, as text, may have owned values.
    pub(crate) fn matters_to(stored: &str) -> bool {
        stored.contains(MARK_ANNOTATION)
    }

    /// Returns true for `kubectl edit` and `kubectl patch`. An apply, a create or a replace may be part of a whole release.
    pub(crate) fn edits_one_object(&self) -> bool {
        matches!(self.manager.as_str(), "kubectl-edit" | "kubectl-patch")
    }

    /// Returns true if a person changes the stored object, as opposed to applying a manifest again.
    pub(crate) fn edits(&self, request: &Request) -> bool {
        EDITORS.contains(&self.manager.as_str()) && mark_text(&request.object).is_some()
    }

    /// Returns the part of a Pod template's workload that comes from the sender's manifest.
    ///
    /// When the API server asks a second time, Plimsoll's own patch is in the sender's fields. So this holds only for a
    /// rollout whose mark is still the stored one. An update that only lacks owned values is none: another webhook may
    /// have just replaced one of them.
    pub(crate) fn manifest(&self, stored: MarkedObject, received: MarkedObject, opts_out: bool) -> Option<Value> {
        let object = received.object;
        if same_template(stored.object, object) {
            return None;
        }
        if !received.has_mark() && self.manager == "kubectl-replace" {
            return Some(object.clone());
        }
        // Helm 3 resets each field of its manifest, but only in built-in kinds.
        let sends_all = self.is_apply || (self.manager.starts_with("helm") && text(object, "/apiVersion") == "apps/v1");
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
        Some(json!({"kind": object["kind"], "spec": select(&object["spec"], &self.fields["f:spec"])?}))
    }
}

/// Returns the manifest of the last `kubectl apply`. One with a mark is a copy of a stored object, as `kubectl edit` leaves.
pub(crate) fn read_last_applied(object: &Value) -> Option<Value> {
    let text = field(object, "/metadata/annotations", LAST_APPLIED)?;
    if tree_bytes(text) > Sender::MAX_TREE_BYTES {
        return None;
    }
    parse_object(text).ok().filter(|manifest| mark_text(manifest).is_none())
}

/// Copies the parts of a value that a `fieldsV1` tree names.
fn select(value: &Value, fields: &Value) -> Option<Value> {
    let fields = fields.as_object()?;
    match value {
        Value::Object(members) => {
            let mut selected = Map::new();
            for (key, member) in members {
                if let Some(member) = fields.get(&format!("f:{key}")).and_then(|below| select(member, below)) {
                    selected.insert(key.clone(), member);
                }
            }
            Some(Value::Object(selected))
        }
        // Items with a name have an owner each. Any other list has one owner.
        Value::Array(items) if items.iter().any(|item| item.get("name").is_some()) => {
            let mut selected = Vec::new();
            for item in items {
                let keys = ["name", "mountPath"].map(|key| format!("k:{}", json!({key: item[key]})));
                selected.extend(keys.iter().find_map(|key| select(item, fields.get(key)?)));
            }
            Some(Value::Array(selected))
        }
        other => Some(other.clone()),
    }
}
