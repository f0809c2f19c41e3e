//! `plimsoll check`: what it reads, where findings are, exit codes, the JSON contract.

use std::fs;
use std::slice::from_ref;

use serde_json::{Value, json};

use crate::support::command::{Answer, conforms, piped, plimsoll};
use crate::support::policy::file_with_only;
use crate::support::statefulset::{StatefulSet, config_map, headless_service, statefulset};

const LEDGER: &str = "tests/fixtures/check/ledger.yaml";

/// What these tests speak of: a finding of high, of medium and of low severity. All other rules are off.
pub(super) const RULES: [&str; 3] =
    ["maxmemory-missing", "governing-service-missing", "governing-service-not-headless"];

/// A standalone server with nothing wrong.
pub(super) fn good(name: &str) -> StatefulSet {
    statefulset(name).args(&["--maxmemory", "512mb"])
}

/// The same without a maxmemory: a finding of high severity.
fn unbounded(name: &str) -> StatefulSet {
    statefulset(name).args(&[])
}

/// The governing Service with a cluster IP: a finding of low severity.
pub(super) fn service_with_address(name: &str) -> Value {
    let mut service = headless_service(name);
    service["spec"]["clusterIP"] = json!("10.0.0.1");
    service
}

pub(super) fn stream(objects: &[Value]) -> String {
    objects.iter().map(|object| format!("---\n{object}\n")).collect()
}

/// `check` of these objects under the policy that has [`RULES`] alone.
pub(super) fn check(objects: &[Value], arguments: &[&str]) -> Answer {
    check_by_any_policy(objects, &[&["--policy", &file_with_only("baseline", &RULES)], arguments].concat())
}

pub(super) fn check_by_any_policy(objects: &[Value], arguments: &[&str]) -> Answer {
    piped(&[&["check", "-"], arguments].concat(), stream(objects))
}

/// Likewise of files.
pub(super) fn check_files(paths: &[&str], arguments: &[&str]) -> Answer {
    let policy = file_with_only("baseline", &RULES);
    plimsoll(&[&["check", "--policy", &policy], paths, arguments].concat())
}

/// The rules of all findings, in order.
pub(super) fn rules(answer: &Answer) -> Vec<String> {
    let json = answer.json();
    let rule = |finding: &Value| finding["rule"].as_str().unwrap().to_owned();
    json["findings"].as_array().unwrap().iter().map(rule).collect()
}

/// The finding of a rule.
#[track_caller]
pub(super) fn finding(answer: &Answer, rule: &str) -> Value {
    let json = answer.json();
    let found = json["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule);
    found.unwrap_or_else(|| panic!("no {rule} in {}", answer.out)).clone()
}

#[track_caller]
pub(super) fn exits(answer: &Answer, code: i32) {
    assert_eq!(answer.code, code, "{}{}", answer.out, answer.err);
}

#[test]
fn text_output_matches_the_snapshot() {
    let rules = ["maxmemory-above-ratio", "probe-timeout-short", "governing-service-not-headless"];
    let policy = file_with_only("baseline", &rules);
    let answer = plimsoll(&["check", LEDGER, "--policy", &policy]);
    exits(&answer, 14);
    insta::assert_snapshot!("text_for_people", answer.out.replace(&policy, "policy.yaml"));
    assert_eq!(answer.err, "");
}

#[test]
fn json_output_matches_its_schema_and_expected_fields() {
    let answer = plimsoll(&["check", "-o", "json", LEDGER]);
    let json = answer.json();
    conforms(&json, "check.schema.json");
    let above = finding(&answer, "maxmemory-above-ratio");
    assert_eq!(
        above["object"],
        json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": "shop", "name": "ledger"})
    );
    assert_eq!((&above["at"], &above["inner"]["line"]), (&json!("/data/redis.conf"), &json!(4)));
    assert_eq!((&above["file"], &above["line"]), (&json!(LEDGER), &json!(12)));
    assert_eq!(above["workload"]["name"], "ledger");
    let fix = &finding(&answer, "probe-timeout-short")["fix"];
    assert_eq!(fix["applicability"], "safe");
    let patch =
        json!([{"op": "replace", "path": "/spec/template/spec/containers/0/livenessProbe/timeoutSeconds", "value": 5}]);
    assert_eq!(fix["patches"][0]["patch"], patch);
    assert_eq!(json["summary"]["byRule"]["probe-timeout-short"], 1);
    assert_eq!(json["summary"]["objects"], 3);
}

#[test]
fn json_with_unknown_suppressed_or_no_findings_matches_the_schema() {
    let mut hidden = statefulset("hidden").args(&["/conf/redis.conf"]).build();
    hidden["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "governing-service-missing"});
    let answer = check(&[hidden], &["-o", "json"]);
    let json = answer.json();
    conforms(&json, "check.schema.json");
    assert!(json["findings"].as_array().unwrap().iter().any(|finding| finding["needs"].is_string()));
    assert_eq!(json["summary"]["suppressed"], 1);
    assert!(json["summary"]["unknown"].as_u64().unwrap() > 0);
    conforms(&check(&[], &["-o", "json"]).json(), "check.schema.json");
}

#[test]
fn stdin_file_and_list_input_give_the_same_findings() {
    let text = fs::read_to_string(crate::support::command::root().join(LEDGER)).unwrap();
    let file = plimsoll(&["check", "-o", "json", LEDGER]);
    let pipe = piped(&["check", "-o", "json"], text.as_str());
    let lines = |text: &str| text.lines().filter(|line| !line.contains("\"time\": ")).collect::<Vec<_>>().join("\n");
    assert_eq!(lines(&pipe.out.replace("<stdin>", LEDGER)), lines(&file.out));
    let documents: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": documents});
    let list = piped(&["check", "-o", "json", "-"], format!("{list:#}"));
    assert_eq!(rules(&list), rules(&file));
    assert_eq!(list.code, file.code);
    // In the List's own text: the maxmemory is on one line with its whole ConfigMap key.
    let line = finding(&list, "maxmemory-above-ratio")["line"].as_u64().unwrap();
    let text = format!("{:#}", json!({"apiVersion": "v1", "kind": "List", "items": documents}));
    assert!(text.lines().nth(usize::try_from(line).unwrap() - 1).unwrap().contains("maxmemory 1000mb"));
}

#[test]
fn exit_codes_follow_the_highest_finding_and_the_threshold() {
    let good = good("a").build();
    let service = headless_service("a");
    exits(&check(&[good.clone(), service.clone()], &[]), 0);
    let mut unnamed = good.clone();
    unnamed["spec"]["serviceName"] = json!("");
    exits(&check(from_ref(&unnamed), &[]), 13); // No governing Service: medium for a standalone server.
    exits(&check(from_ref(&unnamed), &["--threshold", "high"]), 0);
    exits(&check(from_ref(&good), &[]), 0); // Low: it may be in another file.
    exits(&check(from_ref(&good), &["--threshold", "low"]), 12);
    exits(&check(from_ref(&unnamed), &["--no-exit-codes", "--strict", "--require-workloads"]), 0);
    exits(&check(&[unbounded("a").build(), service], &[]), 14);
    let info = [good, service_with_address("a")];
    exits(&check(&info, &[]), 0);
    exits(&check(&info, &["--threshold", "info", "--mode", "observe"]), 11);
}

#[test]
fn unknown_facts_are_info_and_under_strict_an_error() {
    let hidden = [statefulset("a").args(&["/conf/redis.conf"]).build(), headless_service("a")];
    exits(&check(&hidden, &[]), 0);
    exits(&check(&hidden, &["--threshold", "info"]), 11);
    exits(&check(&hidden, &["--strict"]), 1);
    let sound = [good("a").build(), headless_service("a")];
    exits(&check(&sound, &["--strict"]), 0);
    let broken = format!("{}---\na: [\n", stream(&sound));
    let policy = file_with_only("baseline", &RULES);
    exits(&piped(&["check", "--policy", &policy], broken.as_str()), 0);
    exits(&piped(&["check", "--policy", &policy, "--strict"], broken), 1);
}

#[test]
fn empty_or_unreadable_input_exits_3() {
    for input in ["", "a: 1\n", "# only a comment\n", "{{ template }}\n", "\u{0}"] {
        exits(&piped(&["check"], input), 3);
        exits(&piped(&["inspect"], input), 3);
    }
    exits(&check(&[headless_service("a")], &[]), 0);
    exits(&check(&[headless_service("a")], &["--require-workloads"]), 3);
    let answer = plimsoll(&["check", "absent.yaml"]);
    exits(&answer, 3);
    assert_eq!(answer.err, "plimsoll: absent.yaml: there is no such file or folder\n");
    let answer = plimsoll(&["check", "absent.yaml", LEDGER]);
    exits(&answer, 14);
    assert!(answer.err.contains("absent.yaml"));
    exits(&plimsoll(&["check", "absent.yaml", LEDGER, "--strict"]), 1);
}

#[test]
fn invalid_arguments_exit_2_regardless_of_findings() {
    for wrong in [
        &["check", LEDGER, "--profile", "strict"][..],
        &["check", LEDGER, "--policy", "absent.yaml"],
        &["check", LEDGER, "--threshold", "severe"],
        &["check", LEDGER, "-o", "yaml"],
        &["check", LEDGER, "--no-exit-codes", "--profile", "strict"],
        &["check", LEDGER, "--nonsense"],
    ] {
        let answer = plimsoll(wrong);
        exits(&answer, 2);
        assert_eq!(answer.out, "");
        assert!(!answer.err.is_empty());
    }
}

/// A typo in a pipeline must not look like a clean bill.
#[test]
fn missing_path_fails_the_run_but_broken_yaml_only_under_strict() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let sound = file("sound.yaml", &stream(&[good("a").build(), headless_service("a")]));
    let broken = file("broken.yaml", "apiVersion: v1\nkind: Secret\ndata: [");
    exits(&check_files(&[&sound], &[]), 0);
    let absent = check_files(&[&sound, "nowhere.yaml"], &[]);
    exits(&absent, 2);
    assert!(absent.err.contains("nowhere.yaml: there is no such file or folder"), "{}", absent.err);
    assert!(absent.out.contains("1 Redis workload in 2 objects: 1 unreadable"), "{}", absent.out);
    exits(&check_files(&["nowhere.yaml"], &[]), 3);
    exits(&plimsoll(&["policy", "impact", "production", &sound, "nowhere.yaml"]), 2);
    let unreadable = check_files(&[&sound, &broken], &[]);
    exits(&unreadable, 0);
    assert!(unreadable.out.contains("1 unreadable") && !unreadable.out.contains("nothing wrong"), "{}", unreadable.out);
    exits(&check_files(&[&sound, &broken], &["--strict"]), 1);
}

#[test]
fn unapplied_policies_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let policy = folder.path().join("policy.yaml");
    let text = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: gold}\n\
                spec: {match: {namespaceSelector: {matchLabels: {team: a}}}, rules: {governing-service-missing: off}}\n";
    fs::write(&policy, text).unwrap();
    let policy = policy.to_str().unwrap();
    let object = good("a").namespace("shop").build();
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    let unknown = check_by_any_policy(from_ref(&object), &["-o", "json", "--policy", policy]);
    assert_eq!(finding(&unknown, "governing-service-missing")["action"], "warn", "as bounded has it");
    let said =
        "policy gold selects namespaces by label, but those of shop are not known here, so policy bounded applies";
    assert!(unknown.err.contains(said), "{}", unknown.err);
    let manifest = folder.path().join("set.yaml");
    fs::write(&manifest, stream(from_ref(&object))).unwrap();
    let manifest = manifest.to_str().unwrap();
    let impact = plimsoll(&["policy", "impact", policy, manifest]);
    assert!(impact.err.contains(said), "{}", impact.err);
    let trial = plimsoll(&["try", manifest, "--policy", policy]);
    assert!(
        format!("{}{}", trial.out, trial.err).replace('\n', " ").contains("policy gold selects namespaces by label"),
        "{}",
        trial.out
    );
    let known = check_by_any_policy(&[object.clone(), namespace], &["-o", "json", "--policy", policy]);
    assert_eq!(known.err, "", "it has no such label");
    assert_eq!(finding(&known, "governing-service-missing")["action"], "warn");
    let own: Value = serde_saphyr::from_str(text).unwrap();
    let own = check_by_any_policy(&[object, own], &[]);
    assert!(own.err.contains("RedisPolicy gold does not count here"), "{}", own.err);
}

#[test]
fn profiles_and_policies_choose_the_action() {
    let action_on = |rule: &str, arguments: &[&str]| {
        let object = statefulset("a").args(&["--maxmemory", "1gb"]).build();
        let answer = check_by_any_policy(&[object], &[&["-o", "json"], arguments].concat());
        finding(&answer, rule)["action"].as_str().unwrap().to_owned()
    };
    let action = |arguments: &[&str]| action_on("maxmemory-above-ratio", arguments);
    assert_eq!(action(&[]), "deny");
    assert_eq!(action(&["--profile", "baseline"]), "warn");
    assert_eq!(action(&["--mode", "observe"]), "audit");
    let capped = action_on("governing-service-missing", &["--profile", "production"]);
    assert_eq!(capped, "warn", "admission denies nothing by this rule");
    let answer =
        check_by_any_policy(&[good("a").build()], &["-o", "json", "--policy", &file_with_only("baseline", &[])]);
    assert_eq!(answer.json()["findings"], json!([]), "off is not reported");
}

#[test]
fn maxmemory_fix_is_unsafe_for_an_object_with_a_uid() {
    let trust = |object: &Value| {
        let answer = check(&[object.clone(), headless_service("a")], &["-o", "json"]);
        let fix = &finding(&answer, "maxmemory-missing")["fix"];
        assert_eq!(fix["patches"].as_array().unwrap().len(), 1);
        fix["applicability"].as_str().unwrap().to_owned()
    };
    let mut object = unbounded("a").build();
    assert_eq!(trust(&object), "safe");
    // `kubectl get -o yaml`: a first maxmemory may evict keys of a data set that is there.
    object["metadata"]["uid"] = json!("5f8a");
    assert_eq!(trust(&object), "unsafe");
}

#[test]
fn piped_output_has_no_escape_sequences() {
    let object = unbounded("a").container("name", json!("\u{1b}[31mred\u{7}")).build();
    for command in [&["check"][..], &["check", "--details"], &["inspect"]] {
        let answer = piped(command, stream(from_ref(&object)));
        assert!(answer.out.contains("red") && !answer.out.contains(['\u{1b}', '\u{7}']), "{}", answer.out);
    }
}

#[test]
fn check_and_inspect_never_print_passwords() {
    let object = statefulset("a")
        .args(&["/c/redis.conf", "--requirepass", "hunter2"])
        .container("env", json!([{"name": "REDIS_PASSWORD", "value": "hunter2"}]))
        .container("livenessProbe", json!({"exec": {"command": ["redis-cli", "-a", "hunter2", "ping"]}}))
        .volume("c", "/c", json!({"configMap": {"name": "c"}}))
        .build();
    for text in [
        "masterauth hunter2\n",
        "requirepass \"hunter2\n",
        "masterauth hunter2 hunter2\n",
        "user x on >hunter2 nonsense\n",
    ] {
        for command in [&["check"][..], &["check", "--details"], &["inspect"]] {
            for format in ["text", "json"] {
                let answer =
                    piped(&[command, &["-o", format]].concat(), stream(&[object.clone(), config_map("c", text)]));
                assert!(answer.out.contains("StatefulSet"), "{}", answer.out);
                assert!(!format!("{}{}", answer.out, answer.err).contains("hunter2"), "{text}: {}", answer.out);
            }
        }
    }
    // An error in the text itself.
    let answer = piped(
        &["check"],
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  a: 'hunter2\n  b: [hunter2\n",
    );
    assert!(!answer.err.is_empty() && !answer.err.contains("hunter2"), "{}", answer.err);
}
