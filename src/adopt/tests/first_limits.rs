//! Adoption of servers without a memory limit.

use serde_json::{Value, json};

use super::{MIB, after_apply, assert_not_adopted, plan, server, stateful_set_with, with_sample};
use crate::adopt::apply::ApplyTiming;
use crate::adopt::decide::AdoptionStep;
use crate::adopt::first_limit::choose_first_limits;
use crate::adopt::json::{describe_restart, format_resize_command};
use crate::adopt::plan::{AdoptCommand, WorkloadAdoptionPlan, link_replicas_to_masters_and_update_decisions};
use crate::adopt::server::QueriedServer;
use crate::adopt::subject::AdoptionCandidate;
use crate::change::{RandomFieldDetector, judge_edit};
use crate::command::{Printer, Scope};
use crate::manifests::ManifestSet;
use crate::policy::{PROFILE_NAMES, Policies};
use crate::rules::Severity;

pub(super) fn policies(profile: &str) -> Policies {
    Policies::profile(profile).unwrap()
}

pub(super) fn read_set(object: &Value) -> ManifestSet {
    ManifestSet::from_text("a.json", &object.to_string(), None)
}

fn unlimited(data_mib: u64) -> QueriedServer {
    QueriedServer { limit: None, ..server(0, data_mib) }
}

fn bounded(data_mib: u64) -> QueriedServer {
    with_sample(unlimited(data_mib), |sample| sample.maxmemory = 238 * MIB)
}

fn decide_again(mut entry: WorkloadAdoptionPlan) -> WorkloadAdoptionPlan {
    entry.subject.first_limits = choose_first_limits(&entry.subject, &entry.servers);
    entry.update_decision();
    entry
}

pub(super) fn plan_under(policies: &Policies, object: &Value, server: QueriedServer) -> WorkloadAdoptionPlan {
    let set = read_set(object);
    let workloads = set.redis_workloads();
    let mut subject = AdoptionCandidate::from_manifest(policies, &workloads[0], true);
    subject.forecast_steps(policies, &workloads[0]);
    decide_again(WorkloadAdoptionPlan { subject, ..plan(object.clone(), vec![server]) })
}

fn plan_without_limit(server: QueriedServer) -> WorkloadAdoptionPlan {
    plan_under(&policies("bounded"), &stateful_set_with("resources", json!({})), server)
}

pub(super) fn adopt_command(options: &str) -> AdoptCommand {
    let printer = Printer { cluster: options.to_owned(), ..Printer::default() };
    AdoptCommand { scope: Scope::default(), printer }
}

fn resize_command(entry: &WorkloadAdoptionPlan) -> String {
    format_resize_command(entry, &adopt_command("")).unwrap()
}

#[test]
fn a_server_without_a_limit_is_bounded_at_once() {
    let entry = plan_without_limit(unlimited(21));
    assert_eq!(entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now), [(0, 238 * MIB)]);
    let entry = after_apply(entry, vec![bounded(21)]);
    assert_eq!(entry.decision.step, AdoptionStep::Adopted);
    assert_eq!(entry.subject.recorded_limit("redis"), Some(512 * MIB));
}

#[test]
fn only_the_memory_option_changes_a_recorded_limit() {
    let mut entry = plan_without_limit(unlimited(21));
    entry.subject.default_memory = None;
    let full = with_sample(unlimited(110), |sample| sample.maxmemory = 116 * MIB);
    let mut entry = decide_again(after_apply(decide_again(entry), vec![full]));
    assert_eq!(entry.subject.first_limits["redis"], 256 * MIB);
    assert_eq!(resize_command(&entry), "plimsoll adopt sts/a -n shop --memory 320Mi --apply --now");
    assert_eq!(describe_restart(&entry), None);
    for (given, limit, maxmemory) in [(64, 320, 146), (1024, 1024, 481)] {
        entry.subject.given_memory = Some(given * MIB);
        entry = decide_again(entry);
        assert_eq!(entry.subject.first_limits["redis"], limit * MIB);
        assert_eq!(entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now), [(0, maxmemory * MIB)]);
    }
}

#[test]
fn a_replacement_pod_counts_as_adopted() {
    let replaced = with_sample(bounded(21), |sample| sample.run_id = "later".to_owned());
    let entry =
        after_apply(plan_without_limit(unlimited(21)), vec![QueriedServer { pod: "a-x7".to_owned(), ..replaced }]);
    assert_eq!(entry.decision.step, AdoptionStep::Adopted);
}

#[test]
fn a_server_that_is_silent_or_follows_an_unknown_master_is_left_alone() {
    let silent = QueriedServer { info: Err("a password for a-0".to_owned()), ..unlimited(1) };
    assert_not_adopted(&plan_without_limit(silent), AdoptionStep::CannotMeasure, "a password for a-0");
    let replica = with_sample(unlimited(1), |sample| sample.is_replica = true);
    assert_not_adopted(&plan_without_limit(replica), AdoptionStep::CannotMeasure, "adopt both in one run");
}

#[test]
fn a_loading_replica_is_adopted_again_together_with_its_master() {
    let find_command = |is_replica| {
        let loading = with_sample(unlimited(1), |sample| (sample.is_replica, sample.is_loading) = (is_replica, true));
        plan_without_limit(loading).find_remaining_step(&adopt_command(""), &[]).unwrap().command.unwrap()
    };
    assert_eq!(find_command(true), "plimsoll adopt -A --apply --now");
    assert_eq!(find_command(false), "plimsoll adopt sts/a -n shop --apply --now");
}

#[test]
fn a_replica_in_another_workload_gets_room_for_its_master() {
    let replica = with_sample(unlimited(1), |sample| sample.is_replica = true);
    let mut entries = [plan_without_limit(unlimited(1000)), plan_without_limit(replica)];
    link_replicas_to_masters_and_update_decisions(&mut entries);
    let [master, replica] = entries.map(decide_again);
    assert_eq!(replica.decision.step, AdoptionStep::AdoptNow);
    assert!(replica.subject.first_limits["redis"] > master.decision.maxmemory_by_container["redis"]);
}

#[test]
fn a_small_limit_gets_the_whole_command_and_the_cost_of_its_restart() {
    let entry = plan_under(&policies("bounded"), &super::stateful_set(1), server(0, 60));
    assert_eq!(resize_command(&entry), "plimsoll fix . --workload shop/a --memory 512Mi");
    assert!(describe_restart(&entry).unwrap().contains("its data is lost"));
}

#[test]
fn a_limit_is_raised_where_the_workload_is_deployed_from() {
    let step_for = |object| {
        plan_under(&policies("bounded"), object, server(0, 60)).find_remaining_step(&adopt_command(""), &[]).unwrap()
    };
    let cluster = stateful_set_with("args", json!(["--cluster-enabled", "yes"]));
    let step = step_for(&cluster);
    assert_eq!(step.values, ["container redis: resources.limits.memory=512Mi,resources.requests.memory=512Mi"]);
    assert!(step.command.unwrap().starts_with("plimsoll fix"));

    let mut harbor = stateful_set_with("workingDir", json!("/var/lib/redis"));
    harbor["metadata"]["labels"] = json!({"chart": "harbor", "component": "redis"});
    let step = step_for(&harbor);
    assert!(step.values[0].contains("redis.internal.resources.limits.memory=512Mi"), "{:?}", step.values);
    assert_eq!(step.command, None, "`fix` can't write a maxmemory for this chart");
    assert!(step.hints.contains(&crate::adopt::remaining::Hint::SecondRollout), "{:?}", step.hints);
}

#[test]
fn workloads_of_one_release_share_their_fix_command() {
    let workloads = [("a", "cart", 60), ("b", "cart", 60), ("c", "cart", 300), ("d", "mail", 60)];
    let entries = workloads.map(|(name, release, data)| {
        let mut set = super::stateful_set(1);
        set["metadata"]["name"] = json!(name);
        set["metadata"]["annotations"] =
            json!({"meta.helm.sh/release-name": release, "meta.helm.sh/release-namespace": "shop"});
        plan_under(&policies("bounded"), &set, server(0, data))
    });
    let expected = ["shop/a --workload shop/b", "shop/a --workload shop/b", "shop/c", "shop/d"];
    for (entry, names) in entries.iter().zip(expected) {
        let command = entry.find_remaining_step(&adopt_command(""), &entries).unwrap().command.unwrap();
        assert!(command.starts_with(&format!("plimsoll fix . --workload {names} --memory ")), "{command}");
    }
}

#[test]
fn a_restart_is_printed_only_where_it_lasts() {
    for (change, command) in [
        (json!({}), "kubectl rollout restart sts/a -n shop --context prod &&"),
        (json!({"metadata": {"labels": {"argocd.argoproj.io/instance": "shop"}}}), "plimsoll fix . --workload"),
        (json!({"spec": {"updateStrategy": {"type": "OnDelete"}}}), "kubectl rollout restart sts/a"),
    ] {
        let mut set = super::stateful_set(1);
        json_patch::merge(&mut set, &change);
        let mut entry = plan_under(&policies("bounded"), &set, server(0, 10));
        entry.subject.rollout.outlook = super::MaxmemoryAfterRollout::AddedByWebhook;
        let bounded = super::with_sample(server(0, 10), |info| info.maxmemory = 55 << 20);
        let step = super::after_apply(entry, vec![bounded]).find_remaining_step(&adopt_command(" --context prod"), &[]);
        assert!(step.unwrap().command.unwrap().starts_with(command), "{change}");
    }
}

#[test]
fn a_rollout_under_way_is_not_started_again() {
    for (updated, strategy, command) in [
        (0, json!({}), "kubectl rollout status"),
        (1, json!({}), "kubectl rollout restart"),
        (0, json!({"type": "OnDelete"}), ""),
    ] {
        let mut set = super::stateful_set(1);
        let change = json!({"metadata": {"generation": 3}, "spec": {"updateStrategy": strategy},
            "status": {"observedGeneration": 2, "updatedReplicas": updated}});
        json_patch::merge(&mut set, &change);
        let bounded = super::with_sample(server(0, 10), |info| info.maxmemory = 55 << 20);
        let mut entry = super::after_apply(plan_under(&policies("bounded"), &set, server(0, 10)), vec![bounded]);
        entry.subject.rollout.outlook = super::MaxmemoryAfterRollout::AlreadyConfigured;
        let printed = entry.find_remaining_step(&adopt_command(""), &[]).unwrap().command.unwrap_or_default();
        assert_eq!(printed.split(" sts/a").next(), Some(command), "{change}");
    }
}

#[test]
fn every_first_limit_holds_the_data_and_passes_the_gate() {
    for profile in PROFILE_NAMES {
        let policies = &policies(profile);
        for resources in [json!({}), json!({"requests": {"memory": "32Mi"}}), json!({"requests": {"memory": "700Mi"}})]
        {
            let before = stateful_set_with("resources", resources);
            for data in [1, 21, 93, 143, 1000, 70_000] {
                let entry = plan_under(policies, &before, unlimited(data));
                let (_, maxmemory) = entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now)[0];
                assert!(maxmemory >= data * MIB / 4 * 5, "{profile}: {data}");

                let memory = json!({"memory": entry.subject.first_limits["redis"].to_string()});
                let mut after = stateful_set_with("resources", json!({"limits": memory, "requests": memory}));
                after["spec"]["template"]["spec"]["containers"][0]["args"] =
                    json!(["--maxmemory", maxmemory.to_string()]);
                let (old, new) = (read_set(&before), read_set(&after));
                let (old, new) = (&old.redis_workloads()[0], &new.redis_workloads()[0]);
                for harm in judge_edit(old, new, &RandomFieldDetector::default(), policies).unwrap().harms {
                    assert!(harm.finding.severity < Severity::Medium, "{profile}: {:?}", harm.finding);
                }
            }
        }
    }
}

#[test]
fn printed_values_lower_no_other_servers_limit() {
    let mut set = super::stateful_set(1);
    let large = json!({"name": "large", "image": "redis:7.4", "resources": {"limits": {"memory": "4Gi"}}});
    set["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap().push(large);
    let values =
        plan_under(&policies("bounded"), &set, server(0, 100)).subject.situation.files.list_values_for_limit(512 << 20);
    assert_eq!(values, ["container redis: resources.limits.memory=512Mi,resources.requests.memory=512Mi"]);
}

#[test]
fn command_for_consent_keeps_the_given_memory() {
    let cache = super::with_sample(server(0, 10), |info| info.eviction_policy = "allkeys-lru".to_owned());
    let mut entry = super::plan(super::stateful_set(1), vec![cache]);
    entry.subject.given_memory = Some(2 << 30);
    let command = entry.find_remaining_step(&adopt_command(""), &[]).unwrap().command.unwrap();
    assert!(command.ends_with(" --memory 2Gi --apply --now --allow-eviction"), "{command}");
}
