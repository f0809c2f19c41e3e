//! Laws that hold for every resource: ours, and the recorded ones of `../shared/operators`. That patching twice is patching
//! once is asserted by each admission.

use std::fs;
use std::path::PathBuf;

use plimsoll::engine::{Hook, Judged};
use plimsoll::policy::{Action, Policies};
use serde_json::Value;

use super::Shop;
use crate::support::command::{plimsoll, root};
use crate::support::left_out::{first_or_all, left_out};
use crate::support::operators::{edited, resources_to_fix};
use crate::support::releases::documents;
use crate::support::settings::LAW_SETTINGS;

/// Lists the folders of the recorded resources.
fn recorded(test: &str) -> Vec<PathBuf> {
    let Ok(operators) = fs::read_dir(root().join("../shared/operators")) else {
        left_out(test, "../shared/operators is absent");
        return Vec::new();
    };
    let cases = operators.flatten().filter_map(|operator| fs::read_dir(operator.path()).ok()).flatten();
    let mut folders: Vec<PathBuf> = cases.flatten().map(|case| case.path()).collect();
    folders.sort();
    folders
}

fn read(folder: &std::path::Path, file: &str) -> Vec<Value> {
    documents(&fs::read_to_string(folder.join(file)).unwrap())
}

/// Calls `law` with each resource, in a namespace that holds its ConfigMaps, under each profile. Outside
/// `make test-all` the resources take turns with the profiles.
fn for_each_resource(test: &str, law: impl Fn(&mut Shop, &Value, &str)) {
    let mut profiles = LAW_SETTINGS;
    let own = resources_to_fix().into_iter().map(|resource| vec![resource]);
    for objects in own.chain(recorded(test).iter().map(|folder| read(folder, "resource.yaml"))) {
        profiles.rotate_left(1);
        let (others, resources): (Vec<Value>, Vec<Value>) =
            objects.into_iter().partition(|one| one["apiVersion"] == "v1");
        for (resource, settings) in
            resources.iter().flat_map(|one| first_or_all(&profiles).map(move |with| (one, with)))
        {
            let name =
                format!("{}/{} under {settings:?}", resource["metadata"]["namespace"], resource["metadata"]["name"]);
            law(&mut Shop::under(settings.policies()).with(&others), resource, &name);
        }
    }
}

#[test]
fn reapplying_a_custom_resource_changes_nothing() {
    for_each_resource("reapplying_a_custom_resource_changes_nothing", |shop, manifest, name| {
        let stored = shop.create(manifest).stored;
        let mut merged = stored.clone();
        json_patch::merge(&mut merged, manifest);
        for sent in [manifest, &merged, &stored] {
            let applied = shop.admit(sent, Some(&stored));
            assert_eq!((&applied.stored, applied.denial), (&stored, None), "{name}");
            assert!(!applied.warnings.contains("Plimsoll changed"), "{name}: {}", applied.warnings);
        }
    });
}

#[test]
fn label_only_update_is_neither_patched_nor_denied() {
    for_each_resource("label_only_update_is_neither_patched_nor_denied", |shop, stored, name| {
        let updated = shop.admit(&edited(stored, "metadata: {labels: {team: shop}}"), Some(stored));
        assert!(!updated.is_patched && updated.denial.is_none(), "{name}: {updated:?}");
    });
}

#[test]
fn patch_adds_no_new_or_worse_findings() {
    for_each_resource("patch_adds_no_new_or_worse_findings", |shop, manifest, name| {
        let created = shop.create(manifest);
        let [before, after] = [manifest, &created.stored].map(|object| {
            let judged = shop.0.decide(Hook::Validate, &Shop::request(object, None)).judged;
            judged.into_iter().filter(|judged| judged.action >= Action::Warn).collect::<Vec<Judged>>()
        });
        // With a limit, a percentage may give a maxmemory: that is unknown, and no worse than none.
        for Judged { finding, .. } in after.iter().filter(|judged| judged.finding.needs.is_none()) {
            let is_old = before.iter().any(|old| old.finding.is_same(finding) && finding.gap <= old.finding.gap);
            // A server that got its first maxmemory is told what can still kill it.
            let was_unbounded = finding.rule == "burst-exceeds-headroom"
                && before
                    .iter()
                    .any(|old| old.finding.rule == "maxmemory-missing" && old.finding.workload == finding.workload);
            assert!(is_old || was_unbounded, "{name}: {}: {}", finding.rule, finding.message());
        }
        let told = created.denial.as_ref().unwrap_or(&created.warnings);
        assert!(!told.contains("gave no answer"), "{name}: {told}");
        assert_eq!(created.stored["metadata"]["labels"], manifest["metadata"]["labels"], "{name}");
        assert_eq!(created.is_patched, created.mark().is_string(), "{name}");
    });
}

#[test]
#[ignore = "needs ../shared/operators"]
fn children_are_neither_patched_nor_denied() {
    for folder in recorded("children_are_neither_patched_nor_denied") {
        let children = read(&folder, "children.yaml");
        let mut shop = Shop::under(Policies::profile("production").unwrap()).with(&children);
        for child in &children {
            let created = shop.create(child);
            assert!(!created.is_patched && created.denial.is_none(), "{}: {created:?}", folder.display());
        }
    }
}

#[test]
fn check_shows_the_patch_that_admission_makes() {
    let file = "tests/fixtures/operators/to-fix.yaml";
    let checked = plimsoll(&["check", file, "--profile=baseline", "-o", "json"]);
    let checked: Value = serde_json::from_str(&checked.out).unwrap();
    let mut shop = Shop::under(Policies::profile("baseline").unwrap());
    for manifest in resources_to_fix() {
        let admitted = shop.0.decide(Hook::Mutate, &Shop::request(&manifest, None));
        let stored = shop.create(&manifest).stored;
        let findings = checked["findings"].as_array().unwrap().iter();
        let own: Vec<&Value> = findings.filter(|one| one["workload"]["name"] == manifest["metadata"]["name"]).collect();
        for Judged { finding, .. } in admitted.judged.iter().filter(|judged| judged.action == Action::Mutate) {
            let shown = own.iter().find(|one| one["fingerprint"] == finding.fingerprint()).unwrap();
            assert_eq!(shown["action"], "mutate", "{shown}");
            // A maxmemory is advice until the limit or the request is fixed.
            let Some(patch) = shown.pointer("/fix/patches/0/patch") else { continue };
            assert_eq!(shown["fix"]["description"], finding.fix.as_ref().unwrap().description);
            let mut patched = manifest.clone();
            json_patch::patch(&mut patched, &serde_json::from_value::<json_patch::Patch>(patch.clone()).unwrap())
                .unwrap();
            let mut both = stored.clone();
            json_patch::merge(&mut both, &only_changed(&manifest, &patched));
            assert_eq!(both, stored, "{shown}");
        }
        assert!(own.iter().any(|one| one.pointer("/fix/patches/0").is_some()), "{own:?}");
    }
}

/// Returns the parts of `after` that differ from `before`, as a merge patch.
fn only_changed(before: &Value, after: &Value) -> Value {
    let Some(members) = after.as_object() else { return after.clone() };
    let changed = members.iter().filter(|(key, value)| before[key] != **value);
    changed.map(|(key, value)| (key.clone(), only_changed(&before[key], value))).collect()
}
