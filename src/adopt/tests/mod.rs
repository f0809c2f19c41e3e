//! Tests of the adoption decisions, with made-up `INFO` values. `tests/it/node/adopt` tests them on real servers.

mod audited;
mod first_limits;
mod forecasts;
mod peaks;
mod sizes;
mod start_values;
mod steps;

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::apply::ApplyTiming;
use super::decide::AdoptionStep;
use super::notes::list_cautions;
use super::plan::{WorkloadAdoptionPlan, link_replicas_to_masters_and_update_decisions};
use super::rollout::MaxmemoryAfterRollout;
use super::server::{QueriedServer, ServerInfo};
use super::subject::AdoptionCandidate;
use super::undo::find_maxmemory_record_to_undo;
use super::write::ConfigRewriteEvidence;
use crate::kubernetes::Snapshot;
use crate::live::{ContainerRestarts, PodEndpoint, WorkloadQuery};
use crate::purpose::{KnownPurpose, Purpose, PurposeSource};
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::{ADOPT, Derivation, MEASURED_ANNOTATION, Measurement};
use crate::workload::{LiveServer, Workload};

const MIB: u64 = 1 << 20;

fn stateful_set(replicas: usize) -> Value {
    let container = json!({"name": "redis", "image": "redis:7.4", "resources": {"limits": {"memory": "128Mi"}}});
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": "shop"},
        "spec": {"replicas": replicas, "template": {"spec": {"containers": [container]}}}})
}

fn stateful_set_with(field: &str, value: Value) -> Value {
    let mut set = stateful_set(1);
    set["spec"]["template"]["spec"]["containers"][0][field] = value;
    set
}

/// Returns a master that has no maxmemory and stores `data_mib` MiB of data.
fn server(index: usize, data_mib: u64) -> QueriedServer {
    let sample = ServerInfo {
        run_id: format!("run{index}"),
        used_bytes: data_mib * MIB,
        peak_bytes: data_mib * MIB,
        was_peak_buffers: false,
        reserved: ReservedMemory::default(),
        unfilled_backlog: 0,
        maxmemory: 0,
        uptime_seconds: 100_000,
        is_replica: false,
        connected_replicas: 0,
        replication_id: "shared".to_owned(),
        eviction_policy: "noeviction".to_owned(),
        has_config_file: false,
        is_loading: false,
    };
    QueriedServer {
        resizer: None,
        start_maxmemory: None,
        pod: format!("a-{index}"),
        container: "redis".to_owned(),
        limit: Some(128 * MIB),
        restarts: ContainerRestarts::default(),
        info: Ok(sample),
        accepts_config_command: true,
        contact: PodEndpoint::default(),
        live: LiveServer::default(),
    }
}

fn with_sample(mut server: QueriedServer, change: impl FnOnce(&mut ServerInfo)) -> QueriedServer {
    change(server.info.as_mut().unwrap());
    server
}

fn plan(object: Value, servers: Vec<QueriedServer>) -> WorkloadAdoptionPlan {
    let workload = Workload::read(&object, &Snapshot::complete([])).unwrap();
    let subject = AdoptionCandidate::new(workload, Arc::new(object), Derivation::default());
    let mut entry = WorkloadAdoptionPlan {
        servers,
        ..WorkloadAdoptionPlan::new(subject, WorkloadQuery::for_standalone_address("a:1"))
    };
    entry.update_decision();
    entry
}

/// Simulates `--apply --now`, after which `servers` are the running servers.
fn after_apply(mut entry: WorkloadAdoptionPlan, servers: Vec<QueriedServer>) -> WorkloadAdoptionPlan {
    entry.subject.measurement = Some(entry.build_measurement_annotation(ApplyTiming::Now, Timestamp::UNIX_EPOCH));
    entry.subject.is_adopted = true;
    entry.servers = servers;
    entry.update_decision();
    entry
}

#[track_caller]
fn assert_not_adopted(entry: &WorkloadAdoptionPlan, step: AdoptionStep, expected_message: &str) {
    assert_eq!(entry.decision.step, step, "{}", entry.decision.message);
    assert!(entry.decision.message.contains(expected_message), "{}", entry.decision.message);
    assert!(
        !entry.should_write_adoption_annotations()
            && entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now).is_empty()
    );
}

#[test]
fn data_fits_up_to_four_fifths_of_the_maxmemory() {
    let fitting = plan(stateful_set(1), vec![server(0, 76)]);
    assert_eq!(
        (fitting.decision.step, fitting.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now)),
        (AdoptionStep::AdoptNow, vec![(0, 96 * MIB)])
    );
    assert!(
        fitting.should_write_adoption_annotations()
            && fitting.list_server_index_and_maxmemory_to_set_now(ApplyTiming::AtRollout).is_empty()
    );
    assert_not_adopted(
        &plan(stateful_set(1), vec![server(0, 77)]),
        AdoptionStep::RaiseLimit,
        "raise the limit to 256Mi first",
    );
    let peaked = with_sample(server(0, 10), |sample| sample.peak_bytes = 100 * MIB);
    assert_not_adopted(&plan(stateful_set(1), vec![peaked]), AdoptionStep::RaiseLimit, "100mb at its peak");
}

#[test]
fn advises_a_limit_that_fits_the_data() {
    for data in [1, 30, 143, 1000, 70_000] {
        let unlimited =
            plan(stateful_set_with("resources", json!({})), vec![QueriedServer { limit: None, ..server(0, data) }]);
        assert_not_adopted(&unlimited, AdoptionStep::NeedsLimit, "needs a limit of");
        let limit = unlimited.decision.needed_limit.unwrap();
        assert!(limit <= (data * 2 + 32).max(256) * MIB, "{data}: {limit}");
        let limited = stateful_set_with("resources", json!({"limits": {"memory": limit.to_string()}}));
        let entry = plan(limited, vec![QueriedServer { limit: Some(limit), ..server(0, data) }]);
        assert_eq!(entry.decision.step, AdoptionStep::AdoptNow, "{data}");
    }
}

#[test]
fn adopts_only_if_every_pod_answers_and_fits() {
    let silent = QueriedServer { info: Err("a password for a-1".to_owned()), ..server(1, 1) };
    let looping =
        QueriedServer { restarts: ContainerRestarts { count: 5, ..ContainerRestarts::default() }, ..server(1, 1) };
    for (others, step, expected_message) in [
        (vec![server(1, 90)], AdoptionStep::RaiseLimit, "a-1 holds 90mb"),
        (vec![silent], AdoptionStep::CannotMeasure, "a password for a-1"),
        (vec![], AdoptionStep::CannotMeasure, "only 1 of its 2 Pods"),
        (
            vec![with_sample(server(1, 1), |sample| sample.is_loading = true)],
            AdoptionStep::CannotMeasure,
            "has not loaded",
        ),
        (
            vec![with_sample(looping, |sample| sample.uptime_seconds = 5)],
            AdoptionStep::CannotMeasure,
            "a-1 keeps ending (5 restarts)",
        ),
    ] {
        assert_not_adopted(&plan(stateful_set(2), [vec![server(0, 1)], others].concat()), step, expected_message);
    }
}

#[test]
fn advises_a_higher_limit_after_a_recent_oom_kill() {
    let killed = QueriedServer {
        restarts: ContainerRestarts { count: 1, is_down: false, was_oom_killed: true },
        ..server(0, 1)
    };
    assert_eq!(plan(stateful_set(1), vec![killed.clone()]).decision.step, AdoptionStep::AdoptNow, "it was long ago");
    let recent = with_sample(killed, |sample| sample.uptime_seconds = 60);
    assert_not_adopted(
        &plan(stateful_set(1), vec![recent.clone()]),
        AdoptionStep::RaiseLimit,
        "a-0 was OOM-killed at 128Mi",
    );
    let cache = with_sample(recent, |sample| sample.eviction_policy = "allkeys-lru".to_owned());
    assert_eq!(plan(stateful_set(1), vec![cache]).decision.step, AdoptionStep::NeedsAllowEvictionFlag);
}

#[test]
fn sets_replicas_first_and_keeps_a_maxmemory_set_by_the_user() {
    let replica = |index| with_sample(server(index, 1), |sample| sample.is_replica = true);
    let own = with_sample(replica(2), |sample| sample.maxmemory = 50 * MIB);
    let entry = plan(stateful_set(3), vec![server(0, 1), replica(1), own.clone()]);
    assert_eq!(entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now), [(1, 96 * MIB), (0, 96 * MIB)]);
    assert_not_adopted(
        &plan(stateful_set(1), vec![own.clone()]),
        AdoptionStep::NeedsManualConfiguration,
        "maxmemory 50mb, which a restart loses",
    );
    assert_not_adopted(
        &plan(stateful_set_with("args", json!(["--maxmemory", "50mb"])), vec![own]),
        AdoptionStep::HasUserSetMaxmemory,
        "nothing to do",
    );
    let full = with_sample(server(0, 60), |sample| sample.maxmemory = 50 * MIB);
    assert_not_adopted(
        &plan(stateful_set_with("args", json!(["--maxmemory", "50mb"])), vec![full]),
        AdoptionStep::HasUserSetMaxmemory,
        "holds more than",
    );
    let above = with_sample(server(0, 1), |sample| sample.maxmemory = 1024 * MIB);
    assert_not_adopted(
        &plan(stateful_set(1), vec![above]),
        AdoptionStep::NeedsManualConfiguration,
        "`CONFIG SET maxmemory 96mb`",
    );
}

#[test]
fn derives_maxmemory_from_the_lower_of_running_and_template_limit() {
    for (running, maxmemory) in [(64, 48), (256, 96)] {
        let mut entry = plan(stateful_set(1), vec![QueriedServer { limit: Some(running * MIB), ..server(0, 1) }]);
        entry.subject.rollout.maxmemory.insert("redis".to_owned(), 96 * MIB);
        entry.update_decision();
        assert_eq!(entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now), [(0, maxmemory * MIB)]);
    }
}

#[test]
fn prefers_the_webhooks_maxmemory_to_the_local_policy() {
    let mut entry = plan(stateful_set(1), vec![server(0, 60)]);
    entry.subject.rollout.maxmemory.insert("redis".to_owned(), 64 * MIB);
    entry.update_decision();
    assert_not_adopted(
        &entry,
        AdoptionStep::RaiseLimit,
        "raise the limit to 256Mi first: a-0 holds 60mb; maxmemory 64mb",
    );
}

#[test]
fn defers_to_the_rollout_if_a_server_refuses_config() {
    let mut entry = plan(stateful_set(1), vec![QueriedServer { accepts_config_command: false, ..server(0, 1) }]);
    assert_eq!(
        (entry.decision.step, entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now)),
        (AdoptionStep::AdoptAtRollout, vec![])
    );
    entry.subject.rollout.outlook = MaxmemoryAfterRollout::Lost("no webhook".to_owned());
    entry.update_decision();
    assert_not_adopted(&entry, AdoptionStep::NeedsManualConfiguration, "set `maxmemory 96mb`");
}

#[test]
fn skips_opted_out_and_operator_managed_workloads() {
    for (name, value) in [(ADOPT, "false"), ("plimsoll.dev/opt-out", "true")] {
        let mut set = stateful_set(1);
        set["metadata"]["annotations"] = json!({name: value});
        assert_not_adopted(&plan(set, vec![server(0, 1)]), AdoptionStep::Excluded, name);
    }
    for maxmemory in [0, 96 * MIB] {
        let mut entry =
            plan(stateful_set(2), vec![server(0, 1), with_sample(server(1, 1), |sample| sample.maxmemory = maxmemory)]);
        entry.subject.obstacle = Some("Redis shop/a decides its settings".to_owned());
        entry.update_decision();
        assert_not_adopted(&entry, AdoptionStep::NeedsManualConfiguration, "Redis shop/a decides");
    }
}

#[test]
fn a_workload_from_git_gets_the_line_for_its_repository() {
    assert_eq!(plan(stateful_set(1), vec![server(0, 1)]).list_maxmemory_edits_user_must_make_in_manifest(), [""; 0]);
    let mut tracked = stateful_set(1);
    tracked["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "shop"});
    assert!(
        plan(tracked, vec![server(0, 1)]).list_maxmemory_edits_user_must_make_in_manifest()[0]
            .contains("maxmemory 96mb")
    );
}

#[test]
fn an_interrupted_run_is_finished_or_undone() {
    let before = plan(stateful_set(2), vec![server(0, 1), server(1, 1)]);
    let entry =
        after_apply(before, vec![with_sample(server(0, 1), |sample| sample.maxmemory = 96 * MIB), server(1, 1)]);
    assert_eq!(entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now), [(1, 96 * MIB)]);
    assert_eq!(entry.list_server_indices_with_maxmemory_set_by_adopt(), [0]);
    let again = entry.build_measurement_annotation(ApplyTiming::Now, Timestamp::UNIX_EPOCH);
    assert_eq!((again.annotated, again.set.len()), (true, 2));
}

#[test]
fn undo_keeps_values_that_adopt_did_not_set() {
    let mut by_hand = stateful_set(2);
    by_hand["metadata"]["annotations"] = json!({ADOPT: "true"});
    let changed = with_sample(server(0, 1), |sample| sample.maxmemory = 90 * MIB);
    let restarted =
        with_sample(server(1, 1), |sample| (sample.run_id, sample.maxmemory) = ("new".to_owned(), 80 * MIB));
    let entry = after_apply(plan(by_hand, vec![server(0, 1), server(1, 1)]), vec![changed, restarted]);
    assert!(entry.list_server_indices_with_maxmemory_set_by_adopt().is_empty());
    assert!(!entry.subject.measurement.unwrap().annotated);
}

#[test]
fn an_adopted_server_that_has_grown_gets_only_a_new_measurement() {
    for (maxmemory, recorded) in [(0, 97), (96, 96)] {
        let grown = with_sample(server(0, 97), |sample| sample.maxmemory = maxmemory * MIB);
        let entry = after_apply(plan(stateful_set(1), vec![server(0, 1)]), vec![grown]);
        assert_eq!(entry.decision.step, AdoptionStep::RaiseLimit);
        assert!(
            entry.should_write_adoption_annotations()
                && entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now).is_empty()
        );
        assert_eq!(
            entry.build_measurement_annotation(ApplyTiming::Now, Timestamp::UNIX_EPOCH).data["redis"],
            recorded * MIB
        );
    }
}

fn evicting_server(data: u64, policy: &str) -> QueriedServer {
    with_sample(server(0, data), |sample| policy.clone_into(&mut sample.eviction_policy))
}

fn restarted(server: QueriedServer) -> QueriedServer {
    with_sample(server, |sample| "new".clone_into(&mut sample.run_id))
}

#[test]
fn remembers_consent_only_for_the_allowed_eviction_policy() {
    let mut entry = plan(stateful_set(1), vec![evicting_server(1, "volatile-lru")]);
    assert_not_adopted(&entry, AdoptionStep::NeedsAllowEvictionFlag, "wakes volatile-lru");
    entry.subject.allows_eviction = true;
    entry.update_decision();
    let mut entry = after_apply(entry, vec![restarted(evicting_server(1, "volatile-lru"))]);
    entry.subject.allows_eviction = false;
    entry.update_decision();
    assert_eq!(entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now), [(0, 96 * MIB)]);
    assert_not_adopted(
        &after_apply(entry, vec![evicting_server(1, "allkeys-lfu")]),
        AdoptionStep::NeedsAllowEvictionFlag,
        "a queue loses jobs",
    );
}

#[test]
fn a_policy_that_the_rollout_adds_needs_consent_too() {
    let mut entry = plan(stateful_set(1), vec![server(0, 1)]);
    entry.subject.rollout.eviction_policies.insert("redis".to_owned(), "allkeys-lru".to_owned());
    entry.update_decision();
    assert_not_adopted(&entry, AdoptionStep::NeedsAllowEvictionFlag, "wakes allkeys-lru");
}

#[test]
fn requires_a_replica_limit_that_fits_the_masters_maxmemory() {
    let follow = |master_limit: Option<u64>, own_maxmemory: u64| {
        let master = plan(
            stateful_set_with("resources", json!({})),
            vec![QueriedServer { limit: master_limit, ..server(0, 1) }],
        );
        let replica = with_sample(server(1, 1), |sample| (sample.is_replica, sample.maxmemory) = (true, own_maxmemory));
        let mut entries = [master, plan(stateful_set(1), vec![replica])];
        link_replicas_to_masters_and_update_decisions(&mut entries);
        let [_, replica] = entries;
        replica
    };
    for own_maxmemory in [0, 50 * MIB] {
        assert_not_adopted(
            &follow(Some(256 * MIB), own_maxmemory),
            AdoptionStep::RaiseLimit,
            "to 256Mi first: replica a-1",
        );
    }
    let warns = |entry: &WorkloadAdoptionPlan| list_cautions(entry).concat().contains("grows with its master");
    let equal = follow(Some(128 * MIB), 0);
    assert!(equal.decision.step == AdoptionStep::AdoptNow && !warns(&equal));
    assert!(warns(&follow(None, 0)));
}

#[test]
fn restores_the_lost_maxmemory_of_a_grown_server() {
    let adopted = || plan(stateful_set(1), vec![server(0, 1)]);
    let mut entry = after_apply(adopted(), vec![restarted(server(0, 82))]);
    assert_eq!(
        (entry.decision.step, entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now)),
        (AdoptionStep::RaiseLimit, vec![(0, 96 * MIB)])
    );
    entry.subject.measurement = Some(entry.build_measurement_annotation(ApplyTiming::AtRollout, Timestamp::UNIX_EPOCH));
    entry.update_decision();
    assert_eq!(
        entry.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now),
        [(0, 96 * MIB)],
        "a new measurement keeps the bound"
    );
    let shrunk = QueriedServer { limit: Some(120 * MIB), ..server(0, 82) };
    for server in [shrunk, evicting_server(82, "allkeys-lru")] {
        assert!(
            after_apply(adopted(), vec![restarted(server)])
                .list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now)
                .is_empty()
        );
    }
}

#[test]
fn a_value_that_outlives_a_restart_is_undone_only_if_the_manifest_is_known_to_lack_it() {
    let back =
        with_sample(restarted(server(0, 1)), |sample| (sample.has_config_file, sample.maxmemory) = (true, 96 * MIB));
    let undo = |set: Value| {
        find_maxmemory_record_to_undo(&after_apply(plan(set, vec![server(0, 1)]), Vec::new()).subject, &back)
    };
    assert!(undo(stateful_set(1)).unwrap().is_some());
    assert!(
        undo(stateful_set_with("args", json!(["/unseen/redis.conf"]))).unwrap_err().reason.contains("CONFIG REWRITE")
    );
}

#[test]
fn only_a_rewrite_that_may_have_succeeded_counts() {
    let after_failover = |line: &str| {
        ConfigRewriteEvidence::parse_commandstats(&format!("cmdstat_slaveof:calls=1,usec=5\r\n{line}\r\n"))
    };
    assert_eq!(after_failover("cmdstat_config|rewrite:calls=3,rejected_calls=4,failed_calls=1").count, 2);
    assert_eq!(after_failover("cmdstat_config|rewrite:calls=1,failed_calls=1"), ConfigRewriteEvidence::default());
    assert!(after_failover("cmdstat_config:calls=9").is_likely);
    assert_eq!(ConfigRewriteEvidence::parse_commandstats("cmdstat_config:calls=9"), ConfigRewriteEvidence::default());
}

#[test]
fn round_trips_the_measurement_of_a_released_version() {
    let stored: Value =
        serde_json::from_str(include_str!("../../../tests/fixtures/released/8f4318ca/adopted.json")).unwrap();
    let measurement = Measurement::read_from_annotation(&stored).unwrap();
    assert_eq!(measurement.to_annotation(), stored["metadata"]["annotations"][MEASURED_ANNOTATION]);
    assert_eq!(measurement.highest_maxmemory_set("redis"), Some(96 * MIB));
}

#[test]
fn never_activates_eviction_for_a_queue() {
    for (purpose, is_adopted) in [(Purpose::Cache, true), (Purpose::Queue, false)] {
        let mut entry = plan(
            stateful_set(1),
            vec![with_sample(server(0, 10), |sample| sample.eviction_policy = "allkeys-lru".to_owned())],
        );
        entry.subject.allows_eviction = true;
        entry.subject.purpose = Some(KnownPurpose::from_declaration(purpose, PurposeSource::Annotation));
        entry.update_decision();
        assert_eq!(entry.decision.step.is_adoptable_or_adopted(), is_adopted, "{}", entry.decision.message);
    }
}

#[test]
fn backlog_that_would_fill_the_maxmemory_needs_a_higher_limit() {
    let master = with_sample(server(0, 4), |info| info.reserved.backlog = 64 * MIB);
    assert_not_adopted(&plan(stateful_set(1), vec![master]), AdoptionStep::RaiseLimit, "takes up to 64mb");
}

#[test]
fn peak_of_buffers_is_only_mentioned() {
    let master = with_sample(server(0, 16), |info| (info.peak_bytes, info.was_peak_buffers) = (154 * MIB, true));
    let entry = plan(stateful_set(1), vec![master]);
    assert_eq!(entry.decision.step, AdoptionStep::AdoptNow);
    assert!(list_cautions(&entry).concat().contains("once used 154mb"));
}

#[test]
fn resized_pod_is_judged_with_both_limits_named() {
    for (template, limit, data, words) in [
        ("128Mi", 1024, 100, "raise the limit to 1Gi first: a-0 has 1Gi from"),
        ("256Mi", 64, 50, "give the Pod its limit back"),
    ] {
        let set = stateful_set_with("resources", json!({"limits": {"memory": template}}));
        let resized = QueriedServer { limit: Some(limit * MIB), resizer: Some("a resize"), ..server(0, data) };
        assert_not_adopted(&plan(set, vec![resized]), AdoptionStep::RaiseLimit, words);
    }
}
