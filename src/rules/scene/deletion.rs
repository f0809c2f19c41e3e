//! Detects that a change deletes the claim with a server's data. `tests/it/changes/deletions.rs` tests each cause.

use std::fmt;
use std::ops::Range;

use serde_json::Value;

use super::data_home::{DataLocation, DurableVolume};
use super::lists::Scene;
use super::refusals::RemovalCause;
use crate::kubernetes::{ObjectRef, array_at, text_at};
use crate::workload::Topology;

/// The deletion of one or more claims by a change. `Display` prints the cause.
#[derive(Debug, Clone)]
pub(crate) struct ClaimDeletion {
    /// The deleted claims as text for a message, such as `claim data-0` or `claims data-3 to data-5`.
    pub(crate) claims: String,
    pub(crate) cause: DeletionCause,
}

#[derive(Debug, Clone)]
pub(crate) enum DeletionCause {
    Claim(RemovalCause),
    Namespace(RemovalCause),
    /// The StatefulSet is deleted under `whenDeleted: Delete`.
    WithStatefulSet(RemovalCause),
    /// The StatefulSet is scaled in under `whenScaled: Delete`, which deletes the claims of the removed Pods.
    Scaling,
    /// An operator's custom resource is deleted, and the operator may delete the claims too.
    WithResource(RemovalCause),
}

impl ClaimDeletion {
    pub(crate) fn is_certain(&self) -> bool {
        match &self.cause {
            // A StatefulSet that was removed from the manifests is deleted eventually, even without automatic pruning.
            DeletionCause::Scaling | DeletionCause::WithStatefulSet(RemovalCause::Pruned { .. }) => true,
            DeletionCause::Claim(removal)
            | DeletionCause::Namespace(removal)
            | DeletionCause::WithStatefulSet(removal) => removal.is_certain(),
            DeletionCause::WithResource(_) => false,
        }
    }
}

impl fmt::Display for ClaimDeletion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.cause {
            DeletionCause::Claim(removal) | DeletionCause::Namespace(removal @ RemovalCause::Pruned { .. }) => {
                write!(formatter, "{removal}")
            }
            DeletionCause::Namespace(removal) => write!(formatter, "{removal}, and the Namespace goes too"),
            DeletionCause::WithStatefulSet(RemovalCause::Pruned { .. }) => {
                formatter.write_str("the old StatefulSet has `whenDeleted: Delete`")
            }
            DeletionCause::WithStatefulSet(removal) => {
                write!(formatter, "{removal}, and the StatefulSet has `whenDeleted: Delete`")
            }
            DeletionCause::Scaling => formatter.write_str("the StatefulSet is scaled in under `whenScaled: Delete`"),
            DeletionCause::WithResource(removal) => {
                write!(formatter, "{removal}, and an operator may delete its claims too")
            }
        }
    }
}

impl Scene<'_> {
    /// Finds out whether the change deletes the claim of `location`. Of several causes, a certain cause is preferred.
    pub(super) fn find_claim_deletion(&self, old_scene: &Scene, location: &DataLocation) -> Option<ClaimDeletion> {
        let transition = self.deployment_facts_of_change()?;
        let DurableVolume::Claim { claim, .. } = &location.volume else { return None };
        let mut causes = Vec::from_iter(self.find_removal_of_claim(old_scene, claim).map(DeletionCause::Claim));
        for dropped in &transition.dropped_objects {
            let removal = RemovalCause::from_pruning(dropped.applier, &dropped.object);
            if dropped.name.kind == "Namespace" {
                causes.extend(removal.map(DeletionCause::Namespace));
            } else if dropped.name == *claim {
                causes.extend(removal.map(DeletionCause::Claim));
            }
        }
        let namespace = old_scene.inventory().object(&ObjectRef::new("v1", "Namespace", "", &claim.namespace)).found();
        if let (Some(teardown), Some(namespace)) = (&transition.teardown, namespace)
            && !teardown.tool.keeps_object_when_uninstalling(namespace)
        {
            causes.push(DeletionCause::Namespace(RemovalCause::Teardown(teardown.clone())));
        }
        let mut deletions = Vec::new();
        if let Some(prefix) = strip_ordinal_of_template_claim(old_scene.object(), &claim.name) {
            causes.extend(self.find_claim_deletion_with_owner(old_scene));
            deletions.extend(self.find_claim_deletion_by_scale_in(old_scene, prefix));
        }
        deletions.extend(causes.into_iter().map(|cause| ClaimDeletion { claims: location.to_string(), cause }));
        deletions.into_iter().max_by_key(ClaimDeletion::is_certain)
    }

    fn find_removal_of_claim(&self, old_scene: &Scene, claim: &ObjectRef) -> Option<RemovalCause> {
        let old = old_scene.find_own_version_of_object(claim)?;
        let new = self.find_own_version_of_object(claim).filter(|_| self.workload_relocation().is_none());
        // A cluster dump also contains claims that were never in a manifest, so their absence is no removal.
        if new.is_none() && !text_at(old, "/metadata/uid").is_empty() {
            return None;
        }
        self.find_removal_by_deployer(old, new)
    }

    fn find_claim_deletion_with_owner(&self, old_scene: &Scene) -> Option<DeletionCause> {
        let removal = self.find_removal_of_old_workload()?;
        if retention_policy_deletes_claims(old_scene.object(), "whenDeleted") {
            return Some(DeletionCause::WithStatefulSet(removal));
        }
        self.custom_resource_kind().map(|_| DeletionCause::WithResource(removal))
    }

    fn find_claim_deletion_by_scale_in(&self, old_scene: &Scene, claim_prefix: &str) -> Option<ClaimDeletion> {
        if !self.is_workload_updated_in_place() || !retention_policy_deletes_claims(self.object(), "whenScaled") {
            return None;
        }
        let old = old_scene.pod_ordinal_range()?;
        let new = self.pod_ordinal_range()?;
        let removed = find_removed_ordinals(&old, &new);
        let keeps_a_copy =
            removed != old && !matches!(old_scene.workload().topology, Topology::Standalone | Topology::Cluster);
        let claims = match removed.end.saturating_sub(removed.start) {
            0 => return None,
            _ if keeps_a_copy => return None,
            1 => format!("claim {claim_prefix}-{}", removed.start),
            _ => format!("claims {claim_prefix}-{} to {claim_prefix}-{}", removed.start, removed.end - 1),
        };
        Some(ClaimDeletion { claims, cause: DeletionCause::Scaling })
    }

    fn pod_ordinal_range(&self) -> Option<Range<u64>> {
        let first = self.object()["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
        Some(first..first.saturating_add(*self.workload().replicas.value()?))
    }
}

/// Returns the first contiguous range of Pod ordinals that are in `old` but not in `new`.
fn find_removed_ordinals(old: &Range<u64>, new: &Range<u64>) -> Range<u64> {
    if new.is_empty() {
        old.clone()
    } else if new.start > old.start {
        old.start..old.end.min(new.start)
    } else {
        old.start.max(new.end)..old.end
    }
}

fn retention_policy_deletes_claims(statefulset: &Value, policy_field: &str) -> bool {
    statefulset["spec"]["persistentVolumeClaimRetentionPolicy"][policy_field] == "Delete"
}

/// Returns a claim's name without the Pod ordinal; `None` unless the claim comes from a claim template of `workload`.
fn strip_ordinal_of_template_claim<'n>(workload: &Value, claim_name: &'n str) -> Option<&'n str> {
    let (prefix, _) = claim_name.rsplit_once('-')?;
    let name = prefix.strip_suffix(text_at(workload, "/metadata/name"))?.strip_suffix('-')?;
    array_at(workload, "/spec/volumeClaimTemplates")
        .iter()
        .any(|template| text_at(template, "/metadata/name") == name)
        .then_some(prefix)
}

#[cfg(test)]
mod tests {
    use super::find_removed_ordinals;

    #[test]
    fn finds_removed_ordinals_at_either_end_of_the_range() {
        assert_eq!(find_removed_ordinals(&(0..3), &(0..1)), 1..3);
        assert_eq!(find_removed_ordinals(&(0..3), &(1..4)), 0..1);
        assert_eq!(find_removed_ordinals(&(5..8), &(0..3)), 5..8);
        assert!(find_removed_ordinals(&(0..3), &(0..5)).is_empty());
    }
}
