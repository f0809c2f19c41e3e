//! Gives a replacement Pod the maxmemory that `plimsoll adopt --now` set, until a rollout writes it into the template.
//! The Pod's request stays as it is, so that it can be scheduled wherever the old one could.

use serde_json::Value;

use crate::engine::adoption::{PendingAdoption, read_enforced_adoption};
use crate::engine::request::review::Review;
use crate::patch::{self, Entry, Key, Mark, ownership};
use crate::policy::{Policies, Target};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Ratio, has_no_maxmemory};
use crate::workload::Workload;

/// Returns true if a server in `object`, whose model is `pod`, got a maxmemory.
pub(super) fn add_adopted_maxmemory(
    policies: &Policies,
    review: &Review,
    pod: &Workload,
    owner: &Value,
    object: &mut Value,
) -> bool {
    let policy = policies.of(&Target::workload(pod, owner));
    let Some(measurement) = read_enforced_adoption(policies, policy, owner) else { return false };
    let ratio = policy.derivation.ratio;
    let written = ownership::still_owned(owner);
    let mut mark = Mark::of(object);
    let mut is_changed = false;
    for server in pod.servers() {
        let Some(bytes) = measurement.maxmemory_for_next_pod(&server.name, server.memory.most_bytes(), ratio) else {
            continue;
        };
        let key = Key::directive(&server.name, MAXMEMORY);
        // A later rollout may have given the server more room than the adoption did.
        if written.entries.get(&key).and_then(Entry::maxmemory_bytes) > Some(bytes) {
            continue;
        }
        let value = size::format_redis_size(bytes);
        if has_no_maxmemory(server) {
            let Some(model) = review.surroundings.read_draft(object) else { continue };
            is_changed |= patch::add_and_record_directive((object, &mut mark), &model, &key, &value, None) == Ok(true);
        } else if Some(bytes) < measurement.highest_maxmemory_set(&server.name)
            && let Some(first_call) = read_mark_of_first_call(review, owner, &key, ratio)
        {
            is_changed |= ownership::replace_directive(object, &first_call, &key, &value);
        }
    }
    is_changed
}

/// Returns what the first call for this Pod has written, before a later webhook lowered its limit.
fn read_mark_of_first_call(review: &Review, owner: &Value, key: &Key, ratio: Ratio) -> Option<Mark> {
    let template = review.surroundings.read_draft(owner)?;
    let adoption = PendingAdoption::read(&template, owner, ratio)?;
    adoption.values.contains(key).then(|| Mark::of(&adoption.object))
}
