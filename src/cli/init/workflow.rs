//! The GitHub workflow that checks pull requests. It names no setting: the action reads plimsoll.toml.

use std::path::{Path, PathBuf};

use super::new_file::NewFile;
use super::questions::print_indented;
use crate::cli::args::settings_file::SettingsFile;
use crate::cli::failure::CliError;
use crate::kubernetes::quote_for_shell;
use crate::manifests::{normalize_path_lexically, quote_toml_string};

pub(super) const FILE: &str = ".github/workflows/plimsoll.yml";

const WORKFLOW: &str = "\
# Fails a pull request for the harm that it brings. The rules come from plimsoll.toml on the base
# branch, so a change to that file counts once it is merged.
name: Plimsoll
on: pull_request
permissions:
  contents: read
jobs:
  plimsoll:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      # Name the repository that you take Plimsoll from, and a tag or commit.
      - uses: OWNER/plimsoll@REVISION
        with:
          compare: true
";

const DOWNLOAD: &str = "allow-download: ${{ github.event.pull_request.head.repo.full_name == github.repository }}";

/// Writes the GitHub workflow unless its file exists. `settings_folder` is the folder of plimsoll.toml, relative to the
/// repository root.
pub(super) fn write_github_workflow(
    file: &NewFile,
    settings: &SettingsFile,
    settings_folder: &Path,
    allows_downloads: bool,
) -> Result<(), CliError> {
    let mut inputs = Vec::new();
    if !settings_folder.as_os_str().is_empty() {
        inputs.push(format!("paths: {}", quote_toml_string(&format_check_path_arguments(settings, settings_folder))));
    }
    inputs.push("# For remote charts and bases; off for pull requests from forks.".to_owned());
    inputs.push(if allows_downloads { DOWNLOAD.to_owned() } else { format!("# {DOWNLOAD}") });
    let inputs: String = inputs.iter().map(|line| format!("          {line}\n")).collect();
    if file.write_unless_exists(&format!("{WORKFLOW}{inputs}"), "checks each pull request")? {
        print_indented(
            "In it, replace OWNER and REVISION with the repository and the tag that you take Plimsoll from.",
        )?;
        if !allows_downloads {
            print_indented("If a Redis comes from a remote chart, also uncomment allow-download.")?;
        }
    }
    Ok(())
}

/// Formats the path arguments of `plimsoll check`, shell-quoted and relative to the repository root.
pub(super) fn format_check_path_arguments(settings: &SettingsFile, settings_folder: &Path) -> String {
    let mut paths: Vec<PathBuf> =
        settings.paths.iter().map(|path| normalize_path_lexically(&settings_folder.join(path))).collect();
    // `plimsoll check` searches for plimsoll.toml from its first path, so a path in that file's folder must come first.
    paths.sort_by_key(|path| !path.starts_with(settings_folder));
    if !paths.iter().any(|path| path.starts_with(settings_folder)) {
        paths.insert(0, settings_folder.to_owned());
    }
    paths.iter().map(|path| quote_for_shell(&path.to_string_lossy())).collect::<Vec<_>>().join(" ")
}
