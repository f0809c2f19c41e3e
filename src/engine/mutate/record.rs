//! Records in the mark the settings that a workload reads from other objects at a rollout, because they can't be
//! recovered after those objects change.

use std::sync::Arc;

use crate::engine::request::review::Review;
use crate::engine::validate::recorded_findings::list_denied_findings_for_record;
use crate::patch::Key;
use crate::patch::ownership::{self, MEMORY_LIMIT_PATH, MarkedObject, Record};
use crate::policy::Policies;
use crate::workload::Workload;

/// Returns the record of the rollout to `patched`, whose model is `workload`; `None` for a bare Pod, which never rolls
/// out again. A record in the received object is ignored.
pub(super) fn build_rollout_record(
    policies: &Policies,
    review: &Review,
    patched: MarkedObject,
    workload: &Arc<Workload>,
) -> Option<Record> {
    if workload.object.kind == "Pod" {
        return None;
    }
    // If the stored object ran no Redis, the mutating webhook never checked its mark, so that mark is not trusted.
    let ran_redis =
        review.prior.object.as_ref().is_some_and(|stored| review.surroundings.read_workload(stored).is_some());
    let stored = if ran_redis { review.stored() } else { None };
    let previous_record = stored.and_then(|stored| Record::from_mark(&stored.mark.content));
    // After the fixes, the Pod template may equal the stored template.
    if let Some(stored) = stored
        && previous_record.is_some()
        && ownership::have_same_pod_template(stored.object, patched.object)
    {
        return previous_record.map(|record| record.moved_to(stored, patched));
    }
    let owned = &patched.mark.owned;
    let mut facts = workload.outside_facts();
    // Owned values are part of the Pod template itself, so they need no record.
    facts.retain(|fact| !owned.entries.contains_key(&Key::directive(&fact.container, &fact.name)));
    // A request with an owned limit looks up no LimitRange, and its reinvocation must write the same record.
    if let Some(stored) = stored.filter(|stored| !stored.mark.owned.has_limit_from_limit_range()) {
        let had_limit =
            |container: &str| stored.mark.owned.entries.contains_key(&Key::directive(container, MEMORY_LIMIT_PATH));
        facts.retain(|fact| !(fact.is_absent_limit() && had_limit(&fact.container)));
    }
    let findings = list_denied_findings_for_record(policies, review, patched, workload);
    let record = Record::of_rollout(patched.object, owned, facts, previous_record).with_findings(findings);
    Some(match stored {
        Some(stored) => record.with_replaced_revision(stored),
        None => record,
    })
}
