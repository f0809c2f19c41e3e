//! One attempt to write the planned fixes of all Kustomize overlays into their files.
//!
//! Values are first changed where the user wrote them. Such an edit is dropped if overlays need different values there,
//! or if a build shows that it has no effect or changes too much. Each overlay then gets a new patch for the fixes that
//! it still lacks.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::json;

use serde_json::Value;

use super::difference::{Difference, overlaps};
use super::in_place::{Write, find_place};
use super::locks::Locks;
use super::new_patch::NewPatch;
use super::subject::Subject;
use super::text::{APPEND, read_text, write_value};
use crate::fix::proof::{Disproof, Rendering};
use crate::kubernetes::{ObjectRef, Pointer};
use crate::manifests::{Address, Drafts, PatchList, Project, map_in_batches};
use crate::policy::Policies;

/// A change of a rendered object, and the file that it is written in.
pub(super) struct Placed {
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
pub(super) struct Edits {
    /// The texts of the files after the `helmCharts` values were edited. Further edits start from these texts.
    base: Drafts,
    pub(super) drafts: Drafts,
    /// The display name of each edited file, by path.
    pub(super) names: BTreeMap<PathBuf, Arc<str>>,
    pub(super) placed: Vec<Placed>,
}

/// The failure to fix an overlay: an edit can't be written, or the build differs from the plan.
pub(super) struct Failure {
    pub(super) subject: usize,
    pub(super) object: Option<Box<ObjectRef>>,
    pub(super) reason: String,
}

/// A change that one overlay needs, as an edit of an existing base or patch.
struct Proposal {
    subject: usize,
    object: ObjectRef,
    difference: Difference,
    write: Write,
}

pub(super) struct Attempt<'a> {
    pub(super) project: &'a Project,
    pub(super) policies: &'a Policies,
    pub(super) locks: Locks<'a>,
    /// The overlays to fix. Each overlay comes after the overlays that it builds on.
    pub(super) subjects: &'a [Subject],
}

impl Attempt<'_> {
    pub(super) fn run(&self) -> Result<Edits, Failure> {
        let mut edits = self.edit_in_place();
        for (index, subject) in self.subjects.iter().enumerate() {
            self.add_patches(&mut edits, index, subject)?;
        }
        for (index, (subject, build)) in self.subjects.iter().zip(self.build_all(&edits.drafts)).enumerate() {
            let fail = |object: Option<&ObjectRef>, reason: String| Failure {
                subject: index,
                object: object.cloned().map(Box::new),
                reason: format!("the edit is not made: in {}, {reason}", subject.overlay.name()),
            };
            let build = build.map_err(|reason| fail(None, format!("it would break the build: {reason}")))?;
            if let Err(disproof) = subject.fixes.proof.check(&build, &subject.fixes.gone) {
                return Err(fail(Some(name_object(&disproof)), disproof.to_string()));
            }
            if let Some(changed) = subject.fixes.changed.iter().find(|changed| !changed.list_missing(&build).is_empty())
            {
                return Err(fail(Some(&changed.name), format!("it would not reach {}", changed.name)));
            }
        }
        Ok(edits)
    }

    fn build_all(&self, drafts: &Drafts) -> Vec<Result<Arc<Rendering>, String>> {
        map_in_batches(self.subjects, 1, |subject| subject.build(self.project, self.policies, drafts))
    }

    fn edit_in_place(&self) -> Edits {
        let mut in_place_edits = self.propose();
        loop {
            let mut edits = Edits { base: self.project.overlays.drafts.clone(), ..Edits::default() };
            in_place_edits.retain(|edit| edits.write(&edit.write));
            let count = in_place_edits.len();
            for (index, (subject, build)) in self.subjects.iter().zip(self.build_all(&edits.drafts)).enumerate() {
                let before = in_place_edits.len();
                withdraw(&mut in_place_edits, index, subject, build.ok().as_deref());
                // Start again, because the remaining builds were made with edits that have just been dropped.
                if in_place_edits.len() < before {
                    break;
                }
            }
            if in_place_edits.len() == count {
                for Proposal { subject, object, difference, write } in in_place_edits {
                    let (at, file) = (difference.pointer(), write.address.name);
                    edits.placed.push(Placed {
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
    fn propose(&self) -> Vec<Proposal> {
        let mut in_place_edits = Vec::new();
        for (index, subject) in self.subjects.iter().enumerate() {
            for changed in &subject.fixes.changed {
                for difference in changed.differences.iter().cloned().flat_map(Difference::split) {
                    if let Some(write) = find_place(&subject.pieces, &self.locks, &changed.old, &difference) {
                        in_place_edits.push(Proposal {
                            subject: index,
                            object: changed.name.clone(),
                            difference,
                            write,
                        });
                    }
                }
            }
        }
        let writes: Vec<Write> = in_place_edits.iter().map(|edit| edit.write.clone()).collect();
        in_place_edits.retain(|Proposal { write, .. }| {
            writes.iter().all(|other| !is_same_place(&other.address, &write.address) || other.value == write.value)
        });
        in_place_edits
    }

    fn add_patches(&self, edits: &mut Edits, index: usize, subject: &Subject) -> Result<(), Failure> {
        if subject.fixes.changed.is_empty() {
            return Ok(());
        }
        // A failed build is ignored here, because the final verification of all overlays reports it.
        let Ok(build) = subject.build(self.project, self.policies, &edits.drafts) else { return Ok(()) };
        for changed in &subject.fixes.changed {
            let missing = changed.list_missing(&build);
            if missing.is_empty() {
                continue;
            }
            let fail = |reason: String| Failure { subject: index, object: Some(changed.name.clone().into()), reason };
            if subject.belongs_in_values(changed, &missing) {
                return Err(fail("a chart makes it, and a patch would override that chart's values".to_owned()));
            }
            if subject.would_expand(&missing) {
                return Err(fail("a patch would repeat a text with `${…}`, which Flux may then fill in".to_owned()));
            }
            let list = subject.overlay.find_patch_list();
            let list =
                list.ok_or_else(|| fail("the object that deploys it is not written out in a file".to_owned()))?;
            if let Some(reason) = self.locks.explain(&list.address) {
                return Err(fail(reason));
            }
            let patch = NewPatch::new(&subject.name_target(&changed.name, &list.affixes), &missing);
            let file = edits.add_patch(&list, &patch);
            let file = file.ok_or_else(|| fail(format!("the `patches` of {} can't be edited", list.address.name)))?;
            for difference in missing {
                let (object, at, file) = (changed.name.clone(), difference.pointer(), Arc::clone(&file));
                let (is_new, repeats_source) = (!list.is_inline, difference.repeats_source());
                edits.placed.push(Placed {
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
        Ok(())
    }
}

impl Edits {
    /// Writes a value into the draft of its file. Returns false if the file can't be read or edited there.
    fn write(&mut self, write: &Write) -> bool {
        let Address { file, name, nested_paths: hops } = &write.address;
        let text = self.drafts.get(file).or(self.base.get(file)).cloned().or_else(|| read_text(file));
        let Some(edited) = text.and_then(|text| write_value(&text, hops, &write.value)) else { return false };
        self.drafts.insert(file.clone(), edited);
        self.names.entry(file.clone()).or_insert_with(|| Arc::clone(name));
        true
    }

    /// Adds a patch to a list of `patches`, inline or as a new file. Returns the name of the file that contains the
    /// patch.
    fn add_patch(&mut self, list: &PatchList, patch: &NewPatch) -> Option<Arc<str>> {
        let (address, text) = (list.address.below(&["patches", APPEND]), patch.print());
        if list.is_inline {
            let value = json!({"target": patch.target, "patch": text});
            return self.write(&Write { address, value }).then(|| Arc::clone(&list.address.name));
        }
        let numbered = (2..100).map(|number| format!("{}-{number}.yaml", patch.stem));
        let file_name = std::iter::once(format!("{}.yaml", patch.stem)).chain(numbered).find(|file_name| {
            let file = address.file.with_file_name(file_name);
            fs::symlink_metadata(&file).is_err() && !self.drafts.contains_key(&file)
        })?;
        let file = address.file.with_file_name(&file_name);
        let name: Arc<str> = Path::new(&*address.name).with_file_name(&file_name).display().to_string().into();
        let uses_crlf = read_text(&address.file)?.contains("\r\n");
        if !self.write(&Write { address, value: json!({"path": file_name, "target": patch.target}) }) {
            return None;
        }
        self.drafts.insert(file.clone(), if uses_crlf { text.replace('\n', "\r\n") } else { text });
        self.names.insert(file, Arc::clone(&name));
        Some(name)
    }
}

/// Removes the in-place edits that seem to break one overlay's build, or have no effect on it. `build` is `None` if the
/// build failed.
fn withdraw(in_place_edits: &mut Vec<Proposal>, subject_index: usize, subject: &Subject, build: Option<&Rendering>) {
    let is_read = |edit: &Proposal| subject.reads(&edit.write.address.file);
    let Some(build) = build else { return in_place_edits.retain(|edit| !is_read(edit)) };
    let (object, at) = match subject.fixes.proof.check(build, &[]) {
        Err(Disproof::Place(object, at)) => (*object, at),
        Err(Disproof::Object(object)) => (object, Pointer::root()),
        // Errors about findings are ignored, because findings may still change when the patches are added.
        _ => {
            return in_place_edits.retain(|Proposal { subject, object, difference, .. }| {
                let built = build.object(object).and_then(|object| difference.pointer().find(object));
                *subject != subject_index || built.is_some_and(|built| *built != difference.old)
            });
        }
    };
    let sources = subject.fixes.proof.before.object(&object).map(|old| subject.pieces.list_sources(old));
    let is_near = |edit: &Proposal| is_read(edit) && overlaps(&edit.difference.pointer(), &at);
    let is_source = |edit: &Proposal| {
        is_near(edit) && sources.iter().flatten().any(|piece| is_inside(&edit.write.address, &piece.address))
    };
    let suspicions: [&dyn Fn(&Proposal) -> bool; 3] = [&is_source, &is_near, &is_read];
    if let Some(is_suspect) = suspicions.into_iter().find(|is_suspect| in_place_edits.iter().any(is_suspect)) {
        in_place_edits.retain(|edit| !is_suspect(edit));
    }
}

/// Returns true if both addresses are the same place. Display names are ignored, because a file may have several.
fn is_same_place(address: &Address, other: &Address) -> bool {
    address.file == other.file && address.hops == other.hops
}

fn is_inside(inner: &Address, outer: &Address) -> bool {
    let mut hops = inner.hops.iter().zip(&outer.hops);
    inner.file == outer.file
        && hops.all(|(inner, outer)| inner.document == outer.document && inner.keys.starts_with(&outer.keys))
}

fn name_object(disproof: &Disproof) -> &ObjectRef {
    match disproof {
        Disproof::Object(name) | Disproof::Maxmemory(name) | Disproof::Refused(name) => name,
        Disproof::Place(name, _) => name,
        Disproof::NewFinding(finding) | Disproof::FindingStays(finding) => &finding.workload,
    }
}
