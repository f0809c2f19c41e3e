//! Finds Services, claims, Namespaces and clients among all overlays and releases, without asking each one.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use serde_json::Value;

use crate::kubernetes::{ClientIndex, Inventory, Kind, ObjectRef, format_namespace_slash_service_key};
use crate::manifests::{ManifestSet, ManifestWorkload, Project};

const KINDS: [&str; 3] = ["Service", "PersistentVolumeClaim", "Namespace"];

pub(super) struct ProjectIndex<'a> {
    project: &'a Project,
    /// The sets that have an object of one of `KINDS`, by its kind and name.
    sets: HashMap<(&'a str, &'a str), Vec<&'a ManifestSet>>,
    /// The number of operators' components that generate each Service.
    generated: HashMap<ObjectRef, usize>,
    clients: OnceLock<ClientIndex>,
}

impl<'a> ProjectIndex<'a> {
    pub(super) fn new(project: &'a Project, workloads: &[ManifestWorkload]) -> Self {
        let mut generated = HashMap::new();
        for component in workloads.iter().filter_map(ManifestWorkload::component) {
            let services: BTreeSet<_> =
                component.generated_objects_of_kind(&Kind::SERVICE).map(ObjectRef::of).collect();
            for service in services {
                *generated.entry(service).or_default() += 1;
            }
        }
        Self { project, sets: index_sets(project.manifest_sets()), generated, clients: OnceLock::new() }
    }

    /// Lists the sets that have a Service, claim or Namespace of this name in any namespace, in the project's order.
    pub(super) fn list_sets_with<'s>(&'s self, name: &'s ObjectRef) -> impl Iterator<Item = &'s ManifestSet> {
        self.sets.get(&(name.kind.as_str(), name.name.as_str())).into_iter().flatten().copied()
    }

    pub(super) fn count_service_definitions(&self, service: &ObjectRef) -> usize {
        let sets = self.list_sets_with(service).filter(|set| set.object(service).found().is_some());
        sets.count() + self.generated.get(service).unwrap_or(&0)
    }

    pub(super) fn list_service_clients(&self, service: &ObjectRef) -> &[Arc<Value>] {
        let clients = self.clients.get_or_init(|| {
            let mut all = ClientIndex::new();
            for (key, clients) in self.project.manifest_sets().flat_map(ManifestSet::redis_clients_by_service) {
                all.entry(key.clone()).or_default().extend_from_slice(clients);
            }
            all
        });
        clients.get(&format_namespace_slash_service_key(&service.namespace, &service.name)).map_or(&[], Vec::as_slice)
    }
}

fn index_sets<'a>(sets: impl Iterator<Item = &'a ManifestSet>) -> HashMap<(&'a str, &'a str), Vec<&'a ManifestSet>> {
    let mut index: HashMap<_, Vec<_>> = HashMap::new();
    for set in sets {
        let names = set.documents().iter().map(|document| (document.name.kind.as_str(), document.name.name.as_str()));
        for name in names.filter(|(kind, _)| KINDS.contains(kind)).collect::<BTreeSet<_>>() {
            index.entry(name).or_default().push(set);
        }
    }
    index
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_a_set_once_for_each_name() {
        let service = |name: &str| format!("---\n{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}}}\n");
        let texts = [service("cart").repeat(2), service("wiki"), service("cart")];
        let sets = texts.map(|text| ManifestSet::from_text("a.yaml", &text, Some("shop")));
        let index = index_sets(sets.iter());
        assert_eq!((index[&("Service", "cart")].len(), index[&("Service", "wiki")].len()), (2, 1));
    }
}
