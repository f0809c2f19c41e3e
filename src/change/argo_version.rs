//! Warns about changes that are safe only with Argo CD 3.4 or later. Older versions ignore the sync options `Prune` and
//! `Delete` on a whole Application.

use super::deployers::{Deployers, relies_on_delete_option};
use super::effect::Update;
use super::pairing::is_replaced;
use super::side::Side;
use crate::rules::{DeployOptions, DeployTool, DroppedObject};

const PRUNE: &str =
    "Argo CD before 3.4 ignores the Application's `Prune` option, and may delete what leaves the manifests";
const DELETE: &str = "Argo CD before 3.4 ignores the Application's `Delete=false`, and deletes its objects with it";

/// Returns a warning if the change deletes an Application whose objects survive only through `Delete=false`.
pub(super) fn note_deletion(deployers: &Deployers, old: &Side, new: &Side) -> Option<String> {
    let is_spared = deployers.chain.iter().any(|owner| {
        relies_on_delete_option(owner.object())
            && new.owners.list_namesakes(*owner).len() < old.owners.list_namesakes(*owner).len()
    });
    is_spared.then(|| DELETE.to_owned())
}

/// Returns a warning if an Application that its ApplicationSet no longer generates relies on `Delete=false`.
pub(super) fn note_lost_application(deployers: &Deployers) -> Option<String> {
    relies_on_delete_option(deployers.chain.first()?.object()).then(|| DELETE.to_owned())
}

/// Returns a warning if an update removes a claim, a Namespace or the old workload, and only the `Prune` option keeps
/// it.
pub(super) fn note_pruning(update: &Update, applier: DeployOptions, dropped: &[DroppedObject]) -> Option<String> {
    let loses_claim = update.objects.iter().any(|object| {
        object.name.kind == "PersistentVolumeClaim"
            && object.new.is_null()
            && !DeployTool::Argo.keeps_object_when_pruning(&object.old)
    });
    let is_spared = (has_prune_option(applier) && (loses_claim || is_replaced(update.old, update.new)))
        || dropped.iter().any(|dropped| has_prune_option(dropped.applier));
    is_spared.then(|| PRUNE.to_owned())
}

/// Returns a warning if a removed workload survives only through the Application's `Prune` or `Delete` option.
pub(super) fn note_removal(deployers: &Deployers, old: &Side, new: &Side) -> Option<String> {
    let stays = deployers.chain.first().is_some_and(|owner| !new.owners.list_namesakes(*owner).is_empty());
    if stays && has_prune_option(deployers.applier()) {
        return Some(PRUNE.to_owned());
    }
    note_deletion(deployers, old, new)
}

fn has_prune_option(applier: DeployOptions) -> bool {
    applier.tool == DeployTool::Argo && applier.prunes == Some(false)
}
