//! What of an object can be determined from its text without a tree: for objects whose tree would take too much.

use serde::Deserialize;
use serde_json::value::RawValue;

use super::unquoted;
use crate::admission::envelope::AdmissionRequest;

/// The parts of an object that say whether an update concerns its Pods.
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
    /// An object of another shape has no such parts.
    fn read(raw: &'a RawValue) -> Self {
        unquoted::from_str(raw.get()).unwrap_or_default()
    }
}

/// Whether an update is a step of its object's deletion.
pub(crate) fn is_deletion(request: &AdmissionRequest<'_>) -> bool {
    let updated = request.old_object.and(request.object);
    updated.is_some_and(|object| Outline::read(object).metadata.deletion_timestamp.is_some())
}

/// Whether an update leaves the Pod template as it is: the API server writes equal ones alike.
pub(crate) fn leaves_pods_alone(request: &AdmissionRequest<'_>) -> bool {
    let (Some(new), Some(old)) = (request.object, request.old_object) else { return false };
    let (new, old) = (Outline::read(new), Outline::read(old));
    new.spec.template.map(RawValue::get) == old.spec.template.map(RawValue::get)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leaves_alone(new: &str, old: &str) -> bool {
        let body = format!(
            r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{{"uid":"a","object":{new},"oldObject":{old}}}}}"#
        );
        leaves_pods_alone(&AdmissionRequest::read(body.as_bytes()).unwrap())
    }

    #[test]
    fn only_another_template_concerns_the_pods() {
        let stored = r#"{"metadata":{"labels":{"a":"b"}},"spec":{"replicas":1,"template":{"spec":{}}}}"#;
        assert!(leaves_alone(r#"{"metadata":{},"spec":{"template":{"spec":{}}}}"#, stored));
        let other = r#"{"metadata":{},"spec":{"template":{"spec":{"containers":[]}}}}"#;
        assert!(!leaves_alone(other, stored));
        assert!(!leaves_alone(other, "null"));
        assert!(!leaves_alone(other, "7"), "of another shape");
    }
}
