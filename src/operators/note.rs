//! Fields of a resource that have no effect, or that stop the operator.

use super::field_map::format_field_path;
use crate::kubernetes::Pointer;

/// A report on a field of a resource that the operator ignores or refuses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FieldNote {
    pub(crate) kind: NoteKind,
    /// The field's dotted path without list indexes, which becomes the subject of the finding. It never contains a
    /// value.
    pub(crate) subject: String,
    /// The JSON pointer to the field in the resource.
    pub(crate) at: Pointer,
    /// A one-line description of why the operator ignores or refuses the field. It quotes no value that may be a
    /// secret, and no text of another object.
    pub(crate) message: String,
    /// The advice to the user, in the imperative.
    pub(crate) advice: String,
}

/// The operator's reaction to the field of a [`FieldNote`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoteKind {
    /// The operator ignores the field, so setting it has no effect.
    Ignored,
    /// The API server accepts the resource, and then the operator makes no workloads or no rollouts.
    Refused,
}

impl FieldNote {
    /// Creates the note for a field that has no effect. The message is the field's path followed by `explanation`.
    pub(super) fn for_ignored_field(field_pointer: &str, explanation: &str, advice: &str) -> Self {
        Self::new(NoteKind::Ignored, field_pointer, explanation, advice)
    }

    /// Creates the note for a field that stops the operator. The message is the field's path followed by `explanation`.
    pub(super) fn for_refused_field(field_pointer: &str, explanation: &str, advice: &str) -> Self {
        Self::new(NoteKind::Refused, field_pointer, explanation, advice)
    }

    fn new(kind: NoteKind, field_pointer: &str, explanation: &str, advice: &str) -> Self {
        let at = Pointer::new(field_pointer);
        let keys: Vec<String> = at.segments().filter(|key| key.parse::<usize>().is_err()).collect();
        let message = format!("{} {explanation}", format_field_path(&at));
        Self { kind, subject: keys.join("."), at, message, advice: advice.to_owned() }
    }
}
