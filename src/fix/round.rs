//! The state of one round of fixes: the fixes that are applied together, and the objects that they have changed so far.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::engine::{Alternative, FixableFinding};
use crate::kubernetes::{Lookup, ObjectRef};
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload};
use crate::patch;
use crate::policy::Policies;
use crate::rules::Fix;

/// A finding of one workload, with the fix or suggestion that was chosen for it and is about to be applied.
#[derive(Clone)]
pub(super) struct PendingFileFix<'a> {
    pub(super) workload: &'a ManifestWorkload<'a>,
    /// The document of the workload, or of the operator's resource.
    pub(super) owner: DocumentId,
    pub(super) fixable: FixableFinding,
    pub(super) chosen: Alternative,
}

impl PendingFileFix<'_> {
    /// Returns a copy of `object` with the chosen edits, applied as the webhook would apply them.
    pub(super) fn apply_to_copy(&self, object: &Value) -> Option<Value> {
        let fix = Fix { edits: self.chosen.edits.clone(), ..Fix::unsafe_("") };
        let mut object = object.clone();
        patch::apply_fix(&mut object, Some(&self.workload.workload), &self.fixable.finding.clone().with_fix(fix))
            .ok()?;
        Some(object)
    }
}

/// An object after one more fix was applied to it.
pub(super) struct ObjectAfterFix {
    pub(super) document: DocumentId,
    pub(super) object: Arc<Value>,
    /// A replacement for the fix's description, if the edit was made in another place than that description names.
    pub(super) description: Option<String>,
}

pub(super) struct FixRound<'a> {
    pub(super) set: &'a ManifestSet,
    pub(super) policies: &'a Policies,
    /// The fixes of this round, by the name of their workload.
    pending_fixes: BTreeMap<&'a ObjectRef, Vec<&'a PendingFileFix<'a>>>,
    /// The workloads that refer to each ConfigMap.
    config_map_readers: BTreeMap<DocumentId, Vec<&'a ManifestWorkload<'a>>>,
    /// The objects that this round has changed.
    pub(super) drafts: BTreeMap<DocumentId, Arc<Value>>,
}

impl<'a> FixRound<'a> {
    pub(super) fn new(
        set: &'a ManifestSet,
        policies: &'a Policies,
        workloads: &'a [ManifestWorkload<'a>],
        pending_fixes: &'a [PendingFileFix<'a>],
    ) -> Self {
        let mut readers: BTreeMap<DocumentId, Vec<&ManifestWorkload>> = BTreeMap::new();
        for workload in workloads {
            for document in list_referenced_config_maps(workload)
                .filter_map(|name| set.find_document_id_for_workload(workload, name))
            {
                readers.entry(document).or_default().push(workload);
            }
        }
        let mut by_name: BTreeMap<&ObjectRef, Vec<&PendingFileFix>> = BTreeMap::new();
        for pending in pending_fixes {
            by_name.entry(pending.workload.name()).or_default().push(pending);
        }
        Self { set, policies, pending_fixes: by_name, config_map_readers: readers, drafts: BTreeMap::new() }
    }

    /// Lists this round's fixes of all workloads that have this name.
    pub(super) fn pending_fixes_of(&self, workload: &ObjectRef) -> &[&'a PendingFileFix<'a>] {
        self.pending_fixes.get(workload).map_or(&[], Vec::as_slice)
    }

    /// Returns an object as this round has changed it so far.
    pub(super) fn current_object(&self, document: DocumentId) -> Option<&Arc<Value>> {
        self.drafts.get(&document).or_else(|| Some(self.set.document(document)?.load_object()))
    }

    pub(super) fn workloads_using_config_map(&self, config_map: DocumentId) -> &[&'a ManifestWorkload<'a>] {
        self.config_map_readers.get(&config_map).map_or(&[], Vec::as_slice)
    }
}

/// Lists the ConfigMaps that were read to build the workload's model.
pub(super) fn list_referenced_config_maps<'w>(workload: &'w ManifestWorkload) -> impl Iterator<Item = &'w ObjectRef> {
    workload.workload.references.iter().filter_map(|lookup| match lookup {
        Lookup::Object(name) if name.kind == "ConfigMap" => Some(name),
        _ => None,
    })
}
