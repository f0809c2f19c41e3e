//! Finds the unchanged releases that the rules need: the clients of a reached server, and the servers of a changed client.
//! Before its rendering, a release shows that only by naming their namespace.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use crate::engine::IGNORE;
use crate::kubernetes::{NamedClient, field};
use crate::manifests::boundary::Boundary;
use crate::manifests::purposes::add_clients;
use crate::manifests::render::gitops::fields::list_unapplied;
use crate::manifests::render::gitops::ignores::{KINDS, list_deployed_folders};
use crate::manifests::render::helm::job::Job;
use crate::manifests::render::tools::vetted_copy::ChartFiles;
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;
use crate::policy::RepositoryPurposes;
use crate::purpose::PURPOSE;

/// The facts of one state that count outside their own set. Each is kept as text, to be compared.
#[derive(Default)]
pub(crate) struct SharedFacts {
    /// The namespaces in which a change reaches a server, or an object beside one.
    servers: BTreeSet<String>,
    /// The clients of each namespace's Services, its claims and its labels.
    by_namespace: BTreeMap<String, Vec<String>>,
    /// The namespace of each proxy, and that of its server.
    proxies: Vec<[String; 2]>,
    /// The objects that annotate the folders that they deploy, or change them in unknown ways.
    deployers: BTreeSet<String>,
    /// Those folders.
    pub(crate) folders: Vec<PathBuf>,
}

/// The releases that are rendered although no change reaches them.
pub(crate) enum Neighbours {
    All,
    OfNamespaces(BTreeSet<String>),
}

impl SharedFacts {
    /// Adds those of a set. Without a second state to compare with, only the reached objects count.
    pub(crate) fn add(&mut self, set: &ManifestSet, is_compared: bool, boundary: &Boundary) {
        let reached = set.documents().iter().filter(|document| document.is_reached);
        let reached: BTreeSet<&String> = reached.map(|document| &document.name.namespace).collect();
        if !reached.is_empty() {
            let namespaces = set.workloads().into_iter().map(|workload| workload.name().namespace.clone());
            self.servers.extend(namespaces.filter(|namespace| reached.contains(namespace)));
        }
        let mut repository = RepositoryPurposes::default();
        add_clients(&mut repository, set);
        for (service, summaries) in repository.clients {
            for summary in summaries {
                let client = NamedClient::read(&summary);
                if client.client.proxy.is_some() {
                    self.proxies.push([client.name.namespace.clone(), service.namespace.clone()]);
                }
                if is_compared || is_reached_client(&client, set) {
                    let fact = format!("{} {summary}", service.defined_at.is_some());
                    self.by_namespace.entry(service.namespace.clone()).or_default().push(fact);
                }
            }
        }
        for claim in set.documents_of_kind("PersistentVolumeClaim").filter(|_| is_compared) {
            self.by_namespace.entry(claim.name.namespace.clone()).or_default().push(claim.peek().to_string());
        }
        for document in set.documents_of_kind("Namespace").filter(|it| is_compared || it.is_reached) {
            self.by_namespace.entry(document.name.name.clone()).or_default().push(document.value().to_string());
        }
        for document in
            KINDS.iter().flat_map(|kind| set.documents_of_kind(kind)).filter(|it| is_compared || it.is_reached)
        {
            let object = document.value();
            let is_annotated =
                [PURPOSE, IGNORE].iter().any(|key| field(object, "/metadata/annotations", key).is_some());
            if is_annotated || !list_unapplied(object).is_empty() {
                for folder in
                    list_deployed_folders(document, &layer_of(document, set.origin()), &document.file, boundary)
                {
                    self.deployers.insert(object.to_string());
                    self.folders.push(folder);
                }
            }
        }
    }
}

impl Neighbours {
    pub(crate) fn between(one: &SharedFacts, other: &SharedFacts) -> Self {
        if one.deployers != other.deployers {
            return Self::All;
        }
        let mut namespaces = &one.servers | &other.servers;
        let all = one.by_namespace.keys().chain(other.by_namespace.keys());
        namespaces.extend(all.filter(|name| one.by_namespace.get(*name) != other.by_namespace.get(*name)).cloned());
        let proxies = || one.proxies.iter().chain(&other.proxies);
        while let Some(ends) = proxies().find(|[from, to]| namespaces.contains(from) != namespaces.contains(to)) {
            namespaces.extend(ends.clone());
        }
        Self::OfNamespaces(namespaces)
    }

    pub(in crate::manifests::render) fn has(&self, job: &Job) -> bool {
        let Self::OfNamespaces(namespaces) = self else { return true };
        let Some(invocation) = job.release.invocation.as_ref().ok().filter(|_| !namespaces.is_empty()) else {
            return false;
        };
        let mut texts = vec![invocation.namespace.clone(), invocation.release.clone(), invocation.read_values()];
        for folder in invocation.local_chart().iter().flat_map(|chart| chart.list_local_folders()) {
            let parts = ChartFiles::list(&folder, &["values.yaml", "templates", "files", "config", "charts"]).files;
            texts.extend(parts.iter().filter_map(|part| part.file.read()));
        }
        // A template may put a name such as `shop-prod` together.
        let is_named = |word: &str| texts.iter().any(|text| text.contains(word));
        namespaces.iter().any(|namespace| namespace.split('-').all(is_named))
    }
}

/// Returns true if a change reaches a client, or a ConfigMap in which it names a server.
pub(super) fn is_reached_client(client: &NamedClient, set: &ManifestSet) -> bool {
    let holders = client.client.mentions.iter().map(|mention| client.place_of(mention).object);
    holders.chain([client.name.clone()]).any(|name| set.named(&name).any(|document| document.is_reached))
}
