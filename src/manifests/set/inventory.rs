//! Implements `Inventory` for a `ManifestSet`, so that the engine's look-ups are answered from the manifests.

use std::sync::Arc;

use serde_json::Value;

use super::{DocumentId, ManifestSet, WorkloadsByService};
use crate::kubernetes::{
    ClientIndex, Inventory, Kind, KindRole, ListIndex, Lookup, Search, Seen, SharedList, WorkloadsByLabel,
    index_clients_by_service,
};
use crate::manifests::clients::read_as_redis_client_with_services_if_proxy;
use crate::manifests::document::ManifestDocument;
use crate::manifests::lists::ObjectsByNamespace;

/// Answers look-ups without regard to the requesting workload's file: if several objects share a name, the first is
/// returned.
impl Inventory for ManifestSet {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match lookup {
            Lookup::Object(name) => match self.documents_named(name).next().map(ManifestDocument::load_object) {
                Some(value) if !value.is_null() => Seen::Found(std::slice::from_ref(value)),
                _ => self.result_for_missing_object(lookup),
            },
            Lookup::All(kind, _) => self.look_up_list(kind, lookup),
            Lookup::Pods(_, _) => self.result_for_missing_object(lookup),
        }
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        match self.shared_list(list) {
            Some(shared) => Seen::Found(ListIndex::search(shared, search)),
            None => self.look(list).map(|objects| objects.iter().collect()),
        }
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        let Lookup::All(kind, namespace) = list else { return None };
        self.look_up_list(kind, list).found()?;
        self.list_in_namespace(kind, namespace)
    }
}

impl ManifestSet {
    /// Returns the result, absent or unknown, of a look-up that matches no object in this set.
    pub(in crate::manifests) fn result_for_missing_object(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match self.unseen.as_ref().and_then(|unseen| unseen.reason_lookup_is_unknown(lookup)) {
            Some(reason) => Seen::Unknown(format!("{}: {reason}", lookup.needs())),
            // A workload's ConfigMap or Secret may come from another chart, or already exist in the cluster.
            None if self.unseen.is_none() && is_lookup_of_one_object_of_configuration_kind(lookup) => {
                Seen::Unknown(lookup.needs())
            }
            None if self.is_partial && matches!(lookup, Lookup::Object(name) if name.kind == "Service") => {
                Seen::Unknown(lookup.needs())
            }
            None => Seen::Absent,
        }
    }

    /// Returns all objects of `kind` in the namespace of `lookup`.
    pub(in crate::manifests) fn look_up_list(&self, kind: &'static Kind, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        if *kind == Kind::CLIENTS || *kind == Kind::SELECTED_WORKLOADS {
            let index = if *kind == Kind::CLIENTS {
                self.redis_clients_by_service()
            } else {
                self.selected_workloads_by_service()
            };
            return index.get(lookup.namespace()).map_or(Seen::Absent, |workloads| Seen::Found(workloads));
        }
        if self.unseen.as_ref().is_some_and(|unseen| unseen.reason_lookup_is_unknown(lookup).is_some()) {
            return self.result_for_missing_object(lookup); // An incomplete list counts as unknown.
        }
        self.list_in_namespace(kind, lookup.namespace()).map_or(Seen::Absent, |list| Seen::Found(list.objects()))
    }

    /// Returns at least those objects of a kind in `namespace` that `search` wants, even if others were not read.
    pub(crate) fn search_objects(&self, group: &str, kind: &str, namespace: &str, search: &Search) -> Vec<&Value> {
        let Some(list) = Kind::find(group, kind).and_then(|kind| self.list_in_namespace(kind, namespace)) else {
            return Vec::new();
        };
        ListIndex::search(list, search).into_iter().map(|object| &**object).collect()
    }

    fn list_in_namespace(&self, kind: &'static Kind, namespace: &str) -> Option<&Arc<SharedList>> {
        let lists = self.lists.get(kind)?.get_or_init(|| self.index_kind_by_namespace(kind));
        lists.get_objects_in_namespace(namespace, &self.documents)
    }

    /// Returns the index of the Redis clients of all Services. The index is built on first use.
    pub(crate) fn redis_clients_by_service(&self) -> &ClientIndex {
        &self.by_service.get_or_init(|| self.index_workloads_by_service()).clients
    }

    pub(crate) fn selected_workloads_by_service(&self) -> &ClientIndex {
        &self.by_service.get_or_init(|| self.index_workloads_by_service()).selected
    }

    fn index_workloads_by_service(&self) -> WorkloadsByService {
        let documents = self.documents.iter();
        let running =
            documents.filter(|document| Kind::of(&document.name).is_some_and(Kind::has_pod_template_or_is_cron_job));
        let mut by_label = WorkloadsByLabel::default();
        let named = running.filter(|document| self.is_not_superseded_by_duplicate(document)).map(|document| {
            let mut named = read_as_redis_client_with_services_if_proxy(document, self.documents_of_kind("Service"));
            by_label.take_pods_of(&mut named);
            named
        });
        let clients = index_clients_by_service(named, self);
        let services =
            self.services_that_may_select_redis().filter(|service| by_label.has_namespace(&service.name.namespace));
        let selected = by_label.index_by_service(services.map(ManifestDocument::load_object_without_caching));
        WorkloadsByService { clients, selected }
    }

    fn index_kind_by_namespace(&self, kind: &'static Kind) -> ObjectsByNamespace {
        let documents: Vec<&ManifestDocument> = if *kind == Kind::REDIS_CANDIDATES {
            self.redis_candidate_documents().collect()
        } else if *kind == Kind::SERVICE {
            self.services_that_may_select_redis().collect()
        } else {
            self.documents_of_kind(kind.name).collect()
        };
        let mut lists = ObjectsByNamespace::new(kind);
        for document in documents.into_iter().filter(|document| self.is_not_superseded_by_duplicate(document)) {
            if let Some(DocumentId(position)) = self.id_of(document) {
                lists.add_document(position, document);
            }
        }
        lists
    }

    /// Returns false if a later document of the same file replaces `document`, or if the last document with its name is
    /// an identical copy.
    fn is_not_superseded_by_duplicate(&self, document: &ManifestDocument) -> bool {
        if !document.is_named {
            return true;
        }
        let near = self.namesakes.find_positions_of_name_nearest_file_first(&document.name, &document.file);
        let mut near = near.filter_map(|index| self.documents.get(index));
        let (Some(in_file), Some(last)) = (near.next(), near.last()) else { return true };
        std::ptr::eq(in_file, document)
            && (std::ptr::eq(last, document) || last.load_object() != document.load_object())
    }
}

fn is_lookup_of_one_object_of_configuration_kind(lookup: &Lookup) -> bool {
    matches!(lookup, Lookup::Object(_)) && lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration)
}
