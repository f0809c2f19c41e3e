//! Rewrites the errors of the YAML and JSON parsers as messages that the author of a manifest can act on.

use std::sync::Arc;

use super::build::YamlParseError;
use super::diagnostic::Diagnostic;
use super::hint::describe_invisible_character;
use super::part::DocumentRange;
use super::span::{Position, Span};

/// The length at which a message or quoted key is truncated, because a long quotation does not help the user.
const MAX_MESSAGE_LENGTH: usize = 200;

/// The reason why a document can't be parsed. The span is relative to the start of the document.
#[derive(Debug)]
pub(crate) struct DocumentSyntaxError {
    pub(crate) span: Option<Span>,
    pub(crate) message: String,
    pub(crate) help: Option<String>,
}

impl DocumentSyntaxError {
    /// Converts an error of the JSON parser.
    pub(crate) fn from_json_error(text: &str, error: &serde_json::Error) -> Self {
        let span = Span::from_column_to_line_end(text, error.line().max(1), error.column().max(1));
        let parser_message = error.to_string();
        let parser_message = parser_message.split(" at line ").next().unwrap_or_default();
        Self { span: Some(Span::empty_at(span.start)), message: format!("not JSON: {parser_message}"), help: None }
    }

    /// Converts an error of the YAML parser, and detects common causes such as merge conflicts, tabs and templates.
    pub(super) fn from_yaml_error(text: &str, error: &YamlParseError) -> Self {
        if let Some(conflict) = find_merge_conflict(text) {
            return conflict;
        }
        let Position { mut line, mut column, .. } = error.at;
        // For a line that is indented with a tab, the parser reports the position of the value above that line.
        if error.message.contains("found a tab")
            && let Some(below) = text.lines().skip(line - 1).position(is_indented_with_tab)
        {
            (line, column) = (line + below, 1);
        }
        let source_line = text.lines().nth(line - 1).unwrap_or_default();
        if let Some(column) = find_unquoted_template_column(source_line) {
            let message = "a template, not a manifest".to_owned();
            let span = Span::empty_at(Span::from_column_to_line_end(text, line, column).start);
            return Self { span: Some(span), message, help: Some(RENDER_TEMPLATE_HELP.to_owned()) };
        }
        let above = text.lines().nth(line.saturating_sub(2)).unwrap_or_default();
        let (message, help) =
            match describe_invisible_character(source_line).or_else(|| describe_invisible_character(above)) {
                Some(character) => {
                    let help = format!("this line or the one above has {character}: type it again");
                    (error.message.clone(), Some(help))
                }
                None => message_and_help_for_parser_error(source_line, &error.message),
            };
        let span = Span::empty_at(Span::from_column_to_line_end(text, line, column).start);
        Self { span: Some(span), message, help: help.or_else(|| suggest_helm_template_if_text_has_braces(text)) }
    }

    pub(crate) fn into_diagnostic(self, file: &Arc<str>, document_range: DocumentRange) -> Diagnostic {
        let span =
            self.span.unwrap_or(Span::empty_at(Position::START)).excerpt_to_file_span(document_range.start_position());
        let message = truncate_for_message(self.message);
        Diagnostic { file: Some(Arc::clone(file)), span: Some(span), message, help: self.help, ..Diagnostic::default() }
    }
}

/// Truncates a long text that is shown to the user, and appends `…`.
pub(crate) fn truncate_for_message(text: String) -> String {
    if text.len() > MAX_MESSAGE_LENGTH { text.chars().take(MAX_MESSAGE_LENGTH).chain(['…']).collect() } else { text }
}

/// The advice for a file that is an unrendered Helm template.
const RENDER_TEMPLATE_HELP: &str = "render it first: `helm template … | plimsoll check -`";

/// Returns an error at the first conflict marker of Git; `None` if the text has no such marker.
fn find_merge_conflict(text: &str) -> Option<DocumentSyntaxError> {
    let index = text.lines().position(is_conflict_marker)?;
    let span = Span::from_column_to_line_end(text, index + 1, 1);
    Some(DocumentSyntaxError {
        span: Some(span),
        message: "a merge conflict that nobody has resolved".to_owned(),
        help: None,
    })
}

fn is_indented_with_tab(line: &str) -> bool {
    line.trim_start_matches(' ').starts_with('\t')
}

fn is_conflict_marker(line: &str) -> bool {
    line.starts_with("<<<<<<< ") || line.starts_with(">>>>>>> ") || line == "======="
}

/// Returns the column, from 1, of the line's first `{{`; `None` if there is none, or if it is in quotes or a comment.
fn find_unquoted_template_column(line: &str) -> Option<usize> {
    let (before, _) = line.split_once("{{")?;
    let is_open = |quote: char| before.matches(quote).count() % 2 == 1;
    (!is_open('"') && !is_open('\'') && !before.contains('#')).then(|| before.chars().count() + 1)
}

/// Returns advice to render the text if any line has an unquoted `{{`, because a template may be the cause of an error
/// on another line.
fn suggest_helm_template_if_text_has_braces(text: &str) -> Option<String> {
    let line = text.lines().position(|line| find_unquoted_template_column(line).is_some())?;
    Some(format!("if the `{{{{` on line {} of the document starts a template, {RENDER_TEMPLATE_HELP}", line + 1))
}

/// Returns a message and optional advice for an error that the parser reported on `source_line`.
fn message_and_help_for_parser_error(source_line: &str, parser_message: &str) -> (String, Option<String>) {
    if parser_message.contains("tabs disallowed") || is_indented_with_tab(source_line) {
        return ("YAML is indented with spaces, not with tabs".to_owned(), None);
    }
    if parser_message.starts_with("simple key expected") {
        return ("expected `key: value`".to_owned(), Some("is the colon missing, or the space after it?".to_owned()));
    }
    // Errors about aliases, nesting depth, `.nan` and `<<` are not caused by the syntax of the line, so their messages
    // stay unchanged.
    if ["an alias to", "its aliases", "it is nested", "`.nan`", "`<<`"]
        .iter()
        .any(|start| parser_message.starts_with(start))
    {
        return (parser_message.to_owned(), None);
    }
    parse_leading_key(source_line).map_or_else(
        || (parser_message.to_owned(), None),
        |key| message_and_help_for_error_in_key_line(key, source_line, parser_message),
    )
}

/// Returns the advice to put the value of `key` in quotes, for a value that YAML misreads.
pub(crate) fn format_quoting_help(key: &str) -> String {
    if matches!(key, "expression" | "messageExpression") {
        "put the expression in quotes, or write it as a block after `|`".to_owned()
    } else {
        format!("put the text of `{key}` in quotes")
    }
}

/// Returns the key of a `key: value` line; `None` for any other line.
fn parse_leading_key(line: &str) -> Option<&str> {
    let (key, value) = line.trim_start().trim_start_matches("- ").split_once(':')?;
    let is_word = !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte));
    (is_word && (value.is_empty() || value.starts_with(' '))).then_some(key)
}

fn message_and_help_for_error_in_key_line(key: &str, line: &str, parser_message: &str) -> (String, Option<String>) {
    let value = line.split_once(':').map_or("", |(_, value)| value.trim());
    let is_expression = matches!(key, "expression" | "messageExpression");
    if value.contains(": ") && !value.starts_with(['{', '[']) {
        let message = format!("YAML reads the `: ` in the text of `{key}` as the end of another key");
        return (message, Some(format_quoting_help(key)));
    }
    if is_expression || value.starts_with(['*', '&', '%', '@', '`']) {
        let first = value.chars().next().unwrap_or_default();
        let message = format!("YAML reads a text that starts with `{first}` in its own way: {parser_message}");
        return (message, Some(format_quoting_help(key)));
    }
    if parser_message.starts_with("mapping values are not allowed") {
        let message = format!("unexpected `{key}`: the line above already has a value");
        return (message, Some(format!("indent `{key}` as the fields beside it")));
    }
    (parser_message.to_owned(), None)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use crate::yaml::parse::parse_document;
    use crate::yaml::part::split_documents;

    /// Returns the line and the message of the first error in a text of one document.
    fn first_error(text: &str) -> (usize, String) {
        let [part] = split_documents(text.as_bytes())[..] else { panic!("{text}") };
        let mut errors = parse_document(&Arc::from("a.yaml"), text.as_bytes(), part).errors.into_iter();
        let error = errors.next().unwrap_or_else(|| panic!("nothing is wrong with {text}"));
        // Digits are removed, because a message may contain the number of an earlier line.
        (error.span.map_or(0, |span| span.start.line), error.message.replace(char::is_numeric, ""))
    }

    #[test]
    fn reports_the_same_error_despite_template_braces_elsewhere() {
        let broken = ["a: 1\n  b: 2\n", "a: [1\n", "a: *none\n", "a: 'x\n", "a: x: y\n", "a:\n\tb: 1\n"];
        let surroundings = [
            "note: \"{{ $labels.pod }} is down\"\n",
            "note: '{{ x }}'\n",
            "# {{ x }}\n",
            "text: |\n  {{ x }}\n",
            "{{ x }}: 1\n",
        ];
        for text in broken {
            let (line, message) = first_error(text);
            for before in surroundings.iter().take(4) {
                let lines = before.lines().count();
                assert_eq!(first_error(&format!("{before}{text}")), (line + lines, message.clone()), "{before}{text}");
            }
        }
        assert_eq!(first_error(&format!("{}a: 1\n", surroundings[4])), (1, "a template, not a manifest".to_owned()));
    }
}
