//! Helpers that build the unknown text that an emulated command returns when its output is uncertain.

use crate::needs::Needs;
use crate::shell::text::{Shape, Text, Unknown};

/// The maximum size in bytes of a command's output. Longer output is treated as unknown.
pub(crate) const MAX_OUTPUT: usize = 1 << 18;

/// Returns the missing input of the first unknown piece in `texts`, or `fallback` if all texts are known.
pub(crate) fn needs_of<'t>(texts: impl IntoIterator<Item = &'t Text>, fallback: &Needs) -> Needs {
    for text in texts {
        if let Some(unknown) = text.unknown() {
            return unknown.needs.clone();
        }
    }
    fallback.clone()
}

/// Creates a text of which only the shape is known. Callers never put known text into `needs`.
pub(crate) fn unseen(shape: Shape, needs: &Needs) -> Text {
    Unknown::new(shape, needs.clone()).into()
}

/// Returns the shape of an arbitrary substring of `text`. A substring may be empty or begin with a dash, so it is never
/// a `Shape::Word`.
pub(crate) fn shape_of_part(text: &Text) -> Shape {
    text.shape().max(Shape::Field)
}

/// Returns `text` unchanged, or an unknown text if it is larger than [`MAX_OUTPUT`].
pub(crate) fn bounded(text: Text, needs: &Needs) -> Text {
    if text.size() > MAX_OUTPUT { unseen(Shape::Any, needs) } else { text }
}
