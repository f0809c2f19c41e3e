//! The JSON output of `adopt`. `docs/schemas/adopt.schema.json` specifies it.

use serde_json::{Value, json};

use super::decide::AdoptionStep;
use super::eviction::list_eviction_policies_activated_by_adoption;
use super::plan::{AdoptCommand, AdoptionPlan, WorkloadAdoptionPlan};
use super::rollout::MaxmemoryAfterRollout;
use super::server::QueriedServer;
use crate::report::ToJson;

impl ToJson for AdoptionPlan {
    fn to_json(&self) -> Value {
        let workloads: Vec<Value> = self
            .list_workloads_sorted_by_step()
            .into_iter()
            .map(|entry| workload_to_json(entry, &self.command))
            .collect();
        let count = self.count_servers();
        json!({"version": 1, "time": self.time, "servers": {"bounded_for_good": count.bounded_for_good, "total": count.total},
            "workloads": workloads})
    }
}

fn workload_to_json(entry: &WorkloadAdoptionPlan, command: &AdoptCommand) -> Value {
    let WorkloadAdoptionPlan { subject, decision, .. } = entry;
    let (next_rollout, reason) = match &subject.rollout.outlook {
        MaxmemoryAfterRollout::AlreadyConfigured => ("configured", None),
        MaxmemoryAfterRollout::AddedByWebhook => ("kept", None),
        MaxmemoryAfterRollout::Lost(reason) => ("lost", Some(reason.as_str())),
        MaxmemoryAfterRollout::Unknown(reason) => ("unknown", Some(reason.as_str())),
    };
    let servers: Vec<Value> = entry.servers.iter().map(|server| server_to_json(entry, server)).collect();
    json!({
        "workload": subject.workload_ref(),
        "step": decision.step.json_name(),
        "message": decision.message,
        "needed_limit_bytes": decision.needed_limit,
        "command": format_resize_command(entry, command),
        "restart": describe_restart(entry),
        "adopted": subject.is_adopted,
        "next_rollout": next_rollout,
        "next_rollout_reason": reason,
        "next_rollout_changes": subject.rollout.changes,
        "next_rollout_added_request_bytes": entry.memory_request_added_at_rollout_for_all_pods(),
        "dormant_eviction_policies": list_eviction_policies_activated_by_adoption(subject, &entry.servers),
        "needs_consent": decision.needs_consent,
        "for_repository": entry.list_maxmemory_edits_user_must_make_in_manifest(),
        "servers": servers,
        "changes": entry.changes,
        "skipped": entry.skipped,
        "failures": entry.failures,
    })
}

pub(super) fn format_resize_command(entry: &WorkloadAdoptionPlan, command: &AdoptCommand) -> Option<String> {
    entry.decision.needed_limit.and_then(|_| entry.find_remaining_step(command, &[])?.command)
}

/// Describes the restart that the next step needs; `None` if it needs none.
pub(super) fn describe_restart(entry: &WorkloadAdoptionPlan) -> Option<String> {
    let restarts = match entry.decision.step {
        AdoptionStep::RaiseLimit | AdoptionStep::NeedsLimit => !entry.can_resize_running_servers(),
        AdoptionStep::AdoptAtRollout | AdoptionStep::AdoptedWithMaxmemoryPending => true,
        // An operator may apply a directive to its running servers.
        AdoptionStep::NeedsManualConfiguration => entry.subject.resource.is_none(),
        _ => !entry.list_maxmemory_edits_user_must_make_in_manifest().is_empty(),
    };
    Some(entry.subject.situation.restart.as_ref().filter(|_| restarts)?.describe_effect_of_applying())
}

fn server_to_json(entry: &WorkloadAdoptionPlan, server: &QueriedServer) -> Value {
    let sample = server.info.as_ref().ok();
    json!({
        "pod": server.pod,
        "container": server.container,
        "role": sample.map(|sample| if sample.is_replica { "replica" } else { "master" }),
        "data_bytes": sample.map(|sample| sample.used_bytes),
        "peak_bytes": sample.map(|sample| sample.peak_bytes),
        "limit_bytes": entry.subject.lower_of_running_and_template_memory_limit(server),
        "first_limit_bytes": entry.subject.first_limits.get(&server.container),
        "maxmemory_bytes": sample.map(|sample| sample.maxmemory),
        "maxmemory_policy": sample.map(|sample| &sample.eviction_policy),
        "planned_maxmemory_bytes": entry.planned_maxmemory(server),
        "requires": server.info.as_ref().err(),
    })
}
