//! Reads manifest files and standard input, and collects their objects and diagnostics.

use std::borrow::Cow;
use std::collections::HashSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::document::DocumentSource;
use super::files;
use super::large_lists::find_list_item_ranges_if_file_is_large;
use super::namespaces::infer_missing_namespaces_and_return_notes;
use super::parallel::{map_in_parallel, run_on_large_stack};
use super::parse::{parse_lists_item_by_item, parse_manifest_text};
use super::read_bounded;
use super::read_result::{FILES_AT_ONCE, Manifests, ObjectNote, RetentionChooser};
use super::relevance::split_notes_by_relevance;
use super::signs;
use crate::yaml::{Diagnostic, decode_file};

/// The file name that stands for standard input in diagnostics and source locations.
pub(crate) const STDIN: &str = "<stdin>";

/// The size in bytes up to which a file is read again on demand. The text of a larger file stays in memory, because
/// rereading the whole file for each object would take too long.
const MAX_REREAD_SIZE: usize = 64 << 10;

impl Manifests {
    /// Reads manifests from files, folders and standard input (`-`), and keeps every parsed object in memory.
    pub(crate) fn read_keeping_all_objects(paths: &[PathBuf]) -> Self {
        Self::read_paths(paths, None)
    }

    /// Reads files and folders, and keeps only as much of each object as `choose_retention` returns. Memory use is
    /// bounded by the kept objects plus the largest file.
    pub(crate) fn read_keeping_only_chosen_objects(paths: &[PathBuf], choose_retention: RetentionChooser) -> Self {
        Self::read_paths(paths, Some(choose_retention))
    }

    fn read_paths(paths: &[PathBuf], choose_retention: Option<RetentionChooser>) -> Self {
        let mut manifests = Self::default();
        let mut inputs = Vec::new();
        let mut seen = HashSet::new();
        for path in paths {
            let is_stdin = path.as_os_str() == "-";
            let (listed, errors) = if is_stdin {
                (vec![path.clone()], Vec::new())
            } else {
                files::list_yaml_and_json_files_and_errors(path)
            };
            manifests.has_missing_path |= listed.is_empty() && !path.is_dir();
            // A single path can't yield a file twice, so duplicates are only checked if there are several paths.
            inputs.extend(listed.into_iter().filter(|path| paths.len() == 1 || seen.insert(path.clone())));
            manifests.diagnostics.extend(errors);
        }
        drop(seen);
        manifests.read_and_append_files(&inputs, choose_retention)
    }

    /// Reads the given files and adds their objects; `-` is standard input. If `choose_retention` is `None`, all
    /// objects are kept.
    pub(super) fn read_and_append_files(self, files: &[PathBuf], choose_retention: Option<RetentionChooser>) -> Self {
        let mut manifests = self;
        manifests.documents.reserve(2 * files.len());
        for paths in files.chunks(FILES_AT_ONCE) {
            for (path, read) in
                paths.iter().zip(map_in_parallel(paths, |path| read_manifest_file(path, choose_retention)))
            {
                if read.object_count == 0 && read.diagnostics.is_empty() {
                    manifests.other_files.push(path.clone());
                }
                manifests.append(read);
            }
        }
        manifests
    }

    /// Parses manifests from `text`. Diagnostics use `file_name` as the name of the file.
    pub(crate) fn parse(file_name: &str, text: &str) -> Self {
        let read = run_on_large_stack(|| parse_in_memory_text(file_name, text.to_owned(), None));
        read.unwrap_or_else(|error| Self::for_unreadable_file(file_name, files::describe_io_error(&error)))
    }

    /// Gives `namespace` to the objects that have none. With `None`, infers the namespace from nearby objects and adds
    /// a note.
    pub(crate) fn set_or_infer_missing_namespaces(&mut self, namespace: Option<&str>) {
        match namespace {
            Some(namespace) => {
                self.documents.iter_mut().for_each(|document| document.set_namespace_if_missing(namespace));
            }
            None => self.object_notes.extend(infer_missing_namespaces_and_return_notes(&mut self.documents)),
        }
    }

    /// Removes and returns the warnings that never fail a run. If no object was read, the parse errors of non-manifest
    /// files are included, as they may explain why. The warnings about objects that no Redis uses go to `unrelated_notes`.
    pub(crate) fn take_non_failing_warnings(&mut self) -> Vec<Diagnostic> {
        if self.object_count == 0 {
            self.notes.append(&mut self.skipped);
        }
        let (relevant, unrelated) = split_notes_by_relevance(std::mem::take(&mut self.object_notes), &self.documents);
        self.notes.extend(relevant);
        self.unrelated_notes.extend(unrelated);
        std::mem::take(&mut self.notes)
    }

    /// Creates the result for a file that can't be read. Its content is unknown, so it counts as possibly defining a
    /// Redis.
    fn for_unreadable_file(file_name: &str, reason: String) -> Self {
        Self { diagnostics: vec![Diagnostic::of_file(file_name, reason)], unread_redis_count: 1, ..Self::default() }
    }

    /// Creates the result for a file that is not text. Its ASCII characters show whether it may define a Redis.
    fn for_file_that_is_not_text(file_name: &str, reason: String, bytes: &[u8]) -> Self {
        if signs::is_archive(bytes) {
            return Self::for_unreadable_file(file_name, reason);
        }
        let (mut manifests, diagnostic) = (Self::default(), Diagnostic::of_file(file_name, reason));
        let ascii_text = signs::keep_ascii_characters(bytes);
        if signs::looks_like_manifest(&ascii_text) {
            manifests.add_read_error(diagnostic, signs::mentions_redis_or_is_truncated_workload(&ascii_text));
        } else {
            manifests.skipped.push(diagnostic);
        }
        manifests
    }
}

fn read_manifest_file(path: &Path, choose_retention: Option<RetentionChooser>) -> Manifests {
    if path.as_os_str() == "-" {
        return match read_bounded::read_stdin_unless_too_large() {
            Ok(bytes) => decode_and_parse_manifests(STDIN, None, bytes, choose_retention),
            Err(error) => Manifests::for_unreadable_file(STDIN, files::describe_io_error(&error)),
        };
    }
    let name = path.display().to_string();
    if let Some(choose_retention) = choose_retention
        && let Some(lists) = find_list_item_ranges_if_file_is_large(path)
        && let Some(read) = parse_lists_item_by_item(
            &Arc::from(&*name),
            &Arc::new(DocumentSource::File(path.to_owned())),
            &lists,
            choose_retention,
        )
    {
        return read;
    }
    let error = match read_bounded::read_file_unless_too_large(path) {
        // A pipe, as in `check <(helm template …)`, can't be read again.
        Ok(bytes) => {
            return decode_and_parse_manifests(
                &name,
                Some(path).filter(|path| path.is_file()),
                bytes,
                choose_retention,
            );
        }
        Err(error) => error,
    };
    let head = if error.kind() == io::ErrorKind::FileTooLarge { read_bounded::read_start_of_file(path) } else { None };
    match head.map(|head| signs::keep_ascii_characters(&head)) {
        Some(head) if !head.contains("apiVersion") => {
            Manifests { notes: vec![Diagnostic::of_file(&name, error.to_string())], ..Manifests::default() }
        }
        _ => Manifests::for_unreadable_file(&name, files::describe_io_error(&error)),
    }
}

/// Decodes a file's bytes and parses its objects. `reread_path` is the path from which the file can be read again, if
/// any.
fn decode_and_parse_manifests(
    file_name: &str,
    reread_path: Option<&Path>,
    bytes: Vec<u8>,
    choose_retention: Option<RetentionChooser>,
) -> Manifests {
    let decoded = decode_file(&bytes);
    let replaced = decoded.warn_about_invalid_bytes_outside_comments(file_name);
    let reason = signs::find_reason_not_to_trust_text(&bytes, &decoded);
    let hides_objects = reason.is_some() && signs::has_objects_that_text_lacks(&bytes, &decoded.text);
    let unread = reason.map(|reason| Manifests::for_file_that_is_not_text(file_name, reason, &bytes));
    let changed_text = match decoded.text {
        // A copy would double the memory of a large dump.
        Cow::Borrowed(text) if text.len() == bytes.len() => None,
        text => Some(text.into_owned()),
    };
    let text = changed_text.unwrap_or_else(|| String::from_utf8(bytes).unwrap_or_default());
    let mut manifests = match reread_path.filter(|_| text.len() <= MAX_REREAD_SIZE) {
        Some(reread_path) => parse_manifest_text(
            file_name,
            Arc::new(DocumentSource::File(reread_path.to_owned())),
            text.as_bytes(),
            choose_retention,
        ),
        None => parse_in_memory_text(file_name, text, choose_retention),
    };
    match unread {
        Some(unread) if manifests.object_count == 0 => return unread,
        Some(unread) if hides_objects => manifests.append(unread),
        _ => {}
    }
    if let Some(note) = replaced
        && manifests.object_count > 0
    {
        let objects = manifests.documents.iter().map(|document| document.name.clone()).collect();
        manifests.object_notes.push(ObjectNote { note, objects });
    }
    manifests
}

fn parse_in_memory_text(file_name: &str, text: String, choose_retention: Option<RetentionChooser>) -> Manifests {
    let source = Arc::new(DocumentSource::Text(text));
    parse_manifest_text(file_name, Arc::clone(&source), &source.read_all_bytes(), choose_retention)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifests::read_result::ObjectRetention;
    use crate::yaml;

    /// Returns the number of passes that the parser makes over `text`, and the number of objects found.
    fn count_passes(text: &str) -> (usize, usize) {
        yaml::SLICED.set(0);
        let objects =
            parse_in_memory_text("a.json", text.to_owned(), Some(|_, _, _| ObjectRetention::NameOnly)).object_count;
        (yaml::SLICED.get() / text.len(), objects)
    }

    #[test]
    fn reads_a_single_line_list_in_a_constant_number_of_passes() {
        let item = r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"redis","labels":{"a":1}}}"#;
        for count in [30, 3000] {
            let text = format!(r#"{{"apiVersion":"v1","kind":"List","items":[{}]}}"#, vec![item; count].join(","));
            assert_eq!(count_passes(&text), (4, count));
        }
    }

    #[test]
    fn large_unrelated_documents_are_never_parsed() {
        for text in [format!("[{}1]", r#"{"a":{"apiVersion":1,"kind":2}},"#.repeat(9000)), "- a: 1\n".repeat(20_000)] {
            assert_eq!(count_passes(&text), (1, 0));
        }
    }
}
