//! What is said of an object that was applied: its line, warnings, refusal and changes.

use crate::patch;
use crate::report::{ApplyResult, Denial, ObjectChange, Remark, StoredAs, TriedObject, WebhookEffect};
use crate::sandbox::{AppliedObject, helm_order};

/// Whether nothing happens to an object.
pub(crate) fn passes_unchanged(applied: &AppliedObject) -> bool {
    let is_silent = applied.warnings.is_empty() && applied.notes.is_empty() && applied.kept_away.is_none();
    is_silent && applied.refusal.is_none() && applied.received == applied.patched
}

/// An object with everything that is said of it.
pub(crate) fn describe(file: &str, applied: &AppliedObject) -> TriedObject {
    let mut object = describe_result(applied);
    object.warnings.clone_from(&applied.warnings);
    object.denial = describe_denial(file, applied);
    if object.denial.is_none() {
        object.change = ObjectChange::between(&applied.received, &applied.patched);
    } else if applied.is_fixed && !applied.warnings.is_empty() {
        object.remark = Some(Remark::FixNotStored);
    }
    object
}

/// An object whose warnings and changes are left out where an earlier stage showed them.
pub(crate) fn describe_without_repeats(file: &str, applied: &AppliedObject, earlier: &[AppliedObject]) -> TriedObject {
    let mut object = describe_result(applied);
    let before = earlier.iter().find(|other| other.object == applied.object);
    let known = before.map_or(&[][..], |before| &before.warnings);
    let has_same_changes = before.is_some_and(|before| collect_changes(before) == collect_changes(applied));
    // The warnings of the same fixes may count other replicas.
    let is_repeated = has_same_changes && applied.refusal.is_none() && applied.warnings.len() <= known.len();
    for warning in &applied.warnings {
        if !is_repeated && !known.contains(warning) {
            object.warnings.push(warning.clone());
        }
    }
    let known_warnings = applied.warnings.len() - object.warnings.len();
    object.denial = describe_denial(file, applied);
    if object.denial.is_some() {
        object.remark = remark_repeated(known_warnings, 0);
    } else if applied.received == applied.patched {
        // Nothing more is to say.
    } else if stored_as(applied) == StoredAs::Unchanged {
        object.remark = Some(Remark::ChangesStored);
    } else if has_same_changes {
        object.remark = remark_repeated(known_warnings, collect_changes(applied).len());
    } else {
        object.remark = remark_repeated(known_warnings, 0);
        object.change = ObjectChange::between(&applied.received, &applied.patched);
    }
    object
}

/// An object with its name, what became of it, and what the webhook could not be asked about.
fn describe_result(applied: &AppliedObject) -> TriedObject {
    TriedObject {
        name: helm_order::kubectl_name(&applied.object),
        result: apply_result(applied),
        notes: applied.notes.clone(),
        warnings: Vec::new(),
        remark: None,
        denial: None,
        change: None,
    }
}

fn apply_result(applied: &AppliedObject) -> ApplyResult {
    if let Some(why) = &applied.kept_away {
        return ApplyResult::KeptAway(why.clone());
    }
    if applied.refusal.is_some() {
        return ApplyResult::Refused;
    }
    let stored = stored_as(applied);
    let effect = if passes_unchanged(applied) {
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

fn stored_as(applied: &AppliedObject) -> StoredAs {
    match &applied.old {
        None => StoredAs::Created,
        Some(old) if **old == applied.patched => StoredAs::Unchanged,
        Some(_) => StoredAs::Configured,
    }
}

fn describe_denial(file: &str, applied: &AppliedObject) -> Option<Denial> {
    let refusal = applied.refusal.as_ref()?;
    Some(Denial { file: file.to_owned(), webhook: refusal.webhook.clone(), message: refusal.message.clone() })
}

/// How much of an earlier stage's output would be repeated.
fn remark_repeated(warnings: usize, changes: usize) -> Option<Remark> {
    (warnings + changes > 0).then_some(Remark::Repeated { warnings, changes })
}

fn collect_changes(applied: &AppliedObject) -> Vec<json_patch::PatchOperation> {
    patch::diff(&applied.received, &applied.patched)
}
