//! Adds to the policies the facts that can only be gathered from the whole repository.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use super::boundary::PathBoundary;
use super::purposes::{find_canonical_folder, index_redis_clients};
use super::render::add_folder_purpose_annotations_and_return_errors;
use super::set::ManifestSet;
use crate::policy::{NetworkPolicyInFile, Policies, PurposeDeclaration, RepositoryPurposes};
use crate::yaml::Diagnostic;

/// Returns the policies with these facts added: Namespace labels, the purposes that plimsoll.toml and GitOps objects
/// declare, Redis clients and NetworkPolicies. Also returns diagnostics for invalid purpose declarations.
pub(crate) fn add_namespaces_purposes_and_clients_to_policies<'a>(
    policies: Policies,
    sets: impl IntoIterator<Item = &'a ManifestSet>,
    declared_purposes: &[PurposeDeclaration],
    boundary: &PathBoundary,
) -> (Policies, Vec<Diagnostic>) {
    let mut repository =
        RepositoryPurposes { declarations: declared_purposes.to_vec(), ..RepositoryPurposes::default() };
    let mut namespaces = BTreeMap::new();
    let mut mistakes = Vec::new();
    for set in sets {
        namespaces.extend(set.labels_by_namespace());
        mistakes.extend(add_folder_purpose_annotations_and_return_errors(&mut repository.declarations, set, boundary));
        if set.origin().is_none() {
            for policy in set.documents_of_kind("NetworkPolicy").filter(|policy| !policy.load_object().is_null()) {
                let Some(folder) = find_canonical_folder(Path::new(&*policy.file)) else { continue };
                let (file, object) = (Arc::clone(&policy.file), Arc::clone(policy.load_object()));
                repository.network_policies.entry(folder).or_default().push(NetworkPolicyInFile { file, object });
            }
        }
        index_redis_clients(&mut repository, set);
    }
    (policies.with_namespaces(namespaces).with_repository_purposes(repository), mistakes)
}
