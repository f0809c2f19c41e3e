//! An update that asks for more or larger Pods than the quotas of its namespace have room for. Kubernetes takes it, and some of
//! the Pods never come: only an event tells why.
//!
//! What a quota has left is known from what it has given out. Of a create nothing is said: what was deleted a moment ago may
//! still count.

use serde_json::Value;

use super::lookups::shortage_lookup;
use super::namespace::read_quotas;
use crate::engine::request::review::Review;
use crate::engine::resource::{Part, find_part};
use crate::kubernetes::capacity::{Bound, Pods, ResourceQuota};
use crate::kubernetes::{Inventory, Quantity};
use crate::policy::{Action, Policies};

/// The Pods of one component before and after an update.
struct Change<'a> {
    /// `None` for a component that is added.
    before: Option<Pods<'a>>,
    after: Pods<'a>,
}

/// A warning for each bound of a quota that the update exceeds.
pub(crate) fn warn_of_shortage(policies: &Policies, review: &Review) -> Vec<String> {
    let (Some(policy), Some(lookup), Some(old)) =
        (review.policy(policies), shortage_lookup(review.kind, review.request), &review.request.old)
    else {
        return Vec::new();
    };
    if policies.mode(policy).cap() < Action::Warn {
        return Vec::new();
    }
    let inventory = review.surroundings.inventory;
    let mut changes = Vec::new();
    for part in &review.new {
        let before = match review.operator {
            Some(_) => find_part(&review.old, part.name()).map(|part| read_pods(part, old, inventory)),
            None => Some(Pods::read(old, inventory)), // They count even if they ran no Redis.
        };
        changes.push(Change { before, after: read_pods(part, &review.request.object, inventory) });
    }
    let mut warnings = Vec::new();
    for quota in read_quotas(inventory.look(&lookup)) {
        warnings.extend(quota.bounds.iter().filter_map(|bound| describe_shortage(&changes, &quota, bound)));
    }
    warnings
}

/// Reads the Pods of a component and of its twins.
fn read_pods<'a>(part: &'a Part, resource: &'a Value, inventory: &'a dyn Inventory) -> Pods<'a> {
    let mut pods = Pods::read(part.object(resource), inventory);
    pods.number = pods.number.saturating_mul(part.copies());
    pods
}

/// Says so if the components together ask for more than a bound has left. It counts the Pods of those that grow.
fn describe_shortage(changes: &[Change], quota: &ResourceQuota, bound: &Bound) -> Option<String> {
    let (mut more, mut less, mut pods) = (0_u64, 0_u64, 0_u64);
    for Change { before, after } in changes.iter().filter(|change| quota.surely_counts(&change.after)) {
        let each = after.memory(bound.counted);
        let new = each.saturating_mul(after.number);
        let old = match before.as_ref().filter(|before| quota.may_count(before)) {
            None => 0,
            Some(before) if before.names_all(bound.counted) => {
                before.memory(bound.counted).saturating_mul(before.number)
            }
            // A LimitRange may have given what is not written.
            Some(before) => before.memory(bound.counted).max(each).saturating_mul(before.number),
        };
        if new > old {
            more = more.saturating_add(new - old);
            pods = pods.saturating_add(after.number);
        } else {
            less = less.saturating_add(old - new);
        }
    }
    let asked = more.saturating_sub(less);
    let left = bound.used.map(|used| bound.hard.saturating_sub(used)).filter(|left| asked > *left)?;
    let [left, asked] = [left, asked].map(Quantity::of_bytes);
    Some(format!(
        "not all {pods} Pods can run now: ResourceQuota {} has {left} of {} left, and this asks for {asked} more",
        quota.name, bound.resource
    ))
}
