//! Computes the verdict for one webhook call, within the limits on memory, CPU time and API server requests.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::fallback_answer::{OBJECT_MEMORY_FACTOR, UncheckedRequest, estimate_review_memory};
use super::lookup_handover::{LookupHandover, RequestKey};
use super::no_verdict::{NoVerdict, Unanswered};
use super::policy_review::{
    decide_without_parsing, deny_oversized_exception, is_for_policy_or_exception, parse_policy_if_changed,
    verdict_from_policy_review,
};
use super::related_workloads::{name_to_filter_workloads_by, remove_lists_served_by_workload_index};
use crate::admission::decode::request::{ScaleRequest, build_engine_request, has_oversized_name, may_concern_redis};
use crate::admission::envelope::AdmissionRequest;
use crate::admission::limits::compute_pool::{BudgetGuard, ComputePool};
use crate::admission::limits::lookup_memory::LookupMemory;
use crate::admission::limits::memory::{MemoryBudget, MemoryPermit, ReserveError};
use crate::admission::limits::queue::NamespaceQueues;
use crate::admission::telemetry::events::EventQueue;
use crate::admission::telemetry::metrics::Metrics;
use crate::admission::telemetry::preview::{Preview, VerdictWithPreview};
use crate::cluster::{IndexedLookups, WorkloadIndex};
use crate::engine::{Hook, Request, Resolution, Sender, Step, Verdict, WorkloadCache};
use crate::kubernetes::{FailedLookup, Kind, KindRole, Lookup, LookupResult, Lookups, Seen, Snapshot, json};
use crate::policy::Policies;

/// The maximum number of look-ups in one round, so that one workload can't cause thousands of API requests.
const MAX_LOOKUPS_PER_ROUND: usize = 200;
/// The maximum number of concurrent look-ups of one review. The limit is low because a result is already in memory
/// before it is counted against the memory budget.
const MAX_CONCURRENT_LOOKUPS: usize = 8;
const NEEDS_FEWER_LOOKUPS: &str = "a workload that names fewer objects";

/// The state that all webhook calls share.
pub(crate) struct SharedResources {
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) compute_pool: ComputePool,
    /// The queue for Kubernetes Events; unset if the webhook writes no Events.
    pub(crate) events: OnceLock<EventQueue>,
    lookups: Arc<dyn Lookups>,
    handover: LookupHandover,
    queues: NamespaceQueues,
    memory: MemoryBudget,
    cache: WorkloadCache,
    /// The index of workloads. If it is unset, each review lists the workloads from the API server.
    pub(crate) index: OnceLock<Arc<WorkloadIndex>>,
}

impl SharedResources {
    /// Creates the shared state. All concurrent reviews together use at most `memory_budget` bytes.
    pub(crate) fn new(lookups: Arc<dyn Lookups>, metrics: Arc<Metrics>, memory_budget: usize) -> Self {
        Self {
            metrics,
            compute_pool: ComputePool::default(),
            events: OnceLock::new(),
            lookups,
            handover: LookupHandover::default(),
            queues: NamespaceQueues::default(),
            memory: MemoryBudget::new(memory_budget),
            cache: WorkloadCache::default(),
            index: OnceLock::new(),
        }
    }
}

/// A webhook call that is being answered.
pub(crate) struct WebhookCall<'a> {
    pub(crate) resources: &'a SharedResources,
    pub(crate) hook: Hook,
    pub(crate) request: &'a AdmissionRequest<'a>,
    pub(crate) body_bytes: usize,
    /// True for a dry run that may belong to an apply of several objects. False for the dry runs of the audit.
    pub(crate) is_dry_run_of_apply: bool,
    pub(crate) sender: Option<&'a Arc<Sender>>,
    pub(crate) deadline: Instant,
    /// The time from the start of the call to `deadline`.
    pub(crate) timeout: Duration,
    pub(crate) policies: Policies,
    pub(crate) budget: BudgetGuard,
}

impl WebhookCall<'_> {
    /// Computes the verdict; `None` if the request is allowed without running the engine.
    pub(crate) async fn compute_verdict(&self) -> Result<Option<VerdictWithPreview>, NoVerdict> {
        let Self { request, resources, .. } = *self;
        let is_policy = is_for_policy_or_exception(request);
        if is_policy && let Some(verdict) = decide_without_parsing(self.hook, request) {
            return Ok(Some(verdict.into()));
        }
        let memory_bytes = self
            .run_body_parser(|| (is_policy || may_concern_redis(request)).then(|| estimate_review_memory(request)))
            .await;
        let Some(memory_bytes) = memory_bytes else { return Ok(None) };
        if !resources.memory.fits_namespace_limit(memory_bytes) {
            return Err(ReserveError::TooLarge.into());
        }
        let _queue_permit =
            resources.queues.try_acquire(&request.namespace, self.body_bytes).ok_or(Unanswered::Busy)?;
        // The memory is reserved before any object is parsed, whatever its kind.
        let claim = resources.memory.reserve(&request.namespace, memory_bytes, self.deadline).await?;
        if is_policy {
            return Ok(Some(self.review_policy_object().await?.into()));
        }
        if request.sub_resource.as_deref() == Some("scale") {
            return self.review_scale_request(claim).await;
        }
        let Some(request) = self.run_body_parser(|| build_engine_request(request)).await? else { return Ok(None) };
        if has_oversized_name(&request) {
            return Err(ReserveError::TooLarge.into());
        }
        self.evaluate_request(request, memory_bytes).await.map(Some)
    }

    /// Serializes the response that `onError` or `onBudget` prescribes for a call without a verdict.
    pub(crate) async fn serialize_fallback_response(&self, error: &NoVerdict) -> Result<Vec<u8>, serde_json::Error> {
        let Self { hook, request, resources, .. } = *self;
        let fallback = UncheckedRequest { hook, request, policies: &self.policies, memory: &resources.memory };
        self.run_body_parser(|| fallback.serialize_fallback_response(error)).await
    }

    /// Returns the verdict on a `RedisPolicy` or a `RedisPolicyException`.
    async fn review_policy_object(&self) -> Result<Verdict, NoVerdict> {
        let Some(object) = self.run_body_parser(|| parse_policy_if_changed(self.request)).await? else {
            return Ok(Verdict::default());
        };
        if let Some(verdict) = deny_oversized_exception(&object) {
            return Ok(verdict);
        }
        let policies = self.policies.clone();
        self.run_in_compute_pool(move || policies.review(&object)).await.map(verdict_from_policy_review)
    }

    /// Returns the verdict on a request to the `scale` subresource. The memory `scale_memory_permit` for the `Scale` object is
    /// replaced by a claim for the workload, which may be far larger.
    async fn review_scale_request(
        &self,
        scale_memory_permit: MemoryPermit,
    ) -> Result<Option<VerdictWithPreview>, NoVerdict> {
        if self.hook == Hook::Mutate {
            return Ok(None); // The webhook never patches a `Scale`.
        }
        let Some(scale) = self.run_body_parser(|| ScaleRequest::from_admission_request(self.request)).await? else {
            return Ok(None);
        };
        let target = vec![Lookup::Object(scale.target.clone())];
        let answers =
            self.look_up_concurrently(&self.resources.lookups, target, "", &mut self.new_lookup_memory(0)).await;
        let Some(stored) = answers.into_iter().find_map(|(_, result)| result.ok()?.found()?.pop()) else {
            return Ok(None);
        };
        drop(scale_memory_permit);
        let memory_bytes = json::size(&stored).saturating_mul(OBJECT_MEMORY_FACTOR);
        // This does not wait, because the workload is already in memory and would be uncounted during the wait.
        let _claim = self.resources.memory.try_reserve(&self.request.namespace, memory_bytes)?;
        self.evaluate_request(scale.into_workload_request(stored), memory_bytes).await.map(Some)
    }

    /// Runs the engine on a request, and adds the `enforce` preview if needed. The validating webhook reuses the
    /// look-up results of the mutating webhook for the same request.
    async fn evaluate_request(&self, request: Request, memory_bytes: usize) -> Result<VerdictWithPreview, NoVerdict> {
        let is_dry_run = self.request.dry_run.unwrap_or(false);
        let key = RequestKey::new(&request, is_dry_run);
        let handover = &self.resources.handover;
        let seen = match (self.hook, &key) {
            (Hook::Validate, Some(key)) => handover.take_results(key, Instant::now()).unwrap_or_default(),
            _ => Snapshot::new(),
        };
        let mut lookup_memory = self.new_lookup_memory(memory_bytes);
        let (mut verdict, mut seen) = self.run_engine(self.hook, request.clone(), seen, &mut lookup_memory).await?;
        if verdict.must_retry {
            return Ok(verdict.into());
        }
        if verdict.denial.is_some()
            && self.resources.index.get().is_some()
            && remove_lists_served_by_workload_index(&mut seen, &request)
        {
            // The index may have missed an object that lifts the denial, so the engine runs again on lists from the API
            // server.
            let call = WebhookCall { policies: self.policies.clone(), budget: BudgetGuard::default(), ..*self };
            let direct_lookups = &self.resources.lookups;
            (verdict, seen) = call
                .run_engine_with_lookup_source(direct_lookups, self.hook, request.clone(), seen, &mut lookup_memory)
                .await?;
        }
        if self.hook == Hook::Validate && !is_dry_run {
            self.run_body_parser(|| self.queue_events_and_update_workload_index(&request, &verdict)).await;
        }
        let mut preview = None;
        if self.hook == Hook::Mutate {
            if let Some(key) = key {
                handover.store_results(key, seen, Instant::now());
            }
        } else if !is_dry_run
            && Preview::is_needed_for_request(&request, &verdict)
            && let Some(policies) = self.policies.to_enforce_preview_unless_already_enforced(&self.request.namespace)
        {
            // The preview gets its own deadline and budget, so that the verdict is sent in time even if the preview
            // fails.
            let timeout = (self.timeout / 3).min(self.lookup_deadline().saturating_duration_since(Instant::now()));
            let (deadline, budget) = (Instant::now() + timeout, BudgetGuard::default());
            let call = WebhookCall { deadline, timeout, policies, budget, ..*self };
            preview = Some(
                call.preview_outcome_in_enforce_mode(request, seen, &mut lookup_memory)
                    .await
                    .unwrap_or_else(|_| Preview::failed()),
            );
        }
        Ok(VerdictWithPreview { verdict, preview })
    }

    /// Queues the Kubernetes Events for a request that is not a dry run, and adds an allowed object to the index.
    fn queue_events_and_update_workload_index(&self, request: &Request, verdict: &Verdict) {
        if let Some(events) = self.resources.events.get() {
            events.try_queue_events(request, verdict);
        }
        if let (Some(index), None) = (self.resources.index.get(), &verdict.denial) {
            index.remember_admitted_workload_or_exposed_service(&request.object);
        }
    }

    /// Mutates the object and validates the result, as the API server would.
    async fn preview_outcome_in_enforce_mode(
        &self,
        mut request: Request,
        seen: Snapshot,
        lookup_memory: &mut LookupMemory<'_>,
    ) -> Result<Preview, NoVerdict> {
        let (mutated, seen) = match request.subresource {
            None => self.run_engine(Hook::Mutate, request.clone(), seen, lookup_memory).await?,
            Some(_) => (Verdict::default(), seen),
        };
        if mutated.must_retry {
            return Ok(Preview::failed());
        }
        if !mutated.patch.is_empty() {
            let (mut object, patch) = (request.object, mutated.patch.clone());
            let apply_patch = move || json_patch::patch(Arc::make_mut(&mut object), &patch).map(|()| object);
            let Ok(patched) = self.run_in_compute_pool(apply_patch).await? else { return Ok(Preview::failed()) };
            request.object = patched;
        }
        let (validated, _) = self.run_engine(Hook::Validate, request, seen, lookup_memory).await?;
        Ok(if validated.must_retry { Preview::failed() } else { Preview::new(&mutated, &validated) })
    }

    /// Runs the engine, and performs the look-ups that it asks for, through the workload index if there is one. Returns
    /// the verdict and all look-up results.
    async fn run_engine(
        &self,
        hook: Hook,
        request: Request,
        seen: Snapshot,
        lookup_memory: &mut LookupMemory<'_>,
    ) -> Result<(Verdict, Snapshot), NoVerdict> {
        let mut lookups = Arc::clone(&self.resources.lookups);
        if let Some(index) = self.resources.index.get() {
            lookups = Arc::new(IndexedLookups::new(Arc::clone(index), lookups, Arc::clone(&request.object)));
        }
        self.run_engine_with_lookup_source(&lookups, hook, request, seen, lookup_memory).await
    }

    async fn run_engine_with_lookup_source(
        &self,
        source: &Arc<dyn Lookups>,
        hook: Hook,
        request: Request,
        mut seen: Snapshot,
        lookup_memory: &mut LookupMemory<'_>,
    ) -> Result<(Verdict, Snapshot), NoVerdict> {
        seen.draw_on(self.budget.shared_budget());
        let name_filter = name_to_filter_workloads_by(&request).to_owned();
        let mut resolution =
            Resolution::new(self.policies.clone(), hook, request, seen).with_cache(self.resources.cache.clone());
        resolution.sender = self.sender.cloned();
        resolution.is_dry_run = self.is_dry_run_of_apply;
        let mut time_in_lookups = Duration::ZERO;
        loop {
            let (step, advanced) = self.run_in_compute_pool(move || (resolution.advance(), resolution)).await?;
            resolution = advanced;
            match step {
                Step::LookUp(lookups) => {
                    let started_at = Instant::now();
                    let results = self.look_up_concurrently(source, lookups, &name_filter, lookup_memory).await;
                    for (lookup, result) in results {
                        match result {
                            Ok(seen) => resolution.record(lookup, seen),
                            Err(FailedLookup(needs)) if source.has_access() => resolution.record_failure(lookup, needs),
                            Err(failure) => resolution.record(lookup, failure.into_unknown()),
                        }
                    }
                    time_in_lookups += started_at.elapsed();
                    // An update is decided without its late look-ups. That is acceptable if the API server was slow. If
                    // most of the time went elsewhere, the client must retry, so that it can't avoid a denial by
                    // flooding the webhook.
                    if Instant::now() >= self.lookup_deadline() && time_in_lookups < self.timeout / 2 {
                        return Err(Unanswered::Busy.into());
                    }
                }
                Step::Done(verdict) => return Ok((*verdict, resolution.into_seen())),
            }
        }
    }

    /// Runs a closure that scans the request body, so that a large body does not block other connections.
    async fn run_body_parser<T>(&self, parse: impl FnOnce() -> T) -> T {
        self.resources.compute_pool.run_json_parser(self.body_bytes, parse).await
    }

    async fn run_in_compute_pool<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, NoVerdict> {
        let result =
            self.resources.compute_pool.run_on_blocking_thread(&self.request.namespace, self.deadline, work).await;
        match &result {
            Err(NoVerdict::Panic) => self.resources.metrics.count_panic(),
            Err(NoVerdict::OverBudget(_) | NoVerdict::Unanswered(_)) if !self.policies.is_enforce_mode_preview() => {
                self.resources.metrics.count_timeout();
            }
            _ => {}
        }
        result
    }

    /// Returns the deadline for look-ups. It is before the call's deadline, to leave time to decide without their
    /// results.
    fn lookup_deadline(&self) -> Instant {
        self.deadline - self.timeout / 6
    }

    fn new_lookup_memory(&self, review_bytes: usize) -> LookupMemory<'_> {
        LookupMemory::new(&self.resources.memory, &self.request.namespace, review_bytes)
    }

    /// Performs the `wanted` look-ups concurrently. A look-up fails if it is too late, and is unknown if it is
    /// beyond `MAX_LOOKUPS_PER_ROUND`. A list of workloads may omit the items that don't mention `name_filter`.
    async fn look_up_concurrently(
        &self,
        source: &Arc<dyn Lookups>,
        mut wanted: Vec<Lookup>,
        name_filter: &str,
        lookup_memory: &mut LookupMemory<'_>,
    ) -> Vec<(Lookup, LookupResult)> {
        let mut running_lookups = JoinSet::new();
        let mut answers = Vec::with_capacity(wanted.len());
        // ConfigMaps go last. A workload can refer to any number of them, and they must not push the look-ups of its
        // Pods and volume claims over the limit.
        wanted.sort_by_key(|lookup| lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration));
        let excess_lookups = wanted.split_off(wanted.len().min(MAX_LOOKUPS_PER_ROUND));
        answers.extend(
            excess_lookups.into_iter().map(|lookup| (lookup, Ok(Seen::Unknown(NEEDS_FEWER_LOOKUPS.to_owned())))),
        );
        let mut unstarted = wanted.iter();
        loop {
            for lookup in unstarted.by_ref().take(MAX_CONCURRENT_LOOKUPS - running_lookups.len()) {
                let (lookups, lookup, name_filter) = (Arc::clone(source), lookup.clone(), name_filter.to_owned());
                running_lookups.spawn(async move {
                    let result = lookups.try_look(lookup.clone(), &name_filter).await;
                    (lookup, result)
                });
            }
            let Ok(Some(finished)) = timeout_at(self.lookup_deadline(), running_lookups.join_next()).await else {
                break;
            };
            let Ok((lookup, mut result)) = finished else { continue };
            // Nodes come from a watch that all reviews share, so they don't count against the memory of this review.
            if lookup.kind() != Some(&Kind::NODE) {
                result = result.and_then(|seen| lookup_memory.reserve_for_result_or_make_unknown(seen));
            }
            self.resources.metrics.count_lookup(match &result {
                Ok(Seen::Found(_)) => "found",
                Ok(Seen::Absent) => "absent",
                Ok(Seen::Unknown(_)) | Err(_) => "unknown",
            });
            answers.push((lookup, result));
        }
        for lookup in wanted {
            if !answers.iter().any(|(answered, _)| *answered == lookup) {
                self.resources.metrics.count_lookup("late");
                let needs = "an answer of the API server within the time of the review".to_owned();
                answers.push((lookup, Err(FailedLookup(needs))));
            }
        }
        answers
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::MemoryLookups;

    fn test_resources() -> SharedResources {
        SharedResources::new(Arc::new(MemoryLookups::default()), Arc::new(Metrics::new()), 1 << 20)
    }

    /// Returns a call of the validating webhook whose deadline is a minute away.
    fn validation_call<'a>(resources: &'a SharedResources, request: &'a AdmissionRequest<'a>) -> WebhookCall<'a> {
        WebhookCall {
            resources,
            hook: Hook::Validate,
            request,
            body_bytes: 0,
            is_dry_run_of_apply: false,
            sender: None,
            timeout: Duration::from_mins(1),
            deadline: Instant::now() + Duration::from_mins(1),
            policies: Policies::profile("baseline").unwrap(),
            budget: BudgetGuard::default(),
        }
    }

    #[tokio::test]
    async fn counts_panics_and_timeouts_in_the_metrics() {
        let (resources, request) = (test_resources(), serde_json::from_str("{}").unwrap());
        let call = validation_call(&resources, &request);
        assert!(matches!(
            call.run_in_compute_pool(|| panic!("an error in a rule")).await,
            Err::<(), _>(NoVerdict::Panic)
        ));
        let (release, release_receiver) = std::sync::mpsc::channel::<()>();
        let short_call = WebhookCall { deadline: Instant::now() + Duration::from_millis(10), ..call };
        let computed = short_call.run_in_compute_pool(move || release_receiver.recv()).await;
        assert!(matches!(computed, Err(NoVerdict::Unanswered(_) | NoVerdict::OverBudget(_))));
        release.send(()).unwrap();
        let metrics = resources.metrics.render();
        assert!(metrics.contains("plimsoll_panics_total 1") && metrics.contains("plimsoll_timeouts_total 1"));
    }

    #[tokio::test]
    async fn answers_busy_if_queueing_used_up_the_time_for_look_ups() {
        let request = r#"{
            "kind": {"group": "apps", "version": "v1", "kind": "StatefulSet"}, "namespace": "shop", "operation": "CREATE",
            "object": {
                "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": "shop"},
                "spec": {"template": {"spec": {"containers": [{"name": "a", "image": "redis:7"}]}}}
            }
        }"#;
        let (resources, request) = (test_resources(), serde_json::from_str(request).unwrap());
        assert!(matches!(validation_call(&resources, &request).compute_verdict().await, Ok(Some(_))));
        let late_call = WebhookCall { timeout: Duration::from_mins(7), ..validation_call(&resources, &request) };
        assert!(matches!(late_call.compute_verdict().await, Err(NoVerdict::Unanswered(Unanswered::Busy))));
    }
}
