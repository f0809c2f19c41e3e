//! Finds the inputs that can't be compared before and after a change, and suggests a plimsoll.toml entry for each.

use std::cell::LazyCell;
use std::fs;
use std::path::{Path, PathBuf};

use super::helm::environment::mentions_environment_like_prod_or_dev;
use super::kustomize::unnamed::is_used_by_kustomization_in_ancestor_folder;
use super::project::Project;
use crate::manifests::chart_entry::{SettingsChartEntry, quote_toml_string};
use crate::manifests::files::{CHART, KUSTOMIZATIONS, parent_folder};
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::UnjudgedCause;
use crate::yaml::Diagnostic;

/// The names of folders that contain examples or tests, whose servers store no real data.
const SAMPLE_FOLDER_NAMES: [&str; 10] =
    ["doc", "docs", "e2e", "example", "examples", "hack", "sample", "samples", "test", "tests"];

/// An input that probably defines a Redis, but was not read, rendered or judged.
pub(crate) struct UncheckedRedisInput {
    pub(crate) diagnostic: Diagnostic,
    pub(crate) suggested_setting: Option<SuggestedSetting>,
}

/// A suggested plimsoll.toml entry that either gets an unchecked input checked or excludes it.
pub(crate) enum SuggestedSetting {
    /// A suggested `[[chart]]` entry for plimsoll.toml, which supplies the values that a chart needs to be rendered and
    /// checked.
    Chart(SettingsChartEntry),
    /// An `exclude` pattern for a folder of tests or examples.
    ExcludeExampleFolder(String),
    /// The `exclude` patterns for an input that may really be deployed, and for its values files.
    Exclude(Vec<String>),
}

impl UncheckedRedisInput {
    /// Returns the diagnostic, with the suggested plimsoll.toml entry added to its help text.
    pub(crate) fn into_diagnostic_with_advice(self) -> Diagnostic {
        let advice = match &self.suggested_setting {
            None => return self.diagnostic,
            Some(SuggestedSetting::Chart(entry)) => format!("to compare it, {}", entry.format_advice_to_add_entry()),
            Some(SuggestedSetting::ExcludeExampleFolder(pattern)) => {
                format_exclude_advice(std::slice::from_ref(pattern))
            }
            Some(SuggestedSetting::Exclude(patterns)) => format_exclude_advice(patterns),
        };
        let parts: Vec<String> = self.diagnostic.help.iter().cloned().chain([advice]).collect();
        self.diagnostic.with_help(format!("{}; in CI, that counts once it is merged", parts.join("; ")))
    }
}

fn format_exclude_advice(patterns: &[String]) -> String {
    let quoted: Vec<String> = patterns.iter().map(|pattern| quote_toml_string(pattern)).collect();
    format!(
        "to leave it out, write `exclude = [{}]` at the top of plimsoll.toml, or extend that list",
        quoted.join(", ")
    )
}

impl Project {
    pub(crate) fn list_unchecked_inputs_with_suggested_settings(&self) -> Vec<UncheckedRedisInput> {
        let judged_files = LazyCell::new(|| -> Vec<PathBuf> {
            self.manifest_sets()
                .flat_map(ManifestSet::redis_workloads)
                .flat_map(|workload| fs::canonicalize(workload.source_file()))
                .collect()
        });
        let mut gaps = Vec::new();
        for diagnostic in self.list_unchecked_redis_inputs() {
            let input = self.unjudged.all.iter().find(|input| input.diagnostic == diagnostic);
            let needs_program_or_chart = input
                .is_some_and(|input| matches!(input.cause, UnjudgedCause::NeedsDownload | UnjudgedCause::NeedsTool));
            let exclusion = self.suggest_excluding_file_and_its_values_files(&diagnostic, &judged_files);
            let settlement = match (input.and_then(|input| input.entry.clone()), exclusion) {
                (Some(entry), _) => Some(SuggestedSetting::Chart(entry)),
                (None, Some(SuggestedSetting::Exclude(_))) if needs_program_or_chart => None,
                (None, exclusion) => exclusion,
            };
            gaps.push(UncheckedRedisInput { diagnostic, suggested_setting: settlement });
        }
        gaps
    }

    /// Suggests `exclude` patterns for the diagnostic's file and its values files. A values file whose release is
    /// excluded would otherwise be reported next.
    fn suggest_excluding_file_and_its_values_files(
        &self,
        diagnostic: &Diagnostic,
        judged_files: &[PathBuf],
    ) -> Option<SuggestedSetting> {
        let file = fs::canonicalize(diagnostic.file.as_deref()?).ok()?;
        let mut settlement = suggest_exclude_pattern_sparing_judged_files(&file, judged_files)?;
        if let SuggestedSetting::Exclude(patterns) = &mut settlement {
            for values in self.tool_values.get(&file).into_iter().flatten() {
                if let Some(SuggestedSetting::Exclude(of_values)) =
                    suggest_exclude_pattern_sparing_judged_files(values, judged_files)
                {
                    patterns.extend(of_values);
                }
            }
        }
        Some(settlement)
    }
}

/// Suggests an `exclude` pattern for a canonical file; `None` if no pattern excludes the file without also excluding
/// one of `judged_files`.
fn suggest_exclude_pattern_sparing_judged_files(file: &Path, judged_files: &[PathBuf]) -> Option<SuggestedSetting> {
    let of_settings = file.ancestors().find(|folder| folder.join("plimsoll.toml").is_file());
    let top = of_settings.map(Path::to_owned).or_else(|| fs::canonicalize(".").ok())?;
    let folders: Vec<&Path> =
        file.ancestors().skip(1).take_while(|folder| folder.starts_with(&top) && *folder != top).collect();
    let to_pattern = |excluded: &Path| {
        let path = excluded.strip_prefix(&top).ok()?.to_str()?.replace('[', "\\[").replace('*', "\\*");
        let is_excludable = !path.is_empty() && !judged_files.iter().any(|judged| judged.starts_with(excluded));
        is_excludable.then(|| format!("/{path}{}", if excluded.is_dir() { "/" } else { "" }))
    };
    if let Some(pattern) =
        folders.iter().find(|folder| is_example_or_test_folder(folder)).and_then(|folder| to_pattern(folder))
    {
        return Some(SuggestedSetting::ExcludeExampleFolder(pattern));
    }
    // `exclude` can't remove a single file from a Kustomize overlay or a Helm chart.
    let defines_folder = file.ends_with(CHART) || KUSTOMIZATIONS.iter().any(|name| file.ends_with(name));
    if is_used_by_kustomization_in_ancestor_folder(file)
        || (!defines_folder && folders.iter().any(|folder| folder.join(CHART).is_file()))
    {
        return None;
    }
    let pattern = to_pattern(&if defines_folder { parent_folder(file) } else { file.to_owned() })?;
    Some(SuggestedSetting::Exclude(vec![pattern]))
}

/// Returns true for a folder of examples or tests. A folder `test` next to one such as `prod` is an environment
/// instead.
fn is_example_or_test_folder(folder: &Path) -> bool {
    let mut siblings = fs::read_dir(parent_folder(folder)).into_iter().flatten().flatten();
    SAMPLE_FOLDER_NAMES.iter().any(|name| folder.ends_with(name))
        && !(folder.ends_with("test")
            && siblings.any(|sibling| {
                sibling.path().is_dir() && mentions_environment_like_prod_or_dev(&sibling.file_name().to_string_lossy())
            }))
}
