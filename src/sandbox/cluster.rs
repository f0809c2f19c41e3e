//! A stand-in for the API server. It sends each object to the real mutating and then the validating webhook, and stores
//! the admitted objects so that later reviews see them. It fills in no defaults and checks no schema.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::applied::{ApplyOutcome, WebhookDenial};
use super::client::WebhookClient;
use super::error::SandboxError;
use super::merge::merge_manifest_into_stored;
use super::registrations::{RegisteredWebhooks, WebhookMatch, WebhookPhase, WebhookRequest, plural_resource_name};
use crate::admission::{Certificate, Config, Handle, Limits, Server};
use crate::engine::{FIXED_RULES_ANNOTATION, usual_user};
use crate::kubernetes::{Lookup, Lookups as _, MemoryLookups, ObjectRef};
use crate::policy::{Labels, Policies};

/// A simulated API server with a running webhook and the objects that were admitted.
pub(crate) struct SimulatedCluster {
    stored: Arc<MemoryLookups>,
    /// The last applied manifest of each object.
    manifests: BTreeMap<ObjectRef, Value>,
    client: WebhookClient,
    handle: Handle,
    hooks: RegisteredWebhooks,
    review_count: usize,
    total_review_time: Duration,
}

impl SimulatedCluster {
    /// Starts an empty cluster with these namespaces, and a webhook that enforces `policies`.
    pub(crate) async fn start(policies: Policies, namespaces: BTreeMap<String, Labels>) -> Result<Self, SandboxError> {
        let policies = policies.with_namespaces(namespaces.clone());
        let hooks = RegisteredWebhooks::from_shipped_manifest(namespaces)?;
        let stored = Arc::new(MemoryLookups::default());
        let config = Config {
            listen: ([127, 0, 0, 1], 0).into(),
            metrics_listen: None,
            certificate: Certificate::Loopback,
            client_ca: None,
            policies,
            lookups: Arc::clone(&stored) as _,
            limits: Limits::default(),
        };
        let handle = Server::start(config)?;
        let client = WebhookClient::connect(handle.addr(), handle.ca_pem().unwrap_or_default()).await?;
        Ok(Self {
            stored,
            manifests: BTreeMap::new(),
            client,
            handle,
            hooks,
            review_count: 0,
            total_review_time: Duration::ZERO,
        })
    }

    /// Returns the URL at which the webhook listens.
    pub(crate) fn webhook_url(&self) -> String {
        format!("https://{}", self.handle.addr())
    }

    /// Returns the number of reviews that were sent to the webhook.
    pub(crate) fn review_count(&self) -> usize {
        self.review_count
    }

    /// Returns the total time that the webhook took to answer all reviews.
    pub(crate) fn total_review_time(&self) -> Duration {
        self.total_review_time
    }

    /// Stores an object without calling a webhook. Secrets are never stored.
    pub(crate) fn store_without_admission_unless_secret(&self, object: Value) {
        if object.get("kind").and_then(Value::as_str) != Some("Secret") {
            self.stored.put(Arc::new(object));
        }
    }

    /// Returns true if a webhook is registered for the kind of `object`.
    pub(crate) fn has_webhook_for_kind_of(&self, object: &ObjectRef) -> bool {
        self.hooks.has_webhook_for_kind_of(object)
    }

    /// Applies a manifest as `kubectl apply` does: merges it over the stored object, calls the webhooks, and stores the
    /// result if it is admitted.
    pub(crate) async fn apply_through_webhooks(&mut self, manifest: &Value) -> Result<ApplyOutcome, SandboxError> {
        let object = ObjectRef::of(manifest);
        let found = self.stored.look(Lookup::Object(object.clone())).await.found();
        let old = found.and_then(|objects| objects.into_iter().next());
        let last = self.manifests.get(&object).unwrap_or(&Value::Null);
        let received =
            old.as_ref().map_or_else(|| manifest.clone(), |old| merge_manifest_into_stored(old, manifest, last));
        let mut applied = ApplyOutcome {
            patched: received.clone(),
            object,
            old,
            received,
            warnings: Vec::new(),
            is_fixed: false,
            refusal: None,
            skip_reason: None,
            notes: Vec::new(),
        };
        let before = self.review_count;
        if let Some(mutation) =
            self.call_matching_webhook_and_record_response(WebhookPhase::Mutate, &mut applied).await?
            && let Some(operations) = mutation.get("patch").and_then(Value::as_str)
        {
            let operations = STANDARD.decode(operations).ok().and_then(|json| serde_json::from_slice(&json).ok());
            let operations: json_patch::Patch = operations.ok_or(SandboxError::Answer("JSON patch"))?;
            json_patch::patch(&mut applied.patched, &operations)?;
        }
        self.call_matching_webhook_and_record_response(WebhookPhase::Validate, &mut applied).await?;
        if self.review_count > before {
            applied.skip_reason = None;
        }
        if applied.refusal.is_none() {
            self.stored.put(Arc::new(applied.patched.clone()));
            self.manifests.insert(applied.object.clone(), manifest.clone());
        }
        Ok(applied)
    }

    /// Calls the webhook of `phase` if its registration matches the object, and records the warnings and any denial in
    /// `applied`. Returns the webhook's response; `None` if no webhook was called.
    async fn call_matching_webhook_and_record_response(
        &mut self,
        phase: WebhookPhase,
        applied: &mut ApplyOutcome,
    ) -> Result<Option<Value>, SandboxError> {
        let (object, old) = (applied.object.clone(), applied.old.clone());
        let request = WebhookRequest { object: &object, new: &applied.patched, old: old.as_deref() };
        let (webhook, note) = match self.hooks.find_matching_webhook(phase, &request) {
            WebhookMatch::Matched { webhook, note } => (webhook, note),
            WebhookMatch::Skipped(reason) => {
                applied.skip_reason = applied.skip_reason.take().or(Some(reason));
                return Ok(None);
            }
            WebhookMatch::NotRegistered => return Ok(None),
        };
        applied.notes.extend(note);
        let answer = self.send_admission_review(phase, &request).await?;
        applied.warnings.extend(list_warnings(&answer));
        applied.is_fixed |= answer["auditAnnotations"].get(FIXED_RULES_ANNOTATION).is_some();
        let refusal = denial_message(&answer).map(|message| WebhookDenial { webhook, message });
        applied.refusal = applied.refusal.take().or(refusal);
        Ok(Some(answer))
    }

    /// Sends one `AdmissionReview` to the webhook, and returns its `response`.
    async fn send_admission_review(
        &mut self,
        phase: WebhookPhase,
        request: &WebhookRequest<'_>,
    ) -> Result<Value, SandboxError> {
        let WebhookRequest { object, new, old } = request;
        let path = match phase {
            WebhookPhase::Mutate => "/mutate",
            WebhookPhase::Validate => "/validate",
        };
        self.review_count += 1;
        let uid = format!("00000000-0000-4000-8000-{:012}", self.review_count);
        let version = object.api_version.rsplit('/').next().unwrap_or_default();
        let group = object.group();
        let kind = json!({"group": group, "version": version, "kind": object.kind});
        let resource =
            json!({"group": group, "version": version, "resource": plural_resource_name(object).unwrap_or_default()});
        let review = json!({
            "apiVersion": "admission.k8s.io/v1",
            "kind": "AdmissionReview",
            "request": {
                "uid": uid,
                "kind": kind, "requestKind": kind,
                "resource": resource, "requestResource": resource,
                "name": object.name,
                "namespace": object.namespace,
                "operation": if old.is_some() { "UPDATE" } else { "CREATE" },
                "userInfo": {"username": usual_user(new).unwrap_or_else(|| "plimsoll-try".to_owned()), "groups": ["system:authenticated"]},
                "object": new,
                "oldObject": old,
                "dryRun": false,
                "options": {"fieldManager": "kubectl-client-side-apply"},
            },
        });
        let began = Instant::now();
        let mut answer = self.client.post_admission_review(path, &review).await?;
        self.total_review_time += began.elapsed();
        let response = answer.get_mut("response").map(Value::take).ok_or(SandboxError::Answer("response"))?;
        let has_same_uid = response.get("uid").and_then(Value::as_str) == Some(uid.as_str());
        if has_same_uid { Ok(response) } else { Err(SandboxError::Answer("uid of the review")) }
    }
}

fn denial_message(response: &Value) -> Option<String> {
    if response.get("allowed") == Some(&Value::Bool(true)) {
        return None;
    }
    let message = response.pointer("/status/message").and_then(Value::as_str);
    Some(message.unwrap_or("no reason was given").to_owned())
}

fn list_warnings(response: &Value) -> impl Iterator<Item = String> {
    let warnings = response.get("warnings").and_then(Value::as_array);
    warnings.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn secrets_are_not_kept() {
        let cluster = SimulatedCluster::start(Policies::profile("baseline").unwrap(), BTreeMap::new()).await.unwrap();
        for kind in ["Secret", "PersistentVolumeClaim"] {
            let metadata = json!({"name": "cart", "namespace": "shop"});
            cluster
                .store_without_admission_unless_secret(json!({"apiVersion": "v1", "kind": kind, "metadata": metadata}));
            let found = cluster.stored.look(Lookup::Object(ObjectRef::new("v1", kind, "shop", "cart"))).await;
            assert_eq!(found.found().is_some(), kind != "Secret");
        }
    }
}
