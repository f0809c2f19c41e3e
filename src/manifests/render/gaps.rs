//! The inputs for which a change is not compared, each with the entry of plimsoll.toml that settles it.

use std::cell::LazyCell;
use std::fs;
use std::path::{Path, PathBuf};

use super::helm::environment::names_stage;
use super::kustomize::unnamed::is_in_kustomization;
use super::project::Project;
use crate::manifests::chart_entry::{ChartEntry, quote_toml};
use crate::manifests::files::{CHART, KUSTOMIZATIONS, folder_of};
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::UnjudgedCause;
use crate::yaml::Diagnostic;

/// The names of folders whose servers hold nobody's data.
const SAMPLES: [&str; 10] = ["doc", "docs", "e2e", "example", "examples", "hack", "sample", "samples", "test", "tests"];

/// An input that probably holds a Redis, and was not read, rendered or judged.
pub(crate) struct Gap {
    pub(crate) diagnostic: Diagnostic,
    pub(crate) settlement: Option<Settlement>,
}

/// An entry of plimsoll.toml.
pub(crate) enum Settlement {
    /// The chart is judged with these values.
    Chart(ChartEntry),
    /// The pattern of a folder of tests or examples, for `exclude`.
    Sample(String),
    /// The patterns of an input that may be deployed and of its values files, for `exclude`.
    Exclude(Vec<String>),
}

impl Gap {
    /// Returns its message, with the entry in its advice.
    pub(crate) fn advise(self) -> Diagnostic {
        let advice = match &self.settlement {
            None => return self.diagnostic,
            Some(Settlement::Chart(entry)) => format!("to compare it, {}", entry.advise()),
            Some(Settlement::Sample(pattern)) => advise_exclusion(std::slice::from_ref(pattern)),
            Some(Settlement::Exclude(patterns)) => advise_exclusion(patterns),
        };
        let parts: Vec<String> = self.diagnostic.help.iter().cloned().chain([advice]).collect();
        self.diagnostic.with_help(format!("{}; in CI, that counts once it is merged", parts.join("; ")))
    }
}

fn advise_exclusion(patterns: &[String]) -> String {
    let quoted: Vec<String> = patterns.iter().map(|pattern| quote_toml(pattern)).collect();
    format!(
        "to leave it out, write `exclude = [{}]` at the top of plimsoll.toml, or extend that list",
        quoted.join(", ")
    )
}

impl Project {
    pub(crate) fn list_gaps(&self) -> Vec<Gap> {
        let judged = LazyCell::new(|| -> Vec<PathBuf> {
            self.sets().flat_map(ManifestSet::workloads).flat_map(|one| fs::canonicalize(one.anchor_file())).collect()
        });
        let mut gaps = Vec::new();
        for diagnostic in self.list_hidden_servers() {
            let input = self.unjudged.all.iter().find(|input| input.diagnostic == diagnostic);
            let needs_program_or_chart =
                input.is_some_and(|it| matches!(it.cause, UnjudgedCause::NeedsDownload | UnjudgedCause::NeedsTool));
            let exclusion = self.find_exclusion_with_values(&diagnostic, &judged);
            let settlement = match (input.and_then(|input| input.entry.clone()), exclusion) {
                (Some(entry), _) => Some(Settlement::Chart(entry)),
                (None, Some(Settlement::Exclude(_))) if needs_program_or_chart => None,
                (None, exclusion) => exclusion,
            };
            gaps.push(Gap { diagnostic, settlement });
        }
        gaps
    }

    /// Without its release, a values file would be the next input that is not judged.
    fn find_exclusion_with_values(&self, diagnostic: &Diagnostic, judged: &[PathBuf]) -> Option<Settlement> {
        let file = fs::canonicalize(diagnostic.file.as_deref()?).ok()?;
        let mut settlement = find_exclusion(&file, judged)?;
        if let Settlement::Exclude(patterns) = &mut settlement {
            for values in self.tool_values.get(&file).into_iter().flatten() {
                if let Some(Settlement::Exclude(of_values)) = find_exclusion(values, judged) {
                    patterns.extend(of_values);
                }
            }
        }
        Some(settlement)
    }
}

/// Returns `None` if no pattern takes a canonical file out without one of the `judged` files.
fn find_exclusion(file: &Path, judged: &[PathBuf]) -> Option<Settlement> {
    let of_settings = file.ancestors().find(|folder| folder.join("plimsoll.toml").is_file());
    let top = of_settings.map(Path::to_owned).or_else(|| fs::canonicalize(".").ok())?;
    let folders: Vec<&Path> = file.ancestors().skip(1).take_while(|it| it.starts_with(&top) && *it != top).collect();
    let to_pattern = |place: &Path| {
        let path = place.strip_prefix(&top).ok()?.to_str()?.replace('[', "\\[").replace('*', "\\*");
        let is_free = !path.is_empty() && !judged.iter().any(|judged| judged.starts_with(place));
        is_free.then(|| format!("/{path}{}", if place.is_dir() { "/" } else { "" }))
    };
    if let Some(pattern) = folders.iter().find(|folder| is_sample(folder)).and_then(|folder| to_pattern(folder)) {
        return Some(Settlement::Sample(pattern));
    }
    // The search leaves out no part of an overlay or a chart.
    let is_whole = file.ends_with(CHART) || KUSTOMIZATIONS.iter().any(|name| file.ends_with(name));
    if is_in_kustomization(file) || (!is_whole && folders.iter().any(|folder| folder.join(CHART).is_file())) {
        return None;
    }
    let pattern = to_pattern(&if is_whole { folder_of(file) } else { file.to_owned() })?;
    Some(Settlement::Exclude(vec![pattern]))
}

/// A folder `test` beside `prod` is an environment.
fn is_sample(folder: &Path) -> bool {
    let mut siblings = fs::read_dir(folder_of(folder)).into_iter().flatten().flatten();
    SAMPLES.iter().any(|name| folder.ends_with(name))
        && !(folder.ends_with("test")
            && siblings.any(|it| it.path().is_dir() && names_stage(&it.file_name().to_string_lossy())))
}
