//! Recognises folders of test data or archived manifests, and distinguishes them from an environment that is named
//! `test`.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;

/// The names of test data folders, in lower case and without `_` and `-`.
const DATA_FOLDERS: [&str; 6] = ["tests", "testdata", "fixtures", "testfixtures", "golden", "goldens"];
/// The names of folders whose subfolders are environments, whatever the subfolders are named.
const ENVIRONMENT_PARENT_FOLDERS: [&str; 6] = ["overlays", "env", "envs", "environments", "clusters", "namespaces"];
/// The entries that mark a `test` or `e2e` folder as a test suite. A file with one of `PROGRAM_EXTENSIONS` does too.
const SUITE_ENTRIES: [&str; 7] = ["data", "e2e", "expected", "fixtures", "integration", "resources", "unit"];
const PROGRAM_EXTENSIONS: [&str; 8] = ["bats", "go", "js", "py", "rb", "rego", "rs", "ts"];
/// The names of archive folders, without digits and punctuation.
const ARCHIVE_FOLDERS: [&str; 8] =
    ["archive", "archives", "attic", "graveyard", "inactive", "junk", "removed", "trash"];
/// The words that mark an archive folder even as the last word of a longer name, as in `k8s_old2`.
const ARCHIVE_SUFFIXES: [&str; 9] =
    ["archived", "bak", "decommissioned", "deprecated", "disabled", "obsolete", "old", "retired", "unused"];

pub(super) fn is_named_like_obsolete_manifests_folder(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let words: Vec<&str> = name.split(|letter: char| !letter.is_alphabetic()).filter(|word| !word.is_empty()).collect();
    match words.as_slice() {
        [word] => ARCHIVE_FOLDERS.contains(word) || ARCHIVE_SUFFIXES.contains(word),
        [.., last] => {
            ARCHIVE_SUFFIXES.contains(last)
                && !is_name_in_list(folder.parent().and_then(Path::file_name), &ENVIRONMENT_PARENT_FOLDERS)
        }
        [] => false,
    }
}

pub(crate) fn is_test_data_folder(folder: &Path) -> bool {
    if is_name_in_list(folder.parent().and_then(Path::file_name), &ENVIRONMENT_PARENT_FOLDERS) {
        return false;
    }
    let name = folder.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase().replace(['_', '-'], "");
    if name != "test" && name != "e2e" {
        return DATA_FOLDERS.contains(&name.as_str());
    }
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.any(|entry| {
        is_name_in_list(entry.file_name(), &SUITE_ENTRIES) || is_name_in_list(entry.extension(), &PROGRAM_EXTENSIONS)
    })
}

fn is_name_in_list(name: Option<&OsStr>, names: &[&str]) -> bool {
    name.and_then(OsStr::to_str).is_some_and(|name| names.contains(&name))
}
