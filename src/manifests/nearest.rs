//! Resolves object names from the viewpoint of one document: if several objects share a name, the one nearest to the
//! document's file is used.

use std::sync::Arc;

use serde_json::Value;

use super::document::ManifestDocument;
use super::set::{ManifestSet, parent_folder_of_path};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Search, Seen, SharedList, hash_each_label};

/// An inventory for one document. If several objects share a name, a look-up returns the one nearest to the document's
/// file.
#[derive(Clone, Copy)]
pub(crate) struct NearestFileInventory<'a> {
    set: &'a ManifestSet,
    document: &'a ManifestDocument,
}

impl<'a> NearestFileInventory<'a> {
    /// Creates an inventory of `set` that prefers the objects nearest to the file of `document`.
    pub(super) fn new(set: &'a ManifestSet, document: &'a ManifestDocument) -> Self {
        Self { set, document }
    }

    /// Finds the document with this name whose file is nearest to the file of the inventory's own document; `None` if
    /// no document has the name.
    pub(super) fn find_named_document_in_nearest_file(&self, name: &ObjectRef) -> Option<&'a ManifestDocument> {
        if *name == self.document.name {
            return Some(self.document);
        }
        self.set.find_document_nearest_to_file(name, &self.document.file)
    }

    /// Returns true if a single manifest defines all keys of a Secret. Returns false for a cluster dump, whose Secrets
    /// are never read.
    fn is_secret_defined_by_one_manifest(&self, secret: &ObjectRef) -> bool {
        let Some(nearest) = self.find_named_document_in_nearest_file(secret) else { return false };
        let beside = self
            .set
            .documents_named(secret)
            .filter(|other| parent_folder_of_path(&other.file) == parent_folder_of_path(&nearest.file));
        !self.is_from_cluster()
            && beside.take(2).count() == 1
            && self.set.makers_of_secret(&secret.name).next().is_none()
    }

    /// Finds a Secret in the document's namespace, or else the `SealedSecret` or `ExternalSecret` that creates the
    /// Secret.
    pub(super) fn find_secret_or_sealed_or_external_secret(&self, secret_name: &str) -> Option<&'a ManifestDocument> {
        let namespace = &self.document.name.namespace;
        if let Some(secret) =
            self.find_named_document_in_nearest_file(&ObjectRef::new("v1", "Secret", namespace, secret_name))
        {
            return Some(secret);
        }
        let maker = self.set.makers_of_secret(secret_name).find(|maker| maker.name.namespace == *namespace)?;
        self.find_named_document_in_nearest_file(&maker.name)
    }

    /// Returns true if `kind` is PodDisruptionBudget or NetworkPolicy, the manifest set is only a part of what is
    /// deployed, and no such object in the set selects the workload's Pods. A manifest outside the set might then have
    /// one.
    fn may_partial_set_omit_pdb_or_network_policy(&self, kind: &'static Kind, lookup: &Lookup) -> bool {
        let selector = match kind.name {
            "PodDisruptionBudget" if self.set.is_partial => "/spec/selector/matchLabels",
            "NetworkPolicy" if self.set.is_partial => "/spec/podSelector/matchLabels",
            _ => return false,
        };
        let Seen::Found(objects) = self.set.look_up_list(kind, lookup) else { return true };
        let labels = hash_each_label(self.document.load_object(), "/spec/template/metadata/labels");
        let selects =
            |object: &Arc<Value>| hash_each_label(object, selector).iter().all(|label| labels.contains(label));
        !labels.is_empty() && !objects.iter().any(selects)
    }

    /// Returns the manifest set that contains the document.
    pub(super) fn manifest_set(&self) -> &'a ManifestSet {
        self.set
    }

    /// Returns true if the objects were read from a cluster, so that there is no manifest for the user to edit.
    pub(super) fn is_from_cluster(&self) -> bool {
        self.set.is_from_cluster()
    }
}

impl Inventory for NearestFileInventory<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        let name = match lookup {
            Lookup::Object(name) if name.kind == "Secret" && !self.is_secret_defined_by_one_manifest(name) => {
                return Seen::Unknown(lookup.needs());
            }
            Lookup::Object(name) => name,
            // Manifests have not been applied yet, so no Pods exist.
            Lookup::Pods(_, _) => return self.set.result_for_missing_object(lookup),
            Lookup::All(kind, _) if self.may_partial_set_omit_pdb_or_network_policy(kind, lookup) => {
                return Seen::Unknown(lookup.needs());
            }
            Lookup::All(kind, _) => return self.set.look_up_list(kind, lookup),
        };
        match self.find_named_document_in_nearest_file(name).map(ManifestDocument::load_object) {
            None => self.set.result_for_missing_object(lookup),
            // The object has disappeared from its file since the file was first read.
            Some(value) if value.is_null() => Seen::Absent,
            Some(value) => Seen::Found(std::slice::from_ref(value)),
        }
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        match list {
            Lookup::All(kind, _) if self.may_partial_set_omit_pdb_or_network_policy(kind, list) => {
                Seen::Unknown(list.needs())
            }
            _ => self.set.search(list, search),
        }
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        self.set.shared_list(list).filter(|_| self.look(list).found().is_some())
    }
}
