//! One object of a manifest. Its tree is either kept, or read again when somebody asks: of the many objects of a folder
//! only those matter that a workload names.

use std::borrow::Cow;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, OnceLock};

use serde_json::{Map, Value};

use super::read_bounded::{read_file, read_range};
use crate::kubernetes::{Client, Kind, NamedClient, ObjectRef, json, parse_object};
use crate::patch::plan;
use crate::yaml::{Diagnostic, ItemRange, Part, Path, Position, Span, decode, read_part};

/// The name that stands for the file of a cluster's objects.
pub(super) static CLUSTER: LazyLock<Arc<str>> = LazyLock::new(|| Arc::from("the cluster"));

/// Begins the comment that says which of an overlay's `helmCharts` has made an object.
pub(super) const CHART_NUMBER: &str = "# plimsoll chart: ";

/// One object of a manifest.
#[derive(Debug, Clone)]
pub(crate) struct Document {
    /// The file as it was named, or [`super::read::STDIN`].
    pub(crate) file: Arc<str>,
    /// The line on which its document starts, from 1.
    pub(crate) line: usize,
    /// Its name, in the namespace that it was put into.
    pub(crate) name: ObjectRef,
    /// Whether it has a name, and not only the start of one.
    pub(super) is_named: bool,
    /// Whether API servers still serve the version in which it is written.
    pub(super) is_served: bool,
    /// Whether a changed file reaches it, under `--changed` or `--before`.
    pub(super) is_reached: bool,
    /// The object; nothing as long as nobody has asked for one that was not kept.
    pub(super) value: OnceLock<Arc<Value>>,
    /// The hashes of the labels in the selector of a Service that was not kept.
    pub(super) selector: Box<[u64]>,
    /// The connections of a workload that was not kept.
    pub(super) client: Option<Box<Client>>,
    /// What it was read from.
    pub(super) source: Arc<Source>,
    /// The piece of the source.
    pub(super) part: Part,
    /// Where it is in that piece: `items[3]` in a List.
    pub(super) path: Path,
}

/// Where a text can be read again.
#[derive(Debug)]
pub(crate) enum Source {
    /// A file.
    File(PathBuf),
    /// Texts that are in memory anyway.
    Held(Arc<[u8]>),
    /// The decoded text of standard input or of a large file.
    Text(String),
    /// One object of a cluster as JSON, which takes a tenth of the memory of its tree.
    Packed(Box<str>),
    /// One item of a large List. Its document's part and path count from the start of the item.
    Item(Box<ListItem>),
}

/// The place of an item in the text that holds its List.
#[derive(Debug)]
pub(crate) struct ListItem {
    pub(super) whole: Arc<Source>,
    pub(super) range: ItemRange,
    /// The line on which the List's part begins.
    pub(super) list_line: usize,
    pub(super) index: usize,
}

impl Source {
    /// Its text as UTF-8; none where the file is gone since.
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

    /// Returns the text of one item of a List in it.
    pub(super) fn read_item(&self, item: ItemRange) -> Cow<'_, [u8]> {
        let range = item.start.byte..item.end;
        match self {
            Self::File(path) => Cow::Owned(read_range(path, range).unwrap_or_default()),
            _ => Cow::Borrowed(self.held_text().and_then(|text| text.as_bytes().get(range)).unwrap_or_default()),
        }
    }

    /// Returns the text of the whole file, if it is in memory as it was written.
    pub(super) fn held_text(&self) -> Option<&str> {
        match self {
            Self::Held(bytes) => str::from_utf8(bytes).ok(),
            Self::Text(text) => Some(text),
            Self::Item(item) => item.whole.held_text(),
            Self::File(_) | Self::Packed(_) => None,
        }
    }

    /// Returns the position of its text in the file.
    pub(super) fn start(&self) -> Position {
        if let Self::Item(item) = self { item.range.start } else { Position::START }
    }
}

impl Document {
    /// An object of a cluster: it is in no file.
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

    /// Keeps an object of a cluster as text until somebody asks for it.
    pub(crate) fn packed(object: Arc<Value>) -> Self {
        let mut document = Self::of_cluster(object);
        document.unfold_plan();
        if let Ok(text) = serde_json::to_string(&**document.value()) {
            document.source = Arc::new(Source::Packed(text.as_str().into()));
            document.forget_tree();
        }
        document
    }

    /// Frees the tree of a packed object.
    pub(super) fn forget_tree(&mut self) {
        if self.value.get().is_some() && matches!(*self.source, Source::Packed(_)) {
            self.value.take();
        }
    }

    /// Returns false if only its name is in memory.
    pub(super) fn is_kept(&self) -> bool {
        self.value.get().is_some() || matches!(*self.source, Source::Packed(_))
    }

    /// The object, read again where it was not kept; null where it is gone since.
    pub(crate) fn value(&self) -> &Arc<Value> {
        self.value.get_or_init(|| Arc::new(self.read_again()))
    }

    /// Returns the object without keeping it in memory.
    pub(crate) fn peek(&self) -> Arc<Value> {
        self.value.get().map_or_else(|| Arc::new(self.read_again()), Arc::clone)
    }

    /// Reads the connections of a workload or CronJob.
    pub(super) fn read_client(&self) -> NamedClient {
        match &self.client {
            Some(client) => NamedClient { name: self.name.clone(), client: Client::clone(client) },
            None => NamedClient::read(&self.peek()),
        }
    }

    /// The object, for whoever needs nothing else.
    pub(crate) fn into_value(mut self) -> Arc<Value> {
        self.value.take().unwrap_or_else(|| Arc::new(self.read_again()))
    }

    /// Returns the first line of its piece of the file, and its path in that piece.
    pub(crate) fn address(&self) -> (usize, Path) {
        match &*self.source {
            Source::Item(item) => (item.list_line, Path::root("items").index(item.index)),
            _ => (self.part.line, self.path.clone()),
        }
    }

    /// Returns the template that Helm names in a comment above the object, such as `shop/charts/redis/templates/a.yaml`.
    pub(crate) fn find_template(&self) -> Option<String> {
        self.find_comment("# Source: ")
    }

    /// Returns the number of the chart that has made it, among the `helmCharts` of its overlay.
    pub(crate) fn find_chart_number(&self) -> Option<usize> {
        self.find_comment(CHART_NUMBER)?.parse().ok()
    }

    fn find_comment(&self, start: &str) -> Option<String> {
        let bytes = self.source.read();
        let text = std::str::from_utf8(self.part.slice(&bytes)).ok()?;
        text.lines().find_map(|line| line.strip_prefix(start)).map(|rest| rest.trim().to_owned())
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

    /// Reads a stored workload with the values of its plan, as its Pods run.
    pub(super) fn unfold_plan(&mut self) {
        if let Some(value) = self.value.get_mut().filter(|value| plan::has_plan(value)) {
            *value = plan::expand_plan_if_present(value);
        }
    }

    /// Gives a namespace to an object that names none.
    pub(super) fn put_into(&mut self, namespace: &str) {
        if !self.name.namespace.is_empty() || Kind::of(&self.name).is_some_and(|kind| !kind.namespaced) {
            return;
        }
        namespace.clone_into(&mut self.name.namespace);
        self.client.take_if(|client| !client.mentions.is_empty()); // Its hosts depend on the namespace.
        if let Some(value) = self.value.get_mut() {
            put_into(Arc::make_mut(value), namespace);
        }
    }

    /// What is to be said of it.
    pub(super) fn diagnostic(&self, message: String) -> Diagnostic {
        let start = Position { line: self.line, column: 1, byte: self.part.start };
        Diagnostic { message, ..Diagnostic::default() }.with_location(&self.file, Span::at(start))
    }
}

/// Returns a hash of each label at a pointer.
pub(super) fn hash_labels(object: &Value, at: &str) -> Box<[u64]> {
    let labels = json::at(object, at).and_then(Value::as_object).into_iter().flatten();
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    labels.map(|(key, value)| hasher.hash_one((key, value.as_str()))).collect()
}

/// Makes an object of a version that is no longer served one of the version that took its place.
pub(super) fn upgrade_version(object: &mut Value) {
    let ObjectRef { api_version, kind, .. } = ObjectRef::of(object);
    if let Some(version) = Kind::successor(&api_version, &kind)
        && let Some(fields) = object.as_object_mut()
    {
        fields.insert("apiVersion".to_owned(), version.into());
    }
}

fn put_into(object: &mut Value, namespace: &str) {
    let Some(object) = object.as_object_mut().filter(|_| !namespace.is_empty()) else { return };
    let metadata = object.entry("metadata").or_insert_with(|| Value::Object(Map::new()));
    if let Some(metadata) = metadata.as_object_mut() {
        metadata.insert("namespace".to_owned(), namespace.into());
    }
}
