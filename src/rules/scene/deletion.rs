//! Detects that a change deletes the claim with a server's data. `tests/it/changes/deletions.rs` tests each cause.

use std::fmt;
use std::ops::Range;

use serde_json::Value;

use super::data_home::{DataHome, LastingVolume};
use super::lists::Scene;
use super::refusals::Removal;
use crate::kubernetes::{ObjectRef, list, text};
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
    Claim(Removal),
    Namespace(Removal),
    /// The StatefulSet is deleted under `whenDeleted: Delete`.
    WithStatefulSet(Removal),
    /// The StatefulSet is scaled in under `whenScaled: Delete`, which deletes the claims of the removed Pods.
    Scaling,
    /// An operator's custom resource is deleted, and the operator may delete the claims too.
    WithResource(Removal),
}

impl ClaimDeletion {
    pub(crate) fn is_certain(&self) -> bool {
        match &self.cause {
            // A StatefulSet that was removed from the manifests is deleted eventually, even without automatic pruning.
            DeletionCause::Scaling | DeletionCause::WithStatefulSet(Removal::Pruned { .. }) => true,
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
            DeletionCause::Claim(removal) | DeletionCause::Namespace(removal @ Removal::Pruned { .. }) => {
                write!(formatter, "{removal}")
            }
            DeletionCause::Namespace(removal) => write!(formatter, "{removal}, and the Namespace goes too"),
            DeletionCause::WithStatefulSet(Removal::Pruned { .. }) => {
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
    pub(super) fn find_deletion(&self, old_scene: &Scene, location: &DataHome) -> Option<ClaimDeletion> {
        let transition = self.transition()?;
        let LastingVolume::Claim { claim, .. } = &location.volume else { return None };
        let mut causes = Vec::from_iter(self.find_removal_of(old_scene, claim).map(DeletionCause::Claim));
        for dropped in &transition.dropped {
            let removal = Removal::by_pruning(dropped.applier, &dropped.object);
            if dropped.name.kind == "Namespace" {
                causes.extend(removal.map(DeletionCause::Namespace));
            } else if dropped.name == *claim {
                causes.extend(removal.map(DeletionCause::Claim));
            }
        }
        let namespace = old_scene.inventory().object(&ObjectRef::new("v1", "Namespace", "", &claim.namespace)).found();
        if let (Some(teardown), Some(namespace)) = (&transition.teardown, namespace)
            && !teardown.tool.spares_at_teardown(namespace)
        {
            causes.push(DeletionCause::Namespace(Removal::Teardown(teardown.clone())));
        }
        let mut deletions = Vec::new();
        if let Some(prefix) = find_template_prefix(old_scene.object(), &claim.name) {
            causes.extend(self.find_deletion_with_owner(old_scene));
            deletions.extend(self.find_scaling(old_scene, prefix));
        }
        deletions.extend(causes.into_iter().map(|cause| ClaimDeletion { claims: location.to_string(), cause }));
        deletions.into_iter().max_by_key(ClaimDeletion::is_certain)
    }

    fn find_removal_of(&self, old_scene: &Scene, claim: &ObjectRef) -> Option<Removal> {
        let old = old_scene.find_counterpart(claim)?;
        let new = self.find_counterpart(claim).filter(|_| self.relocation().is_none());
        // A cluster dump also contains claims that were never in a manifest, so their absence is no removal.
        if new.is_none() && !text(old, "/metadata/uid").is_empty() {
            return None;
        }
        self.find_removal(old, new)
    }

    fn find_deletion_with_owner(&self, old_scene: &Scene) -> Option<DeletionCause> {
        let removal = self.find_own_removal()?;
        if deletes_claims(old_scene.object(), "whenDeleted") {
            return Some(DeletionCause::WithStatefulSet(removal));
        }
        self.operator_kind().map(|_| DeletionCause::WithResource(removal))
    }

    fn find_scaling(&self, old_scene: &Scene, claim_prefix: &str) -> Option<ClaimDeletion> {
        if !self.is_updated() || !deletes_claims(self.object(), "whenScaled") {
            return None;
        }
        let old = old_scene.ordinals()?;
        let new = self.ordinals()?;
        let removed = find_gone(&old, &new);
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

    fn ordinals(&self) -> Option<Range<u64>> {
        let first = self.object()["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
        Some(first..first.saturating_add(*self.workload().replicas.value()?))
    }
}

/// Returns the first contiguous range of Pod ordinals that are in `old` but not in `new`.
fn find_gone(old: &Range<u64>, new: &Range<u64>) -> Range<u64> {
    if new.is_empty() {
        old.clone()
    } else if new.start > old.start {
        old.start..old.end.min(new.start)
    } else {
        old.start.max(new.end)..old.end
    }
}

fn deletes_claims(statefulset: &Value, policy_field: &str) -> bool {
    statefulset["spec"]["persistentVolumeClaimRetentionPolicy"][policy_field] == "Delete"
}

/// Returns a claim's name without the Pod ordinal; `None` unless the claim comes from a claim template of `workload`.
fn find_template_prefix<'n>(workload: &Value, claim_name: &'n str) -> Option<&'n str> {
    let (prefix, _) = claim_name.rsplit_once('-')?;
    let name = prefix.strip_suffix(text(workload, "/metadata/name"))?.strip_suffix('-')?;
    list(workload, "/spec/volumeClaimTemplates")
        .iter()
        .any(|template| text(template, "/metadata/name") == name)
        .then_some(prefix)
}

#[cfg(test)]
mod tests {
    use super::find_gone;

    #[test]
    fn finds_removed_ordinals_at_either_end_of_the_range() {
        assert_eq!(find_gone(&(0..3), &(0..1)), 1..3);
        assert_eq!(find_gone(&(0..3), &(1..4)), 0..1);
        assert_eq!(find_gone(&(5..8), &(0..3)), 5..8);
        assert!(find_gone(&(0..3), &(0..5)).is_empty());
    }
}
