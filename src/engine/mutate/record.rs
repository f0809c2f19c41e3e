//! What a workload takes from other objects when it rolls out is written into its mark: later nobody could tell.

use std::sync::Arc;

use serde_json::Value;

use crate::patch::Key;
use crate::patch::ownership::{self, Record, RolloutFindings};
use crate::workload::{Surroundings, Workload};

/// Writes the record of a rollout into `object`, of which this is the model. `stored` is what was there before; what the
/// request brings along counts for nothing.
pub(crate) fn record_rollout(
    object: &mut Value,
    workload: &Workload,
    stored: Option<&Arc<Value>>,
    surroundings: Surroundings,
    findings: Option<RolloutFindings>,
) {
    if workload.object.kind == "Pod" {
        return; // It never rolls out again.
    }
    // Nobody has looked at what came with an object that ran no Redis.
    let stored = stored.filter(|stored| surroundings.read_workload(stored).is_some());
    let earlier = stored.and_then(|stored| Record::of(stored));
    if let Some(earlier) = &earlier
        && stored.is_some_and(|stored| ownership::same_template(stored, object))
    {
        return earlier.write(object); // The fixes have led to the stored template again.
    }
    let owned = ownership::still_owned(object);
    let mut facts = workload.outside_facts();
    // Owned values are in the template for as long as it lasts.
    facts.retain(|fact| !owned.entries.contains_key(&Key::directive(&fact.container, &fact.name)));
    let record = Record::of_rollout(object, &owned, facts, earlier).with_findings(findings);
    match stored {
        Some(stored) => record.replacing(stored).write(object),
        None => record.write(object),
    }
}
