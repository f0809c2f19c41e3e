//! Records the files whose text a script inspects. A fix must not change the text of those files.
//!
//! A file that is only copied to where a server reads it may change. Every other file that a command may read is
//! recorded. For example, a password that `sed` extracts from redis.conf must stay in that file and not move behind an
//! `include`.

use super::call::ExpandedCommand;
use super::clients::SOCKET_PROGRAMS;
use super::content::FileContent;
use super::interpreter::Interpreter;
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::state::ShellState;
use super::world::PathEntry;

/// The path that stands for all files, when it is unknown which files a command reads.
pub(crate) const ANY_FILE: &str = "/";

/// Commands that copy, create or remove files, or change their permissions, without interpreting their text.
const NON_INSPECTING_PROGRAMS: [&str; 14] = [
    "cat", "chgrp", "chmod", "chown", "cp", "echo", "envsubst", "install", "mkdir", "mv", "printf", "rm", "tee",
    "touch",
];

impl Interpreter<'_> {
    /// Returns the file at `path` for a command that depends on its text, such as `grep`. Records both `path` and the
    /// mounted file that it was copied from as files whose text a fix must not change.
    pub(super) fn read_file_and_record_that_its_text_matters(&mut self, path: &str, state: &ShellState) -> PathEntry {
        let entry = self.look_up_path_and_record_read(path, state);
        self.outcome.inspected_files.insert(path.to_owned());
        if let PathEntry::File(FileContent { origin: Some(origin), .. }) = &entry {
            self.outcome.inspected_files.insert(origin.to_string());
        }
        entry
    }

    /// Records the files and folders in a command's arguments as files whose text a fix must not change, unless the
    /// program only copies data.
    pub(super) fn record_operand_files_whose_text_may_matter(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        state: &ShellState,
    ) {
        if NON_INSPECTING_PROGRAMS.contains(&program) || SOCKET_PROGRAMS.contains(&program) {
            return;
        }
        for word in call.arguments() {
            if self.is_budget_exhausted() {
                return;
            }
            if let ResolvedPath::Known(path) = resolve_absolute_path(word, state) {
                self.charge_budget_for_storing_file_path(&path);
                self.outcome.inspected_files.insert(path);
            }
            self.record_absolute_paths_in_text_as_read(word.known_prefix());
        }
    }

    /// Records the absolute paths inside `text`, such as `--file=/etc/redis/redis.conf` or a command that runs later,
    /// as files whose text a fix must not change.
    pub(super) fn record_absolute_paths_in_text_as_read(&mut self, text: &str) {
        for path in
            text.split(separates_path_from_surrounding_text).filter(|word| word.len() > 1 && word.starts_with('/'))
        {
            self.charge_budget_for_storing_file_path(path);
            self.outcome.inspected_files.insert(path.trim_end_matches('/').to_owned());
        }
    }
}

fn separates_path_from_surrounding_text(character: char) -> bool {
    character.is_whitespace() || "'\"`=:;,|&<>()".contains(character)
}
