//! A server that a snapshot or a slow reader can kill was told so, by one model in every command.

use std::fs;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::support::command::{conforms, fix_stream, piped, plimsoll, root};
use crate::support::namespace::{Namespace, warns_of};
use crate::support::policy::{file_with_only, only, policies_with_only, policy_file};
use crate::support::releases::documents;
use crate::support::statefulset::{headless_service, statefulset};

const RULE: &str = "burst-exceeds-headroom";
const MEMORY_RULES: [&str; 3] = [RULE, "fork-headroom-thin", "maxmemory-missing"];

fn path(name: &str) -> String {
    format!("{}/tests/fixtures/survival/{name}.yaml", root().display())
}

fn read(name: &str) -> String {
    fs::read_to_string(path(name)).unwrap()
}

fn set_of(name: &str) -> Value {
    documents(&read(name)).into_iter().find(|object| object["kind"] == "StatefulSet").unwrap()
}

fn check(manifests: &str, options: &[&str]) -> Value {
    let report = piped(&[&["check", "-", "-o", "json"], options].concat(), manifests).json();
    conforms(&report, "check.schema.json");
    report
}

/// Lists the findings of some rules on one workload.
fn found<'a>(report: &'a Value, name: &str, rules: &[&str]) -> Vec<&'a Value> {
    let findings = report["findings"].as_array().unwrap().iter();
    findings.filter(|it| it["workload"]["name"] == name && rules.contains(&it["rule"].as_str().unwrap())).collect()
}

#[track_caller]
fn assert_has(text: &impl ToString, words: &str) {
    assert!(text.to_string().contains(words), "{words:?} is not in {}", text.to_string());
}

#[test]
fn snapshot_oom_write_rate_is_shown_by_check_inspect_and_size() {
    const FACT: &str = "OOM kill above about 4000 writes/s";
    let report = check(&read("saves-by-default"), &["--profile", "production"]);
    let [missing] = found(&report, "store", &MEMORY_RULES)[..] else { panic!("{report}") };
    assert_has(&missing["fix"], FACT);
    assert_has(&plimsoll(&["inspect", &path("saves-by-default")]).out, FACT);
    let models = plimsoll(&["inspect", &path("probe-slow-cpu"), "-o", "json"]).json();
    let slowed = json!([{"container": "redis", "writesPerSecond": 400, "maxmemoryBytes": 384 << 20}]);
    assert_eq!(models["workloads"][0]["snapshots"], slowed);
    let fixed = read("saves-by-default").replace("--requirepass", "--maxmemory, 384mb, --requirepass");
    assert_has(&piped(&["check", "-", "-o", "html"], fixed).out, FACT);
    let sizes = plimsoll(&["size", "--data", "768Mi", "--growth", "0", "--profile", "production"]).out;
    assert_has(&sizes, FACT);
    assert_has(&sizes, "Fragmentation is not counted");
    assert!(!plimsoll(&["inspect", &path("subscriber-buffer")]).out.contains("a save "), "nothing forks");
}

#[test]
fn policy_write_rate_is_reported_only_above_the_oom_threshold() {
    let fixed = read("saves-by-default").replace("--requirepass", "--maxmemory, 384mb, --requirepass");
    for (rate, count) in [(4000, 0), (4100, 1)] {
        let spec = format!("maxmemory: {{writesPerSecond: {rate}}}");
        let policy = policy_file(&format!("rate-{rate}"), &only("production", &MEMORY_RULES, &spec));
        let report = check(&fixed, &["--policy", &policy]);
        let findings = found(&report, "store", &MEMORY_RULES);
        assert_eq!(findings.len(), count, "{report}");
        for finding in findings {
            assert_has(finding, "OOM kill above about 4000 writes/s, so 4100 writes/s can kill it");
            assert_eq!(finding["action"], "warn");
        }
    }
}

#[test]
fn burst_warning_uses_the_patched_workload_and_skips_baseline() {
    let mut replica = documents(&read("replica-buffer")).pop().unwrap();
    replica["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "64Mi"}});
    for (set, cure) in [
        (set_of("subscriber-buffer"), "raise the limit to 160Mi and the request with it"),
        (replica, "(its master needs the same line)"),
    ] {
        let (_, verdict) = Namespace::with_only("production", &MEMORY_RULES).apply(&set, None);
        // Long advice goes on in a second warning.
        let ([first @ last] | [first, last]) = &verdict.warnings[..] else { panic!("{:?}", verdict.warnings) };
        assert!(first.starts_with(RULE) && last.starts_with(RULE) && last.ends_with(cure), "{last}");
        assert!(!warns_of(&Namespace::with_only("baseline", &MEMORY_RULES).apply(&set, None).1, RULE));
    }
}

#[test]
fn burst_finding_fails_a_run() {
    let fixed = read("subscriber-buffer").replace("--save", "--maxmemory, 96mb, --save");
    let policy = file_with_only("production", &[RULE]);
    for gate in [["--threshold", "low"], ["--fail-on", "warn"]] {
        let answer = piped(&[&["check", "-", "--all", "--policy", &policy], &gate[..]].concat(), fixed.clone());
        assert_eq!(answer.code, 12, "{gate:?}: {}", answer.out);
        assert_has(&answer.out, "a slow subscriber can kill it");
    }
    let junit = piped(&["check", "-", "--policy", &policy, "--threshold=low", "-o", "junit"], fixed);
    assert_has(&junit.out, "<failure");
}

#[test]
fn fork_headroom_across_two_workloads_has_action_audit() {
    let bounded = read("master-seen-as-standalone").replace(r#"--save, """#, r#"--save, "", --maxmemory, 768mb"#);
    let report = check(&bounded, &[]);
    for name in ["store", "store-replica"] {
        assert_eq!(found(&report, name, &["fork-headroom-thin"])[0]["action"], "audit", "{name}");
    }
}

#[test]
fn master_sizing_counts_replicas_in_another_workload() {
    let report = check(&read("master-seen-as-standalone"), &["--policy", &path("headroom-policy")]);
    for name in ["store", "store-replica"] {
        assert_has(&found(&report, name, &["maxmemory-missing"])[0]["fix"], "--maxmemory 655mb");
    }
    let models = plimsoll(&["inspect", &path("master-seen-as-standalone"), "-o", "json"]).json();
    assert_eq!(models["workloads"][0]["topology"], "replication");
    assert_eq!(models["workloads"][0]["snapshots"][0]["writesPerSecond"], 4000, "a full sync forks");
    let report = check(&read("replica-buffer"), &["--policy", &file_with_only("baseline", &MEMORY_RULES)]);
    let [finding] = found(&report, "store", &MEMORY_RULES[..2])[..] else { panic!("{report}") };
    assert_has(finding, "a stalled replica can kill it (buffer 256mb, maxmemory 192mb leaves 64Mi)");
    assert_eq!(finding["severity"], "low");
}

#[test]
fn derived_headroom_advises_a_smaller_replica_buffer_if_none_fits() {
    let spec = "maxmemory: {derive: headroom}";
    let policy = policy_file("burst-headroom", &only("baseline", &MEMORY_RULES, spec));
    let report = check(&read("replica-buffer"), &["--policy", &policy]);
    assert_has(&found(&report, "store", &["maxmemory-missing"])[0]["fix"], "above the limit 256Mi");
    let fixed = read("replica-buffer").replace("--requirepass", "--maxmemory, 115mb, --requirepass");
    for report in [report, check(&fixed, &["--policy", &policy])] {
        let [finding] = found(&report, "store", &MEMORY_RULES[..2])[..] else { panic!("{report}") };
        assert_has(finding, "client-output-buffer-limit replica 94mb 0 0");
    }
}

#[test]
fn headroom_caps_the_replica_buffer_and_resilient_has_no_burst_finding() {
    let spec = "maxmemory: {derive: headroom}";
    let rules = [&MEMORY_RULES[..], &["replica-buffer-not-sized", "subscriber-buffer-not-sized"]].concat();
    let mut namespace = Namespace::with_only("production", &rules);
    namespace.policies = policies_with_only("production", &rules, spec);
    let replica = documents(&read("replica-buffer")).pop().unwrap();
    let (stored, verdict) = namespace.apply(&replica, None);
    assert_has(&stored["spec"], r#""replica","64mb""#);
    assert_eq!(verdict.warnings, Vec::<String>::new());
    assert_eq!(namespace.apply(&replica, Some(&stored)).0["spec"], stored["spec"]);
    namespace.policies = policies_with_only("resilient", &rules, "");
    for limit in ["64Mi", "128Mi", "256Mi", "4Gi"] {
        let replica: Value = serde_json::from_str(&replica.to_string().replace("256Mi", limit)).unwrap();
        for set in [&replica, &namespace.apply(&replica, None).0] {
            let judged = namespace.judge(set);
            assert!(judged.iter().all(|it| !MEMORY_RULES[..2].contains(&it.finding.rule.as_str())), "{judged:#?}");
        }
    }
}

#[test]
fn liveness_load_time_accounts_for_the_cpu_limit() {
    let report = check(&read("probe-slow-cpu"), &["--profile", "production"]);
    let finding = found(&report, "store", &["liveness-fails-while-loading"])[0];
    assert_has(finding, "takes about 41 s at the CPU limit 100m");
    assert_eq!(finding["action"], "mutate");
}

#[test]
fn lowering_the_limit_below_the_old_maxmemory_warns() {
    let mut namespace = Namespace::with_only("baseline", &["maxmemory-missing", "memory-limit-below-data"]);
    let (stored, _) = namespace.apply(&set_of("limit-lowered"), None);
    let mut lowered = (*stored).clone();
    for amount in ["limits", "requests"] {
        lowered["spec"]["template"]["spec"]["containers"][0]["resources"][amount]["memory"] = json!("128Mi");
    }
    let (_, verdict) = namespace.apply(&lowered, Some(&stored));
    assert_has(&verdict.warnings.join("\n"), "up to 192mb of data can't be loaded under the limit 128Mi");
}

fn maxmemory_of(set: &Value) -> &Value {
    set["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap().last().unwrap()
}

/// The values are those that 0.2.0 derived: one is lower than today's, and one higher.
#[test]
fn stored_headroom_maxmemory_is_rederived_only_when_the_limit_changes() {
    for (rate, cpu, old) in [(5000, "1", "481mb"), (200, "100m", "768mb")] {
        for overrides in [false, true] {
            let spec = format!("maxmemory: {{derive: headroom, writesPerSecond: {rate}, override: {overrides}}}");
            let mut namespace = Namespace::with_only("baseline", &MEMORY_RULES);
            namespace.policies = policies_with_only("baseline", &MEMORY_RULES, &spec);
            let manifest = |image: &str, limit: &str| {
                let resources = json!({"limits": {"cpu": cpu, "memory": limit}});
                statefulset("cart")
                    .image(image)
                    .args(&["--appendonly", "yes"])
                    .container("resources", resources)
                    .build()
            };
            let (created, _) = namespace.apply(&manifest("redis:7.4", "1Gi"), None);
            let new = maxmemory_of(&created).as_str().unwrap();
            assert_ne!(new, old);
            assert_has(&created, &format!("headroom:0.75:{rate}:30"));
            let stored: Arc<Value> = Arc::new(serde_json::from_str(&created.to_string().replace(new, old)).unwrap());
            let (same, _) = namespace.apply(&manifest("redis:7.4", "1Gi"), Some(&stored));
            assert_eq!(same["spec"], stored["spec"]);
            let (rolled, _) = namespace.apply(&manifest("redis:8.2", "1Gi"), Some(&stored));
            assert_eq!(maxmemory_of(&rolled), old, "{spec}");
            let (grown, _) = namespace.apply(&manifest("redis:8.2", "2Gi"), Some(&stored));
            assert_ne!(maxmemory_of(&grown), old, "{spec}");
        }
    }
}

/// Every run with a maxmemory in which a reader was slow becomes a workload.
#[test]
fn burst_rule_predicts_every_measured_oom_kill_by_a_slow_reader() {
    let causes =
        [("replica-stall", "stalled replica"), ("slow-subscriber", "slow subscriber"), ("pipelines", "pipelines")];
    let table = fs::read_to_string(root().join("tests/data/survival.tsv")).unwrap();
    let (mut manifests, mut runs) = (Vec::new(), Vec::new());
    for (index, line) in table.lines().enumerate().filter(|(_, line)| line.contains("--maxmemory ")) {
        let [_, limit, load, _, _, arguments, verdict, peak, _] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let Some((_, cause)) = causes.iter().find(|(name, _)| *name == load) else { continue };
        let directives = arguments.split("--").filter_map(|directive| directive.trim().split_once(' '));
        let mut args: Vec<String> =
            directives.flat_map(|(name, value)| [format!("--{name}"), value.replace('\'', "")]).collect();
        args.extend(
            (load == "replica-stall").then(|| ["--cluster-enabled".to_owned(), "yes".to_owned()]).into_iter().flatten(),
        );
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        let set =
            statefulset(&format!("run-{index}")).image("redis:8.2").args(&args).limit(&format!("{limit}Mi")).build();
        manifests.push(set.to_string());
        let percent = peak.parse::<u64>().unwrap() * 100 / limit.parse::<u64>().unwrap();
        runs.push((index, line, cause, verdict == "killed", percent));
    }
    let report = check(&manifests.join("\n---\n"), &["--policy", &file_with_only("production", &[RULE])]);
    assert!(runs.len() > 100);
    for (index, line, cause, is_killed, percent) in runs {
        let findings = found(&report, &format!("run-{index}"), &[RULE]);
        let is_foretold = findings.iter().any(|it| it["action"] == "warn" && it["message"].to_string().contains(cause));
        // A replica that was not dropped had not filled its buffer.
        let may_die = percent >= 95 || line.contains("replicas_left=1");
        assert!(if is_killed { is_foretold } else { may_die || !is_foretold }, "{line}: {findings:?}");
    }
}

#[test]
fn the_audit_and_check_name_one_limit_for_a_master_with_replicas_in_another_workload() {
    let args = ["--maxmemory", "250mb", "--client-output-buffer-limit", "replica 1gb 512mb 60"];
    let memory = json!({"limits": {"memory": "256Mi"}, "requests": {"memory": "256Mi"}});
    let master = statefulset("main").args(&args).container("resources", memory).build();
    let replica = statefulset("copy").args(&["--replicaof", "main-0.main", "6379"]).build();
    let manifests = format!("{master}\n---\n{replica}\n---\n{}", headless_service("main"));
    assert_has(&piped(&["check", "-", "-o", "json"], manifests.clone()).out, "raise the limit to 1347Mi");
    let audit = piped(&["audit", "-A", "--from-dump", "-", "-o", "json"], manifests).json();
    assert_has(&audit["audit"]["nextSteps"], "raise the limit to 1347Mi");
}

#[test]
fn a_limit_that_fix_has_chosen_is_not_called_too_high() {
    let buffer = ["--client-output-buffer-limit", "pubsub 512mb 256mb 60"];
    for args in [[&["--maxmemory", "200mb"], &buffer[..]].concat(), vec!["--maxmemory", "50mb"]] {
        let set = statefulset("cart").args(&args).container("resources", json!({})).build();
        let fixed = fix_stream(&[], set.to_string()).out;
        assert_has(&fixed, "limits");
        let report = piped(&["check", "-", "--all", "-o", "json"], fixed).out;
        assert!(!report.contains("maxmemory-far-below-limit"), "{report}");
    }
}
