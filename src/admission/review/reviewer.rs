//! Answers one review, from the request body to the serialized response.
//!
//! A request that can't concern Redis is allowed after a search of the raw text, before any object is parsed. Any other
//! request is decoded, the objects that the engine needs are looked up, and the engine decides. An internal error
//! affects only that request, which is then answered according to `onError`.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use jiff::Timestamp;
use tokio::time::Instant;

use super::call::{SharedResources, WebhookCall};
use super::field_owners::give_back_patched_fields;
use super::no_verdict::{NoVerdict, Unanswered};
use crate::admission::config::Limits;
use crate::admission::decode::envelope_error::EnvelopeError;
use crate::admission::decode::field_manager::read_field_manager;
use crate::admission::decode::request::is_from_audit_server_dry_run;
use crate::admission::envelope::{self, AdmissionRequest};
use crate::admission::limits::compute_pool::BudgetGuard;
use crate::admission::telemetry::events::EventQueue;
use crate::admission::telemetry::findings::RuleActions;
use crate::admission::telemetry::metrics::{CompletedReview, Metrics, hook_name};
use crate::admission::telemetry::outcome::Outcome;
use crate::admission::telemetry::preview::{Preview, VerdictWithPreview};
use crate::cluster::WorkloadIndex;
use crate::engine::{Hook, Verdict};
use crate::kubernetes::Lookups;
use crate::policy::Policies;

/// The interval at which a review checks if the namespace watch has reported the namespace of the request.
const NAMESPACE_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Answers reviews from policies and look-ups. This is all the work of a [`Server`](crate::admission::Server) except
/// HTTP.
pub struct Reviewer {
    policies: Arc<ArcSwap<Policies>>,
    resources: SharedResources,
}

impl Reviewer {
    /// Creates a reviewer that has its own metrics and needs no server, for example for benchmarks.
    #[must_use]
    pub fn new(policies: Policies, lookups: Arc<dyn Lookups>) -> Self {
        Self::with_metrics(policies, lookups, Arc::new(Metrics::new()), Limits::default().memory_budget)
    }

    /// Creates a reviewer that reports to `metrics`. All concurrent reviews share `memory_budget` bytes.
    pub(crate) fn with_metrics(
        policies: Policies,
        lookups: Arc<dyn Lookups>,
        metrics: Arc<Metrics>,
        memory_budget: usize,
    ) -> Self {
        Self {
            policies: Arc::new(ArcSwap::from_pointee(policies)),
            resources: SharedResources::new(lookups, metrics, memory_budget),
        }
    }

    /// Sets the workload index for later reviews. Only the first call has an effect.
    pub(crate) fn set_workload_index(&self, index: WorkloadIndex) {
        self.resources.index.get_or_init(|| Arc::new(index));
    }

    pub(crate) fn count_indexed_objects(&self) -> Option<usize> {
        self.resources.index.get()?.count_objects_if_all_watches_are_current()
    }

    /// Returns the shared handle to the active policies. Policies stored in the handle apply to every later review.
    pub(crate) fn policies(&self) -> &Arc<ArcSwap<Policies>> {
        &self.policies
    }

    /// Sets the queue for the Kubernetes Events of later reviews. Only the first call has an effect.
    pub(crate) fn set_event_queue(&self, queue: EventQueue) {
        self.resources.events.get_or_init(|| queue);
    }

    /// Returns the active policies for a namespace.
    ///
    /// A single apply can create a namespace with the enforce label, and a Redis in it, before the watch reports the
    /// label. So if the namespace is unknown, this waits until `deadline`. A new workload then gets no answer, so that
    /// the API server, which knows the label, asks again or applies the `failurePolicy`. Other requests get the lower mode.
    async fn wait_for_namespace_policies(
        &self,
        request: &AdmissionRequest<'_>,
        deadline: Instant,
    ) -> Result<Policies, Unanswered> {
        let namespace = &*request.namespace;
        loop {
            let policies = Policies::clone(&self.policies.load());
            let is_mode_known = policies.enforce_label.is_none()
                || namespace.is_empty()
                || policies.labels_of_namespace(namespace).is_some();
            if !is_mode_known && Instant::now() < deadline {
                tokio::time::sleep(NAMESPACE_POLL_INTERVAL).await;
            } else if !is_mode_known && &*request.operation == "CREATE" && !request.kind.group.is_empty() {
                return Err(Unanswered::Busy);
            } else {
                return Ok(policies.lift_global_mode_cap_if_enforce_label_set(namespace).at(Timestamp::now()));
            }
        }
    }

    /// Returns the serialized response to the body of a webhook call. The call takes at most `timeout`, plus a bounded
    /// amount of computation. It must run on a tokio runtime with the time driver enabled.
    ///
    /// # Errors
    /// If the body is not a valid AdmissionReview, or the webhook has no capacity for the review at the moment.
    pub async fn answer(&self, hook: Hook, body: &[u8], timeout: Duration) -> Result<Vec<u8>, Unanswered> {
        Ok(self.review(hook, body, timeout).await?.body)
    }

    /// Answers a call that does not tell its hook. Only the mutating hook meets an object that still needs a patch, and
    /// both accept a verdict without one.
    pub(crate) async fn answer_either_hook(&self, body: &[u8], timeout: Duration) -> Result<Answer, Unanswered> {
        let started_at = Instant::now();
        let answer = self.review(Hook::Mutate, body, timeout).await?;
        match answer.outcome {
            Outcome::Patched | Outcome::Denied | Outcome::Failed => Ok(answer),
            _ => self.review(Hook::Validate, body, timeout.saturating_sub(started_at.elapsed())).await,
        }
    }

    pub(crate) async fn review(&self, hook: Hook, body: &[u8], timeout: Duration) -> Result<Answer, Unanswered> {
        let started_at = Instant::now();
        let resources = &self.resources;
        let metrics = &resources.metrics;
        let _in_flight = metrics.track_review_in_flight();
        let request = resources.compute_pool.run_json_parser(body.len(), || AdmissionRequest::read(body)).await?;
        let policies = self.wait_for_namespace_policies(&request, started_at + timeout / 6).await?;
        let sender = resources
            .compute_pool
            .run_json_parser(body.len(), || read_field_manager(&request, body))
            .await
            .map(Arc::new);
        let call = WebhookCall {
            resources,
            hook,
            request: &request,
            body_bytes: body.len(),
            is_dry_run_of_apply: request.dry_run == Some(true) && !is_from_audit_server_dry_run(body),
            sender: sender.as_ref(),
            deadline: started_at + timeout,
            timeout,
            policies,
            budget: BudgetGuard::default(),
        };
        let (mut rule_actions, mut enforce_preview, mut must_retry) = (RuleActions::default(), None, false);
        let (outcome, answer) = match call.compute_verdict().await {
            Ok(None) => (Outcome::Skipped, envelope::write_verdict(&request.uid, &Verdict::default())),
            Ok(Some(VerdictWithPreview { mut verdict, preview })) => {
                if let Some(sender) = sender.as_deref().filter(|_| !verdict.patch.is_empty()) {
                    let give_back = || give_back_patched_fields(&request, sender, &verdict.patch);
                    let operation = resources.compute_pool.run_json_parser(body.len(), give_back).await;
                    verdict.patch.extend(operation);
                }
                (enforce_preview, must_retry) = (preview, verdict.must_retry);
                if verdict.unsettled {
                    metrics.count_review_with_unconverged_fixes();
                }
                rule_actions = RuleActions::from_verdict(&verdict);
                let outcome = Outcome::from_verdict(&verdict);
                if let (Hook::Validate, Some(maker)) = (hook, verdict.made_by) {
                    metrics.count_controller_created_workload(maker, outcome);
                }
                (outcome, envelope::write_verdict(&request.uid, &verdict))
            }
            Err(NoVerdict::Unanswered(error)) => return Err(error),
            Err(error) => (Outcome::Failed, call.serialize_fallback_response(&error).await),
        };
        let duration = started_at.elapsed();
        let review =
            CompletedReview { hook, kind: &request.kind.kind, operation: &request.operation, outcome, duration };
        metrics.count_review(&review);
        if !request.dry_run.unwrap_or(false) {
            metrics.count_findings(&rule_actions, &request.namespace);
        }
        if let Some(preview) = &enforce_preview {
            metrics.count_enforce_preview(preview, &request.namespace);
        }
        log_review(&request, &review, &rule_actions, enforce_preview.as_ref());
        Ok(Answer { outcome, must_retry, body: answer.map_err(EnvelopeError::Unwritable)? })
    }
}

/// The response to a webhook call.
pub(crate) struct Answer {
    outcome: Outcome,
    pub(crate) must_retry: bool,
    pub(crate) body: Vec<u8>,
}

/// Logs a review, without any content of the object. A review with findings is logged at `info` level even if it is
/// simply allowed. Allowed dry runs are logged at `debug` level, because diff tools send them every few minutes.
fn log_review(
    request: &AdmissionRequest<'_>,
    review: &CompletedReview<'_>,
    rule_actions: &RuleActions,
    preview: Option<&Preview>,
) {
    let micros = u64::try_from(review.duration.as_micros()).unwrap_or(u64::MAX);
    let (uid, kind, operation) = (&*request.uid, review.kind, review.operation);
    let (namespace, name, dry_run) = (&*request.namespace, &*request.name, request.dry_run.unwrap_or(false));
    let (hook, result) = (hook_name(review.hook), review.outcome.name());
    let findings = rule_actions.format_for_log();
    let preview_result = preview.map(|preview| preview.outcome.name());
    let preview_findings = preview.map(|preview| preview.rule_actions.format_for_log());
    match review.outcome {
        Outcome::Skipped | Outcome::Allowed if rule_actions.is_empty() || dry_run => {
            tracing::debug!(uid, hook, kind, namespace, name, operation, dry_run, result, findings, micros, "review");
        }
        Outcome::Skipped | Outcome::Allowed | Outcome::Warned | Outcome::Patched | Outcome::Denied => {
            tracing::info!(
                uid,
                hook,
                kind,
                namespace,
                name,
                operation,
                dry_run,
                result,
                findings,
                preview_result,
                preview_findings,
                micros,
                "review"
            );
        }
        Outcome::Failed => {
            tracing::error!(uid, hook, kind, namespace, name, operation, dry_run, result, findings, micros, "review");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::MemoryLookups;
    use serde_json::{Value, json};

    fn reviewer_with_policy(spec: &str) -> Reviewer {
        let policy =
            format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec: {spec}\n");
        let policies = Policies::parse(&[("mine.yaml".to_owned(), policy)]).unwrap();
        Reviewer::new(policies, Arc::new(MemoryLookups::default()))
    }

    #[tokio::test]
    async fn denies_an_object_over_the_memory_budget_without_parsing_it() {
        let reviewer = reviewer_with_policy("{onBudget: deny}");
        let template = r#"{"spec":{"containers":[{"image":"redis"}]}}"#;
        let huge = format!(r#"{{"spec":{{"template":{template},"padding":[{}0]}}}}"#, "0,".repeat(1_000_000));
        let body = format!(
            r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{{"uid":"u-1","operation":"CREATE","object":{huge}}}}}"#
        );
        let answer = reviewer.answer(Hook::Validate, body.as_bytes(), Duration::from_mins(1)).await.unwrap();
        let answer: Value = serde_json::from_slice(&answer).unwrap();
        let message = answer["response"]["status"]["message"].as_str().unwrap();
        assert!(message.contains("takes more memory than one review may"), "{message}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_workload_gets_no_answer_while_its_enforce_label_is_unknown() {
        let mut policies = Policies::clone(&reviewer_with_policy("{}").policies.load());
        policies.enforce_label = Some(Arc::new("a=b".parse().unwrap()));
        let reviewer = Reviewer::new(policies, Arc::new(MemoryLookups::default()));
        for (group, kind, is_answered) in [("apps", "StatefulSet", false), ("", "Pod", true)] {
            let kind = json!({"group": group, "version": "v1", "kind": kind});
            let request = json!({"uid": "u", "kind": kind, "namespace": "shop", "operation": "CREATE", "object": {}});
            let body = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request});
            let answer = reviewer.answer(Hook::Mutate, body.to_string().as_bytes(), Duration::from_secs(3)).await;
            assert_eq!(answer.is_ok(), is_answered);
        }
    }

    /// Returns the response of `hook` to a RedisPolicy with `spec`. The request is an update if `old_spec` is given.
    /// `overrides` replaces fields of the request, or the metadata of the object.
    async fn review_policy(hook: Hook, overrides: Value, spec: Value, old_spec: Option<Value>) -> Value {
        let policy = |spec: Value| json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "p"}, "spec": spec});
        let mut request = json!({
            "uid": "u-1", "kind": {"group": "plimsoll.dev", "version": "v1alpha1", "kind": "RedisPolicy"}, "name": "p",
            "operation": if old_spec.is_some() { "UPDATE" } else { "CREATE" }, "object": policy(spec), "oldObject": old_spec.map(policy),
        });
        for (key, value) in overrides.as_object().unwrap() {
            match key.as_str() {
                "metadata" => request["object"]["metadata"] = value.clone(),
                _ => request[key] = value.clone(),
            }
        }
        let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request});
        let answer = reviewer_with_policy("{}")
            .answer(hook, review.to_string().as_bytes(), Duration::from_mins(1))
            .await
            .unwrap();
        serde_json::from_slice::<Value>(&answer).unwrap()["response"].clone()
    }

    #[tokio::test]
    async fn validates_a_policy_when_it_is_created_or_its_spec_changes() {
        let bad = || json!({"priority": 3, "mode": "strict", "rules": {"maxmemory-mising": "deny"}});
        let denied = review_policy(Hook::Validate, json!({}), bad(), None).await;
        assert_eq!((&denied["allowed"], &denied["status"]["code"]), (&false.into(), &403.into()), "{denied}");
        let message = denied["status"]["message"].as_str().unwrap();
        assert!(message.starts_with("2 errors\nspec.mode: `strict` is not allowed"), "{message}");
        assert!(message.contains("\nspec.rules.maxmemory-mising: there is no rule"), "{message}");
        let changed = review_policy(Hook::Validate, json!({}), bad(), Some(json!({"priority": 3}))).await;
        assert_eq!(changed["allowed"], false);
        let clash = review_policy(Hook::Validate, json!({}), json!({}), None).await;
        assert!(
            clash["status"]["message"].as_str().unwrap().contains("policies mine and p both have priority 0"),
            "{clash}"
        );
        for (hook, overrides, old_spec) in [
            (Hook::Mutate, json!({}), None),
            (Hook::Validate, json!({"subResource": "status"}), Some(json!({}))),
            (Hook::Validate, json!({}), Some(bad())),
            (
                Hook::Validate,
                json!({"metadata": {"name": "p", "deletionTimestamp": "2027-01-01T00:00:00Z"}}),
                Some(json!({})),
            ),
            (Hook::Validate, json!({"operation": "DELETE", "object": null}), Some(bad())),
        ] {
            let allowed = review_policy(hook, overrides.clone(), bad(), old_spec).await;
            assert_eq!(allowed["allowed"], true, "{overrides}: {allowed}");
        }
    }

    #[tokio::test]
    async fn does_not_parse_a_policy_over_the_memory_budget() {
        let (small, large) = (json!({}), json!({"a": vec![0; 100_000]}));
        for (spec, old_spec) in [(large.clone(), None), (small, Some(large))] {
            let answer = review_policy(Hook::Validate, json!({}), spec, old_spec).await;
            assert!(answer.to_string().contains("takes more memory than one review may"), "{answer}");
        }
    }

    #[tokio::test]
    async fn too_many_config_map_references_do_not_prevent_a_denial() {
        let sources: Vec<Value> =
            (0..250).map(|index| json!({"configMapRef": {"name": format!("m{index}"), "optional": true}})).collect();
        let object = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": "shop"},
            "spec": {"template": {"spec": {"containers": [{"name": "a", "image": "redis:7", "envFrom": sources}]}}},
        });
        let kind = json!({"group": "apps", "version": "v1", "kind": "StatefulSet"});
        let request = json!({"uid": "u", "kind": kind, "namespace": "shop", "operation": "CREATE", "object": object});
        let body =
            json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}).to_string();
        let answer = reviewer_with_policy("{extends: production}")
            .answer(Hook::Validate, body.as_bytes(), Duration::from_mins(1))
            .await;
        let answer: Value = serde_json::from_slice(&answer.unwrap()).unwrap();
        assert_eq!(answer["response"]["allowed"], false, "{answer}");
    }

    #[tokio::test]
    async fn denies_an_oversized_exception_only_if_its_spec_changes() {
        let kind = json!({"group": "plimsoll.dev", "version": "v1alpha1", "kind": "RedisPolicyException"});
        let large = json!({"kind": "RedisPolicyException", "spec": {"reason": "a".repeat(20_000)}});
        let created = review_policy(Hook::Validate, json!({"kind": kind, "object": large}), json!({}), None).await;
        assert!(created.to_string().contains("at most 16384 bytes"), "{created}");
        let update = json!({"kind": kind, "object": large, "oldObject": large, "operation": "UPDATE"});
        assert_eq!(review_policy(Hook::Validate, update, json!({}), None).await["allowed"], true);
    }

    #[tokio::test]
    async fn treats_an_oversized_name_as_over_the_memory_budget() {
        let kind = json!({"group": "apps", "version": "v1", "kind": "StatefulSet"});
        let name = "redis".repeat(300);
        for object in [json!({"metadata": {"name": name}}), json!({"spec": {"serviceName": name}})] {
            let answer = review_policy(Hook::Mutate, json!({"kind": kind, "object": object}), json!({}), None).await;
            assert!(answer.to_string().contains("takes more memory than one review may"), "{answer}");
        }
    }
}
