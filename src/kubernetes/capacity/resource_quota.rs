//! A `ResourceQuota`, as far as it bounds memory.

use serde_json::Value;

use super::pods::{Counted, Pods, bytes};
use super::scope::{ScopeError, Scopes};
use crate::kubernetes::{ObjectRef, json};

/// The resources of a quota that count memory. `memory` is another name of `requests.memory`.
const RESOURCES: [(&str, Counted); 3] =
    [("requests.memory", Counted::Requests), ("memory", Counted::Requests), ("limits.memory", Counted::Limits)];

/// A `ResourceQuota` that bounds memory.
#[derive(Debug)]
pub(crate) struct ResourceQuota {
    pub(crate) name: String,
    /// Which Pods it counts, or why that can't be determined.
    pub(crate) scopes: Result<Scopes, ScopeError>,
    /// At least one.
    pub(crate) bounds: Vec<Bound>,
}

/// What a quota allows of one resource, and has given out.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bound {
    /// As the quota names it.
    pub(crate) resource: &'static str,
    /// What it counts of each Pod.
    pub(crate) counted: Counted,
    /// In bytes.
    pub(crate) hard: u64,
    /// In bytes; nothing where no cluster has counted it yet.
    pub(crate) used: Option<u64>,
}

impl ResourceQuota {
    /// Nothing for one that bounds no memory.
    pub(crate) fn read(quota: &Value) -> Option<Self> {
        let mut bounds = Vec::new();
        for (resource, counted) in RESOURCES {
            let amount = |at: &str| bytes(json::at(quota, at)?.get(resource)?);
            // A quota that was changed a moment ago is enforced as its status says.
            let hard = [amount("/spec/hard"), amount("/status/hard")].into_iter().flatten().min();
            bounds.extend(hard.map(|hard| Bound { resource, counted, hard, used: amount("/status/used") }));
        }
        let is_bound = !bounds.is_empty();
        is_bound.then(|| Self { name: ObjectRef::of(quota).name, scopes: Scopes::read(quota), bounds })
    }

    /// Whether it counts these Pods, as far as that can be determined.
    pub(crate) fn may_count(&self, pods: &Pods) -> bool {
        match &self.scopes {
            Ok(scopes) => scopes.may_count(pods),
            Err(ScopeError::Unknown(_)) => true,
            Err(ScopeError::Refused(_)) => false,
        }
    }

    /// Whether it counts these Pods beyond doubt.
    pub(crate) fn surely_counts(&self, pods: &Pods) -> bool {
        self.scopes.as_ref().is_ok_and(|scopes| scopes.surely_count(pods))
    }
}
