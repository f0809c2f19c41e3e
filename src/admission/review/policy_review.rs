//! Requests for our own objects: a `RedisPolicy` or `RedisPolicyException` that is applied.

use serde_json::Value;

use crate::admission::decode::envelope_error::EnvelopeError;
use crate::admission::envelope::AdmissionRequest;
use crate::engine::{Hook, Verdict};
use crate::kubernetes::is_being_deleted;
use crate::policy::{GROUP, Reviewed};

/// Errors of a policy that one denial lists; more of them are mostly one error repeated.
const MAX_LISTED: usize = 50;
/// Bytes of a policy or an exception.
const MAX_POLICY_BYTES: usize = 256 * 1024;
/// Bytes of the spec of an exception, which tenants may write: each wrong word in it takes a search for the right one.
const MAX_EXCEPTION_BYTES: usize = 16 * 1024;

pub(crate) fn is_policy_object(request: &AdmissionRequest<'_>) -> bool {
    request.object.is_some() && &*request.kind.group == GROUP
}

/// The verdict, if it can be determined without a look into the object.
pub(crate) fn decide_unparsed(hook: Hook, request: &AdmissionRequest<'_>) -> Option<Verdict> {
    let is_applied = ["CREATE", "UPDATE"].contains(&&*request.operation);
    let is_status = request.sub_resource.as_deref().is_some_and(|name| !name.is_empty());
    if hook == Hook::Mutate || !is_applied || is_status {
        return Some(Verdict::default());
    }
    if request.object.is_some_and(|raw| raw.get().len() > MAX_POLICY_BYTES) {
        let denial = Some(format!("a {} takes at most {MAX_POLICY_BYTES} bytes", &*request.kind.kind));
        return Some(Verdict { denial, ..Verdict::default() });
    }
    None
}

/// Reads the object, if it has to be reviewed.
pub(crate) fn read_changed_policy(request: &AdmissionRequest<'_>) -> Result<Option<Value>, EnvelopeError> {
    let (Some(object), old) = (request.parse_object()?, request.parse_old_object()?) else { return Ok(None) };
    // A stored object, valid or not, must not keep anybody from labelling or deleting it.
    let is_same = old.is_some_and(|old| old.get("spec") == object.get("spec"));
    Ok((!is_same && !is_being_deleted(&object)).then_some(object))
}

/// The denial of an exception whose spec is too large to be reviewed.
pub(crate) fn refuse_large_exception(object: &Value) -> Option<Verdict> {
    if object["kind"] != "RedisPolicyException" || object["spec"].to_string().len() <= MAX_EXCEPTION_BYTES {
        return None;
    }
    let denial = Some(format!("the spec of a RedisPolicyException takes at most {MAX_EXCEPTION_BYTES} bytes"));
    Some(Verdict { denial, ..Verdict::default() })
}

/// A denial with a line for each error in the policy.
pub(crate) fn policy_review_verdict(reviewed: Reviewed) -> Verdict {
    let Reviewed { diagnostics, warnings } = reviewed;
    let lines: Vec<String> = diagnostics.iter().take(MAX_LISTED).map(ToString::to_string).collect();
    let more = diagnostics.len().saturating_sub(MAX_LISTED);
    let denial = match lines.as_slice() {
        [] => None,
        [one] => Some(one.clone()),
        all if more > 0 => Some(format!("{} errors\n{}\nand {more} more", diagnostics.len(), all.join("\n"))),
        all => Some(format!("{} errors\n{}", all.len(), all.join("\n"))),
    };
    Verdict { denial, warnings, ..Verdict::default() }
}
