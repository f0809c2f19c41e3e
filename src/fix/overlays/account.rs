//! Converts the verified edits of Kustomize overlays into edited files, and into the fixes that the summary lists.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::attempt::{OverlayEdits, WrittenChange};
use super::difference::paths_overlap_ignoring_indices;
use super::locks::OverlayFileLocks;
use super::subject::OverlayToFix;
use crate::fix::file::EditedFile;
use crate::fix::plan::AppliedFileFix;
use crate::fix::verdict::add_reached_servers;
use crate::kubernetes::ObjectRef;
use crate::manifests::{KustomizeOverlay, OverlayFragment, read_file_unless_too_large};
use crate::rules::Edit;
use crate::yaml;

/// The written changes, by the index of their overlay and their object.
type ChangesByObject<'a> = BTreeMap<(usize, ObjectRef), Vec<&'a WrittenChange>>;

/// Returns the edited files; `None` if a file can no longer be read, or has invalid bytes.
pub(super) fn list_edited_files(edits: &OverlayEdits) -> Option<Vec<EditedFile>> {
    edits.drafts.list_all().iter().map(|(file, text)| make_edited_file(file, edits.names.get(file)?, text)).collect()
}

fn make_edited_file(file: &Path, name: &Arc<str>, text: &str) -> Option<EditedFile> {
    let old_bytes = if file.exists() { read_file_unless_too_large(file).ok()? } else { Vec::new() };
    let decoded = yaml::decode_file(&old_bytes);
    let new_bytes = decoded.encode(text).ok()?;
    let old_text = decoded.text.into_owned();
    Some(EditedFile { name: Arc::clone(name), old_bytes, new_bytes, old_text, new_text: text.to_owned() })
}

/// Lists the applied fixes with their files. A fix that several overlays share is listed once, with each server
/// that it reaches.
pub(super) fn list_applied_fixes_for_summary(
    subjects: Vec<OverlayToFix>,
    edits: &OverlayEdits,
    locks: &OverlayFileLocks,
) -> Vec<AppliedFileFix> {
    let mut listed: Vec<AppliedFileFix> = Vec::new();
    let mut positions = BTreeMap::new();
    // The entries for each rule on each object of a base. Overlays come after those that they build on.
    let mut entries_of_rule: BTreeMap<_, Vec<(usize, Arc<KustomizeOverlay>)>> = BTreeMap::new();
    let mut placed = ChangesByObject::new();
    for change in &edits.written_changes {
        placed.entry((change.subject, change.object.clone())).or_default().push(change);
    }
    for (index, OverlayToFix { mut fixes, pieces, overlay, inputs, .. }) in subjects.into_iter().enumerate() {
        for mut applied in std::mem::take(&mut fixes.applied).into_values() {
            let owner = fixes.find_changed(applied.owner);
            let owner = owner.map_or(&applied.fixable.finding.workload, |owner| &owner.name).clone();
            let base = pieces.find_base_resource(&owner);
            let name = base.map_or_else(|| owner.clone(), OverlayFragment::object_name);
            let entries = entries_of_rule.entry((name.clone(), applied.fixable.finding.rule.to_string())).or_default();
            let Some(place) = find_written_change_for_fix(&placed, index, &owner, &applied) else {
                // This overlay has no change for the fix, so it inherits the fix from an overlay that it builds on.
                let inherited = entries.iter().rfind(|(_, other)| builds_on(&inputs, other)).or(entries.last());
                if let Some(entry) = inherited.and_then(|(position, _)| listed.get_mut(*position)) {
                    add_reached_servers(&mut entry.servers, applied.servers);
                }
                continue;
            };
            applied.changed_file = Arc::clone(&place.file);
            if let Some(base) = base {
                applied.file = Arc::clone(&base.address.name);
            }
            if place.is_new {
                applied.chosen.description.push_str(", by a new patch");
            }
            if place.repeats_source && applied.note.is_none() {
                applied.note =
                    Some("the patch repeats the whole text or list, so make later changes to it there".to_owned());
            }
            let finding = &applied.fixable.finding;
            let subject = finding.subject.replace(&owner.name, &name.name);
            let key = (Arc::clone(&place.file), name.clone(), finding.rule.to_string(), subject);
            let position = *positions.entry(key).or_insert(listed.len());
            entries.push((position, Arc::clone(&overlay)));
            if let Some(first) = listed.get_mut(position) {
                first.fixable.finding.workload = name;
                add_reached_servers(&mut first.servers, applied.servers);
                continue;
            }
            let lock = base.and_then(|base| locks.explain_why_file_is_locked(&base.address));
            if applied.note.is_none()
                && listed.last().is_none_or(|last| last.fixable.finding.workload != finding.workload)
            {
                applied.note = lock;
            }
            listed.push(applied);
        }
    }
    listed.sort_by_cached_key(|applied| {
        (Arc::clone(&applied.file), applied.fixable.finding.workload.clone(), applied.servers.clone())
    });
    listed
}

/// Returns true if the overlay with these `inputs` includes `base`.
pub(super) fn builds_on(inputs: &BTreeSet<PathBuf>, base: &KustomizeOverlay) -> bool {
    base.list_input_paths().all(|file| inputs.contains(file))
}

/// Finds the written change that implements the fix `applied` of the workload `owner`.
fn find_written_change_for_fix<'a>(
    placed: &ChangesByObject<'a>,
    subject: usize,
    owner: &ObjectRef,
    applied: &AppliedFileFix,
) -> Option<&'a WrittenChange> {
    let changes_of = |object: &ObjectRef| placed.get(&(subject, object.clone())).into_iter().flatten();
    let change = match applied.chosen.edits.first().filter(|_| applied.chosen.fields.is_empty()) {
        Some(Edit::Set { object, at, .. }) => {
            let object = object.as_ref().unwrap_or(owner);
            changes_of(object).rfind(|placed| paths_overlap_ignoring_indices(&placed.at, at))
        }
        Some(Edit::Directive { value, .. }) => {
            let is_of_start = |key: String| ["args", "command", "env", "volumes"].contains(&key.as_str());
            let in_config_map =
                changes_of(&applied.changed_object).next_back().filter(|placed| placed.object != *owner);
            let first_word = value.split(' ').next().unwrap_or_default();
            let in_start = changes_of(owner).filter(|placed| placed.at.segments().any(is_of_start));
            in_config_map.or(in_start.max_by_key(|placed| placed.new.to_string().contains(first_word)))
        }
        None => changes_of(owner).next_back(),
    };
    change.copied()
}
