//! Patterns for the names of files and folders, as Argo CD expands them: `*`, `?`, `[a-z]`, `{a,b}` and `**`.

use std::fs;
use std::path::Path;

use ignore::gitignore::GitignoreBuilder;
use regex::Regex;

use crate::manifests::render::sources::paths::Named;

const WILDCARDS: [char; 4] = ['*', '?', '[', '{'];
/// Bounds a search: a few links can repeat a folder without end.
const MAX_ENTRIES: usize = 100_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    Files,
    Folders,
}

/// Splits a pattern into the folder before its first wildcard, and the rest; `None` for a plain path.
pub(crate) fn split_pattern(path: &str) -> Option<(&str, &str)> {
    let first = path.find(WILDCARDS)?;
    Some(path.split_at(path.get(..first)?.rfind('/').map_or(0, |slash| slash + 1)))
}

/// Lists the entries below a folder that match, each with its path from there, in lexical order.
pub(crate) fn find_matching(folder: &Named, pattern: &str, wanted: Wanted) -> Vec<(String, Named)> {
    let mut builder = GitignoreBuilder::new(".");
    let _ = builder.add_line(None, &format!("/{pattern}"));
    let Ok(matcher) = builder.build() else { return Vec::new() };
    let depth = if pattern.contains("**") { usize::MAX } else { pattern.matches('/').count() };
    let (mut found, mut waiting, mut entries) = (Vec::new(), vec![(String::new(), folder.clone())], 0);
    while let Some((above, folder)) = waiting.pop().filter(|_| entries < MAX_ENTRIES) {
        for entry in
            fs::read_dir(&folder.real).into_iter().flatten().flatten().filter(|entry| entry.file_name() != ".git")
        {
            entries += 1;
            let path = format!("{above}{}", entry.file_name().to_string_lossy());
            let Some(below) = folder.join(entry.file_name()) else { continue };
            let is_folder = below.real.is_dir();
            if is_folder == (wanted == Wanted::Folders) && matcher.matched(Path::new(&path), is_folder).is_ignore() {
                found.push((path.clone(), below.clone()));
            }
            if is_folder && above.matches('/').count() < depth && !folder.real.starts_with(&below.real) {
                waiting.push((format!("{path}/"), below));
            }
        }
    }
    found.sort_by(|(one, _), (other, _)| Path::new(one).cmp(Path::new(other)));
    found
}

/// Lists the files that `git ls-files` finds for a pattern: its wildcards also match `/`.
pub(crate) fn find_by_pathspec(folder: &Named, pattern: &str) -> Vec<(String, Named)> {
    let mut expression = regex::escape(pattern);
    for (wildcard, meaning) in [(r"\*", ".*"), (r"\?", "."), (r"\[!", "[^"), (r"\[", "["), (r"\]", "]"), (r"\-", "-")] {
        expression = expression.replace(wildcard, meaning);
    }
    let Ok(matcher) = Regex::new(&format!("^{expression}$")) else { return Vec::new() };
    let mut files = find_matching(folder, "**/*", Wanted::Files);
    files.retain(|(path, _)| matcher.is_match(path));
    files
}
