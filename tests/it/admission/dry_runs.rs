//! An apply of several objects: its dry run sees the others as they were, and a denial leaves those before it stored.

use std::sync::Arc;
use std::time::Duration;

use plimsoll::admission::Reviewer;
use plimsoll::engine::Hook;
use plimsoll::kubernetes::MemoryLookups;
use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::policy::policies_with_only;
use crate::support::releases::working_setup;
use crate::support::statefulset::{config_map, in_namespace, statefulset};

const RULES: [&str; 7] = [
    "config-not-accepted",
    "governing-service-not-headless",
    "maxmemory-above-ratio",
    "maxmemory-fixed-while-limit-changes",
    "maxmemory-missing",
    "memory-limit-missing",
    "too-few-sentinels",
];

fn conf(line: &str) -> Value {
    in_namespace(config_map("cart", &format!("{line}\n")), "shop")
}

fn set(limit: &str, checksum: &str) -> Value {
    let set = statefulset("cart").namespace("shop").limit(limit).args(&["/conf/redis.conf"]);
    let mut set = set.volume("conf", "/conf", json!({"configMap": {"name": "cart"}})).build();
    set["spec"]["template"]["metadata"]["annotations"] = json!({"checksum/config": checksum});
    set
}

/// The response of the validating webhook to an update of `old`, or a create. `fields` are more of the request's.
async fn validate(object: &Value, old: Option<&Value>, stored: &[&Value], fields: &Value) -> Value {
    let stored = stored.iter().map(|object| Arc::new((*object).clone())).collect();
    let reviewer = Reviewer::new(policies_with_only("production", &RULES, ""), Arc::new(MemoryLookups::new(stored)));
    let group = if object["kind"] == "ConfigMap" { "" } else { "apps" };
    let mut request = json!({
        "uid": "u", "kind": {"group": group, "version": "v1", "kind": object["kind"]}, "namespace": "shop",
        "operation": if old.is_some() { "UPDATE" } else { "CREATE" }, "object": object, "oldObject": old,
    });
    request.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request});
    let answer = reviewer.answer(Hook::Validate, review.to_string().as_bytes(), Duration::from_mins(1)).await.unwrap();
    serde_json::from_slice::<Value>(&answer).unwrap()["response"].take()
}

/// Whether the dry run of a create passes that is denied for real.
async fn passes_only_as_dry_run(object: &Value, stored: &[&Value]) -> bool {
    let real = validate(object, None, stored, &json!({})).await;
    assert_eq!(real["allowed"], false, "{real}");
    let dry = validate(object, None, stored, &json!({"dryRun": true})).await;
    let is_told = dry["warnings"].to_string().contains("unless the same apply changes them first, it is denied for ");
    assert_eq!(dry["allowed"], is_told, "{dry}");
    is_told
}

#[tokio::test]
async fn dry_run_is_not_denied_for_findings_that_depend_on_other_objects() {
    assert!(passes_only_as_dry_run(&set("256Mi", "a"), &[&conf("maxmemory 700mb")]).await);
    assert!(passes_only_as_dry_run(&set("256Mi", "a"), &[&conf("maxmemory 1Gi")]).await);
    let replica = statefulset("cart").namespace("shop");
    let replica = replica.args(&["--maxmemory", "1mb", "--replicaof", "cart-0.cart", "6379"]).build();
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "cart", "namespace": "shop"}});
    assert!(passes_only_as_dry_run(&replica, &[&service]).await);
    let sentinels = working_setup("two-nodes-and-a-witness-by-name");
    assert!(passes_only_as_dry_run(&sentinels[3], &[&sentinels[1]]).await, "the witness may be a part of the apply");
}

#[tokio::test]
async fn dry_run_is_denied_for_findings_in_the_object_itself() {
    let mut wrong = set("256Mi", "a");
    wrong["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["/conf/redis.conf", "--maxmemory", "1gb"]);
    assert!(!passes_only_as_dry_run(&wrong, &[&conf("maxmemory 100mb")]).await);
    let mut unlimited = set("256Mi", "a");
    unlimited["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
    assert!(!passes_only_as_dry_run(&unlimited, &[&conf("maxmemory 100mb")]).await);
}

#[tokio::test]
async fn config_map_may_have_directives_of_a_newer_redis() {
    let mut old_version = set("256Mi", "a");
    old_version["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:6.2.14");
    for is_dry_run in [true, false] {
        let answer = validate(&conf("appenddirname aof"), None, &[&old_version], &json!({"dryRun": is_dry_run})).await;
        assert!(answer["allowed"] == true && answer["warnings"].to_string().contains("appenddirname"), "{answer}");
    }
    assert!(!passes_only_as_dry_run(&conf("maxmemory 1Gi"), &[&old_version]).await);
}

#[tokio::test]
async fn a_dry_run_of_the_audit_is_judged_as_a_real_request() {
    let fields = json!({"dryRun": true, "options": {"fieldManager": "plimsoll-audit-dry-run"}});
    let (old, shrunk) = (set("1Gi", "a"), set("256Mi", "b"));
    assert_eq!(validate(&shrunk, Some(&old), &[&conf("maxmemory 700mb")], &fields).await["allowed"], false);
}

/// A namespace that holds the set with this limit and maxmemory, and the set as it is stored.
fn running(limit: &str, maxmemory: &str) -> (Namespace, Arc<Value>) {
    let mut namespace = Namespace::with_only("production", &RULES);
    namespace.apply(&conf(&format!("maxmemory {maxmemory}")), None);
    let (stored, _) = namespace.apply(&set(limit, "a"), None);
    (namespace, stored)
}

#[test]
fn limit_change_warning_reports_the_current_config_map_maxmemory() {
    let (mut namespace, stored) = running("1Gi", "700mb");
    let told = namespace.apply(&set("2Gi", "a"), Some(&stored)).1.warnings.concat();
    assert!(told.contains("maxmemory stays 700mb"), "{told}");
    namespace.apply(&conf("maxmemory 100mb"), None);
    let (_, verdict) = namespace.apply(&set("256Mi", "b"), Some(&stored));
    assert_eq!((verdict.denial, verdict.warnings.len()), (None, 1));
    assert!(verdict.warnings[0].contains("maxmemory falls from 700mb to 100mb"), "{:?}", verdict.warnings);
    let unrecorded = Arc::new(set("1Gi", "a"));
    let told = namespace.apply(&set("256Mi", "b"), Some(&unrecorded)).1.warnings.concat();
    assert!(told.contains("maxmemory is 100mb"), "{told}");
}

#[test]
fn rollout_denial_notes_that_the_changed_config_map_is_already_stored() {
    for line in ["maxmemory 1gb", "# no maxmemory"] {
        let (mut namespace, stored) = running("256Mi", "100mb");
        namespace.policies = policies_with_only("production", &RULES, "maxmemory: {existing: keep}");
        namespace.apply(&conf(line), None);
        let denial = namespace.apply(&set("256Mi", "b"), Some(&stored)).1.denial.unwrap();
        let note = "ConfigMap cart is already stored, and the next restart of any Pod will load it despite this denial. To go \
                    back, apply its previous content (maxmemory 100mb) or run `helm -n shop rollback RELEASE`, then delete the Pods that have \
                    restarted since";
        assert_eq!(denial.lines().nth_back(1), Some(note), "{line}");
    }
}

#[test]
fn denial_has_no_stored_config_map_note_if_the_config_map_is_unchanged() {
    let (mut namespace, stored) = running("256Mi", "100mb");
    let shrunk = namespace.apply(&set("64Mi", "a"), Some(&stored)).1.denial.unwrap();
    let created = namespace.apply(&set("64Mi", "a"), None).1.denial.unwrap();
    assert!(!shrunk.contains("already stored") && !created.contains("already stored"), "{shrunk}\n{created}");
}
