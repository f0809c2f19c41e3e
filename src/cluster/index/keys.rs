//! The keys under which workloads and external Services are indexed, and the queries that a review matches against
//! them. Only hashes of the keys are stored. Every match is fetched and read anyway, so a collision costs only a
//! request.

use std::hash::{DefaultHasher, Hash, Hasher as _};

use serde_json::Value;

use crate::kubernetes::capacity::{Pods, count_updated};
use crate::kubernetes::{Snapshot, is_external, json, list, referenced_deployment, text};

/// The maximum number of index keys of one object. An object with more matches every query in its namespace.
const MAX_KEYS: usize = 128;

#[derive(Hash)]
enum Key<'a> {
    ConfigMap(&'a str),
    Service(&'a str),
    Claim(&'a str),
    /// The name prefix of the claims from a `volumeClaimTemplate`, without the ordinal.
    Claims(&'a str),
    /// A label of the workload's Pods, as key and value.
    Label(&'a str, &'a str),
    /// The workload's name, which is the prefix of its Pods' names.
    Name(&'a str),
    Sentinels,
    /// Some of the workload's Pods are not created yet, so a ResourceQuota has not counted them.
    Waiting,
    /// The workload is an Argo Rollout that takes its Pod template from a Deployment.
    Reference,
    /// The object is a Service with an address outside the cluster.
    External,
    /// The object is an external Service whose selector requires the workload key with this hash.
    Selects(u64),
}

impl Key<'_> {
    fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }
}

/// The index keys of one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Keys {
    /// The hashes of the keys, sorted for binary search.
    Listed(Box<[u64]>),
    /// The object is too large to index, so it matches every query.
    All,
}

impl Keys {
    /// Reads the index keys of a workload that the API server has stored.
    pub(super) fn of_stored(object: &Value) -> Self {
        Self::read(object, Pods::read(object, &Snapshot::new()).number > count_updated(object))
    }

    /// Reads the index keys of a workload that was just admitted. Its Pods count as not yet created.
    pub(super) fn of_admitted(object: &Value) -> Self {
        Self::read(object, true)
    }

    /// Reads the index keys of a Service; `None` if the Service has no address outside the cluster.
    pub(super) fn of_service(service: &Value) -> Option<Self> {
        let selects = selector_keys(service).into_iter().map(|key| Key::Selects(key).digest());
        is_external(service).then(|| Self::new(selects.chain([Key::External.digest()]).collect()))
    }

    fn new(mut key_hashes: Vec<u64>) -> Self {
        key_hashes.sort_unstable();
        key_hashes.dedup();
        if key_hashes.len() > MAX_KEYS { Self::All } else { Self::Listed(key_hashes.into()) }
    }

    fn read(workload: &Value, has_pending_pods: bool) -> Self {
        let mut keys = pod_keys(workload);
        keys.push(Key::Service(text(workload, "/spec/serviceName")).digest());
        for template in list(workload, "/spec/volumeClaimTemplates") {
            let claims = format!("{}-{}", text(template, "/metadata/name"), text(workload, "/metadata/name"));
            keys.push(Key::Claims(&claims).digest());
        }
        if let Some(spec) = json::at(workload, "/spec/template/spec") {
            add_named_objects(spec, &mut keys);
        }
        if mentions_sentinels(workload) {
            keys.push(Key::Sentinels.digest());
        }
        if has_pending_pods {
            keys.push(Key::Waiting.digest());
        }
        if referenced_deployment(workload).is_some() {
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

/// Appends the hashed keys of the ConfigMaps and claims that a Pod spec references.
fn add_named_objects(pod_spec: &Value, key_hashes: &mut Vec<u64>) {
    for volume in list(pod_spec, "/volumes") {
        key_hashes.push(Key::Claim(text(volume, "/persistentVolumeClaim/claimName")).digest());
        for source in list(volume, "/projected/sources").iter().chain([volume]) {
            key_hashes.push(Key::ConfigMap(text(source, "/configMap/name")).digest());
        }
    }
    for container in list(pod_spec, "/containers").iter().chain(list(pod_spec, "/initContainers")) {
        for source in list(container, "/envFrom") {
            key_hashes.push(Key::ConfigMap(text(source, "/configMapRef/name")).digest());
        }
        for variable in list(container, "/env") {
            key_hashes.push(Key::ConfigMap(text(variable, "/valueFrom/configMapKeyRef/name")).digest());
        }
    }
}

/// Returns the hashed keys by which a Service can select a workload's Pods: the workload's name and the Pod labels.
fn pod_keys(workload: &Value) -> Vec<u64> {
    let mut keys = vec![Key::Name(text(workload, "/metadata/name")).digest()];
    for (key, value) in
        json::at(workload, "/spec/template/metadata/labels").and_then(Value::as_object).into_iter().flatten()
    {
        keys.push(Key::Label(key, value.as_str().unwrap_or_default()).digest());
    }
    keys
}

/// Returns the hashed keys that a workload must have for this Service to select its Pods.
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

/// Returns true if the object's name or spec contains "sentinel", or its spec the port 26379. This misses a Sentinel
/// that appears only in a script in a ConfigMap.
fn mentions_sentinels(object: &Value) -> bool {
    let spec = object.get("spec").map(Value::to_string).unwrap_or_default().to_ascii_lowercase();
    spec.contains("sentinel") || spec.contains("26379") || text(object, "/metadata/name").contains("sentinel")
}

/// An index query for the objects that one review has to read.
#[derive(Debug, Default)]
pub(super) struct Query {
    /// An object matches if it has any of these key hashes.
    any: Vec<u64>,
    /// An object also matches if it has all of these key hashes, unless the list is empty.
    selector: Vec<u64>,
}

impl Query {
    /// Returns the query for the workloads that use a ConfigMap, Service or claim; `None` for any other kind.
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

    /// Returns the query for the objects that can affect the review of a workload or of an operator's resource.
    pub(super) fn of_workload(object: &Value, namespace_has_quota: bool) -> Self {
        let mut query = Self::default();
        if json::at(object, "/spec/template").is_some() {
            query.any.extend(pod_keys(object).into_iter().map(|key| Key::Selects(key).digest()));
        } else {
            query.any.push(Key::External.digest());
        }
        if mentions_sentinels(object) {
            query.any.push(Key::Sentinels.digest());
        }
        if namespace_has_quota {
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

    fn build_stateful_set(container: &Value) -> Value {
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
        let keys = Keys::of_stored(&build_stateful_set(&json!({"env": variables})));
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
        let set = build_stateful_set(&json!({}));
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
        let (server, sentinel) =
            (build_stateful_set(&json!({})), build_stateful_set(&json!({"command": ["redis-sentinel"]})));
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
    fn workload_with_too_many_keys_matches_every_query() {
        let sources: Vec<Value> = (0..500).map(|index| json!({"configMapRef": {"name": index.to_string()}})).collect();
        let keys = Keys::of_stored(&build_stateful_set(&json!({"envFrom": sources})));
        assert_eq!(keys, Keys::All);
        assert!(keys.matches(&Query::default()));
    }
}
