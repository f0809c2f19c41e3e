//! Finds a declared purpose (cache, queue or store) that a change removes or weakens. The change is still judged under
//! the old purpose, so that it can't relax the checks that apply to itself.

use super::side::ProjectState;
use crate::manifests::ManifestWorkload;
use crate::policy::{Policies, PurposeDeclaration};

pub(super) struct LostPurpose {
    /// The note about the changed purpose, for the server's line in the report.
    pub(super) note: String,
    /// The policies with the old purpose declared; `None` if that was `cache`, which protects no data.
    pub(super) policies: Option<Policies>,
}

pub(super) fn find_removed_or_weakened_purpose(
    old_workload: &ManifestWorkload,
    new_workload: &ManifestWorkload,
    old: &ProjectState,
    new: &ProjectState,
) -> Option<LostPurpose> {
    let purpose = old_workload.find_purpose(old.own_policies)?;
    if !purpose.is_declared() {
        return None;
    }
    let note = match new_workload.find_purpose(new.own_policies) {
        Some(new_purpose) if new_purpose.is_declared() && new_purpose.value >= purpose.value => return None,
        Some(new_purpose) if new_purpose.is_declared() => {
            format!("its declared purpose changes from {} to {}", purpose.value, new_purpose.value)
        }
        _ => format!("its declared purpose {} is taken away", purpose.value),
    };
    if !purpose.is_queue_or_store() {
        return Some(LostPurpose { note, policies: None });
    }
    let declaration = PurposeDeclaration { purpose, paths: Vec::new(), workloads: Vec::new() };
    let note = format!("{note}, which counts only after this change");
    Some(LostPurpose { note, policies: Some(new.policies.with_purpose_declarations_replaced(vec![declaration])) })
}
