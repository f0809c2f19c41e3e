//! Splits a line into fields, for `cut` and `awk`.

use crate::shell::text::{Piece, Text};
use crate::shell::tools::pattern::Fragment;
use crate::shell::tools::split::split;

/// The leading fields of a line, up to the first field whose boundaries are unknown.
pub(super) struct Fields {
    pub(super) fields: Vec<Text>,
    /// True if `fields` has all fields of the line.
    pub(super) is_complete: bool,
}

impl Fields {
    /// Splits `line` at each occurrence of `delimiter`.
    pub(super) fn at_each(line: &Text, delimiter: char) -> Self {
        let mut fields = vec![];
        let mut current = Text::default();
        for piece in line.pieces() {
            let known = match piece {
                Piece::Unknown(unknown) if unknown.shape.may_hold(delimiter) => {
                    return Self { fields, is_complete: false };
                }
                Piece::Unknown(_) => {
                    current.push_piece(piece);
                    continue;
                }
                Piece::Known(known) => known,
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
    pub(super) fn at_blanks(line: &Text) -> Self {
        if let Some(fields) = split(&[Fragment::expanded(line.clone())], " \t\n") {
            return Self { fields: fields.into_iter().map(|field| field.text).collect(), is_complete: true };
        }
        let start = line.known_start();
        let certain = start.rfind([' ', '\t']).and_then(|end| start.get(..end)).unwrap_or_default();
        Self {
            fields: certain.split([' ', '\t']).filter(|field| !field.is_empty()).map(Text::from).collect(),
            is_complete: false,
        }
    }

    /// Returns the field with this number, counted from 1. A field past the end of the line is empty; `None` if the
    /// field is unknown.
    pub(super) fn field(&self, number: usize) -> Option<Text> {
        match self.fields.get(number.checked_sub(1)?) {
            Some(field) => Some(field.clone()),
            None => self.is_complete.then(Text::default),
        }
    }
}
