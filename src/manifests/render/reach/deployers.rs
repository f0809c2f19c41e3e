//! Identifies the Flux and Argo CD objects that deploy a Helm release. Renaming or removing such an object may delete
//! the release too.

use std::path::Path;

use super::files::ChangedFiles;
use crate::manifests::document::ManifestDocument;
use crate::manifests::render::gitops::owners::DeployingObjects;
use crate::manifests::set::ManifestSet;

impl ChangedFiles {
    /// Formats the chains of GitOps objects that deploy `document` as a string for comparisons. File paths are added if
    /// the object names are ambiguous.
    pub(crate) fn format_deployer_chains_for_comparison(
        &self,
        deployers: &DeployingObjects,
        document: &ManifestDocument,
        set: &ManifestSet,
    ) -> String {
        let mut chain_names = Vec::new();
        for chain in deployers.list_chains_of_deployers_from_file_upwards(set, &document.file) {
            let mut parts = Vec::new();
            for owner in &chain {
                parts.push(format!("{} {}", owner.document.name, owner.object()["spec"]["destination"]));
            }
            if let Some(top) = chain.last().filter(|top| deployers.list_with_same_kind_and_name(**top).len() > 1) {
                parts.push(self.format_relative_to_checkout(Path::new(&*top.document.file)));
            }
            if chain.is_empty() || document.name.namespace.is_empty() {
                parts.push(self.format_relative_to_checkout(Path::new(&*document.file)));
            }
            chain_names.push(parts.join(" "));
        }
        chain_names.sort();
        chain_names.join(", ")
    }
}
