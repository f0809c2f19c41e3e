//! What a namespace can't hold is not asked for by us: quotas and LimitRanges, at a create and at each step of a rollout.

mod entering;
mod lookups;
mod shortages;

use std::sync::Arc;

use plimsoll::engine::{Hook, Verdict};
use plimsoll::kubernetes::{Inventory as _, Kind, Lookup, Seen, Snapshot};
use plimsoll::patch::MARK_ANNOTATION;
use plimsoll::policy::{Action, Policies};
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, resolve, warns_of};
use crate::support::policy::policies_with_only;
use crate::support::statefulset::{StatefulSet, statefulset};

const RULE: &str = "memory-request-below-limit";

/// A set whose request is below its limit.
fn set(replicas: u64, request: &str, limit: &str) -> StatefulSet {
    statefulset("cache").namespace("shop").replicas(replicas).limit(limit).request(request)
}

fn quota(hard: &str, used: &str) -> Value {
    let status = json!({"hard": {"requests.memory": hard}, "used": {"requests.memory": used}});
    json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team", "namespace": "shop"},
        "spec": {"hard": {"requests.memory": hard}}, "status": status})
}

/// The object as a cluster has it whose controller has made all of its Pods.
fn stored(mut object: Value) -> Value {
    object["metadata"]["uid"] = json!("u");
    object["metadata"]["generation"] = json!(1);
    let replicas = object["spec"]["replicas"].clone();
    object["status"] = json!({"observedGeneration": 1, "updatedReplicas": replicas});
    object
}

/// The same with another image, so that it is rolled out.
fn rolled_out(mut object: Value) -> Value {
    object["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:8.2");
    object
}

/// What both hooks make of an object in a namespace that holds these others: its request, and the verdict.
fn applied(policies: &Policies, object: &Value, old: Option<&Value>, surroundings: &[Value]) -> (String, Verdict) {
    let surroundings: Vec<Arc<Value>> = surroundings.iter().map(|object| Arc::new(object.clone())).collect();
    let snapshot = Snapshot::complete(&surroundings);
    applied_in(policies, object, old, &mut |lookup| snapshot.answer(lookup))
}

fn applied_in(
    policies: &Policies,
    object: &Value,
    old: Option<&Value>,
    fetch: &mut dyn FnMut(&Lookup) -> Seen<Vec<Arc<Value>>>,
) -> (String, Verdict) {
    let old = old.map(|old| Arc::new(old.clone()));
    let received = Arc::new(object.clone());
    let mutated = resolve(policies, Hook::Mutate, Namespace::request(&received, old.as_ref()), fetch);
    let mut patched = object.clone();
    json_patch::patch(&mut patched, &mutated.patch).unwrap();
    let request = patched.pointer("/spec/template/spec/containers/0/resources/requests/memory").cloned();
    let validation = Namespace::request(&Arc::new(patched), old.as_ref());
    let verdict = resolve(policies, Hook::Validate, validation, fetch);
    (request.map_or(String::new(), |request| request.as_str().unwrap().to_owned()), verdict)
}

/// A policy that raises the requests of running workloads too.
fn baseline() -> Policies {
    policies_with_only("baseline", &[RULE], "maxmemory: {existing: atRollout}")
}

#[test]
fn request_raise_that_exceeds_the_quota_is_withheld_with_a_warning() {
    let set = set(3, "512Mi", "1Gi").build();
    assert_eq!(applied(&baseline(), &set, None, &[quota("3Gi", "0")]).0, "1Gi");
    for profile in ["baseline", "production"] {
        let policies = policies_with_only(profile, &[RULE], "");
        let (request, verdict) = applied(&policies, &set, None, &[quota("2Gi", "0")]);
        assert_eq!((request.as_str(), &verdict.denial), ("512Mi", &None), "{profile}");
        assert_eq!(
            verdict.warnings,
            [format!(
                "Plimsoll: {RULE}: cache: container redis: memory request 512Mi is below the limit 1Gi; not fixed: \
                 ResourceQuota team allows 2Gi of requests.memory, and 3 Pods of 1Gi do not fit"
            )]
        );
    }
    let (request, verdict) = applied(&baseline(), &set, None, &[quota("3Gi", "64Mi")]);
    assert_eq!(request, "512Mi");
    assert!(verdict.warnings[0].contains("others take 64Mi, and 3 Pods of 1Gi"), "{:?}", verdict.warnings);
}

/// `check` says the same as admission.
#[test]
fn manifest_check_respects_a_quota_without_status() {
    let set = set(3, "512Mi", "1Gi").build();
    for (hard, action) in [("2Gi", Action::Warn), ("3Gi", Action::Mutate)] {
        let mut quota = quota(hard, "0");
        quota.as_object_mut().unwrap().remove("status");
        let mut namespace = Namespace::with_only("production", &[RULE]);
        namespace.snapshot = Snapshot::complete(&[Arc::new(quota)]);
        let judged = namespace.judge(&set);
        assert_eq!(judged[0].action, action, "{hard}");
        assert_eq!(judged[0].unapplied.is_some(), action == Action::Warn, "{:?}", judged[0].unapplied);
    }
}

/// A rollout once killed a replica and could not make it anew.
#[test]
fn rollout_raises_the_request_only_if_the_replacement_pods_fit_the_quota() {
    let set = set(2, "64Mi", "256Mi").build();
    let old = stored(set.clone());
    let roll_out =
        |hard: &str| applied(&baseline(), &rolled_out(set.clone()), Some(&old), &[quota(hard, "128Mi"), old.clone()]);
    let (request, verdict) = roll_out("300Mi");
    assert_eq!(request, "64Mi");
    assert!(warns_of(&verdict, RULE), "{:?}", verdict.warnings);
    assert_eq!(roll_out("512Mi").0, "256Mi", "what its own Pods have now is theirs");
}

#[test]
fn owned_request_is_reverted_at_rollout_if_the_quota_was_lowered() {
    let mark = r#"{"v":1,"redis/resources.requests.memory":{"set":"256Mi","was":"64Mi"}}"#;
    let mut ours = set(2, "256Mi", "256Mi").build();
    ours["metadata"]["annotations"] = json!({MARK_ANNOTATION: mark});
    let old = stored(ours.clone());
    // The manifest again, and what `kubectl set image` sends.
    for object in [set(2, "64Mi", "256Mi").build(), ours] {
        let roll_out =
            |hard: &str| applied(&baseline(), &rolled_out(object.clone()), Some(&old), &[quota(hard, "512Mi")]).0;
        assert_eq!((roll_out("512Mi").as_str(), roll_out("300Mi").as_str()), ("256Mi", "64Mi"));
    }
}

#[test]
fn surge_pods_count_against_the_quota() {
    let deployment = |strategy: Value| {
        let mut object = set(2, "512Mi", "1Gi").build_as("Deployment");
        object["spec"]["strategy"] = strategy;
        object
    };
    let request =
        |strategy: Value, hard: &str| applied(&baseline(), &deployment(strategy), None, &[quota(hard, "0")]).0;
    assert_eq!(request(Value::Null, "2Gi"), "512Mi", "a quarter more by default, rounded up");
    assert_eq!(request(Value::Null, "3Gi"), "1Gi");
    assert_eq!(request(json!({"type": "Recreate"}), "2Gi"), "1Gi");
    assert_eq!(request(json!({"rollingUpdate": {"maxSurge": 2}}), "3Gi"), "512Mi");
    let daemon_set = set(1, "512Mi", "1Gi").build_as("DaemonSet");
    let (request, verdict) = applied(&baseline(), &daemon_set, None, &[quota("9Gi", "0")]);
    assert_eq!(request, "512Mi");
    assert!(verdict.warnings[0].contains("how many nodes"), "{:?}", verdict.warnings);
}

#[test]
fn runtime_class_overhead_counts_against_the_quota() {
    let mut object = set(2, "256Mi", "1Gi").build();
    object["spec"]["template"]["spec"]["runtimeClassName"] = json!("sandbox");
    let class = json!({"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "sandbox"},
        "overhead": {"podFixed": {"memory": "200Mi"}}});
    let (request, verdict) = applied(&baseline(), &object, None, &[quota("2Gi", "0"), class.clone()]);
    assert_eq!(request, "256Mi");
    assert!(verdict.warnings[0].ends_with("2 Pods of 1224Mi do not fit"), "{:?}", verdict.warnings);
    assert_eq!(applied(&baseline(), &object, None, &[quota("2448Mi", "0"), class.clone()]).0, "1Gi");
    let old = stored(object.clone());
    let surroundings = [quota("2448Mi", "912Mi"), class];
    assert_eq!(applied(&baseline(), &rolled_out(object.clone()), Some(&old), &surroundings).0, "1Gi", "it counts once");
    let (request, verdict) = applied(&baseline(), &object, None, &[quota("9Gi", "0")]);
    assert_eq!(request, "256Mi");
    assert!(verdict.warnings[0].ends_with("the overhead of RuntimeClass sandbox"), "{:?}", verdict.warnings);
    assert_eq!(applied(&baseline(), &object, None, &[]).0, "1Gi", "no quota counts it");
}

/// Two sets of one release come within milliseconds: no Pod of the first is there when the second is asked about.
#[test]
fn uncreated_pods_of_other_workloads_count_against_the_quota() {
    let mut other = set(1, "1Gi", "1Gi").build();
    other["metadata"]["name"] = json!("other");
    let cache = set(1, "512Mi", "1Gi").build();
    let request = |hard: &str, other: &Value| applied(&baseline(), &cache, None, &[quota(hard, "0"), other.clone()]).0;
    assert_eq!(request("1536Mi", &other), "512Mi");
    assert_eq!(request("2Gi", &other), "1Gi");
    // Once its Pods are made, the quota has counted them.
    assert_eq!(request("1536Mi", &stored(other)), "1Gi");
}

#[test]
fn quota_blocks_a_raise_only_if_its_scope_and_resource_match() {
    let request = |spec: Value, pod: Value| {
        let mut object = set(1, "512Mi", "1Gi").build();
        object["spec"]["template"]["spec"].as_object_mut().unwrap().extend(pod.as_object().unwrap().clone());
        let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "a", "namespace": "shop"},
            "spec": spec, "status": {"used": {}}});
        applied(&baseline(), &object, None, &[quota]).0
    };
    let few = json!({"requests.memory": "600Mi"});
    assert_eq!(request(json!({"hard": few, "scopes": ["Terminating"]}), json!({})), "1Gi");
    assert_eq!(request(json!({"hard": few, "scopes": ["Terminating"]}), json!({"activeDeadlineSeconds": 9})), "512Mi");
    let gold = json!({"matchExpressions": [{"scopeName": "PriorityClass", "operator": "In", "values": ["gold"]}]});
    let scoped = json!({"hard": few, "scopeSelector": gold});
    assert_eq!(request(scoped.clone(), json!({"priorityClassName": "silver"})), "1Gi");
    assert_eq!(request(scoped, json!({})), "512Mi", "gold may be the default");
    assert_eq!(request(json!({"hard": {"memory": "600Mi"}}), json!({})), "512Mi");
    assert_eq!(request(json!({"hard": {"limits.memory": "600Mi"}}), json!({})), "1Gi", "its limit stays what it is");
    assert_eq!(request(json!({"hard": {"requests.cpu": "1"}}), json!({})), "1Gi");
}

#[test]
fn unreadable_quota_blocks_a_new_raise_but_keeps_an_owned_request() {
    let none = Snapshot::complete([]);
    let mut fetch = |lookup: &Lookup| match lookup.kind() {
        Some(kind) if *kind == Kind::RESOURCE_QUOTA => Seen::Unknown("a list of quotas".to_owned()),
        _ => none.answer(lookup),
    };
    let policies = policies_with_only("production", &[RULE], "");
    let manifest = set(2, "512Mi", "1Gi").build();
    let (request, verdict) = applied_in(&policies, &manifest, None, &mut fetch);
    assert_eq!((request.as_str(), verdict.denial), ("512Mi", None));
    assert!(verdict.warnings[0].contains("without a list of quotas"), "{:?}", verdict.warnings);
    let mut ours = set(2, "1Gi", "1Gi").build();
    let mark = r#"{"v":1,"redis/resources.requests.memory":{"set":"1Gi","was":"512Mi"}}"#;
    ours["metadata"]["annotations"] = json!({MARK_ANNOTATION: mark});
    let (request, _) = applied_in(&policies, &rolled_out(manifest), Some(&stored(ours)), &mut fetch);
    assert_eq!(request, "1Gi", "it has that now");
}

/// A Pod whose containers are limited to more than a LimitRange allows is refused.
#[test]
fn first_limit_is_withheld_above_the_limit_range_maximum() {
    let policies = policies_with_only("baseline", &["memory-limit-missing"], "");
    let mut object = set(1, "1Gi", "1Gi").build();
    object["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"requests": {"memory": "1Gi"}});
    object["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["--maxmemory", "2gb"]);
    let limit = |max: &str| {
        let range = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "a", "namespace": "shop"},
            "spec": {"limits": [{"type": "Pod", "max": {"memory": max}}]}});
        applied(&policies, &object, None, &[range])
    };
    assert_eq!(limit("4Gi").0, "2731Mi");
    let (request, verdict) = limit("2Gi");
    assert_eq!(request, "1Gi");
    assert!(verdict.warnings[0].contains("LimitRange a allows each Pod 2Gi of memory"), "{:?}", verdict.warnings);
}

/// A rollout as Kubernetes makes it, in all its states.
#[derive(Debug, Clone)]
struct Case {
    kind: &'static str,
    replicas: u64,
    surge: u64,
    request: u64,
    limit: u64,
    /// What others have of the quota.
    others: u64,
    hard: u64,
}

fn cases() -> impl Strategy<Value = Case> {
    let kind = prop_oneof![Just("StatefulSet"), Just("Deployment")];
    (kind, 1..5_u64, 0..3_u64, 1..8_u64, 1..9_u64, 0..20_u64, 0..60_u64).prop_map(
        |(kind, replicas, surge, request, more, others, hard)| {
            let surge = if kind == "Deployment" { surge } else { 0 };
            Case { kind, replicas, surge, request, limit: request + more, others, hard }
        },
    )
}

proptest! {
    /// Whatever is raised, each Pod of the rollout and of the one after it can be made.
    #[test]
    fn request_is_raised_exactly_if_every_rollout_step_fits_the_quota(case in cases()) {
        let Case { kind, replicas, surge, request, limit, others, hard } = case;
        let size = |number: u64| format!("{}Mi", number * 64);
        let mut object = set(replicas, &size(request), &size(limit)).build_as(kind);
        if kind == "StatefulSet" {
            object["spec"]["serviceName"] = json!("cache");
        } else {
            object["spec"]["strategy"] = json!({"rollingUpdate": {"maxSurge": surge}});
        }
        let old = stored(object.clone());
        let used = others + replicas * request;
        let (after, _) = applied(&baseline(), &rolled_out(object), Some(&old), &[quota(&size(hard), &size(used)), old.clone()]);
        let raised = after != size(request);
        let total = replicas + surge;
        let most = (0..=replicas).map(|new| new * limit + (total - new) * request).max().unwrap();
        let fits = others + most <= hard && others + total * limit <= hard;
        prop_assert_eq!(raised, fits, "{}", after);
    }
}
