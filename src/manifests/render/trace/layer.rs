//! A piece of YAML that is an input of a rendering, and that can locate each of its values in the user's files.

use std::sync::Arc;

use serde_json::Value;

use crate::manifests::render::sources::paths::Named;
use crate::yaml::{Inside, Location, Part, Wanted, find_spans, read_part, split_parts};

/// A line inside a string value, and optionally a column. Both are 1-based.
pub(crate) type Line = (usize, Option<usize>);

/// A source of YAML, such as a file or an object, that can find the location at which a value is written.
pub(crate) trait Written: Send + Sync {
    fn locate(&self, keys: &[String], line: Option<Line>) -> Option<Location>;
}

/// A YAML document or a subtree of a document, together with its source.
#[derive(Clone)]
pub(crate) struct Layer {
    pub(crate) value: Arc<Value>,
    /// The key path that the value is assigned to, as by `--set a.b=…` or a JSON patch.
    pub(crate) target: Vec<String>,
    /// The source that the value is written in; `None` for a value from the command line.
    written: Option<Arc<dyn Written>>,
    /// The key path from the root of `source` to the value.
    above: Vec<String>,
}

impl Layer {
    pub(crate) fn new(value: Arc<Value>, written: Option<Arc<dyn Written>>) -> Self {
        Self { value, target: Vec::new(), written, above: Vec::new() }
    }

    /// Reads the documents of a file. Each item of a top-level list becomes a separate layer.
    pub(crate) fn of_file(file: &Named) -> Vec<Self> {
        file.read().map(|text| parse(&text, &Holder::File(file.label()))).unwrap_or_default()
    }

    /// Parses the documents in `text`, which is the original or edited content of `file`.
    pub(crate) fn of_text(text: &str, file: Arc<str>) -> Vec<Self> {
        parse(text, &Holder::File(file))
    }

    /// Parses the YAML that is embedded in this string value; empty if the value is not a string.
    pub(crate) fn embedded(&self) -> Vec<Self> {
        self.value.as_str().map(|text| parse(text, &Holder::String(self.clone()))).unwrap_or_default()
    }

    /// Returns the subtree at a `/`-separated key path; `None` if it is absent or null.
    pub(crate) fn below(&self, path: &str) -> Option<Self> {
        self.below_keys(&path.split('/').map(str::to_owned).collect::<Vec<_>>())
    }

    pub(crate) fn below_keys(&self, keys: &[String]) -> Option<Self> {
        let value = find(&self.value, keys).filter(|value| !value.is_null())?;
        let above = [self.above.as_slice(), keys].concat();
        Some(Self { keys_from_root: above, ..Self::new(Arc::new(value.clone()), self.written.clone()) })
    }

    /// Returns the items of the list under `path`.
    pub(crate) fn items(&self, path: &str) -> Vec<Self> {
        let Some(list) = self.below(path) else { return Vec::new() };
        let count = list.value.as_array().map_or(0, Vec::len);
        (0..count).filter_map(|index| list.below(&index.to_string())).collect()
    }

    /// Returns the scalar under `path` as text; empty if there is none.
    pub(crate) fn text(&self, path: &str) -> String {
        self.value.pointer(&format!("/{path}")).and_then(scalar).unwrap_or_default()
    }

    /// Returns the key path from the root of the document to this value.
    pub(crate) fn keys(&self) -> &[String] {
        &self.above
    }

    /// Sets `target`, the key path that the value is assigned to, by splitting `path` at `separator`.
    pub(crate) fn assigned_to(self, path: &str, separator: char) -> Self {
        Self { target: path.split(separator).filter(|key| !key.is_empty()).map(str::to_owned).collect(), ..self }
    }

    /// Returns a layer with a different value and the same source location.
    pub(crate) fn with_value(&self, value: Value) -> Self {
        Self { value: Arc::new(value), ..self.clone() }
    }

    pub(crate) fn locate(&self, keys: &[String], line: Option<Line>) -> Option<Location> {
        self.written.as_ref()?.locate(&[self.above.as_slice(), keys].concat(), line)
    }
}

/// Returns the child of a map by its key, or of an array by its index.
pub(crate) fn child<'a>(value: &'a Value, key: &str) -> Option<&'a Value> {
    match value {
        Value::Array(items) => items.get(key.parse::<usize>().ok()?),
        _ => value.get(key),
    }
}

pub(crate) fn find<'a>(value: &'a Value, keys: &[String]) -> Option<&'a Value> {
    keys.iter().try_fold(value, |value, key| child(value, key))
}

/// Returns a string, number or boolean as text.
pub(crate) fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

#[derive(Clone)]
enum Holder {
    File(Arc<str>),
    /// A string value inside other YAML, such as an inline patch.
    String(Layer),
}

/// One document of a multi-document YAML text.
struct InText {
    text: Arc<str>,
    part: Part,
    holder: Holder,
}

impl Written for InText {
    fn locate(&self, keys: &[String], line: Option<Line>) -> Option<Location> {
        let inside = line.map_or(Inside::Whole, |(line, column)| Inside::Line(line, column));
        let span = find_spans(self.text.as_bytes(), self.part, &[Wanted { keys: keys.to_vec(), inside }]).pop()?;
        match &self.holder {
            Holder::File(file) => Some(Location { file: Arc::clone(file), span }),
            Holder::String(outer) => outer.locate(&[], Some((span.start.line, Some(span.start.column)))),
        }
    }
}

fn parse(text: &str, holder: &Holder) -> Vec<Layer> {
    let (text, unnamed): (Arc<str>, Arc<str>) = (text.into(), Arc::from(""));
    let mut layers = Vec::new();
    for part in split_parts(text.as_bytes()) {
        let written: Arc<dyn Written> = Arc::new(InText { text: Arc::clone(&text), part, holder: holder.clone() });
        for item in read_part(&unnamed, text.as_bytes(), part).items {
            let layer = Layer::new(Arc::new(item.value), Some(Arc::clone(&written)));
            layers.push(Layer { above: item.path.keys(), ..layer });
        }
    }
    layers
}
