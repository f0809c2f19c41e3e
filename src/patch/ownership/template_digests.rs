//! Digests by which the record recognises a Pod template.

use serde_json::{Value, json};

use super::digests::digest;
use super::mark::Mark;
use super::marked::MarkedObject;
use super::resubmitted::revert_owned_values;
use crate::patch::container_path;

/// The digests that identify a Pod template as the user wrote it, that is, without owned values.
pub(super) struct TemplateDigests {
    /// The digest of the whole template, with the labels and annotations that people use to restart Pods.
    pub(super) template: String,
    /// The digest of the Pod spec.
    pub(super) pod_spec: String,
}

impl TemplateDigests {
    /// Computes the digests of an object's Pod template without the values that the object owns.
    pub(super) fn from_marked_object(marked: MarkedObject) -> Self {
        Self::without_owned_values(marked.object, &marked.mark.owned)
    }

    /// Computes the digests of the Pod template of `object`, without the values listed in `owned`.
    pub(super) fn without_owned_values(object: &Value, owned: &Mark) -> Self {
        let template_at = container_path::pod_template_pointer(object);
        let template = template_at.find(object).unwrap_or(&Value::Null);
        let mut without_owned = json!({"kind": object.get("kind")});
        without_owned["spec"]["template"] = template.clone();
        revert_owned_values(&mut without_owned, owned, owned);
        let [metadata, pod] = ["metadata", "spec"].map(|name| digest(&without_owned["spec"]["template"][name]));
        Self { template: digest(&json!([metadata, pod])), pod_spec: pod }
    }
}
