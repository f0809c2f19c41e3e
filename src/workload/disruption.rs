//! The PodDisruptionBudgets that cover the Pods of a workload.

use std::sync::Arc;

use serde_json::Value;

use super::fact::Fact;
use super::start::pod::PodContext;
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Search, Seen, json, selector_matches_labels};
use crate::needs::Needs;

/// The PodDisruptionBudget API version that Kubernetes 1.25 removed (kubernetes.io, "Deprecated API Migration Guide").
const REMOVED_API_VERSION: &str = "policy/v1beta1";

/// Returns the PodDisruptionBudgets that select the workload's Pods; unset if there are none. No look-up is made for a
/// workload with a single Pod, since a node drain evicts that Pod in any case.
pub(crate) fn find_covering_pdbs_if_several_replicas(
    pod: &PodContext,
    replica_count: Option<u64>,
) -> Fact<Vec<ObjectRef>> {
    if replica_count.is_none_or(|replica_count| replica_count < 2) {
        return Fact::Unset;
    }
    let lookup = Lookup::All(&Kind::POD_DISRUPTION_BUDGET, pod.namespace.to_owned());
    let labels = json::at(pod.template, "/metadata/labels").and_then(Value::as_object);
    let budgets = match pod.inventory.search(&lookup, &Search::selecting(pod.namespace, labels)) {
        Seen::Found(budgets) => budgets,
        Seen::Absent => return Fact::Unset,
        Seen::Unknown(_) => return Fact::Unknown(Needs::Lookup(Arc::new(lookup))),
    };
    let selecting = budgets.iter().filter(|budget| selector_matches_labels(json::at(budget, "/spec/selector"), labels));
    let (covering, outdated): (Vec<ObjectRef>, Vec<ObjectRef>) =
        selecting.map(|budget| ObjectRef::of(budget)).partition(|budget| budget.api_version != REMOVED_API_VERSION);
    match outdated.first() {
        Some(outdated) if covering.is_empty() => Fact::Unknown(
            Needs::thing("{} as policy/v1, since no API server serves {} any more")
                .with_custom_reason_for_unknown_fact("{} uses {}, which Kubernetes no longer serves; use policy/v1")
                .with(Needs::object(outdated.clone()))
                .fill_next_placeholder_with_unredacted_name(&REMOVED_API_VERSION),
        ),
        _ if covering.is_empty() => Fact::Unset,
        _ => Fact::Set(covering),
    }
}
