//! Builds the messages about a Redis that is not judged, with commands that can be pasted into a shell.

use crate::yaml::{Diagnostic, Location};

pub(super) const PIPE_TO_CHECK: &str = "| plimsoll check -";

/// Returns a diagnostic at `location` whose help text suggests running `command`.
pub(super) fn diagnostic_with_suggested_command(location: &Location, message: String, command: &str) -> Diagnostic {
    let diagnostic = Diagnostic { message, help: Some(format!("run `{command}`")), ..Diagnostic::default() };
    diagnostic.with_location(&location.file, location.span)
}

/// Quotes a name or path from the user's files as a single shell word.
pub(super) fn quote_for_shell(word: &str) -> String {
    let word = word.strip_prefix("./").filter(|rest| !rest.is_empty() && !rest.starts_with('-')).unwrap_or(word);
    if word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./:=@+".contains(letter)) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
