//! Which files a script looks into itself: these have to stay as they are, down to the text.
//!
//! What is copied to where a server reads it may change with its source. Everything else that a command may read is noted: a
//! password that `sed` takes out of redis.conf has to be there, and not behind an `include`.

use super::call::Call;
use super::clients::SENDERS;
use super::content::Content;
use super::interpreter::Interpreter;
use super::paths::{Path, absolute};
use super::state::State;
use super::world::AtPath;

/// What stands for every file, where it is not known which are read.
pub(crate) const ANY_FILE: &str = "/";

/// Commands that copy files, or make, remove and hand them over: none makes something else of a text.
const COPYING: [&str; 14] = [
    "cat", "chgrp", "chmod", "chown", "cp", "echo", "envsubst", "install", "mkdir", "mv", "printf", "rm", "tee",
    "touch",
];

impl Interpreter<'_> {
    /// What is at a path for a command that makes something of the text, which may be a copy of another file's.
    pub(super) fn search_file(&mut self, path: &str, state: &State) -> AtPath {
        let seen = self.look(path, state);
        self.outcome.searched.insert(path.to_owned());
        if let AtPath::File(Content { origin: Some(origin), .. }) = &seen {
            self.outcome.searched.insert(origin.to_string());
        }
        seen
    }

    /// Notes what a command may look into: the files and folders that its words name.
    pub(super) fn note_operands(&mut self, name: &str, call: &Call, state: &State) {
        if COPYING.contains(&name) || SENDERS.contains(&name) {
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

    /// Notes the paths in a text that other programs read: `--file=/etc/redis/redis.conf`, a command that runs later.
    pub(super) fn note_paths_in(&mut self, text: &str) {
        for path in text.split(ends_path).filter(|word| word.len() > 1 && word.starts_with('/')) {
            self.note(path);
            self.outcome.searched.insert(path.trim_end_matches('/').to_owned());
        }
    }
}

fn ends_path(letter: char) -> bool {
    letter.is_whitespace() || "'\"`=:;,|&<>()".contains(letter)
}
