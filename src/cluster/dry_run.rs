//! What an API server would answer to a patch: it goes through validation and all webhooks, and nothing is stored.

use json_patch::PatchOperation;
use kube::api::{Patch, PatchParams};
use kube::core::response::{Status, StatusCause};
use serde_json::Value;

use super::lists::{ClusterReader, innermost};
use super::paths::{collection, is_name};
use crate::kubernetes::{Kind, ObjectRef, parse_object};

/// The field manager of these dry runs, by which the webhook tells them from those of an apply.
pub(crate) const AUDIT_MANAGER: &str = "plimsoll-audit-dry-run";

/// How an API server ends what it says of a field that can't be changed, behind the value.
const IMMUTABLE: &str = "field is immutable";

/// Why a patch did not pass its dry run.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DryRunError {
    /// Its kind is unknown, or its name is invalid.
    #[error("{0} can't be patched")]
    NotPatchable(ObjectRef),
    /// The API server refused it; the message quotes no value.
    #[error("{0}")]
    Refused(String),
    /// No answer came in time.
    #[error("no answer in time")]
    Late,
    /// The request could not be built or sent.
    #[error("{0}")]
    Failed(String),
}

impl ClusterReader {
    /// Tries a patch of an object. It is always a dry run: nothing here can leave that out.
    ///
    /// # Errors
    /// The words with which it is refused, or why nobody answered.
    pub async fn try_patch(&self, object: &ObjectRef, patch: &[PatchOperation]) -> Result<(), DryRunError> {
        // kube has its own version of json-patch, so the operations get there as JSON.
        let patch = serde_json::to_value(patch).and_then(serde_json::from_value);
        let patch = Patch::Json(patch.map_err(|error| DryRunError::Failed(error.to_string()))?);
        self.send_patch(object, &dry_run(), &patch).await.map(drop)
    }

    /// Tries a merge patch in a dry run, and returns the object as it would be stored.
    pub(crate) async fn try_merge(&self, object: &ObjectRef, patch: &Value) -> Result<Value, DryRunError> {
        self.merge(object, &dry_run(), patch).await
    }

    pub(super) async fn merge(
        &self,
        object: &ObjectRef,
        params: &PatchParams,
        patch: &Value,
    ) -> Result<Value, DryRunError> {
        let text = self.send_patch(object, params, &Patch::Merge(patch)).await?;
        parse_object(&text).map_err(|error| DryRunError::Failed(error.to_string()))
    }

    async fn send_patch(
        &self,
        object: &ObjectRef,
        params: &PatchParams,
        patch: &Patch<&Value>,
    ) -> Result<String, DryRunError> {
        let kind = Kind::of(object).filter(|_| is_name(&object.name));
        let requests = kind.and_then(|kind| collection(kind, &object.api_version, &object.namespace));
        let requests = requests.ok_or_else(|| DryRunError::NotPatchable(object.clone()))?;
        let request = requests.patch(&object.name, params, patch);
        let answer = self.client.request_text(request.map_err(|error| DryRunError::Failed(error.to_string()))?);
        let answer = match self.timeout {
            Some(timeout) => tokio::time::timeout(timeout, answer).await.map_err(|_| DryRunError::Late)?,
            None => answer.await,
        };
        answer.map_err(|error| match error {
            kube::Error::Api(status) => DryRunError::Refused(words_of(&status)),
            error => DryRunError::Failed(innermost(&error)),
        })
    }
}

fn dry_run() -> PatchParams {
    PatchParams { field_manager: Some(AUDIT_MANAGER.to_owned()), ..PatchParams::default() }.dry_run()
}

/// What a refusal says. Of an object that is invalid an API server may quote all, passwords too: then only where it is wrong.
fn words_of(status: &Status) -> String {
    let causes = status.details.as_ref().map(|details| details.causes.as_slice()).unwrap_or_default();
    if status.code != 422 || causes.is_empty() {
        return status.message.lines().next().unwrap_or_default().to_owned();
    }
    causes.iter().map(words_of_cause).collect::<Vec<_>>().join("; ")
}

fn words_of_cause(StatusCause { field, message, .. }: &StatusCause) -> String {
    let line = message.lines().next().unwrap_or_default();
    if field.is_empty() {
        return line.to_owned(); // The words of a policy.
    }
    let quotes_nothing = ["Forbidden:", "Required value"].iter().any(|start| line.starts_with(start));
    let words = match line.split_once(':') {
        _ if line.ends_with(IMMUTABLE) => IMMUTABLE,
        Some((kind, _)) if !quotes_nothing => kind,
        _ => line,
    };
    format!("{field}: {words}")
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn no_value_is_quoted() {
        let words = |code: u16, message: &str, causes: Value| {
            let status = json!({
                "status": "Failure", "code": code, "message": message, "reason": "Invalid", "details": {"causes": causes},
            });
            words_of(&serde_json::from_value(status).unwrap())
        };
        let cause = |message: &str| json!([{"reason": "FieldValueInvalid", "field": "spec", "message": message}]);
        let diff =
            "Forbidden: pod updates may not change fields\n  core.PodSpec{Args: {\"--requirepass\", \"secret\"}}";
        assert_eq!(words(422, diff, cause(diff)), "spec: Forbidden: pod updates may not change fields");
        let value = |end: &str| cause(&format!("Invalid value: {{\"args\":[\"a: secret\"]}}: {end}"));
        assert_eq!(words(422, "secret", value("field is immutable")), "spec: field is immutable");
        assert_eq!(words(422, "secret", value("must be no secret")), "spec: Invalid value");
        let policy = json!([{"message": "Policy 'a' denied request: no room"}]);
        assert_eq!(words(422, "", policy), "Policy 'a' denied request: no room");
        assert_eq!(words(403, "exceeded quota: team", json!([])), "exceeded quota: team");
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
