//! Records the files whose text a script inspects. A fix must not change the text of those files.
//!
//! A file that is only copied to where a server reads it may change. Every other file that a command may read is
//! recorded. For example, a password that `sed` extracts from redis.conf must stay in that file and not move behind an
//! `include`.

use super::call::Call;
use super::clients::SENDERS;
use super::content::Content;
use super::interpreter::Interpreter;
use super::paths::{Path, absolute};
use super::state::State;
use super::world::AtPath;

/// The path that stands for all files, when it is unknown which files a command reads.
pub(crate) const ANY_FILE: &str = "/";

/// Commands that copy, create or remove files, or change their permissions, without interpreting their text.
const COPYING: [&str; 14] = [
    "cat", "chgrp", "chmod", "chown", "cp", "echo", "envsubst", "install", "mkdir", "mv", "printf", "rm", "tee",
    "touch",
];

impl Interpreter<'_> {
    /// Returns the file at `path` for a command that inspects its text. Records as inspected both `path` and the
    /// mounted file that it was copied from.
    pub(super) fn search_file(&mut self, path: &str, state: &State) -> AtPath {
        let entry = self.look(path, state);
        self.outcome.searched.insert(path.to_owned());
        if let AtPath::File(Content { origin: Some(origin), .. }) = &entry {
            self.outcome.searched.insert(origin.to_string());
        }
        entry
    }

    /// Records the files and folders in a command's arguments as inspected, unless the program only copies data.
    pub(super) fn note_operands(&mut self, program: &str, call: &Call, state: &State) {
        if COPYING.contains(&program) || SENDERS.contains(&program) {
            return;
        }
        for word in call.arguments() {
            if self.is_exhausted() {
                return;
            }
            if let Path::Known(path) = absolute(word, state) {
                self.note(&path);
                self.outcome.searched.insert(path);
            }
            self.note_paths_in(word.known_start());
        }
    }

    /// Records as inspected the absolute paths inside a text, such as `--file=/etc/redis/redis.conf` or a command that
    /// runs later.
    pub(super) fn note_paths_in(&mut self, text: &str) {
        for path in text.split(ends_path).filter(|word| word.len() > 1 && word.starts_with('/')) {
            self.note(path);
            self.outcome.searched.insert(path.trim_end_matches('/').to_owned());
        }
    }
}

fn ends_path(character: char) -> bool {
    character.is_whitespace() || "'\"`=:;,|&<>()".contains(character)
}
