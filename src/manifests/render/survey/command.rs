//! The messages of the survey, with commands that can be pasted into a shell.

use crate::yaml::{Diagnostic, Location};

pub(super) const PIPE: &str = "| plimsoll check -";

/// Says that something is not judged, and by which command it would be.
pub(super) fn describe(location: &Location, message: String, command: &str) -> Diagnostic {
    let diagnostic = Diagnostic { message, help: Some(format!("run `{command}`")), ..Diagnostic::default() };
    diagnostic.with_location(&location.file, location.span)
}

/// Makes one word of a name or path from somebody's files.
pub(super) fn quote(word: &str) -> String {
    let word = word.strip_prefix("./").filter(|rest| !rest.is_empty() && !rest.starts_with('-')).unwrap_or(word);
    if word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./:=@+".contains(letter)) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
