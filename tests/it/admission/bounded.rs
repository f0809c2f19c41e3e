//! The profile `bounded`: the values and findings of `resilient`, and few denials.

use std::collections::BTreeSet;
use std::sync::Arc;

use plimsoll::engine::Verdict;
use plimsoll::kubernetes::Snapshot;
use plimsoll::policy::Action;
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, without_record};
use crate::support::operators::edited;
use crate::support::plans::{child_of, policies_of};
use crate::support::releases::{Release, documents, own_cases, own_releases, rendered_charts};
use crate::support::settings::TestSettings;

/// A server without a password, a volume or a maxmemory.
const PLAIN: &str = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: cart, namespace: shop}, spec: {\
    selector: {matchLabels: {app: cart}}, template: {metadata: {labels: {app: cart}}, spec: {containers: [\
    {name: redis, image: 'redis:7.4.11', resources: {limits: {memory: 1Gi}}}]}}}}";

pub(super) fn namespace_with(profile: &str, neighbours: &[Value]) -> Namespace {
    Namespace {
        policies: policies_of(&json!({"extends": profile})).at("2026-06-01T00:00:00Z".parse().unwrap()),
        snapshot: Snapshot::complete(&neighbours.iter().cloned().map(Arc::new).collect::<Vec<_>>()),
        ..Namespace::new(TestSettings::profile("baseline"))
    }
}

fn without_default_memory(neighbours: &[Value]) -> Namespace {
    let policies = TestSettings::recommended().without_default_memory().policies();
    Namespace { policies, ..namespace_with("bounded", neighbours) }
}

pub(super) fn list_denied(verdict: &Verdict) -> Vec<&str> {
    let denied = verdict.judged.iter().filter(|judged| judged.action == Action::Deny);
    denied.map(|judged| judged.finding.rule.as_str()).collect()
}

fn with_server(change: &str) -> Value {
    let mut object = documents(PLAIN).remove(0);
    let server = &mut object["spec"]["template"]["spec"]["containers"][0];
    *server = edited(server, change);
    object
}

/// Returns a server that names no memory, with its data on this volume.
fn without_memory_on(volume: &str) -> Value {
    let object = with_server("{resources: null, volumeMounts: [{name: data, mountPath: /data}]}");
    edited(&object, &format!("spec: {{template: {{spec: {{volumes: [{{name: data, {volume}}}]}}}}}}"))
}

fn claim(name: &str, change: &str) -> Value {
    let metadata = json!({"name": name, "namespace": "shop", "creationTimestamp": "2026-05-31T23:59:00Z"});
    edited(&json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": {}}), change)
}

fn assert_same_as_resilient(releases: &[Release]) {
    for release in releases {
        let objects = release.objects();
        let (neighbours, workloads): (Vec<Value>, Vec<Value>) =
            objects.into_iter().partition(|it| it["apiVersion"] == "v1");
        let [mut bounded, mut resilient] = ["bounded", "resilient"].map(|profile| namespace_with(profile, &neighbours));
        for workload in &workloads {
            let found = [&bounded, &resilient].map(|namespace| {
                let findings = namespace.judge(workload).into_iter().map(|judged| judged.finding);
                findings.map(|it| (it.rule.to_string(), it.subject, it.severity)).collect::<BTreeSet<_>>()
            });
            assert_eq!(found[0], found[1], "{}", release.name);
            let [(lenient, few), (strict, all)] = [&mut bounded, &mut resilient].map(|it| it.apply(workload, None));
            assert_eq!(without_record(&lenient), without_record(&strict), "{}", release.name);
            assert!(list_denied(&few).iter().all(|rule| list_denied(&all).contains(rule)), "{}", release.name);
        }
    }
}

#[test]
fn bounded_profile_has_the_same_values_and_findings_as_resilient() {
    assert_same_as_resilient(&[own_releases(), own_cases()].concat());
}

#[test]
#[ignore = "needs ../shared/charts"]
fn bounded_profile_matches_resilient_on_public_charts() {
    assert_same_as_resilient(&rendered_charts("bounded_profile_matches_resilient_on_public_charts"));
}

#[test]
fn bounded_profile_denies_only_unbounded_memory_or_invalid_config() {
    for (change, denied) in [
        ("{}", &[][..]),
        ("args: [--appendonly, 'yes']", &[]),
        ("resources: null", &[]),
        ("args: [--maxmemory, 1gb]", &["maxmemory-above-ratio"]),
        ("args: [--maxmemory, 1Gi]", &["config-not-accepted"]),
    ] {
        let verdict = namespace_with("bounded", &[]).apply(&with_server(change), None).1;
        assert_eq!(list_denied(&verdict), denied, "{change}");
    }
    let verdict = without_default_memory(&[]).apply(&with_server("resources: null"), None).1;
    assert_eq!(list_denied(&verdict), ["maxmemory-missing", "memory-limit-missing"]);
    let warnings = namespace_with("bounded", &[]).apply(&with_server("{}"), None).1.warnings.concat();
    assert!(warnings.contains("auth-missing") && warnings.contains("storage-ephemeral"), "{warnings}");
}

#[test]
fn default_memory_is_that_of_the_extended_profile_unless_it_is_named() {
    for (profile, named, limit) in [
        ("bounded", None, Some("512Mi")),
        ("resilient", None, Some("512Mi")),
        ("production", None, None),
        ("baseline", None, None),
        ("cache", None, None),
        ("resilient", Some("none"), None),
        ("baseline", Some("768Mi"), Some("768Mi")),
    ] {
        let settings = TestSettings { default_memory: named, ..TestSettings::profile(profile) };
        for policies in [settings.policies(), settings.policies_with(json!({}))] {
            let mut namespace = Namespace { policies, ..Namespace::new(settings) };
            let stored = namespace.apply(&with_server("resources: null"), None).0;
            let limits = &stored["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"];
            assert_eq!(limits["memory"].as_str(), limit, "{settings:?}");
        }
    }
}

#[test]
fn bounded_profile_warns_in_full_of_a_possible_startup_failure() {
    let moving = with_server("{image: 'redis:latest', args: [--cluster-enabled, 'yes']}");
    let verdict = namespace_with("bounded", &[]).apply(&moving, None).1;
    assert_eq!(verdict.denial, None);
    assert!(verdict.warnings.concat().contains("does not start in a Cluster"), "{:?}", verdict.warnings);
}

#[test]
fn bounded_profile_only_warns_for_a_workload_on_an_existing_or_restored_pvc() {
    let on_claim = without_memory_on("persistentVolumeClaim: {claimName: data}");
    let mut of_template = with_server("{resources: null, volumeMounts: [{name: data, mountPath: /data}]}");
    of_template["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}}]);
    for (workload, claim) in [
        (&of_template, claim("data-cart-0", "{}")),
        (&on_claim, claim("data", "metadata: {annotations: {volume.kubernetes.io/selected-node: one}}")),
        (&on_claim, claim("data", "metadata: {labels: {velero.io/restore-name: monday}}")),
        (&on_claim, claim("data", "spec: {dataSource: {kind: VolumeSnapshot, name: monday}}")),
        (&on_claim, claim("data", "spec: {volumeName: pvc-0b1c}")),
    ] {
        let verdict = without_default_memory(std::slice::from_ref(&claim)).apply(workload, None).1;
        assert_eq!(verdict.denial, None, "{claim}");
        assert!(verdict.warnings.concat().contains("only warnings"), "{:?}", verdict.warnings);
        assert!(namespace_with("resilient", &[claim]).apply(workload, None).1.denial.is_some());
    }
    // Many storage classes bind a claim that no Pod has used.
    let bound = claim("data", "{metadata: {creationTimestamp: '2026-01-01T00:00:00Z'}, status: {phase: Bound}}");
    let verdict = without_default_memory(&[bound]).apply(&on_claim, None).1;
    assert_eq!(list_denied(&verdict), ["maxmemory-missing", "memory-limit-missing"]);
}

#[test]
fn evicting_server_on_host_path_or_selector_pvc_is_denied_until_adopted() {
    let selecting = claim("data", "spec: {selector: {matchLabels: {app: cart}}}");
    for volume in ["hostPath: {path: /srv/cart}", "persistentVolumeClaim: {claimName: data}"] {
        let mut namespace = namespace_with("bounded", std::slice::from_ref(&selecting));
        let mut workload = without_memory_on(volume);
        workload["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "1Gi"}});
        let (stored, verdict) = namespace.apply(&workload, None);
        assert!(verdict.denial.is_none() && stored["spec"].to_string().contains("481mb"), "{verdict:?}");
        workload["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["--maxmemory-policy", "allkeys-lru"]);
        assert_eq!(list_denied(&namespace.apply(&workload, None).1), ["maxmemory-missing"], "{volume}");
        let adopted = edited(&workload, "metadata: {annotations: {plimsoll.dev/adopt: 'true'}}");
        let (stored, verdict) = namespace.apply(&adopted, None);
        assert!(verdict.denial.is_none() && stored["spec"].to_string().contains("481mb"), "{verdict:?}");
    }
}

#[test]
fn declared_cache_gets_snapshots_disabled_and_is_not_denied() {
    let cache = edited(
        &with_server("args: [--requirepass, only-an-example]"),
        "metadata: {annotations: {plimsoll.dev/purpose: cache}}",
    );
    for profile in ["production", "resilient", "bounded"] {
        let (stored, verdict) = namespace_with(profile, &[]).apply(&cache, None);
        assert_eq!(verdict.denial, None, "{profile}");
        assert!(stored["spec"].to_string().contains(r#""--save","""#), "{profile}: {stored}");
    }
    let (stored, _) = namespace_with("bounded", &[]).apply(&with_server("{}"), None);
    assert!(!stored["spec"].to_string().contains("--save"), "{stored}");
}

fn read_arguments(pod_spec: &Value) -> String {
    pod_spec["containers"][0]["args"].to_string().replace("\",\"", " ")
}

#[test]
fn a_pod_of_a_master_gets_the_maxmemory_that_its_template_would_get() {
    for (name, wanted) in [("pages-master", "--maxmemory 470mb"), ("pages", "--maxmemory 617mb")] {
        let create = |limit: &str| {
            let set = with_server(&format!("{{args: [--save, ''], resources: {{limits: {{memory: {limit}}}}}}}"));
            namespace_with("bounded", &[]).apply(&edited(&set, &format!("metadata: {{name: {name}}}")), None).0
        };
        assert!(read_arguments(&create("1000Mi")["spec"]["template"]["spec"]).contains(wanted), "{name}");

        let stored = create("1Gi");
        let mut pod = child_of(&stored);
        pod["metadata"]["ownerReferences"][0]["name"] = name.into();
        pod["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "1000Mi"}});
        let (pod, _) = namespace_with("bounded", &[Value::clone(&stored)]).apply(&pod, None);
        let arguments = read_arguments(&pod["spec"]);
        assert!(arguments.contains(wanted), "{name}: {arguments}");
    }
}

#[test]
fn override_lowers_a_maxmemory_to_the_ratio() {
    let rule = json!({"maxmemory-above-ratio": {"action": "mutate"}});
    let policies = policies_of(&json!({"extends": "bounded", "maxmemory": {"override": true}, "rules": rule}));
    let mut namespace = Namespace { policies, ..namespace_with("bounded", &[]) };
    let (stored, _) = namespace.apply(&with_server("args: [--maxmemory, 900mb]"), None);
    let arguments = read_arguments(&stored["spec"]["template"]["spec"]);
    assert!(arguments.contains("--maxmemory 768mb") && !arguments.contains("481mb"), "{arguments}");
}
