//! The steps that remain after an adoption.

use serde_json::{Value, json};

use super::first_limits::{adopt_command, plan_under, policies, read_set};
use super::{MIB, after_apply, server, stateful_set, stateful_set_with, with_sample};
use crate::adopt::plan::WorkloadAdoptionPlan;
use crate::adopt::remaining::{Progress, RemainingStep, StepGroup};
use crate::adopt::server::QueriedServer;
use crate::adopt::subject::AdoptionCandidate;
use crate::live::StuckPod;

fn with_maxmemory(data_mib: u64, maxmemory_mib: u64) -> QueriedServer {
    with_sample(server(0, data_mib), |info| info.maxmemory = maxmemory_mib * MIB)
}

fn find_step(entry: &WorkloadAdoptionPlan) -> RemainingStep {
    entry.find_remaining_step(&adopt_command(""), &[]).unwrap()
}

fn adopted(object: &Value) -> WorkloadAdoptionPlan {
    after_apply(plan_under(&policies("bounded"), object, server(0, 10)), vec![with_maxmemory(10, 55)])
}

#[test]
fn a_maxmemory_that_the_webhook_would_refuse_is_not_bounded() {
    for (configured, running, data, progress, advice) in [
        (110, 110, 10, Progress::ToConfigure, "write `maxmemory 55mb`"),
        (110, 55, 10, Progress::ToConfigure, "write `maxmemory 55mb`"),
        (
            50,
            110,
            10,
            Progress::ToConfigure,
            "`CONFIG SET maxmemory 50mb` on each server, which needs no restart. Or roll",
        ),
        (110, 110, 90, Progress::AwaitsLimit, "raise the limit to 243Mi"),
        (96, 96, 10, Progress::Bounded, "nothing to do"),
    ] {
        let object = stateful_set_with("args", json!(["--maxmemory", format!("{configured}mb")]));
        let entry = plan_under(&policies("bounded"), &object, with_maxmemory(data, running));
        assert_eq!(entry.progress(), progress, "{}", entry.decision.message);
        assert!(entry.decision.message.contains(advice), "{}", entry.decision.message);
    }
}

#[test]
fn a_full_cache_is_not_advised_a_maxmemory_that_evicts_its_keys() {
    let object = stateful_set_with("args", json!(["--maxmemory", "110mb"]));
    let full = with_sample(with_maxmemory(90, 110), |info| info.eviction_policy = "allkeys-lru".to_owned());
    assert_eq!(plan_under(&policies("bounded"), &object, full).progress(), Progress::AwaitsLimit);
}

#[test]
fn a_buffer_above_a_limit_of_plimsoll_is_named() {
    let mut object =
        stateful_set_with("args", json!(["--maxmemory", "55mb", "--client-output-buffer-limit", "pubsub 1gb 0 0"]));
    assert_eq!(plan_under(&policies("bounded"), &object, with_maxmemory(10, 55)).progress(), Progress::Bounded);
    let mark = json!({"v": 1, "redis/resources.limits.memory": {"set": "128Mi"}});
    object["metadata"]["annotations"] = json!({"plimsoll.dev/applied": mark.to_string()});
    let entry = plan_under(&policies("bounded"), &object, with_maxmemory(10, 55));
    assert_eq!(entry.progress(), Progress::AwaitsLimit);
    assert!(entry.decision.message.contains("1024mb for subscribers"), "{}", entry.decision.message);
}

#[test]
fn a_large_first_limit_is_announced_with_its_command() {
    let mut object = stateful_set_with("args", json!(["--maxmemory", "2gb"]));
    object["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
    let large = || QueriedServer { limit: None, ..with_maxmemory(10, 2048) };
    let mut entry = plan_under(&policies("bounded"), &object, large());
    entry.subject.rollout.outlook = super::MaxmemoryAfterRollout::AlreadyConfigured;
    let step = find_step(&after_apply(entry, vec![large()]));
    assert!(step.advice.contains("requests 4"), "{}", step.advice);
    assert!(step.command.unwrap().starts_with("kubectl rollout restart"));
}

#[test]
fn a_rollout_is_grouped_by_what_it_does_to_the_data() {
    assert_eq!(find_step(&adopted(&stateful_set(1))).group, StepGroup::DeletesData);
    let mut saving = stateful_set_with("volumeMounts", json!([{"name": "data", "mountPath": "/data"}]));
    saving["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": {}}]);
    let step = find_step(&adopted(&saving));
    assert_eq!(step.group, StepGroup::KeepsData);
    assert!(step.command.unwrap().ends_with("--timeout=10m"));
}

#[test]
fn a_stuck_pod_is_named_instead_of_a_wait() {
    let mut entry = adopted(&stateful_set(1));
    entry.stuck_pod = Some(StuckPod { name: "a-0".to_owned(), reason: "Unschedulable" });
    let step = find_step(&entry);
    assert!(step.advice.contains("is stuck") && step.advice.contains("Unschedulable"), "{}", step.advice);
    assert_eq!(step.command.unwrap(), "kubectl describe pod a-0 -n shop");
}

fn list_steps_under_sentinels(strategy: Value) -> Vec<String> {
    let mut set = stateful_set(1);
    set["spec"]["updateStrategy"] = strategy;
    let mut entry = adopted(&set);
    entry.servers.push(with_sample(server(1, 10), |info| info.is_replica = true));
    entry.subject.situation.restart.as_mut().unwrap().has_sentinels_of_unknown_master = true;
    find_step(&entry).values
}

#[test]
fn under_sentinels_a_second_run_recalls_the_update_strategy() {
    let lines = list_steps_under_sentinels(json!({"type": "OnDelete"}));
    assert!(lines.iter().all(|line| !line.contains("kubectl patch")), "{lines:?}");
    assert!(lines.last().unwrap().contains("restore your update strategy"), "{lines:?}");
}

#[test]
fn under_sentinels_the_master_is_replaced_last() {
    let lines = list_steps_under_sentinels(json!({"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}));
    let order = ["OnDelete", "rollout restart", "delete pod a-1", "FAILOVER", "delete pod a-0", "RollingUpdate"]
        .map(|words| lines.iter().position(|line| line.contains(words)).unwrap());
    assert!(order.is_sorted() && lines.last().unwrap().contains(r#"{"partition":1}"#), "{lines:?}");
}

#[test]
fn a_private_image_is_answered_with_the_settings_that_make_it_known() {
    for image in ["registry.example.com/platform/slim-valkey:9.1", "registry.example.com/shared/redis:7.4.1"] {
        let mut set = stateful_set_with("image", json!(image));
        set["spec"]["template"]["spec"]["containers"][0]["ports"] = json!([{"name": "redis", "containerPort": 6379}]);
        let entry = plan_under(&policies("bounded"), &set, server(0, 10));
        let said = format!("{} {:?}", entry.decision.message, super::list_cautions(&entry));
        assert!(said.contains("to `images`") && said.contains("`[[image]]`"), "{said}");
    }
}

#[test]
fn a_partition_is_named_and_lifted_for_the_rollout() {
    let held = |partition: u8| {
        let mut set = stateful_set(2);
        set["spec"]["updateStrategy"] = json!({"rollingUpdate": {"partition": partition}});
        let mut entry = plan_under(&policies("bounded"), &set, server(0, 10));
        entry.servers.push(server(1, 10));
        entry.update_decision();
        let other = with_sample(server(1, 10), |info| info.maxmemory = 55 * MIB);
        find_step(&after_apply(entry, vec![with_maxmemory(10, 55), other]))
    };
    let step = held(1);
    assert!(step.advice.contains("spec.updateStrategy.rollingUpdate.partition is 1"), "{}", step.advice);
    let command = step.command.unwrap();
    let order = ["rollout restart", r#""partition":0"#, "rollout status", r#""partition":1"#];
    assert!(order.map(|words| command.find(words).unwrap()).is_sorted(), "{command}");

    let step = held(2);
    assert!(step.advice.contains("partition is 2") && !step.advice.contains("without a restart"), "{}", step.advice);
    assert_eq!((step.group, step.command), (StepGroup::DeletesData, None));
}

#[test]
fn a_held_master_is_named_wherever_its_maxmemory_is() {
    let command = json!(["redis-server", "/redis/redis.conf", "--maxmemory", "55mb"]);
    for (field, value) in [("customConfig", json!(["maxmemory 55mb"])), ("command", command)] {
        let redis = json!({"replicas": 1, "disableMasterRollout": true, "image": "redis:7.4", field: value,
            "resources": {"limits": {"memory": "128Mi"}}});
        let resource = json!({"apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover",
            "metadata": {"name": "a", "namespace": "shop"}, "spec": {"redis": redis}});
        let set = read_set(&resource);
        let subject = AdoptionCandidate::from_manifest(&policies("bounded"), &set.redis_workloads()[0], true);
        let mut entry = WorkloadAdoptionPlan { subject, ..super::plan(stateful_set(1), vec![server(0, 10)]) };
        entry.subject.rollout.outlook = super::MaxmemoryAfterRollout::AlreadyConfigured;
        entry.update_decision();
        let step = find_step(&after_apply(entry, vec![with_maxmemory(10, 55)]));
        assert!(step.advice.contains("spec.redis.disableMasterRollout is true"), "{field}: {}", step.advice);
        assert!(step.command.is_none_or(|command| command.contains(r#""disableMasterRollout":false"#)));
    }
}

#[test]
fn no_rollout_is_printed_whose_dry_run_lacks_the_planned_limit() {
    let unlimited = |maxmemory| QueriedServer { limit: None, ..with_maxmemory(10, maxmemory) };
    let mut entry = plan_under(&policies("bounded"), &stateful_set_with("resources", json!({})), unlimited(0));
    entry.subject.rollout.lacks_limit = true;
    entry.subject.rollout.warning = Some("its Pod a-0 could not be read".to_owned());
    let step = find_step(&after_apply(entry, vec![unlimited(238)]));
    assert!(
        step.advice.contains("\"its Pod a-0 could not be read\"; write maxmemory 238mb with a memory limit"),
        "{}",
        step.advice
    );
    assert!(step.command.unwrap().starts_with("plimsoll fix ."));
}

#[test]
fn a_server_without_a_limit_is_not_bounded() {
    let mut object = stateful_set_with("args", json!(["--maxmemory", "50mb"]));
    object["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
    let small = || QueriedServer { limit: None, ..with_maxmemory(10, 50) };
    let mut entry = plan_under(&policies("bounded"), &object, small());
    entry.subject.rollout.outlook = super::MaxmemoryAfterRollout::AlreadyConfigured;
    let entry = after_apply(entry, vec![small()]);
    assert_eq!((entry.progress(), entry.count_servers().bounded_for_good), (Progress::AwaitsRollout, 0));
    assert!(find_step(&entry).command.unwrap().starts_with("kubectl rollout restart"));
}

#[test]
fn the_step_is_the_values_where_fix_has_no_place_for_them() {
    let mut object = stateful_set_with("args", json!(["/unseen/redis.conf"]));
    object["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "shop"});
    let step = find_step(&adopted(&object));
    assert!(step.advice.contains("commit maxmemory 55mb with a memory limit and request of 128Mi"), "{}", step.advice);
    assert_eq!(step.command, None);
}
