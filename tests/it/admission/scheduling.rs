//! A raised request must be able to run: the nodes have room for it, and no autoscaler sets it.

use std::collections::BTreeSet;
use std::sync::Arc;

use plimsoll::engine::{Hook, Verdict};
use plimsoll::kubernetes::{Lookup, ObjectRef, Seen};
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, resolve};
use crate::support::policy::policies_with_only;
use crate::support::statefulset::{StatefulSet, statefulset};

const RULES: [&str; 3] = ["memory-limit-missing", "memory-request-below-limit", "maxmemory-missing"];
const RAISED: &str = "(memory-request-below-limit)";
const POD_SPEC: &str = "/spec/template/spec";

/// The objects of a cluster under the profile `production`.
#[derive(Default)]
struct Cluster {
    objects: Vec<Value>,
    /// The kinds that may not be read.
    forbidden: &'static [&'static str],
    /// The kinds that were listed.
    listed: BTreeSet<&'static str>,
}

struct Admitted {
    stored: Value,
    warnings: String,
}

impl Cluster {
    fn of(objects: &[Value]) -> Self {
        Self { objects: objects.to_vec(), ..Self::default() }
    }

    fn decide(&mut self, hook: Hook, object: &Value, old: Option<&Value>) -> Verdict {
        let request = Namespace::request(&Arc::new(object.clone()), old.cloned().map(Arc::new).as_ref());
        resolve(&policies_with_only("production", &RULES, ""), hook, request, &mut |lookup| {
            if let Lookup::All(kind, _) = lookup {
                self.listed.insert(kind.name);
                if self.forbidden.contains(&kind.name) {
                    return Seen::Unknown("the right".to_owned());
                }
            }
            let meant = self.objects.iter().filter(|object| lookup.means(&ObjectRef::of(object), object));
            Seen::Found(meant.cloned().map(Arc::new).collect())
        })
    }

    /// Asks both hooks, which must not deny.
    #[track_caller]
    fn admit(&mut self, object: &Value, old: Option<&Value>) -> Admitted {
        let mutated = self.decide(Hook::Mutate, object, old);
        assert!(!mutated.unsettled);
        let mut stored = object.clone();
        json_patch::patch(&mut stored, &mutated.patch).unwrap();
        let validated = self.decide(Hook::Validate, &stored, old);
        assert_eq!(validated.denial, None);
        Admitted { stored, warnings: [mutated.warnings, validated.warnings].concat().join("\n") }
    }
}

impl Admitted {
    fn resources(&self) -> &Value {
        self.stored.pointer(resources_at(&self.stored)).unwrap()
    }

    #[track_caller]
    fn has(&self, request: &str, warning: &str) {
        assert_eq!(self.resources()["requests"]["memory"], request, "{}", self.warnings);
        assert!(self.warnings.contains(warning), "no `{warning}` in:\n{}", self.warnings);
    }
}

fn resources_at(object: &Value) -> &'static str {
    if object["kind"] == "RedisFailover" {
        "/spec/redis/resources"
    } else {
        "/spec/template/spec/containers/0/resources"
    }
}

fn cache(limit: &str) -> StatefulSet {
    statefulset("cache").namespace("shop").limit(limit).request("32Mi")
}

/// A StatefulSet and an operator's resource with their data on claims, each with the name of the set that has its Pods.
fn subjects(limit: &str) -> [(Value, &'static str); 2] {
    let claim = json!({"metadata": {"name": "data"}, "spec": {"resources": {"requests": {"storage": "1Gi"}}}});
    let failover = json!({
        "apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover",
        "metadata": {"name": "cache", "namespace": "shop"},
        "spec": {
            "redis": {
                "replicas": 1, "storage": {"persistentVolumeClaim": claim},
                "resources": {"requests": {"memory": "32Mi"}, "limits": {"memory": limit}},
            },
            "sentinel": {"replicas": 3, "resources": {"requests": {"memory": "64Mi"}, "limits": {"memory": "64Mi"}}},
        },
    });
    [(cache(limit).claim("data", "/data", "1Gi").build(), "cache"), (failover, "rfr-cache")]
}

fn with_limit(object: &Value, limit: &str) -> Value {
    let mut changed = object.clone();
    changed.pointer_mut(resources_at(object)).unwrap()["limits"]["memory"] = json!(limit);
    changed
}

fn merged(mut object: Value, at: &str, fields: &Value) -> Value {
    json_patch::merge(object.pointer_mut(at).unwrap(), fields);
    object
}

fn node(name: &str, memory: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {"pool": name, "cores": "8"}},
        "spec": {}, "status": {"allocatable": {"memory": memory}},
    })
}

fn pod(namespace: &str, set: &str, node: &str, request: &str) -> Value {
    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": set, "controller": true});
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": format!("{set}-0"), "namespace": namespace, "ownerReferences": [owner]},
        "spec": {"nodeName": node, "containers": [{"name": "a", "resources": {"requests": {"memory": request}}}]},
    })
}

fn autoscaler(set: &str, policy: &Value) -> Value {
    let mut policy = policy.clone();
    policy["containerName"] = json!("*");
    json!({
        "apiVersion": "autoscaling.k8s.io/v1", "kind": "VerticalPodAutoscaler",
        "metadata": {"name": "auto", "namespace": "shop"},
        "spec": {"targetRef": {"kind": "StatefulSet", "name": set}, "resourcePolicy": {"containerPolicies": [policy]}},
    })
}

#[test]
fn no_request_is_raised_above_the_largest_node() {
    let mut cluster = Cluster::of(&[node("a", "2Gi"), node("b", "4Gi"), pod("other", "db", "b", "3Gi")]);
    for (manifest, _) in subjects("32Gi") {
        let why = "not fixed: a Pod of 32Gi does not fit the largest node that it may use, which has 4096Mi";
        cluster.admit(&manifest, None).has("32Mi", why);
        cluster.admit(&with_limit(&manifest, "4Gi"), None).has("4Gi", RAISED);
    }
    assert!(!cluster.listed.contains("Pod"), "a new Pod may wait for free memory");
    let mut two = cache("4Gi").build();
    let containers = two["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap();
    containers.push(json!({"name": "proxy", "image": "envoy", "resources": {"requests": {"memory": "1Gi"}}}));
    cluster.admit(&two, None).has("32Mi", "a Pod of 5Gi does not fit");
    cluster.admit(&cache("3Gi").build_as("DaemonSet"), None).has("32Mi", "the smallest node");
}

#[test]
fn node_fit_considers_only_nodes_eligible_for_the_pod() {
    let affinity = |requirement: Value| {
        let terms = json!({"nodeSelectorTerms": [{"matchExpressions": [requirement]}]});
        json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})
    };
    let tainted = json!({"taints": [{"key": "for", "value": "db", "effect": "NoSchedule"}]});
    for (large, spec, request) in [
        (json!({}), json!({}), "8Gi"),
        (json!({"unschedulable": true}), json!({}), "32Mi"),
        (tainted.clone(), json!({}), "32Mi"),
        (tainted.clone(), json!({"tolerations": [{"key": "for", "value": "web"}]}), "32Mi"),
        (tainted.clone(), json!({"tolerations": [{"key": "for", "value": "db"}]}), "8Gi"),
        (tainted, json!({"tolerations": [{"operator": "Exists"}]}), "8Gi"),
        (json!({}), json!({"nodeName": "small"}), "32Mi"),
        (json!({}), json!({"nodeSelector": {"pool": "small"}}), "32Mi"),
        (json!({}), json!({"nodeSelector": {"pool": "scaled-to-zero"}}), "32Mi"),
        (json!({"unschedulable": true}), json!({"nodeSelector": {"pool": "large"}}), "8Gi"),
        (json!({}), affinity(json!({"key": "pool", "operator": "NotIn", "values": ["large"]})), "32Mi"),
        (json!({}), affinity(json!({"key": "cores", "operator": "Gt", "values": ["4"]})), "8Gi"),
    ] {
        let mut cluster = Cluster::of(&[node("small", "2Gi"), merged(node("large", "16Gi"), "/spec", &large)]);
        let admitted = cluster.admit(&merged(cache("8Gi").build(), POD_SPEC, &spec), None);
        assert_eq!(admitted.resources()["requests"]["memory"], request, "{large} {spec}");
    }
}

#[test]
fn running_statefulset_request_is_raised_only_if_node_memory_is_free() {
    for (manifest, set) in subjects("128Mi") {
        let first = Cluster::default().admit(&manifest, None).stored;
        let roomy = [node("a", "16Gi"), node("empty", "16Gi"), pod("shop", set, "a", "128Mi")];
        let full = [&roomy[..], &[pod("other", "db", "a", "10Gi")]].concat();
        // `kubectl set resources`, and a changed manifest.
        for base in [&first, &manifest] {
            let larger = with_limit(base, "8Gi");
            let kept = Cluster::of(&full).admit(&larger, Some(&first));
            kept.has("128Mi", "not fixed: a Pod of 8Gi does not fit the free memory of its nodes");
            Cluster::of(&full).admit(&with_limit(base, "6Gi"), Some(&first)).has("6Gi", RAISED);
            Cluster::of(&roomy).admit(&larger, Some(&first)).has("8Gi", RAISED);
            let late = Cluster::of(&roomy).decide(Hook::Validate, &kept.stored, Some(&first));
            assert_eq!(late.denial, None, "memory became free between the hooks");
        }
        // The same manifest again changes nothing, whatever is free by then.
        let larger = with_limit(&manifest, "8Gi");
        for (before, after) in [(&full[..], &roomy[..]), (&roomy, &full)] {
            let stored = Cluster::of(before).admit(&larger, Some(&first)).stored;
            assert_eq!(Cluster::of(after).admit(&larger, Some(&stored)).stored["spec"], stored["spec"], "{set}");
        }
    }
}

#[test]
fn request_is_raised_on_a_full_node_if_the_pod_can_move_or_surge() {
    let full = [node("a", "16Gi"), pod("shop", "cache", "a", "128Mi"), pod("other", "db", "a", "10Gi")];
    let with_empty = [&full[..], &[node("empty", "16Gi")]].concat();
    for (kind, objects, request) in
        [("StatefulSet", &full[..], "128Mi"), ("StatefulSet", &with_empty, "8Gi"), ("Deployment", &full, "8Gi")]
    {
        let first = Cluster::default().admit(&cache("128Mi").build_as(kind), None).stored;
        Cluster::of(objects).admit(&with_limit(&first, "8Gi"), Some(&first)).has(request, "");
    }
}

#[test]
fn pods_on_one_node_share_its_free_memory() {
    let first = Cluster::default().admit(&cache("128Mi").replicas(2).build(), None).stored;
    let own = pod("shop", "cache", "a", "128Mi");
    let mut cluster = Cluster::of(&[node("a", "4Gi"), own.clone(), own]);
    cluster.admit(&with_limit(&first, "2Gi"), Some(&first)).has("2Gi", "");
    cluster.admit(&with_limit(&first, "3Gi"), Some(&first)).has("128Mi", "free memory");
}

#[test]
fn owned_request_above_every_node_is_reverted_at_the_next_rollout() {
    for (manifest, _) in subjects("32Gi") {
        let pending = Cluster::default().admit(&manifest, None).stored;
        let mut cluster = Cluster::of(&[node("a", "4Gi")]);
        assert_eq!(cluster.admit(&manifest, Some(&pending)).stored["spec"], pending["spec"]);
        for base in [&pending, &manifest] {
            cluster.admit(&with_limit(base, "33Gi"), Some(&pending)).has("32Mi", "does not fit the largest node");
        }
    }
}

#[test]
fn node_and_vpa_checks_are_skipped_without_rbac_permissions() {
    for (manifest, set) in subjects("128Mi") {
        let first = Cluster::default().admit(&manifest, None).stored;
        let mut cluster = Cluster::of(&[node("a", "1Gi"), autoscaler(set, &json!({}))]);
        cluster.forbidden = &["Node", "VerticalPodAutoscaler"];
        let admitted = cluster.admit(&with_limit(&first, "8Gi"), Some(&first));
        admitted.has("8Gi", "");
        let is_of_fix = |line: &str| line.starts_with("Plimsoll changed ") || line.starts_with("cost: ");
        assert!(admitted.warnings.lines().all(is_of_fix), "{}", admitted.warnings);
        assert!(!cluster.listed.contains("Pod"));
    }
}

#[test]
fn request_is_not_raised_if_a_vpa_controls_memory() {
    const WHY: &str = "not fixed: VerticalPodAutoscaler auto sets its memory";
    for (manifest, set) in subjects("512Mi") {
        let for_cpu = autoscaler(set, &json!({"controlledResources": ["cpu"]}));
        let raised = Cluster::of(&[for_cpu.clone(), autoscaler("other", &json!({}))]).admit(&manifest, None);
        raised.has("512Mi", RAISED);
        let mut cluster = Cluster::of(&[for_cpu, autoscaler(set, &json!({}))]);
        cluster.admit(&manifest, None).has("32Mi", WHY);
        // One that appears later restarts nothing.
        let raised = raised.stored;
        assert_eq!(cluster.admit(&manifest, Some(&raised)).stored["spec"], raised["spec"]);
        for base in [&raised, &manifest] {
            cluster.admit(&with_limit(base, "1Gi"), Some(&raised)).has("32Mi", WHY);
        }
    }
}

#[test]
fn first_limit_is_withheld_if_it_needs_a_higher_request_and_a_vpa_controls_limits() {
    for (args, values, limit) in [
        (&[][..], "RequestsAndLimits", json!("256Mi")),
        (&["--maxmemory", "1gb"], "RequestsAndLimits", Value::Null),
        (&["--maxmemory", "1gb"], "RequestsOnly", json!("1366Mi")),
    ] {
        let manifest = cache("1Gi").args(args).container("resources", json!({"requests": {"memory": "256Mi"}})).build();
        let admitted = Cluster::of(&[autoscaler("cache", &json!({"controlledValues": values}))]).admit(&manifest, None);
        assert_eq!(admitted.resources()["limits"]["memory"], limit, "{args:?} {values}");
    }
}

#[test]
fn a_pod_that_loads_data_gets_a_lower_maxmemory_only_if_its_limit_must_stay() {
    let set =
        Cluster::default().admit(&cache("512Mi").request("512Mi").claim("data", "/data", "1Gi").build(), None).stored;
    let scaled = [set.clone(), autoscaler("cache", &json!({}))];
    for (objects, request, limit, maxmemory) in [
        (&scaled[..], "290Mi", "290Mi", "384mb"),
        (&scaled[..1], "290Mi", "290Mi", "217mb"),
        (&scaled, "290Mi", "1160Mi", "870mb"),
        (&scaled, "1000Mi", "1000Mi", "750mb"),
    ] {
        let claim = json!({"persistentVolumeClaim": {"claimName": "data-cache-0"}});
        let child = cache(limit).request(request).args(&["--maxmemory", "384mb"]).volume("data", "/data", claim);
        let mut child = child.build_pod();
        child["metadata"] = pod("shop", "cache", "", "")["metadata"].take();
        let stored = Cluster::of(objects).admit(&child, None).stored;
        assert_eq!(stored["spec"]["containers"][0]["args"][1], maxmemory, "{request} {limit}");
    }
}
