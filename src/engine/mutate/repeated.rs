//! An update that holds our own patch already: another mutating webhook came after us, and the API server asks again.
//!
//! The mark in a request proves nothing: anybody can write one. The values it claims are removed and the update is
//! answered as it was the first time. If that answer owns the same values, it applies again.

use std::sync::Arc;

use super::workload::patch_workload;
use crate::engine::request::review::{Earlier, Review};
use crate::engine::verdict::{Hook, Request, Verdict};
use crate::patch::{self, ownership};
use crate::policy::Policies;

/// The patch of a workload, which may hold that patch already.
pub(crate) fn patch_once(policies: &Policies, review: Review) -> Verdict {
    let Some(again) = answer_again(policies, &review) else { return patch_workload(policies, review) };
    // The mark does not say how the first request spelled a value. An object that needs no change is left so.
    let is_settled = !again.patch.is_empty() && {
        let as_received = patch_workload(policies, review);
        as_received.patch.is_empty() && !as_received.unsettled
    };
    if is_settled { Verdict::default() } else { again }
}

/// The answer to an update that brings our patch along; nothing for any other request. Who asks has been warned before.
fn answer_again(policies: &Policies, review: &Review) -> Option<Verdict> {
    let request = review.request;
    let before = ownership::take_out_resubmitted(&request.object, review.past.object.as_deref()?)?;
    let object = Arc::new(before.object);
    let first = Request { object: Arc::clone(&object), ..request.clone() };
    let earlier = Earlier { now: review.now, ..Earlier::default() };
    let answer = patch_workload(policies, Review::read(Hook::Mutate, &first, review.surroundings, earlier));
    let mut patched = (*object).clone();
    json_patch::patch(&mut patched, &answer.patch).ok()?;
    let owned = ownership::still_owned(&patched);
    let is_owned = before.keys.iter().all(|key| owned.entries.contains_key(key));
    is_owned.then(|| Verdict { patch: patch::diff(&request.object, &patched), ..Verdict::default() })
}
