//! Searches an object that is too large to review for a sign of a Redis server, without parsing it into a tree.
//!
//! A mention is no sign. Clients name Redis in labels, variables and keys, and a range of ports may include 6379.

use std::fmt;

use serde::Deserializer as _;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::kubernetes::Kind;
use crate::patch::MARK_ANNOTATION;
use crate::policy;
use crate::workload::{is_named_like_server, script_runs_server_or_sentinel};

/// A longer string is not read, since no memory budget covers its copy.
const MAX_STRING_BYTES: usize = 2 << 20;
const CONFIG_FILES: [&str; 4] = ["redis.conf", "valkey.conf", "keydb.conf", "sentinel.conf"];

/// Returns true if the object runs or configures a server, has Plimsoll's mark, or is a resource of an operator or of
/// Plimsoll.
pub(crate) fn has_sign_of_redis(group: &str, kind: &str, object: &RawValue) -> bool {
    let has_mark = || find(object, &["metadata", "annotations", MARK_ANNOTATION]).is_some();
    match kind {
        _ if group == policy::GROUP || Kind::find(group, kind).is_some_and(Kind::is_redis_operator_custom_resource) => {
            true
        }
        "Service" | "PersistentVolumeClaim" => false,
        "ConfigMap" => any_entry(find(object, &["data"]), is_config_file) || has_mark(),
        "Pod" => find(object, &["spec"]).is_some_and(runs_server) || has_mark(),
        _ => find(object, &["spec", "template", "spec"]).is_some_and(runs_server) || has_mark(),
    }
}

fn is_config_file(key: &str, value: &RawValue) -> bool {
    CONFIG_FILES.contains(&key)
        || read_string(Some(value))
            .lines()
            .any(|line| line.starts_with("maxmemory ") || line.starts_with("appendonly "))
}

fn runs_server(pod_spec: &RawValue) -> bool {
    any_entry(find(pod_spec, &["containers"]), |_, container| is_server(container))
        || any_entry(find(pod_spec, &["initContainers"]), |_, container| {
            read_string(find(container, &["restartPolicy"])) == "Always" && is_server(container)
        })
}

fn is_server(container: &RawValue) -> bool {
    is_named_like_server(&read_string(find(container, &["name"])), &read_string(find(container, &["image"])))
        || starts_server(find(container, &["command"]))
        || starts_server(find(container, &["args"]))
}

/// Returns true if a word is a server's program, or a script that runs one. After an option, as in `-h redis-server`,
/// the name is taken for a host.
fn starts_server(words: Option<&RawValue>) -> bool {
    let mut follows_option = false;
    any_entry(words, |_, word| {
        let word = read_string(Some(word));
        let may_be_host = follows_option && !word.contains(' ');
        follows_option = word.starts_with('-');
        !may_be_host && script_runs_server_or_sentinel(&word)
    })
}

/// Returns the text of a JSON string, and an empty one for anything else.
fn read_string(value: Option<&RawValue>) -> String {
    match value.map(RawValue::get) {
        Some(json) if json.len() <= MAX_STRING_BYTES => serde_json::from_str(json).unwrap_or_default(),
        _ => String::new(),
    }
}

fn find<'a>(mut parent: &'a RawValue, path: &[&str]) -> Option<&'a RawValue> {
    for name in path {
        let mut member = None;
        any_entry(Some(parent), |key, value| {
            if key == *name {
                member = Some(value);
            }
            member.is_some()
        });
        parent = member?;
    }
    Some(parent)
}

/// Returns true if `is_wanted` holds for a member of a JSON map, or for an item of a list, whose key is empty.
fn any_entry<'a>(parent: Option<&'a RawValue>, is_wanted: impl FnMut(&str, &'a RawValue) -> bool) -> bool {
    let json = parent.map_or("", RawValue::get);
    let mut deserializer = serde_json::Deserializer::from_str(json);
    // The error for a string would copy all of it.
    json.starts_with(['{', '[']) && deserializer.deserialize_any(Search(is_wanted)).unwrap_or(false)
}

struct Search<F>(F);

impl<'de, F: FnMut(&str, &'de RawValue) -> bool> Visitor<'de> for Search<F> {
    type Value = bool;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a map or a list")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<bool, A::Error> {
        let mut is_found = false;
        while let Some((key, value)) = map.next_entry::<&'de RawValue, &'de RawValue>()? {
            is_found = is_found || (self.0)(key.get().trim_matches('"'), value);
        }
        Ok(is_found)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<bool, A::Error> {
        let mut is_found = false;
        while let Some(item) = list.next_element::<&'de RawValue>()? {
            is_found = is_found || (self.0)("", item);
        }
        Ok(is_found)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::value::to_raw_value;
    use serde_json::{Value, json};

    use super::*;

    fn has_sign(kind: &str, object: &Value) -> bool {
        has_sign_of_redis("", kind, &to_raw_value(object).unwrap())
    }

    #[test]
    fn a_server_is_a_sign_and_a_client_is_not() {
        for (container, is_sign) in [
            (json!({"name": "app", "image": "registry.example:5000/bitnami/redis:7.4"}), true),
            (json!({"name": "app", "image": "valkey/valkey:9.0"}), true),
            (json!({"name": "valkey", "image": "shop/store"}), true),
            (json!({"name": "app", "command": ["/usr/bin/redis-server"]}), true),
            (json!({"name": "app", "args": ["-c", "set -e\nexec redis-server"]}), true),
            (json!({"name": "app", "args": ["-h", "redis-server", "--url=redis://redis-server:6379"]}), false),
            (json!({"name": "app", "env": [{"name": "REDIS_HOST", "value": "redis"}]}), false),
            (json!({"name": "app", "ports": [{"containerPort": 6379}]}), false),
            (json!({"name": "redis-sync", "image": "shop/redistribution"}), false),
            (json!({"name": "redis", "image": "oliver006/redis_exporter"}), false),
            (json!({"name": null, "image": 7, "args": "redis-server", "command": [null, {}]}), false),
        ] {
            let pod = json!({"spec": {"containers": [{"name": "web"}, container, {"name": "mesh"}]}});
            assert_eq!(has_sign("Pod", &pod), is_sign, "{container}");
            assert_eq!(has_sign("Deployment", &json!({"spec": {"template": pod}})), is_sign, "{container}");
        }
    }

    #[test]
    fn an_init_container_counts_only_if_it_keeps_running() {
        for (policy, is_sign) in [(None, false), (Some("Always"), true)] {
            let pod = json!({"spec": {"initContainers": [{"image": "redis:7", "restartPolicy": policy}]}});
            assert_eq!(has_sign("Pod", &pod), is_sign);
        }
    }

    #[test]
    fn a_config_map_needs_a_configuration_file() {
        for (data, is_sign) in [
            (json!({"redis.conf": ""}), true),
            (json!({"server": "port 1\nmaxmemory 1gb\n"}), true),
            (json!({"redis_port": "6379", "redis_maxmemory": "1gb", "nginx.conf": "listen 80;"}), false),
        ] {
            assert_eq!(has_sign("ConfigMap", &json!({"data": data})), is_sign, "{data}");
        }
    }

    #[test]
    fn the_mark_is_a_sign() {
        assert!(has_sign("StatefulSet", &json!({"metadata": {"annotations": {MARK_ANNOTATION: "{}"}}})));
    }
}
