//! The changes that `check --before` found, in their saved form, and the lines that describe them in every format.

use serde::{Deserialize, Serialize};

use super::page::format_count_with_noun;
use crate::kubernetes::ObjectRef;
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

/// The effect of a change on one Redis.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct RedisChange {
    pub(crate) workload: ObjectRef,
    /// For an operator's resource, the workload that the operator makes.
    pub(crate) component: Option<String>,
    /// The overlay, Helm release, chart or manifest that defines the workload.
    pub(crate) file: String,
    pub(crate) kind: ChangeKind,
    pub(crate) restarts: bool,
    pub(crate) replaces: Option<ObjectRef>,
    pub(crate) causes: Vec<String>,
    pub(crate) data: Option<DataOutcome>,
    /// The claim or volume that stores the server's data before the change.
    pub(crate) data_in: Option<String>,
    /// The reason why the claim with the data is deleted, or why the outcome for the data is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) data_reason: Option<String>,
    /// True if the outcome for the data is unknown only because the change adds a memory limit that the data may
    /// exceed.
    #[serde(skip)]
    pub(crate) needs_measuring: bool,
    /// For a predicted rollout, the value of the ignore annotation with which a commit of measured values passes
    /// `check --before`; `None` if it needs none.
    #[serde(skip)]
    pub(crate) accepting_annotation: Option<String>,
    /// True if the change restarts servers or Sentinels, and it is unknown which master the Sentinels watch.
    #[serde(skip)]
    pub(crate) may_leave_no_master: bool,
    /// The same, also if the Pods are replaced only when they are deleted.
    #[serde(skip)]
    pub(crate) has_sentinels_of_unknown_master: bool,
    /// True if a server stops without saving what was written since its last snapshot.
    #[serde(skip)]
    pub(crate) misses_final_save: bool,
    /// True if a new server may start on the data folder that the old one still uses.
    #[serde(skip)]
    pub(crate) shares_folder: bool,
    /// True if the restart breaks up the Redis Cluster, so that it has to be created again.
    #[serde(skip)]
    pub(crate) dissolves_cluster: bool,
    /// Further effects of the change. Each is printed as a clause in the change's line of the report.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) notes: Vec<String>,
    /// The changed ConfigMaps, Secrets and templates that take effect only when the Pods restart.
    pub(crate) not_in_effect: Vec<String>,
    /// True if the API server refuses a part of the change.
    pub(crate) refused: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ChangeKind {
    Created,
    Removed,
    /// The workload changes without a restart of its Pods.
    Changed,
    Restarted,
    Replaced,
    NotCompared,
}

/// The effect of a change on a server's data. The variants are ordered from harmless to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum DataOutcome {
    Untouched,
    FromMaster,
    Loaded,
    Unknown,
    OnlyInReplicas,
    NoLongerSaved,
    AtRisk,
    Lost,
    NotLoaded,
    LeftBehind,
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

    /// Returns true if the Pods are replaced, and nothing else is known to break.
    pub(crate) fn is_plain_restart(&self) -> bool {
        self.restarts && self.notes.is_empty()
    }

    pub(crate) fn keeps_data(&self) -> bool {
        matches!(self.data, Some(DataOutcome::FromMaster | DataOutcome::Loaded))
    }

    /// Describes the effect of applying this change, such as `restarts it; …`, without the workload's name.
    pub(crate) fn describe_effect_of_applying(&self) -> String {
        let start = if self.restarts { "restarts it" } else { "changes it without a restart" };
        self.append_effect_clauses(start.to_owned(), "keeps")
    }

    /// Appends a clause for each effect of the change to `sentence_start`. `keep_verb` is `keeps` or `kept`, to match
    /// the tense of the sentence.
    fn append_effect_clauses(&self, sentence_start: String, keep_verb: &str) -> String {
        let mut clauses = vec![sentence_start];
        if self.kind == ChangeKind::NotCompared {
            clauses.push("only one of its states can be rendered".to_owned());
        }
        if self.refused {
            clauses.push("but the API server refuses to apply this".to_owned());
        }
        for changed_object in &self.not_in_effect {
            clauses.push(format!("the change of {changed_object} is not in effect until the Pods restart"));
        }
        clauses.extend(self.notes.iter().cloned());
        clauses.extend(self.describe_data_outcome(keep_verb));
        clauses.join("; ")
    }

    fn describe_data_outcome(&self, keep_verb: &str) -> Option<String> {
        let data_source = self.data_in.as_deref().unwrap_or("its master");
        if let Some(reason) = &self.data_reason {
            return Some(match self.data? {
                DataOutcome::Lost => format!("its data is deleted with {data_source}: {reason}"),
                DataOutcome::AtRisk => format!("its data may be deleted with {data_source}: {reason}"),
                _ if self.data_in.is_none() => reason.clone(),
                _ => format!("it keeps {data_source}, but {reason}"),
            });
        }
        Some(match self.data? {
            DataOutcome::Untouched => return None,
            DataOutcome::FromMaster | DataOutcome::Loaded => format!("its data comes back from {data_source}"),
            DataOutcome::Unknown => {
                format!("it keeps {data_source}, but it is unknown whether it saves its data there")
            }
            DataOutcome::OnlyInReplicas => {
                "it keeps no files, so its data survives only if a replica takes over".to_owned()
            }
            DataOutcome::NoLongerSaved => format!("its data comes back from {data_source}, and is no longer saved"),
            DataOutcome::AtRisk => "its data may not come back".to_owned(),
            DataOutcome::Lost => format!("it {keep_verb} no files, so its data is lost"),
            DataOutcome::NotLoaded => format!("its data does not come back from {data_source}"),
            DataOutcome::LeftBehind => format!("its data stays behind in {data_source}"),
        })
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
