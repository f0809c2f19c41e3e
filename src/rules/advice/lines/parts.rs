//! The manifest fragments that both the advice of findings and `plimsoll size -o deploy` use.

use serde_json::{Value, json};

/// The key of the password in its Secret.
pub(crate) const PASSWORD_KEY: &str = "password";

const EXPORTER_IMAGE: &str = "oliver006/redis_exporter:v1.62.0";

/// A shell command substitution that generates a random password.
const RANDOM_PASSWORD: &str = "$(od -An -N24 -tx1 /dev/urandom | tr -d ' \\n')";

/// Returns the `kubectl` command that creates a Secret with a random password.
pub(crate) fn format_create_password_secret_command(secret_name: &str) -> String {
    format!("kubectl create secret generic {secret_name} --from-literal={PASSWORD_KEY}={RANDOM_PASSWORD}")
}

/// Returns the `valueFrom` for an environment variable that reads the password from the named Secret.
pub(crate) fn build_password_secret_key_ref(secret_name: &str) -> Value {
    json!({"secretKeyRef": {"name": secret_name, "key": PASSWORD_KEY}})
}

pub(crate) fn build_exporter_container(password_source: &Value) -> Value {
    json!({
        "name": "exporter",
        "image": EXPORTER_IMAGE,
        "env": [{"name": "REDIS_PASSWORD", "valueFrom": password_source}],
        "ports": [{"name": "metrics", "containerPort": 9121}],
        "resources": {"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"memory": "64Mi"}},
    })
}

/// Returns NetworkPolicy ingress rules that open all ports to the Pod's own namespace and to `other_namespaces`, and
/// the exporter's port to everyone.
pub(crate) fn build_ingress_rules(other_namespaces: &[&str]) -> Value {
    let mut peers = vec![json!({"podSelector": {}})];
    for namespace in other_namespaces {
        peers.push(json!({"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}}));
    }
    json!([{"from": peers}, {"ports": [{"port": 9121}]}])
}
