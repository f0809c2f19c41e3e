//! The slips of one document, found in its text all at once: a List may hold thousands.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::typos::{Effect, Typo};
use crate::kubernetes::may_concern_redis;
use crate::yaml::{Diagnostic, Inside, Part, Path, Wanted, find_spans};

/// Slips that have no place in the file yet.
#[derive(Default)]
pub(super) struct Slips {
    /// Each with whether it hides a Redis.
    typos: Vec<(Typo, bool)>,
    wanted: Vec<Wanted>,
}

/// A slip with its place in the file.
pub(super) struct Located {
    pub(super) diagnostic: Diagnostic,
    pub(super) effect: Effect,
    pub(super) hides_redis: bool,
}

impl Slips {
    /// Adds the slips of an object at `path` in its document.
    pub(super) fn add(&mut self, found: Vec<Typo>, path: &Path, object: &Value) {
        let is_hidden = found.iter().any(|typo| typo.effect == Effect::Hidden);
        let is_redis = is_hidden && may_concern_redis(object.to_string().as_bytes());
        for typo in found {
            let mut keys = path.keys();
            keys.extend(typo.at.segments());
            self.wanted.push(Wanted { keys, inside: Inside::Whole });
            let hides_redis = is_redis && typo.effect == Effect::Hidden;
            self.typos.push((typo, hides_redis));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.typos.is_empty()
    }

    /// Finds them in their document, which is `part` of `bytes`.
    pub(super) fn locate(self, file: &Arc<str>, bytes: &[u8], part: Part) -> Vec<Located> {
        if self.is_empty() {
            return Vec::new();
        }
        let mut located = Vec::with_capacity(self.typos.len());
        for ((typo, hides_redis), span) in self.typos.into_iter().zip(find_spans(bytes, part, &self.wanted)) {
            let diagnostic = Diagnostic::new(Path::default(), typo.message).with_location(file, span);
            located.push(Located { diagnostic, effect: typo.effect, hides_redis });
        }
        located
    }
}

/// Finds two objects without a separator among the notes on duplicate keys. They parse as the second one alone.
pub(super) fn find_lost_object(notes: &[Diagnostic]) -> Option<Diagnostic> {
    let paths: BTreeSet<&Path> = notes.iter().map(|note| &note.path).collect();
    for note in notes {
        let object = note.path.parent();
        let separator = match object.keys().as_slice() {
            [] => "---",
            [items, _] if items == "items" => "- ",
            _ => continue,
        };
        if note.path == object.key("kind") && paths.contains(&object.key("metadata")) {
            return Some(note.clone().with_help(format!("the object above is lost; is a `{separator}` missing?")));
        }
    }
    None
}
