//! One call on its way to a verdict, within what it may take of memory, processors and the API server.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde_json::Value;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::fallback_answer::{Fallback, TREES_PER_OBJECT, review_bytes};
use super::lookup_handover::{LookupHandover, RequestKey};
use super::no_verdict::{NoVerdict, Unanswered};
use super::policy_review::{
    decide_unparsed, is_policy_object, policy_review_verdict, read_changed_policy, refuse_large_exception,
};
use super::related_workloads::{forget_indexed, name_in_workloads};
use crate::admission::decode::request::{Scale, has_long_name, may_concern_redis, read_request};
use crate::admission::envelope::AdmissionRequest;
use crate::admission::limits::compute_pool::{ComputePool, EndingBudget};
use crate::admission::limits::lookup_memory::LookupMemory;
use crate::admission::limits::memory::{Claim, MemoryBudget, NoRoom};
use crate::admission::limits::queue::NamespaceQueues;
use crate::admission::telemetry::events::EventQueue;
use crate::admission::telemetry::metrics::Metrics;
use crate::admission::telemetry::preview::{Preview, VerdictWithPreview};
use crate::cluster::{IndexedLookups, WorkloadIndex};
use crate::engine::{Answer, Hook, Progress, Request, Resolution, Sender, Verdict, WorkloadCache};
use crate::kubernetes::{Kind, KindRole, Lookup, Lookups, Seen, Snapshot, json};
use crate::policy::Policies;

/// The most look-ups in one round, so that one workload can't cause thousands of API requests.
const MAX_LOOKUPS: usize = 200;
/// Those of one review that are under way together: what they find is in memory before it is counted.
const AT_ONCE: usize = 8;
const TOO_MANY: &str = "a workload that names fewer objects";

/// What all calls share.
pub(crate) struct Resources {
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) compute_pool: ComputePool,
    /// Unset if no Events are written.
    pub(crate) events: OnceLock<EventQueue>,
    lookups: Arc<dyn Lookups>,
    handover: LookupHandover,
    queues: NamespaceQueues,
    memory: MemoryBudget,
    cache: WorkloadCache,
    /// Unset if reviews list the workloads.
    pub(crate) index: OnceLock<Arc<WorkloadIndex>>,
}

impl Resources {
    /// All reviews together take `memory_budget` bytes at most.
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

/// One call under way.
pub(crate) struct Call<'a> {
    pub(crate) resources: &'a Resources,
    pub(crate) hook: Hook,
    pub(crate) request: &'a AdmissionRequest<'a>,
    pub(crate) body_bytes: usize,
    /// Whether it is a dry run that other objects may be a part of.
    pub(crate) is_dry_run_of_apply: bool,
    pub(crate) sender: Option<&'a Arc<Sender>>,
    pub(crate) deadline: Instant,
    /// From its start to the deadline.
    pub(crate) timeout: Duration,
    pub(crate) policies: Policies,
    pub(crate) budget: EndingBudget,
}

impl Call<'_> {
    /// The verdict; nothing where there was nothing to decide.
    pub(crate) async fn verdict(&self) -> Result<Option<VerdictWithPreview>, NoVerdict> {
        let Self { request, resources, .. } = *self;
        let is_policy = is_policy_object(request);
        if is_policy && let Some(verdict) = decide_unparsed(self.hook, request) {
            return Ok(Some(verdict.into()));
        }
        let bytes = self.parse(|| (is_policy || may_concern_redis(request)).then(|| review_bytes(request))).await;
        let Some(bytes) = bytes else { return Ok(None) };
        if !resources.memory.holds(bytes) {
            return Err(NoRoom::Ever.into());
        }
        let _place = resources.queues.enter(&request.namespace, self.body_bytes).ok_or(Unanswered::Busy)?;
        // No tree is built before this, whatever the kind of the object.
        let claim = resources.memory.claim(&request.namespace, bytes, self.deadline).await?;
        if is_policy {
            return Ok(Some(self.review_policy_object().await?.into()));
        }
        if request.sub_resource.as_deref() == Some("scale") {
            return self.review_scale(claim).await;
        }
        let Some(request) = self.parse(|| read_request(request)).await? else { return Ok(None) };
        if has_long_name(&request) {
            return Err(NoRoom::Ever.into());
        }
        self.decide(request).await.map(Some)
    }

    /// The answer where there is no verdict.
    pub(crate) async fn answer_unchecked(&self, error: &NoVerdict) -> Result<Vec<u8>, serde_json::Error> {
        let Self { hook, request, resources, .. } = *self;
        let fallback = Fallback { hook, request, policies: &self.policies, memory: &resources.memory };
        self.parse(|| fallback.answer(error)).await
    }

    /// The verdict on a `RedisPolicy` or `RedisPolicyException`.
    async fn review_policy_object(&self) -> Result<Verdict, NoVerdict> {
        let Some(object) = self.parse(|| read_changed_policy(self.request)).await? else {
            return Ok(Verdict::default());
        };
        if let Some(verdict) = refuse_large_exception(&object) {
            return Ok(verdict);
        }
        let policies = self.policies.clone();
        self.compute(move || policies.review(&object)).await.map(policy_review_verdict)
    }

    /// The verdict on a scale. Its `claim` is exchanged for that of the workload, which may be far larger.
    async fn review_scale(&self, claim: Claim) -> Result<Option<VerdictWithPreview>, NoVerdict> {
        if self.hook == Hook::Mutate {
            return Ok(None); // A scale is never patched.
        }
        let Some(scale) = self.parse(|| Scale::read(self.request)).await? else { return Ok(None) };
        let target = vec![Lookup::Object(scale.target.clone())];
        let answers = self.look_up(&self.resources.lookups, target, "", &mut self.begin_lookups()).await;
        let Some(stored) = answers.into_iter().find_map(|(_, seen)| seen.found()?.pop()) else { return Ok(None) };
        drop(claim);
        let bytes = json::size(&stored).saturating_mul(TREES_PER_OBJECT);
        // It does not wait: the tree is there, and nobody would count it meanwhile.
        let _claim = self.resources.memory.try_claim(&self.request.namespace, bytes)?;
        self.decide(scale.into_request(stored)).await.map(Some)
    }

    /// Decides a request. A validation takes over the look-ups of the mutation before it.
    async fn decide(&self, request: Request) -> Result<VerdictWithPreview, NoVerdict> {
        let is_dry_run = self.request.dry_run.unwrap_or(false);
        let key = RequestKey::new(&request, is_dry_run);
        let handover = &self.resources.handover;
        let seen = match (self.hook, &key) {
            (Hook::Validate, Some(key)) => handover.take(key, Instant::now()).unwrap_or_default(),
            _ => Snapshot::new(),
        };
        let mut found = self.begin_lookups();
        let (mut answer, mut seen) = self.resolve(self.hook, request.clone(), seen, &mut found).await?;
        if answer.verdict.denial.is_some()
            && self.resources.index.get().is_some()
            && forget_indexed(&mut seen, &request)
        {
            // The index may have missed an object that lifts the denial, so only lists can prove it.
            let call = Call { policies: self.policies.clone(), budget: EndingBudget::default(), ..*self };
            let lists = &self.resources.lookups;
            (answer, seen) = call.resolve_with(lists, self.hook, request.clone(), seen, &mut found).await?;
        }
        if self.hook == Hook::Validate && !is_dry_run {
            self.parse(|| self.announce(&request, &answer)).await;
        }
        let verdict = answer.verdict;
        let mut preview = None;
        if self.hook == Hook::Mutate {
            if let Some(key) = key {
                handover.put(key, seen, Instant::now());
            }
        } else if !is_dry_run
            && Preview::is_wanted(&request, &verdict)
            && let Some(policies) = self.policies.to_preview(&self.request.namespace)
        {
            // Its own deadline and budget: whatever becomes of the preview, the verdict is sent in time.
            let timeout = (self.timeout / 3).min(self.lookup_deadline().saturating_duration_since(Instant::now()));
            let (deadline, budget) = (Instant::now() + timeout, EndingBudget::default());
            let call = Call { deadline, timeout, policies, budget, ..*self };
            preview = Some(call.ask_both_hooks(request, seen, &mut found).await.unwrap_or_else(|_| Preview::failed()));
        }
        Ok(VerdictWithPreview { verdict, preview })
    }

    /// Tells the Events and the index of a request that may be stored.
    fn announce(&self, request: &Request, answer: &Answer) {
        if let Some(events) = self.resources.events.get() {
            events.offer(request, answer);
        }
        if let (Some(index), None) = (self.resources.index.get(), &answer.verdict.denial) {
            index.note_admitted(&request.object);
        }
    }

    /// Mutates the object and validates the result, as the API server would.
    async fn ask_both_hooks(
        &self,
        mut request: Request,
        seen: Snapshot,
        found: &mut LookupMemory<'_>,
    ) -> Result<Preview, NoVerdict> {
        let (Answer { verdict: mutated, .. }, seen) = match request.subresource {
            None => self.resolve(Hook::Mutate, request.clone(), seen, found).await?,
            Some(_) => (Answer::default(), seen),
        };
        if !mutated.patch.is_empty() {
            let (mut object, patch) = (request.object, mutated.patch.clone());
            let patching = move || json_patch::patch(Arc::make_mut(&mut object), &patch).map(|()| object);
            let Ok(patched) = self.compute(patching).await? else { return Ok(Preview::failed()) };
            request.object = patched;
        }
        let (validated, _) = self.resolve(Hook::Validate, request, seen, found).await?;
        Ok(Preview::new(&mutated, &validated.verdict))
    }

    /// Looks up what the engine asks for, and returns its verdict with all look-ups.
    async fn resolve(
        &self,
        hook: Hook,
        request: Request,
        seen: Snapshot,
        found: &mut LookupMemory<'_>,
    ) -> Result<(Answer, Snapshot), NoVerdict> {
        let mut lookups = Arc::clone(&self.resources.lookups);
        if let Some(index) = self.resources.index.get() {
            lookups = Arc::new(IndexedLookups::new(Arc::clone(index), lookups, Arc::clone(&request.object)));
        }
        self.resolve_with(&lookups, hook, request, seen, found).await
    }

    async fn resolve_with(
        &self,
        source: &Arc<dyn Lookups>,
        hook: Hook,
        request: Request,
        mut seen: Snapshot,
        found: &mut LookupMemory<'_>,
    ) -> Result<(Answer, Snapshot), NoVerdict> {
        seen.draw_on(self.budget.share());
        let naming = name_in_workloads(&request).to_owned();
        let mut resolution = Resolution::new(self.policies.clone(), hook, request, seen)
            .with_cache(self.resources.cache.clone())
            .with_sender(self.sender.cloned())
            .with_dry_run(self.is_dry_run_of_apply);
        let mut looking_up = Duration::ZERO;
        loop {
            let (step, advanced) = self.compute(move || (resolution.progress(), resolution)).await?;
            resolution = advanced;
            match step {
                Progress::LookUp(lookups) => {
                    let began = Instant::now();
                    for (lookup, seen) in self.look_up(source, lookups, &naming, found).await {
                        resolution.record(lookup, seen);
                    }
                    looking_up += began.elapsed();
                    // What is unknown is not denied. A slow API server may lead to that, a flood of the sender's own may not.
                    if Instant::now() >= self.lookup_deadline() && looking_up < self.timeout / 2 {
                        return Err(Unanswered::Busy.into());
                    }
                }
                Progress::Done(answer) => return Ok((*answer, resolution.into_seen())),
            }
        }
    }

    /// Runs something that goes over the text of the body.
    async fn parse<T>(&self, parse: impl FnOnce() -> T) -> T {
        self.resources.compute_pool.parse(self.body_bytes, parse).await
    }

    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, NoVerdict> {
        let result = self.resources.compute_pool.run(&self.request.namespace, self.deadline, work).await;
        match &result {
            Err(NoVerdict::Panic) => self.resources.metrics.count_panic(),
            Err(NoVerdict::OverBudget(_) | NoVerdict::Unanswered(_)) if !self.policies.is_preview() => {
                self.resources.metrics.count_timeout();
            }
            _ => {}
        }
        result
    }

    /// Look-ups end early, so that there is time to decide without them.
    fn lookup_deadline(&self) -> Instant {
        self.deadline - self.timeout / 6
    }

    fn begin_lookups(&self) -> LookupMemory<'_> {
        LookupMemory::new(&self.resources.memory, &self.request.namespace)
    }

    /// Looks them up at once. What has no answer in time is unknown, and so is what a workload names beside too many.
    /// Of workloads only those are needed that hold the name `naming`.
    async fn look_up(
        &self,
        source: &Arc<dyn Lookups>,
        mut wanted: Vec<Lookup>,
        naming: &str,
        found: &mut LookupMemory<'_>,
    ) -> Vec<(Lookup, Seen<Vec<Arc<Value>>>)> {
        let mut flights = JoinSet::new();
        let mut answers = Vec::with_capacity(wanted.len());
        // A workload may name any number of ConfigMaps: they must not hide its Pods and claims.
        wanted.sort_by_key(|lookup| lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration));
        let too_many = wanted.split_off(wanted.len().min(MAX_LOOKUPS));
        answers.extend(too_many.into_iter().map(|lookup| (lookup, Seen::Unknown(TOO_MANY.to_owned()))));
        let mut waiting = wanted.iter();
        loop {
            for lookup in waiting.by_ref().take(AT_ONCE - flights.len()) {
                let (lookups, lookup, naming) = (Arc::clone(source), lookup.clone(), naming.to_owned());
                flights.spawn(async move {
                    let seen = lookups.look_naming(lookup.clone(), &naming).await;
                    (lookup, seen)
                });
            }
            let Ok(Some(landed)) = timeout_at(self.lookup_deadline(), flights.join_next()).await else { break };
            let Ok((lookup, mut seen)) = landed else { continue };
            // All reviews share the nodes of the watch.
            if lookup.kind() != Some(&Kind::NODE) {
                seen = found.keep(seen);
            }
            self.resources.metrics.count_lookup(match &seen {
                Seen::Found(_) => "found",
                Seen::Absent => "absent",
                Seen::Unknown(_) => "unknown",
            });
            answers.push((lookup, seen));
        }
        for lookup in wanted {
            if !answers.iter().any(|(answered, _)| *answered == lookup) {
                self.resources.metrics.count_lookup("late");
                let needs = "an answer of the API server within the time of the review".to_owned();
                answers.push((lookup, Seen::Unknown(needs)));
            }
        }
        answers
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::MemoryLookups;

    fn resources() -> Resources {
        Resources::new(Arc::new(MemoryLookups::default()), Arc::new(Metrics::new()), 1 << 20)
    }

    /// A validation that has a minute left.
    fn call<'a>(resources: &'a Resources, request: &'a AdmissionRequest<'a>) -> Call<'a> {
        Call {
            resources,
            hook: Hook::Validate,
            request,
            body_bytes: 0,
            is_dry_run_of_apply: false,
            sender: None,
            timeout: Duration::from_mins(1),
            deadline: Instant::now() + Duration::from_mins(1),
            policies: Policies::profile("baseline").unwrap(),
            budget: EndingBudget::default(),
        }
    }

    #[tokio::test]
    async fn panics_and_computations_without_end_are_counted() {
        let (resources, request) = (resources(), serde_json::from_str("{}").unwrap());
        let call = call(&resources, &request);
        assert!(matches!(call.compute(|| panic!("an error in a rule")).await, Err::<(), _>(NoVerdict::Panic)));
        let (release, held) = std::sync::mpsc::channel::<()>();
        let hurried = Call { deadline: Instant::now() + Duration::from_millis(10), ..call };
        let computed = hurried.compute(move || held.recv()).await;
        assert!(matches!(computed, Err(NoVerdict::Unanswered(_) | NoVerdict::OverBudget(_))));
        release.send(()).unwrap();
        let metrics = resources.metrics.render();
        assert!(metrics.contains("plimsoll_panics_total 1") && metrics.contains("plimsoll_timeouts_total 1"));
    }

    #[tokio::test]
    async fn who_waited_until_no_time_is_left_for_look_ups_is_asked_to_retry() {
        let request = r#"{
            "kind": {"group": "apps", "version": "v1", "kind": "StatefulSet"}, "namespace": "shop", "operation": "CREATE",
            "object": {
                "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": "shop"},
                "spec": {"template": {"spec": {"containers": [{"name": "a", "image": "redis:7"}]}}}
            }
        }"#;
        let (resources, request) = (resources(), serde_json::from_str(request).unwrap());
        assert!(matches!(call(&resources, &request).verdict().await, Ok(Some(_))));
        let waited = Call { timeout: Duration::from_mins(7), ..call(&resources, &request) };
        assert!(matches!(waited.verdict().await, Err(NoVerdict::Unanswered(Unanswered::Busy))));
    }
}
