//! Finds the fixes that `plimsoll fix` would try, for the summary of `check`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::engine::FixTrust;
use crate::fix::{Selection, has_generated_header};
use crate::manifests::{ManifestWorkload, STDIN, is_test_data, map_in_parallel, read_head};
use crate::policy::Policies;
use crate::report::CheckedWorkload;
use crate::rules::Applicability;

/// The work that `plimsoll fix` would take on for one workload.
#[derive(Clone)]
pub(super) struct FixPreview {
    /// True if it leaves the file to the tool that has generated it.
    is_generated: bool,
    fixes: Vec<TriedFix>,
}

#[derive(Clone)]
struct TriedFix {
    fingerprint: String,
    applicability: Applicability,
}

impl FixPreview {
    pub(super) fn add_to(self, workload: &mut CheckedWorkload) {
        workload.is_generated = self.is_generated;
        for found in &mut workload.findings {
            let fingerprint = found.finding().fingerprint();
            found.tried_fix =
                self.fixes.iter().rfind(|fix| fix.fingerprint == fingerprint).map(|fix| fix.applicability);
        }
    }
}

/// Lists for each workload the fixes that `fix` would try on the same paths.
pub(super) fn preview_fixes(workloads: &[ManifestWorkload], policies: &Policies, paths: &[PathBuf]) -> Vec<FixPreview> {
    let generated = find_generated(workloads);
    // One component of a resource has the fixes of all.
    let resources: Vec<&[ManifestWorkload]> =
        workloads.chunk_by(|left, right| Arc::ptr_eq(left.resource(), right.resource())).collect();
    let previews = map_in_parallel(&resources, |components| {
        let mut preview = FixPreview { is_generated: false, fixes: Vec::new() };
        for workload in *components {
            preview.is_generated = generated.contains(workload.file());
            if !preview.is_generated && !is_in_test_data(Path::new(workload.file()), paths) {
                preview.fixes.extend(list_tried_fixes(workload, policies));
            }
        }
        vec![preview; components.len()]
    });
    previews.into_iter().flatten().collect()
}

fn list_tried_fixes(workload: &ManifestWorkload, policies: &Policies) -> Vec<TriedFix> {
    let selection = Selection { edits_files: workload.file() != STDIN, ..Selection::default() };
    let mut fixes = Vec::new();
    for fixable in workload.find_fixable(policies, FixTrust::Unsafe) {
        if let Some(applicability) = selection.grade(workload, &fixable) {
            fixes.push(TriedFix { fingerprint: fixable.finding.fingerprint(), applicability });
        }
    }
    fixes
}

/// Lists the plain files that say that they are generated. `fix` edits none of them.
fn find_generated(workloads: &[ManifestWorkload]) -> BTreeSet<String> {
    let plain = workloads.iter().filter(|workload| !workload.is_rendered());
    let mut files: BTreeSet<String> = plain.map(|workload| workload.file().to_owned()).collect();
    files.retain(|file| {
        read_head(Path::new(file)).is_some_and(|head| has_generated_header(&String::from_utf8_lossy(&head)))
    });
    files
}

pub(super) fn is_in_test_data(file: &Path, named: &[PathBuf]) -> bool {
    file.ancestors().take_while(|path| !named.iter().any(|named| named.starts_with(path))).any(is_test_data)
}
