//! The purpose annotation on an object that deploys others: a release, an Application or a Flux Kustomization.

use super::ignores::{KINDS, list_deployed_folders};
use crate::kubernetes::field;
use crate::manifests::boundary::Boundary;
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;
use crate::policy::Declaration;
use crate::purpose::{KnownPurpose, PURPOSE, Purpose, PurposeSource};
use crate::yaml::Diagnostic;

/// Adds the declarations for deployed folders, and returns the mistakes. A chart's release has its own in its rendering.
pub(crate) fn add_deployed_purposes(
    declarations: &mut Vec<Declaration>,
    set: &ManifestSet,
    boundary: &Boundary,
) -> Vec<Diagnostic> {
    let mut mistakes = Vec::new();
    for document in KINDS.iter().flat_map(|kind| set.documents_of_kind(kind)) {
        let Some(word) = field(document.value(), "/metadata/annotations", PURPOSE) else { continue };
        let object = layer_of(document, set.origin());
        let location = object.locate(&["metadata", "annotations", PURPOSE].map(str::to_owned), None);
        match word.parse::<Purpose>() {
            Ok(value) => {
                let file = location.as_ref().map_or(&*document.file, |location| &*location.file);
                let paths = list_deployed_folders(document, &object, file, boundary);
                if !paths.is_empty() {
                    let purpose = KnownPurpose::declared(value, PurposeSource::Release);
                    declarations.push(Declaration { purpose, paths, workloads: Vec::new() });
                }
            }
            Err(error) => {
                let mistake = document.diagnostic(format!("{}: {PURPOSE} names no purpose; {error}", document.name));
                mistakes.push(match location {
                    Some(location) => mistake.with_location(&location.file, location.span),
                    None => mistake,
                });
            }
        }
    }
    mistakes
}
