//! The advice for a PodDisruptionBudget on a real node: a drain gets one Pod at a time, and never more while it is followed.

use serde_json::{Value, json};

use super::{Node, PATIENCE, shared};
use crate::support::control_plane::{Ran, run, wait_until};

const CACHE: &str = include_str!("../../fixtures/node/cache.yaml");
const AUTOSCALER: &str = "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: cache}, \
    spec: {scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: cache}, minReplicas: 2, maxReplicas: 4}}";

/// Two servers in a namespace of their own, under a budget that allows no eviction.
struct Blocked {
    node: &'static Node,
    namespace: String,
}

impl Blocked {
    fn start(node: &'static Node, name: &str) -> Self {
        let blocked = Self { node, namespace: node.cluster.namespace(name) };
        node.cluster.apply(&blocked.namespace, &CACHE.replace("replicas: 1", "replicas: 2"));
        blocked.apply_budget("old", "minAvailable: 2");
        blocked.assert_refused("cache-0", "would violate");
        blocked
    }

    /// Applies a budget, and waits until its controller has counted both Pods as healthy.
    fn apply_budget(&self, name: &str, field: &str) {
        let budget = format!(
            "{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: {name}}}, \
             spec: {{{field}, selector: {{matchLabels: {{app: cache}}}}}}}}"
        );
        self.node.cluster.apply(&self.namespace, &budget);
        wait_until("the budget's status", PATIENCE, || {
            let budget = self.node.cluster.try_get("poddisruptionbudget", &self.namespace, name)?;
            let status = &budget["status"];
            let is_current = status["observedGeneration"] == budget["metadata"]["generation"];
            if is_current && status["currentHealthy"] == 2 { Ok(()) } else { Err(status.to_string()) }
        });
    }

    /// Returns the audit's findings on blocked drains, as JSON.
    fn audit(&self) -> String {
        let cluster = &self.node.cluster;
        let mut command = cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
        command.args(["audit", "-n", &self.namespace, "--rule", "pdb-blocks-drain", "-o", "json"]);
        let ran = run(command.env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder()), "");
        let report: Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.stderr));
        report["findings"].to_string()
    }

    /// Sends the request that a drain sends for each Pod.
    fn evict(&self, pod: &str) -> Ran {
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
        let path = format!("/api/v1/namespaces/{}/pods/{pod}/eviction", self.namespace);
        self.node.cluster.kubectl(&["create", "--raw", &path, "-f", "-"], &eviction.to_string())
    }

    #[track_caller]
    fn assert_refused(&self, pod: &str, reason: &str) {
        let ran = self.evict(pod);
        assert!(!ran.ok && ran.stderr.contains(reason), "{}{}", ran.stdout, ran.stderr);
    }

    #[track_caller]
    fn assert_one_eviction_at_a_time(&self) {
        assert_eq!(self.audit(), "[]");
        // The finalizer keeps the first Pod from coming back before the second is asked for.
        let patch = json!({"metadata": {"finalizers": ["example.com/hold"]}}).to_string();
        self.node.cluster.kubectl(&["patch", "pod/cache-0", "-n", &self.namespace, "-p", &patch], "").done();
        self.evict("cache-0").done();
        self.assert_refused("cache-1", "would violate");
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn a_lower_min_available_allows_one_eviction() {
    let Some(node) = shared("a_lower_min_available_allows_one_eviction") else { return };
    let servers = Blocked::start(node, "budget-lowered");
    let findings = servers.audit();
    assert!(findings.contains("set minAvailable to 1 in"), "{findings}");

    servers.apply_budget("old", "minAvailable: 1");
    servers.assert_one_eviction_at_a_time();
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn autoscaled_pods_stay_protected_while_their_budget_is_replaced() {
    let Some(node) = shared("autoscaled_pods_stay_protected_while_their_budget_is_replaced") else { return };
    let servers = Blocked::start(node, "budget-replaced");
    node.cluster.apply(&servers.namespace, AUTOSCALER);
    let findings = servers.audit();
    let advice = "create a second budget with maxUnavailable: 1, and only then delete this one";
    assert!(findings.contains(advice), "{findings}");

    servers.apply_budget("new", "maxUnavailable: 1");
    servers.assert_refused("cache-0", "more than one PodDisruptionBudget");
    node.cluster.kubectl(&["delete", "poddisruptionbudget/old", "-n", &servers.namespace], "").done();
    servers.assert_one_eviction_at_a_time();
}
