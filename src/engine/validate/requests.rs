//! Advice on a low memory request, where raising it in the manifest is not the way out.

use super::action::action_at_admission;
use super::ratchet::Before;
use crate::engine::assess::assessment::Assessment;
use crate::engine::request::review::Review;
use crate::engine::resource::find_part;
use crate::kubernetes::capacity::bytes;
use crate::kubernetes::plain;
use crate::patch::ownership::receipt::has_receipt;
use crate::patch::ownership::{REQUEST, Record};
use crate::patch::{Key, resource};
use crate::policy::Action;
use crate::rules::{SettingGroup, settings_of};
use crate::workload::Amount;

/// Replaces the advice of such findings. Their actions stay as they are.
pub(super) fn advise_on_requests(review: &Review, before: &Before, found: &mut [Assessment]) {
    for one in found.iter_mut().filter(|one| settings_of(&one.violation.rule) == Some(SettingGroup::Request)) {
        let Some(part) = review.new.get(one.part).filter(|_| !one.edits().is_empty() && one.no_room().is_none()) else {
            continue;
        };
        let container = part.model.redis_containers().find(|container| container.name == one.violation.subject);
        let Some(request) = container.and_then(|container| container.memory.request.as_ref()) else { continue };
        if let Some(raised) = find_overwritten(review, one, request) {
            one.violation.advise_instead(format!(
                "another mutating webhook changed it after Plimsoll had set {raised}: have that webhook skip this workload, \
                 or set the limit to {} too",
                request.text
            ));
        } else if is_lowered(review, one, request) && action_at_admission(review, one, before) == Action::Deny {
            one.violation.advise_instead(format!(
                "raise the request to the limit; or, to get a Pending Pod onto a node, lower the limit to {} too if the data \
                 fits, and delete that Pod",
                request.text
            ));
        }
    }
}

/// Returns true if an update asks for less memory than before, and still for some.
fn is_lowered(review: &Review, one: &Assessment, request: &Amount) -> bool {
    let old = review.new.get(one.part).and_then(|part| find_part(&review.old, part.name()));
    let container = old.and_then(|old| old.model.redis_containers().find(|it| it.name == one.violation.subject));
    let Some(memory) = container.map(|container| &container.memory) else { return false };
    let asked = memory.request.as_ref().or(memory.limit.as_ref());
    request.bytes > 0 && asked.is_some_and(|asked| asked.bytes > request.bytes)
}

/// Returns the request that the mutation of this very request wrote, if the object has a lower one by now.
fn find_overwritten(review: &Review, one: &Assessment, request: &Amount) -> Option<String> {
    let received = review.received();
    // Any other mark may be older than the user's own change.
    let is_mutated = match review.request.old.as_deref() {
        Some(stored) => has_receipt(stored, received.mark),
        None => review.operator.is_some() || Record::from_mark(&received.mark.content).is_some(),
    };
    let key = match one.writes.first() {
        Some(write) => resource::key_of(&write.field),
        None => Key::directive(&one.violation.subject, REQUEST),
    };
    let set = &received.listed().entries.get(&key)?.set;
    (is_mutated && bytes(set)? > request.bytes).then(|| plain(set))
}
