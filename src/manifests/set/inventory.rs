//! Implements `Inventory` for a `ManifestSet`, so that the engine's look-ups are answered from the manifests.

use std::sync::Arc;

use serde_json::Value;

use super::{DocumentId, ManifestSet};
use crate::kubernetes::{ClientIndex, Inventory, Kind, KindRole, Lookup, Seen, index_clients_by_service};
use crate::manifests::clients::read_client;
use crate::manifests::document::Document;
use crate::manifests::lists::Lists;

/// Answers look-ups without regard to the requesting workload's file: if several objects share a name, the first is
/// returned.
impl Inventory for ManifestSet {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match lookup {
            Lookup::Object(name) => match self.named(name).next().map(Document::value) {
                Some(value) if !value.is_null() => Seen::Found(std::slice::from_ref(value)),
                _ => self.not_found(lookup),
            },
            Lookup::All(kind, _) => self.list(kind, lookup),
            Lookup::Pods(_, _) => self.not_found(lookup),
        }
    }
}

impl ManifestSet {
    /// Returns the result, absent or unknown, of a look-up that matches no object in this set.
    pub(in crate::manifests) fn not_found(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match self.unseen.as_ref().and_then(|unseen| unseen.why(lookup)) {
            Some(reason) => Seen::Unknown(format!("{}: {reason}", lookup.needs())),
            // A workload's ConfigMap or Secret may come from another chart, or already exist in the cluster.
            None if self.unseen.is_none() && is_configuration(lookup) => Seen::Unknown(lookup.needs()),
            None if self.is_partial && matches!(lookup, Lookup::Object(name) if name.kind == "Service") => {
                Seen::Unknown(lookup.needs())
            }
            None => Seen::Absent,
        }
    }

    /// Returns all objects of `kind` in the namespace of `lookup`.
    pub(in crate::manifests) fn list(&self, kind: &'static Kind, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        if *kind == Kind::CLIENTS {
            return self.clients().get(lookup.namespace()).map_or(Seen::Absent, |clients| Seen::Found(clients));
        }
        if self.unseen.as_ref().is_some_and(|unseen| unseen.why(lookup).is_some()) {
            return self.not_found(lookup); // An incomplete list counts as unknown.
        }
        let Some(list) = self.lists.get(kind) else { return Seen::Absent };
        list.get_or_init(|| self.index_lists(kind)).get(lookup.namespace(), &self.documents)
    }

    /// Returns the index of the Redis clients of all Services. The index is built on first use.
    pub(crate) fn clients(&self) -> &ClientIndex {
        self.clients.get_or_init(|| {
            let documents = self.documents.iter();
            let running = documents.filter(|document| Kind::of(&document.name).is_some_and(Kind::runs_pods));
            let listed = running.filter(|document| self.is_listed(document));
            index_clients_by_service(
                listed.map(|document| read_client(document, self.documents_of_kind("Service"))),
                self,
            )
        })
    }

    fn index_lists(&self, kind: &'static Kind) -> Lists {
        let documents: Vec<&Document> = if *kind == Kind::REDIS_CANDIDATES {
            self.candidates().collect()
        } else if *kind == Kind::SERVICE {
            self.services().collect()
        } else {
            self.documents_of_kind(kind.name).collect()
        };
        let mut lists = Lists::new(kind);
        for document in documents.into_iter().filter(|document| self.is_listed(document)) {
            if let Some(DocumentId(position)) = self.id_of(document) {
                lists.add_document(position, document);
            }
        }
        lists
    }

    /// Returns false if a later document of the same file replaces `document`, or if the last document with its name is
    /// an identical copy.
    fn is_listed(&self, document: &Document) -> bool {
        if !document.is_named {
            return true;
        }
        let near = self.namesakes.find_near(&document.name, &document.file);
        let mut near = near.filter_map(|index| self.documents.get(index));
        let (Some(in_file), Some(last)) = (near.next(), near.last()) else { return true };
        std::ptr::eq(in_file, document) && (std::ptr::eq(last, document) || last.value() != document.value())
    }
}

fn is_configuration(lookup: &Lookup) -> bool {
    matches!(lookup, Lookup::Object(_)) && lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration)
}
