//! One review: from the body of a call to the bytes of its answer.
//!
//! What certainly holds no Redis is answered from the raw text, before any tree is built. The rest is decoded, what the
//! engine asks for is looked up, and the engine decides. An internal error there costs that call alone (`onError`).

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use jiff::Timestamp;
use tokio::time::Instant;

use super::call::{Call, Resources};
use super::no_verdict::{NoVerdict, Unanswered};
use crate::admission::config::Limits;
use crate::admission::decode::envelope_error::EnvelopeError;
use crate::admission::decode::field_manager::read_sender;
use crate::admission::decode::request::is_from_audit;
use crate::admission::envelope::{self, AdmissionRequest};
use crate::admission::limits::compute_pool::EndingBudget;
use crate::admission::telemetry::events::EventQueue;
use crate::admission::telemetry::findings::RuleActions;
use crate::admission::telemetry::metrics::{Metrics, ReviewCount, hook_name};
use crate::admission::telemetry::outcome::Outcome;
use crate::admission::telemetry::preview::{Preview, VerdictWithPreview};
use crate::cluster::WorkloadIndex;
use crate::engine::{Hook, Verdict};
use crate::kubernetes::Lookups;
use crate::policy::Policies;

/// How often a review looks whether the watch has reported its namespace.
const NAMESPACE_POLL: Duration = Duration::from_millis(10);

/// Answers reviews by policies and look-ups: all that a [`Server`](crate::admission::Server) does but HTTP.
pub struct Reviewer {
    policies: Arc<ArcSwap<Policies>>,
    resources: Resources,
}

impl Reviewer {
    /// A reviewer with metrics of its own, without a server (for benchmarks).
    #[must_use]
    pub fn new(policies: Policies, lookups: Arc<dyn Lookups>) -> Self {
        Self::with_metrics(policies, lookups, Arc::new(Metrics::new()), Limits::default().memory_budget)
    }

    /// A reviewer whose reviews take so many bytes together.
    pub(crate) fn with_metrics(
        policies: Policies,
        lookups: Arc<dyn Lookups>,
        metrics: Arc<Metrics>,
        memory_budget: usize,
    ) -> Self {
        Self {
            policies: Arc::new(ArcSwap::from_pointee(policies)),
            resources: Resources::new(lookups, metrics, memory_budget),
        }
    }

    /// Sets the index of later reviews. The first one stays.
    pub(crate) fn use_index(&self, index: WorkloadIndex) {
        self.resources.index.get_or_init(|| Arc::new(index));
    }

    pub(crate) fn count_indexed(&self) -> Option<usize> {
        self.resources.index.get()?.count_objects()
    }

    /// Where the policies in force are kept: what is stored there holds for every review that begins after.
    pub(crate) fn policies(&self) -> &Arc<ArcSwap<Policies>> {
        &self.policies
    }

    /// Sets the queue for the Events of later reviews. The first one stays.
    pub(crate) fn queue_events(&self, queue: EventQueue) {
        self.resources.events.get_or_init(|| queue);
    }

    /// Returns the policies in force for a namespace. One apply may create a labelled namespace and its Redis faster than the
    /// watch reports the label, so this waits for an unknown namespace until the deadline. After that the lower mode holds.
    async fn policies_for(&self, namespace: &str, deadline: Instant) -> Policies {
        loop {
            let policies = Policies::clone(&self.policies.load());
            let is_decided = policies.enforce_label.is_none()
                || namespace.is_empty()
                || policies.labels_of_namespace(namespace).is_some();
            if is_decided || Instant::now() >= deadline {
                return policies.for_namespace(namespace).at(Timestamp::now());
            }
            tokio::time::sleep(NAMESPACE_POLL).await;
        }
    }

    /// The answer to the body of a call. The whole takes no longer than `timeout`, but for a bounded rest of computing.
    /// To be awaited on a tokio runtime with time.
    ///
    /// # Errors
    /// When the body is not a review that can be answered, or there is no room for it now.
    pub async fn answer(&self, hook: Hook, body: &[u8], timeout: Duration) -> Result<Vec<u8>, Unanswered> {
        let began = Instant::now();
        let resources = &self.resources;
        let metrics = &resources.metrics;
        let _in_flight = metrics.begin_review();
        let request = resources.compute_pool.parse(body.len(), || AdmissionRequest::read(body)).await?;
        let policies = self.policies_for(&request.namespace, began + timeout / 6).await;
        let sender = resources.compute_pool.parse(body.len(), || read_sender(&request, body)).await.map(Arc::new);
        let call = Call {
            resources,
            hook,
            request: &request,
            body_bytes: body.len(),
            is_dry_run_of_apply: request.dry_run == Some(true) && !is_from_audit(body),
            sender: sender.as_ref(),
            deadline: began + timeout,
            timeout,
            policies,
            budget: EndingBudget::default(),
        };
        let (mut found, mut previewed) = (RuleActions::default(), None);
        let (outcome, answer) = match call.verdict().await {
            Ok(None) => (Outcome::Skipped, envelope::write_verdict(&request.uid, &Verdict::default())),
            Ok(Some(VerdictWithPreview { verdict, preview })) => {
                previewed = preview;
                if verdict.unsettled {
                    metrics.count_unsettled();
                }
                found = RuleActions::of(&verdict);
                let outcome = Outcome::from_verdict(&verdict);
                if let (Hook::Validate, Some(maker)) = (hook, verdict.made_by) {
                    metrics.count_child(maker, outcome);
                }
                (outcome, envelope::write_verdict(&request.uid, &verdict))
            }
            Err(NoVerdict::Unanswered(error)) => return Err(error),
            Err(error) => (Outcome::Failed, call.answer_unchecked(&error).await),
        };
        let took = began.elapsed();
        let review = ReviewCount { hook, kind: &request.kind.kind, operation: &request.operation, outcome, took };
        metrics.count_review(&review);
        if !request.dry_run.unwrap_or(false) {
            metrics.count_findings(&found, &request.namespace);
        }
        if let Some(preview) = &previewed {
            metrics.count_preview(preview, &request.namespace);
        }
        log_review(&request, &review, &found, previewed.as_ref());
        answer.map_err(|error| EnvelopeError::Unwritable(error).into())
    }
}

/// Never a word of the object. What was found is reported whatever is done about it, but for dry runs: tools that
/// compare send them every few minutes.
fn log_review(
    request: &AdmissionRequest<'_>,
    review: &ReviewCount<'_>,
    found: &RuleActions,
    preview: Option<&Preview>,
) {
    let micros = u64::try_from(review.took.as_micros()).unwrap_or(u64::MAX);
    let (uid, kind, operation) = (&*request.uid, review.kind, review.operation);
    let (namespace, name, dry_run) = (&*request.namespace, &*request.name, request.dry_run.unwrap_or(false));
    let (hook, result) = (hook_name(review.hook), review.outcome.name());
    let findings = found.to_text();
    let preview_result = preview.map(|preview| preview.outcome.name());
    let preview_findings = preview.map(|preview| preview.found.to_text());
    match review.outcome {
        Outcome::Skipped | Outcome::Allowed if found.is_empty() || dry_run => {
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

    fn reviewer(spec: &str) -> Reviewer {
        let policy =
            format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec: {spec}\n");
        let policies = Policies::parse(&[("mine.yaml".to_owned(), policy)]).unwrap();
        Reviewer::new(policies, Arc::new(MemoryLookups::default()))
    }

    #[tokio::test]
    async fn an_object_that_takes_too_much_gets_no_tree() {
        let reviewer = reviewer("{onBudget: deny}");
        let huge = format!(r#"{{"kind":"redis","spec":{{"template":[{}0]}}}}"#, "0,".repeat(1_000_000));
        let body = format!(
            r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{{"uid":"u-1","operation":"CREATE","object":{huge}}}}}"#
        );
        let answer = reviewer.answer(Hook::Validate, body.as_bytes(), Duration::from_mins(1)).await.unwrap();
        let answer: Value = serde_json::from_slice(&answer).unwrap();
        let message = answer["response"]["status"]["message"].as_str().unwrap();
        assert!(message.contains("takes more memory than one review may"), "{message}");
    }

    /// The response to a policy of this spec at a hook, before it another, as the API server asks.
    async fn applied(hook: Hook, more: Value, spec: Value, old: Option<Value>) -> Value {
        let policy = |spec: Value| json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "p"}, "spec": spec});
        let mut request = json!({
            "uid": "u-1", "kind": {"group": "plimsoll.dev", "version": "v1alpha1", "kind": "RedisPolicy"}, "name": "p",
            "operation": if old.is_some() { "UPDATE" } else { "CREATE" }, "object": policy(spec), "oldObject": old.map(policy),
        });
        for (key, value) in more.as_object().unwrap() {
            match key.as_str() {
                "metadata" => request["object"]["metadata"] = value.clone(),
                _ => request[key] = value.clone(),
            }
        }
        let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request});
        let answer = reviewer("{}").answer(hook, review.to_string().as_bytes(), Duration::from_mins(1)).await.unwrap();
        serde_json::from_slice::<Value>(&answer).unwrap()["response"].clone()
    }

    #[tokio::test]
    async fn our_own_kinds_are_reviewed_when_they_are_applied() {
        let bad = || json!({"priority": 3, "mode": "strict", "rules": {"maxmemory-mising": "deny"}});
        let denied = applied(Hook::Validate, json!({}), bad(), None).await;
        assert_eq!((&denied["allowed"], &denied["status"]["code"]), (&false.into(), &403.into()), "{denied}");
        let message = denied["status"]["message"].as_str().unwrap();
        assert!(message.starts_with("2 errors\nspec.mode: `strict` is not allowed"), "{message}");
        assert!(message.contains("\nspec.rules.maxmemory-mising: there is no rule"), "{message}");
        let changed = applied(Hook::Validate, json!({}), bad(), Some(json!({"priority": 3}))).await;
        assert_eq!(changed["allowed"], false);
        let clash = applied(Hook::Validate, json!({}), json!({}), None).await;
        assert!(
            clash["status"]["message"].as_str().unwrap().contains("policies mine and p both have priority 0"),
            "{clash}"
        );
        for (hook, more, old) in [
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
            let allowed = applied(hook, more.clone(), bad(), old).await;
            assert_eq!(allowed["allowed"], true, "{more}: {allowed}");
        }
    }

    #[tokio::test]
    async fn a_policy_that_takes_too_much_gets_no_tree_either() {
        let (small, large) = (json!({}), json!({"a": vec![0; 100_000]}));
        for (spec, old) in [(large.clone(), None), (small, Some(large))] {
            let answer = applied(Hook::Validate, json!({}), spec, old).await;
            assert!(answer.to_string().contains("takes more memory than one review may"), "{answer}");
        }
    }

    #[tokio::test]
    async fn many_config_maps_buy_no_lenience() {
        let sources: Vec<Value> =
            (0..250).map(|at| json!({"configMapRef": {"name": format!("m{at}"), "optional": true}})).collect();
        let object = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": "shop"},
            "spec": {"template": {"spec": {"containers": [{"name": "a", "image": "redis:7", "envFrom": sources}]}}},
        });
        let kind = json!({"group": "apps", "version": "v1", "kind": "StatefulSet"});
        let request = json!({"uid": "u", "kind": kind, "namespace": "shop", "operation": "CREATE", "object": object});
        let body =
            json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}).to_string();
        let answer =
            reviewer("{extends: production}").answer(Hook::Validate, body.as_bytes(), Duration::from_mins(1)).await;
        let answer: Value = serde_json::from_slice(&answer.unwrap()).unwrap();
        assert_eq!(answer["response"]["allowed"], false, "{answer}");
    }

    #[tokio::test]
    async fn a_large_exception_is_refused_only_where_its_spec_changes() {
        let kind = json!({"group": "plimsoll.dev", "version": "v1alpha1", "kind": "RedisPolicyException"});
        let large = json!({"kind": "RedisPolicyException", "spec": {"reason": "a".repeat(20_000)}});
        let created = applied(Hook::Validate, json!({"kind": kind, "object": large}), json!({}), None).await;
        assert!(created.to_string().contains("at most 16384 bytes"), "{created}");
        let update = json!({"kind": kind, "object": large, "oldObject": large, "operation": "UPDATE"});
        assert_eq!(applied(Hook::Validate, update, json!({}), None).await["allowed"], true);
    }

    #[tokio::test]
    async fn an_object_with_a_name_that_none_can_have_is_not_read() {
        let kind = json!({"group": "apps", "version": "v1", "kind": "StatefulSet"});
        let name = "redis".repeat(300);
        for object in [json!({"metadata": {"name": name}}), json!({"spec": {"serviceName": name}})] {
            let answer = applied(Hook::Mutate, json!({"kind": kind, "object": object}), json!({}), None).await;
            assert!(answer.to_string().contains("takes more memory than one review may"), "{answer}");
        }
    }
}
