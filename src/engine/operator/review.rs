//! One request for a resource: what has to be looked up, and its verdict.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::carry::Carried;
use super::mutate::mutate;
use super::part::{Part, read_parts};
use super::state::State;
use super::validate::validate;
use crate::engine::capacity::lookups::capacity_lookups;
use crate::engine::capacity::namespace::namespace_lookups;
use crate::engine::request::brought_back::{BroughtBack, is_restored_by_velero};
use crate::engine::request::maker::Maker;
use crate::engine::request::needs::{LookupNeeds, fixes_amounts};
use crate::engine::request::past::{Past, past_lookups};
use crate::engine::request::review::is_part_of_deletion;
use crate::engine::verdict::{Hook, Request, Verdict};
use crate::kubernetes::{Lookup, ObjectRef, Seen, json};
use crate::operators::{same_meaning, writer_of};
use crate::patch::resource::Marked;
use crate::policy::Policies;
use crate::rules::Lifecycle;
use crate::workload::Surroundings;

/// A request for an operator's resource, read as far as an inventory holds what it touches.
pub(crate) struct ResourceReview<'a> {
    hook: Hook,
    request: &'a Request,
    state: State<'a>,
    /// The components of the resource as received; none if the request passes whatever they hold.
    parts: Vec<Part>,
}

impl<'a> ResourceReview<'a> {
    /// Reads a request; `None` if it is about anything but a resource that Plimsoll judges.
    pub(crate) fn read(
        policies: &'a Policies,
        hook: Hook,
        request: &'a Request,
        surroundings: Surroundings<'a>,
    ) -> Option<Self> {
        let mut state = State::new(policies, surroundings, writer_of(&request.object)?);
        if request.subresource.is_some() || is_part_of_deletion(request) || only_changes_finalizers(request) {
            return Some(Self { hook, request, state, parts: Vec::new() });
        }
        let parts = read_parts(&request.object, surroundings);
        match &request.old {
            Some(stored) => state = state.with_stored(stored),
            None => state.past = read_past(&state, request, &parts),
        }
        Some(Self { hook, request, state, parts })
    }

    /// Lists what has to be looked up before the verdict.
    pub(crate) fn missing(&self) -> Vec<Lookup> {
        let Self { hook, request, state, parts } = self;
        if parts.is_empty() || (*hook == Hook::Mutate && Carried::new(state, &request.object).rolling.is_empty()) {
            return Vec::new();
        }
        let inventory = state.surroundings.inventory;
        let marked = Marked::of(state.stored.unwrap_or(&request.object));
        let mut wanted = BTreeSet::new();
        for part in parts {
            let policy = state.policy_of(&request.object, part);
            if *hook == Hook::Mutate && !state.enforces(policy) && marked.owned.is_empty() {
                continue;
            }
            let needs = LookupNeeds::of_hook(*hook, state.policies, policy, request);
            for part in state.old_part(part.name()).into_iter().chain([part]) {
                wanted.extend(part.references(inventory).into_iter().filter(|lookup| needs.include(lookup)));
                wanted.extend(part.expansion_references.iter().cloned());
            }
            wanted.extend(needs.lists(&request.target.namespace));
            let child = request_for(part, request);
            if state.stored.is_none() {
                wanted.extend(past_lookups(&child, inventory, &needs));
                wanted.extend(needs.pods.then(|| Lookup::Object(child.target.clone())));
            }
            if fixes_amounts(policy) {
                wanted.extend(capacity_lookups(*hook, &child, &part.model, inventory));
            }
        }
        // An owned amount is taken out and fixed again, so the components as received don't tell what is raised.
        let brought = Marked::of(&request.object);
        if marked.owned.keys().chain(brought.owned.keys()).any(|field| field.name().starts_with("resources.")) {
            wanted.extend(namespace_lookups(&request.target.namespace, inventory));
        }
        if *hook == Hook::Mutate {
            wanted.extend(state.lookups_for_live(&marked));
        }
        wanted.retain(|lookup| matches!(inventory.look(lookup), Seen::Unknown(_)));
        wanted.into_iter().collect()
    }

    pub(crate) fn decide(&self, is_dry_run: bool) -> Verdict {
        let Self { hook, request, state, parts } = self;
        if parts.iter().all(|part| state.policy_of(&request.object, part).exempts(&request.user)) {
            return Verdict::default();
        }
        match hook {
            // Whoever makes the resource from another one would undo the patch.
            Hook::Mutate if Maker::of(&request.object, &request.user).is_some() => Verdict::default(),
            Hook::Mutate => mutate(state, &request.object),
            Hook::Validate => validate(state, request, parts, is_dry_run),
        }
    }
}

/// Returns true for the update by which an operator adds or removes its finalizer.
fn only_changes_finalizers(request: &Request) -> bool {
    let Some(stored) = &request.old else { return false };
    let is_same = |at| {
        let [old, new] = [stored, &request.object].map(|object| json::at(object, at).unwrap_or(&Value::Null));
        same_meaning(old, new)
    };
    !is_same("/metadata/finalizers") && ["/spec", "/metadata/annotations", "/metadata/labels"].into_iter().all(is_same)
}

/// Reads what is left of an earlier resource of this name: its workloads, their Pods or their claims.
fn read_past(state: &State, request: &Request, parts: &[Part]) -> Past {
    let holding = |leftover| Past { leftover: Some(leftover), lifecycle: Lifecycle::MayHoldData, ..Past::nothing() };
    if is_restored_by_velero(request) {
        return holding(BroughtBack::Restored.reason().to_owned());
    }
    for part in parts {
        let child = request_for(part, request);
        if state.orphan(part).is_some() {
            return holding(format!("{} {} runs", child.target.kind, child.target.name));
        }
        let past = Past::read(&child, state.surroundings.inventory, state.policies.now);
        if past.leftover.is_some() {
            return past;
        }
    }
    Past::nothing()
}

/// Returns the request as if its user had sent a component.
fn request_for(part: &Part, request: &Request) -> Request {
    let object = Arc::clone(part.object());
    Request { target: ObjectRef::of(&object), object, old: None, ..request.clone() }
}
