//! The law of `fix --suggested`: `check --before` passes its result, no queue or store loses its data, and a real API server
//! takes it as an update.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::thread;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::suggested::release;
use crate::support::command::root;
use crate::support::control_plane::{self, ControlPlane};
use crate::support::fixtures::list_manifests;
use crate::support::releases::rendered_charts;
use crate::support::repository::Repository;
use crate::support::settings::LAW_SETTINGS;

const PURPOSES: [&str; 4] = ["queue", "", "cache", "store"];
const SETTINGS: usize = LAW_SETTINGS.len() * PURPOSES.len();
/// The number of fixtures that the sample takes beside the chosen ones.
const SAMPLE_SIZE: usize = 53;
/// The outcomes of the gate that keep all keys, or that it can't judge.
const KEPT: [&str; 4] = ["untouched", "from-master", "loaded", "unknown"];

/// One changed object for each set of changed fields: its origin, and both states.
type Updates = BTreeMap<String, (String, [Value; 2])>;

#[derive(Default)]
struct Tally {
    changed: usize,
    faults: Vec<String>,
    updates: Updates,
}

/// Returns a profile and a purpose as plimsoll.toml. Each next number has another of both.
fn write_settings(number: usize) -> String {
    let (settings, purpose) = (LAW_SETTINGS[(number + number / 4) % 4], PURPOSES[number % 4]);
    let declaration = if purpose.is_empty() { String::new() } else { format!("[[purpose]]\nvalue = \"{purpose}\"\n") };
    settings.toml() + &declaration
}

/// Takes the other fixtures whose paths have the lowest hashes, so that a new fixture replaces at most one of them.
fn sample_fixtures(chosen: &[PathBuf]) -> Vec<PathBuf> {
    let folder = root().join("tests/fixtures");
    let mut files = list_manifests(&folder);
    files.retain(|file| !chosen.contains(file));
    files.sort_by_cached_key(|file| Sha256::digest(file.strip_prefix(&folder).unwrap().to_str().unwrap()).to_vec());
    files.truncate(SAMPLE_SIZE);
    assert_eq!(files.len(), SAMPLE_SIZE);
    files
}

/// Lists what the gate has against the step from one repository to another.
fn list_faults(before: &Repository, after: &Repository) -> Vec<String> {
    let arguments = format!(". --before {} -o json", before.root().display());
    let answer = after.check(&arguments);
    // An input that can't be read whole fails the gate without any change.
    if answer.code != 0 && before.check(&arguments).code != 0 {
        return Vec::new();
    }
    let report = answer.json();
    let mut faults = Vec::new();
    if answer.code != 0 {
        let findings = report["findings"].as_array().unwrap().iter();
        let messages: Vec<String> = findings.map(|found| format!("{} {}", found["rule"], found["message"])).collect();
        faults.push(format!("the gate exits with {}: {messages:?}", answer.code));
    }
    for change in report["changes"].as_array().unwrap() {
        let mut workloads = report["workloads"].as_array().unwrap().iter();
        let keeps_keys = workloads.any(|workload| {
            workload["object"] == change["workload"]
                && matches!(workload["purpose"]["value"].as_str(), Some("queue" | "store"))
        });
        if change["refused"] == true || (keeps_keys && change["data"].as_str().is_some_and(|it| !KEPT.contains(&it))) {
            faults.push(format!("the change does harm: {change}"));
        }
    }
    faults
}

/// Adds the paths that differ. A list and the data of a ConfigMap count as one field each.
fn add_changed_fields(fields: &mut Vec<String>, path: &str, old: &Value, new: &Value) {
    match new.as_object().filter(|_| path != ".data") {
        Some(members) => {
            for (key, value) in members {
                add_changed_fields(fields, &format!("{path}.{key}"), &old[key], value);
            }
        }
        None => fields.extend((old != new).then(|| path.to_owned())),
    }
}

fn add_updates(updates: &mut Updates, place: &str, texts: [&str; 2]) {
    let [olds, news] = texts.map(|text| serde_saphyr::from_multiple::<Value>(text).unwrap_or_default());
    for new in &news {
        let is_same = |old: &&Value| old["kind"] == new["kind"] && old["metadata"]["name"] == new["metadata"]["name"];
        let [old] = olds.iter().filter(is_same).collect::<Vec<_>>()[..] else { continue };
        // A saved object belongs to another cluster.
        if old == new || !old["metadata"]["uid"].is_null() {
            continue;
        }
        let mut fields: Vec<String> = Vec::new();
        add_changed_fields(&mut fields, "", old, new);
        updates.entry(format!("{} {fields:?}", new["kind"])).or_insert((place.to_owned(), [old.clone(), new.clone()]));
    }
}

fn follow_manifest(file: &Path, number: usize, tally: &Mutex<Tally>) {
    let Ok(text) = fs::read_to_string(file) else { return };
    let settings = write_settings(number);
    let [before, after] = [(); 2].map(|()| Repository::new(&[("plimsoll.toml", &settings), ("redis.yaml", &text)]));
    after.plimsoll("fix . --suggested");
    let fixed = fs::read_to_string(after.root().join("redis.yaml")).unwrap();
    if fixed == text {
        return;
    }
    let place = format!("{} under {settings:?}", file.display());
    let faults = list_faults(&before, &after);
    let mut tally = tally.lock().unwrap();
    tally.changed += 1;
    tally.faults.extend(faults.iter().map(|fault| format!("{place}: {fault}")));
    add_updates(&mut tally.updates, &place, [&text, &fixed]);
}

/// Creates each old object, and sends the new one in both ways. Returns the number of objects that it could create.
fn apply_updates(plane: &ControlPlane, prefix: &str, tally: &mut Tally) -> usize {
    let mut count = 0;
    for (index, (place, objects)) in tally.updates.values().enumerate() {
        let namespace = plane.namespace(&format!("{prefix}-{index}"));
        let apply = |object: &Value, options: &str| {
            let mut object = object.clone();
            object["metadata"]["namespace"] = json!(namespace);
            let command = format!("apply --validate=false -f - {options}");
            plane.kubectl(&command.split_whitespace().collect::<Vec<_>>(), &object.to_string())
        };
        // A fragment, or a resource of an operator that is not installed.
        if !apply(&objects[0], "").ok {
            continue;
        }
        count += 1;
        for options in ["--dry-run=server", "--dry-run=server --server-side --force-conflicts"] {
            let ran = apply(&objects[1], options);
            tally.faults.extend((!ran.ok).then(|| format!("{place}: refused with {options}: {}", ran.stderr)));
        }
    }
    count
}

/// Follows each file under some settings, which differ from file to file.
fn follow_manifests(test: &str, files: &[PathBuf], settings: usize) {
    let tally = Mutex::new(Tally::default());
    thread::scope(|scope| {
        for half in 0..2 {
            let tally = &tally;
            scope.spawn(move || {
                for (index, file) in files.iter().enumerate().skip(half).step_by(2) {
                    (index..index + settings).for_each(|number| follow_manifest(file, number, tally));
                }
            });
        }
    });
    let mut tally = tally.into_inner().unwrap();
    if let Some(plane) = control_plane::shared(test) {
        let count = apply_updates(plane, &test.replace('_', "-"), &mut tally);
        assert!(count >= 3, "only {count} updates were tried");
    }
    assert!(tally.faults.is_empty(), "{}", tally.faults.join("\n"));
    assert!(tally.changed * 10 >= files.len() * settings, "only {} runs changed their file", tally.changed);
}

/// Installs each release as it is, and upgrades it to the fixed values.
fn follow_charts(test: &str, settings: usize) {
    const RELEASES: [(&str, &str); 6] = [
        ("presets", "architecture: standalone\nmaster: {persistence: {enabled: false}}\n"),
        ("presets", "{}\n"),
        ("deployment", "resources: {requests: {memory: 128Mi, cpu: 50m}, limits: {memory: 256Mi, cpu: 500m}}\n"),
        ("deployment", "resources: {limits: {memory: 1Gi}}\ndataStorage: {enabled: true, requestedSize: 100Mi}\n"),
        ("sentinels", "redis: {resources: {limits: {memory: 1Gi}}}\npersistentVolume: {enabled: false}\nreplicas: 2\n"),
        ("sentinels", "redis: {resources: {limits: {memory: 1Gi}}}\nsentinel: {quorum: 1}\n"),
    ];
    let Some(plane) = control_plane::shared_with_helm(test) else { return };
    let mut changed = 0;
    for (index, (shape, values)) in RELEASES.into_iter().enumerate() {
        for number in index..index + settings {
            let [Some(before), Some(after)] = [(); 2].map(|()| release(test, shape, values)) else { return };
            let settings =
                format!("{}[[chart]]\npath = \"chart\"\nvalues = [\"values.yaml\"]\n", write_settings(number));
            for repository in [&before, &after] {
                repository.write("plimsoll.toml", &settings);
            }
            let said = after.plimsoll("fix . --suggested").out;
            if fs::read_to_string(after.root().join("values.yaml")).unwrap() == values {
                continue;
            }
            changed += 1;
            assert_eq!(list_faults(&before, &after), [""; 0], "{shape} with {values}{settings}{said}");
            let namespace = plane.namespace(&format!("{}-{index}-{number}", test.replace('_', "-")));
            for repository in [&before, &after] {
                let [chart, values] =
                    ["chart", "values.yaml"].map(|name| repository.root().join(name).display().to_string());
                plane.helm(&["upgrade", "--install", "t", &chart, "-n", &namespace, "-f", &values]).done();
            }
        }
    }
    assert!(changed >= 3, "only {changed} releases were changed");
}

#[test]
fn the_settings_cover_each_profile_with_each_purpose() {
    let all: std::collections::BTreeSet<String> = (3..3 + SETTINGS).map(write_settings).collect();
    assert_eq!(all.len(), SETTINGS);
}

#[test]
fn suggested_fixes_are_safe_updates_for_sampled_manifests() {
    let mut files = list_manifests(&root().join("tests/fixtures/deployed"));
    // The settings of the first file declare a queue. This one has no Pods.
    files.insert(0, root().join("tests/fixtures/harm/velero-old-replicaset.yaml"));
    let sample = sample_fixtures(&files);
    files.extend(sample);
    follow_manifests("sample_of_manifests", &files, 1);
}

#[test]
fn suggested_fixes_are_safe_updates_for_sampled_releases() {
    follow_charts("sample_of_releases", 1);
}

#[test]
#[ignore = "long: every fixture, case and saved chart under every profile and purpose"]
fn suggested_fixes_are_safe_updates_for_all_manifests() {
    let mut files = list_manifests(&root().join("tests/fixtures"));
    // This recording joins other fixtures, and no cluster could hold it: two of its StatefulSets would have one name.
    files.retain(|file| !file.ends_with("post-renderer/bounded.yaml"));
    files.extend(list_manifests(&root().join("tests/data/cases")));
    files.extend(rendered_charts("all_manifests").into_iter().map(|chart| root().join(chart.path)));
    follow_manifests("all_manifests", &files, SETTINGS);
}

#[test]
#[ignore = "long: every release under every profile and purpose"]
fn suggested_fixes_are_safe_updates_for_all_releases() {
    follow_charts("all_releases", SETTINGS);
}
