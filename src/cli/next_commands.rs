//! The facts behind the commands that the summary of `check` suggests.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::judged::Detail;
use crate::fix::{Selection, has_generated_header};
use crate::kubernetes::shell_word;
use crate::manifests::{ManifestWorkload, STDIN, is_test_data, map_in_parallel, read_head};
use crate::policy::Policies;
use crate::report::{FixPreview, TriedFixes};

/// Lists for each workload the fixes that `fix` would try on the same paths. Only the text needs them.
pub(super) fn preview_fixes(
    workloads: &[ManifestWorkload],
    policies: &Policies,
    paths: &[PathBuf],
    detail: Detail,
) -> FixPreview {
    if matches!(detail, Detail::Places | Detail::Edits) {
        return FixPreview::default();
    }
    let generated = find_generated(workloads);
    let fixes = map_in_parallel(workloads, |workload| {
        let mut fixes = TriedFixes::new();
        if generated.contains(workload.file()) || is_in_test_data(Path::new(workload.file()), paths) {
            return fixes;
        }
        let selection = Selection { edits_files: workload.file() != STDIN, ..Selection::default() };
        for fixable in workload.find_fixable(policies) {
            if let Some(applicability) = selection.grade(workload, &fixable) {
                fixes.insert(fixable.finding.fingerprint(), applicability);
            }
        }
        fixes
    });
    FixPreview { fixes, generated }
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

fn is_in_test_data(file: &Path, named: &[PathBuf]) -> bool {
    file.ancestors().take_while(|path| !named.iter().any(|named| named.starts_with(path))).any(is_test_data)
}

/// Returns the command of this run with `--allow-download`. The values of `--set` may be secrets, and are left out.
pub(super) fn write_download_command() -> String {
    let mut words = vec!["plimsoll".to_owned()];
    for argument in std::env::args_os().skip(1) {
        let argument = argument.to_string_lossy();
        let mut word = &*argument;
        if let Some(assignment) = word.strip_prefix("--set=") {
            words.push("--set".to_owned());
            word = assignment;
        }
        let is_assignment = words.last().is_some_and(|last| last == "--set");
        words.push(match word.split_once('=') {
            Some((key, _)) if is_assignment => format!("{}=VALUE", shell_word(key)),
            _ => shell_word(word),
        });
    }
    let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
    words.insert(end, "--allow-download".to_owned());
    words.join(" ")
}
