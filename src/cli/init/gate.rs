//! Tries the gate: settles the inputs for which a change would not be compared, and says which remain.

use super::questions::{Questions, say, say_below};
use super::servers::Survey;
use crate::cli::failure::Failure;
use crate::kubernetes::printable;
use crate::manifests::{ChartEntry, Gap, Project, Settlement, quote_toml};
use crate::yaml::Diagnostic;

/// The patterns for `exclude`.
#[derive(Default)]
pub(super) struct Exclusions(Vec<Exclusion>);

struct Exclusion {
    /// That of an input, then those of its values files.
    patterns: Vec<String>,
    reason: String,
    /// False if it is only a comment.
    is_chosen: bool,
}

impl Exclusions {
    /// Adds the `entries` with which charts are judged. Tests and examples are excluded; any other input only if the user
    /// says so, because the gate would then pass its losses.
    pub(super) fn ask(
        survey: &Survey,
        entries: &mut Vec<ChartEntry>,
        questions: &mut Questions,
    ) -> Result<Self, Failure> {
        let mut all: Vec<Exclusion> = Vec::new();
        for Gap { diagnostic, settlement } in survey.project.list_gaps() {
            let file = diagnostic.file.as_deref().unwrap_or_default().trim_start_matches("./");
            let is_asked_for = survey.unpaired.iter().any(|values| values.file == file);
            let reason = printable(&Diagnostic { help: None, ..diagnostic }.to_string());
            let (patterns, is_sample) = match settlement {
                Some(Settlement::Chart(entry)) => {
                    entries.push(entry);
                    continue;
                }
                Some(Settlement::Sample(pattern)) => (vec![pattern], true),
                Some(Settlement::Exclude(patterns)) if !is_asked_for => (patterns, false),
                Some(Settlement::Exclude(_)) | None => continue,
            };
            if all.iter().all(|known| known.patterns != patterns) {
                let input = patterns.join(" or ");
                let question = format!("A change that reaches {input} fails as not compared. Exclude it? [yes, no]");
                let is_chosen = is_sample || questions.ask(&question, &["yes", "no"])? == Some("yes");
                all.push(Exclusion { patterns, reason, is_chosen });
            }
        }
        Ok(Self(all))
    }

    pub(super) fn list_chosen(&self) -> Vec<String> {
        self.0.iter().filter(|one| one.is_chosen).flat_map(|one| one.patterns.clone()).collect()
    }

    /// Formats the section of plimsoll.toml.
    pub(super) fn format(&self) -> Option<String> {
        let mut lines = Vec::new();
        for Exclusion { patterns, reason, is_chosen } in &self.0 {
            let quoted: Vec<String> = patterns.iter().map(|pattern| quote_toml(pattern)).collect();
            lines.push(format!("  # {reason}\n  {}{},\n", if *is_chosen { "" } else { "# " }, quoted.join(", ")));
        }
        let comment = "# Plimsoll can't compare these. A change that reaches one fails, unless it is excluded here.\n\
                       # Then it passes unseen, even if it loses data.";
        // Without an entry, the key stays free for the line that the gate prints.
        let sign = if self.0.iter().any(|one| one.is_chosen) { "" } else { "# " };
        (!lines.is_empty()).then(|| format!("{comment}\n{sign}exclude = [\n{}{sign}]", lines.concat()))
    }
}

/// The servers that the gate does not compare under the settings.
pub(super) struct Coverage {
    lines: Vec<String>,
    has_servers: bool,
}

impl Coverage {
    pub(super) fn new(project: &Project, excluded: &Exclusions) -> Self {
        let mut lines: Vec<String> = project.list_gaps().into_iter().map(|gap| gap.advise().to_string()).collect();
        for Exclusion { patterns, reason, .. } in excluded.0.iter().filter(|one| one.is_chosen) {
            let pattern = patterns.join(" and ");
            lines.push(format!("{reason}; plimsoll.toml excludes {pattern}, so changes to it pass unseen"));
        }
        Self { lines, has_servers: project.sets().any(|set| !set.workloads().is_empty()) }
    }

    /// Prints the last sentence. `has_old_excludes` says that files were left out unread.
    pub(super) fn print(&self, has_old_excludes: bool) -> Result<(), Failure> {
        let scope = if has_old_excludes { " outside the `exclude` of plimsoll.toml" } else { "" };
        say("")?;
        if !self.lines.is_empty() {
            say(&format!("`check --before` compares every server{scope} but these:"))?;
            self.lines.iter().try_for_each(|line| say_below(line))
        } else if self.has_servers {
            say(&format!("`check --before` compares every server{scope}."))
        } else {
            say(&format!("`check --before` has no server to compare{scope}."))
        }
    }
}
