//! Tells the folders that hold test data from those of an environment that is called `test`.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;

/// The names of such folders, in lower case and without `_` and `-`.
const DATA_FOLDERS: [&str; 6] = ["tests", "testdata", "fixtures", "testfixtures", "golden", "goldens"];
/// The folders whose members are environments, whatever their names.
const ENVIRONMENT_LISTS: [&str; 6] = ["overlays", "env", "envs", "environments", "clusters", "namespaces"];
/// The entries that show `test` or `e2e` to be a test suite, and the endings of its programs.
const SUITE_ENTRIES: [&str; 7] = ["data", "e2e", "expected", "fixtures", "integration", "resources", "unit"];
const PROGRAM_ENDINGS: [&str; 8] = ["bats", "go", "js", "py", "rb", "rego", "rs", "ts"];

pub(super) fn is_test_data(folder: &Path) -> bool {
    if is_among(folder.parent().and_then(Path::file_name), &ENVIRONMENT_LISTS) {
        return false;
    }
    let name = folder.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase().replace(['_', '-'], "");
    if name != "test" && name != "e2e" {
        return DATA_FOLDERS.contains(&name.as_str());
    }
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.any(|entry| is_among(entry.file_name(), &SUITE_ENTRIES) || is_among(entry.extension(), &PROGRAM_ENDINGS))
}

fn is_among(name: Option<&OsStr>, names: &[&str]) -> bool {
    name.and_then(OsStr::to_str).is_some_and(|name| names.contains(&name))
}
