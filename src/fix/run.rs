//! Plans fixes, and edits the texts of their files.
//!
//! A fix in one file may depend on a fix in another: a maxmemory in a ConfigMap depends on a new memory limit. So if
//! one file can't be edited, all fixes are planned again without that file.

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
    /// The edited files, sorted by name.
    pub(crate) files: Vec<EditedFile>,
    /// The applied fixes, in the order of their workloads.
    pub(crate) applied: Vec<Applied>,
    /// The fixes of rendered charts and overlays that were not written to any file, so the user must make them.
    pub(crate) by_hand: Vec<Applied>,
    /// The unwritten fixes of objects that Flux or Argo CD may patch. The fixes' values don't account for those
    /// patches.
    pub(crate) patched: Vec<Applied>,
    /// The unverified Kustomize patches that the user can paste to make the overlay fixes in `manual_fixes`.
    pub(crate) unproved_patches: Vec<UnprovedPatch>,
    /// The fixes that were dropped because their file can't be edited.
    pub(crate) in_refused: Vec<Applied>,
    /// The errors for files that can't be edited, and for fixes that have no effect.
    pub(crate) refused: Vec<Diagnostic>,
    /// The number of fixes that are skipped only because they are Unsafe.
    pub(crate) unsafe_left: usize,
    /// One message for each fix that would exceed a ResourceQuota.
    pub(crate) over_quota: Vec<String>,
    /// The edits of Helm releases that could not be verified or written.
    pub(crate) unwritten: Vec<Unwritten>,
    /// The fixes that must not be recommended, each with its workload's file. They are withheld, or rest on a chart's
    /// default size while the chart ignores the user's own size.
    pub(super) unfounded: Vec<(Arc<str>, FindingId)>,
    /// The fixes that are too risky to write into a file.
    pub(crate) withheld: Vec<Withheld>,
    /// The bytes that the fixes add to the memory requests of all replicas.
    pub(crate) added_memory: u64,
    /// The servers that can't be fixed until the user chooses a memory limit.
    pub(crate) waiting: Vec<Waiting>,
    /// The findings that still fail `check` after `--suggested`.
    pub(crate) left: Vec<Left>,
    /// The follow-up `fix` commands that write the withheld fixes, and the fixes that need a memory size.
    pub(crate) next_runs: NextRuns,
    /// The common start of the follow-up commands: the program, and the paths and options of this run.
    pub(crate) command: String,
    /// True if some input that may contain Redis was not read or not judged.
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

    /// Writes the edited files to disk. A file that can't be replaced is reported as an error, and its fixes are
    /// dropped.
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

/// Computes the fixed files without writing them. `stdin` has the bytes of standard input, if `set` was read from
/// there.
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
    // A fix that needs a ConfigMap is not reported as ineffective: without a ConfigMap, the policy leaves it to the
    // user.
    for ((_, rule, _), fix) in plan.useless.iter().filter(|(_, fix)| !fix.chosen.needs_config_map) {
        let cause = Cause::NoEffect { workload: fix.fixable.finding.workload.clone().into(), rule: rule.clone() };
        refused.push(cause.refuse(&fix.file));
    }
    plan.add_effects(set, policies, selection);
    let next_runs = plan.plan_next_runs(set, policies, selection);
    let PlannedFixes { applied, unsafe_left, over_quota, withheld, unfixed: left, added_memory, .. } = plan;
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
        let (real_path, bytes) = if ***name == *STDIN {
            (PathBuf::new(), stdin.to_vec())
        } else {
            read_again(name).map_err(|cause| cause.refuse(name))?
        };
        let file = edit_file(name, bytes, changed)?;
        let overlay = selection.bases.get(&real_path).cloned().map(Cause::UnnamedOverlay);
        match find_owner(name, &real_path, &file.old_text).or(overlay) {
            Some(cause) => Err(Box::new(cause.refuse(name))),
            None => Ok((real_path, file)),
        }
    });
    let (mut files, mut errors) = (Vec::<EditedFile>::new(), Vec::new());
    // Symbolic links can give one file several names, so the edits under all its names must agree.
    let mut by_real_path = BTreeMap::new();
    for result in edited {
        match result {
            Err(error) => errors.push(*error),
            Ok((real_path, file)) => match files.get(*by_real_path.entry(real_path).or_insert(files.len())) {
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

/// Returns a file's canonical path and its bytes. Fails for a file that is not regular, and for a Helm template.
fn read_again(file_name: &str) -> Result<(PathBuf, Vec<u8>), Cause> {
    let path = Path::new(file_name);
    if path.exists() && !path.is_file() {
        return Err(Cause::NotRegular);
    }
    let real_path = fs::canonicalize(path)?;
    let bytes = read_file(path)?;
    if real_path
        .ancestors()
        .any(|folder| folder.ends_with("templates") && folder.with_file_name("Chart.yaml").is_file())
    {
        return Err(Cause::Template);
    }
    Ok((real_path, bytes))
}
