//! Rollbacks, AKS, evictions and a failed `helm test` on a real API server.

use serde_json::json;

use super::lifecycle::{exclusive, failure_policy};
use crate::support::chart::{
    CHART, CONFIGURATIONS, ChartRelease, SYSTEM, await_nothing_installed, delete_definitions, helms,
};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};

fn remove(release: &ChartRelease) {
    // The hook that deletes reports needs a node.
    release.run("uninstall", &["--no-hooks"]).done();
    await_nothing_installed(release.cluster);
    delete_definitions(release.cluster);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn helm_rollback_enables_and_disables_the_audit() {
    const TEST: &str = "helm_rollback_enables_and_disables_the_audit";
    let Some(cluster) = exclusive(TEST) else { return };
    for helm in helms(TEST) {
        for starts_with_audit in [true, false] {
            let release = ChartRelease::usual(&cluster, helm);
            let [first, second] = [starts_with_audit, !starts_with_audit].map(|on| format!("--set=audit.enabled={on}"));
            release.run("install", &[CHART, "--create-namespace", &first]).done();
            let hooks = format!("--no-hooks={starts_with_audit}");
            release.run("upgrade", &[CHART, &second, &hooks]).done();
            for (revision, has_audit) in [("1", starts_with_audit), ("2", !starts_with_audit)] {
                release.run("rollback", &[revision]).done();
                assert_eq!(cluster.try_get("serviceaccount", SYSTEM, "plimsoll-audit").is_ok(), has_audit, "{helm}");
                cluster.get("customresourcedefinition", SYSTEM, "reports.openreports.io");
            }
            remove(&release);
        }
    }
}

/// Does what AKS does to the configurations that have not opted out.
fn edit_selectors_as_aks(cluster: &ControlPlane) {
    for kind in CONFIGURATIONS {
        let mut configuration = cluster.get(kind, SYSTEM, "plimsoll");
        for webhook in configuration["webhooks"].as_array_mut().unwrap() {
            let selector = &mut webhook["namespaceSelector"]["matchExpressions"];
            let mut expressions = selector.as_array().cloned().unwrap_or_default();
            for (key, value) in [("control-plane", "true"), ("kubernetes.azure.com/managedby", "aks")] {
                expressions.push(json!({"key": key, "operator": "NotIn", "values": [value]}));
            }
            *selector = json!(expressions);
        }
        let replace = ["replace", "--field-manager=admissionsenforcer", "-f", "-"];
        cluster.kubectl(&replace, &configuration.to_string()).done();
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn webhooks_disable_the_aks_enforcer_and_upgrade_after_its_selector_edits() {
    const TEST: &str = "webhooks_disable_the_aks_enforcer_and_upgrade_after_its_selector_edits";
    let Some(cluster) = exclusive(TEST) else { return };
    for helm in helms(TEST) {
        let release = ChartRelease::usual(&cluster, helm);
        release.install_as_documented();
        for kind in CONFIGURATIONS {
            let annotations = &cluster.get(kind, SYSTEM, "plimsoll")["metadata"]["annotations"];
            assert_eq!(annotations["admissions.enforcer/disabled"], "true");
        }
        edit_selectors_as_aks(&cluster);
        release.set("mode=enforce");
        assert_eq!(failure_policy(&cluster), "Fail", "{helm}");
        release.set("mode=observe");
        assert_eq!(failure_policy(&cluster), "Ignore", "{helm}");
        release.run("rollback", &[]).done();
        assert_eq!(failure_policy(&cluster), "Fail", "{helm}");
        remove(&release);
    }
}

/// Reports both replicas as running, as a kubelet would, and returns how many of them a drain could evict.
fn count_evictable(cluster: &ControlPlane, ready: &str) -> usize {
    let pods = wait_until("two Pods", PATIENCE, || {
        let pods = cluster.kubectl(&["get", "pods", "-n", SYSTEM, "-o=jsonpath={.items[*].metadata.name}"], "").done();
        if pods.split(' ').count() == 2 { Ok(pods) } else { Err(pods) }
    });
    let status =
        json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": ready}]}}).to_string();
    for pod in pods.split(' ') {
        cluster.kubectl(&["patch", "pod", pod, "-n", SYSTEM, "--subresource=status", "-p", &status], "").done();
    }
    wait_until("the budget to count them", PATIENCE, || {
        let Ok(budget) = cluster.try_get("poddisruptionbudget", SYSTEM, "plimsoll") else { return Ok(()) };
        let (status, healthy) = (&budget["status"], if ready == "True" { 2 } else { 0 });
        let is_counted = status["expectedPods"] == 2 && status["currentHealthy"] == healthy;
        if is_counted { Ok(()) } else { Err(status.to_string()) }
    });
    let mut evicted = 0;
    for pod in pods.split(' ') {
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
        let path = format!("/api/v1/namespaces/{SYSTEM}/pods/{pod}/eviction");
        evicted += usize::from(cluster.kubectl(&["create", "--raw", &path, "-f", "-"], &eviction.to_string()).ok);
    }
    evicted
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn a_drain_waits_only_for_the_last_ready_replica_under_enforce() {
    const TEST: &str = "a_drain_waits_only_for_the_last_ready_replica_under_enforce";
    let Some(cluster) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).pop() else { return };
    let release = ChartRelease::usual(&cluster, helm);
    for (values, ready, evictable) in [
        ("mode=observe", "True", 2),
        ("mode=enforce", "False", 2),
        ("mode=enforce", "True", 1),
        ("mode=enforce,podDisruptionBudget.enabled=false", "True", 2),
    ] {
        release.run("install", &[CHART, "--create-namespace", "--set", values]).done();
        assert_eq!(count_evictable(&cluster, ready), evictable, "{values}, ready: {ready}");
        remove(&release);
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn notes_name_the_next_step_and_uninstall_cleans_up_a_failed_helm_test() {
    const TEST: &str = "notes_name_the_next_step_and_uninstall_cleans_up_a_failed_helm_test";
    let Some(cluster) = exclusive(TEST) else { return };
    for helm in helms(TEST) {
        let release = ChartRelease::usual(&cluster, helm);
        let values = "--set=networkPolicy.enabled=true,networkPolicy.egress.enabled=true";
        let notes = release.run("install", &[CHART, "--create-namespace", values]).done();
        assert!(notes.contains("--set mode=enforce") && !notes.contains("ruleset"), "{notes}");
        std::thread::scope(|scope| {
            let test = scope.spawn(|| release.run("test", &["--timeout=80s"]));
            let pod = wait_until("the test's Pod", PATIENCE, || {
                let list = ["get", "pods", "-n", SYSTEM, "-l", "app.kubernetes.io/name=plimsoll-test", "-o", "name"];
                let pod = cluster.kubectl(&list, "").done();
                if pod.is_empty() { Err(pod) } else { Ok(pod) }
            });
            let failed = r#"{"status":{"phase":"Failed"}}"#;
            cluster.kubectl(&["patch", pod.trim(), "-n", SYSTEM, "--subresource=status", "-p", failed], "").done();
            assert!(!test.join().unwrap().ok, "{helm}");
        });
        release.run("uninstall", &[]).done();
        await_nothing_installed(&cluster);
        delete_definitions(&cluster);
    }
}
