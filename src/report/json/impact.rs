//! Builds the JSON that `policy impact -o json` prints. The schema is `docs/schemas/impact.schema.json`.

use serde_json::{Value, json};

use super::VERSION;
use crate::engine::Outcome;
use crate::impact::{ImpactSummary, PolicyImpact, UnderBothPolicies, WorkloadImpact};
use crate::report::format::ToJson;
use crate::report::saved::SavedNamespace;

impl ToJson for PolicyImpact {
    fn to_json(&self) -> Value {
        let summary = ImpactSummary::from_workload_impacts(&self.workloads);
        let mut impact = json!({
            "version": VERSION,
            "old": self.policies.old,
            "new": self.policies.new,
            "workloads": self.workloads.iter().map(workload_impact_to_json).collect::<Vec<_>>(),
            "namespaces": self.namespaces.iter().map(SavedNamespace::new).collect::<Vec<_>>(),
            "summary": {
                "denied": summary.denied,
                "deniedAtRollout": summary.denied_at_rollout,
                "patched": summary.patched,
                "changedAtRollout": summary.changed_at_rollout,
                "warned": summary.warned,
                "drifting": summary.drifting,
                "losingValues": summary.losing_values,
                "givenMaxmemory": summary.given_maxmemory,
                "leftWithoutMaxmemory": summary.still_without_maxmemory,
            },
        });
        if let (Some(scope), Some(fields)) = (&self.scope, impact.as_object_mut()) {
            fields.insert("scope".to_owned(), json!({"namespace": scope.namespace}));
        }
        impact
    }
}

fn workload_impact_to_json(workload: &WorkloadImpact) -> Value {
    json!({
        "workload": workload.object,
        "policy": {"old": workload.policy.old, "new": workload.policy.new},
        "create": old_and_new_outcome_to_json(&workload.create),
        "rollout": workload.rollout.as_ref().map(old_and_new_outcome_to_json),
        "changes": workload.list_spec_pointers_new_policy_changes_at_rollout(),
        "sideEffects": workload.owned_values_lost_or_moved_at_rollout(),
    })
}

fn old_and_new_outcome_to_json(outcomes: &UnderBothPolicies<Outcome>) -> Value {
    json!({"old": outcome_to_json(&outcomes.old), "new": outcome_to_json(&outcomes.new)})
}

fn outcome_to_json(outcome: &Outcome) -> Value {
    json!({
        "denied": outcome.denied,
        "warned": outcome.warned,
        "patched": outcome.patched,
        "settled": !outcome.unsettled,
    })
}
