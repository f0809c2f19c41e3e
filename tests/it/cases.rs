//! The cases of `tests/fixtures/cases`: each after something that went wrong for somebody, with what is right.

use std::sync::Arc;

use plimsoll::engine::{Hook, Judged, Operation, Request};
use plimsoll::kubernetes::{Kind, Lookup, ObjectRef, Seen};
use plimsoll::patch::MARK_ANNOTATION;
use plimsoll::policy::Action;
use serde_json::{Value, json};

use crate::support::command::root;
use crate::support::namespace::{Namespace, without_record};
use crate::support::policy::RULES_IN_CLUSTER_TESTS;
use crate::support::releases::documents;

fn objects(case: &str) -> Vec<Value> {
    let path = root().join("tests/fixtures/cases").join(case).with_extension("yaml");
    documents(&std::fs::read_to_string(path).unwrap())
}

/// An empty namespace under a profile, with only the rules that the cases were written for.
fn namespace_under(profile: &str) -> Namespace {
    let more = [
        "maxmemory-policy-missing",
        "memory-quantity-invalid",
        "pdb-missing",
        "save-cannot-write",
        "servers-share-claim",
    ];
    Namespace::with_only(profile, &[RULES_IN_CLUSTER_TESTS.as_slice(), &more].concat())
}

/// The first object of a case, and a namespace under a profile that holds the others.
fn case(profile: &str, case: &str) -> (Value, Namespace) {
    let mut namespace = namespace_under(profile);
    let mut objects = objects(case);
    let first = objects.remove(0);
    for object in objects {
        namespace.snapshot.insert_object(Arc::new(object));
    }
    (first, namespace)
}

/// The finding of a rule on a case, if there is one.
fn finding(profile: &str, name: &str, rule: &str) -> Option<Judged> {
    let (object, namespace) = case(profile, name);
    namespace.judge(&object).into_iter().find(|judged| judged.finding.rule == *rule)
}

/// What a finding says, and what fixes it.
fn told(judged: &Judged) -> String {
    let fix = judged.finding.advice().map_or(String::new(), |advice| format!("; {advice}"));
    format!("{} {}: {}{fix}", judged.finding.severity, judged.finding.rule, judged.finding.message())
}

#[track_caller]
fn finds(name: &str, rule: &str, says: &str) {
    let judged = finding("baseline", name, rule).unwrap_or_else(|| panic!("no {rule} on {name}"));
    let told = told(&judged);
    assert!(told.contains(says), "{says:?} is not in {told:?}");
}

#[track_caller]
fn does_not_find(name: &str, rule: &str) {
    let judged = finding("baseline", name, rule);
    assert!(judged.is_none(), "{name}: {judged:#?}");
}

/// What both webhooks say of the case's CREATE, and what is stored.
fn created(profile: &str, name: &str) -> (Value, Vec<String>) {
    let (object, mut namespace) = case(profile, name);
    let request = Namespace::request(&Arc::new(object.clone()), None);
    let mut warnings = namespace.decide(Hook::Mutate, &request).warnings;
    let (stored, verdict) = namespace.apply(&object, None);
    warnings.extend(verdict.warnings);
    ((*stored).clone(), warnings)
}

fn container(object: &Value) -> &Value {
    &object["spec"]["template"]["spec"]["containers"][0]
}

#[test]
fn init_container_config_is_followed_and_an_endless_watcher_is_ignored() {
    finds("start/init-fills-new-volume", "maxmemory-above-ratio", "maxmemory 900mb is above 0.75 of the memory limit");
    does_not_find("start/watches-for-ever", "memory-limit-missing");
    does_not_find("start/watches-for-ever", "unknown-fact");
}

#[test]
fn first_limit_is_sized_for_the_users_maxmemory() {
    finds(
        "limit-below-maxmemory",
        "memory-limit-missing",
        "set the memory limit and the request to 2731Mi (maxmemory 2gb needs 2731Mi; 2475Mi more to schedule)",
    );
    let (stored, _) = created("baseline", "limit-below-maxmemory");
    assert_eq!(container(&stored)["resources"]["limits"]["memory"], "2731Mi");
    assert_eq!(container(&stored)["resources"]["requests"]["memory"], "2731Mi");
}

#[test]
fn first_limit_is_withheld_if_maxmemory_is_unknown() {
    finds("limit-onto-unknown-maxmemory", "memory-limit-missing", "and above any maxmemory that it has");
    let (object, _) = case("baseline", "limit-onto-unknown-maxmemory");
    let (stored, warnings) = created("baseline", "limit-onto-unknown-maxmemory");
    assert_eq!(container(&stored)["resources"], container(&object)["resources"]);
    assert!(warnings[0].starts_with("Plimsoll: cart gets no memory limit and no maxmemory"), "{warnings:#?}");
    assert!(warnings[1].starts_with("memory-limit-missing: "), "{warnings:#?}");
}

#[test]
fn deployment_on_a_bound_pvc_gets_no_first_limit_in_check_or_admission() {
    let limit = finding("baseline", "deployment-over-bound-claim", "memory-limit-missing").unwrap();
    assert_eq!(limit.action, Action::Warn);
    let (object, _) = case("baseline", "deployment-over-bound-claim");
    let (stored, _) = created("baseline", "deployment-over-bound-claim");
    assert_eq!(container(&stored)["resources"], container(&object)["resources"]);
}

#[test]
fn request_read_through_resource_field_ref_is_not_patched() {
    finds("request-is-maxmemory", "memory-request-below-limit", "a resourceFieldRef passes the request");
    let (object, _) = case("baseline", "request-is-maxmemory");
    let (stored, _) = created("baseline", "request-is-maxmemory");
    assert_eq!(container(&stored)["resources"], container(&object)["resources"]);
}

#[test]
fn headless_finding_notes_that_pods_read_the_service_host_variable() {
    finds("variable-of-service", "governing-service-not-headless", "gives its Pods $CART_SERVICE_HOST");
}

#[test]
fn raised_limit_with_unchanged_maxmemory_warns_on_update() {
    let mut namespace = namespace_under("baseline");
    let [before, after, _] = <[Value; 3]>::try_from(objects("limit-raised-maxmemory-left")).unwrap();
    let before = Arc::new(before);
    let (_, verdict) = namespace.apply(&after, Some(&before));
    let says = "Plimsoll: maxmemory-fixed-while-limit-changes: scale: container redis: the memory limit changes from \
                512Mi to 4Gi, maxmemory stays 384mb; set maxmemory to 3072mb with it";
    assert!(verdict.warnings.iter().any(|warning| warning == says), "{:#?}", verdict.warnings);
}

#[test]
fn maxmemory_at_or_near_the_limit_has_high_severity() {
    finds("maxmemory-is-limit", "maxmemory-above-ratio", "high maxmemory-above-ratio: container redis: maxmemory 36gb");
    finds("maxmemory-close-to-limit", "maxmemory-above-ratio", "high maxmemory-above-ratio");
    finds("maxmemory-close-to-limit", "memory-request-below-limit", "512Mi is below the limit 768Mi");
}

#[test]
fn pod_level_memory_limit_counts_as_a_limit() {
    for rule in
        ["memory-limit-missing", "memory-request-missing", "memory-request-below-limit", "maxmemory-above-ratio"]
    {
        does_not_find("pod-level-limit", rule);
    }
    let (object, mut namespace) = case("baseline", "pod-level-limit");
    let (stored, _) = namespace.apply(&object, None);
    assert_eq!(container(&stored)["resources"], container(&object)["resources"]);
    // What the exporter may take is not known, so that nothing can be derived; once it is, it comes off.
    let mut object = object;
    let containers = object["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap();
    containers[0]["args"] = json!(["--appendonly", "yes"]);
    let (stored, _) = namespace.apply(&object, None);
    assert_eq!(container(&stored)["args"], json!(["--appendonly", "yes"]));
    object["spec"]["template"]["spec"]["containers"][1]["resources"] = json!({"limits": {"memory": "128Mi"}});
    let (stored, _) = namespace.apply(&object, None);
    assert_eq!(container(&stored)["args"], json!(["--appendonly", "yes", "--maxmemory", "1440mb"]));
}

/// A Pod whose memory changes in place is judged by the Pod's limit too.
#[test]
fn pod_level_resize_is_validated_and_not_patched() {
    let (object, mut namespace) = case("baseline", "pod-level-limit");
    let spec = object["spec"]["template"]["spec"].clone();
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "podlevel-0", "namespace": "web"}, "spec": spec});
    let mut resized = pod.clone();
    resized["spec"]["resources"]["limits"]["memory"] = json!("1280Mi");
    let request = Request {
        operation: Operation::Update,
        subresource: Some("resize".to_owned()),
        target: ObjectRef::of(&pod),
        object: Arc::new(resized),
        old: Some(Arc::new(pod)),
        user: "jane".to_owned(),
    };
    namespace.snapshot.insert_workloads("web", &Seen::Found(Vec::new()));
    assert_eq!(namespace.decide(Hook::Mutate, &request).patch, []);
    let warnings = namespace.decide(Hook::Validate, &request).warnings;
    let says = "maxmemory 1200mb is above 0.75 of the memory limit 1280Mi of the Pod";
    assert!(warnings.iter().any(|warning| warning.contains(says)), "{warnings:#?}");
}

#[test]
fn derived_maxmemory_comes_with_an_eviction_policy_or_a_warning() {
    let (stored, _) = created("cache", "cache-without-policy");
    let args = ["--save", "", "--appendonly", "no", "--maxmemory", "768mb", "--maxmemory-policy", "allkeys-lru"];
    assert_eq!(container(&stored)["args"], json!(args));
    let (_, warnings) = created("baseline", "cache-without-policy");
    let says = "maxmemory-policy-missing: fragments: container redis: no maxmemory-policy is set: writes are refused \
                once maxmemory is full, and a queue's workers stop until you raise it";
    let advice = "maxmemory-policy-missing: to fix fragments: if it is a cache, set `maxmemory-policy allkeys-lru`; \
                  or if not, set `maxmemory-policy noeviction`";
    assert!(warnings.iter().any(|warning| warning == advice), "{warnings:#?}");
    assert_eq!(warnings.iter().filter(|warning| *warning == says).count(), 1, "{warnings:#?}");
    let (_, warnings) = created("production", "cache-without-policy");
    assert_eq!(warnings.iter().filter(|warning| *warning == says).count(), 1, "{warnings:#?}");
    let judged = finding("baseline", "cache-without-policy", "maxmemory-policy-missing").unwrap();
    assert_eq!(judged.action, Action::Warn, "check says what admission says");
}

#[test]
fn option_after_an_unreadable_config_file_is_still_known() {
    let says = "high maxmemory-above-ratio: container redis: maxmemory 1gb is above 0.75 of the memory limit 1Gi";
    finds("unseen-file-before-options", "maxmemory-above-ratio", says);
    does_not_find("unseen-file-before-options", "maxmemory-missing");
    does_not_find("unseen-file-before-options", "maxmemory-policy-missing");
}

#[test]
fn invalid_limit_quantity_is_reported_as_invalid_not_missing() {
    let says = "memory limit \"1GB\" is not a Kubernetes quantity; set resources.limits.memory to 1Gi";
    finds("limit-1gb", "memory-quantity-invalid", says);
    for rule in ["memory-limit-missing", "memory-request-missing"] {
        does_not_find("limit-1gb", rule);
    }
    let (object, _) = case("baseline", "limit-1gb");
    assert_eq!(without_record(&created("baseline", "limit-1gb").0), object);
}

/// Whether a LimitRange of the namespace gives a limit is not known while LimitRanges can't be listed.
#[test]
fn limit_is_unknown_not_missing_if_limit_ranges_are_unreadable() {
    let mut object = objects("args").remove(0);
    let mut namespace = Namespace::with_only("production", &["memory-limit-missing"]);
    object["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"requests": {"memory": "1Gi"}});
    let ranges = Lookup::All(Kind::find("", "LimitRange").unwrap(), "shop".to_owned());
    namespace.snapshot.insert(ranges, Seen::Unknown("LimitRange objects of shop".to_owned()));
    let (stored, verdict) = namespace.apply(&object, None);
    assert_eq!(container(&stored)["resources"], container(&object)["resources"]);
    assert_eq!(verdict.denial, None);
    let says = "cannot determine memory: requires LimitRange objects of shop";
    assert!(verdict.warnings.iter().any(|warning| warning.contains(says)), "{:#?}", verdict.warnings);
}

#[test]
fn option_with_an_equals_sign_is_reported_and_not_patched() {
    finds("equals", "config-not-accepted", "redis-server refuses maxmemory: write it and its value as two words");
    does_not_find("equals", "maxmemory-missing");
    let (object, _) = case("baseline", "equals");
    assert_eq!(without_record(&created("baseline", "equals").0), object);
}

#[test]
fn an_owned_option_moves_into_the_script_that_replaces_args() {
    let mut namespace = namespace_under("baseline");
    let (stored, _) = namespace.apply(&objects("args")[0], None);
    assert_eq!(container(&stored)["args"], json!(["--appendonly", "yes", "--maxmemory", "384mb"]));
    let new = &objects("shell-unseen-config")[0];
    let (again, _) = namespace.apply(new, Some(&stored));
    let script = "echo port 6379 > r.conf && exec redis-server r.conf --maxmemory 384mb";
    assert_eq!(container(&again)["args"], json!([script]));
}

/// The review of a rollout of a Redis older than we are, as an API server sent it; another webhook follows.
#[test]
fn reinvoked_mutation_of_a_rollout_keeps_its_mark() {
    let text = include_str!("../fixtures/cases/rollout-older-than-us.json");
    let review: Value = serde_json::from_str(text).unwrap();
    let (object, old) = (&review["request"]["object"], Arc::new(review["request"]["oldObject"].clone()));
    let mut namespace = namespace_under("baseline");
    let mut patched = object.clone();
    let first = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(object.clone()), Some(&old)));
    json_patch::patch(&mut patched, &first.patch).unwrap();
    assert!(patched["metadata"]["annotations"][MARK_ANNOTATION].is_string(), "{:#?}", first.patch);
    let again = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(patched), Some(&old)));
    assert_eq!(again.patch, []);
}

/// What an update to another image leaves of ours, where it sends the stored object with the image changed.
#[test]
fn owned_options_are_removed_when_the_image_is_no_longer_a_known_redis() {
    for image in ["docker.dragonflydb.io/dragonflydb/dragonfly", "registry.example/team/redis:2024.3", "nginx"] {
        let (object, mut namespace) = case("cache", "image-changes");
        let (stored, _) = namespace.apply(&object, None);
        assert_eq!(container(&stored)["args"], json!(["--maxmemory", "768mb", "--maxmemory-policy", "allkeys-lru"]));
        let mut changed = (*stored).clone();
        changed["spec"]["template"]["spec"]["containers"][0]["image"] = json!(image);
        let (after, _) = namespace.apply(&changed, Some(&stored));
        assert!(container(&after)["args"].as_array().is_none_or(Vec::is_empty), "{image}: {after:#}");
    }
}
