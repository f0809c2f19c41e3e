//! Hides values in the text of a document. Every line keeps its number.

use std::collections::BTreeSet;

use serde_json::Value;
use serde_saphyr::granit_parser::ScalarStyle;

use super::layout::print_scalar;
use super::lines::{Splice, apply_splices, indentation};
use super::node::{Node, Outline, Scalar, Shape};

/// Shows each scalar as `hide` leaves it in the document's tree, and writes `hidden` where that can't be done line by line.
/// Returns `None` if the text is not one document.
pub(crate) fn mask_document(text: &str, hidden: &str, hide: fn(&Value) -> Value) -> Option<String> {
    let root = Outline::read(text)?.root;
    let shown = hide(&to_value(&root));
    let mut mask = Mask { text, hidden, secret_anchors: BTreeSet::new(), splices: Vec::new() };
    // An anchor may be visited before the alias that makes it a secret.
    mask.visit(&root, &shown, false);
    if !mask.secret_anchors.is_empty() {
        mask.splices.clear();
        mask.visit(&root, &shown, false);
    }
    apply_splices(text, mask.splices)
}

/// Builds a tree in which an alias is `*`, and every scalar but a boolean is a string.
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
    fn visit(&mut self, node: &Node, shown: &Value, is_secret: bool) {
        let is_secret = is_secret || self.secret_anchors.contains(&node.anchor);
        match &node.shape {
            Shape::Mapping(entries, _) => {
                // The tree has only the last of duplicate keys, so the others are not known to be harmless.
                let mut later_keys = BTreeSet::new();
                for (key, value) in entries.iter().rev() {
                    let is_replaced = !later_keys.insert(key.text());
                    self.visit(value, &shown[key.text()], is_secret || is_replaced);
                }
            }
            Shape::Sequence(items, _) => {
                for (index, item) in items.iter().enumerate() {
                    self.visit(item, &shown[index], is_secret);
                }
            }
            Shape::Alias(anchor) if *shown != "*" => drop(self.secret_anchors.insert(*anchor)),
            Shape::Scalar(scalar) if !node.range.is_empty() && (is_secret || to_value(node) != *shown) => {
                let written = self.text.get(node.range.clone()).unwrap_or_default();
                let masked = shown.as_str().filter(|_| !is_secret).and_then(|shown| show(written, scalar, shown));
                self.splices.push((node.range.clone(), masked.unwrap_or_else(|| self.hide_lines(written))));
            }
            Shape::Alias(_) | Shape::Scalar(_) => {}
        }
    }

    fn hide_lines(&self, written: &str) -> String {
        let lines = written.split('\n').map(|line| format!("{}{}", indentation(line, line.len()), self.hidden));
        lines.collect::<Vec<_>>().join("\n")
    }
}

/// Prints `shown` in the place of a scalar; `None` unless their lines correspond.
fn show(written: &str, scalar: &Scalar, shown: &str) -> Option<String> {
    match scalar.style {
        ScalarStyle::Literal if shown.split('\n').count() == scalar.text.split('\n').count() => {
            let pairs = scalar.text.split('\n').zip(shown.split('\n')).skip_while(|(line, _)| line.is_empty());
            let mut lines = Vec::new();
            for (written, (line, shown)) in written.split('\n').zip(pairs) {
                let indent = indentation(written, written.len());
                lines.push(if line == shown { written.to_owned() } else { format!("{indent}{}", shown.trim_start()) });
            }
            (lines.len() == written.split('\n').count()).then(|| lines.join("\n"))
        }
        _ if written.contains('\n') => None,
        ScalarStyle::Plain if !shown.contains('\n') => Some(shown.to_owned()),
        style => Some(print_scalar(&Value::from(shown), style)),
    }
}
