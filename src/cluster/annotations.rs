//! Sends the patches of `adopt`: the annotations of a workload, and the fields of an operator's resource that go with them.

use kube::api::PatchParams;
use serde_json::{Value, json};

use super::dry_run::DryRunError;
use super::lists::{ClusterReader, ReadError};
use crate::kubernetes::{Kind, ObjectRef};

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
