//! Reads the text files that are given to a command, such as policies and their expected results.

use std::io;
use std::path::Path;

use super::diagnostics::print_diagnostics;
use crate::cli::failure::CliError;
use crate::manifests::{STDIN, read_file_unless_too_large, read_stdin_unless_too_large};
use crate::yaml::{decode_file, parse_objects};

/// The description of a policy file, for error messages.
pub(crate) const POLICY_FILE_DESCRIPTION: &str = "a YAML file with RedisPolicy or RedisPolicyException objects";

/// Reads a file, or standard input for `-`, and returns its display name and its text. `expected_content` describes the
/// expected file in error messages.
///
/// Ignored YAML values, such as the first of two equal keys, are reported on standard error.
pub(crate) fn read_text_file(path: &Path, expected_content: &str) -> Result<(String, String), CliError> {
    let (name, text) = read_text_file_without_yaml_notes(path, expected_content)?;
    print_diagnostics(&parse_objects(&name, &text).notes);
    Ok((name, text))
}

/// Reads a file as [`read_text_file`] does, but leaves the reporting of ignored YAML values to the caller.
pub(crate) fn read_text_file_without_yaml_notes(
    path: &Path,
    expected_content: &str,
) -> Result<(String, String), CliError> {
    let is_stdin = path.as_os_str() == "-";
    let name = if is_stdin { STDIN.to_owned() } else { path.display().to_string() };
    let read = if is_stdin { read_stdin_unless_too_large() } else { read_file_unless_too_large(path) };
    let bytes = read.map_err(|error| {
        CliError::Usage(format!("{name}: {}", describe_read_error(&error, path.is_dir(), expected_content)))
    })?;
    let decoded = decode_file(&bytes);
    decoded.require_text().map_err(|error| CliError::Usage(format!("{name}: {error}")))?;
    print_diagnostics(decoded.warn_about_invalid_bytes_outside_comments(&name).as_slice());
    Ok((name, decoded.text.into_owned()))
}

/// Describes why a file or folder can't be read, and what was expected at its path.
pub(crate) fn describe_read_error(error: &io::Error, is_folder: bool, expected_content: &str) -> String {
    match error.kind() {
        _ if is_folder => format!("is a folder; expected {expected_content}"),
        io::ErrorKind::NotFound => format!("there is no such file or folder; expected {expected_content}"),
        io::ErrorKind::NotADirectory => format!("is a file; expected {expected_content}"),
        io::ErrorKind::PermissionDenied => "it may not be read by this user".to_owned(),
        _ => error.to_string(),
    }
}
