//! `plimsoll check` on the setups of `tests/fixtures/harm`: no false denial, and no false comfort.

use serde_json::Value;

use crate::support::command::{piped, root};
use crate::support::policy::file_with_only;

fn read(name: &str) -> String {
    std::fs::read_to_string(root().join(format!("tests/fixtures/harm/{name}.yaml"))).unwrap()
}

/// The findings of these rules under `production`, and the unknown facts.
fn check(manifests: &str, rules: &[&str]) -> Vec<Value> {
    let policy = file_with_only("production", rules);
    let report = piped(&["check", "--policy", &policy, "-o", "json", "-"], manifests).json();
    report["findings"].as_array().unwrap().clone()
}

#[test]
fn secret_manager_placeholders_give_only_unknown_facts() {
    let rules = ["config-not-accepted", "maxmemory-missing", "maxmemory-above-ratio"];
    let manifests = read("vault-plugin-placeholders");
    let mut variants = vec![manifests.clone()];
    for placeholder in ["<path:kv/data/cache#size>", "<size>", "vault:kv/data/cache#size", "ref+sops://s.yaml#/size"] {
        variants.push(manifests.replace("192mb", placeholder));
        variants.push(manifests.replace("maxmemory 192mb", placeholder));
        variants.push(manifests.replace("[/conf/redis.conf]", &format!("[--maxmemory, '{placeholder}']")));
    }
    let script = "command: [sh, -c, 'exec redis-server --requirepass <path:kv/data/cache#password> --maxmemory 100mb']";
    variants.push(manifests.replace("args: [/conf/redis.conf]", script));
    for variant in variants {
        let findings = check(&variant, &rules);
        assert!(!findings.is_empty(), "{variant}");
        assert!(findings.iter().all(|finding| finding["rule"] == "unknown-fact"), "{variant}{findings:#?}");
    }
}

#[test]
fn probe_rewritten_by_istio_is_warned_of_but_not_fixed() {
    let findings = check(&read("istio-injected-probes"), &["probe-timeout-short"]);
    let [finding] = findings.as_slice() else { panic!("{findings:#?}") };
    assert_eq!((&finding["action"], &finding["fix"]["applicability"]), (&"warn".into(), &"display".into()));
    assert!(finding["message"].as_str().unwrap().starts_with("container redis: livenessProbe"), "{finding:#}");
}

#[test]
fn redis_8_on_a_new_claim_needs_fs_group() {
    let findings = check(&read("redis8-on-a-claim"), &["save-cannot-write"]);
    let [finding] = findings.as_slice() else { panic!("{findings:#?}") };
    assert_eq!(finding["severity"], "medium");
    assert_eq!(
        finding["fix"]["description"],
        "note that a restart loses any keys that it could not save; set the Pod's securityContext.fsGroup to 999"
    );
}
