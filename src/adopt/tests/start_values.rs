//! Servers that run with the start value of their Pod.

use serde_json::json;

use super::first_limits::{adopt_command, policies, read_set};
use super::{MIB, plan, server, stateful_set, stateful_set_with, with_sample};
use crate::adopt::plan::WorkloadAdoptionPlan;
use crate::adopt::rollout::RolloutPrediction;
use crate::adopt::server::QueriedServer;
use crate::adopt::subject::AdoptionCandidate;

#[test]
fn a_pod_is_replaced_only_while_it_runs_with_a_start_value_that_its_successor_would_not_get() {
    // The limit gives 96mb.
    for (own, start, running, next) in [
        ("50mb", 110, 110, Some(96)),
        ("100mb", 110, 110, Some(100)),
        ("50mb", 110, 50, None),
        ("50mb", 96, 96, None),
        ("110mb", 110, 110, None),
    ] {
        let queried = with_sample(server(0, 1), |sample| sample.maxmemory = running * MIB);
        let queried = QueriedServer { start_maxmemory: Some(start * MIB), ..queried };
        let entry = plan(stateful_set_with("args", json!(["--maxmemory", own])), vec![queried]);
        assert_eq!(entry.subject.find_lower_start_value(&entry.servers[0]).map(|bytes| bytes / MIB), next);
        assert_eq!(entry.subject.list_pods_without_start_value(&entry.servers).is_empty(), next.is_none());
    }
}

#[test]
fn a_server_at_a_former_start_value_is_rolled_out_only_if_its_data_fits() {
    let config = json!({"image": "quay.io/opstree/redis:v7.2.6", "resources": {"limits": {"memory": "256Mi"}}});
    let set = read_set(&json!({"apiVersion": "redis.redis.opstreelabs.in/v1beta2", "kind": "Redis",
        "metadata": {"name": "redis", "namespace": "shop"},
        "spec": {"kubernetesConfig": config, "redisConfig": {"dynamicConfig": ["maxmemory 116mb"]}}}));
    for (data, advice) in [(100, "roll it out"), (150, "raise the limit to 512Mi")] {
        let mut subject = AdoptionCandidate::from_manifest(&policies("bounded"), &set.redis_workloads()[0], true);
        subject.rollout = RolloutPrediction::for_operator(&subject.workload, true);
        let queried = with_sample(server(0, data), |sample| sample.maxmemory = 192 * MIB);
        let queried = QueriedServer { start_maxmemory: Some(192 * MIB), limit: Some(256 * MIB), ..queried };
        let mut entry = WorkloadAdoptionPlan { subject, ..plan(stateful_set(1), vec![queried]) };
        entry.update_decision();
        let step = entry.find_remaining_step(&adopt_command(""), &[]).unwrap();
        assert!(step.advice.starts_with(advice), "{}", step.advice);
    }
}
