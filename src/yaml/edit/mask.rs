//! Redacts secret values in the text of a YAML document. Every line keeps its line number.

use std::collections::BTreeSet;

use serde_json::Value;
use serde_saphyr::granit_parser::ScalarStyle;

use super::layout::format_scalar;
use super::lines::{Splice, apply_splices, line_indentation};
use super::node::{Scalar, SourceNode, SourceNodeKind, SourceTree};

/// Redacts a YAML text: `redact` maps the document's JSON value to its redacted form, and each changed scalar is
/// rewritten. A scalar whose lines can't be rewritten one by one gets `placeholder` on each line. Returns `None` if the
/// text is not exactly one document.
pub(crate) fn redact_document(text: &str, placeholder: &str, redact: &dyn Fn(&Value) -> Value) -> Option<String> {
    let root = SourceTree::parse(text)?.root;
    let redacted = redact(&node_to_json_with_unresolved_scalars(&root));
    let mut mask = YamlRedactor { text, placeholder, secret_anchors: BTreeSet::new(), splices: Vec::new() };
    // An anchor may be visited before the alias that marks it as secret, so a second pass may be needed.
    mask.redact_node(&root, &redacted, false);
    if !mask.secret_anchors.is_empty() {
        mask.splices.clear();
        mask.redact_node(&root, &redacted, false);
    }
    apply_splices(text, mask.splices)
}

/// Converts a node to JSON, in which an alias is the string `*` and every scalar but a boolean is a string.
fn node_to_json_with_unresolved_scalars(node: &SourceNode) -> Value {
    match &node.kind {
        SourceNodeKind::Scalar(scalar) if node.range.is_empty() && scalar.header.is_none() => Value::Null,
        SourceNodeKind::Scalar(scalar) => {
            scalar.text.parse::<bool>().map_or_else(|_| Value::from(&*scalar.text), Value::from)
        }
        SourceNodeKind::Alias(_) => Value::from("*"),
        SourceNodeKind::Mapping(entries, _) => entries
            .iter()
            .map(|(key, value)| (key.scalar_text(), node_to_json_with_unresolved_scalars(value)))
            .collect(),
        SourceNodeKind::Sequence(items, _) => items.iter().map(node_to_json_with_unresolved_scalars).collect(),
    }
}

struct YamlRedactor<'a> {
    text: &'a str,
    placeholder: &'a str,
    secret_anchors: BTreeSet<usize>,
    splices: Vec<Splice>,
}

impl YamlRedactor<'_> {
    fn redact_node(&mut self, node: &SourceNode, redacted: &Value, is_wholly_secret: bool) {
        let is_wholly_secret = is_wholly_secret || self.secret_anchors.contains(&node.anchor);
        match &node.kind {
            SourceNodeKind::Mapping(entries, _) => {
                // `redacted` has only the last value of a duplicate key, so the earlier values are treated as secret.
                let mut later_keys = BTreeSet::new();
                for (key, value) in entries.iter().rev() {
                    let is_replaced = !later_keys.insert(key.scalar_text());
                    self.redact_node(value, &redacted[key.scalar_text()], is_wholly_secret || is_replaced);
                }
            }
            SourceNodeKind::Sequence(items, _) => {
                for (index, item) in items.iter().enumerate() {
                    self.redact_node(item, &redacted[index], is_wholly_secret);
                }
            }
            SourceNodeKind::Alias(anchor) if *redacted != "*" => drop(self.secret_anchors.insert(*anchor)),
            SourceNodeKind::Scalar(scalar)
                if !node.range.is_empty()
                    && (is_wholly_secret || node_to_json_with_unresolved_scalars(node) != *redacted) =>
            {
                let written = self.text.get(node.range.clone()).unwrap_or_default();
                let masked = redacted
                    .as_str()
                    .filter(|_| !is_wholly_secret)
                    .and_then(|redacted| format_redacted_scalar_keeping_line_count(written, scalar, redacted));
                self.splices
                    .push((node.range.clone(), masked.unwrap_or_else(|| self.replace_lines_with_placeholder(written))));
            }
            SourceNodeKind::Alias(_) | SourceNodeKind::Scalar(_) => {}
        }
    }

    fn replace_lines_with_placeholder(&self, source_text: &str) -> String {
        let lines =
            source_text.split('\n').map(|line| format!("{}{}", line_indentation(line, line.len()), self.placeholder));
        lines.collect::<Vec<_>>().join("\n")
    }
}

/// Formats `redacted` as the replacement for a scalar's source text; `None` if the replacement can't have the same
/// number of lines.
fn format_redacted_scalar_keeping_line_count(source_text: &str, scalar: &Scalar, redacted: &str) -> Option<String> {
    match scalar.style {
        ScalarStyle::Literal if redacted.split('\n').count() == scalar.text.split('\n').count() => {
            let pairs = scalar.text.split('\n').zip(redacted.split('\n')).skip_while(|(line, _)| line.is_empty());
            let mut lines = Vec::new();
            for (source_text, (line, redacted)) in source_text.split('\n').zip(pairs) {
                let indent = line_indentation(source_text, source_text.len());
                lines.push(if line == redacted {
                    source_text.to_owned()
                } else {
                    format!("{indent}{}", redacted.trim_start())
                });
            }
            (lines.len() == source_text.split('\n').count()).then(|| lines.join("\n"))
        }
        _ if source_text.contains('\n') => None,
        ScalarStyle::Plain if !redacted.contains('\n') => Some(redacted.to_owned()),
        style => Some(format_scalar(&Value::from(redacted), style)),
    }
}
