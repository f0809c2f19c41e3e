//! The keys under which workloads and externally exposed Services are indexed, such as a ConfigMap's name or a Pod
//! label, and the queries that a review matches against them. Only hashes of the keys are stored. Every match is
//! fetched and read anyway, so a collision costs only a request.

use std::hash::{DefaultHasher, Hash, Hasher as _};

use serde_json::Value;

use crate::kubernetes::capacity::{WorkloadPods, count_pods_on_current_template};
use crate::kubernetes::{
    Snapshot, array_at, find_deployment_of_argo_rollout, has_cluster_bus_port, has_container_named_after_redis,
    is_exposed_outside_cluster, json, text_at,
};

/// The maximum number of index keys of one object. An object with more matches every query in its namespace.
const MAX_KEYS: usize = 128;

#[derive(Hash)]
enum IndexKey<'a> {
    ConfigMap(&'a str),
    Service(&'a str),
    Claim(&'a str),
    /// The name prefix of the PersistentVolumeClaims from a `volumeClaimTemplate`, such as `data-redis` for
    /// `data-redis-0`.
    ClaimPrefix(&'a str),
    /// A label of the workload's Pods, as key and value.
    Label(&'a str, &'a str),
    /// The workload's name, which is the prefix of its Pods' names.
    Name(&'a str),
    Sentinels,
    /// A container of the workload is named after Redis.
    Redis,
    /// The object is a headless Service with the port of the Redis Cluster bus.
    HeadlessBus,
    /// Some of the workload's Pods are not created yet, so a ResourceQuota has not counted them.
    PendingPods,
    /// The workload is an Argo Rollout that takes its Pod template from a Deployment.
    ReferencesDeployment,
    /// The object is a Service with an address outside the cluster.
    External,
    /// The object is a Service exposed outside the cluster, and its selector requires the Pod label or workload name
    /// whose index key has this hash.
    Selects(u64),
}

impl IndexKey<'_> {
    fn to_hash(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }
}

/// The keys under which one workload or Service is indexed, such as its Pod labels and the ConfigMaps that it uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum IndexKeys {
    /// The hashes of the object's index keys, sorted for binary search.
    Listed(Box<[u64]>),
    /// The object has too many keys, or could not be parsed, so it matches every index query.
    All,
}

impl IndexKeys {
    /// Reads the index keys of a workload that the API server has stored.
    pub(super) fn from_stored_workload(object: &Value) -> Self {
        Self::from_workload(
            object,
            WorkloadPods::from_workload(object, &Snapshot::new()).pod_count > count_pods_on_current_template(object),
        )
    }

    /// Reads the index keys of a workload that was just admitted. Its Pods count as not yet created.
    pub(super) fn from_just_admitted_workload_assuming_pending_pods(object: &Value) -> Self {
        Self::from_workload(object, true)
    }

    /// Reads the index keys of a Service; `None` unless it has an address outside the cluster, or is a Cluster's headless
    /// Service.
    pub(super) fn from_service(service: &Value) -> Option<Self> {
        if text_at(service, "/spec/clusterIP") == "None"
            && has_cluster_bus_port(service)
            && !is_exposed_outside_cluster(service)
        {
            return Some(Self::from_hashes(vec![IndexKey::HeadlessBus.to_hash()]));
        }
        let selects =
            hash_workload_keys_required_by_selector(service).into_iter().map(|key| IndexKey::Selects(key).to_hash());
        is_exposed_outside_cluster(service)
            .then(|| Self::from_hashes(selects.chain([IndexKey::External.to_hash()]).collect()))
    }

    fn from_hashes(mut key_hashes: Vec<u64>) -> Self {
        key_hashes.sort_unstable();
        key_hashes.dedup();
        if key_hashes.len() > MAX_KEYS { Self::All } else { Self::Listed(key_hashes.into()) }
    }

    fn from_workload(workload: &Value, has_pending_pods: bool) -> Self {
        let mut keys = hash_name_and_pod_labels(workload);
        keys.push(IndexKey::Service(text_at(workload, "/spec/serviceName")).to_hash());
        for template in array_at(workload, "/spec/volumeClaimTemplates") {
            let claims = format!("{}-{}", text_at(template, "/metadata/name"), text_at(workload, "/metadata/name"));
            keys.push(IndexKey::ClaimPrefix(&claims).to_hash());
        }
        if let Some(spec) = json::at(workload, "/spec/template/spec") {
            add_config_map_and_claim_keys(spec, &mut keys);
        }
        if mentions_sentinel_or_port_26379(workload) {
            keys.push(IndexKey::Sentinels.to_hash());
        }
        if has_container_named_after_redis(workload) {
            keys.push(IndexKey::Redis.to_hash());
        }
        if has_pending_pods {
            keys.push(IndexKey::PendingPods.to_hash());
        }
        if find_deployment_of_argo_rollout(workload).is_some() {
            keys.push(IndexKey::ReferencesDeployment.to_hash());
        }
        Self::from_hashes(keys)
    }

    /// Returns true if a container of the workload may be named after Redis.
    pub(super) fn may_run_redis(&self) -> bool {
        let Self::Listed(keys) = self else { return true };
        keys.binary_search(&IndexKey::Redis.to_hash()).is_ok()
    }

    pub(super) fn matches_index_query(&self, query: &IndexQuery) -> bool {
        let Self::Listed(keys) = self else { return true };
        query.any_of.iter().any(|key| keys.binary_search(key).is_ok())
            || (!query.all_of.is_empty() && query.all_of.iter().all(|key| keys.binary_search(key).is_ok()))
    }
}

/// Appends the hashed keys of the ConfigMaps and claims that a Pod spec references.
fn add_config_map_and_claim_keys(pod_spec: &Value, key_hashes: &mut Vec<u64>) {
    for volume in array_at(pod_spec, "/volumes") {
        key_hashes.push(IndexKey::Claim(text_at(volume, "/persistentVolumeClaim/claimName")).to_hash());
        for source in array_at(volume, "/projected/sources").iter().chain([volume]) {
            key_hashes.push(IndexKey::ConfigMap(text_at(source, "/configMap/name")).to_hash());
        }
    }
    for container in array_at(pod_spec, "/containers").iter().chain(array_at(pod_spec, "/initContainers")) {
        for source in array_at(container, "/envFrom") {
            key_hashes.push(IndexKey::ConfigMap(text_at(source, "/configMapRef/name")).to_hash());
        }
        for variable in array_at(container, "/env") {
            key_hashes.push(IndexKey::ConfigMap(text_at(variable, "/valueFrom/configMapKeyRef/name")).to_hash());
        }
    }
}

/// Returns the hashed keys by which a Service can select a workload's Pods: the workload's name and the Pod labels.
fn hash_name_and_pod_labels(workload: &Value) -> Vec<u64> {
    let mut keys = vec![IndexKey::Name(text_at(workload, "/metadata/name")).to_hash()];
    for (key, value) in
        json::at(workload, "/spec/template/metadata/labels").and_then(Value::as_object).into_iter().flatten()
    {
        keys.push(IndexKey::Label(key, value.as_str().unwrap_or_default()).to_hash());
    }
    keys
}

/// Returns the hashed keys that a workload must have for this Service to select its Pods.
fn hash_workload_keys_required_by_selector(service: &Value) -> Vec<u64> {
    let mut keys = Vec::new();
    for (key, value) in json::at(service, "/spec/selector").and_then(Value::as_object).into_iter().flatten() {
        let value = value.as_str().unwrap_or_default();
        match key.as_str() {
            "statefulset.kubernetes.io/pod-name" => {
                keys.push(IndexKey::Name(value.rsplit_once('-').unwrap_or_default().0).to_hash());
            }
            "apps.kubernetes.io/pod-index" => {}
            _ => keys.push(IndexKey::Label(key, value).to_hash()),
        }
    }
    keys
}

/// Returns true if the object's name or spec contains "sentinel", or its spec the port 26379. This misses a Sentinel
/// that appears only in a script in a ConfigMap.
fn mentions_sentinel_or_port_26379(object: &Value) -> bool {
    let spec = object.get("spec").map(Value::to_string).unwrap_or_default().to_ascii_lowercase();
    spec.contains("sentinel") || spec.contains("26379") || text_at(object, "/metadata/name").contains("sentinel")
}

/// An index query for the objects that one review has to read.
#[derive(Debug, Default)]
pub(super) struct IndexQuery {
    /// An indexed workload or Service matches the query if it has any of these key hashes.
    any_of: Vec<u64>,
    /// An indexed object also matches the query if it has all of these key hashes. An empty list matches no object.
    all_of: Vec<u64>,
}

impl IndexQuery {
    /// Returns the index query for the workloads that use `object`, which is a ConfigMap, Service or
    /// PersistentVolumeClaim; `None` for any other kind.
    pub(super) fn for_workloads_using_config_map_service_or_claim(object: &Value) -> Option<Self> {
        let name = text_at(object, "/metadata/name");
        let mut query = Self::default();
        match text_at(object, "/kind") {
            "ConfigMap" => query.any_of.push(IndexKey::ConfigMap(name).to_hash()),
            "Service" => {
                query.any_of.push(IndexKey::Service(name).to_hash());
                query.any_of.push(IndexKey::HeadlessBus.to_hash());
                if is_exposed_outside_cluster(object) || has_cluster_bus_port(object) {
                    query.all_of = hash_workload_keys_required_by_selector(object);
                }
            }
            "PersistentVolumeClaim" => {
                query.any_of.push(IndexKey::Claim(name).to_hash());
                query.any_of.extend(name.rsplit_once('-').map(|(claims, _)| IndexKey::ClaimPrefix(claims).to_hash()));
            }
            _ => return None,
        }
        Some(query)
    }

    /// Returns the index query for the objects that can affect the review of a workload or of an operator's resource,
    /// such as the Services that expose it and the workloads that run Sentinels.
    pub(super) fn for_objects_affecting_workload_review(reviewed_workload: &Value, namespace_has_quota: bool) -> Self {
        let mut query = Self::default();
        if json::at(reviewed_workload, "/spec/template").is_some() {
            query.any_of.extend(
                hash_name_and_pod_labels(reviewed_workload).into_iter().map(|key| IndexKey::Selects(key).to_hash()),
            );
        } else {
            query.any_of.push(IndexKey::External.to_hash());
        }
        if mentions_sentinel_or_port_26379(reviewed_workload) {
            query.any_of.push(IndexKey::Sentinels.to_hash());
        } else {
            query.any_of.push(IndexKey::Redis.to_hash()); // Any Redis may be its master or its replica.
        }
        if namespace_has_quota {
            query.any_of.push(IndexKey::PendingPods.to_hash());
        }
        if text_at(reviewed_workload, "/kind") == "Deployment" {
            query.any_of.push(IndexKey::ReferencesDeployment.to_hash());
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
        let keys = IndexKeys::from_stored_workload(&build_stateful_set(&json!({"env": variables})));
        for (kind, named, others) in [
            ("ConfigMap", &["volume", "projected", "from", "key"][..], ["mentioned", "pods"]),
            ("Service", &["pods"], ["cart", "volume"]),
            ("PersistentVolumeClaim", &["shared", "data-cart-0", "data-cart-12"], ["data-cart", "data-other-0"]),
        ] {
            for name in named.iter().chain(&others) {
                let query = IndexQuery::for_workloads_using_config_map_service_or_claim(
                    &json!({"kind": kind, "metadata": {"name": name}}),
                )
                .unwrap();
                assert_eq!(keys.matches_index_query(&query), named.contains(name), "{kind} {name}");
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
            assert_eq!(IndexKeys::from_service(&service), None);
            service["spec"]["type"] = json!("NodePort");
            assert_eq!(
                IndexKeys::from_stored_workload(&set).matches_index_query(
                    &IndexQuery::for_workloads_using_config_map_service_or_claim(&service).unwrap()
                ),
                is_hit,
                "{selector}"
            );
            let keys = IndexKeys::from_service(&service).unwrap();
            assert_eq!(
                keys.matches_index_query(&IndexQuery::for_objects_affecting_workload_review(&set, false)),
                is_hit,
                "{selector}"
            );
        }
    }

    #[test]
    fn a_workload_finds_other_sentinels_and_pods_that_a_quota_has_not_counted() {
        let (server, sentinel) =
            (build_stateful_set(&json!({})), build_stateful_set(&json!({"command": ["redis-sentinel"]})));
        let mut grown = server.clone();
        grown["spec"]["replicas"] = json!(3);
        let stored = [&server, &sentinel, &grown].map(IndexKeys::from_stored_workload);
        for (object, has_quota, hits) in [
            (&server, false, [false, false, false]),
            (&sentinel, false, [false, true, false]),
            (&server, true, [false, false, true]),
        ] {
            let query = IndexQuery::for_objects_affecting_workload_review(object, has_quota);
            assert_eq!(stored.each_ref().map(|keys| keys.matches_index_query(&query)), hits);
        }
    }

    #[test]
    fn workload_with_too_many_keys_matches_every_query() {
        let sources: Vec<Value> = (0..500).map(|index| json!({"configMapRef": {"name": index.to_string()}})).collect();
        let keys = IndexKeys::from_stored_workload(&build_stateful_set(&json!({"envFrom": sources})));
        assert_eq!(keys, IndexKeys::All);
        assert!(keys.matches_index_query(&IndexQuery::default()));
    }
}
