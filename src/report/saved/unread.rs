//! What could not be read, as it is saved.

use serde::{Deserialize, Serialize};

use crate::yaml::Diagnostic;

/// Stands in the place of a rule id, in the formats that hold nothing but findings.
pub(crate) const UNREAD_REDIS: &str = "unreadable";

/// Says in a summary why the run fails; `None` if no Redis is unread.
pub(crate) fn describe_unread_redis(count: usize) -> Option<String> {
    let inputs = if count == 1 { "input" } else { "inputs" };
    (count > 0).then(|| format!("{count} {inputs} that may hold Redis could not be read"))
}

/// A file, a document or a kind of a cluster that could not be read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedUnread {
    /// The file as it was named; nothing for a kind of a cluster.
    pub file: Option<String>,
    /// The line there, from 1, where one is to blame.
    pub line: Option<usize>,
    /// Why, on one line.
    pub why: String,
}

impl SavedUnread {
    pub(super) fn new(diagnostic: &Diagnostic) -> Self {
        let why = Diagnostic { file: None, span: None, ..diagnostic.clone() };
        Self {
            file: diagnostic.file.as_ref().map(ToString::to_string),
            line: diagnostic.span.map(|span| span.start.line),
            why: why.to_string(),
        }
    }

    /// Where it is, and why, for people.
    #[must_use]
    pub fn text(&self) -> String {
        let place = match (&self.file, self.line) {
            (Some(file), Some(line)) => format!("{file}:{line}: "),
            (Some(file), None) => format!("{file}: "),
            (None, _) => String::new(),
        };
        format!("{place}{}", self.why)
    }
}
