//! Plans fixes, and edits the texts of their files.
//!
//! A fix in one file may depend on one in another, as a maxmemory in a ConfigMap does on a new limit. So if a file is
//! refused, all fixes are planned again without it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::apply::list_new_objects;
use super::cause::Cause;
use super::file::{Changed, EditedFile, edit_file};
use super::finding_id::FindingId;
use super::left::Left;
use super::next_run::NextRuns;
use super::plan::{Applied, PlannedFixes};
use super::replace::replace_file;
use super::sealed::find_owner;
use super::selection::Selection;
use super::unproved_patch::UnprovedPatch;
use super::unwritten::Unwritten;
use super::waiting::Waiting;
use super::withheld::Withheld;
use crate::manifests::{ManifestSet, STDIN, map_in_parallel, read_file};
use crate::policy::Policies;
use crate::yaml::Diagnostic;

/// The result of fixing a set of manifests.
#[derive(Default)]
pub(crate) struct Outcome {
    /// The files that change, by name.
    pub(crate) files: Vec<EditedFile>,
    /// The fixes, in the order of their workloads.
    pub(crate) applied: Vec<Applied>,
    /// The fixes of rendered charts and overlays, which are in no file.
    pub(crate) by_hand: Vec<Applied>,
    /// The fixes of objects that Flux or Argo CD may patch. Their values ignore those patches.
    pub(crate) patched: Vec<Applied>,
    /// The patches that would make the fixes of overlays in `by_hand`.
    pub(crate) unproved_patches: Vec<UnprovedPatch>,
    /// The fixes that would have changed a refused file.
    pub(crate) in_refused: Vec<Applied>,
    /// The files and fixes that were refused.
    pub(crate) refused: Vec<Diagnostic>,
    /// The number of fixes that are left only because they are Unsafe.
    pub(crate) unsafe_left: usize,
    /// The fixes that a quota has no room for, each as a sentence.
    pub(crate) over_quota: Vec<String>,
    /// The edits of Helm releases that could not be proved or written.
    pub(crate) unwritten: Vec<Unwritten>,
    /// The fixes that are no advice, since they are held or the user's own size is ignored; each with its workload's file.
    pub(super) unfounded: Vec<(Arc<str>, FindingId)>,
    /// The fixes that are too risky for a file.
    pub(crate) withheld: Vec<Withheld>,
    /// The bytes that the fixes add to the memory requests of all replicas.
    pub(crate) added_memory: u64,
    /// The servers whose memory limit a person has to choose.
    pub(crate) waiting: Vec<Waiting>,
    /// The findings that fail after `--suggested`.
    pub(crate) left: Vec<Left>,
    /// The runs that write what is held back, or what waits for a size.
    pub(crate) next_runs: NextRuns,
    /// The start of their commands: the program, the paths and the options that they share with this run.
    pub(crate) command: String,
    /// True if something that may hold Redis was not read or not judged.
    pub(crate) is_partial: bool,
}

impl Outcome {
    pub(super) fn append(&mut self, other: Self) {
        self.files.extend(other.files);
        self.applied.extend(other.applied);
        self.by_hand.extend(other.by_hand);
        self.patched.extend(other.patched);
        self.unproved_patches.extend(other.unproved_patches);
        self.in_refused.extend(other.in_refused);
        self.refused.extend(other.refused);
        self.unsafe_left += other.unsafe_left;
        self.over_quota.extend(other.over_quota);
        self.withheld.extend(other.withheld);
        self.next_runs.append(other.next_runs);
        self.added_memory = self.added_memory.saturating_add(other.added_memory);
        self.is_partial |= other.is_partial;
    }

    /// Replaces the files on disk. One that can't be replaced is refused, and its fixes are dropped.
    pub(crate) fn write_files(&mut self) {
        let results = map_in_parallel(&self.files, replace_file);
        for (file, result) in std::mem::take(&mut self.files).into_iter().zip(results) {
            match result {
                Ok(()) => self.files.push(file),
                Err(cause) => {
                    self.refused.push(cause.refuse(&file.name));
                    self.applied.retain(|applied| applied.changed_file != file.name);
                }
            }
        }
    }
}

/// Computes the fixed files, and writes none. `stdin` holds the bytes of standard input, if the set was read from there.
pub(crate) fn fix_manifests(
    set: &mut ManifestSet,
    policies: &Policies,
    selection: &Selection,
    stdin: &[u8],
) -> Outcome {
    let (mut plan, mut refused, mut in_refused) = (PlannedFixes::default(), Vec::new(), Vec::new());
    let files = loop {
        plan.run(set, policies, selection);
        let (files, errors) = edit_files(set, &plan, selection, stdin);
        if errors.is_empty() {
            break files;
        }
        plan.locked.extend(errors.iter().filter_map(|error| error.file.clone()));
        refused.extend(errors);
        for applied in std::mem::take(&mut plan.applied).into_values() {
            if plan.locked.contains(&applied.file) || plan.locked.contains(&applied.changed_file) {
                in_refused.push(applied);
            }
        }
    };
    // A policy that wants a directive in a ConfigMap leaves it to the user if there is none.
    for ((_, rule, _), fix) in plan.useless.iter().filter(|(_, fix)| !fix.chosen.needs_config_map) {
        let cause = Cause::NoEffect { workload: fix.fixable.finding.workload.clone().into(), rule: rule.clone() };
        refused.push(cause.refuse(&fix.file));
    }
    plan.add_effects(set, policies, selection);
    let next_runs = plan.plan_next_runs(set, policies, selection);
    let PlannedFixes { applied, unsafe_left, over_quota, withheld, left, added_memory, .. } = plan;
    let is_partial = set.unread_redis > 0 || !set.list_passed_over().is_empty();
    let applied = applied.into_values().collect();
    Outcome {
        files,
        applied,
        in_refused,
        refused,
        unsafe_left,
        over_quota,
        withheld,
        added_memory,
        left,
        next_runs,
        is_partial,
        ..Outcome::default()
    }
}

fn edit_files(
    set: &ManifestSet,
    plan: &PlannedFixes,
    selection: &Selection,
    stdin: &[u8],
) -> (Vec<EditedFile>, Vec<Diagnostic>) {
    let mut by_file: BTreeMap<&Arc<str>, Vec<Changed>> = BTreeMap::new();
    for (id, old) in &plan.originals {
        let fixes = plan.applied.range((*id, String::new(), String::new())..).take_while(|(key, _)| key.0 == *id);
        let added: Vec<_> = fixes.flat_map(|(_, applied)| list_new_objects(&applied.chosen.edits)).collect();
        if let Some(document) = set.document(*id).filter(|document| document.value() != old || !added.is_empty()) {
            by_file.entry(&document.file).or_default().push(Changed { old, document, added });
        }
    }
    let by_file: Vec<_> = by_file.into_iter().collect();
    let edited = map_in_parallel(&by_file, |(name, changed)| {
        let (real, bytes) = if ***name == *STDIN {
            (PathBuf::new(), stdin.to_vec())
        } else {
            read_again(name).map_err(|cause| cause.refuse(name))?
        };
        let file = edit_file(name, bytes, changed)?;
        let overlay = selection.bases.get(&real).cloned().map(Cause::UnnamedOverlay);
        match find_owner(name, &real, &file.old_text).or(overlay) {
            Some(cause) => Err(Box::new(cause.refuse(name))),
            None => Ok((real, file)),
        }
    });
    let (mut files, mut errors) = (Vec::<EditedFile>::new(), Vec::new());
    // Symbolic links give one file several names.
    let mut by_real_path = BTreeMap::new();
    for result in edited {
        match result {
            Err(error) => errors.push(*error),
            Ok((real, file)) => match files.get(*by_real_path.entry(real).or_insert(files.len())) {
                None => files.push(file),
                Some(same) if same.new_bytes == file.new_bytes => {}
                Some(same) => {
                    let cause = Cause::TwoNames(Arc::clone(&same.name), Arc::clone(&file.name));
                    errors.extend([cause.refuse(&same.name), cause.refuse(&file.name)]);
                }
            },
        }
    }
    (files, errors)
}

/// Returns the real path of a file, and its bytes.
fn read_again(name: &str) -> Result<(PathBuf, Vec<u8>), Cause> {
    let path = Path::new(name);
    if path.exists() && !path.is_file() {
        return Err(Cause::NotRegular);
    }
    let real = fs::canonicalize(path)?;
    let bytes = read_file(path)?;
    if real.ancestors().any(|folder| folder.ends_with("templates") && folder.with_file_name("Chart.yaml").is_file()) {
        return Err(Cause::Template);
    }
    Ok((real, bytes))
}
