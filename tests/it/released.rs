//! Options, stored workloads and saved findings of earlier releases (`tests/fixtures/released`) keep working.
//! `tests/api/check.py` does the same for the public Rust API.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use plimsoll::kubernetes::ObjectRef;
use plimsoll::patch::{Mark, ownership};
use serde_json::{Value, json};

use crate::support::command::{corpus, piped, plimsoll, root};
use crate::support::namespace::Namespace;
use crate::support::releases::documents;

/// The released commits, the oldest first.
const RELEASES: [&str; 2] = ["df15a4f", "6d993d8"];

/// The profiles that a cluster may have when Plimsoll is upgraded.
const PROFILES: [&str; 3] = ["baseline", "production", "cache"];

fn file_of(release: &str, name: &str) -> String {
    format!("tests/fixtures/released/{release}/{name}")
}

fn read(path: impl Into<PathBuf>) -> String {
    fs::read_to_string(root().join(path.into())).unwrap()
}

/// Whether `--help` declares a flag or a variable. A mention in a description does not count.
fn declares(help: &str, option: &str) -> bool {
    if !option.starts_with("--") {
        return help.contains(&format!("[env: {option}=")) || help.contains(&format!("[env: {option}]"));
    }
    let heads = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    heads.filter_map(|line| line.split([' ', '[', '=']).find(|word| word.starts_with("--"))).any(|flag| flag == option)
}

#[test]
fn every_option_and_variable_still_exists() {
    let mut helps: BTreeMap<String, String> = BTreeMap::new();
    for release in RELEASES {
        let options = read(file_of(release, "options.txt"));
        assert!(options.lines().count() > 90, "{release}");
        for line in options.lines() {
            let (command, option) = line.rsplit_once(' ').unwrap_or(("", line));
            let help = helps.entry(command.to_owned()).or_insert_with(|| {
                let words: Vec<&str> = command.split_whitespace().chain(["--help"]).collect();
                let answer = plimsoll(&words);
                assert_eq!(answer.code, 0, "`plimsoll {command}` of {release} is gone: {}", answer.err);
                answer.out
            });
            assert!(declares(help, option), "`plimsoll {command}` has lost {option} of {release}:\n{help}");
        }
    }
    assert!(!declares(&helps["check"], "--pol") && !declares(&helps["check"], "PLIMSOLL_POL"));
}

/// A workload as a release stored it.
struct Stored {
    /// The release and the file, for messages.
    title: String,
    /// The folder of the corpus that it came from.
    case: String,
    object: Arc<Value>,
}

fn stored_workloads() -> Vec<Stored> {
    let mut all = Vec::new();
    for release in RELEASES {
        for entry in fs::read_dir(root().join(file_of(release, "stored"))).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap();
            let object = Arc::new(serde_json::from_str(&read(&path)).unwrap());
            let case = name.split_once("--").unwrap().0.to_owned();
            all.push(Stored { title: format!("{release}/{name}"), case, object });
        }
    }
    assert_eq!(all.len(), 20);
    all
}

/// Applies `manifest` over a stored workload under each profile: it is admitted, restarts nothing and keeps the mark.
#[track_caller]
fn assert_restarts_nothing(stored: &Stored, manifest: &Value, neighbours: &[Value]) {
    for profile in PROFILES {
        let mut namespace = Namespace::with_all_rules(profile);
        for neighbour in neighbours {
            namespace.snapshot.insert_object(Arc::new(neighbour.clone()));
        }
        namespace.snapshot.insert_object(Arc::clone(&stored.object));
        let (after, verdict) = namespace.apply(manifest, Some(&stored.object));
        let title = format!("{} under {profile}", stored.title);
        assert!(verdict.denial.is_none(), "{title}: {:?}", verdict.denial);
        assert_eq!(
            without_empty(&after["spec"]["template"]),
            without_empty(&stored.object["spec"]["template"]),
            "{title}"
        );
        assert_eq!(Mark::of(&after), Mark::of(&stored.object), "{title}");
    }
}

/// A value without the null and empty members that an API server drops.
fn without_empty(value: &Value) -> Value {
    match value {
        Value::Object(members) => {
            let members = members.iter().map(|(key, member)| (key.clone(), without_empty(member)));
            members.filter(|(_, member)| !member.is_null() && *member != json!({}) && *member != json!([])).collect()
        }
        Value::Array(items) => items.iter().map(without_empty).collect(),
        other => other.clone(),
    }
}

#[test]
fn every_value_of_a_stored_mark_is_still_owned() {
    for Stored { title, object, .. } in stored_workloads() {
        let written = object["metadata"]["annotations"]["plimsoll.dev/applied"].as_str().unwrap_or("{}");
        let written: BTreeMap<String, Value> = serde_json::from_str(written).unwrap();
        let keys: Vec<&String> = written.keys().filter(|key| key.contains('/')).collect();
        assert_eq!(ownership::still_owned(&object).entries.len(), keys.len(), "{title}: {keys:?}");
    }
}

#[test]
fn a_stored_workload_applied_alone_restarts_nothing() {
    for stored in stored_workloads() {
        assert_restarts_nothing(&stored, &stored.object, &[]);
        let mut without_mark = (*stored.object).clone();
        Mark::remove(&mut without_mark);
        assert_restarts_nothing(&stored, &without_mark, &[]);
    }
}

#[test]
fn the_users_manifest_applied_again_restarts_nothing() {
    let Some(corpus) = corpus("the_users_manifest_applied_again_restarts_nothing") else { return };
    for stored in stored_workloads() {
        let mut objects = documents(&read(corpus.join(&stored.case).join("objects.yaml")));
        objects.retain(Value::is_object);
        for object in &mut objects {
            object["metadata"]["namespace"] = stored.object["metadata"]["namespace"].clone();
        }
        let index = objects.iter().position(|object| ObjectRef::of(object) == ObjectRef::of(&stored.object));
        let manifest = objects.remove(index.unwrap());
        assert_restarts_nothing(&stored, &manifest, &objects);
        assert_restarts_nothing(&stored, &stored.object, &objects);
    }
}

#[test]
fn saved_findings_open_whole_in_every_format() {
    for release in RELEASES {
        let file = file_of(release, "findings.json");
        let saved: Value = serde_json::from_str(&read(&file)).unwrap();
        let shown = plimsoll(&["report", &file, "-o", "json"]).json();
        assert_contains(&shown, &saved, release);
        assert_eq!(shown["workloads"][0]["object"]["name"], "session-redis", "{release}");
        for format in ["text", "html", "markdown", "sarif", "junit", "csv"] {
            let answer = plimsoll(&["report", &file, "--by", "rule", "-o", format]);
            assert_eq!((answer.code, answer.err.as_str()), (0, ""), "{release} {format}");
            assert!(answer.out.contains("maxmemory-missing"), "{release} {format}: {}", answer.out);
            assert!(!answer.out.contains("January 1970") && !answer.out.contains("1970-01-01 "), "{release} {format}");
        }
    }
}

/// Fails where `shown` lacks or changes anything of `saved`. It may have more fields.
#[track_caller]
fn assert_contains(shown: &Value, saved: &Value, at: &str) {
    match (shown, saved) {
        (Value::Object(_), Value::Object(members)) => {
            members.iter().for_each(|(key, member)| assert_contains(&shown[key], member, &format!("{at}/{key}")));
        }
        (Value::Array(shown), Value::Array(saved)) => {
            assert_eq!(shown.len(), saved.len(), "{at}");
            shown.iter().zip(saved).for_each(|(shown, saved)| assert_contains(shown, saved, at));
        }
        _ => assert_eq!(shown, saved, "{at}"),
    }
}

#[test]
fn saved_findings_of_different_releases_are_compared() {
    let [old, new] = RELEASES.map(|release| file_of(release, "findings.json"));
    let counts = |one: &str, other: &str| {
        let summary = plimsoll(&["report", "diff", one, other, "-o", "json"]).json()["summary"].take();
        ["new", "fixed", "gone", "unchanged"].map(|status| summary[status].as_u64().unwrap())
    };
    // The later release has one more rule that speaks: maxmemory-policy-missing.
    assert_eq!(counts(&old, &new), [1, 0, 0, 7]);
    assert_eq!(counts(&new, &old), [0, 1, 0, 7]);
    assert_eq!(counts(&old, &old), [0, 0, 0, 7]);
    assert_eq!(counts(&new, &new), [0, 0, 0, 8]);
    let trend = plimsoll(&["report", &new, &old]).out;
    let rows: Vec<&str> = trend.lines().skip_while(|line| !line.contains("over time")).skip(1).collect();
    assert!(rows[0].contains("undated") && rows[1].contains("2026-12-25"), "{trend}");
}

#[test]
fn a_damaged_report_of_the_first_release_is_refused() {
    for text in [r#"{"version": 1}"#, r#"{"version": 1, "findings": [7], "summary": 7}"#, "[1]"] {
        let answer = piped(&["report", "/dev/stdin"], text);
        assert_eq!(answer.code, 2, "{text}");
        assert!(answer.err.contains("is not a report"), "{text}: {}", answer.err);
    }
}
