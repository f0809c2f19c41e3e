//! The one way from a request to a verdict: read, look up what is missing, read again, decide. It does no look-up itself:
//! whoever asks fetches, at once or one after the other, with or without waiting.

use std::sync::Arc;

use serde_json::Value;

use super::answer::answer_review;
use super::findings::evaluate::Scope;
use super::planned;
use super::request::intent::Intent;
use super::request::kind::RequestKind;
use super::request::marks::RequestMarks;
use super::request::options::{CachedReads, PriorSource, ReviewOptions};
use super::request::related;
use super::request::review::Review;
use super::request::sender::Sender;
use super::verdict::{Answer, Hook, Request, Verdict};
use crate::kubernetes::{Kind, Lookup, LookupRounds, Seen, Snapshot};
use crate::patch::ownership::Update;
use crate::patch::plan::has_plan;
use crate::policy::Policies;
use crate::workload::{ModelCache, Surroundings};

/// What comes next.
#[derive(Debug)]
pub enum Step {
    /// All of these are to be looked up, at once, and their answers to be [recorded](Resolution::record).
    LookUp(Vec<Lookup>),
    /// It is decided.
    Done(Box<Verdict>),
}

/// A [`Step`] with the whole answer.
pub(crate) enum Progress {
    LookUp(Vec<Lookup>),
    Done(Box<Answer>),
}

/// The workloads that reviews have read, for the reviews after them, bounded in memory. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct WorkloadCache(Arc<ModelCache>);

/// A request on its way to a verdict.
#[derive(Debug)]
pub struct Resolution {
    policies: Policies,
    hook: Hook,
    /// Unfolded, from the first step on.
    request: Request,
    /// The request as it was sent, from the first step on.
    sent: Option<Request>,
    seen: Snapshot,
    /// The look-ups whose answers are not unfolded yet.
    recorded: Vec<Lookup>,
    rounds: LookupRounds,
    /// The workloads that say the name of the object under review, once they were sought.
    candidates: Option<Vec<Arc<Value>>>,
    /// For a mutation, what an update does to owned values, once computed.
    update: Option<Update>,
    sender: Option<Arc<Sender>>,
    /// The marks of `request`, once parsed.
    marks: Option<RequestMarks>,
    /// The wishes of an update, once computed.
    intent: Option<Intent>,
    cache: WorkloadCache,
    is_dry_run: bool,
    scope: Scope<'static>,
}

impl Resolution {
    /// A request of which this was seen already.
    #[must_use]
    pub fn new(policies: Policies, hook: Hook, request: Request, seen: Snapshot) -> Self {
        Self {
            policies,
            hook,
            request,
            sent: None,
            seen,
            recorded: Vec::new(),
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

    /// Says whether the request is the dry run of an apply, which may change other objects too.
    pub(crate) fn with_dry_run(self, is_dry_run: bool) -> Self {
        Self { is_dry_run, ..self }
    }

    pub(super) fn with_scope(self, scope: Scope<'static>) -> Self {
        Self { scope, ..self }
    }

    /// Says which program sends an update.
    pub(crate) fn with_sender(self, sender: Option<Arc<Sender>>) -> Self {
        Self { sender, ..self }
    }

    /// With the workloads that other reviews have read, to which this one adds.
    #[must_use]
    pub fn with_cache(self, cache: WorkloadCache) -> Self {
        Self { cache, ..self }
    }

    /// The next step. After the last round of look-ups it decides by what was seen.
    pub fn advance(&mut self) -> Step {
        match self.progress() {
            Progress::LookUp(missing) => Step::LookUp(missing),
            Progress::Done(answer) => Step::Done(Box::new(answer.verdict)),
        }
    }

    pub(crate) fn progress(&mut self) -> Progress {
        loop {
            let mut missing = match self.review() {
                Progress::LookUp(missing) => missing,
                done @ Progress::Done(_) => return done,
            };
            self.refuse_foreign(&mut missing);
            if !missing.is_empty() {
                return Progress::LookUp(missing);
            }
        }
    }

    /// Records what a look-up saw.
    pub fn record(&mut self, lookup: Lookup, seen: Seen<Vec<Arc<Value>>>) {
        if matches!(&seen, Seen::Found(objects) if objects.iter().any(|object| has_plan(object))) {
            self.recorded.push(lookup.clone());
        }
        self.seen.insert(lookup, seen);
    }

    /// The verdict, where a look-up answers at once.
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

    /// All that was seen.
    #[must_use]
    pub fn into_seen(self) -> Snapshot {
        self.seen
    }

    /// Reads the request with what was seen so far, and decides unless something is missing.
    fn review(&mut self) -> Progress {
        for lookup in self.recorded.drain(..) {
            planned::unfold_found(&mut self.seen, lookup);
        }
        if self.sent.is_none() {
            let unfolded = planned::unfold_request(self.hook, &self.request);
            self.sent = Some(std::mem::replace(&mut self.request, unfolded));
        }
        self.seek_candidates();
        let sent = self.sent.as_ref().unwrap_or(&self.request);
        if let Some(verdict) = planned::decide_unread(sent, &self.request) {
            return Progress::Done(Box::new(verdict.into()));
        }
        let surroundings = Surroundings::new(&self.seen, &self.cache.0).with_aliases(self.policies.image_aliases());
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
            is_lone_edit: self.sender.as_ref().is_some_and(|sender| sender.edits_one_object()),
            prior: PriorSource::Inventory,
        };
        let cached = CachedReads { candidates, update, marks: Some(marks), intent: Some(intent), model: None };
        let review = Review::read(self.hook, &self.request, surroundings, options, cached);
        let missing = self.rounds.begin(review.missing(&self.policies), &self.seen);
        if missing.is_empty() {
            return Progress::Done(Box::new(answer_review(&self.policies, review, &sent.object)));
        }
        self.update = review.update;
        Progress::LookUp(missing)
    }

    fn seek_candidates(&mut self) {
        let kind = RequestKind::of(&self.request);
        if self.candidates.is_none() && kind.is_judged_by_workloads() {
            self.candidates = related::candidates(kind, &self.request, &self.seen);
        }
    }

    /// A user may name an object of another namespace, which he may not be allowed to read: none is looked into. Nodes
    /// and `RuntimeClasses` belong to no namespace, and only their amounts of memory are told.
    fn refuse_foreign(&mut self, missing: &mut Vec<Lookup>) {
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

    fn set_of(namespace: &str, replicas: u64) -> Arc<Value> {
        Arc::new(json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": namespace},
            "spec": {"replicas": replicas, "serviceName": "a", "template": {
                "spec": {"containers": [{"name": "redis", "image": "redis:7"}]},
            }},
        }))
    }

    /// What a validation of the set in namespace `shop` looks up, where nothing is found.
    fn look_ups(policies: &Policies, set: Arc<Value>) -> Vec<Lookup> {
        let mut target = ObjectRef::of(&set);
        target.namespace = "shop".to_owned();
        let (operation, user) = (Operation::Create, String::new());
        let request = Request { operation, subresource: None, target, object: set, old: None, user };
        let mut asked = Vec::new();
        Resolution::new(policies.clone(), Hook::Validate, request, Snapshot::new()).finish(&mut |lookup| {
            asked.push(lookup.clone());
            Seen::Absent
        });
        asked
    }

    #[test]
    fn others_namespaces_are_not_looked_into() {
        let asked = look_ups(&Policies::profile("production").unwrap(), set_of("other", 1));
        assert!(asked.iter().all(|lookup| ["shop", ""].contains(&lookup.namespace())), "{asked:?}");
    }

    #[test]
    fn a_custom_rule_asks_for_nothing_that_it_can_not_read() {
        let rule = "{name: a, message: m, expression: 'workload.kind != \"Pod\"'}";
        let policy = format!(
            "{{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {{name: p}}, spec: {{customRules: [{rule}]}}}}"
        );
        let policies = Policies::parse(&[("mine.yaml".to_owned(), policy)]).unwrap();
        let asked = look_ups(&policies, set_of("shop", 3));
        let kinds: Vec<&str> = asked.iter().filter_map(Lookup::kind).map(|kind| kind.name).collect();
        assert!(kinds.contains(&"Service") && !kinds.contains(&"PodDisruptionBudget"), "{kinds:?}");
    }
}
