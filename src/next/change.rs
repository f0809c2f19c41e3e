//! What a change does to a running Redis and its data.

use serde::{Deserialize, Serialize};

use crate::kubernetes::ObjectRef;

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

impl RedisChange {
    /// Returns true if the Pods are replaced, and nothing else is known to break.
    pub(crate) fn is_plain_restart(&self) -> bool {
        self.restarts && self.notes.is_empty()
    }

    pub(super) fn only_shares_folder(&self) -> bool {
        self.shares_folder && self.data == Some(DataOutcome::AtRisk) && self.notes.len() == 1 && !self.dissolves_cluster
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
    pub(crate) fn append_effect_clauses(&self, sentence_start: String, keep_verb: &str) -> String {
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
