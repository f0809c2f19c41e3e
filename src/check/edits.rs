//! Converts fixes into text edits, for programs that apply them to the files.

use json_patch::PatchOperation;

use crate::engine::Judged;
use crate::kubernetes::{Place, Pointer};
use crate::manifests::{ManifestWorkload, locate_single_line_values_in_plain_files};
use crate::report::TextEdit;

/// A scalar value that a fix replaces, with the new text.
struct ScalarReplacement {
    at: Place,
    text: String,
}

/// Returns the text edits of each finding, in the order of `judged`. A fix that does more than replace values gets
/// none, because the user must decide where to add a line and how to format it.
pub(crate) fn list_text_edits_per_finding(judged: &[(&ManifestWorkload, &Judged)]) -> Vec<Vec<TextEdit>> {
    let replacements: Vec<Vec<ScalarReplacement>> =
        judged.iter().map(|(_, judged)| list_scalar_replacements(judged)).collect();
    let mut wanted: Vec<(&ManifestWorkload, &Place)> = Vec::new();
    for ((workload, _), replacements) in judged.iter().zip(&replacements) {
        wanted.extend(replacements.iter().map(|replacement| (*workload, &replacement.at)));
    }
    let mut locations = locate_single_line_values_in_plain_files(&wanted).into_iter();
    let mut all = Vec::with_capacity(judged.len());
    for replacements in replacements {
        let located: Vec<_> = locations.by_ref().take(replacements.len()).collect();
        let edits = located.into_iter().zip(replacements);
        // If one value can't be located, the fix gets no edits at all, because half a fix may do harm.
        let edits: Option<Vec<TextEdit>> = edits
            .map(|(location, replacement)| Some(TextEdit { location: location?, text: replacement.text }))
            .collect();
        all.push(edits.unwrap_or_default());
    }
    all
}

/// Lists the scalar values that a finding's patches replace; empty if the patches do anything else.
fn list_scalar_replacements(judged: &Judged) -> Vec<ScalarReplacement> {
    let mut replacements = Vec::new();
    for patch in &judged.patches {
        for operation in &patch.patch {
            let replaced = match operation {
                PatchOperation::Replace(replace) if !replace.value.is_object() && !replace.value.is_array() => replace,
                _ => return Vec::new(),
            };
            let at = Place::new(patch.object.clone(), Pointer::new(replaced.path.as_str()));
            // A JSON scalar is also valid YAML, so the text suits both file formats.
            replacements.push(ScalarReplacement { at, text: replaced.value.to_string() });
        }
    }
    replacements
}
