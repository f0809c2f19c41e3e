//! What a workload takes from other objects when it rolls out is written into its mark: later nobody could tell.

use std::sync::Arc;

use crate::engine::request::review::Review;
use crate::engine::validate::recorded_findings::record_findings;
use crate::patch::Key;
use crate::patch::ownership::{self, MarkedObject, Record};
use crate::policy::Policies;
use crate::workload::Workload;

/// Returns the record of the rollout to `patched`, whose model is `workload`; `None` for a Pod, which never rolls out again.
/// The record that the request brings is ignored.
pub(super) fn record_rollout(
    policies: &Policies,
    review: &Review,
    patched: MarkedObject,
    workload: &Arc<Workload>,
) -> Option<Record> {
    if workload.object.kind == "Pod" {
        return None;
    }
    // The mutation never checked the mark of an object that ran no Redis.
    let ran_redis =
        review.past.object.as_ref().is_some_and(|stored| review.surroundings.read_workload(stored).is_some());
    let stored = if ran_redis { review.stored() } else { None };
    let earlier = stored.and_then(|stored| Record::from_mark(&stored.mark.content));
    if earlier.is_some() && stored.is_some_and(|stored| ownership::same_template(stored.object, patched.object)) {
        return earlier; // The fixes have led to the stored template again.
    }
    let owned = &patched.mark.owned;
    let mut facts = workload.outside_facts();
    // Owned values are in the template for as long as it lasts.
    facts.retain(|fact| !owned.entries.contains_key(&Key::directive(&fact.container, &fact.name)));
    let findings = record_findings(policies, review, patched, workload);
    let record = Record::of_rollout(patched.object, owned, facts, earlier).with_findings(findings);
    Some(match stored {
        Some(stored) => record.replacing(stored),
        None => record,
    })
}
