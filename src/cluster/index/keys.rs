//! The keys under which a workload or an external Service is indexed, and those that a review asks for. Only their hashes are kept: a hit is
//! fetched and read anyway, so a false one costs a request and nothing else.

use std::hash::{DefaultHasher, Hash, Hasher as _};

use serde_json::Value;

use crate::kubernetes::capacity::{Pods, count_updated};
use crate::kubernetes::{Snapshot, is_external, json, list, referenced_deployment, text};

/// The most keys of one workload. One with more is a hit for every review of its namespace.
const MAX_KEYS: usize = 128;

#[derive(Hash)]
enum Key<'a> {
    ConfigMap(&'a str),
    Service(&'a str),
    Claim(&'a str),
    /// The claims of a claim template, without their ordinal.
    Claims(&'a str),
    /// A label of its Pods.
    Label(&'a str, &'a str),
    /// Its own name, with which the names of its Pods begin.
    Name(&'a str),
    Sentinels,
    /// Some of its Pods are yet to be made, so a quota has not counted them.
    Waiting,
    /// It is a Rollout that runs the template of a Deployment.
    Reference,
    /// It is a Service with an address outside the cluster.
    External,
    /// It is such a Service, and its selector asks for this key of a workload.
    Selects(u64),
}

impl Key<'_> {
    fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }
}

/// The keys of one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Keys {
    /// Sorted.
    Listed(Box<[u64]>),
    /// The object is too large to index.
    All,
}

impl Keys {
    /// Reads the keys of a stored workload.
    pub(super) fn of_stored(object: &Value) -> Self {
        Self::read(object, Pods::read(object, &Snapshot::new()).number > count_updated(object))
    }

    /// Reads the keys of a workload that is about to be stored.
    pub(super) fn of_admitted(object: &Value) -> Self {
        Self::read(object, true)
    }

    /// Reads the keys of a Service; `None` if it has no address outside the cluster.
    pub(super) fn of_service(service: &Value) -> Option<Self> {
        let selects = selector_keys(service).into_iter().map(|key| Key::Selects(key).digest());
        is_external(service).then(|| Self::new(selects.chain([Key::External.digest()]).collect()))
    }

    fn new(mut keys: Vec<u64>) -> Self {
        keys.sort_unstable();
        keys.dedup();
        if keys.len() > MAX_KEYS { Self::All } else { Self::Listed(keys.into()) }
    }

    fn read(object: &Value, is_waiting: bool) -> Self {
        let mut keys = pod_keys(object);
        keys.push(Key::Service(text(object, "/spec/serviceName")).digest());
        for template in list(object, "/spec/volumeClaimTemplates") {
            let claims = format!("{}-{}", text(template, "/metadata/name"), text(object, "/metadata/name"));
            keys.push(Key::Claims(&claims).digest());
        }
        if let Some(spec) = json::at(object, "/spec/template/spec") {
            add_named_objects(spec, &mut keys);
        }
        if mentions_sentinels(object) {
            keys.push(Key::Sentinels.digest());
        }
        if is_waiting {
            keys.push(Key::Waiting.digest());
        }
        if referenced_deployment(object).is_some() {
            keys.push(Key::Reference.digest());
        }
        Self::new(keys)
    }

    pub(super) fn matches(&self, query: &Query) -> bool {
        let Self::Listed(keys) = self else { return true };
        query.any.iter().any(|key| keys.binary_search(key).is_ok())
            || (!query.selector.is_empty() && query.selector.iter().all(|key| keys.binary_search(key).is_ok()))
    }
}

/// Adds the ConfigMaps and claims that a Pod names.
fn add_named_objects(spec: &Value, keys: &mut Vec<u64>) {
    for volume in list(spec, "/volumes") {
        keys.push(Key::Claim(text(volume, "/persistentVolumeClaim/claimName")).digest());
        for source in list(volume, "/projected/sources").iter().chain([volume]) {
            keys.push(Key::ConfigMap(text(source, "/configMap/name")).digest());
        }
    }
    for container in list(spec, "/containers").iter().chain(list(spec, "/initContainers")) {
        for source in list(container, "/envFrom") {
            keys.push(Key::ConfigMap(text(source, "/configMapRef/name")).digest());
        }
        for variable in list(container, "/env") {
            keys.push(Key::ConfigMap(text(variable, "/valueFrom/configMapKeyRef/name")).digest());
        }
    }
}

/// Returns the keys by which a Service can select the Pods of a workload.
fn pod_keys(workload: &Value) -> Vec<u64> {
    let mut keys = vec![Key::Name(text(workload, "/metadata/name")).digest()];
    for (key, value) in
        json::at(workload, "/spec/template/metadata/labels").and_then(Value::as_object).into_iter().flatten()
    {
        keys.push(Key::Label(key, value.as_str().unwrap_or_default()).digest());
    }
    keys
}

/// Returns the keys that a workload has if a Service selects its Pods.
fn selector_keys(service: &Value) -> Vec<u64> {
    let mut keys = Vec::new();
    for (key, value) in json::at(service, "/spec/selector").and_then(Value::as_object).into_iter().flatten() {
        let value = value.as_str().unwrap_or_default();
        match key.as_str() {
            "statefulset.kubernetes.io/pod-name" => {
                keys.push(Key::Name(value.rsplit_once('-').unwrap_or_default().0).digest());
            }
            "apps.kubernetes.io/pod-index" => {}
            _ => keys.push(Key::Label(key, value).digest()),
        }
    }
    keys
}

/// Misses Sentinels that only a script in a ConfigMap tells of.
fn mentions_sentinels(object: &Value) -> bool {
    let spec = object.get("spec").map(Value::to_string).unwrap_or_default().to_ascii_lowercase();
    spec.contains("sentinel") || spec.contains("26379") || text(object, "/metadata/name").contains("sentinel")
}

/// The objects that one review has to read.
#[derive(Debug, Default)]
pub(super) struct Query {
    /// An object with one of these keys is a hit.
    any: Vec<u64>,
    /// So is one with all of these, if there are any.
    selector: Vec<u64>,
}

impl Query {
    /// Returns the query for a ConfigMap, Service or claim; `None` for an object of another kind.
    pub(super) fn of_neighbour(object: &Value) -> Option<Self> {
        let name = text(object, "/metadata/name");
        let mut query = Self::default();
        match text(object, "/kind") {
            "ConfigMap" => query.any.push(Key::ConfigMap(name).digest()),
            "Service" => {
                query.any.push(Key::Service(name).digest());
                if is_external(object) {
                    query.selector = selector_keys(object);
                }
            }
            "PersistentVolumeClaim" => {
                query.any.push(Key::Claim(name).digest());
                query.any.extend(name.rsplit_once('-').map(|(claims, _)| Key::Claims(claims).digest()));
            }
            _ => return None,
        }
        Some(query)
    }

    /// Returns the query for a workload, or for an operator's resource.
    pub(super) fn of_workload(object: &Value, has_quota: bool) -> Self {
        let mut query = Self::default();
        if json::at(object, "/spec/template").is_some() {
            query.any.extend(pod_keys(object).into_iter().map(|key| Key::Selects(key).digest()));
        } else {
            query.any.push(Key::External.digest());
        }
        if mentions_sentinels(object) {
            query.any.push(Key::Sentinels.digest());
        }
        if has_quota {
            query.any.push(Key::Waiting.digest());
        }
        if text(object, "/kind") == "Deployment" {
            query.any.push(Key::Reference.digest());
        }
        query
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn set(container: &Value) -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cart", "generation": 2},
            "spec": {
                "serviceName": "pods", "replicas": 2, "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
                "template": {"metadata": {"labels": {"app": "cart", "tier": "db"}}, "spec": {
                    "containers": [container],
                    "initContainers": [{"envFrom": [{"configMapRef": {"name": "from"}}]}],
                    "volumes": [
                        {"configMap": {"name": "volume"}},
                        {"projected": {"sources": [{"configMap": {"name": "projected"}}]}},
                        {"persistentVolumeClaim": {"claimName": "shared"}},
                    ],
                }},
            },
            "status": {"observedGeneration": 2, "updatedReplicas": 2},
        })
    }

    #[test]
    fn a_workload_is_found_by_each_object_that_it_names() {
        let variables = json!([{"valueFrom": {"configMapKeyRef": {"name": "key"}}}, {"value": "mentioned"}]);
        let keys = Keys::of_stored(&set(&json!({"env": variables})));
        for (kind, named, others) in [
            ("ConfigMap", &["volume", "projected", "from", "key"][..], ["mentioned", "pods"]),
            ("Service", &["pods"], ["cart", "volume"]),
            ("PersistentVolumeClaim", &["shared", "data-cart-0", "data-cart-12"], ["data-cart", "data-other-0"]),
        ] {
            for name in named.iter().chain(&others) {
                let query = Query::of_neighbour(&json!({"kind": kind, "metadata": {"name": name}})).unwrap();
                assert_eq!(keys.matches(&query), named.contains(name), "{kind} {name}");
            }
        }
    }

    #[test]
    fn a_workload_and_an_external_service_find_each_other() {
        let set = set(&json!({}));
        for (selector, is_hit) in [
            (json!({"app": "cart"}), true),
            (json!({"statefulset.kubernetes.io/pod-name": "cart-1"}), true),
            (json!({"app": "web"}), false),
        ] {
            let mut service = json!({"kind": "Service", "spec": {"selector": selector}});
            assert_eq!(Keys::of_service(&service), None);
            service["spec"]["type"] = json!("NodePort");
            assert_eq!(Keys::of_stored(&set).matches(&Query::of_neighbour(&service).unwrap()), is_hit, "{selector}");
            let keys = Keys::of_service(&service).unwrap();
            assert_eq!(keys.matches(&Query::of_workload(&set, false)), is_hit, "{selector}");
        }
    }

    #[test]
    fn a_workload_finds_other_sentinels_and_pods_that_a_quota_has_not_counted() {
        let (server, sentinel) = (set(&json!({})), set(&json!({"command": ["redis-sentinel"]})));
        let mut grown = server.clone();
        grown["spec"]["replicas"] = json!(3);
        let stored = [&server, &sentinel, &grown].map(Keys::of_stored);
        for (object, has_quota, hits) in [
            (&server, false, [false, false, false]),
            (&sentinel, false, [false, true, false]),
            (&server, true, [false, false, true]),
        ] {
            let query = Query::of_workload(object, has_quota);
            assert_eq!(stored.each_ref().map(|keys| keys.matches(&query)), hits);
        }
    }

    #[test]
    fn a_workload_that_names_too_much_keeps_no_keys() {
        let sources: Vec<Value> = (0..500).map(|at| json!({"configMapRef": {"name": at.to_string()}})).collect();
        let keys = Keys::of_stored(&set(&json!({"envFrom": sources})));
        assert_eq!(keys, Keys::All);
        assert!(keys.matches(&Query::default()));
    }
}
