//! Appends to the parts of a shell word, and merges adjacent literal parts of the same kind.

use crate::shell::syntax::WordPart;

/// Appends an unquoted character.
pub(super) fn push_unquoted_char(parts: &mut Vec<WordPart>, character: char) {
    match parts.last_mut() {
        Some(WordPart::Bare(text)) => text.push(character),
        _ => parts.push(WordPart::Bare(character.to_string())),
    }
}

/// Appends a quoted character.
pub(super) fn push_quoted_char(parts: &mut Vec<WordPart>, character: char) {
    match parts.last_mut() {
        Some(WordPart::Quoted(text)) => text.push(character),
        _ => parts.push(WordPart::Quoted(character.to_string())),
    }
}

/// Appends `part`, or merges it into the last part if both are unquoted text or both are quoted text.
pub(super) fn push_merging_literals(parts: &mut Vec<WordPart>, part: WordPart) {
    match (parts.last_mut(), part) {
        (Some(WordPart::Bare(text)), WordPart::Bare(more)) | (Some(WordPart::Quoted(text)), WordPart::Quoted(more)) => {
            text.push_str(&more);
        }
        (_, part) => parts.push(part),
    }
}
