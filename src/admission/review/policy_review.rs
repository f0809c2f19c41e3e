//! Validates creates and updates of Plimsoll's own resources, `RedisPolicy` and `RedisPolicyException`.

use serde_json::Value;

use crate::admission::decode::envelope_error::EnvelopeError;
use crate::admission::envelope::AdmissionRequest;
use crate::engine::{Hook, Verdict};
use crate::kubernetes::is_being_deleted;
use crate::policy::{GROUP, Reviewed};

/// The maximum number of policy errors that a denial lists. Longer lists mostly repeat a single error.
const MAX_LISTED_ERRORS: usize = 50;
/// The maximum size of a `RedisPolicy` or a `RedisPolicyException`, as JSON.
const MAX_POLICY_BYTES: usize = 256 * 1024;
/// The maximum size of an exception's `spec`. Tenants may write exceptions, and each misspelled name in the `spec`
/// costs a search for the closest valid name.
const MAX_EXCEPTION_BYTES: usize = 16 * 1024;

pub(crate) fn is_for_policy_or_exception(request: &AdmissionRequest<'_>) -> bool {
    request.object.is_some() && &*request.kind.group == GROUP
}

/// Returns the verdict on a policy or an exception; `None` if the object has to be parsed first.
pub(crate) fn decide_without_parsing(hook: Hook, request: &AdmissionRequest<'_>) -> Option<Verdict> {
    let is_create_or_update = ["CREATE", "UPDATE"].contains(&&*request.operation);
    let is_subresource = request.sub_resource.as_deref().is_some_and(|name| !name.is_empty());
    if hook == Hook::Mutate || !is_create_or_update || is_subresource {
        return Some(Verdict::default());
    }
    if request.object.is_some_and(|raw| raw.get().len() > MAX_POLICY_BYTES) {
        let denial = Some(format!("a {} takes at most {MAX_POLICY_BYTES} bytes", &*request.kind.kind));
        return Some(Verdict { denial, ..Verdict::default() });
    }
    None
}

/// Parses the received policy or exception; `None` if its `spec` is unchanged or it is being deleted.
pub(crate) fn parse_policy_if_changed(request: &AdmissionRequest<'_>) -> Result<Option<Value>, EnvelopeError> {
    let (Some(object), old) = (request.parse_object()?, request.parse_old_object()?) else { return Ok(None) };
    // Users must be able to label or delete a stored policy, even if the policy is invalid.
    let is_spec_unchanged = old.is_some_and(|old| old.get("spec") == object.get("spec"));
    Ok((!is_spec_unchanged && !is_being_deleted(&object)).then_some(object))
}

/// Returns a denial if `object` is an exception whose `spec` is too large to review; `None` otherwise.
pub(crate) fn deny_oversized_exception(object: &Value) -> Option<Verdict> {
    if object["kind"] != "RedisPolicyException" || object["spec"].to_string().len() <= MAX_EXCEPTION_BYTES {
        return None;
    }
    let denial = Some(format!("the spec of a RedisPolicyException takes at most {MAX_EXCEPTION_BYTES} bytes"));
    Some(Verdict { denial, ..Verdict::default() })
}

/// Returns a denial with a line for each error in the policy, or an allowing verdict if there are no errors.
pub(crate) fn verdict_from_policy_review(reviewed: Reviewed) -> Verdict {
    let Reviewed { diagnostics, warnings } = reviewed;
    let lines: Vec<String> = diagnostics.iter().take(MAX_LISTED_ERRORS).map(ToString::to_string).collect();
    let omitted_count = diagnostics.len().saturating_sub(MAX_LISTED_ERRORS);
    let denial = match lines.as_slice() {
        [] => None,
        [line] => Some(line.clone()),
        listed if omitted_count > 0 => {
            Some(format!("{} errors\n{}\nand {omitted_count} more", diagnostics.len(), listed.join("\n")))
        }
        listed => Some(format!("{} errors\n{}", listed.len(), listed.join("\n"))),
    };
    Verdict { denial, warnings, ..Verdict::default() }
}
