//! Updates that arrive after Argo CD has deleted the generated ConfigMap of the stored workload.

use serde_json::{Value, json};

use crate::support::api_in_memory::{Admitted, ApiInMemory, Call};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{config_map, read_memory, statefulset};

const SAVING: &str = "appendonly yes\ndir /data\n";

fn server(config: &str, limit: &str) -> Value {
    let server = statefulset("cart").namespace("shop").args(&["/etc/redis/redis.conf"]).limit(limit);
    server.claim("data", "/data", "5Gi").volume("config", "/etc/redis", json!({"configMap": {"name": config}})).build()
}

/// Returns a server with maxmemory 400mb under 1Gi, either as the webhook admitted it or from before the webhook.
fn stored(is_marked: bool) -> Value {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    api.put(&config_map("old", &format!("{SAVING}maxmemory 400mb")));
    let object = server("old", "1Gi");
    if is_marked { api.admit(&object, Call::default()).object } else { object }
}

fn commit(is_marked: bool, line: &str, limit: &str) -> Admitted {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    api.put(&config_map("new", &format!("{SAVING}{line}")));
    api.admit(&server("new", limit), Call::update(&stored(is_marked), "argocd-controller"))
}

#[test]
fn the_recorded_maxmemory_denies_a_limit_below_the_data() {
    let denial = commit(true, "maxmemory 50mb", "128Mi").denial.unwrap();
    assert!(denial.contains("up to 400mb of data can't be loaded"), "{denial}");
}

#[test]
fn without_proof_the_lower_limit_is_the_first_warning() {
    let admitted = commit(false, "maxmemory 50mb", "128Mi");
    assert_eq!(admitted.denial, None);
    let is_of_patch = |warning: &&String| warning.starts_with("Plimsoll changed ") || warning.starts_with("cost: ");
    let mut warnings = admitted
        .warnings
        .iter()
        .filter(|warning| !is_of_patch(warning) && !warning.contains("client-output-buffer-limit"));
    assert!(warnings.next().unwrap().contains("cart may be OOMKilled at every start"), "{admitted:?}");
    assert!(warnings.any(|warning| warning.contains("memory-limit-below-data")), "{admitted:?}");
}

#[test]
fn a_removed_maxmemory_is_replaced_or_named() {
    let recorded = commit(true, "", "1Gi");
    assert_eq!(read_memory(&recorded.object["spec"]["template"])[2], "481mb", "{recorded:?}");
    let unknown = commit(false, "", "1Gi").warnings.join("\n");
    assert!(unknown.contains("has no maxmemory now") && !unknown.contains("stays without"), "{unknown}");
}

#[test]
fn any_refusal_says_that_no_new_pod_can_start() {
    for (is_marked, line) in [(true, "maxmemory 2gb"), (false, "maxmemory 400mb\ntimeout never")] {
        let denial = commit(is_marked, line, "1Gi").denial.unwrap();
        assert!(denial.contains("ConfigMap old is gone, so no new Pod can start"), "{denial}");
        assert!(denial.contains("PruneLast=true"), "{denial}");
    }
}

#[test]
fn a_finding_that_only_may_be_old_keeps_its_advice() {
    let warnings = commit(false, "maxmemory 2gb", "1Gi").warnings;
    assert!(warnings.iter().any(|warning| warning.contains("maxmemory 2gb is too high")), "{warnings:?}");
}

#[test]
fn a_harmless_commit_passes_without_a_word_on_pruning() {
    for is_marked in [true, false] {
        let admitted = commit(is_marked, "maxmemory 400mb\ntimeout 300", "1Gi");
        assert!(admitted.denial.is_none() && !admitted.warnings.concat().contains("is gone"), "{admitted:?}");
    }
}
