//! Recognises the custom resources of Redis operators, including those that no rule judges, and the objects that they
//! own.

mod kubeblocks;

use serde_json::Value;

use crate::kubernetes::{Kind, ObjectRef, array_at, is_api_version_of_custom_resource, text_at};

/// The API group of Hyperspike's valkey-operator, whose resources no rule judges.
const HYPERSPIKE: &str = "hyperspike.io";

/// The suffixes of custom kinds that are named after Redis but describe a client, such as `RedisStreamSource`.
const CLIENT_KIND_SUFFIXES: [&str; 5] = ["Source", "Sink", "Trigger", "Binding", "User"];

/// The API group of Redis Enterprise, whose operator manages the servers' memory itself.
const ENTERPRISE: &str = "app.redislabs.com";

/// Lists the API groups of the known Redis operators. Every kind in these groups counts, since a new kind may own
/// workloads too.
fn list_redis_operator_api_groups() -> impl Iterator<Item = &'static str> {
    Kind::all().iter().filter(|kind| kind.is_redis_operator_custom_resource()).map(Kind::group).chain([HYPERSPIKE])
}

/// Returns true if a custom resource belongs to a Redis operator: its API group is known, or its kind is named after
/// Redis.
fn is_redis_operator_kind(group: &str, kind: &str) -> bool {
    let lower = kind.to_ascii_lowercase();
    let is_called_redis = ["redis", "valkey", "keydb"].iter().any(|name| lower.contains(name));
    let is_custom = group.contains('.') && !group.ends_with(".k8s.io") && group != ENTERPRISE;
    list_redis_operator_api_groups().any(|known| known == group)
        || (is_custom && is_called_redis && !CLIENT_KIND_SUFFIXES.iter().any(|end| kind.ends_with(end)))
}

/// The custom resource that owns an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CustomResourceOwner<'a> {
    pub(crate) kind: &'a str,
    /// True if the owning resource belongs to a Redis operator, which also configures servers at run time. Any other
    /// controller only copies a Pod template.
    pub(crate) is_redis_operator: bool,
}

impl<'a> CustomResourceOwner<'a> {
    /// Finds the custom resource that owns `object`. Among several owners, a Redis operator's resource wins.
    pub(crate) fn find_in_owner_references(object: &'a Value) -> Option<Self> {
        let mut first = None;
        for owner in array_at(object, "/metadata/ownerReferences") {
            let (version, kind) = (text_at(owner, "/apiVersion"), text_at(owner, "/kind"));
            let group = version.split_once('/').map_or("", |(group, _)| group);
            if is_redis_operator_kind(group, kind) || group == ENTERPRISE || group.ends_with(".kubeblocks.io") {
                return Some(Self { kind, is_redis_operator: true });
            }
            if is_api_version_of_custom_resource(version) {
                first = first.or(Some(Self { kind, is_redis_operator: false }));
            }
        }
        first
    }
}

/// Returns true if an object is a custom resource from which an operator creates Redis workloads.
#[must_use]
pub(crate) fn is_operators(name: &ObjectRef, object: &Value) -> bool {
    is_redis_operator_kind(name.group(), &name.kind) || kubeblocks::is_kubeblocks_redis_resource(name, object)
}

/// Returns true if `name` refers to a cluster or database resource of the Redis Enterprise operator.
pub(crate) fn is_redis_enterprise_cluster_or_database(name: &ObjectRef) -> bool {
    const KINDS: [&str; 3] =
        ["RedisEnterpriseCluster", "RedisEnterpriseDatabase", "RedisEnterpriseActiveActiveDatabase"];
    name.group() == ENTERPRISE && KINDS.contains(&name.kind.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::kubernetes::ObjectRef;
    use crate::workload::operators::{CustomResourceOwner, list_redis_operator_api_groups};

    #[test]
    fn finds_an_owner_in_an_operators_group() {
        for group in list_redis_operator_api_groups() {
            let owner = json!({"apiVersion": format!("{group}/v1"), "kind": "Cache"});
            let object = json!({"metadata": {"ownerReferences": [{"apiVersion": "v1", "kind": "Node"}, owner]}});
            assert_eq!(
                CustomResourceOwner::find_in_owner_references(&object),
                Some(CustomResourceOwner { kind: "Cache", is_redis_operator: true })
            );
        }
        let release = json!({"metadata": {"ownerReferences": [{"apiVersion": "apps.example/v1", "kind": "Release"}]}});
        assert_eq!(
            CustomResourceOwner::find_in_owner_references(&release),
            Some(CustomResourceOwner { kind: "Release", is_redis_operator: false })
        );
    }

    #[test]
    fn recognises_kinds_named_after_redis_in_any_group() {
        let is_operators = |version: &str, kind: &str, spec: Value| {
            let object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "a"}, "spec": spec});
            super::is_operators(&ObjectRef::of(&object), &object)
        };
        for (version, kind) in [
            ("cache.cs.sap.com/v1alpha1", "Redis"),
            ("storage.spotahome.com/v1alpha2", "RedisFailover"),
            ("example.com/v1", "ValkeyCluster"),
            ("redis.redis.opstreelabs.in/v1beta2", "Anything"),
        ] {
            assert!(is_operators(version, kind, json!({})), "{kind}");
        }
        for (version, kind) in [
            ("sources.knative.dev/v1", "RedisStreamSource"),
            ("app.redislabs.com/v1", "RedisEnterpriseCluster"),
            ("example.com/v1", "Cluster"),
            ("v1", "Redis"),
        ] {
            assert!(!is_operators(version, kind, json!({})), "{kind}");
        }
        let kubeblocks = |spec| is_operators("apps.kubeblocks.io/v1", "Cluster", spec);
        assert!(kubeblocks(json!({"clusterDef": "redis"})));
        assert!(kubeblocks(json!({"componentSpecs": [{"componentDef": "redis-7"}]})));
        assert!(!kubeblocks(json!({"clusterDef": "mysql"})));
    }
}
