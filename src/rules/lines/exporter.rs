//! The snippets that add a metrics exporter. The exporter must pass the same admission checks as its server.

use serde_json::{Map, Value, json};

use super::access::{PASSWORD, add_variables};
use super::block::{Lines, is_editable, name_workload, warn_of_restart};
use super::login::{DEFAULT_PORT, name_password_source, name_secret};
use super::parts::{make_exporter, refer_to_password};
use crate::kubernetes::{Kind, Quantity, list, plain, text};
use crate::rules::scene::{Answer, Scene};
use crate::workload::Container;

/// The exporter's limits besides memory, each set only if the server has that limit too. The exporter needs ephemeral
/// storage for its logs.
const FURTHER_LIMITS: [(&str, &str); 2] = [("cpu", "100m"), ("ephemeral-storage", "128Mi")];

pub(crate) fn add_exporter(scene: &Scene, server: &Container) -> Vec<Lines> {
    let Some(port) = scene.auth(server).port.number() else { return Vec::new() };
    if !is_editable(scene) {
        return Vec::new();
    }
    let source = match scene.auth(server).password {
        // An optional Secret lets the exporter log in once the server gets the password that `auth-missing` advises.
        Answer::No => {
            let mut source = refer_to_password(&name_secret(scene.workload()));
            json_patch::merge(&mut source, &json!({"secretKeyRef": {"optional": true}}));
            source
        }
        Answer::Yes | Answer::Unknown => name_password_source(scene, server),
    };
    let mut exporter = make_exporter(&source);
    json_patch::merge(&mut exporter, &fit_exporter(scene, server));
    if port != DEFAULT_PORT
        && let Some(variables) = exporter.get_mut("env").and_then(Value::as_array_mut)
    {
        variables.push(json!({"name": "REDIS_ADDR", "value": format!("redis://localhost:{port}")}));
    }
    let mut lines = warn_of_restart(scene, server);
    lines.push(Lines::new(format!("Add to the Pods of {}", name_workload(scene)), json!({"containers": [exporter]})));
    lines
}

pub(crate) fn give_exporter_password(scene: &Scene, exporter: &Container, password_source: &Value) -> Vec<Lines> {
    Vec::from_iter(add_variables(scene, exporter, password_source, &[PASSWORD]).filter(|_| is_editable(scene)))
}

/// Returns the `resources` and the `securityContext` of an exporter beside this server.
pub(crate) fn fit_exporter(scene: &Scene, server: &Container) -> Value {
    let container = scene.container(server);
    let mut resources = make_exporter(&Value::Null)["resources"].clone();
    for (name, amount) in FURTHER_LIMITS {
        // A request that equals the limit keeps the Pod in the QoS class Guaranteed.
        if !container["resources"]["limits"][name].is_null() {
            json_patch::merge(&mut resources, &json!({"requests": {name: amount}, "limits": {name: amount}}));
        }
    }
    for range in scene.list(&Kind::LIMIT_RANGE).unwrap_or_default() {
        for item in list(range, "/spec/limits").iter().filter(|item| text(item, "/type") == "Container") {
            raise_to_minimum(&mut resources, &item["min"]);
        }
    }
    let hardening = copy_hardening(&container["securityContext"]);
    if hardening.is_empty() {
        return json!({"resources": resources});
    }
    json!({"resources": resources, "securityContext": hardening})
}

fn raise_to_minimum(resources: &mut Value, minimum: &Value) {
    for kind in ["requests", "limits"] {
        for (name, amount) in resources.get_mut(kind).and_then(Value::as_object_mut).into_iter().flatten() {
            if read_thousandths(&minimum[name]) > read_thousandths(amount) {
                amount.clone_from(&minimum[name]);
            }
        }
    }
}

fn read_thousandths(quantity: &Value) -> Option<u64> {
    Quantity::parse(&plain(quantity)).ok()?.times(1000).bytes()
}

/// Copies the fields of a `securityContext` that restrict a container, and omits those that grant privileges.
fn copy_hardening(security_context: &Value) -> Map<String, Value> {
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

    use super::{copy_hardening, raise_to_minimum};

    #[test]
    fn only_restrictions_are_copied() {
        let granting = json!({"privileged": true, "runAsUser": 0, "readOnlyRootFilesystem": false,
            "capabilities": {"add": ["SYS_RESOURCE"]}, "seccompProfile": {"type": "Unconfined"}});
        assert!(copy_hardening(&granting).is_empty());
        let mixed = json!({"runAsUser": 999, "capabilities": {"add": ["CHOWN"], "drop": ["ALL"]},
            "seccompProfile": {"type": "Localhost", "localhostProfile": "redis.json"}});
        let expected =
            json!({"runAsUser": 999, "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}});
        assert_eq!(Value::Object(copy_hardening(&mixed)), expected);
    }

    #[test]
    fn a_limit_range_raises_only_the_amounts_below_its_minimum() {
        let mut resources = json!({"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"memory": "64Mi"}});
        raise_to_minimum(&mut resources, &json!({"cpu": "50m", "memory": "32Mi"}));
        assert_eq!(resources, json!({"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "64Mi"}}));
    }
}
