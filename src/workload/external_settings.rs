//! The settings that a server takes from other objects: directives from ConfigMaps, and the memory limit from a
//! LimitRange. They can change without a rollout, so their values at a rollout are known later only if they were
//! recorded.

use super::fact::Fact;
use super::model::{Container, Workload};
use super::unknown::list_unknown_facts;
use crate::kubernetes::{Lookup, Quantity};
use crate::needs::Needs;

/// The directives whose values are recorded at a rollout, because a ConfigMap may change them later.
const DIRECTIVES: [&str; 2] = ["maxmemory", "maxmemory-policy"];
/// The name under which the memory limit is recorded as an external setting.
const LIMIT: &str = "limit";

/// A setting of a server that may come from another object, such as a ConfigMap or a LimitRange.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalSetting {
    /// The name of the server's container.
    pub(crate) container: String,
    /// The name of the setting: `maxmemory`, `maxmemory-policy` or `limit`.
    pub(crate) name: String,
    /// The value in redis.conf syntax or as a Kubernetes quantity; `None` if the setting is certainly unset.
    pub(crate) value: Option<String>,
}

impl ExternalSetting {
    /// Returns true if it records that no LimitRange gave the container a limit.
    pub(crate) fn is_absent_limit(&self) -> bool {
        self.name == LIMIT && self.value.is_none()
    }

    fn new(server: &Container, name: &str, value: Option<String>) -> Self {
        Self { container: server.name.clone(), name: name.to_owned(), value }
    }
}

impl Workload {
    /// Lists the external settings whose values are known. Directives are listed only if the workload reads a
    /// ConfigMap.
    #[must_use]
    pub(crate) fn outside_facts(&self) -> Vec<ExternalSetting> {
        let reads_config_maps = self.references.iter().any(is_config_map_lookup);
        let mut facts = Vec::new();
        for server in self.servers() {
            for name in DIRECTIVES.iter().filter(|_| reads_config_maps) {
                let Some(setting) = server.config.as_ref().map(|config| config.directive(name)) else { continue };
                if setting.is_known() {
                    let value = setting.value().map(|setting| setting.value.clone());
                    facts.push(ExternalSetting::new(server, name, value));
                }
            }
            if does_memory_limit_depend_only_on_known_limit_ranges(server) {
                let value = server.memory.default_limit.map(|limit| Quantity::of_bytes(limit).to_string());
                facts.push(ExternalSetting::new(server, LIMIT, value));
            }
        }
        facts
    }

    /// Overrides the model with the recorded value of an external setting. A memory limit in the manifest is kept.
    pub(crate) fn assume(&mut self, setting: &ExternalSetting) {
        let object = self.object.clone();
        let servers = self.containers.iter_mut().filter(|container| container.name == setting.container);
        for server in servers {
            let place = crate::kubernetes::Place::new(object.clone(), server.at.clone());
            if setting.name != LIMIT {
                if let Some(config) = &mut server.config {
                    config.override_directive(&setting.name, setting.value.as_deref(), &place);
                }
            } else if does_memory_limit_depend_only_on_known_limit_ranges(server) {
                let limit = setting.value.as_deref().and_then(|value| Quantity::parse(value).ok()?.bytes());
                server.memory.default_limit = limit;
            }
        }
        self.unknown = list_unknown_facts(self);
    }

    /// Fills an unknown maxmemory, maxmemory-policy or memory limit in `self` from `later`, a newer version of the
    /// workload, so that a value that may have been the same does not count as a change.
    pub(crate) fn fill_unknown(&mut self, later: &Self) {
        for server in &mut self.containers {
            let Some(now) = later.containers.iter().find(|now| now.name == server.name) else { continue };
            let (Some(config), Some(known)) = (&mut server.config, &now.config) else { continue };
            // Copy the memory limit along with maxmemory, so that both come from the same version of the workload.
            if config.fill_unknown_maxmemory_and_policy_reporting_if_maxmemory_filled(known)
                || server.memory.default_unseen.is_some()
            {
                server.memory = now.memory.clone();
            }
        }
    }

    /// Marks the configuration of all servers as unknown, because something besides the manifest configures them.
    /// `needs` names that source.
    pub(crate) fn leave_configuration_open(&mut self, needs: &Needs) {
        for config in self.containers.iter_mut().filter_map(|container| container.config.as_mut()) {
            config.mark_all_values_unknown(needs);
        }
        // The Spotahome operator writes a placeholder quorum into the file, and replaces it on the running Sentinels.
        if let Some(sentinels) = &mut self.sentinels {
            sentinels.quorum = Fact::Unknown(needs.clone());
        }
        self.unknown = list_unknown_facts(self);
    }
}

fn is_config_map_lookup(lookup: &Lookup) -> bool {
    matches!(lookup, Lookup::Object(object) if object.kind == "ConfigMap")
}

/// Returns true if neither the container nor its Pod declares a memory limit, and the namespace's LimitRanges could be
/// read.
fn does_memory_limit_depend_only_on_known_limit_ranges(server: &Container) -> bool {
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

    fn build_stateful_set(container: Value) -> Value {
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
    fn lists_and_restores_external_settings() {
        let object = build_stateful_set(json!({"args": ["/conf/redis.conf"]}));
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
    fn does_not_list_settings_from_the_manifest() {
        let mut object =
            build_stateful_set(json!({"args": ["--maxmemory", "100mb"], "resources": {"limits": {"memory": "1Gi"}}}));
        object["spec"]["template"]["spec"]["volumes"] = json!([{"name": "conf", "emptyDir": {}}]);
        let mut workload = read(&object, "");
        assert_eq!(list_settings(&workload), []);
        let limit = ExternalSetting { container: "redis".into(), name: LIMIT.into(), value: Some("64Mi".into()) };
        workload.assume(&limit);
        assert_eq!(workload.containers[0].memory.limit_bytes(), Some(1 << 30));
    }

    #[test]
    fn leaving_the_configuration_open_makes_all_values_unknown() {
        let mut workload = read(&build_stateful_set(json!({"args": ["/conf/redis.conf"]})), "maxmemory 100mb\n");
        let needs = Needs::thing("its RedisFailover");
        workload.leave_configuration_open(&needs);
        let config = workload.containers[0].config.as_ref().unwrap();
        assert_eq!(config.maxmemory.needs(), Some(&needs));
        assert_eq!(config.directive("appendfsync").needs(), Some(&needs));
        let open: Vec<&str> = workload.unknown.iter().map(|unknown| unknown.fact.field()).collect();
        assert_eq!(open, ["maxmemory_bytes", "maxmemory_policy", "persistence"]);
    }
}
