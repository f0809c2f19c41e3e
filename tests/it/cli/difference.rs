//! `plimsoll report diff`: stages that share names are told apart, and a value that moves the wrong way is worse.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::command::{conforms, plimsoll};
use crate::support::policy::file_with_only;
use crate::support::statefulset::{StatefulSet, statefulset};

const RULES: [&str; 4] =
    ["maxmemory-missing", "maxmemory-above-ratio", "memory-request-below-limit", "probe-timeout-short"];

fn cache(maxmemory: &str) -> StatefulSet {
    statefulset("cache").args(&["--maxmemory", maxmemory])
}

/// Writes the files into a new folder, and saves what `check` finds there.
fn save(root: &Path, folder: &str, files: &[(&str, StatefulSet)]) -> String {
    for (name, set) in files {
        let file = root.join(folder).join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, set.clone().build().to_string()).unwrap();
    }
    let (saved, policy) = (root.join(format!("{folder}.json")), file_with_only("baseline", &RULES));
    let answer = plimsoll(&["check", root.join(folder).to_str().unwrap(), "--policy", &policy, "-o", "json"]);
    conforms(&answer.json(), "check.schema.json");
    fs::write(&saved, answer.out).unwrap();
    saved.to_str().unwrap().to_owned()
}

/// Returns each status with the file of its finding, and the exit code.
fn diff(root: &Path, old: &str, new: &str) -> (Vec<String>, i32) {
    let answer = plimsoll(&["report", "diff", old, new, "-o", "json"]);
    let mut changes = Vec::new();
    for one in answer.json()["findings"].as_array().unwrap() {
        let file = Path::new(one["finding"]["workloadFile"].as_str().unwrap()).strip_prefix(root).unwrap();
        changes.push(format!("{} {}", one["status"].as_str().unwrap(), file.display()));
    }
    (changes, answer.code)
}

#[test]
fn fix_in_one_environment_does_not_hide_a_new_finding_in_another() {
    for [staging, prod, prod_later] in [
        ["staging/cache.yaml", "prod/cache.yaml", "prod/cache.yaml"],
        ["staging/redis/a.yaml", "prod/redis/a.yaml", "envs/prod/redis/a.yaml"],
        ["staging/cache.yaml", "prod/cache.yaml", "prod/renamed.yaml"],
        ["staging.yaml", "prod.yaml", "prod.yaml"],
    ] {
        let root = tempfile::tempdir().unwrap();
        let old = save(root.path(), "old", &[(staging, cache("0")), (prod, cache("192mb"))]);
        let new = save(root.path(), "new", &[(staging, cache("192mb")), (prod_later, cache("0"))]);
        let expected = vec![format!("new new/{prod_later}"), format!("fixed old/{staging}")];
        assert_eq!(diff(root.path(), &old, &new), (expected, 14));
        assert!(plimsoll(&["report", "diff", &old, &new]).out.contains(prod_later));
    }
}

#[test]
fn moved_file_leaves_its_finding_unchanged() {
    let root = tempfile::tempdir().unwrap();
    let old = save(root.path(), "old", &[("a/cache.yaml", cache("0"))]);
    let new = save(root.path(), "new", &[("b/redis.yaml", cache("0"))]);
    assert_eq!(diff(root.path(), &old, &new), (vec!["unchanged new/b/redis.yaml".to_owned()], 0));
}

#[test]
fn finding_further_from_the_allowed_value_has_status_worse() {
    let probe = |seconds: u32| {
        cache("512mb").container("livenessProbe", json!({"exec": {"command": ["true"]}, "timeoutSeconds": seconds}))
    };
    for (bad, worse) in [
        (cache("2gb"), cache("70gb")),
        (cache("2gb"), cache("2gb").limit("512Mi")),
        (cache("512mb").request("256Mi"), cache("512mb").request("64Mi")),
        (probe(3), probe(2)),
    ] {
        let root = tempfile::tempdir().unwrap();
        let (bad, worse) =
            (save(root.path(), "bad", &[("a.yaml", bad)]), save(root.path(), "worse", &[("a.yaml", worse)]));
        let (changes, code) = diff(root.path(), &bad, &worse);
        assert!(changes == ["worse worse/a.yaml"] && code > 10, "{changes:?}");
        assert_eq!(diff(root.path(), &worse, &bad), (vec!["unchanged bad/a.yaml".to_owned()], 0));
    }
}

#[test]
fn report_without_the_gaps_field_is_still_compared() {
    let root = tempfile::tempdir().unwrap();
    let old = save(root.path(), "old", &[("a.yaml", cache("2gb").request("256Mi"))]);
    let mut report: Value = serde_json::from_slice(&fs::read(&old).unwrap()).unwrap();
    assert!(report.as_object_mut().unwrap().remove("gaps").is_some());
    fs::write(&old, report.to_string()).unwrap();
    let same = save(root.path(), "same", &[("a.yaml", cache("2gb").request("256Mi"))]);
    assert_eq!(diff(root.path(), &old, &same), (vec!["unchanged same/a.yaml".to_owned(); 2], 0));
    let new = save(root.path(), "new", &[("a.yaml", cache("70gb").request("256Mi"))]);
    let mut changes = diff(root.path(), &old, &new).0;
    changes.sort();
    assert_eq!(changes, ["unchanged new/a.yaml", "worse new/a.yaml"]);
}
