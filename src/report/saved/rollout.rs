//! The saved forecast of the effect that enforcing the policies would have on a cluster. `policy impact -o json` prints
//! namespaces in the same form.

use serde::{Deserialize, Serialize};

use crate::impact::{MemoryQuota, NamespaceMemoryImpact, OwnedValueSideEffects, QuotaRemainder};
use crate::kubernetes::ObjectRef;
use crate::report::RunReport;

/// The predicted result of a workload's next rollout.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedRollout {
    /// The workload.
    pub(crate) workload: ObjectRef,
    /// The result of the rollout: `denied`, `patched` or `unchanged`.
    pub(crate) outcome: String,
    /// The rules that deny the rollout.
    pub(crate) denied: Vec<String>,
    /// The rules whose fixes are applied.
    pub(crate) patched: Vec<String>,
    /// The memory request of each Pod after the rollout, if the Pod then fits on no node but did fit before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) exceeds_nodes_bytes: Option<u64>,
}

/// The rules that the next rollout of a workload would fix if it were annotated `plimsoll.dev/adopt`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedAdoptable {
    pub(crate) workload: ObjectRef,
    pub(crate) rules: Vec<String>,
}

/// A workload whose next rollout makes its Pod template differ from its manifest, or drops values that Plimsoll wrote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedSideEffects {
    pub(super) workload: ObjectRef,
    #[serde(flatten)]
    pub(super) effects: OwnedValueSideEffects,
}

/// A namespace for which the webhook is never called.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedExclusion {
    pub(crate) namespace: String,
    pub(crate) why: String,
}

/// The memory requests of a namespace. All amounts are in bytes, over all Pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedNamespace {
    pub(crate) namespace: String,
    /// The change of the namespace's memory requests; negative if they shrink.
    pub(crate) added_bytes: i64,
    /// The part of `added_bytes` that is requested on each node, but is counted only once.
    pub(crate) for_each_node_bytes: i64,
    pub(crate) quotas: Vec<SavedQuota>,
}

/// A `ResourceQuota` that limits the memory requests of a namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedQuota {
    pub(crate) name: String,
    pub(crate) hard_bytes: u64,
    /// The remaining bytes of the quota; negative if Pods will be refused, and `None` if `undecided` is set.
    pub(crate) left_bytes: Option<i64>,
    pub(crate) for_each_node_bytes: Option<i64>,
    pub(crate) scopes: Option<Vec<String>>,
    /// The assumption about missing inputs on which the quota's numbers depend.
    pub(crate) assumes: Option<String>,
    /// The reason why the quota's usage is unknown.
    pub(crate) undecided: Option<String>,
}

impl SavedRollout {
    pub(super) fn list_from_report(report: &RunReport) -> Vec<Self> {
        let mut saved = Vec::with_capacity(report.rollouts.len());
        for rollout in &report.rollouts {
            let is_changed =
                report.lowered.contains(&rollout.workload) || report.side_effects.contains_key(&rollout.workload);
            let outcome = if is_changed { "patched" } else { rollout.outcome() };
            saved.push(Self {
                workload: rollout.workload.clone(),
                outcome: outcome.to_owned(),
                denied: rollout.denied.clone(),
                patched: rollout.patched.clone(),
                exceeds_nodes_bytes: rollout.exceeds_nodes,
            });
        }
        saved
    }
}

impl SavedNamespace {
    pub(crate) fn new(memory: &NamespaceMemoryImpact) -> Self {
        Self {
            namespace: memory.namespace.clone(),
            added_bytes: memory.added.bytes,
            for_each_node_bytes: memory.added.each_node,
            quotas: memory.quotas.iter().map(SavedQuota::new).collect(),
        }
    }
}

impl SavedQuota {
    fn new(quota: &MemoryQuota) -> Self {
        let remaining = quota.remaining.as_ref().ok();
        let assumes = remaining.filter(|remaining| remaining.assumes_no_default_class).map(|_| {
            format!("Pods that name no PriorityClass have none: {}", QuotaRemainder::NO_DEFAULT_PRIORITY_CLASS)
        });
        Self {
            name: quota.name.clone(),
            hard_bytes: quota.hard,
            left_bytes: remaining.map(|remaining| remaining.bytes),
            for_each_node_bytes: remaining.map(|remaining| remaining.each_node),
            scopes: remaining.map(|remaining| remaining.scopes.clone()),
            assumes,
            undecided: quota.remaining.as_ref().err().map(ToString::to_string),
        }
    }
}
