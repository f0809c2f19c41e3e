//! Admission of operators' resources: what is written where, and what never is.

mod annotations;
mod creates;
mod first_limits;
mod laws;
mod parity;
mod start_values;
mod updates;

use std::sync::Arc;

use plimsoll::engine::{Hook, Request, WorkloadCache};
use plimsoll::kubernetes::Snapshot;
use plimsoll::patch::MARK_ANNOTATION;
use plimsoll::policy::Policies;
use serde_json::Value;

use crate::support::namespace::Namespace;
use crate::support::operators::{edited, resource};
use crate::support::policy::policies_with_only;

const RULES: [&str; 9] = [
    "memory-limit-missing",
    "memory-request-missing",
    "memory-request-below-limit",
    "maxmemory-missing",
    "maxmemory-policy-missing",
    "maxmemory-above-ratio",
    "maxmemory-fixed-while-limit-changes",
    "probe-timeout-short",
    "probe-delay-short",
];

/// The answers of both hooks to one request.
#[derive(Debug)]
struct Admitted {
    stored: Value,
    is_patched: bool,
    /// The warnings of both hooks, one a line.
    warnings: String,
    denial: Option<String>,
}

impl Admitted {
    fn at(&self, pointer: &str) -> &Value {
        self.stored.pointer(pointer).unwrap_or(&Value::Null)
    }

    fn mark(&self) -> &Value {
        &self.stored["metadata"]["annotations"][MARK_ANNOTATION]
    }

    #[track_caller]
    fn warns(&self, text: &str) {
        assert!(self.warnings.contains(text), "no `{text}` in:\n{}", self.warnings);
    }
}

/// A namespace that keeps nothing but the objects that it was given.
struct Shop(Namespace);

impl Shop {
    fn under(policies: Policies) -> Self {
        Self(Namespace { policies, snapshot: Snapshot::complete([]), known: WorkloadCache::default() })
    }

    fn new(profile: &str) -> Self {
        Self::under(policies_with_only(profile, &RULES, ""))
    }

    fn with(mut self, objects: &[Value]) -> Self {
        let objects: Vec<Arc<Value>> = objects.iter().cloned().map(Arc::new).collect();
        self.0.snapshot = Snapshot::complete(&objects);
        self
    }

    fn request(object: &Value, old: Option<&Value>) -> Request {
        Namespace::request(&Arc::new(object.clone()), old.cloned().map(Arc::new).as_ref())
    }

    /// Asks both hooks. Asked again with its own patch, the mutating one has to be silent.
    #[track_caller]
    fn admit(&mut self, object: &Value, old: Option<&Value>) -> Admitted {
        let mutated = self.0.decide(Hook::Mutate, &Self::request(object, old));
        assert!(!mutated.unsettled && mutated.denial.is_none());
        let mut stored = object.clone();
        json_patch::patch(&mut stored, &mutated.patch).unwrap();
        let again = self.0.decide(Hook::Mutate, &Self::request(&stored, old));
        assert!(again.patch.is_empty(), "patched twice: {:?}\n{stored}", again.patch);
        let validated = self.0.decide(Hook::Validate, &Self::request(&stored, old));
        assert!(validated.patch.is_empty());
        let warnings = [mutated.warnings, validated.warnings].concat().join("\n");
        Admitted { stored, is_patched: !mutated.patch.is_empty(), warnings, denial: validated.denial }
    }

    #[track_caller]
    fn create(&mut self, object: &Value) -> Admitted {
        self.admit(object, None)
    }

    /// Creates a resource of the fixtures, then applies its manifest again with a change.
    #[track_caller]
    fn change(&mut self, name: &str, change: &str) -> Admitted {
        let stored = self.create(&resource(name)).stored;
        self.admit(&edited(&resource(name), change), Some(&stored))
    }
}
