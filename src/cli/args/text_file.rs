//! The text files given to a command: policies and their expected results.

use std::io;
use std::path::Path;

use super::diagnostics::print_diagnostics;
use crate::cli::failure::Failure;
use crate::manifests::{STDIN, read_file, read_stdin};
use crate::yaml::{decode, find_replaced_bytes, read_documents};

/// What is expected of a file with policies.
pub(crate) const POLICIES: &str = "a YAML file with RedisPolicy or RedisPolicyException objects";

/// The name of a file in messages and its text; standard input for `-`. `expected` says what should be there.
///
/// Values of the file that do not count, such as the first of two equal keys, are named on standard error.
pub(crate) fn read(path: &Path, expected: &str) -> Result<(String, String), Failure> {
    let (name, text) = read_without_notes(path, expected)?;
    print_diagnostics(&read_documents(&name, &text).notes);
    Ok((name, text))
}

/// The same as [`read`], for a command that lists such values itself.
pub(crate) fn read_without_notes(path: &Path, expected: &str) -> Result<(String, String), Failure> {
    let is_stdin = path.as_os_str() == "-";
    let name = if is_stdin { STDIN.to_owned() } else { path.display().to_string() };
    let read = if is_stdin { read_stdin() } else { read_file(path) };
    let bytes = read.map_err(|error| Failure::Usage(format!("{name}: {}", why(&error, path.is_dir(), expected))))?;
    let (text, encoding) = decode(bytes).map_err(|error| Failure::Usage(format!("{name}: {error}")))?;
    print_diagnostics(find_replaced_bytes(&name, &text, encoding).as_slice());
    Ok((name, text))
}

/// Why a file or folder can't be read, and what should be there.
pub(crate) fn why(error: &io::Error, is_folder: bool, expected: &str) -> String {
    match error.kind() {
        _ if is_folder => format!("is a folder; expected {expected}"),
        io::ErrorKind::NotFound => format!("there is no such file or folder; expected {expected}"),
        io::ErrorKind::NotADirectory => format!("is a file; expected {expected}"),
        io::ErrorKind::PermissionDenied => "it may not be read by this user".to_owned(),
        _ => error.to_string(),
    }
}
