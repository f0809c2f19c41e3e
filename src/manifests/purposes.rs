//! Collects evidence about the purpose of each Redis server from the whole repository, because a client is often in a
//! different release than its server.

use std::cell::OnceCell;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::clients::read_as_redis_client_with_services_if_proxy;
use super::document::ManifestDocument;
use super::nearest::NearestFileInventory;
use super::parallel::map_in_parallel;
use super::set::ManifestSet;
use crate::kubernetes::{
    ClientFacts, Kind, NamedClient, ObjectRef, ProxiedClient, find_queue_and_store_clients_behind_proxies,
    index_clients_by_service, text_at,
};
use crate::policy::{PurposeDeclaration, RepositoryPurposes, ServiceAddress};
use crate::purpose::{KnownPurpose, PurposeSource, RepositoryEvidence};

const RELEASE_KINDS: [&str; 4] = ["HelmRelease", "HelmChart", "Application", "ApplicationSet"];

/// Adds the Redis clients in `set` to the repository's index of clients by Service.
pub(crate) fn index_redis_clients(repository: &mut RepositoryPurposes, set: &ManifestSet) {
    let kinds = Kind::all()
        .iter()
        .filter(|kind| kind.has_pod_template_or_is_cron_job())
        .map(|kind| kind.name)
        .chain(RELEASE_KINDS);
    let documents: Vec<&ManifestDocument> = kinds.flat_map(|kind| set.documents_of_kind(kind)).collect();
    let indexes = map_in_parallel(&documents, |document| {
        let client = if RELEASE_KINDS.contains(&document.name.kind.as_str()) {
            NamedClient {
                name: document.name.clone(),
                client: ClientFacts::from_helm_release_keeping_queue_and_store_hosts(
                    &document.load_object_without_caching(),
                ),
            }
        } else {
            read_as_redis_client_with_services_if_proxy(document, set.documents_of_kind("Service"))
        };
        index_clients_by_service(std::iter::once(client), &NearestFileInventory::new(set, document))
    });
    for (document, index) in documents.iter().zip(indexes) {
        for (service, summaries) in index {
            let Some((namespace, name)) = service.split_once('/') else { continue };
            let address = make_service_address_with_nearest_definition(
                &NearestFileInventory::new(set, document),
                namespace,
                name,
            );
            repository.clients.entry(address).or_default().extend(summaries);
        }
    }
}

/// Collects the purpose declarations that apply to a workload, and the clients of the workload's Services.
pub(super) fn gather_purpose_evidence(
    repository: &RepositoryPurposes,
    manifests: &NearestFileInventory,
    workload: &ManifestDocument,
    service_names: &[String],
) -> RepositoryEvidence {
    let origin = manifests.manifest_set().origin();
    let mut declared = Vec::new();
    if let Some(purpose) = origin.and_then(|origin| origin.purpose) {
        declared.push(KnownPurpose::from_declaration(purpose, PurposeSource::Release));
    }
    let files = OnceCell::new();
    for declaration in &repository.declarations {
        if declaration_matches_workload(declaration, manifests.manifest_set(), workload, &files) {
            declared.push(declaration.purpose.clone());
        }
    }
    let namespace = &workload.name.namespace;
    let mut clients = Vec::new();
    for service in service_names {
        clients.extend(
            list_clients_of_service(
                repository,
                make_service_address_with_nearest_definition(manifests, namespace, service),
            )
            .into_iter()
            .cloned(),
        );
    }
    let proxied = find_queue_and_store_clients_behind_proxies(namespace, service_names, |namespace, service| {
        let address = make_service_address_with_nearest_definition(manifests, namespace, service);
        if address.defined_at.is_some() {
            list_clients_of_service(repository, address)
        } else {
            list_clients_of_same_named_services(repository, &address)
        }
    });
    RepositoryEvidence {
        network_policies: origin
            .map(|origin| {
                list_network_policies_in_parent_or_child_folders(repository, origin.other_names.last(), workload)
            })
            .unwrap_or_default(),
        declared: KnownPurpose::merge_into_strictest(declared),
        clients,
        through_proxies: proxied.iter().map(ProxiedClient::to_inferred_server_purpose).collect(),
    }
}

/// Lists the NetworkPolicies in a rendered workload's namespace whose files lie in, above or below the folder of the
/// workload's values file or release. Sibling folders are skipped, because they may belong to another environment.
fn list_network_policies_in_parent_or_child_folders(
    repository: &RepositoryPurposes,
    values_file: Option<&PathBuf>,
    workload: &ManifestDocument,
) -> Vec<Arc<Value>> {
    let source = values_file.map_or(Path::new(&*workload.file), PathBuf::as_path);
    let Some(folder) = find_canonical_folder(source) else { return Vec::new() };
    let by_folder = &repository.network_policies;
    let mut nearby: Vec<_> = folder.ancestors().skip(1).filter_map(|above| by_folder.get(above)).flatten().collect();
    for (_, policies) in by_folder.range(folder.clone()..).take_while(|(below, _)| below.starts_with(&folder)) {
        nearby.extend(policies);
    }
    let namespace = workload.name.namespace.as_str();
    // A values file does not name its target namespace, so an empty or default namespace matches every policy.
    if !matches!(namespace, "" | "default") {
        nearby.retain(|policy| text_at(&policy.object, "/metadata/namespace") == namespace);
    }
    nearby.sort_by_key(|policy| &policy.file);
    nearby.into_iter().map(|policy| Arc::clone(&policy.object)).collect()
}

pub(super) fn find_canonical_folder(file: &Path) -> Option<PathBuf> {
    Some(fs::canonicalize(file).ok()?.parent()?.to_owned())
}

/// Lists the clients of one definition of a Service, plus the clients whose own manifests do not define that Service.
fn list_clients_of_service(repository: &RepositoryPurposes, mut address: ServiceAddress) -> Vec<&Arc<Value>> {
    let mut clients: Vec<_> = repository.clients.get(&address).into_iter().flatten().collect();
    if address.defined_at.take().is_some() {
        clients.extend(repository.clients.get(&address).into_iter().flatten());
    }
    clients
}

/// Lists the clients of every Service with this namespace and name, for a proxy that is deployed separately from its
/// server.
fn list_clients_of_same_named_services<'a>(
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
pub(crate) fn declaration_matches_any_workload(declaration: &PurposeDeclaration, set: &ManifestSet) -> bool {
    set.redis_candidate_documents()
        .any(|workload| declaration_matches_workload(declaration, set, workload, &OnceCell::new()))
}

/// Returns true if a purpose declaration matches both the workload's name and its file, overlay, base or release.
/// `files` keeps the canonical paths of those for the workload's next declaration.
fn declaration_matches_workload(
    declaration: &PurposeDeclaration,
    set: &ManifestSet,
    workload: &ManifestDocument,
    files: &OnceCell<Vec<PathBuf>>,
) -> bool {
    let ObjectRef { namespace, name, .. } = &workload.name;
    let is_named = |written: &String| written == name || written.split_once('/') == Some((namespace, name));
    if !declaration.workloads.is_empty() && !declaration.workloads.iter().any(is_named) {
        return false;
    }
    if declaration.paths.is_empty() {
        return true;
    }
    let files = files.get_or_init(|| {
        let base = set.find_file_and_name_of_base_resource(&workload.name).map(|(file, _)| file);
        let files = base.iter().chain([&workload.file]).filter_map(|file| fs::canonicalize(&**file).ok());
        files.chain(set.origin().map(|origin| origin.other_names.clone()).unwrap_or_default()).collect()
    });
    files.iter().any(|file| declaration.paths.iter().any(|path| file.starts_with(path)))
}

fn make_service_address_with_nearest_definition(
    manifests: &NearestFileInventory,
    namespace: &str,
    name: &str,
) -> ServiceAddress {
    let service = manifests.find_named_document_in_nearest_file(&ObjectRef::new("v1", "Service", namespace, name));
    ServiceAddress {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        defined_at: service.map(|service| (Arc::clone(&service.file), service.line)),
    }
}
