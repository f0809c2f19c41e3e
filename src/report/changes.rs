//! The changes that `check --before` found, in their saved form, and the lines that describe them in every format.

use serde::{Deserialize, Serialize};

use super::page::format_count_with_noun;
use crate::next::{ChangeKind, DataOutcome, RedisChange};
use crate::yaml::Diagnostic;

/// The maximum number of causes or files that one line of the report lists.
const MAX_CAUSES: usize = 4;

/// The result of `check --before`, which compares the manifests with an earlier state. The fields are flattened into
/// the JSON of the saved report.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Comparison {
    /// The earlier state, as the user named it.
    before: String,
    pub(crate) changes: Vec<RedisChange>,
    /// The inputs that may contain a Redis and could not be rendered, each with the reason.
    not_compared: Vec<String>,
    /// The files that may contain a Redis and can't be judged, but that the change does not affect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) unchanged_not_judged: Vec<String>,
    /// The number of findings that the earlier state already had. The report omits them.
    pub(crate) old_findings: usize,
}

impl Comparison {
    /// Creates a comparison without changes, which lists the inputs that could not be judged in the old or the new
    /// state.
    pub(crate) fn new(earlier_state_name: &str, old_unjudged: &[Diagnostic], new_unjudged: &[Diagnostic]) -> Self {
        let mut not_compared: Vec<String> = new_unjudged.iter().map(ToString::to_string).collect();
        for input in old_unjudged
            .iter()
            .filter(|old| new_unjudged.iter().all(|new| new.file != old.file && new.message != old.message))
        {
            not_compared.push(format!("in {earlier_state_name}, {input}"));
        }
        Self {
            before: earlier_state_name.to_owned(),
            changes: Vec::new(),
            not_compared,
            unchanged_not_judged: Vec::new(),
            old_findings: 0,
        }
    }

    pub(crate) fn add_uncompared_input(&mut self, input: &Diagnostic) {
        let line = input.to_string();
        if !self.not_compared.contains(&line) {
            self.not_compared.push(line);
        }
    }

    pub(crate) fn is_everything_compared(&self) -> bool {
        self.not_compared.is_empty() && self.changes.iter().all(|change| change.kind != ChangeKind::NotCompared)
    }

    pub(super) fn format_heading(&self) -> String {
        if self.changes.is_empty() && self.is_everything_compared() {
            return format!("No Redis changes since {}", self.before);
        }
        format!("Changes since {}", self.before)
    }

    /// Returns a line for each change, and for each input that is not compared.
    pub(super) fn format_change_lines(&self) -> impl Iterator<Item = String> {
        self.changes
            .iter()
            .map(RedisChange::format_report_line)
            .chain(self.not_compared.iter().map(|input| format!("not compared: {input}")))
            .chain(self.describe_unchanged_unjudged_files())
    }

    fn describe_unchanged_unjudged_files(&self) -> Option<String> {
        let mut files: Vec<String> = self.unchanged_not_judged.iter().take(MAX_CAUSES).cloned().collect();
        if self.unchanged_not_judged.len() > MAX_CAUSES {
            files.push(format!("and {} more", self.unchanged_not_judged.len() - MAX_CAUSES));
        }
        (!files.is_empty()).then(|| format!("unchanged, not judged: {}", files.join(", ")))
    }

    /// Returns the last lines of the summary: a failure if a Redis was not compared, and the number of omitted older
    /// findings.
    pub(super) fn format_summary_footer_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.is_everything_compared() {
            lines.push("Failed: a Redis that is not compared may be harmed.".to_owned());
        }
        if self.old_findings > 0 {
            lines.push(format!(
                "Without --before, check also shows {}.",
                format_count_with_noun(self.old_findings, "older finding")
            ));
        }
        lines
    }
}

impl RedisChange {
    fn format_report_line(&self) -> String {
        let component = self.component.as_ref().map_or(String::new(), |name| format!(" ({name})"));
        let name = format!("{}{component}", self.workload);
        let mut start = match (self.kind, &self.replaces) {
            (_, Some(old)) => format!("replaced: {old} by {name} in {}", self.file),
            // A workload that is scaled to or from 0 has no Pods that keep running.
            (ChangeKind::Changed, None) if self.data != Some(DataOutcome::Untouched) => {
                format!("changed: {name} in {}", self.file)
            }
            (kind, None) => format!("{}: {name} in {}", kind.display_label(), self.file),
        };
        if !self.causes.is_empty() {
            let mut causes: Vec<String> = self.causes.iter().take(MAX_CAUSES).cloned().collect();
            if self.causes.len() > MAX_CAUSES {
                causes.push(format!("and {} more", self.causes.len() - MAX_CAUSES));
            }
            start = format!("{start} ({})", causes.join(", "));
        }
        self.append_effect_clauses(start, "kept")
    }
}

impl ChangeKind {
    fn display_label(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Removed => "removed",
            Self::Changed => "changed without a restart",
            Self::Restarted => "restarted",
            Self::Replaced => "replaced",
            Self::NotCompared => "not compared",
        }
    }
}
