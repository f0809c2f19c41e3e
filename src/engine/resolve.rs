//! Drives a request to its verdict: read the request, look up missing objects, read again, and decide. The caller
//! performs the look-ups, concurrently or in sequence, and synchronously or asynchronously.

use std::sync::Arc;

use serde_json::Value;

use super::adoption::restore_adoption;
use super::answer::decide_review_and_add_receipt;
use super::failed_lookups::ask_to_try_again;
use super::findings::evaluate::Scope;
use super::planned;
use super::renamed::{rename_stored_container, with_measurement_renamed};
use super::request::intent::Intent;
use super::request::kind::RequestKind;
use super::request::marks::RequestMarks;
use super::request::options::{CachedReads, PriorSource, ReviewOptions};
use super::request::related;
use super::request::review::Review;
use super::request::sender::{Client, Sender};
use super::verdict::{Hook, Request, Verdict};
use crate::kubernetes::managers::ARGO_CD;
use crate::kubernetes::{Kind, Lookup, LookupRounds, Seen, SharedList, Snapshot};
use crate::patch::ownership::Update;
use crate::patch::plan::has_plan;
use crate::policy::Policies;
use crate::workload::{ModelCache, Surroundings};

/// The next step of a [`Resolution`].
#[derive(Debug)]
pub enum Step {
    /// The caller must perform these look-ups, which may run concurrently, and record the
    /// results.
    LookUp(Vec<Lookup>),
    /// The request is decided.
    Done(Box<Verdict>),
}

/// A cache of workload models that reviews share, with bounded memory. Clones share the entries.
#[derive(Debug, Clone, Default)]
pub struct WorkloadCache(Arc<ModelCache>);

/// The state of one admission request across its rounds of look-ups.
#[derive(Debug)]
pub struct Resolution {
    policies: Policies,
    hook: Hook,
    /// The request under review. The first step expands its plans.
    request: Request,
    /// The request as it was sent, before plans were expanded; `None` until the first step.
    sent: Option<Request>,
    /// The patch that has put a dropped adoption back into `sent`, or renamed its container.
    adoption_patch: Vec<json_patch::PatchOperation>,
    seen: Snapshot,
    /// The look-ups whose results contain plans that are not expanded yet.
    unexpanded_lookups: Vec<Lookup>,
    rounds: LookupRounds,
    /// The workloads that refer to the ConfigMap, Service or claim under review; `None` until the workloads are listed.
    candidates: Option<Vec<Arc<Value>>>,
    /// For a mutation, the effect of the update on the owned values, once computed.
    update: Option<Update>,
    /// The client (field manager) that sent the request.
    pub(crate) sender: Option<Arc<Sender>>,
    /// The marks of `request`, once parsed.
    marks: Option<RequestMarks>,
    /// The changes to owned values that the user intends with an update, once computed.
    intent: Option<Intent>,
    cache: WorkloadCache,
    /// True for the dry run of an apply, which may change other objects too.
    pub(crate) is_dry_run: bool,
    pub(super) scope: Scope<'static>,
}

impl Resolution {
    /// Starts to resolve `request`. `seen` contains the look-up results that are already known.
    #[must_use]
    pub fn new(policies: Policies, hook: Hook, request: Request, seen: Snapshot) -> Self {
        Self {
            policies,
            hook,
            request,
            sent: None,
            adoption_patch: Vec::new(),
            seen,
            unexpanded_lookups: Vec::new(),
            rounds: LookupRounds::default(),
            candidates: None,
            update: None,
            sender: None,
            marks: None,
            intent: None,
            cache: WorkloadCache::default(),
            is_dry_run: false,
            scope: Scope::All,
        }
    }

    /// Sets the model cache that this review shares with other reviews.
    #[must_use]
    pub fn with_cache(self, cache: WorkloadCache) -> Self {
        Self { cache, ..self }
    }

    /// Returns the next step. After the last round of look-ups, the request is decided with the results so far.
    pub fn advance(&mut self) -> Step {
        loop {
            let mut missing = match self.decide_or_list_missing_lookups() {
                Step::LookUp(missing) => missing,
                done @ Step::Done(_) => return done,
            };
            self.record_cross_namespace_lookups_as_unknown(&mut missing);
            if !missing.is_empty() {
                return Step::LookUp(missing);
            }
        }
    }

    /// Records the result of a look-up.
    pub(crate) fn record(&mut self, lookup: Lookup, seen: Seen<Vec<Arc<Value>>>) {
        if matches!(&seen, Seen::Found(objects) if objects.iter().any(|object| has_plan(object))) {
            self.unexpanded_lookups.push(lookup.clone());
        }
        self.seen.insert(lookup, seen);
    }

    /// Records a list without copying it.
    pub(super) fn record_shared(&mut self, lookup: Lookup, list: &Arc<SharedList>) {
        self.seen.insert_shared(lookup, planned::expand_plans_in_shared_list(list));
    }

    /// Records that a look-up failed or was late, and may succeed the next time.
    pub(crate) fn record_failure(&mut self, lookup: Lookup, needs: String) {
        self.seen.insert_failure(lookup, needs);
    }

    /// Runs all steps and returns the verdict. `fetch` performs each look-up synchronously.
    pub fn finish(&mut self, fetch: &mut dyn FnMut(&Lookup) -> Seen<Vec<Arc<Value>>>) -> Verdict {
        loop {
            match self.advance() {
                Step::Done(verdict) => return *verdict,
                Step::LookUp(lookups) => {
                    for lookup in lookups {
                        let seen = fetch(&lookup);
                        self.record(lookup, seen);
                    }
                }
            }
        }
    }

    /// Returns all look-up results.
    #[must_use]
    pub(crate) fn into_seen(self) -> Snapshot {
        self.seen
    }

    /// Reads the request with the look-up results so far, and decides it unless more look-ups are needed.
    fn decide_or_list_missing_lookups(&mut self) -> Step {
        for lookup in self.unexpanded_lookups.drain(..) {
            planned::expand_plans_in_lookup_result(&mut self.seen, lookup);
        }
        if self.sent.is_none() {
            if self.hook == Hook::Mutate {
                self.adoption_patch = restore_adoption(&self.policies, &mut self.request, self.sender.as_deref());
                if let Some(object) = with_measurement_renamed(&self.request) {
                    self.adoption_patch.extend(crate::patch::diff(&self.request.object, &object));
                    self.request.object = Arc::new(object);
                }
            }
            let mut expanded = planned::expand_plans_in_request(self.hook, &self.request);
            rename_stored_container(&mut expanded);
            self.sent = Some(std::mem::replace(&mut self.request, expanded));
        }
        self.cache_workloads_referring_to_object();
        let sent = self.sent.as_ref().unwrap_or(&self.request);
        if let Some(verdict) = planned::decide_planned_pod_without_lookups(sent, &self.request) {
            return Step::Done(Box::new(verdict));
        }
        let surroundings =
            Surroundings::new(&self.seen, &self.cache.0).with_image_aliases(self.policies.image_aliases());
        let (candidates, update) = (self.candidates.as_deref(), self.update.take());
        let marks = self.marks.get_or_insert_with(|| RequestMarks::read(&self.request)).clone();
        let intent = self
            .intent
            .get_or_insert_with(|| planned::read_intent(sent, &self.request, &marks, self.sender.as_deref()))
            .clone();
        let options = ReviewOptions {
            scope: self.scope,
            now: self.policies.now,
            is_dry_run: self.is_dry_run,
            client: self.sender.as_deref().map_or(Client::Unnamed, Sender::client),
            prior: PriorSource::Inventory,
        };
        let cached = CachedReads { candidates, update, marks: Some(marks), intent: Some(intent), model: None };
        let review = Review::read(self.hook, &self.request, surroundings, options, cached);
        let missing = self
            .rounds
            .spend_round_and_return_unfetched_lookups(review.list_missing_lookups(&self.policies), &self.seen);
        if missing.is_empty() {
            // Argo CD takes a refused comparison for one without differences.
            let is_argo_diff = self.is_dry_run && self.sender.as_ref().is_some_and(|sender| sender.manager == ARGO_CD);
            if !is_argo_diff
                && let Some(verdict) = ask_to_try_again(&self.policies, &review, self.seen.failed_lookups())
            {
                return Step::Done(Box::new(verdict));
            }
            let mut verdict = decide_review_and_add_receipt(&self.policies, review, &sent.object);
            verdict.patch.splice(..0, self.adoption_patch.iter().cloned());
            return Step::Done(Box::new(verdict));
        }
        self.update = review.update;
        Step::LookUp(missing)
    }

    fn cache_workloads_referring_to_object(&mut self) {
        let kind = RequestKind::from_request(&self.request);
        if self.candidates.is_none() && kind.is_judged_by_effect_on_workloads() {
            self.candidates = related::find_workloads_referring_to_object(kind, &self.request, &self.seen);
        }
    }

    /// Removes look-ups in other namespaces from `missing` and records them as unknown, because the user may not be
    /// allowed to read those objects. Nodes, their Pods and `RuntimeClasses` are allowed: messages reveal only their
    /// memory amounts.
    fn record_cross_namespace_lookups_as_unknown(&mut self, missing: &mut Vec<Lookup>) {
        const SHARED: [Kind; 3] = [Kind::RUNTIME_CLASS, Kind::NODE, Kind::PODS_OF_NODE];
        let namespace = &self.request.target.namespace;
        let is_foreign = |lookup: &mut Lookup| {
            lookup.namespace() != namespace && lookup.kind().is_none_or(|kind| !SHARED.contains(kind))
        };
        for lookup in missing.extract_if(.., is_foreign) {
            self.seen.insert(lookup, Seen::Unknown("a look into another namespace".to_owned()));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::verdict::Operation;
    use crate::kubernetes::ObjectRef;

    fn stateful_set(namespace: &str, replicas: u64) -> Arc<Value> {
        Arc::new(json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": namespace},
            "spec": {"replicas": replicas, "serviceName": "a", "template": {
                "spec": {"containers": [{"name": "redis", "image": "redis:7"}]},
            }},
        }))
    }

    /// Returns the look-ups that validating `set` in namespace `shop` performs if every object is absent.
    fn list_validation_lookups(policies: &Policies, set: Arc<Value>) -> Vec<Lookup> {
        let mut target = ObjectRef::of(&set);
        target.namespace = "shop".to_owned();
        let (operation, user) = (Operation::Create, String::new());
        let request = Request { operation, subresource: None, target, object: set, old: None, user };
        let mut requested = Vec::new();
        Resolution::new(policies.clone(), Hook::Validate, request, Snapshot::new()).finish(&mut |lookup| {
            requested.push(lookup.clone());
            Seen::Absent
        });
        requested
    }

    #[test]
    fn other_namespaces_are_never_looked_up() {
        let requested = list_validation_lookups(&Policies::profile("production").unwrap(), stateful_set("other", 1));
        assert!(requested.iter().all(|lookup| ["shop", ""].contains(&lookup.namespace())), "{requested:?}");
    }

    #[test]
    fn custom_rule_causes_lookups_only_of_kinds_it_can_read() {
        let rule = "{name: a, message: m, expression: 'workload.kind != \"Pod\"'}";
        let policy = format!(
            "{{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {{name: p}}, spec: {{customRules: [{rule}]}}}}"
        );
        let policies = Policies::parse(&[("mine.yaml".to_owned(), policy)]).unwrap();
        let requested = list_validation_lookups(&policies, stateful_set("shop", 3));
        let kinds: Vec<&str> = requested.iter().filter_map(Lookup::kind).map(|kind| kind.name).collect();
        assert!(kinds.contains(&"Service") && !kinds.contains(&"PodDisruptionBudget"), "{kinds:?}");
    }
}
