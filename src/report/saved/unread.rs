//! The inputs that a run could not read, as they appear in a saved report.

use serde::{Deserialize, Serialize};

use crate::yaml::Diagnostic;

/// The pseudo rule id for an unreadable input, in output formats that can contain only findings.
pub(crate) const UNREAD_REDIS: &str = "unreadable";

/// Returns the summary's message that `input_count` inputs which may contain Redis were unreadable; `None` for zero.
pub(crate) fn describe_unreadable_redis_inputs(input_count: usize) -> Option<String> {
    let inputs = if input_count == 1 { "input" } else { "inputs" };
    (input_count > 0).then(|| format!("{input_count} {inputs} that may hold Redis could not be read"))
}

/// A file, a YAML document or a resource kind in a cluster that could not be read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedUnread {
    /// The path of the file as it was given; `None` for a resource kind in a cluster.
    pub(crate) file: Option<String>,
    /// The line of the error in `file`, counted from 1; `None` if the error has no line.
    pub(crate) line: Option<usize>,
    /// The reason why the input could not be read, on one line.
    pub(crate) why: String,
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

    /// Formats the file, the line and the reason as one human-readable line.
    #[must_use]
    pub(crate) fn text(&self) -> String {
        let place = match (&self.file, self.line) {
            (Some(file), Some(line)) => format!("{file}:{line}: "),
            (Some(file), None) => format!("{file}: "),
            (None, _) => String::new(),
        };
        format!("{place}{}", self.why)
    }
}
