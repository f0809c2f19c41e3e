//! Errors and warnings about a user's input, with their location: the file, the span and the field path.

use std::fmt;
use std::sync::Arc;

use super::path::Path;
use super::span::{Location, Span};

/// An error or warning about a user's input, with its location.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Diagnostic {
    /// The file name as the user gave it; `None` if the object does not come from a file.
    pub(crate) file: Option<Arc<str>>,
    /// The range of text in the file that the diagnostic points to; `None` if it is unknown.
    pub(crate) span: Option<Span>,
    /// The field path in the object; the root path if the problem is not inside an object.
    pub(crate) path: Path,
    /// The description of the problem, on one line.
    pub(crate) message: String,
    /// Advice on how to correct the problem; `None` if there is none.
    pub(crate) help: Option<String>,
}

impl Diagnostic {
    /// Creates a diagnostic for the field at `path` in an object.
    #[must_use]
    pub(crate) fn new(path: Path, message: impl Into<String>) -> Self {
        Self { path, message: message.into(), ..Self::default() }
    }

    /// Creates a diagnostic for a whole file or folder.
    #[must_use]
    pub(crate) fn of_file(file: &str, message: impl Into<String>) -> Self {
        Self { file: Some(Arc::from(file)), message: message.into(), ..Self::default() }
    }

    /// Adds advice on how to correct the problem.
    #[must_use]
    pub(crate) fn with_help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// Sets the file and the span that the diagnostic points to.
    #[must_use]
    pub(crate) fn with_location(mut self, file: &Arc<str>, span: Span) -> Self {
        self.file = Some(Arc::clone(file));
        self.span = Some(span);
        self
    }

    /// Writes the diagnostic, with a label such as `warning: ` after the file location.
    fn write_with_label(&self, formatter: &mut fmt::Formatter<'_>, label: &str) -> fmt::Result {
        match (&self.file, self.span) {
            (Some(file), Some(span)) => write!(formatter, "{}: ", Location { file: Arc::clone(file), span })?,
            (Some(file), None) => write!(formatter, "{file}: ")?,
            (None, _) => {}
        }
        formatter.write_str(label)?;
        if self.path != Path::default() {
            write!(formatter, "{}: ", self.path)?;
        }
        formatter.write_str(&self.message)?;
        self.help.as_ref().map_or(Ok(()), |help| write!(formatter, "; {help}"))
    }
}

impl fmt::Display for Diagnostic {
    /// Writes `file:line:column: path: message; help`, and omits the parts that are unknown.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_with_label(formatter, "")
    }
}

impl std::error::Error for Diagnostic {}

/// A diagnostic that is not an error. It is displayed with the label `warning: `.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Warning(pub(crate) Diagnostic);

impl fmt::Display for Warning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.write_with_label(formatter, "warning: ")
    }
}

/// All errors in a set of files, displayed one per line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnostics(pub Vec<Diagnostic>);

impl fmt::Display for Diagnostics {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        formatter.write_str(&lines.join("\n"))
    }
}

impl std::error::Error for Diagnostics {}

impl From<Diagnostic> for Diagnostics {
    fn from(diagnostic: Diagnostic) -> Self {
        Self(vec![diagnostic])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::span::Position;

    #[test]
    fn formats_like_a_compiler_diagnostic() {
        let diagnostic = Diagnostic::new(Path::root("spec").key("mode"), "is empty").with_help("write a word");
        assert_eq!(diagnostic.to_string(), "spec.mode: is empty; write a word");
        let span = Span::empty_at(Position { line: 3, column: 5, byte: 20 });
        let located = diagnostic.with_location(&Arc::from("a.yaml"), span);
        assert_eq!(located.to_string(), "a.yaml:3:5: spec.mode: is empty; write a word");
        assert_eq!(Warning(located).to_string(), "a.yaml:3:5: warning: spec.mode: is empty; write a word");
        assert_eq!(Diagnostic::of_file("a", "is a folder").to_string(), "a: is a folder");
    }
}
