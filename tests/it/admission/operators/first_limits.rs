//! A limit below the data of an OpsTree resource, whose operator raises the generation when it adds its finalizer.

use serde_json::{Value, json};

use super::{RULES, Shop};
use crate::support::operators::{FINALIZED, edited, resource};
use crate::support::policy::policies_with_only;

const LOWERED: &str = "memory-limit-below-data";

/// A resource as an API server keeps it.
struct Life {
    shop: Shop,
    stored: Value,
}

fn shop() -> Shop {
    let rules = [&RULES[..], &[LOWERED]].concat();
    Shop::under(policies_with_only("resilient", &rules, ""))
}

fn limit(amount: &str) -> String {
    json!({"spec": {"kubernetesConfig": {"resources": {"requests": {"memory": amount}, "limits": {"memory": amount}}}}})
        .to_string()
}

fn manifest(name: &str, amount: &str) -> Value {
    let claim = "spec: {storage: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 8Gi}}}}}, redisLeader: null, \
         persistenceEnabled: true}";
    edited(&edited(&resource(name), claim), &limit(amount))
}

impl Life {
    fn begin(manifest: &Value) -> Self {
        let mut shop = shop();
        let stored = edited(&shop.create(manifest).stored, "metadata: {generation: 1}");
        Self { shop, stored }
    }

    fn store(&mut self, mut object: Value) {
        let generation = self.stored["metadata"]["generation"].as_u64().unwrap();
        object["metadata"]["generation"] = json!(generation + u64::from(object["spec"] != self.stored["spec"]));
        self.stored = object;
    }

    #[track_caller]
    fn update(&mut self, change: &str) {
        let updated = self.shop.admit(&edited(&self.stored, change), Some(&self.stored));
        assert_eq!(updated.denial, None);
        assert!(change != FINALIZED || !updated.is_patched);
        self.store(updated.stored);
    }

    /// Returns true if lowering the limit is denied, and false if it gets a warning.
    #[track_caller]
    fn refuses_lowering(&mut self) -> bool {
        let lowered = self.shop.admit(&edited(&self.stored, &limit("256Mi")), Some(&self.stored));
        assert!(lowered.denial.as_ref().unwrap_or(&lowered.warnings).contains(LOWERED), "{lowered:?}");
        lowered.denial.is_some()
    }
}

#[test]
fn first_limit_decrease_is_denied_after_the_operator_adds_its_finalizer() {
    let own = "spec: {redisConfig: {dynamicConfig: [maxmemory 900mb]}}";
    for manifest in ["single", "replicated", "sharded"].map(|name| manifest(name, "2Gi")) {
        for manifest in [edited(&manifest, own), manifest] {
            let mut life = Life::begin(&manifest);
            life.update(FINALIZED);
            assert_eq!(life.stored["metadata"]["generation"], 2);
            assert!(life.refuses_lowering(), "{manifest}");
            life.update("metadata: {annotations: {plimsoll.dev/purpose: store}}");
            life.update("spec: {kubernetesConfig: {image: 'quay.io/opstree/redis:v7.4.0'}}");
            assert_eq!(life.stored["metadata"]["generation"], 4);
            assert!(life.refuses_lowering(), "{manifest}");
        }
    }
}

#[test]
fn limit_decrease_only_warns_if_the_first_limits_are_not_recorded() {
    let own = "{metadata: {generation: 1}, spec: {redisConfig: {dynamicConfig: [maxmemory 900mb]}}}";
    let mut life = Life { shop: shop(), stored: edited(&manifest("single", "2Gi"), own) };
    life.update(FINALIZED);
    let lower =
        edited(&edited(&life.stored, &limit("256Mi")), "spec: {redisConfig: {dynamicConfig: [maxmemory 100mb]}}");
    let lowered = life.shop.admit(&lower, Some(&life.stored));
    assert_eq!(lowered.denial, None);
    lowered.warns(LOWERED);
}

#[test]
fn return_to_an_earlier_limit_is_not_denied() {
    let raise = json!({"spec": {"redisConfig": {"dynamicConfig": ["maxmemory 900mb"]}}}).to_string();
    let raise = edited(&serde_json::from_str(&limit("2Gi")).unwrap(), &raise).to_string();
    let small = manifest("single", "256Mi");
    // The operator leaves the generation of a copied resource at 1.
    for manifest in [edited(&small, FINALIZED), small] {
        for is_seen in [true, false] {
            let mut life = Life::begin(&manifest);
            life.update(FINALIZED);
            if is_seen {
                life.update(&raise);
            } else {
                life.store(edited(&life.stored, &raise));
            }
            let back = "spec: {redisConfig: {dynamicConfig: [maxmemory 100mb]}}";
            let sent = edited(&edited(&life.stored, &limit("256Mi")), back);
            let updated = life.shop.admit(&sent, Some(&life.stored));
            updated.warns(LOWERED);
            assert_eq!(updated.denial, None);
        }
    }
}

#[test]
fn limit_decrease_is_allowed_after_changes_that_bypassed_the_webhook() {
    let mut life = Life::begin(&edited(&manifest("single", "2Gi"), FINALIZED));
    for amount in ["256Mi", "2Gi"] {
        life.store(edited(&life.stored, &limit(amount)));
    }
    assert!(!life.refuses_lowering());
}

/// A resource that was raised from 256Mi to 2Gi, with its old manifest and the workloads of its servers.
fn raised(name: &str) -> (Life, Value, Vec<Value>) {
    let (workloads, pods): (&[(&str, &str)], u64) = match name {
        "single" => (&[("single", "single")], 1),
        "sharded" => (&[("sharded-leader", "sharded-leader"), ("sharded-follower", "sharded-follower")], 3),
        "failover" => (&[("rfr-failover", "redis")], 3),
        _ => (&[("valkey-nodes-0-0", "server"), ("valkey-nodes-0-1", "server")], 1),
    };
    let sized = |amount: &str, maxmemory: &str| {
        let resources = json!({"requests": {"memory": amount}, "limits": {"memory": amount}});
        let line = format!("maxmemory {maxmemory}");
        let spec = match name {
            "failover" => json!({"redis": {"resources": resources, "customConfig": [line]}}),
            "nodes" => {
                json!({"shards": 1, "persistence": {"size": "8Gi"}, "resources": resources, "config": {"maxmemory": maxmemory}})
            }
            _ => {
                return edited(&manifest(name, amount), &format!("spec: {{redisConfig: {{dynamicConfig: [{line}]}}}}"));
            }
        };
        edited(&resource(name), &json!({"spec": spec}).to_string())
    };
    let old = sized("256Mi", "100mb");
    let mut life = Life::begin(&old);
    life.update(&json!({"spec": sized("2Gi", "900mb")["spec"]}).to_string());
    let children = workloads.iter().map(|(workload, container)| {
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": workload, "namespace": "shop"},
            "spec": {"template": {"spec": {"containers": [{"name": container, "resources": {"limits": {"memory": "2Gi"}}}]}}},
            "status": {"replicas": pods, "updatedReplicas": pods, "readyReplicas": pods}})
    });
    let old = edited(&life.stored, &json!({"spec": old["spec"]}).to_string());
    (life, old, children.collect())
}

#[test]
fn old_manifest_is_denied_unless_a_server_is_unready_or_missing() {
    for name in ["single", "sharded", "failover", "nodes"] {
        let is_denied = |change: &dyn Fn(&mut Vec<Value>)| {
            let (life, old, mut children) = raised(name);
            change(&mut children);
            let answer = life.shop.with(&children).admit(&old, Some(&life.stored));
            assert!(answer.denial.as_ref().unwrap_or(&answer.warnings).contains(LOWERED), "{name}: {answer:?}");
            answer.denial.is_some()
        };
        assert!(is_denied(&|_| ()), "{name}");
        assert!(!is_denied(&|children| drop(children.pop())), "{name}");
        for trouble in [
            "status: {readyReplicas: null}",
            "status: {updatedReplicas: 0}",
            "status: {replicas: 0, updatedReplicas: 0, readyReplicas: 0}",
            "metadata: {generation: 2}",
        ] {
            assert!(!is_denied(&|children| children[0] = edited(&children[0], trouble)), "{name}: {trouble}");
        }
    }
}
