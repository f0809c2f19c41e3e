//! One Kubernetes object of a manifest. The parsed object is either kept in memory or parsed again on demand, because
//! most objects in a folder matter only if a workload refers to them.

use std::borrow::Cow;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, OnceLock};

use serde_json::{Map, Value};

use super::read_bounded::{read_file, read_range};
use crate::kubernetes::{ClientFacts, Kind, NamedClient, ObjectRef, json, parse_object};
use crate::patch::plan;
use crate::yaml::{Diagnostic, ItemRange, Part, Path, Position, Span, decode, read_part};

/// The placeholder file name of objects that were read from a cluster.
pub(super) static CLUSTER: LazyLock<Arc<str>> = LazyLock::new(|| Arc::from("the cluster"));

/// The prefix of the YAML comment that records which of a Kustomize overlay's `helmCharts` rendered an object.
pub(super) const CHART_NUMBER: &str = "# plimsoll chart: ";

/// One Kubernetes object from a manifest or a cluster, with the location from which it can be read again.
#[derive(Debug, Clone)]
pub(crate) struct Document {
    /// The name of the file as the user gave it, or [`super::read::STDIN`].
    pub(crate) file: Arc<str>,
    /// The line of the file on which the YAML document starts, counted from 1.
    pub(crate) line: usize,
    /// The object's kind and name, with the namespace that it has or was assigned.
    pub(crate) name: ObjectRef,
    /// True if the object has a `metadata.name`, and not only a `generateName` prefix.
    pub(super) is_named: bool,
    /// True if API servers still serve the `apiVersion` in which the object was written.
    pub(super) is_served: bool,
    /// True if a changed file affects the object, under `--changed` or `--before`.
    pub(super) is_reached: bool,
    /// The parsed object. If the object was not kept in memory, this is empty until first use.
    pub(super) value: OnceLock<Arc<Value>>,
    /// The hashes of a Service's selector labels, set only if the parsed Service was not kept in memory.
    pub(super) selector: Box<[u64]>,
    /// A workload's connections as a client, set only if the parsed workload was not kept in memory.
    pub(super) client: Option<Box<ClientFacts>>,
    /// The file or text from which the object was read.
    pub(super) source: Arc<Source>,
    /// The byte range of the object's YAML document within `source`.
    pub(super) part: Part,
    /// The path of the object within its YAML document, such as `items[3]` in a List.
    pub(super) path: Path,
}

/// The storage from which the text of a document can be read again.
#[derive(Debug)]
pub(crate) enum Source {
    /// A file on disk.
    File(PathBuf),
    /// Bytes that are already in memory.
    Held(Arc<[u8]>),
    /// The decoded text of standard input or of a large file.
    Text(String),
    /// One object of a cluster as JSON text, which takes a tenth of the memory of the parsed object.
    Packed(Box<str>),
    /// One item of a large List. The document's `part` and `path` are relative to the start of the item.
    Item(Box<ListItem>),
}

/// The location of one item within the text of a Kubernetes List.
#[derive(Debug)]
pub(crate) struct ListItem {
    pub(super) whole: Arc<Source>,
    pub(super) range: ItemRange,
    /// The line on which the List's YAML document begins.
    pub(super) list_line: usize,
    pub(super) index: usize,
}

impl Source {
    /// Returns the source's text as UTF-8 bytes; empty if the file can no longer be read.
    pub(super) fn read(&self) -> Cow<'_, [u8]> {
        match self {
            Self::Held(bytes) => Cow::Borrowed(bytes),
            Self::Text(text) => Cow::Borrowed(text.as_bytes()),
            Self::Packed(text) => Cow::Borrowed(text.as_bytes()),
            Self::File(path) => {
                let decoded = read_file(path).ok().and_then(|bytes| decode(bytes).ok());
                Cow::Owned(decoded.map(|(text, _)| text.into_bytes()).unwrap_or_default())
            }
            Self::Item(item) => item.whole.read_item(item.range),
        }
    }

    /// Returns the text of one item of a Kubernetes List in this source.
    pub(super) fn read_item(&self, item: ItemRange) -> Cow<'_, [u8]> {
        let range = item.start.byte..item.end;
        match self {
            Self::File(path) => Cow::Owned(read_range(path, range).unwrap_or_default()),
            _ => Cow::Borrowed(self.held_text().and_then(|text| text.as_bytes().get(range)).unwrap_or_default()),
        }
    }

    /// Returns the original text of the whole file, if that text is in memory.
    pub(super) fn held_text(&self) -> Option<&str> {
        match self {
            Self::Held(bytes) => str::from_utf8(bytes).ok(),
            Self::Text(text) => Some(text),
            Self::Item(item) => item.whole.held_text(),
            Self::File(_) | Self::Packed(_) => None,
        }
    }

    /// Returns the position in the file at which this source's text starts. Only a List item starts after the
    /// beginning.
    pub(super) fn start(&self) -> Position {
        if let Self::Item(item) = self { item.range.start } else { Position::START }
    }
}

impl Document {
    /// Creates a document for an object that was read from a cluster and so has no file.
    pub(super) fn of_cluster(object: Arc<Value>) -> Self {
        static NO_TEXT: LazyLock<Arc<Source>> = LazyLock::new(|| Arc::new(Source::Held(Arc::default())));
        Self {
            file: Arc::clone(&CLUSTER),
            line: 1,
            name: ObjectRef::of(&object),
            is_named: true,
            is_served: true,
            is_reached: false,
            value: OnceLock::from(object),
            selector: Box::default(),
            client: None,
            source: Arc::clone(&NO_TEXT),
            part: Part { start: 0, end: 0, line: 1 },
            path: Path::default(),
        }
    }

    /// Creates a document that stores a cluster's object as JSON text, and parses the text again on demand.
    pub(crate) fn packed(object: Arc<Value>) -> Self {
        let mut document = Self::of_cluster(object);
        document.unfold_plan();
        if let Ok(text) = serde_json::to_string(&**document.value()) {
            document.source = Arc::new(Source::Packed(text.as_str().into()));
            document.forget_tree();
        }
        document
    }

    /// Frees the parsed object if the document also stores the object as JSON text.
    pub(super) fn forget_tree(&mut self) {
        if self.value.get().is_some() && matches!(*self.source, Source::Packed(_)) {
            self.value.take();
        }
    }

    /// Returns true if the whole object is in memory, parsed or as JSON text, and false if only its name is.
    pub(super) fn is_kept(&self) -> bool {
        self.value.get().is_some() || matches!(*self.source, Source::Packed(_))
    }

    /// Returns the parsed object, reading and caching it if needed; JSON null if the object is no longer in its file.
    pub(crate) fn value(&self) -> &Arc<Value> {
        self.value.get_or_init(|| Arc::new(self.read_again()))
    }

    /// Returns the parsed object. If the object has to be read again, the result is not cached.
    pub(crate) fn peek(&self) -> Arc<Value> {
        self.value.get().map_or_else(|| Arc::new(self.read_again()), Arc::clone)
    }

    /// Reads the connections that a workload or CronJob makes as a client.
    pub(super) fn read_client(&self) -> NamedClient {
        match &self.client {
            Some(client) => NamedClient { name: self.name.clone(), client: ClientFacts::clone(client) },
            None => NamedClient::from_workload_or_summary(&self.peek()),
        }
    }

    /// Consumes the document and returns the parsed object.
    pub(crate) fn into_value(mut self) -> Arc<Value> {
        self.value.take().unwrap_or_else(|| Arc::new(self.read_again()))
    }

    /// Returns the line on which the object's YAML document starts, and the object's path within that document.
    pub(crate) fn address(&self) -> (usize, Path) {
        match &*self.source {
            Source::Item(item) => (item.list_line, Path::root("items").index(item.index)),
            _ => (self.part.line, self.path.clone()),
        }
    }

    /// Returns the template path from Helm's `# Source:` comment above the object, such as
    /// `shop/charts/redis/templates/a.yaml`.
    pub(crate) fn find_template(&self) -> Option<String> {
        self.find_comment("# Source: ")
    }

    /// Returns the number of the chart that rendered the object, among the `helmCharts` of its Kustomize overlay.
    pub(crate) fn find_chart_number(&self) -> Option<usize> {
        self.find_comment(CHART_NUMBER)?.parse().ok()
    }

    fn find_comment(&self, prefix: &str) -> Option<String> {
        let bytes = self.source.read();
        let text = std::str::from_utf8(self.part.slice(&bytes)).ok()?;
        text.lines().find_map(|line| line.strip_prefix(prefix)).map(|rest| rest.trim().to_owned())
    }

    fn read_again(&self) -> Value {
        if let Source::Packed(text) = &*self.source {
            return parse_object(text).unwrap_or_default();
        }

        let mut items = read_part(&self.file, &self.source.read(), self.part).items;
        let Some(mut item) = items.pop().filter(|item| items.is_empty() && item.path == self.path) else {
            return Value::Null;
        };
        upgrade_version(&mut item.value);
        put_into(&mut item.value, &self.name.namespace);
        if ObjectRef::of(&item.value) == self.name { item.value } else { Value::Null }
    }

    /// Expands a stored workload's plan annotation into its Pod template, so that the template matches the running
    /// Pods.
    pub(super) fn unfold_plan(&mut self) {
        if let Some(value) = self.value.get_mut().filter(|value| plan::has_plan(value)) {
            *value = plan::expand_plan_if_present(value);
        }
    }

    /// Assigns `namespace` to a namespaced object that has no namespace.
    pub(super) fn put_into(&mut self, namespace: &str) {
        if !self.name.namespace.is_empty() || Kind::of(&self.name).is_some_and(|kind| !kind.namespaced) {
            return;
        }
        namespace.clone_into(&mut self.name.namespace);
        self.client.take_if(|client| !client.mentions.is_empty()); // The cached client's hosts depend on the namespace.
        if let Some(value) = self.value.get_mut() {
            put_into(Arc::make_mut(value), namespace);
        }
    }

    /// Creates a diagnostic that points to the start of this document.
    pub(super) fn diagnostic(&self, message: String) -> Diagnostic {
        let start = Position { line: self.line, column: 1, byte: self.part.start };
        Diagnostic { message, ..Diagnostic::default() }.with_location(&self.file, Span::at(start))
    }
}

/// Returns a hash of each key-value pair in the label map at a JSON pointer.
pub(super) fn hash_labels(object: &Value, json_pointer: &str) -> Box<[u64]> {
    let labels = json::at(object, json_pointer).and_then(Value::as_object).into_iter().flatten();
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    labels.map(|(key, value)| hasher.hash_one((key, value.as_str()))).collect()
}

/// Replaces an `apiVersion` that is no longer served with its successor.
pub(super) fn upgrade_version(object: &mut Value) {
    let ObjectRef { api_version, kind, .. } = ObjectRef::of(object);
    if let Some(version) = Kind::successor(&api_version, &kind)
        && let Some(fields) = object.as_object_mut()
    {
        fields.insert("apiVersion".to_owned(), version.into());
    }
}

fn put_into(object: &mut Value, namespace: &str) {
    if namespace.is_empty() {
        return;
    }
    let Some(object) = object.as_object_mut() else { return };
    let metadata = object.entry("metadata").or_insert_with(|| Value::Object(Map::new()));
    if let Some(metadata) = metadata.as_object_mut() {
        metadata.insert("namespace".to_owned(), namespace.into());
    }
}
