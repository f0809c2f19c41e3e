//! The snippets that add a metrics exporter. The exporter must pass the same admission checks as its server.

use serde_json::{Map, Value, json};

use super::access::{PASSWORD, build_missing_variables_snippet};
use super::block::{
    AdviceSnippet, build_warning_if_restart_loses_keys, format_workload_name, is_manifest_editable_by_user,
};
use super::login::{DEFAULT_PORT, choose_password_secret_name, password_value_from_or_placeholder};
use super::parts::{build_exporter_container, build_password_secret_key_ref};
use crate::kubernetes::{Kind, Quantity, array_at, scalar_to_string, text_at};
use crate::rules::scene::{Scene, Tristate};
use crate::workload::Container;

/// The exporter's limits besides memory, each set only if the server has that limit too. The exporter needs ephemeral
/// storage for its logs.
const NON_MEMORY_LIMITS: [(&str, &str); 2] = [("cpu", "100m"), ("ephemeral-storage", "128Mi")];

pub(crate) fn build_exporter_snippets(scene: &Scene, server: &Container) -> Vec<AdviceSnippet> {
    let Some(port) = scene.ports_and_auth(server).port.number() else { return Vec::new() };
    if !is_manifest_editable_by_user(scene) {
        return Vec::new();
    }
    let source = match scene.ports_and_auth(server).password {
        // An optional Secret lets the exporter log in once the server gets the password that `auth-missing` advises.
        Tristate::No => {
            let mut source = build_password_secret_key_ref(&choose_password_secret_name(scene.workload()));
            json_patch::merge(&mut source, &json!({"secretKeyRef": {"optional": true}}));
            source
        }
        Tristate::Yes | Tristate::Unknown => password_value_from_or_placeholder(scene, server),
    };
    let mut exporter = build_exporter_container(&source);
    json_patch::merge(&mut exporter, &derive_exporter_resources_and_security_context(scene, server));
    if port != DEFAULT_PORT
        && let Some(variables) = exporter.get_mut("env").and_then(Value::as_array_mut)
    {
        variables.push(json!({"name": "REDIS_ADDR", "value": format!("redis://localhost:{port}")}));
    }
    let mut lines = build_warning_if_restart_loses_keys(scene, server);
    lines.push(AdviceSnippet::new(
        format!("Add to the Pods of {}", format_workload_name(scene)),
        json!({"containers": [exporter]}),
    ));
    lines
}

pub(crate) fn build_exporter_password_snippets(
    scene: &Scene,
    exporter: &Container,
    password_source: &Value,
) -> Vec<AdviceSnippet> {
    Vec::from_iter(
        build_missing_variables_snippet(scene, exporter, password_source, &[PASSWORD])
            .filter(|_| is_manifest_editable_by_user(scene)),
    )
}

/// Returns the `resources` and the `securityContext` of an exporter beside this server.
pub(crate) fn derive_exporter_resources_and_security_context(scene: &Scene, server: &Container) -> Value {
    let container = scene.container_json(server);
    let mut resources = build_exporter_container(&Value::Null)["resources"].clone();
    for (name, amount) in NON_MEMORY_LIMITS {
        // A request that equals the limit keeps the Pod in the QoS class Guaranteed.
        if !container["resources"]["limits"][name].is_null() {
            json_patch::merge(&mut resources, &json!({"requests": {name: amount}, "limits": {name: amount}}));
        }
    }
    for range in scene.list_in_own_namespace(&Kind::LIMIT_RANGE).unwrap_or_default() {
        for item in array_at(range, "/spec/limits").iter().filter(|item| text_at(item, "/type") == "Container") {
            raise_resources_to_minimum(&mut resources, &item["min"]);
        }
    }
    let hardening = copy_security_restrictions(&container["securityContext"]);
    if hardening.is_empty() {
        return json!({"resources": resources});
    }
    json!({"resources": resources, "securityContext": hardening})
}

fn raise_resources_to_minimum(resources: &mut Value, minimum: &Value) {
    for kind in ["requests", "limits"] {
        for (name, amount) in resources.get_mut(kind).and_then(Value::as_object_mut).into_iter().flatten() {
            if parse_quantity_in_thousandths(&minimum[name]) > parse_quantity_in_thousandths(amount) {
                amount.clone_from(&minimum[name]);
            }
        }
    }
}

fn parse_quantity_in_thousandths(quantity: &Value) -> Option<u64> {
    Quantity::parse(&scalar_to_string(quantity)).ok()?.saturating_mul(1000).bytes()
}

/// Copies the fields of a `securityContext` that restrict a container, and omits those that grant privileges.
fn copy_security_restrictions(security_context: &Value) -> Map<String, Value> {
    let mut hardening = Map::new();
    for (name, value) in security_context.as_object().into_iter().flatten() {
        let copied = match name.as_str() {
            "allowPrivilegeEscalation" | "privileged" if *value == false => value.clone(),
            "readOnlyRootFilesystem" | "runAsNonRoot" if *value == true => value.clone(),
            "runAsUser" | "runAsGroup" if value.as_u64() > Some(0) => value.clone(),
            "capabilities" if value["drop"].is_array() => json!({"drop": value["drop"]}),
            // A custom profile that was written for Redis may block the exporter, so use the runtime's default.
            "seccompProfile" | "appArmorProfile" if value.is_object() && value["type"] != "Unconfined" => {
                json!({"type": "RuntimeDefault"})
            }
            _ => continue,
        };
        hardening.insert(name.clone(), copied);
    }
    hardening
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{copy_security_restrictions, raise_resources_to_minimum};

    #[test]
    fn only_restrictions_are_copied() {
        let granting = json!({"privileged": true, "runAsUser": 0, "readOnlyRootFilesystem": false,
            "capabilities": {"add": ["SYS_RESOURCE"]}, "seccompProfile": {"type": "Unconfined"}});
        assert!(copy_security_restrictions(&granting).is_empty());
        let mixed = json!({"runAsUser": 999, "capabilities": {"add": ["CHOWN"], "drop": ["ALL"]},
            "seccompProfile": {"type": "Localhost", "localhostProfile": "redis.json"}});
        let expected =
            json!({"runAsUser": 999, "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}});
        assert_eq!(Value::Object(copy_security_restrictions(&mixed)), expected);
    }

    #[test]
    fn a_limit_range_raises_only_the_amounts_below_its_minimum() {
        let mut resources = json!({"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"memory": "64Mi"}});
        raise_resources_to_minimum(&mut resources, &json!({"cpu": "50m", "memory": "32Mi"}));
        assert_eq!(resources, json!({"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "64Mi"}}));
    }
}
