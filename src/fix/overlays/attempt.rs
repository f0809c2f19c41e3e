//! One attempt to write the planned fixes of all Kustomize overlays into their files.
//!
//! Values are first changed where the user wrote them. Such an edit is dropped if overlays need different values there,
//! or if a build shows that it has no effect or changes too much. Each overlay then gets a new patch for the fixes that
//! it still lacks.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};

use super::difference::{FieldDifference, paths_overlap_ignoring_indices};
use super::drafts::OverlayDrafts;
use super::in_place::{FileWrite, find_in_place_write};
use super::locks::OverlayFileLocks;
use super::new_patch::NewKustomizePatch;
use super::subject::OverlayToFix;
use super::text::{APPEND, read_file_text};
use crate::fix::proof::{Rendering, VerificationFailure};
use crate::kubernetes::{ObjectRef, Pointer};
use crate::manifests::{EditedFileContents, PatchInsertionPoint, Project, YamlAddress, map_in_parallel_batches};
use crate::policy::Policies;

/// A change of a rendered object, and the file that it is written in.
pub(super) struct WrittenChange {
    /// The index of the overlay in `OverlayFixAttempt::subjects`.
    pub(super) subject: usize,
    pub(super) object: ObjectRef,
    pub(super) at: Pointer,
    /// The new value.
    pub(super) new: Value,
    pub(super) file: Arc<str>,
    /// True if the file is a new patch.
    pub(super) is_new: bool,
    /// True if the patch repeats a whole string or list, and so overrides later changes to it in the base.
    pub(super) repeats_source: bool,
}

/// The edits to the files of Kustomize overlays, with the changes that they implement.
#[derive(Default)]
pub(super) struct OverlayEdits {
    /// The texts of the files after the `helmCharts` values were edited. Further edits start from these texts.
    base: EditedFileContents,
    pub(super) drafts: OverlayDrafts,
    /// The display name of each edited file, by path.
    pub(super) names: BTreeMap<PathBuf, Arc<str>>,
    pub(super) written_changes: Vec<WrittenChange>,
}

/// The failure to fix an overlay: an edit can't be written, or the build differs from the plan.
pub(super) struct OverlayFailure {
    pub(super) subject: usize,
    pub(super) object: Option<Box<ObjectRef>>,
    pub(super) reason: String,
}

/// A change that one overlay needs, as an edit of an existing base or patch.
struct InPlaceEdit {
    subject: usize,
    object: ObjectRef,
    difference: FieldDifference,
    write: FileWrite,
}

/// The patch files that are being added to one kustomization. The first entry is written at once, which shows that the
/// list can be edited. The others are written together, because each edit parses the whole kustomization.
#[derive(Default)]
struct NewPatchFiles {
    /// True if the kustomization has Windows line ends; `None` before the first entry.
    uses_crlf: Option<bool>,
    entries: Vec<Value>,
}

pub(super) struct OverlayFixAttempt<'a> {
    pub(super) project: &'a Project,
    pub(super) policies: &'a Policies,
    pub(super) locks: OverlayFileLocks<'a>,
    /// The overlays to fix. Each overlay comes after the overlays that it builds on.
    pub(super) subjects: &'a [OverlayToFix],
}

impl OverlayFixAttempt<'_> {
    pub(super) fn edit_files_and_verify_builds(&self) -> Result<OverlayEdits, OverlayFailure> {
        let mut edits = self.apply_verified_in_place_edits();
        for (index, subject) in self.subjects.iter().enumerate() {
            self.add_patches_for_missing_changes(&mut edits, index, subject)?;
        }
        for (index, (subject, build)) in self.subjects.iter().zip(self.build_all_overlays(&edits.drafts)).enumerate() {
            let fail = |object: Option<&ObjectRef>, reason: String| OverlayFailure {
                subject: index,
                object: object.cloned().map(Box::new),
                reason: format!("the edit is not made: in {}, {reason}", subject.overlay.display_file_name()),
            };
            let build = build.map_err(|reason| fail(None, format!("it would break the build: {reason}")))?;
            if let Err(disproof) =
                subject.fixes.proof.verify_only_intended_changes(&build, &subject.fixes.resolved_findings)
            {
                return Err(fail(Some(find_object_named_in_error(&disproof)), disproof.to_string()));
            }
            if let Some(changed) =
                subject.fixes.changed.iter().find(|changed| !changed.list_changes_missing_from_build(&build).is_empty())
            {
                return Err(fail(Some(&changed.name), format!("it would not reach {}", changed.name)));
            }
        }
        Ok(edits)
    }

    fn build_all_overlays(&self, drafts: &OverlayDrafts) -> Vec<Result<Arc<Rendering>, String>> {
        map_in_parallel_batches(self.subjects, 1, |subject| {
            subject.build_with_edited_files(self.project, self.policies, drafts)
        })
    }

    fn apply_verified_in_place_edits(&self) -> OverlayEdits {
        let mut in_place_edits = self.list_non_conflicting_in_place_edits();
        loop {
            let mut edits = OverlayEdits { base: self.project.overlays.drafts.clone(), ..OverlayEdits::default() };
            in_place_edits.retain(|edit| edits.try_write_value(&edit.write));
            let count = in_place_edits.len();
            for (index, (subject, build)) in
                self.subjects.iter().zip(self.build_all_overlays(&edits.drafts)).enumerate()
            {
                let before = in_place_edits.len();
                drop_edits_contradicted_by_build(&mut in_place_edits, index, subject, build.ok().as_deref());
                // Start again, because the remaining builds were made with edits that have just been dropped.
                if in_place_edits.len() < before {
                    break;
                }
            }
            if in_place_edits.len() == count {
                for InPlaceEdit { subject, object, difference, write } in in_place_edits {
                    let (at, file) = (difference.to_json_pointer(), write.address.name);
                    edits.written_changes.push(WrittenChange {
                        subject,
                        object,
                        at,
                        new: difference.new,
                        file,
                        is_new: false,
                        repeats_source: false,
                    });
                }
                return edits;
            }
        }
    }

    /// Lists the changes that can be made in existing files, except those for which overlays need different values in
    /// the same place.
    fn list_non_conflicting_in_place_edits(&self) -> Vec<InPlaceEdit> {
        let mut in_place_edits = Vec::new();
        for (index, subject) in self.subjects.iter().enumerate() {
            for changed in &subject.fixes.changed {
                for difference in
                    changed.differences.iter().cloned().flat_map(FieldDifference::split_new_resources_into_leaves)
                {
                    if let Some(write) = find_in_place_write(&subject.pieces, &self.locks, &changed.old, &difference) {
                        in_place_edits.push(InPlaceEdit {
                            subject: index,
                            object: changed.name.clone(),
                            difference,
                            write,
                        });
                    }
                }
            }
        }
        // Display names are ignored, because a file may have several.
        let place_of = |write: &FileWrite| (write.address.file.clone(), write.address.nested_paths.clone());
        let (mut values, mut conflicts) = (BTreeMap::new(), BTreeSet::new());
        for InPlaceEdit { write, .. } in &in_place_edits {
            if values.insert(place_of(write), &write.value).is_some_and(|other| *other != write.value) {
                conflicts.insert(place_of(write));
            }
        }
        in_place_edits.retain(|edit| !conflicts.contains(&place_of(&edit.write)));
        in_place_edits
    }

    fn add_patches_for_missing_changes(
        &self,
        edits: &mut OverlayEdits,
        index: usize,
        subject: &OverlayToFix,
    ) -> Result<(), OverlayFailure> {
        if subject.fixes.changed.is_empty() {
            return Ok(());
        }
        // A failed build is ignored here, because the final verification of all overlays reports it.
        let Ok(build) = subject.build_with_edited_files(self.project, self.policies, &edits.drafts) else {
            return Ok(());
        };
        let list = subject.overlay.find_insertion_point_for_new_patches();
        let mut files = NewPatchFiles::default();
        for changed in &subject.fixes.changed {
            let missing = changed.list_changes_missing_from_build(&build);
            if missing.is_empty() {
                continue;
            }
            let fail =
                |reason: String| OverlayFailure { subject: index, object: Some(changed.name.clone().into()), reason };
            if subject.should_fix_in_helm_values(changed, &missing) {
                return Err(fail("a chart makes it, and a patch would override that chart's values".to_owned()));
            }
            if subject.would_patch_contain_substituted_variable(&missing) {
                return Err(fail("a patch would repeat a text with `${…}`, which Flux may then fill in".to_owned()));
            }
            let list = list
                .as_ref()
                .ok_or_else(|| fail("the object that deploys it is not written out in a file".to_owned()))?;
            if let Some(reason) = self.locks.explain_why_file_is_locked(&list.address) {
                return Err(fail(reason));
            }
            let patch = NewKustomizePatch::new(
                &subject.to_patch_target_name(&changed.name, &list.name_prefix_and_suffix),
                &missing,
            );
            let file = edits.add_patch_to_kustomization(&mut files, list, &patch);
            let file = file.ok_or_else(|| fail(explain_uneditable_patches(list)))?;
            for difference in missing {
                let (object, at, file) = (changed.name.clone(), difference.to_json_pointer(), Arc::clone(&file));
                let (is_new, repeats_source) = (!list.is_inline, difference.needs_patch_repeating_whole_value());
                edits.written_changes.push(WrittenChange {
                    subject: index,
                    object,
                    at,
                    new: difference.new.clone(),
                    file,
                    is_new,
                    repeats_source,
                });
            }
        }
        if let Some(list) = list.filter(|_| !files.entries.is_empty()) {
            let fail = || OverlayFailure { subject: index, object: None, reason: explain_uneditable_patches(&list) };
            edits.drafts.extend_list(&list.address.join_keys(&["patches"]), files.entries).ok_or_else(fail)?;
        }
        Ok(())
    }
}

impl OverlayEdits {
    /// Writes a value into the draft of its file. Returns false if the file can't be read or edited there.
    fn try_write_value(&mut self, write: &FileWrite) -> bool {
        let YamlAddress { file, name, .. } = &write.address;
        if !self.drafts.try_write_value(&self.base, &write.address, &write.value) {
            return false;
        }
        self.names.entry(file.clone()).or_insert_with(|| Arc::clone(name));
        true
    }

    /// Adds a patch to a list of `patches`, inline or as a new file. Returns the name of the file that contains the
    /// patch.
    fn add_patch_to_kustomization(
        &mut self,
        files: &mut NewPatchFiles,
        list: &PatchInsertionPoint,
        patch: &NewKustomizePatch,
    ) -> Option<Arc<str>> {
        let (address, text) = (list.address.join_keys(&["patches", APPEND]), patch.to_yaml());
        if list.is_inline {
            let value = json!({"target": patch.target, "patch": text});
            return self.try_write_value(&FileWrite { address, value }).then(|| Arc::clone(&list.address.name));
        }
        let numbered = (2..100).map(|number| format!("{}-{number}.yaml", patch.file_stem));
        let file_name = std::iter::once(format!("{}.yaml", patch.file_stem)).chain(numbered).find(|file_name| {
            let file = address.file.with_file_name(file_name);
            fs::symlink_metadata(&file).is_err() && !self.drafts.contains(&file)
        })?;
        let file = address.file.with_file_name(&file_name);
        let name: Arc<str> = Path::new(&*address.name).with_file_name(&file_name).display().to_string().into();
        let value = json!({"path": file_name, "target": patch.target});
        if files.uses_crlf.is_some() {
            files.entries.push(value);
        } else {
            files.uses_crlf = Some(read_file_text(&address.file)?.contains("\r\n"));
            self.try_write_value(&FileWrite { address, value }).then_some(())?;
        }
        self.drafts.create_file(file.clone(), if files.uses_crlf? { text.replace('\n', "\r\n") } else { text });
        self.names.insert(file, Arc::clone(&name));
        Some(name)
    }
}

fn explain_uneditable_patches(list: &PatchInsertionPoint) -> String {
    format!("the `patches` of {} can't be edited", list.address.name)
}

/// Removes the in-place edits that seem to break one overlay's build, or have no effect on it. `build` is `None` if the
/// build failed. The edits are sorted by overlay.
fn drop_edits_contradicted_by_build(
    in_place_edits: &mut Vec<InPlaceEdit>,
    subject_index: usize,
    subject: &OverlayToFix,
    build: Option<&Rendering>,
) {
    let is_read = |edit: &InPlaceEdit| subject.reads_file(&edit.write.address.file);
    let Some(build) = build else { return in_place_edits.retain(|edit| !is_read(edit)) };
    let (object, at) = match subject.fixes.proof.verify_only_intended_changes(build, &[]) {
        Err(VerificationFailure::Place(object, at)) => (*object, at),
        Err(VerificationFailure::Object(object)) => (object, Pointer::root()),
        // Errors about findings are ignored, because findings may still change when the patches are added.
        _ => {
            let start = in_place_edits.partition_point(|edit| edit.subject < subject_index);
            let end = in_place_edits.partition_point(|edit| edit.subject <= subject_index);
            let ineffective = in_place_edits.extract_if(start..end, |InPlaceEdit { object, difference, .. }| {
                let built = build.find_object(object).and_then(|object| difference.to_json_pointer().find(object));
                built.is_none_or(|built| *built == difference.old)
            });
            return ineffective.for_each(drop);
        }
    };
    let sources =
        subject.fixes.proof.before.find_object(&object).map(|old| subject.pieces.list_patches_and_base_of(old));
    let is_near =
        |edit: &InPlaceEdit| is_read(edit) && paths_overlap_ignoring_indices(&edit.difference.to_json_pointer(), &at);
    let is_source = |edit: &InPlaceEdit| {
        is_near(edit) && sources.iter().flatten().any(|piece| is_address_inside(&edit.write.address, &piece.address))
    };
    let suspicions: [&dyn Fn(&InPlaceEdit) -> bool; 3] = [&is_source, &is_near, &is_read];
    if let Some(is_suspect) = suspicions.into_iter().find(|is_suspect| in_place_edits.iter().any(is_suspect)) {
        in_place_edits.retain(|edit| !is_suspect(edit));
    }
}

fn is_address_inside(inner: &YamlAddress, outer: &YamlAddress) -> bool {
    let mut hops = inner.nested_paths.iter().zip(&outer.nested_paths);
    inner.file == outer.file
        && hops.all(|(inner, outer)| inner.document == outer.document && inner.keys.starts_with(&outer.keys))
}

fn find_object_named_in_error(disproof: &VerificationFailure) -> &ObjectRef {
    match disproof {
        VerificationFailure::Object(name)
        | VerificationFailure::Maxmemory(name)
        | VerificationFailure::Refused(name) => name,
        VerificationFailure::Place(name, _) | VerificationFailure::StandIn(name, _) => name,
        VerificationFailure::NewFinding(finding) | VerificationFailure::FindingStays(finding) => &finding.workload,
    }
}
