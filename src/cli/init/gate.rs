//! Finds the inputs whose changes `check --before` could not compare, resolves them with a `[[chart]]` entry or an
//! exclusion, and reports the remaining inputs.

use std::collections::BTreeSet;

use super::questions::{Prompter, print_indented, print_paragraph};
use super::servers::RepositoryScan;
use crate::cli::failure::CliError;
use crate::kubernetes::to_printable_line;
use crate::manifests::{Project, SettingsChartEntry, SuggestedSetting, UncheckedRedisInput, quote_toml_string};
use crate::yaml::Diagnostic;

/// The candidates for the `exclude` list of plimsoll.toml.
#[derive(Default)]
pub(super) struct PathExclusions(Vec<PathExclusion>);

struct PathExclusion {
    /// The path pattern of an input, followed by the patterns of its values files.
    patterns: Vec<String>,
    reason: String,
    /// True if the exclusion takes effect; otherwise it is written to plimsoll.toml as a comment.
    is_chosen: bool,
}

impl PathExclusions {
    /// Chooses which inputs to exclude among those that can't be compared, and adds to `chart_entries` the entries that
    /// make charts comparable. Tests and examples are always excluded. Any other input needs the user's consent,
    /// because `check --before` would then miss changes to it that lose data.
    pub(super) fn ask_which_to_exclude(
        survey: &RepositoryScan,
        chart_entries: &mut Vec<SettingsChartEntry>,
        questions: &mut Prompter,
    ) -> Result<Self, CliError> {
        let mut exclusions: Vec<PathExclusion> = Vec::new();
        for UncheckedRedisInput { diagnostic, suggested_setting: settlement } in
            survey.project.list_unchecked_inputs_with_suggested_settings()
        {
            let file = diagnostic.file.as_deref().unwrap_or_default().trim_start_matches("./");
            let is_asked_for = survey.unpaired_values.iter().any(|values| values.file == file);
            let reason = to_printable_line(&Diagnostic { help: None, ..diagnostic }.to_string());
            let (patterns, is_sample) = match settlement {
                Some(SuggestedSetting::Chart(entry)) => {
                    chart_entries.push(entry);
                    continue;
                }
                Some(SuggestedSetting::ExcludeExampleFolder(pattern)) => (vec![pattern], true),
                Some(SuggestedSetting::Exclude(patterns)) if !is_asked_for => (patterns, false),
                Some(SuggestedSetting::Exclude(_)) | None => continue,
            };
            if exclusions.iter().all(|known| known.patterns != patterns) {
                let input = patterns.join(" or ");
                let question = format!("A change that reaches {input} fails as not compared. Exclude it? [yes, no]");
                let is_chosen = is_sample || questions.ask_choice(&question, &["yes", "no"])? == Some("yes");
                exclusions.push(PathExclusion { patterns, reason, is_chosen });
            }
        }
        Ok(Self(exclusions))
    }

    pub(super) fn list_chosen_patterns(&self) -> Vec<String> {
        self.0.iter().filter(|exclusion| exclusion.is_chosen).flat_map(|exclusion| exclusion.patterns.clone()).collect()
    }

    /// Formats the `exclude` section of plimsoll.toml; `None` if there are no candidates.
    pub(super) fn format_toml_section(&self) -> Option<String> {
        let mut lines = Vec::new();
        for PathExclusion { patterns, reason, is_chosen } in &self.0 {
            let quoted: Vec<String> = patterns.iter().map(|pattern| quote_toml_string(pattern)).collect();
            lines.push(format!("  # {reason}\n  {}{},\n", if *is_chosen { "" } else { "# " }, quoted.join(", ")));
        }
        let comment = "# Plimsoll can't compare these. A change that reaches one fails, unless it is excluded here.\n\
                       # Then it passes unseen, even if it loses data.";
        // If no exclusion is chosen, the key is commented out, so the user can paste the `exclude` line that `check
        // --before` prints.
        let prefix = if self.0.iter().any(|exclusion| exclusion.is_chosen) { "" } else { "# " };
        (!lines.is_empty()).then(|| format!("{comment}\n{prefix}exclude = [\n{}{prefix}]", lines.concat()))
    }
}

/// The summary of the servers that `check --before` can't compare under the settings.
pub(super) struct ComparisonCoverage {
    uncompared_inputs: Vec<String>,
    has_objects: bool,
    /// True if a download would let `check` judge a server.
    pub(super) needs_download: bool,
    pub(super) has_servers: bool,
    /// The Argo CD Applications that need `PruneLast=true`.
    pub(super) pruning_applications: BTreeSet<String>,
}

impl ComparisonCoverage {
    pub(super) fn new(project: &Project, excluded: &PathExclusions) -> Self {
        let mut lines: Vec<String> = project
            .list_unchecked_inputs_with_suggested_settings()
            .into_iter()
            .map(|gap| gap.into_diagnostic_with_advice().to_string())
            .collect();
        for PathExclusion { patterns, reason, .. } in excluded.0.iter().filter(|exclusion| exclusion.is_chosen) {
            let pattern = patterns.join(" and ");
            lines.push(format!("{reason}; plimsoll.toml excludes {pattern}, so changes to it pass unseen"));
        }
        Self {
            uncompared_inputs: lines,
            has_objects: project.count_objects() > 0 || project.has_sources,
            needs_download: project.unjudged.has_redis_input_that_needs_download(),
            has_servers: project.manifest_sets().any(|set| !set.redis_workloads().is_empty()),
            pruning_applications: project
                .manifest_sets()
                .flat_map(|set| project.overlays.list_applications_pruning_first(set))
                .map(|application| to_printable_line(&application.name))
                .collect(),
        }
    }

    /// Returns true if the folder has anything for `check` and `fix` to read.
    pub(super) fn has_manifests(&self) -> bool {
        self.has_objects || !self.uncompared_inputs.is_empty()
    }

    /// Explains `check --before`, and prints which servers it compares. `has_existing_excludes` is true if an existing
    /// plimsoll.toml excludes files, which were therefore not read.
    pub(super) fn print_uncompared_servers(&self, has_existing_excludes: bool) -> Result<(), CliError> {
        let scope = if has_existing_excludes { " outside the `exclude` of plimsoll.toml" } else { "" };
        print_paragraph("")?;
        print_paragraph("On a branch, `plimsoll check . --before main` fails if your change would harm a Redis.")?;
        if !self.uncompared_inputs.is_empty() {
            print_paragraph(&format!("`check --before` compares every server{scope} but these:"))?;
            self.uncompared_inputs.iter().try_for_each(|line| print_indented(line))
        } else if self.has_servers {
            print_paragraph(&format!("`check --before` compares every server{scope}."))
        } else {
            print_paragraph(&format!("`check --before` has no server to compare{scope}."))
        }
    }
}
