//! Test helpers that run one request through the engine, against a given inventory.

use std::sync::Arc;

use serde_json::Value;

use super::findings::evaluate::Scope;
use super::request::kind::RequestKind;
use super::request::options::{CachedReads, PriorSource, ReviewOptions};
use super::request::related;
use super::request::review::Review;
use super::resolve::Resolution;
use super::verdict::{Hook, Operation, Request, Verdict};
use crate::engine::request::sender::Client;
use crate::kubernetes::{Inventory, ObjectRef, Snapshot};
use crate::policy::Policies;

/// Returns a request with an empty user name that creates `object`, or updates `old` to `object`.
pub(crate) fn request(object: &Value, old: Option<&Value>) -> Request {
    Request {
        operation: if old.is_some() { Operation::Update } else { Operation::Create },
        subresource: None,
        target: ObjectRef::of(object),
        object: Arc::new(object.clone()),
        old: old.map(|old| Arc::new(old.clone())),
        user: String::new(),
    }
}

/// Returns the verdict of `hook`, with look-ups answered from `inventory`.
pub(crate) fn decide(policies: &Policies, hook: Hook, request: &Request, inventory: &dyn Inventory) -> Verdict {
    let mut resolution = Resolution::new(policies.clone(), hook, request.clone(), Snapshot::new());
    resolution.finish(&mut |lookup| inventory.answer(lookup))
}

/// Reads `request` into a [`Review`] with default options.
pub(crate) fn review<'a>(hook: Hook, request: &'a Request, snapshot: &'a Snapshot) -> Review<'a> {
    let candidates = related::find_workloads_referring_to_object(RequestKind::from_request(request), request, snapshot);
    let inventory: &dyn Inventory = snapshot;
    let options = ReviewOptions {
        scope: Scope::All,
        now: None,
        is_dry_run: false,
        client: Client::Other,
        prior: PriorSource::Inventory,
    };
    let cached = CachedReads { candidates: candidates.as_deref(), ..CachedReads::default() };
    Review::read(hook, request, inventory.into(), options, cached)
}
