//! Formats new values in the style of the YAML or JSON document into which they are inserted.

use serde_json::Value;
use serde_saphyr::granit_parser::{ScalarStyle, StructureStyle};

use super::lines::{is_first_on_line, line_indentation, line_text_before_offset, text_after, text_before};
use super::node::{SourceNode, SourceNodeKind};
use crate::yaml::build::parse_yaml;

/// The formatting conventions of a YAML or JSON document, such as its indentation.
pub(super) struct DocumentStyle {
    /// True if the document is JSON, so that all strings get double quotes.
    pub(super) is_json: bool,
    /// True if a space follows `:` and `,` in flow collections.
    is_spaced: bool,
    /// The white space of one level of indentation in the document, such as two spaces.
    pub(super) indent_step: String,
    /// The number of columns by which the dash of a list item is indented under its key.
    dash_indent: usize,
}

/// The line break and indentation with which a new value is written.
#[derive(Clone, Copy)]
pub(super) struct LineFormat<'a> {
    pub(super) newline: &'a str,
    pub(super) indent: &'a str,
    /// True if the new value may be written as a block scalar (`|`); false if the text after it could be parsed as part
    /// of that block.
    pub(super) allows_block: bool,
}

impl DocumentStyle {
    pub(super) fn detect(text: &str, root: &SourceNode) -> Self {
        let first_key = find_first_key(root);
        let is_quoted =
            first_key.and_then(SourceNode::as_scalar).is_some_and(|key| key.style == ScalarStyle::DoubleQuoted);
        let is_json = is_quoted && text_after(text, root.range.start).starts_with(['{', '[']);
        let is_spaced = !is_json
            || first_key.is_some_and(|key| text_after(text, key.range.end).starts_with([' ', '\t']))
            || first_key.is_some_and(|key| text_after(text, key.range.end).starts_with(": "));
        let (mut step, mut dash_indent) = (None, None);
        detect_indentation(text, root, &mut step, &mut dash_indent);
        Self {
            is_json,
            is_spaced,
            indent_step: step.unwrap_or_else(|| "  ".to_owned()),
            dash_indent: dash_indent.unwrap_or(0),
        }
    }

    pub(super) fn comma_separator(&self) -> &'static str {
        if self.is_spaced { ", " } else { "," }
    }

    /// Formats a value in flow style (`{…}`, `[…]`): on one line, or with one member per line if `lines` is `Some`.
    pub(super) fn format_flow_value(&self, value: &Value, style: ScalarStyle, lines: Option<LineFormat>) -> String {
        let indent = lines.map(|lines| format!("{}{}", lines.indent, self.indent_step)).unwrap_or_default();
        let inner = lines.map(|lines| LineFormat { indent: &indent, ..lines });
        let (open, members, close): (_, Vec<String>, _) = match value {
            Value::Object(map) => {
                ('{', map.iter().map(|member| self.format_flow_entry(member, style, inner)).collect(), '}')
            }
            Value::Array(items) => {
                ('[', items.iter().map(|item| self.format_flow_value(item, style, inner)).collect(), ']')
            }
            _ => return format_scalar(value, if self.is_json { ScalarStyle::DoubleQuoted } else { style }),
        };
        match lines.filter(|_| !members.is_empty()) {
            Some(LineFormat { newline, indent: outer, .. }) => {
                let members = members.join(&format!(",{newline}{indent}"));
                format!("{open}{newline}{indent}{members}{newline}{outer}{close}")
            }
            None => format!("{open}{}{close}", members.join(self.comma_separator())),
        }
    }

    /// Formats `key: value` for a flow mapping.
    pub(super) fn format_flow_entry(
        &self,
        member: (&String, &Value),
        style: ScalarStyle,
        lines: Option<LineFormat>,
    ) -> String {
        let key =
            format_string_scalar(member.0, if self.is_json { ScalarStyle::DoubleQuoted } else { ScalarStyle::Plain });
        format!("{key}:{}{}", if self.is_spaced { " " } else { "" }, self.format_flow_value(member.1, style, lines))
    }

    /// Formats `key: value` for a block mapping whose keys are at `lines.indent`. The first line is not indented.
    pub(super) fn format_block_entry(&self, key: &str, value: &Value, lines: LineFormat) -> String {
        format!("{}:{}", format_string_scalar(key, ScalarStyle::Plain), self.format_value_after_colon(value, lines))
    }

    /// Formats the text that follows the colon of a block mapping's key. The key is indented by `lines.indent`.
    pub(super) fn format_value_after_colon(&self, value: &Value, lines: LineFormat) -> String {
        let step = if value.is_array() { " ".repeat(self.dash_indent) } else { self.indent_step.clone() };
        let indent = format!("{}{step}", lines.indent);
        let gap = if is_non_empty_collection(value) { format!("{}{indent}", lines.newline) } else { " ".to_owned() };
        format!("{gap}{}", self.format_block_value(value, ScalarStyle::Plain, LineFormat { indent: &indent, ..lines }))
    }

    /// Formats an item of a block sequence whose dashes are at `lines.indent`. `dash` includes the spaces after the
    /// dash.
    pub(super) fn format_block_item(&self, dash: &str, value: &Value, style: ScalarStyle, lines: LineFormat) -> String {
        let indent = format!("{}{}", lines.indent, " ".repeat(dash.len()));
        format!("{dash}{}", self.format_block_value(value, style, LineFormat { indent: &indent, ..lines }))
    }

    fn format_block_value(&self, value: &Value, style: ScalarStyle, lines: LineFormat) -> String {
        let rows: Vec<String> = match value {
            Value::Object(map) if !map.is_empty() => {
                map.iter().map(|(key, value)| self.format_block_entry(key, value, lines)).collect()
            }
            Value::Array(items) if !items.is_empty() => {
                items.iter().map(|item| self.format_block_item("- ", item, ScalarStyle::Plain, lines)).collect()
            }
            Value::String(text) if lines.allows_block && can_be_literal_block(text) => {
                return format_literal_block(text, lines);
            }
            _ => return format_scalar(value, style),
        };
        rows.join(&format!("{}{}", lines.newline, lines.indent))
    }
}

/// Formats a value as block-style YAML, without a final line break. A list is indented under its key by `dash_indent`
/// columns.
pub(crate) fn format_as_block_yaml(value: &Value, dash_indent: usize) -> String {
    let layout = DocumentStyle { is_json: false, is_spaced: true, indent_step: "  ".to_owned(), dash_indent };
    layout.format_block_value(value, ScalarStyle::Plain, LineFormat { newline: "\n", indent: "", allows_block: true })
}

/// Returns true for a mapping or sequence that is not empty.
pub(super) fn is_non_empty_collection(value: &Value) -> bool {
    value.as_object().is_some_and(|map| !map.is_empty()) || value.as_array().is_some_and(|items| !items.is_empty())
}

/// Formats a scalar on one line. A string gets the quoting `style` if that preserves its value, else double quotes.
pub(super) fn format_scalar(value: &Value, style: ScalarStyle) -> String {
    value.as_str().map_or_else(|| value.to_string(), |text| format_string_scalar(text, style))
}

fn format_string_scalar(text: &str, style: ScalarStyle) -> String {
    match style {
        ScalarStyle::SingleQuoted if !text.contains(char::is_control) => format!("'{}'", text.replace('\'', "''")),
        ScalarStyle::Plain | ScalarStyle::Literal | ScalarStyle::Folded if can_be_unquoted(text) => text.to_owned(),
        _ => Value::from(text).to_string(),
    }
}

/// Returns true if a string can be written without quotes in any context. `yes`, `0755` and `a, b` need quotes.
pub(super) fn can_be_unquoted(text: &str) -> bool {
    // Other YAML parsers read a string of digits and dashes as a date.
    has_only_characters_safe_without_quotes(text)
        && !text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-')
        && text.contains(|letter: char| letter.is_ascii_alphanumeric())
        && parse_yaml(&format!("a: {text}"))
            .is_ok_and(|built| built.values.first().is_some_and(|read| read["a"] == text))
}

/// Returns true if `text` has no character with a special meaning inside an unquoted YAML scalar.
pub(super) fn has_only_characters_safe_without_quotes(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_./=+".contains(&byte))
}

pub(super) fn can_be_literal_block(text: &str) -> bool {
    text.contains('\n')
        && !text.starts_with(char::is_whitespace)
        && text.len() - text.trim_end().len() == usize::from(text.ends_with('\n'))
        && !text.contains(|letter: char| letter.is_control() && letter != '\n')
}

fn format_literal_block(text: &str, lines: LineFormat) -> String {
    let mut printed = if text.ends_with('\n') { "|" } else { "|-" }.to_owned();
    for line in text.lines() {
        printed.extend([lines.newline, if line.is_empty() { "" } else { lines.indent }, line]);
    }
    printed
}

fn find_first_key<'n, 'a>(node: &'n SourceNode<'a>) -> Option<&'n SourceNode<'a>> {
    match &node.kind {
        SourceNodeKind::Mapping(entries, _) => entries.first().map(|(key, _)| key),
        SourceNodeKind::Sequence(items, _) => find_first_key(items.first()?),
        SourceNodeKind::Scalar(_) | SourceNodeKind::Alias(_) => None,
    }
}

/// Sets `indent_step` from the first nested mapping, and `dash_indent` from the first block sequence.
fn detect_indentation(
    text: &str,
    node: &SourceNode,
    indent_step: &mut Option<String>,
    dash_indent: &mut Option<usize>,
) {
    let entries = match &node.kind {
        SourceNodeKind::Mapping(entries, _) => entries,
        SourceNodeKind::Sequence(items, _) => {
            return items.iter().for_each(|item| detect_indentation(text, item, indent_step, dash_indent));
        }
        SourceNodeKind::Scalar(_) | SourceNodeKind::Alias(_) => return,
    };
    for (key, value) in entries {
        let nested = match &value.kind {
            SourceNodeKind::Mapping(..) if indent_step.is_none() => {
                find_first_key(value).map(|first| first.range.start)
            }
            SourceNodeKind::Sequence(_, StructureStyle::Block) if dash_indent.is_none() => {
                let column = line_text_before_offset(text, key.range.start).len();
                *dash_indent = line_indentation(text, value.range.start).len().checked_sub(column);
                None
            }
            _ => None,
        };
        if let Some(nested) = nested.filter(|nested| is_first_on_line(text, *nested)) {
            let indent = line_text_before_offset(text, nested);
            let length = indent.len().saturating_sub(line_text_before_offset(text, key.range.start).len());
            *indent_step = Some(text_before(indent, length).to_owned()).filter(|indent_step| !indent_step.is_empty());
        }
        detect_indentation(text, value, indent_step, dash_indent);
    }
}
