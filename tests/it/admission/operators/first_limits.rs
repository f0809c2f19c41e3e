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

fn shop(ruleset: &str) -> Shop {
    let rules = [&RULES[..], &[LOWERED]].concat();
    Shop::under(policies_with_only("resilient", &rules, &format!("ruleset: '{ruleset}'")))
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
    fn begin(mut shop: Shop, manifest: &Value) -> Self {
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
            let mut life = Life::begin(shop("0.7"), &manifest);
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
fn first_limit_decrease_only_warns_under_an_older_ruleset() {
    for (created, now) in [("0.6", "0.6"), ("0.6", "0.7"), ("0.7", "0.6")] {
        let mut life = Life::begin(shop(created), &manifest("single", "2Gi"));
        life.update(FINALIZED);
        life.shop = shop(now);
        assert!(!life.refuses_lowering(), "{created}, then {now}");
    }
}

#[test]
fn return_to_an_earlier_limit_is_not_denied() {
    let raise = json!({"spec": {"redisConfig": {"dynamicConfig": ["maxmemory 900mb"]}}}).to_string();
    let raise = edited(&serde_json::from_str(&limit("2Gi")).unwrap(), &raise).to_string();
    let small = manifest("single", "256Mi");
    // The operator leaves the generation of a copied resource at 1.
    for manifest in [edited(&small, FINALIZED), small] {
        for is_seen in [true, false] {
            let mut life = Life::begin(shop("0.7"), &manifest);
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
    let mut life = Life::begin(shop("0.7"), &edited(&manifest("single", "2Gi"), FINALIZED));
    for amount in ["256Mi", "2Gi"] {
        life.store(edited(&life.stored, &limit(amount)));
    }
    assert!(!life.refuses_lowering());
}
