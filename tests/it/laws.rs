//! The laws, over every release and case under `tests/fixtures` and, in `make test-all`, the corpus and public charts:
//! what is patched once is not patched twice, nothing that could be fixed safely is left, nothing gets worse, and an
//! update that changes nothing relevant is let alone.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use plimsoll::engine::{Hook, Judged, Verdict};
use plimsoll::kubernetes::{Lookup, ObjectRef, Seen, Snapshot};
use plimsoll::policy::Action;
use plimsoll::rules::{self, Applicability, Door, Finding};
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use crate::support::left_out::is_test_all;
use crate::support::namespace::Namespace;
use crate::support::releases::{
    Release, chart_cases, corpus_releases, own_cases, own_releases, rendered_charts, reported_cases,
};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{read_memory, statefulset};

mod amounts;
mod doors;
mod harm;
mod known;
mod lasting;
mod lookups;
mod quotes;
mod sequences;
mod shapes;

const RECOMMENDED: TestSettings = TestSettings::recommended();
/// For the laws of denials, which would prove little under a profile that denies little.
const STRICT: TestSettings = TestSettings::profile("production");
/// The profiles whose patches differ from those of the recommended settings.
const OTHERS: [TestSettings; 2] = [STRICT, TestSettings::profile("baseline")];

/// Our releases and cases; in `make test-all` also the corpus and the public charts, which take ten times as long.
fn releases() -> Vec<Release> {
    let mut releases = own_releases();
    releases.extend(own_cases());
    releases.extend(chart_cases());
    if is_test_all() {
        releases.extend(corpus_releases("the laws over the corpus"));
        releases.extend(rendered_charts("the laws over public charts"));
    }
    releases
}

/// Calls `test` with a fresh namespace in which everything but the workloads of the release is stored, for each workload.
fn for_each_workload(settings: TestSettings, test: impl FnMut(&str, &mut Namespace, &Value)) {
    for_each_workload_of(&releases(), settings, test);
}

/// Likewise for each workload of releases and all cases, in `make test-all` those of `tests/data` too.
pub(crate) fn for_each_workload_and_case(settings: TestSettings, test: impl FnMut(&str, &mut Namespace, &Value)) {
    let mut releases = releases();
    if is_test_all() {
        releases.extend(reported_cases());
    }
    for_each_workload_of(&releases, settings, test);
}

fn for_each_workload_of(
    releases: &[Release],
    settings: TestSettings,
    mut test: impl FnMut(&str, &mut Namespace, &Value),
) {
    let (mut patched, mut denied) = (0, 0);
    for release in releases {
        let name = release.path.display().to_string();
        let installed = install(release, settings);
        let mut namespace = Namespace::new(settings);
        patched += installed.patched;
        denied += installed.denied;
        namespace.snapshot = installed.snapshot.clone();
        for object in &installed.objects {
            if Workload::read(object, &namespace.snapshot).is_none() {
                continue;
            }
            // As it was before the release: neither it nor its Pods.
            namespace.snapshot.insert(Lookup::Object(ObjectRef::of(object)), Seen::Absent);
            test(&name, &mut namespace, object);
        }
    }
    assert!(patched > 0 && denied > 0, "a law under {settings:?} met {patched} patches and {denied} denials");
}

/// The objects of a release, and a namespace's content after they were applied.
struct Installed {
    objects: Vec<Value>,
    snapshot: Snapshot,
    patched: usize,
    denied: usize,
}

/// Applies a release once for all laws.
fn install(release: &Release, settings: TestSettings) -> Arc<Installed> {
    static INSTALLED: Mutex<BTreeMap<(PathBuf, TestSettings), Arc<Installed>>> = Mutex::new(BTreeMap::new());
    let key = (release.path.clone(), settings);
    if let Some(installed) = INSTALLED.lock().unwrap().get(&key) {
        return Arc::clone(installed);
    }
    let objects = release.objects();
    let mut namespace = Namespace::new(settings);
    let (mut patched, mut denied) = (0, 0);
    for object in &objects {
        let (stored, verdict) = namespace.apply(object, None);
        patched += usize::from(stored["spec"] != object["spec"]);
        denied += usize::from(verdict.denial.is_some());
    }
    let installed = Arc::new(Installed { objects, snapshot: namespace.snapshot, patched, denied });
    INSTALLED.lock().unwrap().insert(key, Arc::clone(&installed));
    installed
}

/// Whether an operator made it: then nothing of it is changed, and nothing denied.
fn is_owned(object: &Value) -> bool {
    object.pointer("/metadata/ownerReferences/0/controller").is_some_and(|controller| controller == true)
}

/// Whether nothing that it runs can be changed once it is stored.
fn is_pod(object: &Value) -> bool {
    object["kind"] == "Pod"
}

#[test]
fn mutation_is_idempotent() {
    assert_idempotent(RECOMMENDED);
}

#[test]
fn other_profiles_mutate_idempotently() {
    OTHERS.into_iter().for_each(assert_idempotent);
}

fn assert_idempotent(settings: TestSettings) {
    for_each_workload(settings, |name, namespace, object| {
        let (stored, _) = namespace.apply(object, None);
        let again = namespace.decide(Hook::Mutate, &Namespace::request(&stored, None));
        assert_eq!(again.patch, [], "{name}: {}", ObjectRef::of(object));
    });
}

#[test]
fn mutation_leaves_no_finding_with_a_safe_fix() {
    for_each_workload(RECOMMENDED, |name, namespace, object| {
        if is_owned(object) {
            return;
        }
        let (stored, _) = namespace.apply(object, None);
        let left = namespace.judge(&stored);
        let safe = |judged: &&Judged| {
            let fix = judged.finding.fix.as_ref();
            judged.finding.at.object == ObjectRef::of(object)
                && fix.is_some_and(|fix| fix.applicability == Applicability::Safe)
        };
        assert!(left.iter().find(safe).is_none(), "{name}: {left:#?}");
    });
}

#[test]
fn default_limit_comes_with_a_maxmemory_and_outlasts_a_rollout() {
    for resources in [json!({}), json!({"requests": {"memory": "64Mi"}})] {
        let manifest = statefulset("cart").namespace("shop").container("resources", resources);
        let mut namespace = Namespace::new(RECOMMENDED);
        let (created, _) = namespace.apply(&manifest.clone().build(), None);
        let (upgraded, _) = namespace.apply(&manifest.image("redis:7.4.11").build(), Some(&created));
        for stored in [created, upgraded] {
            let [limit, _, maxmemory] = read_memory(&stored["spec"]["template"]);
            assert_eq!((limit, maxmemory), ("512Mi", "238mb"));
        }
    }
}

#[test]
fn mutation_adds_no_finding_and_worsens_none() {
    for_each_workload(RECOMMENDED, |name, namespace, object| {
        let before = namespace.judge(object);
        let (stored, _) = namespace.apply(object, None);
        // The guide's ratio, which we derive, leaves no room for the worst peak: that is told as info.
        let after = namespace.judge(&stored).into_iter();
        for judged in after.filter(|judged| {
            judged.finding.rule != "fork-headroom-thin" || judged.finding.severity > rules::Severity::Info
        }) {
            let was = before.iter().find(|before| before.finding.is_same(&judged.finding));
            let gap = was.map(|was| was.finding.gap);
            assert!(gap.is_some_and(|gap| judged.finding.gap <= gap), "{name}: {:#?}", judged.finding);
        }
    });
}

/// Whether a missing maxmemory has a fix that needs no human.
fn is_mended(judged: &Judged) -> bool {
    let fix = judged.finding.fix.as_ref();
    judged.finding.rule == "maxmemory-missing" && fix.is_some_and(|fix| fix.applicability != Applicability::Display)
}

/// What both hooks did about a finding, by what is left of it and what was said.
fn done(finding: &Finding, mutated: &Verdict, validated: &Verdict) -> Action {
    let judged = mutated.judged.iter().chain(&validated.judged);
    if let Some(action) = judged.filter(|judged| judged.finding.is_same(finding)).map(|judged| judged.action).max() {
        return action;
    }
    // Some rules also speak of objects that admission does not look up: without a fix of theirs, gone is not fixed.
    let may_be_fixed = rules::entry(&finding.rule).is_none_or(|entry| entry.info.fix.is_ever_safe());
    let is_fixed =
        !mutated.patch.is_empty() && is_checked_at_admission(&finding.rule) && may_be_fixed && finding.needs.is_none();
    if is_fixed { Action::Mutate } else { Action::Audit }
}

fn denied_rules(judged: &[Judged]) -> BTreeSet<String> {
    let denied = judged.iter().filter(|judged| judged.action == Action::Deny && judged.suppressed_by.is_none());
    denied.map(|judged| judged.finding.rule.to_string()).collect()
}

/// What is said of a manifest holds when it is applied: nobody has to ask the webhook to know.
#[test]
fn check_actions_match_the_mutating_and_validating_webhooks() {
    let spec = |rest: &str| STRICT.policies_with(serde_saphyr::from_str(rest).unwrap());
    let enforced = spec("mode: enforce");
    let mut denied = BTreeSet::new();
    for rest in ["mode: enforce", "mode: warn", "delivery: configmap", "delivery: deny", "replaces: deny"] {
        let policies = spec(rest);
        for_each_workload(STRICT, |name, namespace, object| {
            namespace.policies = enforced.clone();
            let is_ours = namespace.judge(object).iter().any(is_mended);
            namespace.policies = policies.clone();
            let said = namespace.judge(object);
            let mutated = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(object.clone()), None));
            let (_, verdict) = namespace.apply(object, None);
            for judged in &said {
                let (action, finding) = (judged.action, &judged.finding);
                assert_eq!(
                    action,
                    done(finding, &mutated, &verdict),
                    "{name} {rest}: {finding:#?} {:#?}",
                    verdict.warnings
                );
                let fix = finding.fix.as_ref().map(|fix| fix.applicability);
                let is_left_alone = fix == Some(Applicability::Safe) && action != Action::Mutate;
                assert!(!is_left_alone || judged.unapplied.is_some(), "{name} {rest}: {finding:#?}");
            }
            let refused = denied_rules(&verdict.judged);
            assert_eq!(denied_rules(&said), refused, "{name} {rest}: {} {:?}", ObjectRef::of(object), verdict.denial);
            assert_eq!(verdict.denial.is_none(), refused.is_empty(), "{name} {rest}: {:?}", verdict.denial);
            // Where a human has to write it under any policy, nothing is ours to deliver.
            if is_ours {
                denied.insert((rest, refused.contains("maxmemory-missing")));
            }
        });
    }
    for delivery in ["delivery: configmap", "delivery: deny"] {
        assert!(denied.contains(&(delivery, true)), "{denied:?}");
    }
    assert!(!denied.contains(&("mode: enforce", true)) && !denied.contains(&("mode: warn", true)), "{denied:?}");
}

#[test]
fn reapplying_a_manifest_leaves_the_stored_object_unchanged() {
    assert_reapplying_changes_nothing(RECOMMENDED);
}

#[test]
fn other_profiles_leave_a_reapplied_manifest_unchanged() {
    OTHERS.into_iter().for_each(assert_reapplying_changes_nothing);
}

fn assert_reapplying_changes_nothing(settings: TestSettings) {
    for_each_workload(settings, |name, namespace, object| {
        if is_pod(object) {
            return;
        }
        let (stored, _) = namespace.apply(object, None);
        // As `kubectl replace` sends it: the manifest alone.
        let (again, _) = namespace.apply(object, Some(&stored));
        assert_eq!(again["spec"], stored["spec"], "{name}: {}", ObjectRef::of(object));
        assert_eq!(again["metadata"]["annotations"], stored["metadata"]["annotations"], "{name}");
    });
}

/// Whether the Pods of a workload share a claim.
fn names_claim(object: &Value) -> bool {
    let volumes = object.pointer("/spec/template/spec/volumes").and_then(Value::as_array);
    volumes.into_iter().flatten().any(|volume| volume.get("persistentVolumeClaim").is_some())
}

#[test]
fn label_or_replica_update_is_neither_patched_nor_denied() {
    for_each_workload(STRICT, |name, namespace, object| {
        // Never seen by us before: whatever is wrong with it, it runs.
        let stored = Arc::new(object.clone());
        let mut labelled = object.clone();
        labelled["metadata"]["labels"]["team"] = json!("shop");
        // A second server on the same claim is a wrong of its own.
        let replicas = object.pointer("/spec/replicas").and_then(Value::as_u64);
        if let Some(replicas) = replicas.filter(|_| !names_claim(object)) {
            labelled["spec"]["replicas"] = json!(replicas + 2);
        }
        let labelled = Arc::new(labelled);
        let request = Namespace::request(&labelled, Some(&stored));
        assert_eq!(namespace.decide(Hook::Mutate, &request).patch, [], "{name}: {}", ObjectRef::of(object));
        let verdict = namespace.decide(Hook::Validate, &request);
        let mut denied = Vec::new();
        for judged in verdict.judged.iter().filter(|judged| judged.action == Action::Deny) {
            denied.push(judged.finding.rule.as_str());
        }
        // Scaling a lone server up splits its data, which the update itself causes.
        if replicas != Some(1) || denied != ["servers-split-data"] {
            assert_eq!(verdict.denial, None, "{name}: {}", ObjectRef::of(object));
        }
    });
}

#[test]
fn an_object_that_is_being_deleted_passes() {
    for_each_workload(STRICT, |_, namespace, object| {
        let stored = Arc::new(object.clone());
        let mut going = object.clone();
        going["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        going["spec"]["replicas"] = json!(1);
        let request = Namespace::request(&Arc::new(going), Some(&stored));
        for hook in [Hook::Mutate, Hook::Validate] {
            let verdict = namespace.decide(hook, &request);
            assert!(verdict.patch.is_empty() && verdict.denial.is_none() && verdict.warnings.is_empty());
        }
    });
}

#[test]
fn rollout_keeps_owned_values() {
    for_each_workload(RECOMMENDED, |name, namespace, object| {
        if is_pod(object) {
            return;
        }
        let (stored, _) = namespace.apply(object, None);
        let mut upgraded = object.clone();
        upgraded["spec"]["template"]["metadata"]["annotations"]["restartedAt"] = json!("now");
        let (again, _) = namespace.apply(&upgraded, Some(&stored));
        let containers = |object: &Value| object["spec"]["template"]["spec"]["containers"].clone();
        assert_eq!(containers(&again), containers(&stored), "{name}: {}", ObjectRef::of(object));
    });
}

/// Whether a rule lists admission among its doors; what is no rule's finding is told everywhere.
fn is_checked_at_admission(rule: &str) -> bool {
    rules::entry(rule).is_none_or(|entry| entry.info.doors.include(Door::Admission))
}

#[test]
fn config_map_owner_reference_does_not_change_the_verdict() {
    for_each_workload(STRICT, |name, namespace, object| {
        let mut alone = object.clone();
        alone["metadata"].as_object_mut().unwrap().remove("ownerReferences");
        let mut child = alone.clone();
        child["metadata"]["ownerReferences"] =
            json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "mine", "uid": "1", "controller": true}]);
        let [alone, child] = [alone, child].map(|object| Namespace::request(&Arc::new(object), None));
        let patches = [&alone, &child].map(|request| namespace.decide(Hook::Mutate, request).patch);
        assert_eq!(patches[0], patches[1], "{name}");
        let denials = [&alone, &child].map(|request| namespace.decide(Hook::Validate, request).denial);
        assert_eq!(denials[0], denials[1], "{name}");
    });
}

#[test]
fn operator_owned_workload_is_never_patched_or_denied() {
    for_each_workload(STRICT, |name, namespace, object| {
        for (owner, controller) in [("databases.spotahome.com/v1", true), ("redis.redis.opstreelabs.in/v1beta2", false)]
        {
            let mut child = object.clone();
            let reference =
                json!([{"apiVersion": owner, "kind": "Redis", "name": "x", "uid": "1", "controller": controller}]);
            child["metadata"]["ownerReferences"] = reference;
            let request = Namespace::request(&Arc::new(child), None);
            assert_eq!(namespace.decide(Hook::Mutate, &request).patch, [], "{name}: {owner}");
            let denial = namespace.decide(Hook::Validate, &request).denial;
            assert_eq!(denial, None, "{name}: {owner}");
        }
    });
}

#[test]
fn every_fixture_release_has_a_workload_for_the_invariant_tests() {
    let mut proven = BTreeSet::new();
    for_each_workload(RECOMMENDED, |name, _, _| {
        proven.insert(name.to_owned());
    });
    for release in own_releases() {
        assert!(proven.contains(&release.path.display().to_string()), "{}", release.name);
    }
}
