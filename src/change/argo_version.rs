//! Warns about changes that are safe only with Argo CD 3.4 or later. Older versions ignore the sync options `Prune` and
//! `Delete` on a whole Application.

use super::deployers::{DeployerChain, relies_on_delete_option};
use super::effect::WorkloadUpdate;
use super::pairing::is_different_object;
use super::side::ProjectState;
use crate::rules::{DeployOptions, DeployTool, DroppedObject};

const PRUNE_OPTION_WARNING: &str =
    "Argo CD before 3.4 ignores the Application's `Prune` option, and may delete what leaves the manifests";
const DELETE_OPTION_WARNING: &str =
    "Argo CD before 3.4 ignores the Application's `Delete=false`, and deletes its objects with it";

/// Returns a warning if the change deletes an Application whose objects survive only through `Delete=false`.
pub(super) fn warn_if_deleted_application_relies_on_delete_option(
    deployers: &DeployerChain,
    old: &ProjectState,
    new: &ProjectState,
) -> Option<String> {
    let is_spared = deployers.chain.iter().any(|owner| {
        relies_on_delete_option(owner.object())
            && new.owners.list_with_same_kind_and_name(*owner).len()
                < old.owners.list_with_same_kind_and_name(*owner).len()
    });
    is_spared.then(|| DELETE_OPTION_WARNING.to_owned())
}

/// Returns a warning if an Application that its ApplicationSet no longer generates relies on `Delete=false`.
pub(super) fn warn_if_application_relies_on_delete_option(deployers: &DeployerChain) -> Option<String> {
    relies_on_delete_option(deployers.chain.first()?.object()).then(|| DELETE_OPTION_WARNING.to_owned())
}

/// Returns a warning if an update removes a claim, a Namespace or the old workload, and only the `Prune` option keeps
/// it.
pub(super) fn warn_if_update_relies_on_prune_option(
    update: &WorkloadUpdate,
    applier: DeployOptions,
    dropped: &[DroppedObject],
) -> Option<String> {
    let loses_claim = update.objects.iter().any(|object| {
        object.name.kind == "PersistentVolumeClaim"
            && object.new.is_null()
            && !DeployTool::Argo.keeps_object_when_pruning(&object.old)
    });
    let is_spared = (is_argo_with_pruning_disabled(applier)
        && (loses_claim || is_different_object(update.old, update.new)))
        || dropped.iter().any(|dropped| is_argo_with_pruning_disabled(dropped.applier));
    is_spared.then(|| PRUNE_OPTION_WARNING.to_owned())
}

/// Returns a warning if a removed workload survives only through the Application's `Prune` or `Delete` option.
pub(super) fn warn_if_removal_relies_on_sync_options(
    deployers: &DeployerChain,
    old: &ProjectState,
    new: &ProjectState,
) -> Option<String> {
    let stays =
        deployers.chain.first().is_some_and(|owner| !new.owners.list_with_same_kind_and_name(*owner).is_empty());
    if stays && is_argo_with_pruning_disabled(deployers.apply_settings()) {
        return Some(PRUNE_OPTION_WARNING.to_owned());
    }
    warn_if_deleted_application_relies_on_delete_option(deployers, old, new)
}

fn is_argo_with_pruning_disabled(applier: DeployOptions) -> bool {
    applier.tool == DeployTool::Argo && applier.prunes == Some(false)
}
