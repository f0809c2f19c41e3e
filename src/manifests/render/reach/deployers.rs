//! Names the objects that deploy a release. If one of them is renamed or removed, it may take the release along.

use std::path::Path;

use super::files::ChangedFiles;
use crate::manifests::document::Document;
use crate::manifests::render::gitops::owners::Owners;
use crate::manifests::set::ManifestSet;

impl ChangedFiles {
    /// Names the place at which an object is deployed: by the objects above it, and by files where names don't tell.
    pub(crate) fn name_place(&self, owners: &Owners, document: &Document, set: &ManifestSet) -> String {
        let mut places = Vec::new();
        for chain in owners.list_chains(set, &document.file) {
            let mut parts = Vec::new();
            for owner in &chain {
                parts.push(format!("{} {}", owner.document.name, owner.object()["spec"]["destination"]));
            }
            if let Some(top) = chain.last().filter(|top| owners.list_namesakes(**top).len() > 1) {
                parts.push(self.shorten(Path::new(&*top.document.file)));
            }
            if chain.is_empty() || document.name.namespace.is_empty() {
                parts.push(self.shorten(Path::new(&*document.file)));
            }
            places.push(parts.join(" "));
        }
        places.sort();
        places.join(", ")
    }
}
