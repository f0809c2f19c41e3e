//! The installed settings: what policies inherit or lower, and what `audit` and `policy` make of them.

use std::fs;

use serde_json::{Value, json};

use crate::support::command::{Answer, conforms, piped, plimsoll};
use crate::support::namespace::Namespace;
use crate::support::plans::policies_of;
use crate::support::releases::documents;
use crate::support::repository::Repository;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

const UNRELATED: &str = "{rules: {exporter-missing: 'off'}}";
const LAXER: &str = "{extends: baseline, writeTo: workload}";

fn policy(spec: &str) -> Value {
    let spec: Value = serde_saphyr::from_str(spec).unwrap();
    json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "mine"}, "spec": spec})
}

/// Returns a Redis that `production` denies and `baseline` admits.
fn redis(namespace: &str) -> Value {
    statefulset("cart").namespace(namespace).limit("128Mi").build()
}

fn namespace(name: &str, mode: Option<&str>) -> Value {
    let mut labels = json!({"kubernetes.io/metadata.name": name});
    if let Some(mode) = mode {
        labels["plimsoll.dev/mode"] = json!(mode);
    }
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})
}

/// Runs a command whose words hold no spaces.
fn run(command: &str, input: &Value) -> Answer {
    piped(&command.split_whitespace().collect::<Vec<_>>(), input.to_string())
}

fn installation(options: &[&str]) -> Vec<Value> {
    documents(&plimsoll(&[&["generate", "manifests", "--mode=observe", "--namespace=guard"], options].concat()).out)
}

fn audit(objects: &[Value], options: &str) -> Answer {
    run(&format!("audit --from-dump - {options}"), &json!(objects))
}

/// Shows the impact of a policy with this spec.
fn impact(spec: &str, options: &str) -> Answer {
    let repository =
        Repository::new(&[("policy.json", &policy(spec).to_string()), ("redis.json", &redis("shop").to_string())]);
    repository.plimsoll(&format!("policy impact policy.json redis.json {options}"))
}

#[test]
fn policy_inherits_the_installed_profile() {
    let objects = [redis("shop"), policy(UNRELATED)];
    let inherited = audit(&objects, "--profile production --fail-on deny");
    assert_eq!((inherited.code, inherited.err.as_str()), (14, ""));
    let named = [redis("shop"), policy("{extends: baseline}")];
    assert_eq!(audit(&named, "--profile production --fail-on deny").code, 0);
}

#[test]
fn policy_files_inherit_from_flags_and_from_the_settings() {
    let folder = tempfile::tempdir().unwrap();
    let [file, settings] = ["policy.yaml", "plimsoll.toml"].map(|name| folder.path().join(name).display().to_string());
    fs::write(&file, policy(UNRELATED).to_string()).unwrap();
    fs::write(&settings, "profile = 'production'\npolicy = ['policy.yaml']\n").unwrap();
    for options in [&["--policy", &file, "--profile=production"][..], &["--config", &settings]] {
        let checked =
            piped(&[&["check", "-", "--fail-on=deny", "-o", "json"], options].concat(), redis("shop").to_string());
        assert_eq!(checked.code, 14, "{}", checked.err);
        assert!(!checked.out.contains("exporter-missing"));
    }
}

#[test]
fn policy_check_warns_of_fields_weaker_than_the_installed_settings() {
    let strict = "--profile production --write-to pods";
    for (spec, options, fields) in [
        (UNRELATED, strict, ""),
        (UNRELATED, "--profile cache", "spec.extends"),
        (UNRELATED, "--profile baseline", ""),
        (UNRELATED, "", ""),
        (LAXER, strict, "spec.extends spec.writeTo"),
        ("{delivery: configmap}", strict, "spec.delivery"),
        ("{extends: baseline, match: {namespaces: []}}", strict, "spec.extends"),
        ("{extends: baseline, match: {namespaces: [dev]}}", strict, ""),
        ("{extends: resilient, writeTo: pods}", strict, ""),
    ] {
        let checked = run(&format!("policy check - {options}"), &policy(spec));
        let warned: Vec<&str> = checked.out.lines().filter_map(|line| line.split(": ").nth(2)).collect();
        assert_eq!((checked.code, warned.join(" ").as_str()), (0, fields), "{spec} {options}: {}", checked.out);
    }
}

#[test]
fn the_impact_shows_drift_and_lost_values() {
    let installed = "--profile resilient --write-to pods";
    let lowered = impact(LAXER, &format!("{installed} -o json")).json();
    conforms(&lowered, "impact.schema.json");
    let effects = &lowered["workloads"][0]["sideEffects"];
    assert!(effects["drifts"] == true && effects["lost"].to_string().contains("pubsub"), "{effects}");
    assert!(impact(LAXER, installed).out.contains("1 will drift, and 1 will lose"));
    assert!(impact(UNRELATED, installed).out.contains("1 workload: as before"));
    let uncached = impact(UNRELATED, "--profile cache").out;
    assert!(uncached.contains("no longer patched: maxmemory-policy-missing"), "{uncached}");
}

#[test]
fn the_forecast_starts_from_the_installed_settings() {
    let mut shop = Namespace::new(TestSettings::profile("baseline"));
    shop.policies = policies_of(&json!({"extends": "resilient", "writeTo": "pods"}));
    let (planned, _) = shop.apply(&redis("shop"), None);
    let mut objects = installation(&["--profile=resilient", "--write-to=pods"]);
    objects.push(Value::clone(&planned));
    assert!(!audit(&[Value::clone(&planned)], "").out.contains("drifts"), "the installation is unknown");
    assert_eq!(audit(&objects, "-o json").json()["sideEffects"], Value::Null);
    assert!(audit(&objects, "--write-to workload").out.contains("drifts from its manifest"));
    let with_policy = |spec: &str| audit(&[&objects[..], &[policy(spec)]].concat(), "-o json");
    let report = with_policy(LAXER).json();
    conforms(&report, "check.schema.json");
    assert_eq!(report["sideEffects"][0]["drifts"], true);
    assert_eq!(
        report["sideEffects"][0]["lost"],
        json!(["client-output-buffer-limit pubsub", "client-output-buffer-limit replica"])
    );
    assert_eq!(with_policy(UNRELATED).json()["sideEffects"], Value::Null, "this policy inherits everything");
}

#[test]
fn settings_mismatch_prints_matching_options_and_keeps_the_exit_code() {
    let mut objects = installation(&["--profile=production"]);
    objects.push(redis("shop"));
    let differing = audit(&objects, "--profile baseline --fail-on deny");
    assert_eq!((differing.code, differing.err.lines().count()), (0, 1), "{}", differing.err);
    assert_eq!(audit(&objects, differing.err.split('`').nth(1).unwrap()).err, "");

    let deployment = objects.iter().position(|object| object["kind"] == "Deployment").unwrap();
    let container = &mut objects[deployment]["spec"]["template"]["spec"]["containers"][0];
    container["args"] = json!(["serve"]);
    container["env"] = json!([{"name": "PLIMSOLL_PROFILE", "value": "cache"}]);
    assert!(audit(&objects, "--profile baseline").err.contains("use `--profile cache`"));
    objects[deployment]["metadata"]["namespace"] = json!("shop");
    assert_eq!(audit(&objects, "--profile baseline").err, "", "only the registered Deployment counts");
}

#[test]
fn audit_reports_mode_and_denials_per_namespace() {
    let mut objects = installation(&["--profile=production", "--enforce-label=plimsoll.dev/mode=enforce"]);
    objects.push(policy("{extends: baseline, match: {namespaces: [pilot, ready]}}"));
    let enforce = Some("enforce");
    for (name, mode) in [("pilot", enforce), ("ready", None), ("late", Some("warn")), ("kube-system", enforce)] {
        objects.extend([namespace(name, mode), redis(name)]);
    }
    let answer = audit(&objects, "");
    let expected = "Namespaces\n  mode enforce: pilot\n  mode observe, could be enforced without a denial: ready\n  \
                    mode observe, would meet denials if enforced: late (1 workload)\n\n";
    assert!(answer.out.contains(expected), "{}", answer.out);
    let idle = answer.err.lines().filter(|line| line.contains("has no effect"));
    let idle: Vec<&str> = idle.filter_map(|line| line.split(": ").nth(1)).collect();
    assert_eq!(idle, ["namespace kube-system", "namespace late"]);
    assert!(audit(&objects, "--profile production").out.contains(expected));
    assert!(audit(&objects, "--profile baseline").out.contains("without a denial: late, ready"));
    assert!(!audit(&objects, "-l app!=web").out.contains("could be enforced"), "a part says nothing of the whole");
    conforms(&audit(&objects, "-o json").json(), "check.schema.json");
}
