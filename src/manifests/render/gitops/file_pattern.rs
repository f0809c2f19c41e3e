//! Patterns for the names of files and folders, as Argo CD expands them: `*`, `?`, `[a-z]`, `{a,b}` and `**`.

use std::fs;
use std::path::Path;

use ignore::gitignore::GitignoreBuilder;
use regex::Regex;

use crate::manifests::render::sources::paths::ReadablePath;

const WILDCARDS: [char; 4] = ['*', '?', '[', '{'];
/// The maximum number of directory entries that one search visits. A few symbolic links can repeat a folder endlessly.
const MAX_ENTRIES: usize = 100_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DirEntryKind {
    Files,
    Folders,
}

/// Splits a glob pattern into the folder before its first wildcard and the remainder; `None` if it has no wildcard.
pub(crate) fn split_glob_into_literal_folder_and_rest(path: &str) -> Option<(&str, &str)> {
    let first = path.find(WILDCARDS)?;
    Some(path.split_at(path.get(..first)?.rfind('/').map_or(0, |slash| slash + 1)))
}

/// Lists the files or folders below `folder` that match a glob pattern, each with its relative path, in lexical order.
pub(crate) fn find_entries_matching_glob(
    folder: &ReadablePath,
    pattern: &str,
    wanted: DirEntryKind,
) -> Vec<(String, ReadablePath)> {
    let mut builder = GitignoreBuilder::new(".");
    let _ = builder.add_line(None, &format!("/{pattern}"));
    let Ok(matcher) = builder.build() else { return Vec::new() };
    let depth = if pattern.contains("**") { usize::MAX } else { pattern.matches('/').count() };
    let (mut matching, mut pending, mut visited_count) = (Vec::new(), vec![(String::new(), folder.clone())], 0);
    while visited_count < MAX_ENTRIES
        && let Some((path_prefix, folder)) = pending.pop()
    {
        for entry in
            fs::read_dir(&folder.canonical).into_iter().flatten().flatten().filter(|entry| entry.file_name() != ".git")
        {
            visited_count += 1;
            let path = format!("{path_prefix}{}", entry.file_name().to_string_lossy());
            let Some(child) = folder.join_existing(entry.file_name()) else { continue };
            let is_folder = child.canonical.is_dir();
            if is_folder == (wanted == DirEntryKind::Folders)
                && matcher.matched(Path::new(&path), is_folder).is_ignore()
            {
                matching.push((path.clone(), child.clone()));
            }
            if is_folder && path_prefix.matches('/').count() < depth && !folder.canonical.starts_with(&child.canonical)
            {
                pending.push((format!("{path}/"), child));
            }
        }
    }
    matching.sort_by(|(first, _), (second, _)| Path::new(first).cmp(Path::new(second)));
    matching
}

/// Lists the files that `git ls-files` would find for a pattern. In git's patterns, wildcards also match `/`.
pub(crate) fn find_files_by_git_pathspec(folder: &ReadablePath, pattern: &str) -> Vec<(String, ReadablePath)> {
    let Ok(matcher) = Regex::new(&translate_wildcards(pattern)) else { return Vec::new() };
    let mut files = find_entries_matching_glob(folder, "**/*", DirEntryKind::Files);
    files.retain(|(path, _)| matcher.is_match(path));
    files
}

/// Compiles `directory.include` or `directory.exclude`, which is like a pattern of git but also has `{a,b}`.
pub(super) fn compile_directory_pattern(pattern: &str) -> Option<Regex> {
    let (mut expression, mut depth) = (String::new(), 0_usize);
    for part in translate_wildcards(pattern).split_inclusive(['{', '}', ',']) {
        if let Some(text) = part.strip_suffix(r"\{") {
            depth += 1;
            expression.extend([text, "(?:"]);
        } else if let (Some(text), 1..) = (part.strip_suffix(r"\}"), depth) {
            depth -= 1;
            expression.extend([text, ")"]);
        } else if let (Some(text), 1..) = (part.strip_suffix(','), depth) {
            expression.extend([text, "|"]);
        } else {
            expression.push_str(part);
        }
    }
    Regex::new(&expression).ok()
}

/// Returns the regular expression for a whole path, in which the wildcards also match `/`.
fn translate_wildcards(pattern: &str) -> String {
    let mut expression = regex::escape(pattern);
    for (wildcard, meaning) in [(r"\*", ".*"), (r"\?", "."), (r"\[!", "[^"), (r"\[", "["), (r"\]", "]"), (r"\-", "-")] {
        expression = expression.replace(wildcard, meaning);
    }
    format!("^{expression}$")
}
