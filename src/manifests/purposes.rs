//! Collects evidence about the purpose of each Redis server from the whole repository, because a client is often in a
//! different release than its server.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::clients::read_client;
use super::document::Document;
use super::nearest::NearestFirst;
use super::parallel::map_in_parallel;
use super::set::ManifestSet;
use crate::kubernetes::{
    ClientFacts, Kind, NamedClient, ObjectRef, ProxiedClient, find_proxied_clients, index_clients_by_service, text_at,
};
use crate::policy::{PurposeDeclaration, RepositoryPurposes, ServiceAddress};
use crate::purpose::{KnownPurpose, PurposeSource, RepositoryEvidence};

const RELEASE_KINDS: [&str; 4] = ["HelmRelease", "HelmChart", "Application", "ApplicationSet"];

/// Adds the Redis clients in `set` to the repository's index of clients by Service.
pub(crate) fn add_clients(repository: &mut RepositoryPurposes, set: &ManifestSet) {
    let kinds = Kind::all().iter().filter(|kind| kind.runs_pods()).map(|kind| kind.name).chain(RELEASE_KINDS);
    let documents: Vec<&Document> = kinds.flat_map(|kind| set.documents_of_kind(kind)).collect();
    let indexes = map_in_parallel(&documents, |document| {
        let client = if RELEASE_KINDS.contains(&document.name.kind.as_str()) {
            NamedClient { name: document.name.clone(), client: ClientFacts::from_helm_release(&document.peek()) }
        } else {
            read_client(document, set.documents_of_kind("Service"))
        };
        index_clients_by_service(std::iter::once(client), &NearestFirst::new(set, document))
    });
    for (document, index) in documents.iter().zip(indexes) {
        for (service, summaries) in index {
            let Some((namespace, name)) = service.split_once('/') else { continue };
            let address = find_service(&NearestFirst::new(set, document), namespace, name);
            repository.clients.entry(address).or_default().extend(summaries);
        }
    }
}

/// Collects the purpose declarations that apply to a workload, and the clients of the workload's Services.
pub(super) fn gather_evidence(
    repository: &RepositoryPurposes,
    manifests: &NearestFirst,
    workload: &Document,
    service_names: &[String],
) -> RepositoryEvidence {
    let origin = manifests.set().origin();
    let mut declared = Vec::new();
    if let Some(purpose) = origin.and_then(|origin| origin.purpose) {
        declared.push(KnownPurpose::declared(purpose, PurposeSource::Release));
    }
    for declaration in &repository.declarations {
        if is_declared_for(declaration, manifests.set(), workload) {
            declared.push(declaration.purpose.clone());
        }
    }
    let namespace = &workload.name.namespace;
    let mut clients = Vec::new();
    for service in service_names {
        clients.extend(list_clients(repository, find_service(manifests, namespace, service)).into_iter().cloned());
    }
    let proxied = find_proxied_clients(namespace, service_names, |namespace, service| {
        let address = find_service(manifests, namespace, service);
        if address.defined_at.is_some() {
            list_clients(repository, address)
        } else {
            list_clients_anywhere(repository, &address)
        }
    });
    RepositoryEvidence {
        network_policies: origin
            .map(|origin| list_policies_beside(repository, origin.other_names.last(), workload))
            .unwrap_or_default(),
        declared: KnownPurpose::strictest(declared),
        clients,
        through_proxies: proxied.iter().map(ProxiedClient::to_known_purpose).collect(),
    }
}

/// Lists the NetworkPolicies in a rendered workload's namespace whose files lie in, above or below the folder of the
/// workload's values file or release. Sibling folders are skipped, because they may belong to another environment.
fn list_policies_beside(
    repository: &RepositoryPurposes,
    values_file: Option<&PathBuf>,
    workload: &Document,
) -> Vec<Arc<Value>> {
    let source = values_file.map_or(Path::new(&*workload.file), PathBuf::as_path);
    let folder_of = |file: &Path| Some(fs::canonicalize(file).ok()?.parent()?.to_owned());
    let namespace = workload.name.namespace.as_str();
    // A values file does not name its target namespace, so an empty or default namespace matches every policy.
    let may_share_namespace = |policy: &&Arc<Value>| {
        matches!(namespace, "" | "default") || text_at(policy, "/metadata/namespace") == namespace
    };
    let mut nearby = Vec::new();
    for (file, policies) in &repository.network_policies {
        let mut matching = policies.iter().filter(may_share_namespace).peekable();
        if matching.peek().is_some()
            && let Some((policy_folder, source_folder)) = folder_of(Path::new(&**file)).zip(folder_of(source))
            && (policy_folder.starts_with(&source_folder) || source_folder.starts_with(&policy_folder))
        {
            nearby.extend(matching.cloned());
        }
    }
    nearby
}

/// Lists the clients of one definition of a Service, plus the clients whose own manifests do not define that Service.
fn list_clients(repository: &RepositoryPurposes, mut address: ServiceAddress) -> Vec<&Arc<Value>> {
    let mut clients: Vec<_> = repository.clients.get(&address).into_iter().flatten().collect();
    if address.defined_at.take().is_some() {
        clients.extend(repository.clients.get(&address).into_iter().flatten());
    }
    clients
}

/// Lists the clients of every Service with this namespace and name, for a proxy that is deployed separately from its
/// server.
fn list_clients_anywhere<'a>(
    repository: &'a RepositoryPurposes,
    unresolved_service: &ServiceAddress,
) -> Vec<&'a Arc<Value>> {
    let mut clients = Vec::new();
    for (address, summaries) in repository.clients.range(unresolved_service..) {
        if address.namespace != unresolved_service.namespace || address.name != unresolved_service.name {
            break;
        }
        clients.extend(summaries);
    }
    clients
}

/// Returns true if a purpose declaration applies to any workload in `set` that may run Redis.
pub(crate) fn is_declared_in(declaration: &PurposeDeclaration, set: &ManifestSet) -> bool {
    set.candidates().any(|workload| is_declared_for(declaration, set, workload))
}

/// Returns true if a purpose declaration matches both the workload's name and its file, overlay, base or release.
fn is_declared_for(declaration: &PurposeDeclaration, set: &ManifestSet, workload: &Document) -> bool {
    let ObjectRef { namespace, name, .. } = &workload.name;
    let is_named = |written: &String| written == name || written.split_once('/') == Some((namespace, name));
    if !declaration.workloads.is_empty() && !declaration.workloads.iter().any(is_named) {
        return false;
    }
    if declaration.paths.is_empty() {
        return true;
    }
    let base = set.find_base(&workload.name).map(|(file, _)| file);
    let files = base.iter().chain([&workload.file]).filter_map(|file| fs::canonicalize(&**file).ok());
    let other_names = set.origin().map(|origin| origin.other_names.clone()).unwrap_or_default();
    files.chain(other_names).any(|file| declaration.paths.iter().any(|path| file.starts_with(path)))
}

fn find_service(manifests: &NearestFirst, namespace: &str, name: &str) -> ServiceAddress {
    let service = manifests.find(&ObjectRef::new("v1", "Service", namespace, name));
    ServiceAddress {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        defined_at: service.map(|service| (Arc::clone(&service.file), service.line)),
    }
}
