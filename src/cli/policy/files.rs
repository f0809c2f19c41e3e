//! Reads the files that contain policies and their test cases.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use crate::cli::args::text_file::{self, POLICIES};
use crate::cli::failure::Failure;
use crate::policy::{InstallationDefaults, Policies};

/// Returns the name and the text of a policy file.
pub(crate) fn read_policies(path: &Path) -> Result<(String, String), Failure> {
    text_file::read(path, POLICIES)
}

/// Parses policies from pairs of file name and text. The error lists every problem in the files.
pub(crate) fn load_policies(defaults: &InstallationDefaults, files: &[(String, String)]) -> Result<Policies, Failure> {
    match Policies::parse_files_with_defaults(defaults, files) {
        Ok(policies) => Ok(policies.at(Timestamp::now())),
        Err(errors) => Err(usage_of_all(&errors.0)),
    }
}

/// Joins several errors into one usage error, with one line each.
pub(crate) fn usage_of_all(errors: &[impl ToString]) -> Failure {
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    Failure::Usage(lines.join("\nplimsoll: "))
}

/// Returns the YAML files directly in `folder`, sorted by name. `folder_description` is used in the error message.
pub(crate) fn list_yaml_files(folder: &Path, folder_description: &str) -> Result<Vec<PathBuf>, Failure> {
    let entries = fs::read_dir(folder).map_err(|error| {
        Failure::Usage(format!("{}: {}", folder.display(), text_file::why(&error, false, folder_description)))
    })?;
    let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    files.retain(|path| is_yaml(path));
    files.sort();
    Ok(files)
}

fn is_yaml(path: &Path) -> bool {
    path.is_file() && path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml")
}
