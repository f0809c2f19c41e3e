//! Finds the objects that are defined more than once in the same folder.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use crate::kubernetes::ObjectRef;
use crate::manifests::document::ManifestDocument;
use crate::manifests::name_index::NameIndex;
use crate::manifests::read_result::ObjectNote;

/// Returns warnings about objects that are defined more than once in one folder. The files of a folder are applied
/// together, or are two environments of one application, so every definition is still judged. The same name in two
/// folders belongs to another cluster or environment.
pub(super) fn warn_about_duplicates_within_folder(
    documents: &[ManifestDocument],
    by_name: &NameIndex,
) -> Vec<ObjectNote> {
    let same_named = by_name.find_positions_with_duplicate_hash().into_iter().filter_map(|index| documents.get(index));
    let mut last: HashMap<(&str, &ObjectRef), &ManifestDocument> = HashMap::new();
    let mut repeats = Vec::new();
    for document in same_named.rev().filter(|document| document.is_named && !document.name.kind.ends_with("Secret")) {
        match last.entry((parent_folder_of_path(&document.file), &document.name)) {
            Entry::Vacant(free) => drop(free.insert(document)),
            Entry::Occupied(winner) => {
                let (name, file, line) = (&document.name, &winner.get().file, winner.get().line);
                let message =
                    format!("{name} is defined again at {file}:{line}; applied together, only that one counts");
                repeats
                    .push(ObjectNote { note: document.make_diagnostic_at_start(message), objects: vec![name.clone()] });
            }
        }
    }
    repeats.reverse();
    repeats
}

/// Returns the parent folder of a file path; an empty string if the path has no `/`.
pub(in crate::manifests) fn parent_folder_of_path(file: &str) -> &str {
    file.rsplit_once('/').map_or("", |(folder, _)| folder)
}
