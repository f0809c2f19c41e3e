//! The JSON output of `adopt`. `docs/schemas/adopt.schema.json` specifies it.

use serde_json::{Value, json};

use super::eviction::list_dormant;
use super::plan::{Entry, Plan};
use super::rollout::Outlook;
use super::server::Server;
use crate::report::ToJson;

impl ToJson for Plan {
    fn to_json(&self) -> Value {
        let workloads: Vec<Value> = self.in_order().into_iter().map(describe_workload).collect();
        json!({"version": 1, "time": self.time, "workloads": workloads})
    }
}

fn describe_workload(entry: &Entry) -> Value {
    let Entry { subject, decision, .. } = entry;
    let (next_rollout, reason) = match &subject.rollout.outlook {
        Outlook::Configured => ("configured", None),
        Outlook::Kept => ("kept", None),
        Outlook::Lost(reason) => ("lost", Some(*reason)),
        Outlook::Unknown(reason) => ("unknown", Some(reason.as_str())),
    };
    let servers: Vec<Value> = entry.servers.iter().map(|server| describe_server(entry, server)).collect();
    json!({
        "workload": subject.name(),
        "step": decision.step.name(),
        "message": decision.message,
        "needed_limit_bytes": decision.limit,
        "adopted": subject.is_adopted,
        "next_rollout": next_rollout,
        "next_rollout_reason": reason,
        "next_rollout_changes": subject.rollout.changes,
        "next_rollout_added_request_bytes": entry.added_request(),
        "dormant_eviction_policies": list_dormant(subject, &entry.servers),
        "needs_consent": decision.needs_consent,
        "for_repository": entry.lines_for_repository(),
        "servers": servers,
        "changes": entry.changes,
        "skipped": entry.skipped,
        "failures": entry.failures,
    })
}

fn describe_server(entry: &Entry, server: &Server) -> Value {
    let sample = server.sample.as_ref().ok();
    json!({
        "pod": server.pod,
        "container": server.container,
        "role": sample.map(|sample| if sample.is_replica { "replica" } else { "master" }),
        "data_bytes": sample.map(|sample| sample.data),
        "peak_bytes": sample.map(|sample| sample.peak),
        "limit_bytes": entry.subject.limit_of(server),
        "maxmemory_bytes": sample.map(|sample| sample.maxmemory),
        "maxmemory_policy": sample.map(|sample| &sample.policy),
        "planned_maxmemory_bytes": entry.planned(server),
        "requires": server.sample.as_ref().err(),
    })
}
