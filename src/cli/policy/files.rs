//! Reads the files that contain policies and their test cases.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use crate::cli::args::text_file::{self, POLICY_FILE_DESCRIPTION};
use crate::cli::failure::CliError;
use crate::policy::{InstallationDefaults, Policies};

/// Returns the name and the text of a policy file.
pub(crate) fn read_policy_file_name_and_text(path: &Path) -> Result<(String, String), CliError> {
    text_file::read_text_file(path, POLICY_FILE_DESCRIPTION)
}

/// Parses policies from pairs of file name and text. The error lists every problem in the files.
pub(crate) fn parse_policy_files(
    defaults: &InstallationDefaults,
    files: &[(String, String)],
) -> Result<Policies, CliError> {
    match Policies::parse_files_with_defaults(defaults, files) {
        Ok(policies) => Ok(policies.at(Timestamp::now())),
        Err(errors) => Err(join_into_usage_error(&errors.0)),
    }
}

/// Joins several errors into one usage error, with one line each.
pub(crate) fn join_into_usage_error(errors: &[impl ToString]) -> CliError {
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    CliError::Usage(lines.join("\nplimsoll: "))
}

/// Returns the YAML files directly in `folder`, sorted by name. `folder_description` is used in the error message.
pub(crate) fn list_yaml_files(folder: &Path, folder_description: &str) -> Result<Vec<PathBuf>, CliError> {
    let entries = fs::read_dir(folder).map_err(|error| {
        CliError::Usage(format!(
            "{}: {}",
            folder.display(),
            text_file::describe_read_error(&error, false, folder_description)
        ))
    })?;
    let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    files.retain(|path| is_yaml_file(path));
    files.sort();
    Ok(files)
}

fn is_yaml_file(path: &Path) -> bool {
    path.is_file() && path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml")
}
