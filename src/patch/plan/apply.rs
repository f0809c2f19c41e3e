//! Writes the values of a plan into a Pod template or a Pod. One function serves both, so that a workload is judged with
//! the values that its Pods get.

use serde_json::Value;

use super::format::{ContainerPlan, Plan};
use super::guards::{image_name, is_replaceable, start_digest};
use super::probe_word;
use crate::kubernetes::capacity::bytes;
use crate::kubernetes::text;
use crate::patch::ownership::mark::{Entry, Key, Mark};
use crate::patch::ownership::owned::{delivered, directive, holds, value_of};
use crate::patch::ownership::{LIMIT, REQUEST, follow_limits, take_out};
use crate::patch::{container_path, edit};
use crate::rules::maxmemory::resilient::Forks;
use crate::rules::maxmemory::size;
use crate::rules::{Buffer, Derivation};
use crate::workload::declared_limit;

/// Applies the parts of a plan that still hold, and returns them as they were written.
pub(super) fn apply(object: &mut Value, plan: &Plan) -> Mark {
    let mut applied = Mark::default();
    for (name, container) in &plan.containers {
        if image_name(object, name) == Some(container.image.as_str()) {
            applied.entries.extend(apply_values(object, name, container).entries);
            applied.entries.extend(apply_directives(object, name, container).entries);
        }
    }
    applied
}

pub(super) fn read_limit(object: &Value, container: &str) -> Option<u64> {
    declared_limit(object, &container_path::template(object), container)
}

fn apply_values(object: &mut Value, name: &str, container: &ContainerPlan) -> Mark {
    let mut due = Vec::new();
    for (path, entry) in container.values.iter().filter(|(_, entry)| !entry.is_directive()) {
        let key = Key { container: name.to_owned(), path: path.clone() };
        if probe_word::is_path(path) {
            due.extend(probe_word::reveal(object, &key, entry).map(|entry| (key, entry)));
        } else if is_replaceable(object, &key, entry) {
            due.push((key, entry.clone()));
        }
    }
    // By their names, the limit comes before the request.
    let mut applied = Mark::default();
    for (key, entry) in due {
        let Some((at, set)) = container_path::of_key(object, &key).zip(fit_amount(object, &key, &entry.set)) else {
            continue;
        };
        if edit::set(object, &at, set.clone()).is_ok() {
            applied.entries.insert(key, Entry { set, ..entry });
        }
    }
    applied
}

/// Returns the value to write, so that no request is above its limit; `None` if there is none.
fn fit_amount(object: &Value, key: &Key, set: &Value) -> Option<Value> {
    let limit = value_of(object, &Key::directive(&key.container, LIMIT));
    let request = value_of(object, &Key::directive(&key.container, REQUEST));
    match (key.path.as_str(), limit) {
        (LIMIT, _) if request.and_then(bytes) > bytes(set) => None,
        (REQUEST, Some(limit)) if bytes(limit) < bytes(set) => Some(limit.clone()),
        _ => Some(set.clone()),
    }
}

fn apply_directives(object: &mut Value, name: &str, container: &ContainerPlan) -> Mark {
    let planned = container.directives(name);
    if planned.entries.is_empty() {
        return planned;
    }
    let mut present = Mark::default();
    if start_digest(object, name, &planned).as_ref() != Some(&container.start) {
        // A Pod may have some already, from a `MutatingAdmissionPolicy` or from an earlier call.
        present = planned.clone();
        present.entries.retain(|key, _| text(object, "/kind") == "Pod" && holds(object, &planned, key));
        if present.entries.is_empty() {
            return present;
        }
        let mut bare = object.clone();
        take_out(&mut bare, &planned, &present);
        if start_digest(&bare, name, &planned).as_ref() != Some(&container.start) {
            // Another webhook has added words since. The values that are there still have to fit the limit.
            return fit_directives(object, present, container);
        }
    }
    let mut applied = present;
    for (key, entry) in &planned.entries {
        let Some((delivered, directive)) = delivered(&planned, key).zip(directive(key, entry)) else { continue };
        let was = match entry.via.as_deref().and_then(|via| applied.beside(key, via)) {
            Some(beside) => beside.was.clone(),
            None => delivered.users_word(object),
        };
        if !applied.entries.contains_key(key) && delivered.put(object, directive).is_ok() {
            applied.entries.insert(key.clone(), Entry { was, ..entry.clone() });
        }
    }
    applied.entries.retain(|key, _| holds(object, &planned, key));
    fit_directives(object, applied, container)
}

/// Derives directives anew under a limit that is lower than the planned one. Raising them is left to the policy, since the
/// derivation in a plan may be a tenant's.
fn fit_directives(object: &mut Value, mut applied: Mark, container: &ContainerPlan) -> Mark {
    for (key, entry) in applied.entries.clone() {
        let Some(limit) = read_limit(object, &key.container) else { continue };
        let is_lower = container.limit.or(entry.limit_bytes()).is_some_and(|planned| limit < planned);
        if entry.limit_bytes().is_none() || !(is_lower || entry.maxmemory_bytes() > Some(limit)) {
            continue;
        }
        if let Some(value) = derive(&key, &entry, limit) {
            follow_limits(object, &applied, &|other, _| (*other == key).then(|| value.clone()));
            applied.entries.insert(key, Entry { set: Value::from(value), ..entry });
        } else {
            take_out(object, &applied, &Mark { entries: [(key.clone(), entry)].into() });
            applied.entries.remove(&key);
        }
    }
    applied
}

/// Returns a directive's value under a lower limit; `None` if that is too low for any.
fn derive(key: &Key, entry: &Entry, limit: u64) -> Option<String> {
    if let Some(buffer) = Buffer::of_directive(&key.path) {
        return Some(buffer.value(limit));
    }
    let planned = entry.maxmemory_bytes()?;
    let derived = if let Some(derivation) = entry.derive.as_deref().and_then(Derivation::parse) {
        derivation.maxmemory_if(Forks::Maybe, limit)?
    } else {
        // `derive: headroom` needs the model, so the share of the limit stays.
        let scaled = u128::from(planned) * u128::from(limit) / u128::from(entry.limit_bytes()?.max(planned).max(1));
        u64::try_from(scaled).ok()? >> 20 << 20
    };
    (derived > 0).then(|| size::directive(derived.min(planned)))
}
