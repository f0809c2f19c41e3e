//! Owned requests, limits and probe settings that are written again where an update brings the user's original.

use serde_json::Value;

use super::mark::{Entry, Key, same};
use super::marked::MarkedObject;
use super::owned::{holds, value_of};
use super::past_revision::PastRevision;
use super::rollout::{LIMIT, REQUEST, Rollout, lower_requests, read_amount};
use super::startup_probe::is_stale;
use crate::kubernetes::{Pointer, plain};
use crate::patch::{container_path, edit};

/// Whether an object has, at the place of an entry, what the user had written before Plimsoll changed it.
pub(super) fn has_original(object: &Value, key: &Key, entry: &Entry) -> bool {
    match (value_of(object, key), &entry.was) {
        (None, None) => {
            let parent = container_path::of_key(object, key).and_then(|at| at.parent());
            key.is_amount() || parent.is_some_and(|parent| parent.find(object).is_some())
        }
        (Some(value), Some(was)) => same(value, was),
        _ => false,
    }
}

impl Rollout {
    /// Writes the owned values again that are no directives, without asking any rule. A rollback gets the amounts of its
    /// revision. `maxmemory` gives the user's own maxmemory of a container in bytes: no limit is put back below that.
    pub(crate) fn keep_values(&mut self, revision: Option<&PastRevision>, maxmemory: &dyn Fn(&str) -> Option<u64>) {
        let mut entries = self.carried.entries.clone();
        if let Some(revision) = revision {
            entries.retain(|key, _| key.path != REQUEST);
            entries.extend(revision.mark.entries.clone());
        }
        for (key, mut entry) in entries {
            if entry.is_directive() || !has_original(&self.object, &key, &entry) || is_stale(&self.object, &key, &entry)
            {
                continue;
            }
            let Some(at) = container_path::of_key(&self.object, &key) else { continue };
            if key.path == LIMIT {
                let Some(limit) = fit_limit(&self.object, &key, &entry, maxmemory(&key.container)) else { continue };
                entry.set = limit;
            }
            if edit::set(&mut self.object, &at, entry.set.clone()).is_ok() {
                self.mark.entries.insert(key, entry);
            }
        }
        lower_requests(&mut self.object, &mut self.mark);
    }
}

/// The owned limit, raised to the request where Kubernetes would refuse it; `None` if it can't hold the maxmemory.
fn fit_limit(object: &Value, key: &Key, entry: &Entry, maxmemory: Option<u64>) -> Option<Value> {
    let limit = read_amount(&entry.set, &Pointer::root())?;
    let request = container_path::container(object, &key.container)?.join("resources/requests/memory");
    let (amount, value) = read_amount(object, &request).filter(|request| request.0 > limit.0).unwrap_or(limit);
    (maxmemory < amount.bytes()).then_some(value)
}

/// A memory request that an update lowered, and that keeps its owned value all the same.
pub(crate) struct OverwrittenRequest {
    /// The container, or the field of an operator's resource, in the words of messages.
    pub(crate) place: String,
    /// The amount in the update.
    pub(crate) asked: String,
    /// The amount that is stored.
    pub(crate) kept: String,
}

/// The requests that `received` lowers and `patched` does not, if all other owned values came along, as they do with
/// `kubectl set resources`. An update that lacks others too is the user's manifest again.
pub(crate) fn overwritten_requests(
    stored: MarkedObject,
    received: MarkedObject,
    patched: &Value,
) -> Vec<OverwrittenRequest> {
    let owned = &stored.mark.owned;
    let lacking: Vec<_> = owned.entries.iter().filter(|(key, _)| !holds(received.object, owned, key)).collect();
    if lacking.iter().any(|(key, _)| key.path != REQUEST) || received.listed().entries.is_empty() {
        return Vec::new();
    }
    let mut overwritten = Vec::new();
    for (key, entry) in lacking {
        // Any other amount than the original is reported as a fix.
        if let Some(was) = &entry.was
            && has_original(received.object, key, entry)
            && holds(patched, owned, key)
        {
            let place = format!("container {}", key.container);
            overwritten.push(OverwrittenRequest { place, asked: plain(was), kept: plain(&entry.set) });
        }
    }
    overwritten
}
