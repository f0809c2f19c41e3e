//! The fixes that are applied together, and the objects as they have left them so far.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::engine::{Alternative, FixableFinding};
use crate::kubernetes::{Lookup, ObjectRef};
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload};
use crate::patch;
use crate::policy::Policies;
use crate::rules::Fix;

/// A finding of one workload, with the alternative that was chosen for it.
#[derive(Clone)]
pub(super) struct Due<'a> {
    pub(super) workload: &'a ManifestWorkload<'a>,
    /// The document of the workload, or of the operator's resource.
    pub(super) owner: DocumentId,
    pub(super) fixable: FixableFinding,
    pub(super) chosen: Alternative,
}

impl Due<'_> {
    /// Returns an object with the chosen edits, as admission makes them.
    pub(super) fn patch(&self, object: &Value) -> Option<Value> {
        let fix = Fix { edits: self.chosen.edits.clone(), ..Fix::unsafe_("") };
        let mut object = object.clone();
        patch::apply_fix(&mut object, Some(&self.workload.workload), &self.fixable.finding.clone().fix(fix)).ok()?;
        Some(object)
    }
}

/// An object with one more fix.
pub(super) struct Edited {
    pub(super) document: DocumentId,
    pub(super) object: Arc<Value>,
    /// Words for the change, if it is not made where the fix's description says.
    pub(super) description: Option<String>,
}

pub(super) struct Round<'a> {
    pub(super) set: &'a ManifestSet,
    pub(super) policies: &'a Policies,
    pub(super) due: &'a [Due<'a>],
    /// The workloads that refer to each ConfigMap.
    readers: BTreeMap<DocumentId, Vec<&'a ManifestWorkload<'a>>>,
    /// The objects that this round has changed.
    pub(super) drafts: BTreeMap<DocumentId, Arc<Value>>,
}

impl<'a> Round<'a> {
    pub(super) fn new(
        set: &'a ManifestSet,
        policies: &'a Policies,
        workloads: &'a [ManifestWorkload<'a>],
        due: &'a [Due<'a>],
    ) -> Self {
        let mut readers: BTreeMap<DocumentId, Vec<&ManifestWorkload>> = BTreeMap::new();
        for workload in workloads {
            for document in config_maps(workload).filter_map(|name| set.find_id(workload, name)) {
                readers.entry(document).or_default().push(workload);
            }
        }
        Self { set, policies, due, readers, drafts: BTreeMap::new() }
    }

    /// Returns an object with the fixes so far.
    pub(super) fn object(&self, document: DocumentId) -> Option<&Arc<Value>> {
        self.drafts.get(&document).or_else(|| Some(self.set.document(document)?.value()))
    }

    pub(super) fn readers(&self, config_map: DocumentId) -> &[&'a ManifestWorkload<'a>] {
        self.readers.get(&config_map).map_or(&[], Vec::as_slice)
    }
}

/// Names the ConfigMaps that the model of a workload was read from.
pub(super) fn config_maps<'w>(workload: &'w ManifestWorkload) -> impl Iterator<Item = &'w ObjectRef> {
    workload.workload.references.iter().filter_map(|lookup| match lookup {
        Lookup::Object(name) if name.kind == "ConfigMap" => Some(name),
        _ => None,
    })
}
