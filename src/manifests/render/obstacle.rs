//! The errors that prevent the rendering of a chart or an overlay. Their messages never quote a secret.

use std::io;
use std::path::Path;

use regex::Regex;

const MAX_MESSAGE_CHARS: usize = 300;
/// The prefix of Helm's error for a template that calls `required` or `fail`.
pub(super) const HELM_EXECUTION_ERROR_PREFIX: &str = "execution error at (";
/// Regular expressions for the parts of a Helm or Kustomize error that may quote a Secret or a password, with their
/// replacements.
const REDACTIONS: [(&str, &str); 4] = [
    ("`[^`]*\n[^`]*`", "`…`"),
    (r"(?s)\[[A-Za-z]*[^A-Za-z\]].*\]", "[…]"),
    (r"(?s)\{.*\}", "{…}"),
    ("://[^/@ ]*@", "://…@"),
];

/// The reason why a chart or an overlay was not rendered.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum RenderError {
    /// The named program, such as Helm, is not installed.
    MissingTool(&'static str),
    /// The named chart or remote base would have to be downloaded.
    NeedsDownload(String),
    /// The named object, such as an OCIRepository, holds the chart's address, but is not among the manifests.
    MissingSource(String),
    /// The named path leads outside the folders that Plimsoll may read.
    OutsideBoundary(String),
    /// The chart or overlay uses an unsupported feature or depends on the cluster. The string is the reason.
    Unsupported(String),
    Failed(String),
}

impl From<io::Error> for RenderError {
    fn from(error: io::Error) -> Self {
        Self::Failed(format!("temporary files can't be written: {error}"))
    }
}

impl RenderError {
    /// Replaces the path of a temporary copy in the error message with `original_name`.
    pub(super) fn replace_temporary_path(self, temporary_path: &Path, original_name: &str) -> Self {
        match self {
            Self::Failed(message) => Self::Failed(message.replace(&*temporary_path.to_string_lossy(), original_name)),
            other => other,
        }
    }
}

/// Shortens the error output of Helm or Kustomize to one line. The end is kept, because both tools print the cause
/// last.
pub(super) fn summarize_tool_error(stderr: &str) -> String {
    // Some builds of kubectl log the error as a quoted field.
    let stderr = match stderr.split_once("\"command failed\" err=") {
        Some((_, field)) => field.trim().trim_matches(['"', '<', '>']).replace("\\n", "\n").replace("\\\"", "\""),
        None => format!("\n{stderr}"),
    };
    let error = stderr.split_once("\nError: ").or_else(|| stderr.split_once("\nerror: "));
    let error = error.map_or(stderr.as_str(), |(_, error)| error);
    // Helm appends a hint to its error, and Kustomize appends the command line of Helm. Both are removed.
    let error = error.split("Use --debug flag").next().unwrap_or_default();
    let error = redact_credentials_and_quoted_input(error.split(": unable to run: '").next().unwrap_or_default());
    // Kustomize repeats the error for each enclosing kustomization, and also reports that a missing file is no folder.
    let error = error.rsplit("accumulation err='accumulating resources from ").next().unwrap_or_default();
    let error = error.split("': must build at directory").next().unwrap_or_default();
    let line = error.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.chars().count().saturating_sub(MAX_MESSAGE_CHARS) {
        0 => line,
        // The start of this error is kept, because a chart's own message begins with the Helm value that is missing.
        _ if line.starts_with(HELM_EXECUTION_ERROR_PREFIX) => {
            format!("{}…", line.chars().take(MAX_MESSAGE_CHARS).collect::<String>())
        }
        // Both ends of this error are kept: Helm names the failing template first, and the cause last.
        excess if line.contains("/templates/") => {
            let start: String = line.chars().take(MAX_MESSAGE_CHARS / 3).collect();
            format!("{start} … {}", line.chars().skip(excess + MAX_MESSAGE_CHARS / 3).collect::<String>())
        }
        excess => format!("…{}", line.chars().skip(excess).collect::<String>()),
    }
}

/// Removes credentials and quoted input from a message.
pub(super) fn redact_credentials_and_quoted_input(message: &str) -> String {
    let mut message = message.to_owned();
    for (pattern, replacement) in REDACTIONS {
        if let Ok(pattern) = Regex::new(pattern) {
            message = pattern.replace_all(&message, replacement).into_owned();
        }
    }
    message
}
