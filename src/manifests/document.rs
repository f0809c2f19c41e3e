//! One Kubernetes object of a manifest. The parsed object is either kept in memory or parsed again on demand, because
//! most objects in a folder matter only if a workload refers to them.

use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, OnceLock};

use serde_json::{Map, Value};

use super::read_bounded::{read_byte_range, read_file_unless_too_large};
use crate::kubernetes::managers::parse_json_with_managers;
use crate::kubernetes::{ClientFacts, Kind, NamedClient, ObjectRef};
use crate::patch::plan;
use crate::yaml::{Diagnostic, DocumentRange, ItemRange, Path, Position, Span, decode_file, parse_document};

/// The placeholder file name of objects that were read from a cluster.
pub(super) static CLUSTER_FILE_NAME: LazyLock<Arc<str>> = LazyLock::new(|| Arc::from("the cluster"));

/// The prefix of the YAML comment that records which of a Kustomize overlay's `helmCharts` rendered an object.
pub(super) const CHART_NUMBER_PREFIX: &str = "# plimsoll chart: ";

/// One Kubernetes object from a manifest or a cluster, with the location from which it can be read again.
#[derive(Debug, Clone)]
pub(crate) struct ManifestDocument {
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
    pub(super) is_affected_by_change: bool,
    /// The parsed object. If the object was not kept in memory, this is empty until first use.
    pub(super) value: OnceLock<Arc<Value>>,
    /// The hashes of a Service's selector labels; empty for other kinds, and if the parsed Service was kept in memory.
    pub(super) selector_hashes: Box<[u64]>,
    /// The hosts that a workload connects to as a possible Redis client, saved if the parsed workload is dropped from
    /// memory. If `None`, they are read from the object.
    pub(super) client: Option<Box<ClientFacts>>,
    /// The file or text from which the object was read.
    pub(super) source: Arc<DocumentSource>,
    /// The byte range of the object's YAML document within `source`.
    pub(super) part: DocumentRange,
    /// The path of the object within its YAML document, such as `items[3]` in a List.
    pub(super) path: Path,
}

/// The storage from which the text of a document can be read again.
#[derive(Debug)]
pub(crate) enum DocumentSource {
    /// A file on disk.
    File(PathBuf),
    /// Bytes that are already in memory.
    Bytes(Arc<[u8]>),
    /// The decoded text of standard input or of a large file.
    Text(String),
    /// One object of a cluster as JSON text, which takes a tenth of the memory of the parsed object.
    ClusterJson(Box<str>),
    /// One item of a large Kubernetes `List` that is parsed item by item. The byte range and YAML path of a document
    /// with this source are relative to the start of the item.
    Item(Box<ListItem>),
}

/// The location of one item within the text of a Kubernetes List.
#[derive(Debug)]
pub(crate) struct ListItem {
    pub(super) list_source: Arc<DocumentSource>,
    pub(super) range: ItemRange,
    /// The line on which the List's YAML document begins.
    pub(super) list_line: usize,
    pub(super) index: usize,
}

impl DocumentSource {
    /// Returns the source's text as UTF-8 bytes; empty if the file can no longer be read.
    pub(super) fn read_all_bytes(&self) -> Cow<'_, [u8]> {
        match self {
            Self::Bytes(bytes) => Cow::Borrowed(bytes),
            Self::Text(text) => Cow::Borrowed(text.as_bytes()),
            Self::ClusterJson(text) => Cow::Borrowed(text.as_bytes()),
            Self::File(path) => {
                let bytes = read_file_unless_too_large(path).unwrap_or_default();
                Cow::Owned(decode_file(&bytes).text.into_owned().into_bytes())
            }
            Self::Item(item) => item.list_source.read_list_item(item.range),
        }
    }

    /// Returns the text of one item of a Kubernetes List in this source.
    pub(super) fn read_list_item(&self, item: ItemRange) -> Cow<'_, [u8]> {
        let range = item.start.byte..item.end;
        match self {
            Self::File(path) => Cow::Owned(read_byte_range(path, range).unwrap_or_default()),
            _ => Cow::Borrowed(self.in_memory_text().and_then(|text| text.as_bytes().get(range)).unwrap_or_default()),
        }
    }

    /// Returns the original text of the whole file, if that text is in memory.
    pub(super) fn in_memory_text(&self) -> Option<&str> {
        match self {
            Self::Bytes(bytes) => str::from_utf8(bytes).ok(),
            Self::Text(text) => Some(text),
            Self::Item(item) => item.list_source.in_memory_text(),
            Self::File(_) | Self::ClusterJson(_) => None,
        }
    }

    /// Returns the position in the file at which this source's text starts. Only a List item starts after the
    /// beginning.
    pub(super) fn start_position_in_file(&self) -> Position {
        if let Self::Item(item) = self { item.range.start } else { Position::START }
    }
}

impl ManifestDocument {
    /// Creates a document for an object that was read from a cluster and so has no file.
    pub(super) fn from_cluster_object(object: Arc<Value>) -> Self {
        static NO_TEXT: LazyLock<Arc<DocumentSource>> =
            LazyLock::new(|| Arc::new(DocumentSource::Bytes(Arc::default())));
        Self {
            file: Arc::clone(&CLUSTER_FILE_NAME),
            line: 1,
            name: ObjectRef::of(&object),
            is_named: true,
            is_served: true,
            is_affected_by_change: false,
            value: OnceLock::from(object),
            selector_hashes: Box::default(),
            client: None,
            source: Arc::clone(&NO_TEXT),
            part: DocumentRange { start: 0, end: 0, line: 1 },
            path: Path::default(),
        }
    }

    /// Creates a document that stores a cluster's object as JSON text, and parses the text again on demand.
    pub(crate) fn from_cluster_object_stored_as_json(object: Arc<Value>) -> Self {
        let mut document = Self::from_cluster_object(object);
        document.expand_plan_into_pod_template();
        if let Ok(text) = serde_json::to_string(&**document.load_object()) {
            document.source = Arc::new(DocumentSource::ClusterJson(text.as_str().into()));
            document.free_parsed_object_if_stored_as_json();
        }
        document
    }

    /// Frees the parsed object if the document also stores the object as JSON text.
    pub(super) fn free_parsed_object_if_stored_as_json(&mut self) {
        if self.value.get().is_some() && matches!(*self.source, DocumentSource::ClusterJson(_)) {
            self.value.take();
        }
    }

    /// Returns true if the whole object is in memory, parsed or as JSON text; false if it must be read again from its
    /// source.
    pub(super) fn is_in_memory_parsed_or_as_json(&self) -> bool {
        self.value.get().is_some() || matches!(*self.source, DocumentSource::ClusterJson(_))
    }

    /// Returns the parsed object, reading and caching it if needed; JSON null if the object is no longer in its file.
    pub(crate) fn load_object(&self) -> &Arc<Value> {
        self.value.get_or_init(|| Arc::new(self.reparse_object_from_source()))
    }

    /// Returns the parsed object. If the object has to be read again, the result is not cached.
    pub(crate) fn load_object_without_caching(&self) -> Arc<Value> {
        self.value.get().map_or_else(|| Arc::new(self.reparse_object_from_source()), Arc::clone)
    }

    /// Reads the connections that a workload or CronJob makes as a client.
    pub(super) fn read_connections_as_redis_client(&self) -> NamedClient {
        match &self.client {
            Some(client) => NamedClient { name: self.name.clone(), client: ClientFacts::clone(client) },
            None => NamedClient::from_workload_or_stub_object(&self.load_object_without_caching()),
        }
    }

    /// Consumes the document and returns the parsed object.
    pub(crate) fn into_object(mut self) -> Arc<Value> {
        self.value.take().unwrap_or_else(|| Arc::new(self.reparse_object_from_source()))
    }

    /// Returns the line on which the object's YAML document starts, and the object's path within that document.
    pub(crate) fn start_line_and_yaml_path(&self) -> (usize, Path) {
        match &*self.source {
            DocumentSource::Item(item) => (item.list_line, Path::root("items").index(item.index)),
            _ => (self.part.line, self.path.clone()),
        }
    }

    /// Returns the template path from Helm's `# Source:` comment above the object, such as
    /// `shop/charts/redis/templates/a.yaml`; `None` if there is no such comment.
    pub(crate) fn find_helm_template_path(&self) -> Option<String> {
        self.find_rest_of_source_line_with_prefix("# Source: ")
    }

    /// Returns the number of the entry in a Kustomize overlay's `helmCharts` that rendered the object; `None` if no
    /// such entry did.
    pub(crate) fn find_number_of_helm_charts_entry_that_rendered(&self) -> Option<usize> {
        self.find_rest_of_source_line_with_prefix(CHART_NUMBER_PREFIX)?.parse().ok()
    }

    fn find_rest_of_source_line_with_prefix(&self, prefix: &str) -> Option<String> {
        let bytes = self.source.read_all_bytes();
        let text = std::str::from_utf8(self.part.slice_of_file(&bytes)).ok()?;
        text.lines().find_map(|line| line.strip_prefix(prefix)).map(|rest| rest.trim().to_owned())
    }

    fn reparse_object_from_source(&self) -> Value {
        if let DocumentSource::ClusterJson(text) = &*self.source {
            return parse_json_with_managers(text).unwrap_or_default();
        }

        let mut items = parse_document(&self.file, &self.source.read_all_bytes(), self.part).items;
        let Some(mut item) = items.pop().filter(|item| items.is_empty() && item.path == self.path) else {
            return Value::Null;
        };
        upgrade_removed_api_version(&mut item.value);
        set_namespace_unless_empty(&mut item.value, &self.name.namespace);
        if ObjectRef::of(&item.value) == self.name { item.value } else { Value::Null }
    }

    /// Expands a stored workload's plan annotation into its Pod template, so that the template matches the running
    /// Pods.
    pub(super) fn expand_plan_into_pod_template(&mut self) {
        if let Some(value) = self.value.get_mut().filter(|value| plan::has_plan(value)) {
            *value = plan::expand_plan_if_present(value);
        }
    }

    /// Assigns `namespace` to a namespaced object that has no namespace.
    pub(super) fn set_namespace_if_missing(&mut self, namespace: &str) {
        if !self.name.namespace.is_empty() || Kind::of(&self.name).is_some_and(|kind| !kind.namespaced) {
            return;
        }
        namespace.clone_into(&mut self.name.namespace);
        self.client.take_if(|client| !client.mentions.is_empty()); // The cached client's hosts depend on the namespace.
        if let Some(value) = self.value.get_mut() {
            set_namespace_unless_empty(Arc::make_mut(value), namespace);
        }
    }

    /// Creates a diagnostic that points to the start of this document.
    pub(super) fn make_diagnostic_at_start(&self, message: String) -> Diagnostic {
        let start = Position { line: self.line, column: 1, byte: self.part.start };
        Diagnostic { message, ..Diagnostic::default() }.with_location(&self.file, Span::empty_at(start))
    }
}

/// Replaces an `apiVersion` that is no longer served with its successor.
pub(super) fn upgrade_removed_api_version(object: &mut Value) {
    let ObjectRef { api_version, kind, .. } = ObjectRef::of(object);
    if let Some(version) = Kind::successor(&api_version, &kind)
        && let Some(fields) = object.as_object_mut()
    {
        fields.insert("apiVersion".to_owned(), version.into());
    }
}

fn set_namespace_unless_empty(object: &mut Value, namespace: &str) {
    if namespace.is_empty() {
        return;
    }
    let Some(object) = object.as_object_mut() else { return };
    let metadata = object.entry("metadata").or_insert_with(|| Value::Object(Map::new()));
    if let Some(metadata) = metadata.as_object_mut() {
        metadata.insert("namespace".to_owned(), namespace.into());
    }
}
