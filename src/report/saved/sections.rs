//! The optional sections of a saved report.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::audit::SavedAudit;
use super::gap::{SavedGap, list_distances_from_allowed_values};
use super::rollout::{SavedAdoptable, SavedExclusion, SavedNamespace, SavedSideEffects};
use super::snapshot::{SavedSnapshot, list_safe_snapshot_write_rates};
use super::workload::SavedWorkload;
use crate::impact::NamespaceMode;
use crate::kubernetes::ObjectRef;
use crate::kubernetes::capacity::NodeMemory;
use crate::policy::Labels;
use crate::report::RunReport;
use crate::report::changes::Comparison;
use crate::report::refusals::DeniedCreation;
use crate::report::settings::{RunSettings, SavedGate};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Sections {
    /// The settings of the run. Reports up to 0.5.0 have neither `settings` nor `gate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) settings: Option<RunSettings>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) gate: Option<SavedGate>,
    /// The amounts that fixes add to each namespace's memory requests, at the next rollouts or when the manifests are
    /// created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) namespaces: Option<Vec<SavedNamespace>>,
    /// For `check --before`, the effect of the change on each Redis.
    #[serde(flatten)]
    pub(crate) comparison: Option<Comparison>,
    /// For an audit, the risks, the incidents and the next steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) audit: Option<SavedAudit>,
    /// For a cluster, the workloads that the webhook would refuse if they were created again; `None` in reports up to
    /// 0.5.0.
    #[serde(default, rename = "refusedIfCreated", skip_serializing_if = "Option::is_none")]
    pub(crate) refusals: Option<Vec<DeniedCreation>>,
    /// For a cluster, the memory of its nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) nodes: Option<NodeMemory>,
    /// For a cluster, the rules that a rollout would fix if the workload had the annotation `plimsoll.dev/adopt`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) adoptable: Vec<SavedAdoptable>,
    /// For a cluster, the workloads whose next rollout lowers a memory request that Plimsoll had raised.
    #[serde(default, rename = "loweredRequests", skip_serializing_if = "Vec::is_empty")]
    pub(crate) lowered_requests: Vec<ObjectRef>,
    /// For a cluster, the workloads whose next rollout drifts from the manifest, or drops values that Plimsoll wrote.
    #[serde(default, rename = "sideEffects", skip_serializing_if = "Vec::is_empty")]
    pub(crate) side_effects: Vec<SavedSideEffects>,
    /// For a cluster, the mode of each namespace and its denials under `enforce`.
    #[serde(default, rename = "namespaceModes", skip_serializing_if = "Vec::is_empty")]
    pub(crate) namespace_modes: Vec<NamespaceMode>,
    /// The namespaces for which the webhook is never called.
    #[serde(default, rename = "excludedNamespaces", skip_serializing_if = "Vec::is_empty")]
    pub(crate) excluded_namespaces: Vec<SavedExclusion>,
    /// The distance between each finding's value and the allowed value; `None` in the reports of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) gaps: Option<Vec<SavedGap>>,
    /// The highest write rate at which each server can save a snapshot within its memory limit, in workload order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) snapshots: Vec<SavedSnapshot>,
    /// The fingerprints of the findings that fail no run. Only the reports of earlier releases have any.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) advisory: BTreeSet<String>,
    /// The labels of the workloads' Namespaces, by name.
    #[serde(default, rename = "namespaceLabels", skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) namespace_labels: BTreeMap<String, Labels>,
    /// The namespace and label conditions by which the report was filtered, as human-readable text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) selection: Vec<String>,
    /// The name of the report's cluster while it is shown together with other clusters.
    #[serde(skip)]
    pub(crate) combined_as: Option<String>,
}

impl Sections {
    pub(super) fn new(report: &RunReport, workloads: &[SavedWorkload]) -> Self {
        let is_of_cluster = !report.rollouts.is_empty();
        let adoptable =
            report.adoptable.clone().into_iter().map(|(workload, rules)| SavedAdoptable { workload, rules });
        let side_effects = report.side_effects.clone().into_iter();
        let excluded = report.excluded.clone().into_iter();
        Self {
            settings: Some(report.settings.clone()),
            gate: Some(report.gate),
            namespaces: (is_of_cluster || !report.namespaces.is_empty())
                .then(|| report.namespaces.iter().map(SavedNamespace::new).collect()),
            comparison: report.comparison.clone(),
            audit: SavedAudit::new(report),
            refusals: report.refusals.clone(),
            nodes: report.nodes,
            adoptable: adoptable.collect(),
            lowered_requests: report.lowered.iter().cloned().collect(),
            side_effects: side_effects.map(|(workload, effects)| SavedSideEffects { workload, effects }).collect(),
            namespace_modes: report.namespace_modes.clone(),
            excluded_namespaces: excluded
                .map(|(namespace, why)| SavedExclusion { namespace, why: why.to_owned() })
                .collect(),
            gaps: Some(list_distances_from_allowed_values(report)),
            advisory: BTreeSet::new(),
            namespace_labels: list_namespace_labels(report),
            selection: report.selection.clone(),
            combined_as: None,
            snapshots: list_safe_snapshot_write_rates(report, workloads),
        }
    }
}

fn list_namespace_labels(report: &RunReport) -> BTreeMap<String, Labels> {
    let mut labels = BTreeMap::new();
    for checked in report.workloads.iter().filter(|checked| !checked.namespace_labels.is_empty()) {
        labels.entry(checked.workload.object.namespace.clone()).or_insert_with(|| checked.namespace_labels.clone());
    }
    labels
}
