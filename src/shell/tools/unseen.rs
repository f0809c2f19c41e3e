//! Helpers that build the unknown text that an emulated command returns when its output is uncertain.

use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape, UnknownPiece};

/// The maximum size in bytes of a command's output. Longer output is treated as unknown.
pub(crate) const MAX_OUTPUT: usize = 1 << 18;

/// Returns the missing input of the first unknown piece in `texts`, or `fallback` if all texts are known.
pub(crate) fn find_first_missing_input<'t>(
    texts: impl IntoIterator<Item = &'t PartialText>,
    fallback: &Needs,
) -> Needs {
    for text in texts {
        if let Some(unknown) = text.first_unknown_piece() {
            return unknown.needs.clone();
        }
    }
    fallback.clone()
}

/// Creates an unknown text whose possible characters are given by `shape`. `needs` names the missing input, and must
/// never contain a part of the known text.
pub(crate) fn make_unknown_text(shape: TextShape, needs: &Needs) -> PartialText {
    UnknownPiece::new(shape, needs.clone()).into()
}

/// Returns a shape (a class of possible characters) that fits every substring of `text`. A substring may be empty or
/// begin with a dash, so the result is never `TextShape::Word`.
pub(crate) fn shape_covering_every_substring(text: &PartialText) -> TextShape {
    text.overall_shape().max(TextShape::Field)
}

/// Returns `text` unchanged, or an unknown text if it is larger than [`MAX_OUTPUT`].
pub(crate) fn replace_with_unknown_if_too_large(text: PartialText, needs: &Needs) -> PartialText {
    if text.size_in_bytes() > MAX_OUTPUT { make_unknown_text(TextShape::Any, needs) } else { text }
}
