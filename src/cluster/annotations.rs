//! Sends the patches of `adopt`: the annotations of a workload, and the fields of an operator's resource that go with them.

use kube::api::PatchParams;
use serde_json::{Value, json};

use super::dry_run::DryRunError;
use super::lists::{ClusterReader, ReadError};
use crate::kubernetes::{Kind, ObjectRef, array_at};

/// The field manager of the annotation patches of `plimsoll adopt`. A separate manager makes the annotations survive a
/// server-side apply.
const FIELD_MANAGER: &str = "plimsoll-adopt";
/// The maximum number of attempts to patch a workload's annotations, if updates of its status keep causing conflicts.
const MAX_ATTEMPTS: usize = 3;

/// Writes annotations through the client of a `ClusterReader`.
pub(crate) struct Annotator(pub(crate) ClusterReader);

/// The reason why annotations were not written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AnnotateError {
    #[error("it has changed since it was read")]
    Changed,
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Patch(#[from] DryRunError),
}

impl Annotator {
    /// Returns true if `adopt` wrote the field with this dotted path, and nobody else has set it since.
    ///
    /// # Errors
    /// Fails if the object can't be read.
    pub(crate) async fn is_only_owner(&self, stored: &Value, path: &str) -> Result<bool, ReadError> {
        let pointer = format!("/fieldsV1/f:{}", path.replace('.', "/f:"));
        let mut owners = self.read_managed_fields(stored).await?;
        owners.retain(|entry| entry.pointer(&pointer).is_some());
        Ok(!owners.is_empty() && owners.iter().all(|entry| entry["manager"] == FIELD_MANAGER))
    }

    /// Gives up the fields that `adopt` wrote below `spec`, so that no server-side apply conflicts with them. Their values
    /// stay. Returns the object as it is stored, or `None` if there are no such fields.
    ///
    /// # Errors
    /// Fails if the object can't be read or patched.
    pub(crate) async fn disown_spec(&self, stored: &Value) -> Result<Option<Value>, AnnotateError> {
        let mut entries = self.read_managed_fields(stored).await?;
        let mut is_changed = false;
        for entry in entries.iter_mut().filter(|entry| entry["manager"] == FIELD_MANAGER) {
            if let Some(Value::Object(fields)) = entry.get_mut("fieldsV1") {
                is_changed |= fields.shift_remove("f:spec").is_some();
            }
        }
        if !is_changed {
            return Ok(None);
        }
        self.patch_unless_changed_since_read(stored, json!({"metadata": {"managedFields": entries}})).await.map(Some)
    }

    async fn read_managed_fields(&self, stored: &Value) -> Result<Vec<Value>, ReadError> {
        let object = ObjectRef::of(stored);
        let kind = Kind::of(&object).ok_or(ReadError::NotFound)?;
        let text = self.0.get_text(kind, &object.namespace, &object.name).await?;
        let whole: Value = serde_json::from_str(&text).map_err(|error| ReadError::Unreachable(error.to_string()))?;
        Ok(array_at(&whole, "/metadata/managedFields").to_vec())
    }

    /// Sends a merge patch, and returns the object as it is stored.
    ///
    /// # Errors
    /// Fails if the patch is refused, or if the object's spec or the patched annotations differ from `previously_read`.
    pub(crate) async fn patch_unless_changed_since_read(
        &self,
        previously_read: &Value,
        mut patch: Value,
    ) -> Result<Value, AnnotateError> {
        let annotations = patch["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
        let object = ObjectRef::of(previously_read);
        let kind = Kind::of(&object).ok_or(ReadError::NotFound)?;
        let params = PatchParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PatchParams::default() };
        let mut attempt = 1;
        loop {
            let stored = self.0.get(kind, &object.namespace, &object.name).await?;
            let (before, now) = (&previously_read["metadata"], &stored["metadata"]);
            if ["uid", "generation"].iter().any(|name| before[name] != now[name])
                || annotations.keys().any(|name| before["annotations"][name] != now["annotations"][name])
            {
                return Err(AnnotateError::Changed);
            }
            json_patch::merge(&mut patch, &json!({"metadata": {"resourceVersion": now["resourceVersion"]}}));
            match self.0.send_merge_patch_and_return_patched_object(&object, &params, &patch).await {
                Err(DryRunError::Refused(refusal))
                    if refusal.contains("has been modified") && attempt < MAX_ATTEMPTS =>
                {
                    attempt += 1;
                }
                answer => return Ok(answer?),
            }
        }
    }
}
