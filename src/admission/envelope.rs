//! Reads the request of an AdmissionReview v1, and writes the response.
//!
//! The request is read in one pass that borrows from the body. The objects stay raw JSON text until they have to be
//! parsed. The responses that the API server accepts, and the fields that it silently drops, were tested against a real
//! API server (v1.36.3).

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use super::decode::envelope_error::EnvelopeError;
use super::decode::unquoted;
use crate::engine::Verdict;
use crate::kubernetes::parse_json_without_managed_fields;

const API_VERSION: &str = "admission.k8s.io/v1";
const KIND: &str = "AdmissionReview";
/// The maximum length of a uid, a name or any other string outside the objects. These strings are copied into responses
/// and logs, which no memory budget covers.
const MAX_TEXT_BYTES: usize = 4096;

/// The fields of an AdmissionReview's `request` that Plimsoll reads.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AdmissionRequest<'a> {
    /// The ID of the request, which the response must repeat.
    #[serde(borrow, default)]
    pub uid: Text<'a>,
    /// The kind of `object`: `Scale` for a scale subresource.
    #[serde(borrow, default, deserialize_with = "unquoted::or_default")]
    pub(crate) kind: GroupVersionKind<'a>,
    /// The requested resource, such as `statefulsets`. A request to a subresource names the parent resource.
    #[serde(borrow, default, deserialize_with = "unquoted::or_default")]
    pub(crate) resource: GroupVersionResource<'a>,
    /// The requested subresource, such as `scale` or `resize`.
    #[serde(borrow, default)]
    pub(crate) sub_resource: Option<Text<'a>>,
    /// The name of the object; empty until the API server has generated a name from `generateName`.
    #[serde(borrow, default)]
    pub(crate) name: Text<'a>,
    /// The namespace of the object; empty for cluster-scoped objects.
    #[serde(borrow, default)]
    pub(crate) namespace: Text<'a>,
    /// The operation: `CREATE`, `UPDATE`, `DELETE` or `CONNECT`.
    #[serde(borrow, default)]
    pub(crate) operation: Text<'a>,
    /// The user who sent the request to the API server.
    #[serde(borrow, default, deserialize_with = "unquoted::or_default")]
    pub(crate) user_info: UserInfo<'a>,
    /// True for a dry run, in which the API server stores nothing.
    #[serde(default, deserialize_with = "unquoted::optional")]
    pub(crate) dry_run: Option<bool>,
    /// The received object, as raw JSON; `None` on DELETE.
    #[serde(borrow, default)]
    pub object: Option<&'a RawValue>,
    /// The stored object, as raw JSON; `None` on CREATE.
    #[serde(borrow, default)]
    pub old_object: Option<&'a RawValue>,
}

/// A string field of the request, borrowed from the body unless it contains a JSON escape. Inside an `Option` or a
/// field with a default, serde borrows only through such a wrapper type.
#[derive(Debug, Default)]
pub struct Text<'a>(Cow<'a, str>);

impl<'de: 'a, 'a> Deserialize<'de> for Text<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = <&RawValue>::deserialize(deserializer)?.get();
        let invalid_string_error =
            || D::Error::custom(format_args!("expected a string of at most {MAX_TEXT_BYTES} bytes"));
        if raw.len() > MAX_TEXT_BYTES {
            return Err(invalid_string_error());
        }
        let text = serde_json::from_str(raw).map(Cow::Borrowed).or_else(|_| serde_json::from_str(raw).map(Cow::Owned));
        text.map(Self).map_err(|_| invalid_string_error())
    }
}

impl std::ops::Deref for Text<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

/// A group, version and kind.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct GroupVersionKind<'a> {
    /// The API group; empty for the core group.
    #[serde(borrow, default)]
    pub(crate) group: Text<'a>,
    /// The API version, such as `v1`.
    #[serde(borrow, default)]
    pub(crate) version: Text<'a>,
    /// The kind, such as `StatefulSet`.
    #[serde(borrow, default)]
    pub(crate) kind: Text<'a>,
}

/// A group, version and resource.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct GroupVersionResource<'a> {
    /// The API group; empty for the core group.
    #[serde(borrow, default)]
    pub(crate) group: Text<'a>,
    /// The API version, such as `v1`.
    #[serde(borrow, default)]
    pub(crate) version: Text<'a>,
    /// The plural name of the resource, such as `statefulsets`.
    #[serde(borrow, default)]
    pub(crate) resource: Text<'a>,
}

/// The user who sent the request to the API server.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct UserInfo<'a> {
    /// The user's name, such as `system:serviceaccount:kube-system:statefulset-controller`.
    #[serde(borrow, default)]
    pub(crate) username: Text<'a>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Review<'a> {
    #[serde(borrow, default)]
    api_version: Text<'a>,
    #[serde(borrow, default)]
    kind: Text<'a>,
    #[serde(borrow, default, deserialize_with = "unquoted::optional")]
    request: Option<AdmissionRequest<'a>>,
}

impl<'a> AdmissionRequest<'a> {
    /// Reads the request from the HTTP body of a webhook call.
    ///
    /// # Errors
    /// If the body is not JSON, has another kind or version, or has no request with a uid.
    pub fn read(body: &'a [u8]) -> Result<Self, EnvelopeError> {
        let text = std::str::from_utf8(body).map_err(|error| EnvelopeError::NotText(error.valid_up_to()))?;
        let review: Review<'a> = unquoted::from_str(text).map_err(EnvelopeError::NotReview)?;
        if &*review.api_version != API_VERSION || &*review.kind != KIND {
            let found: String = format!("{} {}", &*review.api_version, &*review.kind).chars().take(80).collect();
            return Err(EnvelopeError::OtherKind { found: found.escape_debug().to_string() });
        }
        let request = review.request.ok_or(EnvelopeError::NoRequest)?;
        if request.uid.is_empty() {
            return Err(EnvelopeError::NoUid);
        }
        Ok(request)
    }

    /// Parses the received object; `None` on DELETE.
    ///
    /// # Errors
    /// If the object is nested deeper than 128 levels, or contains a number that a `Value` can't represent.
    pub(crate) fn parse_object(&self) -> Result<Option<Value>, EnvelopeError> {
        parse_optional_object("object", self.object)
    }

    /// Parses the stored object; `None` on CREATE.
    ///
    /// # Errors
    /// In the same cases as [`AdmissionRequest::parse_object`].
    pub(crate) fn parse_old_object(&self) -> Result<Option<Value>, EnvelopeError> {
        parse_optional_object("oldObject", self.old_object)
    }
}

fn parse_optional_object(field: &'static str, raw: Option<&RawValue>) -> Result<Option<Value>, EnvelopeError> {
    let Some(raw) = raw else { return Ok(None) };
    parse_json_without_managed_fields(raw.get()).map(Some).map_err(|error| EnvelopeError::BadObject { field, error })
}

/// The AdmissionReview that is sent back to the API server.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ReviewAnswer<'a> {
    api_version: &'static str,
    kind: &'static str,
    response: Response<'a>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Response<'a> {
    uid: &'a str,
    allowed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<Status<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    patch_type: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    patch: Option<String>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    warnings: &'a [String],
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    audit_annotations: BTreeMap<String, String>,
}

#[derive(Debug, Serialize)]
struct Status<'a> {
    code: u16,
    reason: &'static str,
    message: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<StatusDetails>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct StatusDetails {
    retry_after_seconds: u32,
}

/// Serializes a verdict as the response to the request with this `uid`.
///
/// A denial has code 403 and reason `Forbidden`. With reason `Invalid`, kubectl would print only the causes, and with
/// code 409 it would print advice on conflicts. A `try again` has code 429, which client-go repeats ten times by itself.
///
/// # Errors
/// Never fails in practice, because all map keys of a verdict are strings.
pub fn write_verdict(uid: &str, verdict: &Verdict) -> Result<Vec<u8>, serde_json::Error> {
    let status = verdict.denial.as_deref().map(|message| {
        if verdict.must_retry {
            Status {
                code: 429,
                reason: "TooManyRequests",
                message,
                details: Some(StatusDetails { retry_after_seconds: 1 }),
            }
        } else {
            Status { code: 403, reason: "Forbidden", message, details: None }
        }
    });
    serialize_admission_response(uid, verdict, status)
}

/// Serializes the denial that follows an internal error under `onError: deny`.
///
/// # Errors
/// Never fails in practice, because all map keys are strings.
pub(crate) fn write_internal_error(uid: &str, message: &str) -> Result<Vec<u8>, serde_json::Error> {
    let status = Status { code: 500, reason: "InternalError", message, details: None };
    serialize_admission_response(uid, &Verdict::default(), Some(status))
}

fn serialize_admission_response(
    uid: &str,
    verdict: &Verdict,
    denial_status: Option<Status<'_>>,
) -> Result<Vec<u8>, serde_json::Error> {
    // The API server reports "failed calling webhook" for a denial with a patch, or a `patchType` without a patch.
    let patch = match &denial_status {
        None if !verdict.patch.is_empty() => Some(STANDARD.encode(serde_json::to_vec(&verdict.patch)?)),
        _ => None,
    };
    let response = Response {
        uid,
        allowed: denial_status.is_none(),
        status: denial_status,
        patch_type: patch.is_some().then_some("JSONPatch"),
        patch,
        warnings: &verdict.warnings,
        audit_annotations: verdict.audit_annotations_with_fixes(),
    };
    serde_json::to_vec(&ReviewAnswer { api_version: API_VERSION, kind: KIND, response })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[track_caller]
    fn assert_rejected(body: &[u8], expected: &str) {
        let error = AdmissionRequest::read(body).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        assert!(!error.contains('\n'), "{error:?}");
    }

    fn serialize_verdict(verdict: &Verdict) -> Value {
        serde_json::from_slice(&write_verdict("u-1", verdict).unwrap()).unwrap()
    }

    #[test]
    fn rejects_a_body_that_is_not_an_admission_review() {
        assert_rejected(b"", "EOF");
        assert_rejected(b"{", "EOF");
        assert_rejected(b"[]", "invalid type: sequence");
        assert_rejected(b"{\"kind\": \"\xff\"}", "offset 10");
        assert_rejected(br#"{"apiVersion":"admission.k8s.io/v1beta1","kind":"AdmissionReview"}"#, "v1beta1");
        assert_rejected(br#"{"apiVersion":"v1","kind":"Pod\n"}"#, "v1 Pod\\n");
        assert_rejected(br#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview"}"#, "no request");
        assert_rejected(
            br#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{}}"#,
            "no request.uid",
        );
        assert_rejected(
            br#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{"uid":7}}"#,
            "expected a string",
        );
    }

    #[test]
    fn borrows_strings_without_escapes() {
        let body = br#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{"uid":"a","name":"b\u0063","object":null}}"#;
        let request = AdmissionRequest::read(body).unwrap();
        assert!(matches!(request.uid.0, Cow::Borrowed("a")));
        assert_eq!(&*request.name, "bc");
        assert!(request.parse_object().unwrap().is_none());
    }

    #[test]
    fn rejects_deep_nesting_without_a_stack_overflow() {
        let deep = "[".repeat(200_000) + &"]".repeat(200_000);
        let body = format!(
            r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{{"uid":"a","object":{deep}}}}}"#
        );
        let error = AdmissionRequest::read(body.as_bytes()).unwrap().parse_object().unwrap_err().to_string();
        assert!(error.contains("request.object can't be read: recursion limit exceeded"), "{error}");
    }

    #[test]
    fn sets_patch_type_only_with_a_patch() {
        let allowed = serialize_verdict(&Verdict::default());
        assert_eq!(allowed["response"], json!({"uid": "u-1", "allowed": true}));
        let operation = json!({"op": "add", "path": "/metadata/labels", "value": {}});
        let patch = vec![serde_json::from_value(operation).unwrap()];
        let patched = serialize_verdict(&Verdict { patch, ..Verdict::default() });
        assert_eq!(patched["response"]["patchType"], "JSONPatch");
        let patch = STANDARD.decode(patched["response"]["patch"].as_str().unwrap()).unwrap();
        let patch: Value = serde_json::from_slice(&patch).unwrap();
        assert_eq!(patch, json!([{"op": "add", "path": "/metadata/labels", "value": {}}]));
    }

    #[test]
    fn denial_has_status_403_forbidden() {
        let denial = Some("maxmemory-missing: no maxmemory".to_owned());
        let denied =
            serialize_verdict(&Verdict { denial, warnings: vec!["also this".to_owned()], ..Verdict::default() });
        let status = json!({"code": 403, "reason": "Forbidden", "message": "maxmemory-missing: no maxmemory"});
        assert_eq!(
            denied["response"],
            json!({"uid": "u-1", "allowed": false, "status": status, "warnings": ["also this"]})
        );
    }

    #[test]
    fn try_again_has_the_status_that_clients_repeat() {
        let verdict = Verdict { denial: Some("try again".to_owned()), must_retry: true, ..Verdict::default() };
        assert_eq!(
            serialize_verdict(&verdict)["response"]["status"],
            json!({"code": 429, "reason": "TooManyRequests", "message": "try again", "details": {"retryAfterSeconds": 1}})
        );
    }

    #[test]
    fn errors_do_not_quote_long_strings() {
        let long = "x".repeat(100_000);
        for field in ["uid", "name", "namespace", "operation", "kind", "resource", "userInfo", "dryRun"] {
            let mut review = serde_json::json!({"apiVersion": API_VERSION, "kind": KIND, "request": {"uid": "u"}});
            review["request"][field] = long.as_str().into();
            let error = AdmissionRequest::read(review.to_string().as_bytes()).unwrap_err();
            assert!(error.to_string().len() < 300, "{field}");
        }
    }
}
