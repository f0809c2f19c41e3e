//! The main job on what people really install: each server gets its maxmemory, and nothing is denied on an assumption.

use std::fs;

use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll, root};
use crate::support::namespace::Namespace;
use crate::support::policy::{file_with_only, policy_file};
use crate::support::releases::{Release, chart_cases, documents, rendered_charts};

/// Under `baseline`, each server of one limit gets the same maxmemory, whether it saves or not.
const CHECK_BY_RATIO: [&str; 2] = ["check", "--profile=baseline"];

fn case(name: &str) -> Release {
    chart_cases().into_iter().find(|case| case.name == name).unwrap()
}

fn text_of(release: &Release) -> String {
    fs::read_to_string(root().join(&release.path)).unwrap()
}

fn run(words: &[&str], manifests: &str) -> Value {
    piped(&[words, &["-n", "app", "-o", "json", "-"]].concat(), manifests).json()
}

fn findings_of<'a>(report: &'a Value, rule: &str) -> Vec<&'a Value> {
    report["findings"].as_array().unwrap().iter().filter(|finding| finding["rule"] == rule).collect()
}

#[test]
fn complex_start_scripts_get_a_maxmemory_fix_that_states_its_assumptions() {
    for (name, place, assumption) in [
        ("ha-1-regex-spends-budget", "to args", None),
        ("ha-2-eval-of-indexed-name", "to args", None),
        ("ha-3-address-from-a-lookup", "to args", None),
        ("ha-4-sed-on-a-partly-known-file", "to args", None),
        ("inline-branches", "to the start script", Some("a password is one word")),
        ("inline-file-built-by-init", "to the start script", None),
        ("inline-old-cluster-image", "to the start script", None),
        ("inline-subpath-file", "to the start script", None),
        ("inline-without-file", "to the start script", None),
        ("one-word-option-on-a-newer-version", "to args", Some("options are read as in the newest version")),
        ("option-and-secret-in-one-word", "to args", Some("a password is one word")),
        ("password-through-a-function", "to args", Some("a password is one word")),
        ("tangled-init-script", "to args", Some("no script sets a directive without naming it")),
        ("undeclared-name-in-announce", "` to node.conf", Some("undeclared variables are unset")),
        ("undeclared-password-file", "` to node.conf", Some("undeclared variables are unset")),
    ] {
        let manifests = text_of(&case(name));
        let report = run(&CHECK_BY_RATIO, &manifests);
        let [finding] = findings_of(&report, "maxmemory-missing")[..] else { panic!("{name}: {report:#}") };
        assert_eq!(finding["action"], "mutate", "{name}: {finding:#}");
        assert!(finding["fix"]["patches"].to_string().contains("384mb"), "{name}: {finding:#}");
        let said = format!("{} {}", finding["message"], finding["fix"]["description"]);
        assert!(said.contains(place), "{name}: {said}");
        let assumed = run(&["inspect"], &manifests)["workloads"][0]["assumed"].to_string();
        match assumption {
            Some(words) => assert!(said.contains(words) && assumed.contains(words), "{name}: {said} {assumed}"),
            None => assert!(!said.contains("assuming") && assumed == "[]", "{name}: {said} {assumed}"),
        }
    }
}

#[test]
fn finding_based_on_an_assumption_warns_instead_of_denying() {
    let production = file_with_only("production", &["maxmemory-above-ratio"]);
    let custom = policy_file(
        "small-maxmemory",
        "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: small}\nspec:\n  customRules:\n  \
         - {name: small, action: deny, message: too large, expression: \"!has(workload.maxmemory_bytes)\"}\n",
    );
    for (rest, action) in [("", "deny"), (" $UNDECLARED", "warn")] {
        let script = format!("exec redis-server --maxmemory 1gb{rest}");
        let container = json!({"name": "redis", "image": "redis:7.4", "command": ["sh", "-c", script],
            "resources": {"limits": {"memory": "256Mi"}}});
        let pod =
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {"containers": [container]}});
        for (policy, rule) in [(&production, "maxmemory-above-ratio"), (&custom, "custom/small/small")] {
            let report = run(&["check", "--policy", policy], &pod.to_string());
            assert_eq!(findings_of(&report, rule)[0]["action"], action, "{script}: {report:#}");
        }
    }
}

#[test]
fn multiple_servers_in_one_container_get_no_maxmemory_patch() {
    for script in
        ["redis-server & redis-server --port 6380; wait", "for p in 1 2; do redis-server --port $p & done; wait"]
    {
        let manifests =
            text_of(&case("inline-without-file")).replace("redis-server --requirepass $REDIS_PASSWORD", script);
        let report = run(&["check"], &manifests);
        assert!(
            findings_of(&report, "maxmemory-missing").iter().all(|finding| finding["action"] != "mutate"),
            "{report:#}"
        );
    }
}

#[test]
fn maxmemory_in_an_inline_script_is_owned_until_the_user_sets_it() {
    let with = |limit: &str, options: &str| {
        let text = text_of(&case("inline-without-file")).replace("512Mi", limit);
        documents(&text.replace("$REDIS_PASSWORD'", &format!("$REDIS_PASSWORD{options}'"))).remove(0)
    };
    let options = |object: &Value| {
        let script = object["spec"]["template"]["spec"]["containers"][0]["args"][1].as_str().unwrap();
        script.strip_prefix("redis-server --requirepass $REDIS_PASSWORD").unwrap().to_owned()
    };
    let mut namespace = Namespace::with_only("baseline", &["maxmemory-missing"]);
    let (created, _) = namespace.apply(&with("512Mi", ""), None);
    assert_eq!(options(&created), " --maxmemory 384mb");
    assert_eq!(namespace.apply(&with("512Mi", ""), Some(&created)).0, created);
    assert_eq!(options(&namespace.apply(&with("1Gi", ""), Some(&created)).0), " --maxmemory 768mb");
    assert_eq!(options(&namespace.apply(&with("512Mi", " --hz 20"), Some(&created)).0), " --hz 20 --maxmemory 384mb");
    assert_eq!(options(&namespace.apply(&with("512Mi", " --maxmemory 99mb"), Some(&created)).0), " --maxmemory 99mb");

    let file = policy_file("inline-script-stored", &created.to_string());
    let why = plimsoll(&["why", "deployment/store", "-f", &file]);
    assert!(
        why.out.split_whitespace().collect::<Vec<_>>().join(" ").contains("the inline script"),
        "{}{}",
        why.out,
        why.err
    );
    let values = plimsoll(&["generate", "values", "deployment/store", "-f", &file]);
    assert!(values.out.contains("$REDIS_PASSWORD --maxmemory 384mb"), "{}{}", values.out, values.err);
    let literal = policy_file("inline-script-literal", &created.to_string().replace("$REDIS_PASSWORD", "hunter2"));
    let values = plimsoll(&["generate", "values", "deployment/store", "-f", &literal]);
    assert!(!values.out.contains("hunter2") && values.out.contains("append `--maxmemory 384mb`"), "{}", values.out);
    assert!(values.code == 1 && values.err.contains("do NOT include maxmemory"), "{}", values.err);
}

#[test]
#[ignore = "needs ../shared/charts"]
fn maxmemory_of_public_charts_matches_truth_json() {
    let releases = rendered_charts("maxmemory_of_public_charts_matches_truth_json");
    let Some(first) = releases.first() else { return };
    let truths = fs::read_to_string(root().join(first.path.with_file_name("truth.json"))).unwrap();
    let truths: Value = serde_json::from_str(&truths).unwrap();
    for release in releases {
        let (name, manifests) = (&release.name, text_of(&release));
        let (models, report) = (run(&["inspect"], &manifests), run(&CHECK_BY_RATIO, &manifests));
        assert!(!models.to_string().contains(plimsoll::budget::NEEDS), "{name} spends the budget");
        for truth in truths[name].as_array().unwrap() {
            let (kind, workload) = truth["workload"].as_str().unwrap().split_once('/').unwrap();
            if !matches!(kind, "StatefulSet" | "Deployment") {
                continue; // An operator's resource.
            }
            let missing = findings_of(&report, "maxmemory-missing");
            let finding = missing.iter().find(|finding| finding["workload"]["name"] == workload);
            let patches =
                finding.filter(|finding| finding["action"] == "mutate").map(|finding| &finding["fix"]["patches"]);
            let is_given = patches.is_some_and(|patches| patches.to_string().contains("384mb"));
            assert_eq!(truth["should_get_maxmemory"], is_given, "{name}: {workload}: {finding:#?}");
            if truth["maxmemory_bytes"].as_u64().is_some_and(|bytes| bytes > 0) {
                let model = models["workloads"].as_array().unwrap().iter().find(|model| model["name"] == workload);
                assert_eq!(model.unwrap()["maxmemory_bytes"], truth["maxmemory_bytes"], "{name}: {workload}");
            }
        }
    }
}

#[test]
#[ignore = "needs ../shared/charts"]
fn production_denies_redis_ha_with_maxmemory_above_its_limit() {
    let releases = rendered_charts("production_denies_redis_ha_with_maxmemory_above_its_limit");
    for release in releases.iter().filter(|release| matches!(release.name.as_str(), "redis-ha" | "argocd-helm-ha")) {
        let manifests = text_of(release).replace("maxmemory 0", "maxmemory 1gb");
        let report = run(&["check", "--profile", "production"], &manifests);
        assert_eq!(findings_of(&report, "maxmemory-above-ratio")[0]["action"], "deny", "{}", release.name);
        let limits = findings_of(&report, "memory-limit-missing");
        assert!(limits.iter().all(|finding| finding["action"] != "deny"), "{limits:#?}");
    }
}
