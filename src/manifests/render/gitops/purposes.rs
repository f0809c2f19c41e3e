//! Reads Plimsoll's purpose annotation from the objects that deploy other objects: Helm releases, Argo CD Applications
//! and Flux Kustomizations.

use super::ignores::{DEPLOYING_KINDS, list_deployed_non_chart_folders};
use crate::kubernetes::string_in_map;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;
use crate::policy::PurposeDeclaration;
use crate::purpose::{KnownPurpose, PURPOSE, Purpose, PurposeSource};
use crate::yaml::Diagnostic;

/// Adds a purpose declaration for the folders that each annotated GitOps object deploys, and returns the errors for
/// invalid annotations. The purpose of a Helm release is stored with the release's rendering instead.
pub(crate) fn add_folder_purpose_annotations_and_return_errors(
    declarations: &mut Vec<PurposeDeclaration>,
    set: &ManifestSet,
    boundary: &PathBoundary,
) -> Vec<Diagnostic> {
    let mut mistakes = Vec::new();
    for document in DEPLOYING_KINDS.iter().flat_map(|kind| set.documents_of_kind(kind)) {
        let Some(annotation) = string_in_map(document.load_object(), "/metadata/annotations", PURPOSE) else {
            continue;
        };
        let object = layer_from_document(document, set.origin());
        let location = object.locate_value(&["metadata", "annotations", PURPOSE].map(str::to_owned), None);
        match annotation.parse::<Purpose>() {
            Ok(value) => {
                let file = location.as_ref().map_or(&*document.file, |location| &*location.file);
                let paths = list_deployed_non_chart_folders(document, &object, file, boundary);
                if !paths.is_empty() {
                    let purpose = KnownPurpose::from_declaration(value, PurposeSource::Release);
                    declarations.push(PurposeDeclaration { purpose, paths, workloads: Vec::new() });
                }
            }
            Err(error) => {
                let mistake = document
                    .make_diagnostic_at_start(format!("{}: {PURPOSE} names no purpose; {error}", document.name));
                mistakes.push(match location {
                    Some(location) => mistake.with_location(&location.file, location.span),
                    None => mistake,
                });
            }
        }
    }
    mistakes
}
