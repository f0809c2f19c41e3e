//! Detects that a change removes a server's Namespace or claims from the repository. Another overlay or release may
//! have deployed them.

use std::sync::Arc;

use super::deployers::DeployerChain;
use super::differences::{build_scene_for_workload, context_for_read_only_scene};
use super::side::ProjectState;
use crate::kubernetes::ObjectRef;
use crate::manifests::{ManifestDocument, ManifestSet, ManifestWorkload};
use crate::rules::{DeployTool, DroppedObject};

/// Lists the workload's Namespace and claims that the change removes, if Helm, Flux or Argo CD deployed them. Claims in
/// the workload's own manifests are left to `Scene`.
pub(super) fn list_removed_namespace_and_claims(
    old_workload: &ManifestWorkload,
    new_workload: &ManifestWorkload,
    old: &ProjectState,
    new: &ProjectState,
) -> Vec<DroppedObject> {
    let mut names = build_scene_for_workload(&context_for_read_only_scene(), old_workload).list_related_object_refs();
    names.retain(|name| {
        name.kind == "PersistentVolumeClaim" && find_document_by_name(old_workload.manifest_set(), name).is_none()
    });
    names.insert(ObjectRef::new("v1", "Namespace", "", &old_workload.name().namespace));
    let mut dropped = Vec::new();
    for name in names {
        let mut sets = std::iter::once(old_workload.manifest_set()).chain(old.index.list_sets_with(&name));
        let Some((set, document)) = sets.find_map(|set| Some((set, find_document_by_name(set, &name)?))) else {
            continue;
        };
        if find_document_by_name(new_workload.manifest_set(), &name).is_some() {
            continue;
        }
        let deployers = DeployerChain::list_for_file(set, &document.file, old);
        let mut applier = deployers
            .iter()
            .map(DeployerChain::apply_settings)
            .max_by_key(|applier| applier.prunes == Some(true))
            .unwrap_or_default();
        let is_own = old_workload.is_rendered() && std::ptr::eq(set, old_workload.manifest_set());
        let contains_object = |set: &ManifestSet| {
            find_document_by_name(set, &name).is_some_and(|document| {
                !new.owners.is_file_omitted_by_kustomization_and_undeployed(set, &document.file)
            })
        };
        // Helm deletes an object that leaves its release, even if another release or overlay applies it too.
        let is_moved =
            !(is_own && applier.tool == DeployTool::Helm) && new.index.list_sets_with(&name).any(contains_object);
        let is_spared = applier.prunes == Some(false);
        // An object that Argo CD should not prune stays listed, so that the report can warn that older versions prune
        // it anyway.
        if is_moved || applier.tool == DeployTool::Unknown || (is_spared && applier.tool != DeployTool::Argo) {
            continue;
        }
        if !is_own && !is_spared {
            applier.prunes = None; // The object may belong to another cluster.
        }
        dropped.push(DroppedObject { name: name.clone(), object: Arc::clone(document.load_object()), applier });
    }
    dropped
}

/// Finds an object by name, with or without its namespace: the files of an overlay that needs no build have none.
fn find_document_by_name<'a>(set: &'a ManifestSet, name: &ObjectRef) -> Option<&'a ManifestDocument> {
    let position = set
        .find_first_document_id(name)
        .or_else(|| set.find_first_document_id(&ObjectRef { namespace: String::new(), ..name.clone() }));
    set.document(position?)
}
