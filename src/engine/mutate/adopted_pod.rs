//! Gives a replacement Pod the maxmemory that `plimsoll adopt --now` set, until a rollout writes it into the template.
//! The Pod's resources stay as they are, so that it can be scheduled wherever the old one could.

use serde_json::Value;

use crate::engine::request::intent::is_opted_out;
use crate::engine::request::review::Review;
use crate::patch::{self, Entry, Key, Mark};
use crate::policy::{DeliveryMode, Mode, Policies, Target};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::ruleset::should_bound_adopted_servers;
use crate::rules::{Derivation, Measurement, has_no_maxmemory};
use crate::workload::{Container, Workload};

/// Returns true if a server in `object`, whose model is `pod`, got a maxmemory.
pub(super) fn add_adopted_maxmemory(
    policies: &Policies,
    review: &Review,
    pod: &Workload,
    owner: &Value,
    object: &mut Value,
) -> bool {
    let Some(measurement) = Measurement::read_if_adopted(owner) else { return false };
    let policy = policies.of(&Target::workload(pod, owner));
    let may_write = should_bound_adopted_servers(policy.ruleset)
        && policies.effective_mode_of_policy(policy) == Mode::Enforce
        && policy.delivery == DeliveryMode::Auto
        && policy.list_rules_that_mutate_workloads().any(|rule| rule.info.adds_directive == Some(MAXMEMORY));
    if !may_write || is_opted_out(owner) {
        return false;
    }
    let written = Mark::of(owner);
    let mut mark = Mark::of(object);
    let mut is_changed = false;
    for server in pod.servers().filter(|server| has_no_maxmemory(server)) {
        let Some(bytes) = choose_maxmemory(&measurement, policy.derivation, server) else { continue };
        let key = Key::directive(&server.name, MAXMEMORY);
        // A later rollout may have given the server more room than the adoption did.
        if written.entries.get(&key).and_then(Entry::maxmemory_bytes) > Some(bytes) {
            continue;
        }
        let Some(model) = review.surroundings.read_draft(object) else { continue };
        let value = size::format_redis_size(bytes);
        is_changed |= patch::add_and_record_directive((object, &mut mark), &model, &key, &value, None) == Ok(true);
    }
    is_changed
}

fn choose_maxmemory(measurement: &Measurement, derivation: Derivation, server: &Container) -> Option<u64> {
    let adopted = measurement.highest_maxmemory_set(&server.name)?;
    let fits_limit = server.memory.most_bytes().is_none_or(|limit| adopted <= derivation.ratio.of(limit));
    (adopted > 0 && fits_limit && !measurement.exceeds(&server.name, adopted)).then_some(adopted)
}
