//! Splits a line into fields, for `cut` and `awk`.

use crate::shell::text::{PartialText, TextPiece};
use crate::shell::tools::pattern::ExpandedWordPart;
use crate::shell::tools::split::split_into_fields;

/// The leading fields of a line, up to the first field whose boundaries are unknown.
pub(super) struct LineFields {
    pub(super) fields: Vec<PartialText>,
    /// True if `fields` has all fields of the line.
    pub(super) is_complete: bool,
}

impl LineFields {
    /// Splits `line` at each occurrence of `delimiter`.
    pub(super) fn split_at_delimiter(line: &PartialText, delimiter: char) -> Self {
        let mut fields = vec![];
        let mut current = PartialText::default();
        for piece in line.pieces() {
            let known = match piece {
                TextPiece::Unknown(unknown) if unknown.shape.may_contain(delimiter) => {
                    return Self { fields, is_complete: false };
                }
                TextPiece::Unknown(_) => {
                    current.push_piece(piece);
                    continue;
                }
                TextPiece::Known(known) => known,
            };
            let mut parts = known.split(delimiter);
            current.push_str(parts.next().unwrap_or_default());
            for part in parts {
                fields.push(std::mem::replace(&mut current, part.into()));
            }
        }
        fields.push(current);
        Self { fields, is_complete: true }
    }

    /// Splits `line` at runs of blanks, and ignores leading and trailing blanks.
    pub(super) fn split_at_blanks(line: &PartialText) -> Self {
        if let Some(fields) = split_into_fields(&[ExpandedWordPart::from_unquoted_expansion(line.clone())], " \t\n") {
            return Self { fields: fields.into_iter().map(|field| field.text).collect(), is_complete: true };
        }
        let start = line.known_prefix();
        let certain = start.rfind([' ', '\t']).and_then(|end| start.get(..end)).unwrap_or_default();
        Self {
            fields: certain.split([' ', '\t']).filter(|field| !field.is_empty()).map(PartialText::from).collect(),
            is_complete: false,
        }
    }

    /// Returns the field with this number, counted from 1. A field past the end of the line is empty; `None` if the
    /// field is unknown.
    pub(super) fn field_by_number(&self, number: usize) -> Option<PartialText> {
        match self.fields.get(number.checked_sub(1)?) {
            Some(field) => Some(field.clone()),
            None => self.is_complete.then(PartialText::default),
        }
    }
}
