//! How the kinds that are watched are reached, and how their objects are read.

use kube::api::{ApiResource, DynamicObject, ObjectMeta};
use serde_json::Value;

use crate::kubernetes::Kind;
use crate::policy::GROUP;

const VERSION: &str = "v1alpha1";

/// Objects in a page of a list that the webhook watches. A tenant can fill each with a megabyte of metadata.
pub(super) const SMALL_PAGE: u32 = 10;

/// The resource of one of our kinds.
pub(crate) fn resource_of(kind: &str) -> ApiResource {
    let plural = if kind == "RedisPolicy" { "redispolicies" } else { "redispolicyexceptions" };
    ApiResource {
        group: GROUP.to_owned(),
        version: VERSION.to_owned(),
        api_version: format!("{GROUP}/{VERSION}"),
        kind: kind.to_owned(),
        plural: plural.to_owned(),
    }
}

/// The resource of a kind of the table.
pub(crate) fn resource_in_table(kind: &Kind) -> ApiResource {
    let version = kind.api_version.rsplit('/').next().unwrap_or_default();
    ApiResource {
        group: kind.group().to_owned(),
        version: version.to_owned(),
        api_version: kind.api_version.to_owned(),
        kind: kind.name.to_owned(),
        plural: kind.plural.to_owned(),
    }
}

/// An object as JSON. Items of a list carry no version and kind of their own.
pub(crate) fn to_json(object: &DynamicObject, resource: &ApiResource) -> Value {
    let mut tree = serde_json::to_value(object).unwrap_or_default();
    if let Some(fields) = tree.as_object_mut() {
        fields.insert("apiVersion".to_owned(), resource.api_version.clone().into());
        fields.insert("kind".to_owned(), resource.kind.clone().into());
    }
    tree
}

/// The same without the metadata that has no bound, for objects that are kept as long as they exist.
pub(super) fn to_lean_json(object: &DynamicObject, resource: &ApiResource) -> Value {
    let metadata = ObjectMeta {
        annotations: None,
        labels: None,
        finalizers: None,
        managed_fields: None,
        owner_references: None,
        ..object.metadata.clone()
    };
    to_json(&DynamicObject { types: None, metadata, data: object.data.clone() }, resource)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn padding_of_a_watched_object_is_not_kept() {
        let metadata = json!({"name": "a", "generation": 2, "annotations": {"a": "b"}, "labels": {"a": "b"}});
        let object = serde_json::from_value(json!({"metadata": metadata, "spec": {}})).unwrap();
        let kept = to_lean_json(&object, &resource_of("RedisPolicyException"));
        assert_eq!(kept["metadata"], json!({"name": "a", "generation": 2}));
    }
}
