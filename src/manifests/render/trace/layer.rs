//! A piece of YAML that is an input of a rendering, and that can locate each of its values in the user's files.

use std::sync::Arc;

use serde_json::Value;

use crate::manifests::render::sources::paths::ReadablePath;
use crate::yaml::{DocumentRange, Location, ScalarPart, SpanQuery, find_spans, parse_document, split_documents};

/// A line inside a string value, and optionally a column. Both are 1-based.
pub(crate) type LineAndColumn = (usize, Option<usize>);

/// A source of YAML, such as a file or an object, that can find the location at which a value is written.
pub(crate) trait YamlSource: Send + Sync {
    fn locate_value(&self, keys: &[String], line: Option<LineAndColumn>) -> Option<Location>;
}

/// A YAML document or a subtree of a document, together with its source.
#[derive(Clone)]
pub(crate) struct YamlLayer {
    pub(crate) value: Arc<Value>,
    /// The key path that the value is assigned to, as by `--set a.b=…` or a JSON patch; empty for the top level.
    pub(crate) target: Vec<String>,
    /// The source that the value is written in; `None` for a value from the command line.
    source: Option<Arc<dyn YamlSource>>,
    /// The key path from the root of `source` to the value.
    keys_from_root: Vec<String>,
}

impl YamlLayer {
    pub(crate) fn new(value: Arc<Value>, source: Option<Arc<dyn YamlSource>>) -> Self {
        Self { value, target: Vec::new(), source, keys_from_root: Vec::new() }
    }

    /// Reads the documents of a file. Each item of a top-level list becomes a separate layer.
    pub(crate) fn read_documents(file: &ReadablePath) -> Vec<Self> {
        file.read_text()
            .map(|text| parse_documents_into_layers(&text, &YamlTextLocation::File(file.display_name())))
            .unwrap_or_default()
    }

    /// Parses the documents in `text`, which is the original or edited content of `file`.
    pub(crate) fn parse_documents(text: &str, file: Arc<str>) -> Vec<Self> {
        parse_documents_into_layers(text, &YamlTextLocation::File(file))
    }

    /// Parses the YAML that is embedded in this string value; empty if the value is not a string.
    pub(crate) fn parse_embedded_yaml(&self) -> Vec<Self> {
        self.value
            .as_str()
            .map(|text| parse_documents_into_layers(text, &YamlTextLocation::String(self.clone())))
            .unwrap_or_default()
    }

    /// Returns the subtree at a `/`-separated key path; `None` if it is absent or null.
    pub(crate) fn subtree_at_path(&self, path: &str) -> Option<Self> {
        self.subtree_at_keys(&path.split('/').map(str::to_owned).collect::<Vec<_>>())
    }

    pub(crate) fn subtree_at_keys(&self, keys: &[String]) -> Option<Self> {
        let value = find_value_by_keys(&self.value, keys).filter(|value| !value.is_null())?;
        let above = [self.keys_from_root.as_slice(), keys].concat();
        Some(Self { keys_from_root: above, ..Self::new(Arc::new(value.clone()), self.source.clone()) })
    }

    /// Returns the items of the list at a `/`-separated key path; empty if there is no list.
    pub(crate) fn list_items_at(&self, path: &str) -> Vec<Self> {
        let Some(list) = self.subtree_at_path(path) else { return Vec::new() };
        let count = list.value.as_array().map_or(0, Vec::len);
        (0..count).filter_map(|index| list.subtree_at_path(&index.to_string())).collect()
    }

    /// Returns the scalar at a `/`-separated key path as text; empty if there is no scalar.
    pub(crate) fn scalar_text_at(&self, path: &str) -> String {
        self.value.pointer(&format!("/{path}")).and_then(scalar_to_string).unwrap_or_default()
    }

    /// Returns the key path from the root of the document to this value.
    pub(crate) fn key_path(&self) -> &[String] {
        &self.keys_from_root
    }

    /// Sets `target`, the key path that the value is assigned to, by splitting `path` at `separator`.
    pub(crate) fn assigned_to_key_path(self, path: &str, separator: char) -> Self {
        Self { target: path.split(separator).filter(|key| !key.is_empty()).map(str::to_owned).collect(), ..self }
    }

    /// Returns a layer with a different value and the same source location.
    pub(crate) fn with_value(&self, value: Value) -> Self {
        Self { value: Arc::new(value), ..self.clone() }
    }

    pub(crate) fn locate_value(&self, keys: &[String], line: Option<LineAndColumn>) -> Option<Location> {
        self.source.as_ref()?.locate_value(&[self.keys_from_root.as_slice(), keys].concat(), line)
    }
}

/// Returns the child of a map by its key, or of an array by its index.
pub(crate) fn child_by_key_or_index<'a>(value: &'a Value, key: &str) -> Option<&'a Value> {
    match value {
        Value::Array(items) => items.get(key.parse::<usize>().ok()?),
        _ => value.get(key),
    }
}

pub(crate) fn find_value_by_keys<'a>(value: &'a Value, keys: &[String]) -> Option<&'a Value> {
    keys.iter().try_fold(value, |value, key| child_by_key_or_index(value, key))
}

/// Returns a string, number or boolean as text; `None` for null, a list or a map.
pub(crate) fn scalar_to_string(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

#[derive(Clone)]
enum YamlTextLocation {
    File(Arc<str>),
    /// A string value inside other YAML, such as an inline patch.
    String(YamlLayer),
}

/// One document of a multi-document YAML text.
struct TextDocumentSource {
    text: Arc<str>,
    part: DocumentRange,
    holder: YamlTextLocation,
}

impl YamlSource for TextDocumentSource {
    fn locate_value(&self, keys: &[String], line: Option<LineAndColumn>) -> Option<Location> {
        let inside = line.map_or(ScalarPart::Whole, |(line, column)| ScalarPart::Line(line, column));
        let span = find_spans(self.text.as_bytes(), self.part, &[SpanQuery { keys: keys.to_vec(), inside }]).pop()?;
        match &self.holder {
            YamlTextLocation::File(file) => Some(Location { file: Arc::clone(file), span }),
            YamlTextLocation::String(outer) => {
                outer.locate_value(&[], Some((span.start.line, Some(span.start.column))))
            }
        }
    }
}

fn parse_documents_into_layers(text: &str, text_location: &YamlTextLocation) -> Vec<YamlLayer> {
    let (text, unnamed): (Arc<str>, Arc<str>) = (text.into(), Arc::from(""));
    let mut layers = Vec::new();
    for part in split_documents(text.as_bytes()) {
        let written: Arc<dyn YamlSource> =
            Arc::new(TextDocumentSource { text: Arc::clone(&text), part, holder: text_location.clone() });
        for item in parse_document(&unnamed, text.as_bytes(), part).items {
            let layer = YamlLayer::new(Arc::new(item.value), Some(Arc::clone(&written)));
            layers.push(YamlLayer { keys_from_root: item.path.to_key_strings(), ..layer });
        }
    }
    layers
}
