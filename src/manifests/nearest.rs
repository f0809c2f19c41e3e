//! Resolves object names from the viewpoint of one document: if several objects share a name, the one nearest to the
//! document's file is used.

use std::sync::Arc;

use serde_json::Value;

use super::document::{Document, hash_labels};
use super::set::{ManifestSet, folder};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Seen, text_at};

/// An inventory for one document. If several objects share a name, a look-up returns the one nearest to the document's
/// file.
#[derive(Clone, Copy)]
pub(crate) struct NearestFirst<'a> {
    set: &'a ManifestSet,
    document: &'a Document,
}

impl<'a> NearestFirst<'a> {
    /// Creates an inventory of `set` that prefers the objects nearest to the file of `document`.
    pub(super) fn new(set: &'a ManifestSet, document: &'a Document) -> Self {
        Self { set, document }
    }

    /// Finds the nearest document with this name. The document's own name resolves to the document itself.
    pub(super) fn find(&self, name: &ObjectRef) -> Option<&'a Document> {
        if *name == self.document.name {
            return Some(self.document);
        }
        self.set.find_nearest(name, &self.document.file)
    }

    /// Returns true if a single manifest defines all keys of a Secret. Returns false for a cluster dump, whose Secrets
    /// are never read.
    fn is_only_source(&self, secret: &ObjectRef) -> bool {
        let Some(nearest) = self.find(secret) else { return false };
        let beside = self.set.named(secret).filter(|other| folder(&other.file) == folder(&nearest.file));
        let mut makers = self.set.documents_of_kind("ExternalSecret").chain(self.set.documents_of_kind("SealedSecret"));
        !self.is_of_cluster()
            && beside.take(2).count() == 1
            && !makers.any(|maker| {
                maker.name.name == secret.name || text_at(maker.value(), "/spec/target/name") == secret.name
            })
    }

    /// Finds a Secret in the document's namespace, or else the `SealedSecret` or `ExternalSecret` that creates the
    /// Secret.
    pub(super) fn find_secret_source(&self, secret_name: &str) -> Option<&'a Document> {
        let namespace = &self.document.name.namespace;
        if let Some(secret) = self.find(&ObjectRef::new("v1", "Secret", namespace, secret_name)) {
            return Some(secret);
        }
        let mut makers = self.set.documents_of_kind("ExternalSecret").chain(self.set.documents_of_kind("SealedSecret"));
        let maker = makers.find(|maker| {
            maker.name.namespace == *namespace
                && (maker.name.name == secret_name || text_at(maker.value(), "/spec/target/name") == secret_name)
        })?;
        self.find(&maker.name)
    }

    /// Returns true if the set is incomplete and has no PodDisruptionBudget or NetworkPolicy that selects the
    /// document's Pods, so that a missing manifest might have one.
    fn may_lack_selector(&self, kind: &'static Kind, lookup: &Lookup) -> bool {
        let selector = match kind.name {
            "PodDisruptionBudget" if self.set.is_partial => "/spec/selector/matchLabels",
            "NetworkPolicy" if self.set.is_partial => "/spec/podSelector/matchLabels",
            _ => return false,
        };
        let Seen::Found(objects) = self.set.list(kind, lookup) else { return true };
        let labels = hash_labels(self.document.value(), "/spec/template/metadata/labels");
        let selects = |object: &Arc<Value>| hash_labels(object, selector).iter().all(|label| labels.contains(label));
        !labels.is_empty() && !objects.iter().any(selects)
    }

    /// Returns the manifest set that contains the document.
    pub(super) fn set(&self) -> &'a ManifestSet {
        self.set
    }

    /// Returns true if the objects were read from a cluster, so that there is no manifest for the user to edit.
    pub(super) fn is_of_cluster(&self) -> bool {
        self.set.is_of_cluster()
    }
}

impl Inventory for NearestFirst<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        let name = match lookup {
            Lookup::Object(name) if name.kind == "Secret" && !self.is_only_source(name) => {
                return Seen::Unknown(lookup.needs());
            }
            Lookup::Object(name) => name,
            // Manifests have not been applied yet, so no Pods exist.
            Lookup::Pods(_, _) => return self.set.not_found(lookup),
            Lookup::All(kind, _) if self.may_lack_selector(kind, lookup) => return Seen::Unknown(lookup.needs()),
            Lookup::All(kind, _) => return self.set.list(kind, lookup),
        };
        match self.find(name).map(Document::value) {
            None => self.set.not_found(lookup),
            // The object has disappeared from its file since the file was first read.
            Some(value) if value.is_null() => Seen::Absent,
            Some(value) => Seen::Found(std::slice::from_ref(value)),
        }
    }
}
