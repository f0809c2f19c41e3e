//! Builds the `ApiResource` of each watched kind, and converts watched objects to JSON.

use kube::api::{ApiResource, DynamicObject, ObjectMeta};
use serde_json::Value;

use crate::kubernetes::Kind;
use crate::policy::GROUP;

const VERSION: &str = "v1alpha1";

/// The number of objects per page when the webhook lists a kind that it watches. It is small because a tenant can put a
/// megabyte of metadata into each object.
pub(super) const SMALL_PAGE_SIZE: u32 = 10;

/// Returns the `ApiResource` for `kind`, which is `RedisPolicy` or `RedisPolicyException`.
pub(crate) fn api_resource_for_policy_or_exception(kind: &str) -> ApiResource {
    let plural = if kind == "RedisPolicy" { "redispolicies" } else { "redispolicyexceptions" };
    ApiResource {
        group: GROUP.to_owned(),
        version: VERSION.to_owned(),
        api_version: format!("{GROUP}/{VERSION}"),
        kind: kind.to_owned(),
        plural: plural.to_owned(),
    }
}

pub(crate) fn api_resource_for_kind(kind: &Kind) -> ApiResource {
    let version = kind.api_version.rsplit('/').next().unwrap_or_default();
    ApiResource {
        group: kind.group().to_owned(),
        version: version.to_owned(),
        api_version: kind.api_version.to_owned(),
        kind: kind.name.to_owned(),
        plural: kind.plural.to_owned(),
    }
}

/// Converts `object` to JSON and adds `apiVersion` and `kind`, which the items of a list lack.
pub(crate) fn to_json_with_type_meta(object: &DynamicObject, resource: &ApiResource) -> Value {
    let mut tree = serde_json::to_value(object).unwrap_or_default();
    if let Some(fields) = tree.as_object_mut() {
        fields.insert("apiVersion".to_owned(), resource.api_version.clone().into());
        fields.insert("kind".to_owned(), resource.kind.clone().into());
    }
    tree
}

/// Converts `object` to JSON without its annotations, labels, finalizers, managed fields and owner references. Their
/// size is unbounded, and the object stays cached as long as it exists.
pub(super) fn to_json_without_unbounded_metadata_fields(object: &DynamicObject, resource: &ApiResource) -> Value {
    let metadata = ObjectMeta {
        annotations: None,
        labels: None,
        finalizers: None,
        managed_fields: None,
        owner_references: None,
        ..object.metadata.clone()
    };
    to_json_with_type_meta(&DynamicObject { types: None, metadata, data: object.data.clone() }, resource)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn drops_annotations_and_labels_of_a_watched_object() {
        let metadata = json!({"name": "a", "generation": 2, "annotations": {"a": "b"}, "labels": {"a": "b"}});
        let object = serde_json::from_value(json!({"metadata": metadata, "spec": {}})).unwrap();
        let kept = to_json_without_unbounded_metadata_fields(
            &object,
            &api_resource_for_policy_or_exception("RedisPolicyException"),
        );
        assert_eq!(kept["metadata"], json!({"name": "a", "generation": 2}));
    }
}
