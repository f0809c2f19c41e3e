//! Outages in saved clusters: a cause needs evidence, and the outage is shown alone.

use serde_json::{Value, json};

use crate::support::command::{conforms, piped, plimsoll, root};

fn read(name: &str) -> String {
    std::fs::read_to_string(root().join(format!("tests/fixtures/{name}.yaml"))).unwrap()
}

fn audit(dump: String) -> Value {
    let mut report = piped(&["audit", "-A", "-o", "json", "--from-dump", "-"], dump).json();
    conforms(&report, "check.schema.json");
    report["audit"].take()
}

#[test]
fn crash_dumps_get_the_expected_cause_and_next_step() {
    for (name, reason, rule, command) in [
        ("disk-full", Some("volume-full"), Some("volume-too-small"), "kubectl patch persistentvolumeclaim/data-cart-0"),
        ("last-words", Some("snapshot-damaged"), None, "kubectl debug pod/cart-0"),
        ("no-evidence", None, None, "kubectl logs pod/cart-0 -n shop -c redis --previous"),
        ("older-image", Some("newer-format"), None, "kubectl rollout undo sts/cart -n shop --to-revision 1"),
        ("undo-configmap", Some("config-refused"), Some("config-not-accepted"), "kubectl edit configmap/cart"),
        ("valkey9-files", Some("newer-format"), None, "kubectl rollout undo"),
        ("proxy-down", Some("proxy-down"), None, "kubectl logs pod/cart-haproxy-0"),
    ] {
        let audit = audit(read(&format!("crashes/{name}")));
        let incident = &audit["incidents"][0];
        assert_eq!(
            (incident["reason"].as_str(), incident["likelyCause"]["rule"].as_str()),
            (reason, rule),
            "{audit:#}"
        );
        assert!(audit["nextSteps"][0]["command"].as_str().unwrap().contains(command), "{audit:#}");
        let file = format!("tests/fixtures/crashes/{name}.yaml");
        assert_eq!(plimsoll(&["audit", "--fail-on", "outage", "--from-dump", &file]).code, 15, "{name}");
    }
}

/// Returns the first step for a fixture in which some texts are replaced.
fn find_step(name: &str, replacements: &[(&str, &str)]) -> (String, String) {
    let mut dump = read(name);
    for (old, new) in replacements {
        assert!(dump.contains(old), "{old}");
        dump = dump.replace(old, new);
    }
    let step = audit(dump)["nextSteps"][0].take();
    (step["message"].as_str().unwrap().to_owned(), step["command"].as_str().unwrap().to_owned())
}

#[test]
fn next_step_depends_on_the_pod_storage_and_security_context() {
    assert!(find_step("crashes/enlarged-before", &[]).1.contains(r#""storage":"4096Mi""#));
    assert_eq!(find_step("crashes/opstree-aof", &[]).1, "");
    let unwritable = ("Write error", "Failed opening dump.rdb for saving: Permission denied;");
    let denied = [unwritable, ("No space left on device", "")];
    assert!(find_step("crashes/enlarged-before", &denied).0.contains("fsGroup"));
    let group =
        ("    spec:\n      containers:", "    spec:\n      securityContext: {fsGroup: 1001}\n      containers:");
    assert!(find_step("crashes/enlarged-before", &[denied[0], denied[1], group]).0.contains("chown"));
}

#[test]
fn file_repair_is_not_suggested_while_a_replica_may_have_the_last_copy() {
    let (message, command) = find_step("crashes/last-words", &[("replicas: 1\n", "replicas: 2\n")]);
    assert!(command.is_empty() && message.contains("its replicas"), "{message}");
}

#[test]
fn recovered_crash_is_reported_without_a_repair_step() {
    let running = [
        ("waiting: {reason: CrashLoopBackOff}", "running: {startedAt: '2026-12-01T10:00:00Z'}"),
        ("restartCount: 12", "restartCount: 1"),
        ("status: 'False'", "status: 'True'"),
        ("exitCode: 1,", "exitCode: 139,"),
    ];
    let (message, command) = find_step("crashes/last-words", &running);
    assert!(message.contains(": crashed; ") && command.starts_with("kubectl logs"), "{message}");
}

#[test]
fn a_pending_replica_explains_the_oom_kill_of_an_opstree_master() {
    let dump = read("engine/late-maxmemory");
    let (before, _) = dump.rsplit_once("\nstatus:").unwrap();
    let condition = "{type: PodScheduled, status: 'False', lastTransitionTime: '2026-12-01T09:20:00Z'}";
    let audit = audit(format!(
        "{}\nstatus: {{phase: Pending, conditions: [{condition}]}}",
        before.replace("  nodeName: node-2\n", "")
    ));
    let kill = audit["incidents"].as_array().unwrap().iter().find(|it| it["kind"] == "oom-killed").unwrap();
    assert!(kill["explanation"].as_str().unwrap().starts_with("it starts without maxmemory"), "{kill}");
}

#[test]
fn stale_event_or_harmless_image_change_is_not_reported_as_the_cause() {
    for dump in
        [read("crashes/disk-full").replace("T11:20", "T09:20"), read("crashes/older-image").replace("8.8.0", "7.0.0")]
    {
        let incident = audit(dump)["incidents"][0].take();
        assert!(
            incident["kind"] == "crashed" && incident["reason"].is_null() && incident["likelyCause"].is_null(),
            "{incident}"
        );
    }
}

#[test]
fn text_output_hides_findings_unrelated_to_the_outage_without_all() {
    let print = |more: &[&str]| piped(&[&["audit"], more, &["--from-dump", "-"]].concat(), read("crashes/disk-full"));
    let count =
        |out: &str| out.lines().filter(|line| line.starts_with("  high ") || line.starts_with("  medium ")).count();
    let (folded, all) = (print(&[]), print(&["--all"]));
    assert!(count(&folded.out) == 1 && folded.out.contains("medium  volume-too-small"), "{}", folded.out);
    assert!(folded.out.contains("other findings not shown") && count(&all.out) > 1, "{}", all.out);
    assert_eq!([&folded, &all].map(|it| it.out.contains("If the policies are enforced")), [false, true]);
    assert!(folded.out.contains("to fix it for good, after the step below: "), "{}", folded.out);
    assert_eq!(folded.code, all.code);
}

#[test]
fn the_audit_names_each_pod_that_starts_without_its_maxmemory() {
    let find = |dump: String| {
        let incidents = audit(dump)["incidents"].take();
        incidents.as_array().unwrap().iter().find(|it| it["reason"] == "late-maxmemory").map(|it| it["pods"].clone())
    };
    let dump = read("engine/late-maxmemory");
    assert_eq!(find(dump.clone()), Some(json!(["cart-0", "cart-1", "cart-2"])));
    assert_eq!(piped(&["audit", "--fail-on", "outage", "--from-dump", "-"], dump.clone()).code, 0);

    let mut objects = crate::support::releases::documents(&dump);
    for pod in objects.iter_mut().filter(|object| object["kind"] == "Pod") {
        pod["metadata"]["annotations"] = json!({"plimsoll.dev/start-conf": "maxmemory 192mb\n"});
    }
    let started = json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string();
    assert_eq!(find(started.clone()), None);
    let incidents = audit(started)["incidents"].to_string();
    assert!(
        incidents.contains("it starts with maxmemory 192mb, and its operator may not have sent 116mb"),
        "{incidents}"
    );
    assert!(incidents.contains("A fork is likely"), "{incidents}");
}

#[test]
fn check_rejects_fail_on_outage_and_rbac_grants_logs_only_with_the_flag() {
    assert_eq!(plimsoll(&["check", "--fail-on", "outage", "tests/fixtures/crashes"]).code, 2);
    assert!(plimsoll(&["generate", "rbac", "--logs"]).out.contains("pods/log"));
    assert!(!plimsoll(&["generate", "rbac", "--live"]).out.contains("pods/log"));
}

#[test]
fn each_cause_has_advice_in_the_manual_or_in_the_table_of_messages() {
    let messages = include_str!("../../../src/diagnosis/last_words.toml").replace('-', "");
    let page = include_str!("../../../docs/troubleshooting.md").replace('-', "");
    let source = include_str!("../../../src/rules/finding/fault.rs").to_lowercase();
    let faults: Vec<&str> = source.lines().filter_map(|line| line.trim().strip_suffix(',')).collect();
    assert!(faults.len() > 40);
    for fault in faults {
        let has_message = messages.contains(&format!("fault = \"{fault}\"\n"));
        assert!(
            has_message || page.contains(&format!("| `{fault}` |\n")) || page.contains(&format!("is then `{fault}`.")),
            "{fault}"
        );
    }
}
