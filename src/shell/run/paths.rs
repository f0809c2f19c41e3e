//! Resolves the words of a command to absolute file paths.

use std::borrow::Cow;

use super::state::ShellState;
use crate::needs::Needs;
use crate::shell::text::PartialText;

/// The absolute path that a word refers to, or the reason why the path is unknown.
pub(super) enum ResolvedPath {
    Known(String),
    /// The path is unknown without this missing input, so the word may refer to any file.
    Unknown(Needs),
}

/// The maximum length of a working directory against which relative paths are resolved; under a longer directory they
/// are unknown. The limit exists because each relative path copies the directory.
const MAX_DIRECTORY_BYTES: usize = 1024;

/// Resolves a word to an absolute path, using the shell's working directory.
pub(super) fn resolve_absolute_path(word: &PartialText, state: &ShellState) -> ResolvedPath {
    let Some(known) = word.as_known_str() else {
        let needs = word.first_unknown_piece().map_or(Needs::thing("its name"), |unknown| unknown.needs.clone());
        return ResolvedPath::Unknown(Needs::thing("a file whose name is {}").with(needs));
    };
    match (&state.directory, known.starts_with('/')) {
        (_, true) => ResolvedPath::Known(normalise_path(known).into_owned()),
        (Some(directory), false) if directory.len() <= MAX_DIRECTORY_BYTES => {
            ResolvedPath::Known(normalise_path(&format!("{directory}/{known}")).into_owned())
        }
        (_, false) => ResolvedPath::Unknown(Needs::thing("the working directory, where {} is").with(known)),
    }
}

/// Returns an absolute path without repeated or trailing slashes, and without `.` and `..` components.
pub(crate) fn normalise_path(path: &str) -> Cow<'_, str> {
    if is_normalised_path(path) {
        return Cow::Borrowed(path);
    }
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    Cow::Owned(format!("/{}", parts.join("/")))
}

/// Returns true if [`normalise_path`] has nothing to change in `path`, which is the case for nearly all paths.
fn is_normalised_path(path: &str) -> bool {
    let bytes = path.as_bytes();
    let has_extra_slash_or_dot = bytes.windows(2).any(|pair| matches!(pair, b"//" | b"/."));
    path == "/" || (bytes.first() == Some(&b'/') && bytes.last() != Some(&b'/') && !has_extra_slash_or_dot)
}
