//! Plans fixes, and edits the texts of their files.
//!
//! A fix in one file may depend on a fix in another: a maxmemory in a ConfigMap depends on a new memory limit. So if
//! one file can't be edited, all fixes are planned again without that file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::apply::list_objects_created_by_edits;
use super::cause::FileRefusal;
use super::file::{ChangedDocument, EditedFile, write_changed_objects_into_file_text};
use super::finding_id::FindingId;
use super::left::{UnfixedFinding, list_first_steps};
use super::next_run::FollowUpRuns;
use super::plan::{AppliedFileFix, PlannedFixes};
use super::replace::{group_dependent_files, replace_together};
use super::sealed::find_reason_not_to_edit_file;
use super::selection::FixSelection;
use super::server::AmbiguousServers;
use super::unproved_patch::UnprovedPatch;
use super::unwritten::UnwrittenReleaseFixes;
use super::waiting::ServerAwaitingLimit;
use super::withheld::WithheldRiskyFix;
use crate::kubernetes::ObjectRef;
use crate::manifests::{ManifestSet, STDIN, map_in_parallel, read_file_unless_too_large};
use crate::patch::stages::is_missing_limit;
use crate::policy::Policies;
use crate::report::FirstStep;
use crate::yaml::Diagnostic;

/// The result of fixing a set of manifests.
#[derive(Default)]
pub(crate) struct FixRunOutcome {
    /// The edited files, sorted by name.
    pub(crate) files: Vec<EditedFile>,
    /// The applied fixes, in the order of their workloads.
    pub(crate) applied: Vec<AppliedFileFix>,
    /// The fixes of rendered charts and overlays that were not written to any file, so the user must make them.
    pub(crate) manual_fixes: Vec<AppliedFileFix>,
    /// The unwritten fixes of objects that Flux or Argo CD may patch. The fixes' values don't account for those
    /// patches.
    pub(crate) fixes_under_deployer_patches: Vec<AppliedFileFix>,
    /// The unverified Kustomize patches that the user can paste to make the overlay fixes in `manual_fixes`.
    pub(crate) unproved_patches: Vec<UnprovedPatch>,
    /// The fixes that were dropped because their file can't be edited.
    pub(crate) fixes_in_refused_files: Vec<AppliedFileFix>,
    /// The errors for files that can't be edited, and for fixes that have no effect.
    pub(crate) refused: Vec<Diagnostic>,
    /// The number of fixes that are skipped only because they are Unsafe.
    pub(crate) skipped_unsafe_count: usize,
    /// One message for each fix that would exceed a ResourceQuota.
    pub(crate) over_quota: Vec<String>,
    /// The edits of Helm releases that could not be verified or written.
    pub(crate) unwritten: Vec<UnwrittenReleaseFixes>,
    /// The fixes that must not be recommended, each with its workload's file. They are withheld, or rest on a chart's
    /// default size while the chart ignores the user's own size.
    pub(super) unrecommended_fixes: Vec<(Arc<str>, FindingId)>,
    /// The fixes that are too risky to write into a file.
    pub(crate) withheld: Vec<WithheldRiskyFix>,
    /// The bytes that the fixes add to the memory requests of all replicas.
    pub(crate) added_memory: u64,
    /// The servers that can't be fixed until the user chooses a memory limit.
    pub(crate) waiting: Vec<ServerAwaitingLimit>,
    /// The findings that are held back, or that still fail `check` after `--suggested`.
    pub(crate) unfixed: Vec<UnfixedFinding>,
    /// The follow-up `fix` commands that write the withheld fixes, and the fixes that need a memory size.
    pub(crate) next_runs: FollowUpRuns,
    /// The servers of the input that their name alone does not identify.
    pub(crate) ambiguous: AmbiguousServers,
    /// True if some input that may contain Redis was not read or not judged.
    pub(crate) is_partial: bool,
}

impl FixRunOutcome {
    pub(super) fn append(&mut self, other: Self) {
        self.files.extend(other.files);
        self.applied.extend(other.applied);
        self.manual_fixes.extend(other.manual_fixes);
        self.fixes_under_deployer_patches.extend(other.fixes_under_deployer_patches);
        self.unproved_patches.extend(other.unproved_patches);
        self.fixes_in_refused_files.extend(other.fixes_in_refused_files);
        self.refused.extend(other.refused);
        self.skipped_unsafe_count += other.skipped_unsafe_count;
        self.over_quota.extend(other.over_quota);
        self.withheld.extend(other.withheld);
        self.next_runs.merge(other.next_runs);
        self.added_memory = self.added_memory.saturating_add(other.added_memory);
        self.is_partial |= other.is_partial;
    }

    /// Removes from `waiting` the servers whose limit a suggestion has written, or a printed command writes.
    pub(crate) fn drop_servers_that_got_a_limit(&mut self) {
        let sized = self.next_runs.0.iter().filter(|(_, run)| run.memory.is_some());
        let sized: BTreeSet<&ObjectRef> = sized.map(|(server, _)| &server.workload).collect();
        self.waiting.retain(|server| server.blocker.is_some() || !sized.contains(&server.workload));
        let mut limited = BTreeSet::new();
        for applied in &self.applied {
            let finding = &applied.fixable.finding;
            if is_missing_limit(finding) {
                limited.insert((finding.workload.clone(), finding.subject.clone(), Arc::clone(&applied.file)));
            }
        }
        self.waiting.retain(|server| {
            !limited.contains(&(server.workload.clone(), server.server.clone(), Arc::clone(&server.file)))
        });
    }

    pub(crate) fn list_fingerprints_of_manual_fixes(&self) -> Vec<String> {
        self.manual_fixes.iter().map(|fix| fix.fixable.finding.fingerprint()).collect()
    }

    pub(crate) fn list_first_steps(&self) -> Vec<FirstStep> {
        list_first_steps(&self.unfixed, &self.withheld)
    }

    /// Returns the effect of the fixes on each workload that would lose data by them.
    pub(crate) fn list_data_losses(&self) -> BTreeMap<ObjectRef, String> {
        let mut losses = BTreeMap::new();
        for applied in &self.applied {
            for (server, effect) in &applied.servers {
                if let Some(effect) = effect.as_ref().filter(|effect| effect.loses_data()) {
                    losses.insert(server.workload.clone(), effect.description.clone());
                }
            }
        }
        losses
    }

    /// Writes the edited files to disk. A file that can't be replaced is reported as an error. Its fixes are dropped,
    /// and so are those of the files that go with it.
    pub(crate) fn write_files(&mut self) {
        let groups = group_dependent_files(std::mem::take(&mut self.files), &self.applied);
        let results = map_in_parallel(&groups, |group| {
            replace_together(group).map_err(|(file, cause)| (Arc::clone(&file.name), cause))
        });
        let mut failed = BTreeSet::new();
        for (group, result) in groups.into_iter().zip(results) {
            let Err((name, cause)) = result else {
                self.files.extend(group);
                continue;
            };
            self.refused.push(cause.to_diagnostic(&name));
            for file in group {
                if file.name != name {
                    self.refused.push(FileRefusal::GoesWith(Arc::clone(&name)).to_diagnostic(&file.name));
                }
                failed.insert(file.name);
            }
        }
        self.files.sort_by(|first, second| first.name.cmp(&second.name));
        self.applied.retain(|applied| !failed.contains(&applied.changed_file));
    }
}

/// Computes the fixed files without writing them. `stdin` has the bytes of standard input, if `set` was read from
/// there.
pub(crate) fn fix_manifests(
    set: &mut ManifestSet,
    policies: &Policies,
    selection: &FixSelection,
    stdin: &[u8],
) -> FixRunOutcome {
    let (mut plan, mut refused, mut in_refused) = (PlannedFixes::default(), Vec::new(), Vec::new());
    let files = loop {
        plan.apply_harmless_fixes(set, policies, selection);
        plan.annotate_accepted_risks(set, policies, selection);
        let (files, errors) = compute_edited_files(set, &plan, selection, stdin);
        if errors.is_empty() {
            break files;
        }
        plan.locked_files.extend(errors.iter().filter_map(|error| error.file.clone()));
        refused.extend(errors);
        for applied in std::mem::take(&mut plan.applied).into_values() {
            if plan.locked_files.contains(&applied.file) || plan.locked_files.contains(&applied.changed_file) {
                in_refused.push(applied);
            }
        }
    };
    // A fix that needs a ConfigMap is not reported as ineffective: without a ConfigMap, the policy leaves it to the
    // user.
    for ((_, rule, _), fix) in plan.ineffective.iter().filter(|(_, fix)| !fix.chosen.needs_config_map) {
        let cause = FileRefusal::NoEffect { workload: fix.fixable.finding.workload.clone().into(), rule: rule.clone() };
        refused.push(cause.to_diagnostic(&fix.file));
    }
    plan.record_rollout_effects(set, policies, selection);
    let check_files = |set: &ManifestSet, later: &PlannedFixes| compute_edited_files(set, later, selection, stdin).1;
    let next_runs = plan.plan_follow_up_runs(set, policies, selection, &check_files);
    let PlannedFixes {
        applied,
        skipped_unsafe_count: unsafe_left,
        over_quota,
        withheld,
        unfixed: left,
        added_memory,
        ..
    } = plan;
    let is_partial = set.unread_redis_count > 0 || !set.list_unjudged_objects().is_empty();
    let applied = applied.into_values().collect();
    FixRunOutcome {
        files,
        applied,
        fixes_in_refused_files: in_refused,
        refused,
        skipped_unsafe_count: unsafe_left,
        over_quota,
        withheld,
        added_memory,
        unfixed: left,
        next_runs,
        is_partial,
        ..FixRunOutcome::default()
    }
}

fn compute_edited_files(
    set: &ManifestSet,
    plan: &PlannedFixes,
    selection: &FixSelection,
    stdin: &[u8],
) -> (Vec<EditedFile>, Vec<Diagnostic>) {
    let mut by_file: BTreeMap<&Arc<str>, Vec<ChangedDocument>> = BTreeMap::new();
    for (id, old) in &plan.originals {
        let fixes = plan.applied.range((*id, String::new(), String::new())..).take_while(|(key, _)| key.0 == *id);
        let added: Vec<_> =
            fixes.flat_map(|(_, applied)| list_objects_created_by_edits(&applied.chosen.edits)).collect();
        if let Some(document) = set.document(*id).filter(|document| document.load_object() != old || !added.is_empty())
        {
            by_file.entry(&document.file).or_default().push(ChangedDocument { old, document, added });
        }
    }
    let by_file: Vec<_> = by_file.into_iter().collect();
    let edited = map_in_parallel(&by_file, |(name, changed)| {
        let (real_path, bytes) = if ***name == *STDIN {
            (PathBuf::new(), stdin.to_vec())
        } else {
            read_canonical_path_and_bytes(name).map_err(|cause| cause.to_diagnostic(name))?
        };
        let file = write_changed_objects_into_file_text(name, bytes, changed)?;
        let overlay = selection.files_of_other_overlays.get(&real_path).cloned().map(FileRefusal::UnnamedOverlay);
        match find_reason_not_to_edit_file(name, &real_path, &file.old_text).or(overlay) {
            Some(cause) => Err(Box::new(cause.to_diagnostic(name))),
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
                    let cause = FileRefusal::TwoNames(Arc::clone(&same.name), Arc::clone(&file.name));
                    errors.extend([cause.to_diagnostic(&same.name), cause.to_diagnostic(&file.name)]);
                }
            },
        }
    }
    (files, errors)
}

/// Returns a file's canonical path and its bytes. Fails for a file that is not regular, and for a Helm template.
fn read_canonical_path_and_bytes(file_name: &str) -> Result<(PathBuf, Vec<u8>), FileRefusal> {
    let path = Path::new(file_name);
    if path.exists() && !path.is_file() {
        return Err(FileRefusal::NotRegular);
    }
    let real_path = fs::canonicalize(path)?;
    let bytes = read_file_unless_too_large(path)?;
    if real_path
        .ancestors()
        .any(|folder| folder.ends_with("templates") && folder.with_file_name("Chart.yaml").is_file())
    {
        return Err(FileRefusal::Template);
    }
    Ok((real_path, bytes))
}
