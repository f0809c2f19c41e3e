//! The objects of one kind in a manifest set, grouped by namespace. The objects of a namespace are parsed on first use.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use serde_json::Value;

use super::document::ManifestDocument;
use crate::kubernetes::{ClientFacts, Kind, Lookup, SharedList, text_at};

/// The objects of one Kubernetes kind, grouped by namespace.
pub(super) struct ObjectsByNamespace {
    kind: &'static Kind,
    by_namespace: BTreeMap<String, NamespaceObjects>,
}

#[derive(Default)]
struct NamespaceObjects {
    /// The indices, among all documents of the manifest set, of this namespace's objects of one kind.
    positions: Vec<usize>,
    objects: OnceLock<Arc<SharedList>>,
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

    /// Returns the objects in `namespace`; `None` if it has none. `documents` must be those of the whole set.
    pub(super) fn get_objects_in_namespace(
        &self,
        namespace: &str,
        documents: &[ManifestDocument],
    ) -> Option<&Arc<SharedList>> {
        let list = self.by_namespace.get(namespace)?;
        let shared = list.objects.get_or_init(|| SharedList::new(self.load_objects(list, documents)));
        (!shared.objects().is_empty()).then_some(shared)
    }

    /// Frees the lists of single namespaces. Each batch of an audit would parse a list of all namespaces again.
    pub(super) fn free_parsed_objects(&mut self) {
        for (namespace, list) in &mut self.by_namespace {
            if namespace != Lookup::ALL_NAMESPACES {
                list.objects.take();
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
