//! Determines whether a change affects an input that Plimsoll does not fully parse, such as a helmfile or a Terraform
//! file.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::files::{ChangedFiles, is_documentation_file};
use crate::manifests::boundary::find_repository_root;
use crate::manifests::files::{CHART, KUSTOMIZATIONS, has_extension, parent_folder};
use crate::manifests::read_bounded::read_file_unless_too_large;
use crate::manifests::render::helm::helmfile::name_lock_of_helmfile;
use crate::manifests::render::sources::paths::normalize_path_lexically;
use crate::yaml::decode_file;

/// The file extensions, grouped by language, of files that may import each other from any folder.
const IMPORTING_LANGUAGE_EXTENSIONS: [&[&str]; 3] = [&["jsonnet", "libsonnet"], &["cue"], &["pkl"]];
/// The extensions of files that may contain values or variables for a deployment tool.
const PARAMETER_FILE_EXTENSIONS: [&str; 10] =
    ["conf", "env", "gotmpl", "hcl", "json", "tf", "tfvars", "tpl", "yaml", "yml"];
/// The name prefixes of files that configure the build of a program, and not its deployment.
const BUILD_FILE_PREFIXES: [&str; 8] =
    ["composer.", "docker-compose.", "mkdocs.", "package-lock.", "package.json", "pnpm-", "renovate.json", "tsconfig."];

/// A file path that a word in a configuration file or script may refer to.
struct MentionedPath {
    path: PathBuf,
    /// True if the mentioned path is only a prefix, as in `redis-${env}.yaml`, where a placeholder continues the name.
    is_cut: bool,
}

impl ChangedFiles {
    /// Returns true if a change outside the canonical paths `ignored_changes` affects a helmfile or Terraform file, or
    /// if `file` itself has changed.
    pub(crate) fn affects_deploy_tool_file_ignoring(&self, file: &Path, ignored_changes: &BTreeSet<PathBuf>) -> bool {
        self.is_path_changed(file)
            || Self::from_paths(self.list_changed_paths() - ignored_changes)
                .affects_deploy_tool_file_or_its_inputs(file)
    }

    /// Returns true if the file of a tool such as helmfile or Terraform has changed, or any file that it may read or be
    /// included by.
    pub(crate) fn affects_deploy_tool_file_or_its_inputs(&self, file: &Path) -> bool {
        let Ok(canonical_path) = fs::canonicalize(file) else { return true };
        let folder = parent_folder(&canonical_path);
        if self.is_path_changed(file)
            || self.affects_paths_mentioned_in(&read_text_or_empty(&canonical_path), &folder)
            || self.affects_values_files_below(&folder)
        {
            return true;
        }
        self.list_changed_paths().iter().any(|changed| {
            let is_alike =
                changed.extension() == canonical_path.extension() && !has_extension(changed, &["yaml", "yml"]);
            let is_caller = || {
                list_mentioned_paths(&read_text_or_empty(changed), &parent_folder(changed))
                    .iter()
                    .any(|named| canonical_path.starts_with(&named.path))
            };
            IMPORTING_LANGUAGE_EXTENSIONS
                .iter()
                .any(|endings| has_extension(changed, endings) && has_extension(&canonical_path, endings))
                || (is_alike && parent_folder(changed) == folder)
                || *changed == folder.join(name_lock_of_helmfile(&canonical_path))
                || ((is_alike || may_be_values_or_variables_file(changed)) && is_caller())
        })
    }

    /// Returns true if `text` mentions the path of a changed file, or a prefix of that path. `folder` is the canonical
    /// folder of the file that contains `text`.
    pub(super) fn affects_paths_mentioned_in(&self, text: &str, folder: &Path) -> bool {
        let paths = list_mentioned_paths(text, folder);
        self.list_changed_paths().iter().any(|changed| {
            paths.iter().any(|MentionedPath { path, is_cut }| {
                let is_start = changed.starts_with(path)
                    || (*is_cut && changed.to_string_lossy().starts_with(&*path.to_string_lossy()));
                changed == path || (is_start && !is_documentation_file(changed))
            })
        })
    }

    /// Returns true if any file other than documentation has changed in these canonical folders.
    pub(crate) fn has_non_documentation_change_in_folders(&self, folders: &[PathBuf]) -> bool {
        self.list_changed_paths()
            .iter()
            .any(|changed| !is_documentation_file(changed) && folders.iter().any(|folder| changed.starts_with(folder)))
    }

    /// Returns true if a changed file below a canonical folder may contain values or variables.
    pub(super) fn affects_values_files_below(&self, folder: &Path) -> bool {
        self.list_changed_paths()
            .iter()
            .any(|changed| changed.starts_with(folder) && may_be_values_or_variables_file(changed))
    }
}

fn may_be_values_or_variables_file(file: &Path) -> bool {
    let is_manifest = || {
        has_extension(file, &["yaml", "yml"])
            && read_text_or_empty(file).lines().any(|line| line.starts_with("apiVersion:"))
    };
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    has_extension(file, &PARAMETER_FILE_EXTENSIONS)
        && !BUILD_FILE_PREFIXES.iter().any(|start| name.starts_with(start))
        && !KUSTOMIZATIONS.iter().any(|name| file.ends_with(name))
        && !file.ancestors().any(|folder| folder.join(CHART).is_file())
        && !is_manifest()
}

/// Lists the paths that the words of `text` may refer to, both relative to `folder` and to the repository root.
fn list_mentioned_paths(text: &str, folder: &Path) -> Vec<MentionedPath> {
    let repository_root = find_repository_root(folder).unwrap_or(folder);
    let mut paths = Vec::new();
    // Lines that begin with `#@` are not skipped as comments, because they contain ytt code.
    let is_comment = |line: &str| line.starts_with("//") || (line.starts_with('#') && !line.starts_with("#@"));
    let lines = text.lines().filter(|line| !is_comment(line.trim_start()));
    let is_separator = |letter: char| !letter.is_alphanumeric() && !"$/._-".contains(letter);
    for piece in lines.flat_map(|line| line.split_inclusive(is_separator)) {
        let word = piece.trim_end_matches(is_separator);
        let is_cut = word.ends_with(['$', '.', '_', '-']) || piece.ends_with(['{', '%', '<', '*', '?', '[', '#']);
        // A leading variable, as in `$values/…` or `$ROOT/…`, is dropped from the path.
        let path = if word.starts_with('$') { word.split_once('/').unwrap_or_default().1 } else { word };
        if word.contains(['/', '.']) {
            let path = path.trim_matches(['/', '$']);
            paths.extend(
                [folder, repository_root]
                    .map(|start| MentionedPath { path: normalize_path_lexically(&start.join(path)), is_cut }),
            );
        }
    }
    paths.retain(|named| !folder.starts_with(&named.path));
    paths
}

fn read_text_or_empty(file: &Path) -> String {
    let bytes = if file.is_file() { read_file_unless_too_large(file).unwrap_or_default() } else { Vec::new() };
    decode_file(&bytes).text.into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_changed_files_by_the_path_prefixes_in_a_text() {
        let text = r#"file("${path.module}/../values/redis-${var.env}.yaml") source = "../modules/kv" dir = "..""#;
        for (file, is_reached) in [
            ("values/redis-prod.yaml", true),
            ("modules/kv/main.tf", true),
            ("modules/kv/README.md", false),
            ("values/web.yaml", false),
            ("modules/kv2/main.tf", false),
        ] {
            let changed = ChangedFiles::from_paths([Path::new("/absent").join(file)].into());
            assert_eq!(changed.affects_paths_mentioned_in(text, Path::new("/absent/live")), is_reached, "{file}");
        }
    }
}
