//! `plimsoll audit` on a real API server: what `check` finds in files it finds in the cluster where they were applied.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use super::manifests::{Release, list, without_namespace};
use super::webhook::with_controllers;
use super::{plimsoll, policy_objects};
use crate::support::command::{Answer, conforms, root};
use crate::support::control_plane::{ControlPlane, PATIENCE, shared, wait_until};
use crate::support::left_out::is_test_all;
use crate::support::releases::{self, corpus_releases, own_releases};
use crate::support::statefulset::headless_service;

/// Kinds of other people's that the control plane does not serve.
const NOT_SERVED: [&str; 2] = ["ServiceMonitor", "PrometheusRule"];
/// Rules that may say more of a public chart's files. One judges a new server by the maxmemory that it will get.
/// The other sees that a release was rendered for another namespace, which an audit of one namespace does not read.
const ONLY_IN_FILES: [&str; 2] = ["burst-exceeds-headroom", "master-unreachable"];

/// What is found: rule, severity, workload and subject.
type Findings = BTreeSet<[String; 4]>;

#[track_caller]
fn findings(answer: &Answer) -> Findings {
    let report = answer.json();
    conforms(&report, "check.schema.json");
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let identity = |finding: &Value| {
        let workload = format!("{} {}", text(&finding["workload"]["kind"]), text(&finding["workload"]["name"]));
        // This rule is milder for a running server, whose snapshots no fix turns off.
        let severity = if finding["rule"] == "snapshot-not-kept" { String::new() } else { text(&finding["severity"]) };
        [text(&finding["rule"]), severity, workload, text(&finding["subject"])]
    };
    report["findings"].as_array().unwrap().iter().map(identity).collect()
}

/// Runs a command that judges, as JSON, by a policy of its own: those of the cluster are other tests'.
fn judge(cluster: &ControlPlane, arguments: &[&str]) -> Answer {
    // Tests run at once, so a shared file could be read while another test rewrites it.
    let folder = tempfile::tempdir().unwrap();
    let policy = folder.path().join("audit-policy.yaml");
    // Only a cluster proves that an object is missing; files and dumps don't.
    let text = "{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {name: tests}, spec: {extends: baseline, rules: \
                {network-policy-missing: 'off', exporter-missing: 'off', monitor-missing: 'off', alerts-missing: 'off'}}}";
    fs::write(&policy, text).unwrap();
    plimsoll(cluster, &[arguments, &["-o", "json", "--policy", policy.to_str().unwrap()]].concat())
}

/// Applies a release to a namespace of its own, and describes what only one of the commands finds.
fn differences(cluster: &ControlPlane, release: &releases::Release, excused: &[&str]) -> Option<String> {
    let mut objects = without_namespace(&fs::read_to_string(root().join(&release.path)).unwrap());
    objects.retain(|object| !NOT_SERVED.contains(&object["kind"].as_str().unwrap()));
    // Only a cluster shows that the Service of these Sentinels' master is missing: it belongs to another release.
    if release.name == "sentinel-script" {
        objects.push(headless_service("prices"));
    }
    // Once another test has installed the owner's kind, the garbage collector would delete a child whose owner is missing.
    for version in objects.iter_mut().filter_map(|it| it.pointer_mut("/metadata/ownerReferences/0/apiVersion")) {
        *version = json!(format!("{}notserved", version.as_str().unwrap()));
    }
    let namespace = cluster.namespace(&format!("audit-{}", release.name));
    let manifest = list(&objects);
    cluster.apply(&namespace, &manifest);
    let file = cluster.folder().join(format!("{namespace}.json"));
    fs::write(&file, &manifest).unwrap();
    let checked = judge(cluster, &["check", file.to_str().unwrap(), "-n", &namespace]);
    let audited = judge(cluster, &["audit", "-n", &namespace]);
    assert_eq!(audited.err, "", "{}", release.name);
    let (in_files, in_cluster) = (findings(&checked), findings(&audited));
    let only_files: Vec<_> = in_files.difference(&in_cluster).filter(|it| !excused.contains(&&*it[0])).collect();
    let only_cluster: Vec<_> = in_cluster.difference(&in_files).collect();
    assert_eq!(audited.code, checked.code, "{}", release.name);
    (!only_files.is_empty() || !only_cluster.is_empty())
        .then(|| format!("{}: only in files {only_files:?}, only in the cluster {only_cluster:?}", release.name))
}

#[test]
fn cluster_audit_matches_check_of_the_applied_files() {
    const TEST: &str = "cluster_audit_matches_check_of_the_applied_files";
    let Some(cluster) = shared(TEST) else { return };
    let corpus = if is_test_all() { corpus_releases(TEST) } else { Vec::new() };
    let mut found: Vec<String> = own_releases().iter().filter_map(|it| differences(cluster, it, &[])).collect();
    found.extend(corpus.iter().filter_map(|it| differences(cluster, it, &ONLY_IN_FILES)));
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// A namespace with a Redis whose maxmemory no rollout will pass under production, and one that is only mended.
fn two_releases(cluster: &ControlPlane, name: &str) -> String {
    let namespace = cluster.namespace(name);
    let mut above = Release::new("above");
    above.args = json!(["--maxmemory", "2gb"]);
    cluster.apply(&namespace, &above.manifest());
    cluster.apply(&namespace, &Release::new("mended").manifest());
    namespace
}

#[test]
fn audit_forecasts_rollout_patches_for_adopted_workloads() {
    let Some(cluster) = shared("audit_forecasts_rollout_patches_for_adopted_workloads") else { return };
    let namespace = two_releases(cluster, "audit-enforced");
    let left = plimsoll(cluster, &["audit", "-n", &namespace, "-l", "app=mended"]).out;
    assert!(left.contains("fix (unsafe): raise the request") && !left.contains("patched by"), "{left}");
    cluster.kubectl(&["annotate", "statefulsets", "--all", "-n", &namespace, "plimsoll.dev/adopt=true"], "").done();
    let report = judge(cluster, &["audit", "-n", &namespace, "--mode", "observe"]).json();
    let rollouts: BTreeSet<(&str, &str)> = report["rollouts"]
        .as_array()
        .unwrap()
        .iter()
        .map(|rollout| (rollout["workload"]["name"].as_str().unwrap(), rollout["outcome"].as_str().unwrap()))
        .collect();
    assert_eq!(rollouts, BTreeSet::from([("above", "patched"), ("mended", "patched")]));
    let text = plimsoll(cluster, &["audit", "-n", &namespace, "-l", "app=mended"]).out;
    assert!(text.contains("mended: patched by maxmemory-missing, memory-request-below-limit"), "{text}");
    assert!(!text.contains("above:"), "{text}");
}

/// With the rights that `generate rbac` prints nothing is missing; with fewer the facts are unknown that hang on them.
#[test]
fn generated_rbac_suffices_and_fewer_rights_give_unknown_facts() {
    let Some(cluster) = shared("generated_rbac_suffices_and_fewer_rights_give_unknown_facts") else { return };
    let namespace = two_releases(cluster, "audit-rights");
    let role = plimsoll(cluster, &["generate", "rbac"]).out;
    let audit = |more: &[&str]| judge(cluster, &[&["audit", "-n", &namespace], more].concat());
    let nothing = audit(&["--as", "auditor"]);
    assert_eq!(nothing.code, 1, "{}", nothing.err);
    assert!(nothing.err.contains("can't list workloads: forbidden"), "{}", nothing.err);

    cluster.kubectl(&["apply", "-f", "-"], &role).done();
    let binding = ["create", "clusterrolebinding", "auditor", "--clusterrole=plimsoll-audit", "--user=auditor"];
    cluster.kubectl(&binding, "").done();
    let whole = wait_until("all rights", PATIENCE, || {
        let whole = audit(&["--as", "auditor"]);
        if whole.err.is_empty() { Ok(whole) } else { Err(whole.err) }
    });
    assert_eq!(findings(&whole), findings(&audit(&[])));

    cluster.kubectl(&["apply", "-f", "-"], &role.replace("services", "nothings")).done();
    let partial = wait_until("fewer rights", PATIENCE, || {
        let partial = audit(&["--as", "auditor"]);
        if partial.err.contains("services can't be read") { Ok(partial) } else { Err(partial.err) }
    });
    let unknown = findings(&partial).into_iter().filter(|finding| finding[0] == "unknown-fact");
    let whose: BTreeSet<String> = unknown.map(|finding| finding[2].clone()).collect();
    assert_eq!(whose, ["StatefulSet above", "StatefulSet mended"].map(str::to_owned).into());
    assert_eq!(audit(&["--as", "auditor", "--strict"]).code, 1);
}

/// Saved lists hold what the cluster held.
#[test]
fn audit_of_a_dump_matches_audit_of_its_cluster() {
    let Some(cluster) = shared("audit_of_a_dump_matches_audit_of_its_cluster") else { return };
    let namespace = two_releases(cluster, "audit-dumped");
    let live = findings(&judge(cluster, &["audit", "-n", &namespace]));
    let kinds = "sts,deploy,ds,rs,rc,po,cm,svc,pvc,pdb,limits,ns";
    for format in ["yaml", "json"] {
        let text = cluster.kubectl(&["get", kinds, "-A", "-o", format], "").done();
        let file = cluster.folder().join(format!("dump.{format}"));
        fs::write(&file, text).unwrap();
        let dump = judge(cluster, &["audit", "--from-dump", file.to_str().unwrap(), "-n", &namespace]);
        let known = |findings: Findings| -> Findings {
            findings.into_iter().filter(|finding| finding[0] != "unknown-fact").collect()
        };
        assert_eq!(known(findings(&dump)), known(live.clone()), "{format}");
    }
}

/// `kubectl cluster-info dump` has no StatefulSets: their Pods speak for them.
#[test]
fn pods_are_judged_if_the_dump_lacks_their_statefulsets() {
    let Some(cluster) = with_controllers("pods_are_judged_if_the_dump_lacks_their_statefulsets") else { return };
    let namespace = two_releases(cluster, "audit-cluster-info");
    wait_until("the Pods", PATIENCE, || {
        let pods = cluster.kubectl(&["get", "pods", "-n", &namespace, "-o", "name"], "").stdout;
        if pods == "pod/above-0\npod/mended-0\n" { Ok(()) } else { Err(pods) }
    });
    let folder = cluster.folder().join("cluster-info");
    let output = format!("--output-directory={}", folder.display());
    cluster.kubectl(&["cluster-info", "dump", "--namespaces", &namespace, &output], "").done();
    let found = findings(&judge(cluster, &["audit", "--from-dump", folder.to_str().unwrap()]));
    let has = |rule: &str, workload: &str| found.iter().any(|finding| finding[0] == rule && finding[2] == workload);
    assert!(has("maxmemory-above-ratio", "Pod above-0"), "{found:#?}");
    assert!(has("memory-request-below-limit", "Pod mended-0"), "{found:#?}");
}

/// Policies and exceptions of the cluster count as at admission.
#[test]
fn audit_applies_cluster_policies_and_exceptions() {
    let Some((cluster, _turn)) = policy_objects::cluster("audit_applies_cluster_policies_and_exceptions") else {
        return;
    };
    let namespace = two_releases(cluster, "audit-policies");
    let judged = || {
        let report = plimsoll(cluster, &["audit", "-n", &namespace, "-o", "json"]).json();
        let findings = report["findings"].as_array().unwrap().clone();
        let found = findings.into_iter().find(|finding| finding["rule"] == "maxmemory-above-ratio").unwrap();
        (found["action"].as_str().unwrap().to_owned(), found["suppressedBy"].is_string())
    };
    assert_eq!(judged(), ("deny".to_owned(), false), "bounded holds where there is none");
    let spec = "{extends: baseline, exceptions: {namespaces: [default]}}";
    cluster.kubectl(&["apply", "-f", "-"], &policy_objects::policy("lenient", spec)).done();
    assert_eq!(judged(), ("warn".to_owned(), false));
    let workload = format!("{{apiVersion: apps/v1, kind: StatefulSet, namespace: {namespace}, name: above}}");
    let spec =
        format!("{{workload: {workload}, rules: [maxmemory-above-ratio], reason: moves soon, expires: '2099-01-01'}}");
    cluster.kubectl(&["apply", "-f", "-"], &policy_objects::exception("moving", &spec)).done();
    assert_eq!(judged(), ("warn".to_owned(), true));
}

/// The context is wrong in everything, and each flag puts one thing right, as for kubectl.
#[test]
fn cluster_user_and_server_flags_behave_as_in_kubectl() {
    let Some(cluster) = shared("cluster_user_and_server_flags_behave_as_in_kubectl") else { return };
    let namespace = two_releases(cluster, "audit-chosen");
    let mut config: Value = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
    let server = config["clusters"][0]["cluster"]["server"].as_str().unwrap().to_owned();
    let mut nowhere = config["clusters"][0].clone();
    nowhere["name"] = "nowhere".into();
    nowhere["cluster"]["server"] = "https://127.0.0.1:1".into();
    config["clusters"].as_array_mut().unwrap().push(nowhere);
    config["users"].as_array_mut().unwrap().push(json!({"name": "nobody", "user": {"token": "none"}}));
    config["contexts"][0]["context"] = json!({"cluster": "nowhere", "user": "nobody"});
    let file = cluster.folder().join("chosen.json");
    fs::write(&file, config.to_string()).unwrap();
    let chosen = |flags: &[&str]| {
        let mut arguments = vec!["--kubeconfig", file.to_str().unwrap()];
        arguments.extend(flags);
        let words = ["audit", "-n", &namespace, "--no-exit-codes"];
        let asked = cluster.kubectl(&[&["get", "statefulsets", "-n", &namespace], &arguments[..]].concat(), "").ok;
        assert_eq!(plimsoll(cluster, &[&words[..], &arguments[..]].concat()).code == 0, asked, "{flags:?}");
        asked
    };
    assert!(chosen(&["--cluster", "tests", "--user", "admin"]));
    assert!(chosen(&["--server", &server, "--user", "admin"]));
    for flags in [&[][..], &["--cluster", "tests"], &["--user", "admin"]] {
        assert!(!chosen(flags), "{flags:?}");
    }
}
