//! Fields of a resource that have no effect, or that stop the operator.

use super::field_map::field_name;
use crate::kubernetes::Pointer;

/// A field that the operator does not treat as its writer expects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Note {
    pub(crate) kind: NoteKind,
    /// The field's name in a finding's identity; never an index or a value.
    pub(crate) subject: String,
    /// The field in the resource.
    pub(crate) at: Pointer,
    /// What happens, on one line. It quotes no value that may be a secret, and no text of another object.
    pub(crate) message: String,
    /// What to do, in the imperative.
    pub(crate) advice: String,
}

/// The consequence of a [`Note`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoteKind {
    /// The field has no effect.
    Ignored,
    /// The API server accepts the resource, and then the operator makes no workloads or no rollouts.
    Refused,
}

impl Note {
    /// A field without effect. The message is the field's name followed by `why`.
    pub(super) fn ignored(field: &str, why: &str, advice: &str) -> Self {
        Self::new(NoteKind::Ignored, field, why, advice)
    }

    /// A field that stops the operator. The message is the field's name followed by `why`.
    pub(super) fn refused(field: &str, why: &str, advice: &str) -> Self {
        Self::new(NoteKind::Refused, field, why, advice)
    }

    fn new(kind: NoteKind, field: &str, why: &str, advice: &str) -> Self {
        let at = Pointer::new(field);
        let keys: Vec<String> = at.segments().filter(|key| key.parse::<usize>().is_err()).collect();
        let message = format!("{} {why}", field_name(&at));
        Self { kind, subject: keys.join("."), at, message, advice: advice.to_owned() }
    }
}
