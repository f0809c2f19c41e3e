//! `writeTo: pods`: Pods get what the workload would have got, and a plan holds only for what it was made for.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::Snapshot;
use plimsoll::patch::{MARK_ANNOTATION, Mark};
use plimsoll::policy::{Mode, Policies};
use serde_json::{Value, json};

use crate::support::command::piped;
use crate::support::namespace::{Namespace, first_lookups, warns_of};
use crate::support::plans::{PLAN, admit, as_run, bare_template, child_of, plan_of, policies_of, with_plan_of};
use crate::support::policy::{RULES_IN_CLUSTER_TESTS, only, policies_with_only, policy_file};
use crate::support::releases::{Release, chart_cases, own_releases, rendered_charts};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, headless_service, in_namespace, statefulset};

const CONTAINER: &str = "/spec/template/spec/containers/0";

fn namespace(profile: &str, place: &str) -> Namespace {
    let mut namespace = Namespace::with_only(profile, &[]);
    namespace.policies = policies_with_only(profile, &RULES_IN_CLUSTER_TESTS[..9], &format!("writeTo: {place}"));
    namespace.snapshot.insert_object(Arc::new(in_namespace(headless_service("cart"), "shop")));
    namespace
}

fn cart() -> StatefulSet {
    let probe = json!({"exec": {"command": ["sh", "-c", "timeout 1 redis-cli -a hunter2 ping"]}});
    let cart = statefulset("cart").namespace("shop").args(&["--requirepass", "hunter2"]).request("256Mi");
    cart.container("readinessProbe", probe)
}

fn create(namespace: &mut Namespace) -> Arc<Value> {
    let (stored, verdict) = namespace.apply(&cart().build(), None);
    assert_eq!(verdict.denial, None);
    stored
}

/// Returns the words after the user's own, and the memory request.
fn values(pod: &Value) -> (String, &str) {
    let container = &pod["spec"]["containers"][0];
    let words: Vec<&str> = container["args"].as_array().unwrap().iter().skip(2).filter_map(Value::as_str).collect();
    (words.join(" "), container["resources"]["requests"]["memory"].as_str().unwrap_or_default())
}

#[track_caller]
fn gets(namespace: &Namespace, pod: &Value, words: &str, request: &str) -> Value {
    let admitted = admit(namespace, pod);
    assert_eq!(values(&admitted), (words.to_owned(), request));
    assert_eq!(admit(namespace, &admitted), admitted, "a second call changes it");
    admitted
}

/// Returns a manifest merged into the stored object.
fn merged(manifest: StatefulSet, stored: &Value) -> Value {
    let mut merged = with_plan_of(&manifest.build(), stored);
    merged["metadata"]["annotations"] = stored["metadata"]["annotations"].clone();
    merged
}

/// Returns the Pod of an update that Plimsoll did not see.
fn missed(stored: &Value, manifest: StatefulSet) -> Value {
    child_of(&merged(manifest, stored))
}

/// Returns a manifest with a plan that has the right guards, and these values.
fn with_values(values: &Value) -> Value {
    let mut namespace = namespace("baseline", "pods");
    let mut forged = with_plan_of(&cart().build(), &create(&mut namespace));
    let mut plan: Value = serde_json::from_str(plan_of(&forged).unwrap()).unwrap();
    plan["containers"]["redis"]["values"] = values.clone();
    forged["spec"]["template"]["metadata"]["annotations"][PLAN] = json!(plan.to_string());
    forged
}

/// Returns the words of a Pod template, sorted: a plan adds its directives by name, and the rules by stage.
fn words_of(workload: &Value) -> Vec<String> {
    let text = bare_template(workload).to_string().replace("\\n", " ");
    let mut words: Vec<String> = text.split([' ', '"', ',']).map(str::to_owned).collect();
    words.sort_unstable();
    words
}

/// Creates each workload both ways and compares them. Returns the deliveries that were used.
fn compare_ways(profile: &str, releases: &[Release]) -> Vec<String> {
    let mut deliveries = Vec::new();
    let [direct, planned] =
        ["workload", "pods"].map(|place| policies_of(&json!({"extends": profile, "writeTo": place})));
    for release in releases {
        let objects = release.objects();
        let mut namespace = Namespace::new(TestSettings::profile("cache"));
        for object in objects.iter().filter(|object| object.pointer(CONTAINER).is_none()) {
            namespace.snapshot.insert_object(Arc::new(object.clone()));
        }
        for manifest in objects.iter().filter(|object| object.pointer(CONTAINER).is_some()) {
            namespace.policies = direct.clone();
            let (patched, expected) = namespace.apply(manifest, None);
            namespace.policies = planned.clone();
            let (stored, verdict) = namespace.apply(manifest, None);
            assert_eq!(bare_template(&stored), bare_template(manifest), "{}", release.name);
            assert_eq!((verdict.denial, verdict.warnings), (expected.denial, expected.warnings), "{}", release.name);
            assert_eq!(Mark::of(&stored), Mark::of(&patched), "{}", release.name);
            assert_eq!(words_of(&as_run(&namespace, &stored)), words_of(&patched), "{}", release.name);
            deliveries.extend(Mark::of(&stored).entries.into_values().filter_map(|entry| entry.via));
        }
    }
    deliveries
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn every_fix_of_the_public_charts_fits_a_plan() {
    let charts = rendered_charts("every_fix_of_the_public_charts_fits_a_plan");
    for profile in ["baseline", "production", "cache", "resilient"] {
        assert_eq!(compare_ways(profile, &charts).is_empty(), charts.is_empty(), "{profile}");
    }
}

#[test]
fn write_to_pods_gives_the_same_values_as_write_to_workload() {
    let deliveries = compare_ways("cache", &own_releases().into_iter().chain(chart_cases()).collect::<Vec<_>>());
    for delivery in ["args", "env:", "overlay:", "script"] {
        assert!(deliveries.iter().any(|via| via.starts_with(delivery)), "{delivery} is not among {deliveries:?}");
    }
}

#[test]
fn plan_contains_no_password_and_is_idempotent() {
    let mut namespace = namespace("production", "pods");
    let stored = create(&mut namespace);
    assert!(!plan_of(&stored).unwrap().contains("hunter2"));
    assert_eq!(namespace.apply(&stored, None).0, stored);
    let (raised, _) = namespace.apply(&merged(cart().limit("2Gi").request("256Mi"), &stored), Some(&stored));
    assert_eq!(namespace.apply(&raised, Some(&stored)).0, raised);
    gets(&namespace, &child_of(&raised), "--maxmemory 1536mb", "2Gi");
    let old = gets(&namespace, &child_of(&stored), "--maxmemory 768mb", "1Gi");
    assert_eq!(old["metadata"]["annotations"]["plimsoll.dev/plan-applied"], "webhook");
    let probe = &old["spec"]["containers"][0]["readinessProbe"]["exec"]["command"][2];
    assert_eq!(probe, "timeout 5 redis-cli -a hunter2 ping");
    assert!(!old["metadata"].to_string().contains("hunter2"), "{old}");
    assert!(old["metadata"]["annotations"][MARK_ANNOTATION].is_null(), "{old}");
}

#[test]
fn plan_applies_to_child_pods_in_every_mode_and_bare_pods_get_no_plan() {
    let stored = create(&mut namespace("baseline", "pods"));
    for (place, mode) in [("workload", Mode::Enforce), ("pods", Mode::Warn), ("workload", Mode::Observe)] {
        let mut namespace = namespace("baseline", place);
        namespace.policies = namespace.policies.capped(mode);
        gets(&namespace, &child_of(&stored), "--maxmemory 768mb", "1Gi");
    }
    let (bare, _) = namespace("baseline", "pods").apply(&cart().build_pod(), None);
    assert_eq!(values(&bare), ("--maxmemory 768mb".to_owned(), "1Gi"));
    assert!(bare["metadata"]["annotations"][PLAN].is_null());
}

#[test]
fn a_pod_gets_its_plan_without_a_look_up() {
    let mut namespace = namespace("baseline", "pods");
    let request = Namespace::request(&Arc::new(child_of(&create(&mut namespace))), None);
    let lookups = first_lookups(&namespace.policies, Hook::Mutate, request, Snapshot::new());
    assert!(lookups.is_empty(), "{lookups:?}");
}

#[test]
fn stale_plan_applies_only_values_that_fit_the_pod() {
    let mut namespace = namespace("baseline", "pods");
    let stored = create(&mut namespace);
    gets(
        &namespace,
        &missed(&stored, cart().image("mirror.example/library/redis@sha256:00")),
        "--maxmemory 768mb",
        "1Gi",
    );
    gets(&namespace, &missed(&stored, cart().image("memcached:1")), "", "256Mi");
    gets(&namespace, &missed(&stored, cart().limit("512Mi").request("256Mi")), "--maxmemory 384mb", "512Mi");
    gets(&namespace, &missed(&stored, cart().limit("4Mi")), "", "4Mi");
    gets(&namespace, &missed(&stored, cart().request("300Mi")), "--maxmemory 768mb", "300Mi");
    let own = cart().args(&["--requirepass", "hunter2", "--maxmemory", "100mb"]);
    gets(&namespace, &missed(&stored, own), "--maxmemory 100mb", "1Gi");
    let pod =
        gets(&namespace, &missed(&stored, cart().container("readinessProbe", Value::Null)), "--maxmemory 768mb", "1Gi");
    assert!(pod["spec"]["containers"][0]["readinessProbe"].is_null(), "a probe without a handler: {pod}");
}

#[test]
fn planned_maxmemory_follows_an_autoscaler_in_either_webhook_order() {
    let mut namespace = namespace("baseline", "pods");
    let stored = create(&mut namespace);
    let mut pod = child_of(&stored);
    pod["metadata"]["ownerReferences"][0]["name"] = json!("cart");
    for (limit, words) in [("512Mi", "--maxmemory 384mb"), ("2Gi", "--maxmemory 1536mb")] {
        for mut resized in [pod.clone(), admit(&namespace, &pod)] {
            resized["spec"]["containers"][0]["resources"] =
                json!({"requests": {"memory": limit}, "limits": {"memory": limit}});
            gets(&namespace, &resized, words, limit);
        }
    }
}

#[test]
fn unmutated_update_is_denied_only_if_it_loses_a_planned_value() {
    let mut namespace = namespace("baseline", "pods");
    let stored = create(&mut namespace);
    for (update, is_refused) in [
        (merged(cart().replicas(2), &stored), false),
        (merged(cart().image("redis:7.4.5"), &stored), false),
        (with_plan_of(&cart().build(), &stored), false),
        (merged(cart().args(&["--requirepass", "other"]), &stored), true),
        (cart().build(), true),
    ] {
        let verdict = namespace.decide(Hook::Validate, &Namespace::request(&Arc::new(update.clone()), Some(&stored)));
        assert_eq!(verdict.denial.is_some_and(|denial| denial.starts_with("try again")), is_refused, "{update}");
    }
}

#[test]
fn values_written_by_the_user_take_over_planned_values() {
    let mut namespace = namespace("baseline", "pods");
    let stored = create(&mut namespace);
    let own = cart().args(&["--requirepass", "hunter2", "--maxmemory", "768mb"]).request("1Gi");
    let (taken, verdict) = namespace.apply(&merged(own.clone(), &stored), Some(&stored));
    assert_eq!((bare_template(&taken), verdict.denial), (bare_template(&own.clone().build()), None));
    assert_eq!(namespace.apply(&taken, Some(&stored)).0, taken, "a second call");
    let (raised, _) = namespace.apply(&merged(own.limit("4Gi"), &taken), Some(&taken));
    gets(&namespace, &child_of(&raised), "--maxmemory 768mb", "4Gi");
}

#[test]
fn forged_plan_is_validated_by_its_effect_and_replaced_on_mutation() {
    let mut namespace = namespace("production", "pods");
    let forged = with_values(&json!({
        "maxmemory": {"via": "args", "set": "1000mb", "limit": "100Gi", "derive": "ratio:0.5"},
        "resources.requests.memory": {"set": "1Gi", "was": "256Mi"},
    }));
    let verdict = namespace.decide(Hook::Validate, &Namespace::request(&Arc::new(forged.clone()), None));
    assert!(verdict.denial.is_some_and(|denial| denial.contains("maxmemory-above-ratio")));
    let stored = create(&mut namespace);
    assert_eq!(namespace.apply(&forged, Some(&stored)).0["spec"], stored["spec"], "an update can't change a plan");
    let mut copied = Value::clone(&stored);
    copied["spec"]["template"]["metadata"]["annotations"]["plimsoll.dev/plan-memory"] = json!("redis|1|1|||9gb|args||");
    assert_eq!(namespace.apply(&copied, None).0["spec"], stored["spec"], "a create gets a plan of its own");
}

#[test]
fn plan_with_an_unsupported_entry_is_ignored_entirely() {
    let mut namespace = namespace("baseline", "pods");
    let request = json!({"set": "1Gi", "was": "256Mi"});
    for (path, entry) in [
        ("securityContext.privileged", json!({"set": true})),
        ("image", json!({"set": "other", "was": "redis:7.4"})),
        ("loadmodule", json!({"via": "args", "set": "module"})),
        ("maxmemory", json!({"via": "args", "set": "1mb --protected-mode no"})),
        ("readinessProbe.timeoutSeconds", json!({"set": -1})),
        ("startupProbe", json!({"set": {"exec": {"command": ["x".repeat(20_000)]}}})),
    ] {
        let forged = with_values(&json!({path: entry, "resources.requests.memory": request}));
        assert_eq!(admit(&namespace, &child_of(&forged)), child_of(&forged), "{path}");
        let verdict = namespace.decide(Hook::Validate, &Namespace::request(&Arc::new(forged), None));
        assert!(warns_of(&verdict, "maxmemory-missing"), "{path}");
    }
}

#[test]
fn cli_output_is_the_same_for_planned_and_patched_workloads() {
    let stored = ["workload", "pods"].map(|place| create(&mut namespace("baseline", place)).to_string());
    for command in [&["why", "-"][..], &["generate", "values", "-"], &["audit", "--from-dump", "-", "-o", "short"]] {
        let [direct, planned] = stored.clone().map(|stored| piped(command, stored));
        assert!(!direct.out.is_empty(), "{command:?}: {}", direct.err);
        assert_eq!((planned.code, planned.out), (direct.code, direct.out), "{command:?}");
    }
}

#[test]
fn policy_impact_predicts_the_denial_of_a_planned_workload() {
    let mut stored = Value::clone(&create(&mut namespace("baseline", "pods")));
    stored["metadata"]["uid"] = json!("u-1");
    let rules = &RULES_IN_CLUSTER_TESTS[..9];
    let [old, new] = [("planning", "writeTo: pods"), ("refusing", "replaces: deny")]
        .map(|(name, spec)| policy_file(name, &only("baseline", rules, spec)));
    let impact = piped(&["policy", "impact", &new, "-", "--old", &old, "-o", "json"], stored.to_string()).json();
    let create = &impact["workloads"][0]["create"];
    assert_eq!(create["old"]["denied"], json!([]), "{impact:#}");
    assert!(create["new"]["denied"].to_string().contains("memory-request-below-limit"), "{impact:#}");
}

#[test]
fn policy_rejects_write_to_pods_with_configmap_delivery() {
    let policy = only("baseline", &[], "writeTo: pods\ndelivery: configmap");
    let error = Policies::parse(&[("p.yaml".to_owned(), policy)]).unwrap_err().to_string();
    assert!(error.contains("spec.delivery") && error.contains("writeTo: pods"), "{error}");
}
