//! Builds the output of `plimsoll try` for an applied object: its result, warnings, denial and changes.

use crate::redis::Passwords;
use crate::report::{ApplyResult, Denial, ObjectChange, Remark, StoredAs, TriedObject, WebhookEffect};
use crate::sandbox::{ApplyOutcome, helm_order};

/// Returns true if the webhook admitted the object without a change, a warning or a note.
pub(crate) fn is_admitted_unchanged_and_silently(applied: &ApplyOutcome) -> bool {
    let is_silent = applied.warnings.is_empty() && applied.notes.is_empty() && applied.skip_reason.is_none();
    is_silent && applied.refusal.is_none() && applied.received == applied.patched
}

/// Returns the full output for an applied object, with its warnings and its denial or changes.
pub(crate) fn describe_applied_object(file: &str, applied: &ApplyOutcome, passwords: &Passwords) -> TriedObject {
    let mut object = describe_result_without_details(applied);
    object.warnings.clone_from(&applied.warnings);
    object.denial = describe_denial(file, applied);
    if object.denial.is_none() {
        object.change = ObjectChange::between(&applied.received, &applied.patched, passwords);
    } else if applied.is_fixed && !applied.warnings.is_empty() {
        object.remark = Some(Remark::FixNotStored);
    }
    object
}

/// Returns the output for an applied object with only its name, its result and its notes on what could not be reviewed.
fn describe_result_without_details(applied: &ApplyOutcome) -> TriedObject {
    TriedObject {
        name: helm_order::format_kubectl_object_name(&applied.object),
        result: classify_apply_result(applied),
        notes: applied.notes.clone(),
        warnings: Vec::new(),
        remark: None,
        denial: None,
        change: None,
    }
}

fn classify_apply_result(applied: &ApplyOutcome) -> ApplyResult {
    if let Some(reason) = &applied.skip_reason {
        return ApplyResult::KeptAway(reason.clone());
    }
    if applied.refusal.is_some() {
        return ApplyResult::Refused;
    }
    let stored = compare_with_stored_object(applied);
    let effect = if is_admitted_unchanged_and_silently(applied) {
        WebhookEffect::None
    } else if applied.received == applied.patched {
        WebhookEffect::Reported
    } else if stored == StoredAs::Unchanged {
        WebhookEffect::None
    } else {
        WebhookEffect::Changed
    };
    ApplyResult::Stored(stored, effect)
}

fn compare_with_stored_object(applied: &ApplyOutcome) -> StoredAs {
    match &applied.old {
        None => StoredAs::Created,
        Some(old) if **old == applied.patched => StoredAs::Unchanged,
        Some(_) => StoredAs::Configured,
    }
}

fn describe_denial(file: &str, applied: &ApplyOutcome) -> Option<Denial> {
    let refusal = applied.refusal.as_ref()?;
    Some(Denial { file: file.to_owned(), webhook: refusal.webhook.clone(), message: refusal.message.clone() })
}
