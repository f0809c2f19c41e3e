//! Finds a server's Namespace and claims when they leave the repository. Another overlay or release may have deployed them.

use std::sync::Arc;

use super::deployers::Deployers;
use super::differences::{reading_context, scene_of};
use super::side::Side;
use crate::kubernetes::ObjectRef;
use crate::manifests::{Document, ManifestSet, ManifestWorkload};
use crate::rules::{DroppedObject, Tool};

/// Lists those that a known tool has deployed. The scene finds the claims among the workload's own manifests.
pub(super) fn list_dropped(
    was: &ManifestWorkload,
    is: &ManifestWorkload,
    old: &Side,
    new: &Side,
) -> Vec<DroppedObject> {
    let mut names = scene_of(&reading_context(), was).name_neighbours();
    names.retain(|name| name.kind == "PersistentVolumeClaim" && find_in(was.set(), name).is_none());
    names.insert(ObjectRef::new("v1", "Namespace", "", &was.name().namespace));
    let mut dropped = Vec::new();
    for name in names {
        let mut sets = std::iter::once(was.set()).chain(old.project.sets());
        let Some((set, document)) = sets.find_map(|set| Some((set, find_in(set, &name)?))) else { continue };
        if find_in(is.set(), &name).is_some() {
            continue;
        }
        let deployers = Deployers::list(set, &document.file, old);
        let mut applier =
            deployers.iter().map(Deployers::applier).max_by_key(|it| it.prunes == Some(true)).unwrap_or_default();
        let is_own = was.is_rendered() && std::ptr::eq(set, was.set());
        let holds = |set: &ManifestSet| find_in(set, &name).is_some_and(|it| !new.owners.is_left_out(set, &it.file));
        // Helm deletes an object even if somebody else applies it too.
        let is_moved = !(is_own && applier.tool == Tool::Helm) && new.project.sets().any(holds);
        let is_spared = applier.prunes == Some(false);
        // An older Argo CD prunes in spite of its option, which the line has to say.
        if is_moved || applier.tool == Tool::Unknown || (is_spared && applier.tool != Tool::Argo) {
            continue;
        }
        if !is_own && !is_spared {
            applier.prunes = None; // It may be another cluster's.
        }
        dropped.push(DroppedObject { name, object: Arc::clone(document.value()), applier });
    }
    dropped
}

/// The files of an overlay that needs no build lack their namespace.
fn find_in<'a>(set: &'a ManifestSet, name: &ObjectRef) -> Option<&'a Document> {
    let position =
        set.find_position(name).or_else(|| set.find_position(&ObjectRef { namespace: String::new(), ..name.clone() }));
    set.document(position?)
}
