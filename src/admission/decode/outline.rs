//! Reads a few fields from an object's JSON text, for objects that would take too much memory if fully parsed.

use serde::Deserialize;
use serde_json::value::RawValue;

use super::unquoted;
use crate::admission::envelope::AdmissionRequest;

/// The fields of an object that show if an update affects the object's Pods.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Outline<'a> {
    #[serde(deserialize_with = "unquoted::or_default")]
    metadata: Metadata<'a>,
    #[serde(borrow, deserialize_with = "unquoted::or_default")]
    spec: Spec<'a>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata<'a> {
    #[serde(borrow)]
    deletion_timestamp: Option<&'a RawValue>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Spec<'a> {
    #[serde(borrow)]
    template: Option<&'a RawValue>,
}

impl<'a> Outline<'a> {
    /// Reads the outline of an object. An object with an unexpected structure gives an empty outline.
    fn parse_or_default(raw: &'a RawValue) -> Self {
        unquoted::from_str(raw.get()).unwrap_or_default()
    }
}

/// Returns true if the request updates an object that has a `deletionTimestamp`.
pub(crate) fn is_update_during_deletion(request: &AdmissionRequest<'_>) -> bool {
    let updated = request.old_object.and(request.object);
    updated.is_some_and(|object| Outline::parse_or_default(object).metadata.deletion_timestamp.is_some())
}

/// Returns true if the request is an update that leaves the Pod template unchanged. Comparing the text is enough,
/// because the API server serializes equal templates identically.
pub(crate) fn is_pod_template_unchanged(request: &AdmissionRequest<'_>) -> bool {
    let (Some(new), Some(old)) = (request.object, request.old_object) else { return false };
    let (new, old) = (Outline::parse_or_default(new), Outline::parse_or_default(old));
    new.spec.template.map(RawValue::get) == old.spec.template.map(RawValue::get)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has_same_template(new: &str, old: &str) -> bool {
        let body = format!(
            r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{{"uid":"a","object":{new},"oldObject":{old}}}}}"#
        );
        is_pod_template_unchanged(&AdmissionRequest::read(body.as_bytes()).unwrap())
    }

    #[test]
    fn detects_only_changes_to_the_pod_template() {
        let stored = r#"{"metadata":{"labels":{"a":"b"}},"spec":{"replicas":1,"template":{"spec":{}}}}"#;
        assert!(has_same_template(r#"{"metadata":{},"spec":{"template":{"spec":{}}}}"#, stored));
        let other = r#"{"metadata":{},"spec":{"template":{"spec":{"containers":[]}}}}"#;
        assert!(!has_same_template(other, stored));
        assert!(!has_same_template(other, "null"));
        assert!(!has_same_template(other, "7"), "of another shape");
    }
}
