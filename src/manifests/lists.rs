//! The objects of one kind in a manifest set, grouped by namespace. The objects of a namespace are parsed on first use.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use serde_json::Value;

use super::document::ManifestDocument;
use crate::kubernetes::{ClientFacts, Kind, ListIndex, Lookup, Search, Seen, text_at};

/// The objects of one Kubernetes kind, grouped by namespace.
pub(super) struct ObjectsByNamespace {
    kind: &'static Kind,
    by_namespace: BTreeMap<String, NamespaceObjects>,
}

#[derive(Default)]
struct NamespaceObjects {
    /// The indices, among all documents of the manifest set, of this namespace's objects of one kind.
    positions: Vec<usize>,
    objects: OnceLock<Vec<Arc<Value>>>,
    index: OnceLock<ListIndex>,
}

impl ObjectsByNamespace {
    pub(super) fn new(kind: &'static Kind) -> Self {
        Self { kind, by_namespace: BTreeMap::new() }
    }

    /// Records a document under its namespace if look-ups of this kind return it. `document_index` is the document's
    /// index in the manifest set.
    pub(super) fn add_document(&mut self, document_index: usize, document: &ManifestDocument) {
        for lookup in Lookup::lookups_of_lists_that_include_object(&document.name) {
            if let Lookup::All(kind, namespace) = lookup
                && kind == self.kind
            {
                self.by_namespace.entry(namespace).or_default().positions.push(document_index);
            }
        }
    }

    /// Returns the objects in `namespace`. `documents` must be all documents of the manifest set.
    pub(super) fn get_objects_in_namespace(
        &self,
        namespace: &str,
        documents: &[ManifestDocument],
    ) -> Seen<&[Arc<Value>]> {
        let Some(list) = self.by_namespace.get(namespace) else { return Seen::Absent };
        let objects = list.objects.get_or_init(|| self.load_objects(list, documents));
        if objects.is_empty() { Seen::Absent } else { Seen::Found(objects) }
    }

    /// Returns the objects in `namespace` that `search` may want.
    pub(super) fn search_namespace(
        &self,
        namespace: &str,
        documents: &[ManifestDocument],
        search: &Search,
    ) -> Seen<Vec<&Arc<Value>>> {
        let Some(list) = self.by_namespace.get(namespace) else { return Seen::Absent };
        self.get_objects_in_namespace(namespace, documents).map(|objects| {
            let index = list.index.get_or_init(|| ListIndex::new(objects.iter().map(|object| &**object)));
            index.find(search).into_iter().filter_map(|position| objects.get(position)).collect()
        })
    }

    /// Frees the lists of single namespaces. Each batch of an audit would parse a list of all namespaces again.
    pub(super) fn free_parsed_objects(&mut self) {
        for (namespace, list) in &mut self.by_namespace {
            if namespace != Lookup::ALL_NAMESPACES {
                list.objects.take();
                list.index.take();
            }
        }
    }

    fn load_objects(&self, list: &NamespaceObjects, documents: &[ManifestDocument]) -> Vec<Arc<Value>> {
        let mut objects = Vec::with_capacity(list.positions.len());
        for document in list.positions.iter().filter_map(|position| documents.get(*position)) {
            if !document.load_object().is_null() {
                objects.push(Arc::clone(document.load_object()));
            }
        }
        if *self.kind == Kind::REDIS_CANDIDATES {
            objects.retain(|object| !ClientFacts::is_stub_object_of_no_client(object));
            // The Redis candidates are sorted because rules search them by name.
            objects.sort_by(|first, second| text_at(first, "/metadata/name").cmp(text_at(second, "/metadata/name")));
        }
        objects
    }
}
