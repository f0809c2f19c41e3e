//! Locates all typos of one document in a single pass over its text, because a List may contain thousands.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::typos::{Typo, TypoEffect};
use crate::kubernetes::has_redis_keyword;
use crate::yaml::{Diagnostic, DocumentRange, Path, ScalarPart, SpanQuery, find_spans};

/// The typos of a document whose locations in the file are not yet known.
#[derive(Default)]
pub(super) struct UnlocatedTypos {
    /// Each typo, with true if the typo keeps a possible Redis workload from being judged.
    typos: Vec<(Typo, bool)>,
    wanted: Vec<SpanQuery>,
}

/// A typo with its location in the file.
pub(super) struct LocatedTypo {
    pub(super) diagnostic: Diagnostic,
    pub(super) effect: TypoEffect,
    pub(super) hides_redis: bool,
}

impl UnlocatedTypos {
    /// Adds the typos of `object`, which is at `path` in its document.
    pub(super) fn add_object_typos(&mut self, typos: Vec<Typo>, path: &Path, object: &Value) {
        let is_hidden = typos.iter().any(|typo| typo.effect == TypoEffect::PreventsJudging);
        let is_redis = is_hidden && has_redis_keyword(object.to_string().as_bytes());
        for typo in typos {
            let mut keys = path.to_key_strings();
            keys.extend(typo.at.segments());
            self.wanted.push(SpanQuery { keys, inside: ScalarPart::Whole });
            let hides_redis = is_redis && typo.effect == TypoEffect::PreventsJudging;
            self.typos.push((typo, hides_redis));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.typos.is_empty()
    }

    /// Finds the location of each typo in the YAML document at `document_range` of `file_bytes`.
    pub(super) fn locate_in_file(
        self,
        file: &Arc<str>,
        file_bytes: &[u8],
        document_range: DocumentRange,
    ) -> Vec<LocatedTypo> {
        if self.is_empty() {
            return Vec::new();
        }
        let mut located = Vec::with_capacity(self.typos.len());
        for ((typo, hides_redis), span) in
            self.typos.into_iter().zip(find_spans(file_bytes, document_range, &self.wanted))
        {
            let diagnostic = Diagnostic::new(Path::default(), typo.message).with_location(file, span);
            located.push(LocatedTypo { diagnostic, effect: typo.effect, hides_redis });
        }
        located
    }
}

/// Returns an error if duplicate keys show two objects with no `---` or `- ` between them. Such text parses as the
/// second object alone.
pub(super) fn report_objects_without_separator(duplicate_key_notes: &[Diagnostic]) -> Option<Diagnostic> {
    let paths: BTreeSet<&Path> = duplicate_key_notes.iter().map(|note| &note.path).collect();
    for note in duplicate_key_notes {
        let object = note.path.parent();
        let separator = match object.to_key_strings().as_slice() {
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
