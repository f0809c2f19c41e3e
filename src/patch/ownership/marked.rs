//! Pairs an object with its parsed mark, so that a review parses each mark only once.

use serde_json::Value;

use super::annotation::{MarkContent, mark_text};
use super::mark::Mark;
use super::owned::{build_owned_values, has_marked_value};
use crate::rules::OwnedValues;

/// The mark of an object, with the entries sorted into owned and waiting by comparing them with the Pod template.
#[derive(Debug, Clone, Default)]
pub(crate) struct ParsedMark {
    pub(crate) content: MarkContent,
    /// The entries whose values the Pod template still has.
    pub(crate) owned: Mark,
    /// The listed directives that the Pod template lacks, because the user has set another value or the workload rolled
    /// out while Plimsoll was not called.
    pub(crate) waiting: Mark,
}

impl ParsedMark {
    pub(crate) fn read(object: &Value) -> Self {
        Self::from_content(object, MarkContent::read(object))
    }

    /// Sorts the entries of `content` into owned and waiting by comparing them with `object`. The annotation of
    /// `object` is not read.
    pub(crate) fn from_content(object: &Value, content: MarkContent) -> Self {
        let (mut owned, mut waiting) = (Mark::default(), Mark::default());
        for (key, entry) in &content.listed.entries {
            if has_marked_value(object, &content.listed, key) {
                owned.entries.insert(key.clone(), entry.clone());
            } else if entry.is_directive() {
                waiting.entries.insert(key.clone(), entry.clone());
            }
        }
        Self { content, owned, waiting }
    }

    /// Pairs the mark with the object that it was compared with.
    pub(crate) fn with_object<'a>(&'a self, object: &'a Value) -> MarkedObject<'a> {
        MarkedObject { object, mark: self }
    }

    /// Returns the owned and the waiting values in the form that rules read.
    pub(crate) fn owned_values(&self) -> OwnedValues {
        build_owned_values(&self.owned, &self.waiting)
    }
}

/// An object with its parsed mark.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MarkedObject<'a> {
    pub(crate) object: &'a Value,
    pub(crate) mark: &'a ParsedMark,
}

impl<'a> MarkedObject<'a> {
    /// Returns all entries of the mark, whether or not the object still has their values.
    pub(crate) fn all_mark_entries(self) -> &'a Mark {
        &self.mark.content.listed
    }

    /// Returns true if the object has the annotation, even an unreadable one.
    pub(crate) fn has_mark(self) -> bool {
        mark_text(self.object).is_some()
    }
}

/// Returns the entries of an object's mark whose values the object still has.
#[must_use]
pub fn still_owned(object: &Value) -> Mark {
    ParsedMark::read(object).owned
}

/// Returns the owned and the waiting values of an object in the form that rules read.
#[must_use]
pub(crate) fn owned_values(object: &Value) -> OwnedValues {
    ParsedMark::read(object).owned_values()
}
