//! Whom nothing may stop, and who says so.

use serde_json::json;

use super::{bare, container, denied, too_much, with_policy};
use crate::cluster::manifests::Release;
use crate::cluster::webhook::{baseline, production};

#[test]
fn exempt_user_is_exempt_only_for_workloads_that_the_policy_matches() {
    const ROBOT: &str = "system:serviceaccount:platform:robot";
    let Some(webhook) = baseline("exempt_user_is_exempt_only_for_workloads_that_the_policy_matches") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("exempt");
    let args = ["create", "rolebinding", "robot", "--clusterrole=admin", "-n", &namespace];
    cluster.kubectl(&[&args[..], &["--serviceaccount=platform:robot"]].concat(), "").done();
    let release = Release { args: too_much(), ..Release::new("ledger") };
    cluster.apply(&namespace, &release.service().to_string());
    let spec = json!({
        "extends": "production", "priority": 7002, "exemptUsers": ["system:serviceaccount:platform:*"],
        "match": {"namespaces": [namespace], "selector": {"matchLabels": {"app": "ledger"}}},
    });
    with_policy(cluster, "exempt", &spec, || {
        let dry = ["apply", "--dry-run=server", "-n", &namespace, "-f", "-"];
        let ran = cluster.kubectl(&dry, &release.set().to_string());
        if ran.ok { Err(ran.stderr) } else { Ok(()) }
    });
    denied(cluster, &namespace, &release.set(), &[]);
    // Where another policy matches, the same user is as everybody.
    let cart = Release { args: too_much(), ..Release::new("cart") };
    let apply = ["apply", "-n", &namespace, "--as", ROBOT, "-f", "-"];
    let ran = cluster.kubectl(&apply, &cart.set().to_string());
    assert!(ran.ok && ran.stderr.contains("Warning: maxmemory-above-ratio: cart: "), "{}", ran.stderr);
    let ran = cluster.kubectl(&apply, &release.set().to_string());
    assert!(ran.ok && !ran.stderr.contains("Warning"), "{}", ran.stderr);
    let stored = container(cluster, "statefulset", &namespace, "ledger");
    assert_eq!(stored["args"], too_much());
    assert_eq!(stored["resources"]["requests"]["memory"], "256Mi", "nor patched");
    cluster.kubectl(&["delete", "redispolicy", "exempt"], "").done();
}

/// Works without us: the API server does not even ask.
#[test]
fn namespace_label_mode_off_also_exempts_bare_pods() {
    let Some(webhook) = production("namespace_label_mode_off_also_exempts_bare_pods") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("broken-glass");
    denied(cluster, &namespace, &bare("cart", &too_much()), &[]);
    cluster.kubectl(&["label", "namespace", &namespace, "plimsoll.dev/mode=off"], "").done();
    webhook.await_silence(&namespace);
    let told = cluster.apply(&namespace, &bare("cart", &too_much()).to_string()).stderr;
    assert!(!told.contains("Warning"), "{told}");
}

/// An error in a policy is told to who applies it, by the shipped configuration.
#[test]
fn policy_with_an_unknown_rule_is_denied() {
    let Some(webhook) = baseline("a_policy_with_a_error_is_refused") else { return };
    let policy = json!({
        "apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "mistaken"},
        "spec": {"priority": 7003, "match": {"namespaces": ["nowhere-at-all"]}, "rules": {"maxmemory-mising": "deny"}},
    });
    let told = denied(webhook.cluster, "default", &policy, &[]);
    assert!(told.contains("spec.rules.maxmemory-mising: there is no rule `maxmemory-mising`"), "{told}");
    assert!(told.contains(r#"webhook "policies.validate.plimsoll.dev""#), "{told}");
}
