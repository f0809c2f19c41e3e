//! Redacts secret values in the text of a YAML document. Every line keeps its line number.

use std::collections::BTreeSet;

use serde_json::Value;
use serde_saphyr::granit_parser::ScalarStyle;

use super::layout::print_scalar;
use super::lines::{Splice, apply_splices, indentation};
use super::node::{Node, Outline, Scalar, Shape};

/// Rewrites each scalar of the text to the value that `redact` gives it. Writes `placeholder` if that can't be done
/// line by line. Returns `None` if the text is not exactly one document.
pub(crate) fn mask_document(text: &str, placeholder: &str, redact: fn(&Value) -> Value) -> Option<String> {
    let root = Outline::parse(text)?.root;
    let redacted = redact(&to_value(&root));
    let mut mask = Mask { text, placeholder, secret_anchors: BTreeSet::new(), splices: Vec::new() };
    // An anchor may be visited before the alias that marks it as secret, so a second pass may be needed.
    mask.visit(&root, &redacted, false);
    if !mask.secret_anchors.is_empty() {
        mask.splices.clear();
        mask.visit(&root, &redacted, false);
    }
    apply_splices(text, mask.splices)
}

/// Converts a node to JSON, in which an alias is the string `*` and every scalar but a boolean is a string.
fn to_value(node: &Node) -> Value {
    match &node.shape {
        Shape::Scalar(scalar) if node.range.is_empty() && scalar.header.is_none() => Value::Null,
        Shape::Scalar(scalar) => scalar.text.parse::<bool>().map_or_else(|_| Value::from(&*scalar.text), Value::from),
        Shape::Alias(_) => Value::from("*"),
        Shape::Mapping(entries, _) => entries.iter().map(|(key, value)| (key.text(), to_value(value))).collect(),
        Shape::Sequence(items, _) => items.iter().map(to_value).collect(),
    }
}

struct Mask<'a> {
    text: &'a str,
    hidden: &'a str,
    secret_anchors: BTreeSet<usize>,
    splices: Vec<Splice>,
}

impl Mask<'_> {
    fn visit(&mut self, node: &Node, redacted: &Value, is_secret: bool) {
        let is_secret = is_secret || self.secret_anchors.contains(&node.anchor);
        match &node.shape {
            Shape::Mapping(entries, _) => {
                // `redacted` has only the last value of a duplicate key, so the earlier values are treated as secret.
                let mut later_keys = BTreeSet::new();
                for (key, value) in entries.iter().rev() {
                    let is_replaced = !later_keys.insert(key.text());
                    self.visit(value, &redacted[key.text()], is_secret || is_replaced);
                }
            }
            Shape::Sequence(items, _) => {
                for (index, item) in items.iter().enumerate() {
                    self.visit(item, &redacted[index], is_secret);
                }
            }
            Shape::Alias(anchor) if *redacted != "*" => drop(self.secret_anchors.insert(*anchor)),
            Shape::Scalar(scalar) if !node.range.is_empty() && (is_secret || to_value(node) != *redacted) => {
                let written = self.text.get(node.range.clone()).unwrap_or_default();
                let masked =
                    redacted.as_str().filter(|_| !is_secret).and_then(|redacted| show(written, scalar, redacted));
                self.splices.push((node.range.clone(), masked.unwrap_or_else(|| self.hide_lines(written))));
            }
            Shape::Alias(_) | Shape::Scalar(_) => {}
        }
    }

    fn hide_lines(&self, source_text: &str) -> String {
        let lines = source_text.split('\n').map(|line| format!("{}{}", indentation(line, line.len()), self.hidden));
        lines.collect::<Vec<_>>().join("\n")
    }
}

/// Formats `redacted` as the replacement for a scalar's source text; `None` unless their lines correspond.
fn show(source_text: &str, scalar: &Scalar, redacted: &str) -> Option<String> {
    match scalar.style {
        ScalarStyle::Literal if redacted.split('\n').count() == scalar.text.split('\n').count() => {
            let pairs = scalar.text.split('\n').zip(redacted.split('\n')).skip_while(|(line, _)| line.is_empty());
            let mut lines = Vec::new();
            for (source_text, (line, redacted)) in source_text.split('\n').zip(pairs) {
                let indent = indentation(source_text, source_text.len());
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
        style => Some(print_scalar(&Value::from(redacted), style)),
    }
}
