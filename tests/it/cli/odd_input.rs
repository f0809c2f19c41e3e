//! Input that must not be misread, or be printed as it is.

use crate::support::command::piped;

#[test]
fn newline_in_a_name_cannot_inject_a_workflow_command() {
    let manifest = r#"{apiVersion: apps/v1, kind: Deployment, metadata: {name: "a\n::error::b"}, spec: {template: {spec: {
        containers: [{name: "c\n::error::d", image: "redis:7.4.11", resources: {limits: {memory: 1Gi}}}]}}}}"#;
    for command in [&["try", "-"][..], &["policy", "impact", "production", "-"]] {
        let answer = piped(command, manifest);
        assert!(answer.out.contains("a ::error::b"), "{}{}", answer.out, answer.err);
        assert!(!answer.out.contains("\n::") && !answer.err.contains("\n::"), "{}{}", answer.out, answer.err);
    }
}

#[test]
fn size_rejects_info_output_from_two_servers() {
    let answer = piped(&["size", "--info", "-"], "# Memory\nused_memory:5000000000\n# Memory\nused_memory:120000000\n");
    assert!(answer.code == 2 && answer.err.contains("more than one server"), "{}{}", answer.out, answer.err);
}
