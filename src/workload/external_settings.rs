//! What a server takes from other objects than its workload: its configuration from ConfigMaps, its memory limit from a
//! LimitRange. They change without a rollout, so what held at one is known only to who wrote it down.

use super::fact::Fact;
use super::model::{Container, Workload};
use super::unknown::unknown_facts;
use crate::kubernetes::{Lookup, Quantity};
use crate::needs::Needs;

/// The names of the recorded directives.
const DIRECTIVES: [&str; 2] = ["maxmemory", "maxmemory-policy"];
/// The name of the memory limit.
const LIMIT: &str = "limit";

/// One fact of a server that may come from another object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalSetting {
    /// The server's container.
    pub container: String,
    /// `maxmemory`, `maxmemory-policy` or `limit`.
    pub name: String,
    /// As redis.conf has it, or as a Kubernetes quantity; nothing where it is certainly unset.
    pub value: Option<String>,
}

impl ExternalSetting {
    fn new(server: &Container, name: &str, value: Option<String>) -> Self {
        Self { container: server.name.clone(), name: name.to_owned(), value }
    }
}

impl Workload {
    /// All such facts that are known. A workload that reads no ConfigMap says the whole configuration itself.
    #[must_use]
    pub fn outside_facts(&self) -> Vec<ExternalSetting> {
        let reads_config_maps = self.references.iter().any(is_config_map);
        let mut facts = Vec::new();
        for server in self.servers() {
            for name in DIRECTIVES.iter().filter(|_| reads_config_maps) {
                let Some(setting) = server.config.as_ref().map(|config| config.directive(name)) else { continue };
                if setting.is_known() {
                    let value = setting.value().map(|setting| setting.value.clone());
                    facts.push(ExternalSetting::new(server, name, value));
                }
            }
            if takes_default_limit(server) {
                let value = server.memory.default_limit.map(|limit| Quantity::of_bytes(limit).to_string());
                facts.push(ExternalSetting::new(server, LIMIT, value));
            }
        }
        facts
    }

    /// Takes a fact as it is known to have been. What the workload says itself stays.
    pub fn assume(&mut self, fact: &ExternalSetting) {
        let object = self.object.clone();
        let servers = self.containers.iter_mut().filter(|container| container.name == fact.container);
        for server in servers {
            let place = crate::kubernetes::Place::new(object.clone(), server.at.clone());
            if fact.name != LIMIT {
                if let Some(config) = &mut server.config {
                    config.assume(&fact.name, fact.value.as_deref(), &place);
                }
            } else if takes_default_limit(server) {
                let limit = fact.value.as_deref().and_then(|value| Quantity::parse(value).ok()?.bytes());
                server.memory.default_limit = limit;
            }
        }
        self.unknown = unknown_facts(self);
    }

    /// Fills unknown facts from a later state, so that a value that may have been the same does not count as a change.
    pub fn fill_unknown(&mut self, later: &Self) {
        for server in &mut self.containers {
            let Some(now) = later.containers.iter().find(|now| now.name == server.name) else { continue };
            let (Some(config), Some(known)) = (&mut server.config, &now.config) else { continue };
            // How much of a limit a maxmemory takes is known of both or of neither.
            if config.fill_unknown(known) || server.memory.default_unseen.is_some() {
                server.memory = now.memory.clone();
            }
        }
    }

    /// Leaves open how its servers are configured, since somebody tells them more than the manifest: `needs` says who.
    pub fn leave_configuration_open(&mut self, needs: &Needs) {
        for config in self.containers.iter_mut().filter_map(|container| container.config.as_mut()) {
            config.leave_open(needs);
        }
        // Spotahome's file holds a placeholder, which the operator replaces on the running Sentinels.
        if let Some(sentinels) = &mut self.sentinels {
            sentinels.quorum = Fact::Unknown(needs.clone());
        }
        self.unknown = unknown_facts(self);
    }
}

fn is_config_map(lookup: &Lookup) -> bool {
    matches!(lookup, Lookup::Object(object) if object.kind == "ConfigMap")
}

/// Whether a LimitRange decides of the limit, and what it gives is known.
fn takes_default_limit(server: &Container) -> bool {
    let memory = &server.memory;
    memory.limit.is_none()
        && memory.pod_limit.is_none()
        && memory.default_unseen.is_none()
        && memory.malformed.is_empty()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::Snapshot;

    fn set(container: Value) -> Value {
        let mut container = container;
        container["name"] = json!("redis");
        container["image"] = json!("redis:7.4");
        container["volumeMounts"] = json!([{"name": "conf", "mountPath": "/conf"}]);
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cart", "namespace": "shop"},
            "spec": {"template": {"spec": {
                "containers": [container], "volumes": [{"name": "conf", "configMap": {"name": "conf"}}],
            }}},
        })
    }

    fn read(object: &Value, conf: &str) -> Workload {
        let conf = json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "conf", "namespace": "shop"},
            "data": {"redis.conf": conf},
        });
        let range = json!({
            "apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "memory", "namespace": "shop"},
            "spec": {"limits": [{"type": "Container", "default": {"memory": "512Mi"}}]},
        });
        Workload::read(object, &Snapshot::complete([&Arc::new(conf), &Arc::new(range)])).unwrap()
    }

    fn list_settings(workload: &Workload) -> Vec<(String, Option<String>)> {
        workload.outside_facts().into_iter().map(|fact| (fact.name, fact.value)).collect()
    }

    #[test]
    fn what_comes_from_elsewhere_is_recorded_and_restored() {
        let object = set(json!({"args": ["/conf/redis.conf"]}));
        let then = read(&object, "maxmemory 100mb\n");
        let some = |text: &str| Some(text.to_owned());
        let expected = [("maxmemory", some("100mb")), ("maxmemory-policy", None), ("limit", some("512Mi"))];
        assert_eq!(list_settings(&then), expected.map(|(name, value)| (name.to_owned(), value)));
        let mut now = read(&object, "maxmemory 1gb\nmaxmemory-policy allkeys-lru\n");
        for fact in then.outside_facts() {
            now.assume(&fact);
        }
        assert_eq!(list_settings(&now), list_settings(&then));
        assert_eq!(now.to_json()["maxmemory_bytes"], 100 << 20);
        assert_eq!(now.to_json()["maxmemory_policy"], Value::Null);
    }

    #[test]
    fn what_the_workload_says_itself_is_not_recorded() {
        let mut object = set(json!({"args": ["--maxmemory", "100mb"], "resources": {"limits": {"memory": "1Gi"}}}));
        object["spec"]["template"]["spec"]["volumes"] = json!([{"name": "conf", "emptyDir": {}}]);
        let mut workload = read(&object, "");
        assert_eq!(list_settings(&workload), []);
        let limit = ExternalSetting { container: "redis".into(), name: LIMIT.into(), value: Some("64Mi".into()) };
        workload.assume(&limit);
        assert_eq!(workload.containers[0].memory.limit_bytes(), Some(1 << 30));
    }

    #[test]
    fn nothing_is_known_of_what_is_left_open() {
        let mut workload = read(&set(json!({"args": ["/conf/redis.conf"]})), "maxmemory 100mb\n");
        let needs = Needs::thing("its RedisFailover");
        workload.leave_configuration_open(&needs);
        let config = workload.containers[0].config.as_ref().unwrap();
        assert_eq!(config.maxmemory.needs(), Some(&needs));
        assert_eq!(config.directive("appendfsync").needs(), Some(&needs));
        let open: Vec<&str> = workload.unknown.iter().map(|unknown| unknown.fact.field()).collect();
        assert_eq!(open, ["maxmemory_bytes", "maxmemory_policy", "persistence"]);
    }
}
