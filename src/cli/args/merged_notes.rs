//! Merges the notes that several overlays, charts or releases repeat.

use std::collections::{BTreeSet, HashMap};

use crate::manifests::{ManifestSet, describe_unjudged_objects};
use crate::yaml::{DUPLICATE_KEY_MESSAGE, Diagnostic};

/// The maximum number of other files that a merged note lists by name.
const MAX_LISTED_FILES: usize = 3;

/// Notes grouped by equal message, in the order of their first appearance.
#[derive(Default)]
struct DuplicateNoteGroups {
    by_topic: HashMap<String, usize>,
    all: Vec<Vec<Diagnostic>>,
}

/// Returns the notes of all renderings, with duplicates merged into one note.
pub(super) fn merge_duplicate_notes_of_renderings(renderings: &[ManifestSet]) -> Vec<Diagnostic> {
    let mut groups = DuplicateNoteGroups::default();
    for set in renderings {
        let namespaces = set.list_used_namespaces();
        let lists = [
            &set.warn_that_plimsoll_resources_have_no_effect(),
            &describe_unjudged_objects(&set.unjudged),
            &set.duplicate_warnings,
            &set.notes,
        ];
        for note in lists.into_iter().flatten() {
            groups.add_note(&strip_namespaces_from_text(&note.message, &namespaces), note);
        }
        for caveat in &set.caveats {
            groups.add_note(&strip_namespaces_from_text(&caveat.topic, &namespaces), &caveat.note);
        }
        for error in &set.diagnostics {
            groups.add_note(&strip_namespaces_from_text(&error.message, &namespaces), error);
        }
    }
    groups.into_one_note_per_group()
}

/// Removes the namespaces from a note's text, because overlays put the same object into different namespaces.
fn strip_namespaces_from_text(topic: &str, namespaces: &BTreeSet<&str>) -> String {
    let mut topic = topic.to_owned();
    for namespace in namespaces {
        topic = topic.replace(&format!(" {namespace}/"), " ");
    }
    topic
}

/// Merges notes with the same message into one note that names the other files.
pub(crate) fn merge_duplicate_notes(notes: &[Diagnostic]) -> Vec<Diagnostic> {
    let mut groups = DuplicateNoteGroups::default();
    for note in notes {
        groups.add_note(&note.message, note);
    }
    groups.into_one_note_per_group()
}

impl DuplicateNoteGroups {
    fn add_note(&mut self, topic: &str, note: &Diagnostic) {
        // A chart that repeats one label usually repeats several, in each of its objects.
        let is_of_label =
            topic.contains(DUPLICATE_KEY_MESSAGE) && note.path.to_string().to_ascii_lowercase().contains("labels");
        let topic = if is_of_label { "labels".to_owned() } else { format!("{} {topic} {:?}", note.path, note.help) };
        let index = *self.by_topic.entry(topic).or_insert(self.all.len());
        match self.all.get_mut(index) {
            Some(group) if group.contains(note) => {}
            Some(group) => group.push(note.clone()),
            None => self.all.push(vec![note.clone()]),
        }
    }

    fn into_one_note_per_group(self) -> Vec<Diagnostic> {
        let mut merged = Vec::new();
        for (first, others) in self.all.iter().filter_map(|group| group.split_first()) {
            let mut note = first.clone();
            let files: Vec<&str> = others.iter().filter_map(|other| other.file.as_deref()).collect();
            if files.len() > MAX_LISTED_FILES || others.iter().any(|other| other.path != first.path) {
                note.message = format!("{} (likewise in {} more places)", first.message, files.len());
            } else if !files.is_empty() {
                note.message = format!("{} (likewise in {})", first.message, files.join(", "));
            }
            merged.push(note);
        }
        merged
    }
}
