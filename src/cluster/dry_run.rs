//! Sends patches as server-side dry runs, which pass through validation and all webhooks but store nothing.

use hyper::header::WARNING;
use json_patch::PatchOperation;
use kube::api::{Patch, PatchParams};
use kube::client::Body;
use kube::core::response::{Status, StatusCause};
use serde_json::Value;

use super::lists::{ClusterReader, format_innermost_error_source};
use super::paths::{create_request_builder_if_names_are_valid, is_valid_object_name};
use crate::kubernetes::{Kind, ObjectRef, hide_webhook_tokens, parse_json_without_managed_fields};

/// The field manager of the audit's dry runs. The webhook uses it to distinguish them from a user's dry runs.
pub(crate) const AUDIT_MANAGER: &str = "plimsoll-audit-dry-run";

/// The suffix of the API server's error message for an immutable field. In the message, this suffix follows the field's
/// quoted value.
const IMMUTABLE_SUFFIX: &str = "field is immutable";

/// The reason why a patch did not pass its dry run.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DryRunError {
    /// The object can't be patched, because Plimsoll does not support its kind, or its name is invalid.
    #[error("{0} can't be patched")]
    NotPatchable(ObjectRef),
    /// The API server refused the patch. The message quotes no field value.
    #[error("{0}")]
    Refused(String),
    /// The request timed out.
    #[error("no answer in time")]
    Late,
    /// The request could not be built or sent.
    #[error("{0}")]
    Failed(String),
}

pub(crate) struct PatchAnswer {
    pub(crate) object: Value,
    pub(crate) warning: Option<String>,
}

impl ClusterReader {
    /// Sends a JSON Patch for `object` as a dry run. No option makes this method store the patch.
    ///
    /// # Errors
    /// Fails with the API server's reason if the patch is refused, or if the request fails or times out.
    pub(crate) async fn try_patch(&self, object: &ObjectRef, patch: &[PatchOperation]) -> Result<(), DryRunError> {
        // kube depends on another version of the json-patch crate, so the operations are converted through JSON.
        let patch = serde_json::to_value(patch).and_then(serde_json::from_value);
        let patch = Patch::Json(patch.map_err(|error| DryRunError::Failed(error.to_string()))?);
        self.send_patch(object, &build_dry_run_params(), &patch).await.map(drop)
    }

    /// Tries a merge patch in a dry run. Returns the object as it would be stored, and the first warning.
    pub(crate) async fn dry_run_merge_patch(
        &self,
        object: &ObjectRef,
        patch: &Value,
    ) -> Result<PatchAnswer, DryRunError> {
        self.send_patch(object, &build_dry_run_params(), &Patch::Merge(patch)).await
    }

    pub(super) async fn send_merge_patch_and_return_patched_object(
        &self,
        object: &ObjectRef,
        params: &PatchParams,
        patch: &Value,
    ) -> Result<Value, DryRunError> {
        Ok(self.send_patch(object, params, &Patch::Merge(patch)).await?.object)
    }

    async fn send_patch(
        &self,
        object: &ObjectRef,
        params: &PatchParams,
        patch: &Patch<&Value>,
    ) -> Result<PatchAnswer, DryRunError> {
        let kind = Kind::of(object).filter(|_| is_valid_object_name(&object.name));
        let requests = kind
            .and_then(|kind| create_request_builder_if_names_are_valid(kind, &object.api_version, &object.namespace));
        let requests = requests.ok_or_else(|| DryRunError::NotPatchable(object.clone()))?;
        let request =
            requests.patch(&object.name, params, patch).map_err(|error| DryRunError::Failed(error.to_string()))?;
        // kube's own reading of the response would drop the warnings.
        let response = async {
            let (head, body) = self.client.send(request.map(Body::from)).await?.into_parts();
            Ok::<_, kube::Error>((head, body.collect_bytes().await?))
        };
        let response = match self.timeout {
            Some(timeout) => tokio::time::timeout(timeout, response).await.map_err(|_| DryRunError::Late)?,
            None => response.await,
        };
        let (head, body) = response.map_err(|error| DryRunError::Failed(format_innermost_error_source(&error)))?;
        if !head.status.is_success() {
            let refusal = serde_json::from_slice(&body).map(|status| format_api_error_without_field_values(&status));
            return Err(DryRunError::Refused(refusal.unwrap_or_else(|_| head.status.to_string())));
        }
        let object = parse_json_without_managed_fields(&String::from_utf8_lossy(&body));
        let warning = head.headers.get(WARNING).and_then(|header| unquote_warning(header.as_bytes()));
        Ok(PatchAnswer { object: object.map_err(|error| DryRunError::Failed(error.to_string()))?, warning })
    }
}

/// Returns the text of a header such as `299 - "text"`.
fn unquote_warning(header: &[u8]) -> Option<String> {
    serde_json::from_slice(header.splitn(3, |byte| *byte == b' ').nth(2)?).ok()
}

fn build_dry_run_params() -> PatchParams {
    PatchParams { field_manager: Some(AUDIT_MANAGER.to_owned()), ..PatchParams::default() }.dry_run()
}

/// Formats the API server's refusal. The message for an invalid object (422) may quote passwords, so only the invalid
/// fields and the kinds of error are kept.
fn format_api_error_without_field_values(status: &Status) -> String {
    let causes = status.details.as_ref().map(|details| details.causes.as_slice()).unwrap_or_default();
    if status.code != 422 || causes.is_empty() {
        // The first line of Plimsoll's own denial, a 403, names only the object.
        let line_count = if status.code == 403 { 2 } else { 1 };
        return hide_webhook_tokens(&status.message).lines().take(line_count).collect::<Vec<_>>().join(" ");
    }
    causes.iter().map(format_status_cause_without_field_value).collect::<Vec<_>>().join("; ")
}

fn format_status_cause_without_field_value(StatusCause { field, message, .. }: &StatusCause) -> String {
    let line = message.lines().next().unwrap_or_default();
    if field.is_empty() {
        return line.to_owned(); // A cause without a field is the message of an admission policy.
    }
    let quotes_nothing = ["Forbidden:", "Required value"].iter().any(|start| line.starts_with(start));
    let reason = match line.split_once(':') {
        _ if line.ends_with(IMMUTABLE_SUFFIX) => IMMUTABLE_SUFFIX,
        Some((kind, _)) if !quotes_nothing => kind,
        _ => line,
    };
    format!("{field}: {reason}")
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn refusal_message_quotes_no_field_value() {
        let format_status = |code: u16, message: &str, causes: Value| {
            let status = json!({
                "status": "Failure", "code": code, "message": message, "reason": "Invalid", "details": {"causes": causes},
            });
            format_api_error_without_field_values(&serde_json::from_value(status).unwrap())
        };
        let cause = |message: &str| json!([{"reason": "FieldValueInvalid", "field": "spec", "message": message}]);
        let diff =
            "Forbidden: pod updates may not change fields\n  core.PodSpec{Args: {\"--requirepass\", \"secret\"}}";
        assert_eq!(format_status(422, diff, cause(diff)), "spec: Forbidden: pod updates may not change fields");
        let value = |end: &str| cause(&format!("Invalid value: {{\"args\":[\"a: secret\"]}}: {end}"));
        assert_eq!(format_status(422, "secret", value("field is immutable")), "spec: field is immutable");
        assert_eq!(format_status(422, "secret", value("must be no secret")), "spec: Invalid value");
        let policy = json!([{"message": "Policy 'a' denied request: no room"}]);
        assert_eq!(format_status(422, "", policy), "Policy 'a' denied request: no room");
        assert_eq!(format_status(403, "exceeded quota: team", json!([])), "exceeded quota: team");
        let failed_call = format!("Post https://p.s.svc/validate/{}: EOF", "0f".repeat(16));
        assert_eq!(format_status(500, &failed_call, json!([])), "Post https://p.s.svc/validate/TOKEN: EOF");
        let denial = "Plimsoll refused Pod a.\nauth-missing: no password\n  Fix: add one";
        assert_eq!(format_status(403, denial, json!([])), "Plimsoll refused Pod a. auth-missing: no password");
    }

    #[tokio::test]
    async fn every_patch_is_a_dry_run() {
        let service = tower::service_fn(|request: Request<Body>| {
            assert_eq!(
                request.uri().query(),
                Some("&dryRun=All&fieldManager=plimsoll-audit-dry-run"),
                "{}",
                request.uri()
            );
            assert_eq!(request.method(), "PATCH");
            std::future::ready(Response::builder().body(Body::from(json!({}).to_string().into_bytes())))
        });
        let reader = ClusterReader::new(kube::Client::new(service, "default"), None);
        for kind in Kind::all() {
            let namespace = if kind.namespaced { "shop" } else { "" };
            let object = ObjectRef::new(kind.api_version, kind.name, namespace, "cart");
            assert_eq!(reader.try_patch(&object, &[]).await, Ok(()), "{object}");
        }
        for odd in ["../secrets/x", "a?b=c", "a/status"] {
            let object = ObjectRef::new("v1", "Service", "shop", odd);
            assert!(reader.try_patch(&object, &[]).await.is_err(), "{odd}");
        }
    }
}
