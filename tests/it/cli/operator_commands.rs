//! `why`, `generate values`, `policy impact`, exceptions and reports for operators' resources.

use serde_json::{Value, json};

use crate::support::command::piped;
use crate::support::namespace::Namespace;
use crate::support::operators::{edited, resource, resources_to_fix};
use crate::support::policy::{file_with_only, only, policy_file};
use crate::support::releases::documents;

const REQUEST: &str = "memory-request-below-limit";
const RULES: [&str; 3] = [REQUEST, "maxmemory-missing", "probe-timeout-short"];

fn admitted(resource: &Value) -> Value {
    (*Namespace::with_only("baseline", &RULES).apply(resource, None).0).clone()
}

#[test]
fn why_names_the_fields_that_were_written() {
    let mut stored = admitted(&resource("failover"));
    let why = |stored: &Value| piped(&["why", "redisfailover/failover", "-f", "-"], stored.to_string()).out;
    let said = why(&stored);
    for line in [
        "RedisFailover shop/failover: Plimsoll wrote:",
        "  spec.redis: maxmemory = 768mb",
        "75% of the limit 1Gi, added to spec.redis.command",
        "  spec.sentinel: resources.requests.memory = 128Mi",
    ] {
        assert!(said.contains(line), "{line}: {said}");
    }
    stored["spec"]["redis"]["command"][3] = json!("500mb");
    assert!(why(&stored).contains("drifted: maxmemory 500mb"), "{}", why(&stored));
}

#[test]
fn why_and_generate_values_name_a_start_value_until_the_owner_has_one() {
    let file = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "own", "namespace": "shop"},
        "data": {"redis-additional.conf": "maxmemory 100mb"}});
    let unmarked = edited(&resource("single"), "spec: {redisConfig: {dynamicConfig: [maxmemory 100mb]}}");
    let in_file = edited(&unmarked, "spec: {redisConfig: {additionalRedisConfig: own}}");
    let failover = edited(&resource("failover"), "spec: {redis: {customConfig: [maxmemory 100mb]}}");
    for (stored, place) in [
        (admitted(&resource("single")), Some("the file of additionalRedisConfig")),
        (unmarked, Some("the file of additionalRedisConfig")),
        (failover, Some("the options of spec.redis.command")),
        (in_file, None),
        (resource("single"), None),
        (admitted(&resource("failover")), None),
    ] {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": [stored, file]}).to_string();
        for command in [&["why"][..], &["generate", "values"]] {
            let out = piped(&[command, &["-A", "-f", "-"]].concat(), list.as_str()).out;
            let named = out.lines().find_map(|line| line.split_once("before an uninstall, write one into "));
            assert_eq!(named.map(|(_, place)| place), place, "{stored}: {out}");
        }
    }
}

#[test]
fn a_manifest_with_the_generated_values_needs_no_fix() {
    for mut resource in resources_to_fix().into_iter().filter(|one| one["metadata"]["name"] != "replicated") {
        let stored = admitted(&resource);
        let answer = piped(&["generate", "values", "-"], stored.to_string());
        json_patch::merge(&mut resource, &documents(&answer.out)[0]);
        let ours = "{spec: {kubernetesConfig: {ignoreAnnotations: null}}}";
        assert_eq!(edited(&resource, ours)["spec"], edited(&stored, ours)["spec"], "{}", answer.out);
    }
}

#[test]
fn generated_values_include_user_directives_unless_one_is_a_password() {
    let harmless = admitted(&edited(&resource("single"), "{spec: {redisConfig: {dynamicConfig: [hz 20]}}}"));
    let answer = piped(&["generate", "values", "-"], harmless.to_string());
    assert_eq!(answer.code, 0, "{}", answer.err);
    assert_eq!(documents(&answer.out)[0]["spec"]["redisConfig"]["dynamicConfig"], json!(["hz 20", "maxmemory 768mb"]));

    let written = edited(&resource("single"), "{spec: {redisConfig: {dynamicConfig: [masterauth hunter2]}}}");
    let answer = piped(&["generate", "values", "-"], admitted(&written).to_string());
    assert!(answer.out.contains("# append `maxmemory 768mb` to spec.redisConfig.dynamicConfig"), "{}", answer.out);
    assert!(!answer.out.contains("hunter2"), "{}", answer.out);
    assert!(answer.code == 1 && answer.err.contains("do NOT include maxmemory"), "{}", answer.err);
}

#[test]
fn impact_lists_a_resource_once_and_counts_all_its_pods() {
    let policy = file_with_only("baseline", &[REQUEST]);
    for (name, mebibytes) in
        [("failover", 3_u64 * 768 + 3 * 64), ("nodes", 6 * 768), ("single", 768), ("replicated", 3 * 64)]
    {
        // A running workload gets a higher request only if its owner asks for it.
        let adopted = edited(&resource(name), "{metadata: {annotations: {plimsoll.dev/adopt: 'true'}}}");
        let impact =
            piped(&["policy", "impact", &policy, "--old", "none", "-o", "json", "-"], adopted.to_string()).json();
        assert_eq!(impact["workloads"].as_array().unwrap().len(), 1, "{impact:#}");
        assert_eq!(impact["namespaces"][0]["added_bytes"], mebibytes << 20, "{impact:#}");

        let stored = edited(&adopted, "{metadata: {uid: a}}").to_string();
        let audit = piped(&["audit", "--from-dump", "-", "--policy", &policy, "-o", "json"], stored);
        assert_eq!(audit.json()["rollouts"][0]["workload"]["name"], name, "{}", audit.out);
        assert_eq!(audit.json()["namespaces"][0]["added_bytes"], mebibytes << 20, "{}", audit.out);
        let saved = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&saved, audit.out).unwrap();
        let page = piped(&["report", saved.path().to_str().unwrap(), "-o", "html"], "");
        assert!(
            page.out.contains("patched for <strong>1<") && !page.out.contains("never rolled out"),
            "{name}: {}",
            page.err
        );
    }
}

#[test]
fn exception_for_a_custom_resource_covers_all_components() {
    let create =
        ["exception", "create", "rf/failover", "-n", "shop", "--in", "platform", "--for", "30d", "--reason", "a move"];
    let exception = piped(&[&create[..], &["--rule", REQUEST]].concat(), "").out;
    let policy = only("baseline", &[REQUEST], "exceptions: {namespaces: [platform]}");
    let file = policy_file("excepted-failover", &format!("{policy}---\n{exception}"));
    let report = piped(&["check", "-", "--policy", &file, "-o", "json"], resource("failover").to_string()).json();
    let findings = report["findings"].as_array().unwrap();
    assert_eq!(findings.len(), 2, "{report:#}");
    assert!(
        findings.iter().all(|finding| finding.to_string().contains("RedisPolicyException platform/")),
        "{report:#}"
    );
}
