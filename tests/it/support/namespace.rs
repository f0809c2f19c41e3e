//! A namespace in memory: what an API server with our two webhooks would store, without one.

use std::sync::Arc;

use plimsoll::engine::{self, Hook, Judged, Operation, Request, Resolution, Step, Verdict, WorkloadCache};
use plimsoll::kubernetes::{Inventory as _, Lookup, ObjectRef, Seen, Snapshot};
use plimsoll::patch::MARK_ANNOTATION;
use plimsoll::policy::Policies;
use plimsoll::workload::Workload;
use serde_json::{Map, Value};

use super::policy::policies_with_only;
use super::settings::TestSettings;

/// A namespace in memory that stores what the engine lets through, in the order of the manifests.
pub(crate) struct Namespace {
    pub(crate) snapshot: Snapshot,
    pub(crate) policies: Policies,
    /// What was read of workloads, as a webhook keeps it.
    pub(crate) known: WorkloadCache,
}

/// An object as it would be stored without the record and the receipt that each rollout leaves in its mark.
pub(crate) fn without_record(object: &Value) -> Value {
    let mut object = object.clone();
    let Some(metadata) = object["metadata"].as_object_mut() else { return object };
    let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) else { return object };
    if let Some(mark) = annotations.get(MARK_ANNOTATION).and_then(Value::as_str) {
        let mut mark: Map<String, Value> = serde_json::from_str(mark).unwrap();
        mark.shift_remove("revisions");
        mark.shift_remove("receipt");
        match mark.len() {
            1 => drop(annotations.shift_remove(MARK_ANNOTATION)),
            _ => drop(annotations.insert(MARK_ANNOTATION.to_owned(), Value::Object(mark).to_string().into())),
        }
    }
    if annotations.is_empty() {
        metadata.shift_remove("annotations");
    }
    object
}

/// Whether a warning tells of this rule, in full or in a list of rules.
pub(crate) fn warns_of(verdict: &Verdict, rule: &str) -> bool {
    verdict.warnings.iter().any(|warning| {
        let text = warning.trim_start_matches("Plimsoll: ");
        let is_list = text.starts_with("also found: ") || text.starts_with("as before: ");
        text.starts_with(&format!("{rule}: ")) || (is_list && text.split([' ', ',', ';']).any(|word| word == rule))
    })
}

/// The verdict on a request of which each look-up is answered so.
pub(crate) fn resolve(
    policies: &Policies,
    hook: Hook,
    request: Request,
    fetch: &mut dyn FnMut(&Lookup) -> Seen<Vec<Arc<Value>>>,
) -> Verdict {
    Resolution::new(policies.clone(), hook, request, Snapshot::new()).finish(fetch)
}

/// What is looked up first for a request of which this was seen.
pub(crate) fn first_lookups(policies: &Policies, hook: Hook, request: Request, seen: Snapshot) -> Vec<Lookup> {
    match Resolution::new(policies.clone(), hook, request, seen).advance() {
        Step::LookUp(lookups) => lookups,
        Step::Done(_) => Vec::new(),
    }
}

impl Namespace {
    pub(crate) fn new(settings: TestSettings) -> Self {
        Self::under(settings.policies())
    }

    /// A namespace under a profile of which only these rules are on.
    pub(crate) fn with_only(profile: &str, rules: &[&str]) -> Self {
        Self::under(policies_with_only(profile, rules, ""))
    }

    pub(crate) fn under(policies: Policies) -> Self {
        Self { snapshot: Snapshot::complete([]), policies, known: WorkloadCache::default() }
    }

    pub(crate) fn request(object: &Arc<Value>, old: Option<&Arc<Value>>) -> Request {
        Request {
            operation: if old.is_some() { Operation::Update } else { Operation::Create },
            subresource: None,
            target: ObjectRef::of(object),
            object: Arc::clone(object),
            old: old.map(Arc::clone),
            user: engine::usual_user(object).unwrap_or_else(|| "jane".to_owned()),
        }
    }

    /// What is not stored is not there.
    pub(crate) fn decide(&mut self, hook: Hook, request: &Request) -> Verdict {
        let resolution = Resolution::new(self.policies.clone(), hook, request.clone(), Snapshot::new());
        resolution.with_cache(self.known.clone()).finish(&mut |lookup| self.snapshot.answer(lookup))
    }

    /// Mutates, validates, stores.
    pub(crate) fn apply(&mut self, object: &Value, old: Option<&Arc<Value>>) -> (Arc<Value>, Verdict) {
        let received = Arc::new(object.clone());
        let mutated = self.decide(Hook::Mutate, &Self::request(&received, old));
        assert!(!mutated.unsettled, "{} does not settle", ObjectRef::of(object));
        assert!(mutated.denial.is_none());
        let mut stored = object.clone();
        json_patch::patch(&mut stored, &mutated.patch).unwrap();
        let stored = Arc::new(stored);
        let verdict = self.decide(Hook::Validate, &Self::request(&stored, old));
        assert!(verdict.patch.is_empty());
        assert!(!verdict.denial.as_ref().is_some_and(|denial| denial.starts_with("try again")), "{verdict:?}");
        self.snapshot.insert_object(Arc::clone(&stored));
        (stored, verdict)
    }

    pub(crate) fn judge(&self, object: &Value) -> Vec<Judged> {
        let Some(workload) = Workload::read(object, &self.snapshot) else { return Vec::new() };
        engine::judge(&self.policies, &workload, object, &self.snapshot)
    }
}

/// Returns the stored workload while its new Pod is not ready.
pub(crate) fn stuck(stored: &Value) -> Arc<Value> {
    let mut stuck = stored.clone();
    stuck["status"] = serde_json::json!({"observedGeneration": 2, "replicas": 1, "updatedReplicas": 1});
    Arc::new(stuck)
}
