//! The fields of a Pod that custom rules read beside the model.

use std::fs;

use crate::support::command::piped;

const POD: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: a, annotations: {owner: shop}}, spec: {template: {\
                   metadata: {annotations: {scrape: 'true'}}, spec: {priorityClassName: high, securityContext: {runAsUser: 0, \
                   runAsNonRoot: true}, containers: [{name: web, image: 'nginx:1.2'}, {name: redis, image: 'redis:7.4-alpine', \
                   securityContext: {runAsUser: 999, capabilities: {drop: [ALL]}}}]}}}}";

#[test]
fn custom_rules_read_annotations_priority_security_and_version() {
    let holding = [
        "workload.annotations['owner'] == 'shop' && !('scrape' in workload.annotations)",
        "workload.pod_annotations['scrape'] == 'true'",
        "workload.priority_class == 'high'",
        "workload.security_context.runAsUser == 999 && workload.security_context.runAsNonRoot == true",
        "'ALL' in workload.security_context.dropped_capabilities && !has(workload.security_context.privileged)",
        "workload.version.major == 7 && workload.version.minor == 4 && workload.version.patch == null",
    ];
    let mut rules = Vec::new();
    for (index, expression) in holding.iter().enumerate() {
        rules.push(format!("{{name: holds-{index}, message: m, expression: \"{expression}\"}}"));
        rules.push(format!("{{name: fails-{index}, message: m, expression: \"!({expression})\"}}"));
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("policy.yaml");
    let head = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: p}";
    fs::write(&file, format!("{head}\nspec: {{customRules: [{}]}}", rules.join(", "))).unwrap();
    let answer = piped(&["check", "-", "-o", "json", "--policy", file.to_str().unwrap()], POD);
    assert!(!answer.out.contains("custom/p/holds"), "{}", answer.out);
    for index in 0..holding.len() {
        assert!(answer.out.contains(&format!("\"custom/p/fails-{index}\"")), "{index}: {}{}", answer.out, answer.err);
    }
}
