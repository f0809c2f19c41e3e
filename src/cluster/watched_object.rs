//! Decodes watched objects of any kind. A tenant can write an object that kube's `DynamicObject` fails to decode, which
//! would stop the whole watch. See `kubernetes/parse.rs`.

use std::borrow::Cow;

use kube::Resource;
use kube::api::{ApiResource, DynamicObject, ObjectMeta};
use kube::core::DynamicResourceScope;
use serde::de::{Deserialize, Deserializer, Error as _};

use crate::kubernetes::deserialize_object_without_managed_fields;

/// An object of any kind from a watch. With `Text = ()`, the first field is the whole object, decoded by
/// [`deserialize_object_without_managed_fields`]. Otherwise the first field has only the metadata, and the second has
/// the raw JSON.
#[derive(Debug, Clone)]
pub(crate) struct WatchedObject<Text = ()>(pub(crate) DynamicObject, pub(crate) Text);

impl<'de> Deserialize<'de> for WatchedObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        serde_json::from_value(deserialize_object_without_managed_fields(deserializer)?)
            .map(|object| Self(object, ()))
            .map_err(D::Error::custom)
    }
}

impl<Text> Resource for WatchedObject<Text> {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        DynamicObject::kind(resource)
    }

    fn group(resource: &ApiResource) -> Cow<'_, str> {
        DynamicObject::group(resource)
    }

    fn version(resource: &ApiResource) -> Cow<'_, str> {
        DynamicObject::version(resource)
    }

    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        DynamicObject::plural(resource)
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.meta_mut()
    }
}

#[cfg(test)]
mod tests {
    use kube::api::WatchEvent;

    use super::*;

    #[test]
    fn decodes_an_object_with_the_raw_value_key_of_serde_json() {
        let event =
            r#"{"type":"ADDED","object":{"metadata":{"name":"a"},"spec":{"$serde_json::private::RawValue":"x"}}}"#;
        assert!(serde_json::from_str::<WatchEvent<DynamicObject>>(event).is_err());
        let WatchEvent::Added(WatchedObject(object, ())) = serde_json::from_str(event).unwrap() else {
            panic!("{event}")
        };
        assert_eq!(object.metadata.name.as_deref(), Some("a"));
    }
}
