//! The plain manifests of a run, or the objects of one rendering, indexed by name and kind.

mod duplicates;
mod inventory;
mod notes;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use serde_json::Value;

pub(super) use self::duplicates::parent_folder_of_path;
use self::duplicates::warn_about_duplicates_within_folder;
use super::assumption::RenderAssumption;
use super::definitions::drop_crd_schemas;
use super::document::ManifestDocument;
use super::keep::{RedisPodLabels, choose_how_much_of_object_to_keep};
use super::labels::read_namespace_name_and_labels;
use super::lists::ObjectsByNamespace;
use super::name_index::{DuplicateNameIndex, NameIndex};
use super::read_result::Manifests;
use super::relevance::split_notes_by_relevance;
use super::render::RenderingOrigin;
use super::unjudged::{UnjudgedObject, find_owning_resources_of_unsupported_operators};
use super::unseen::UnseenClusterObjects;
use crate::kubernetes::{ClientIndex, Kind, ListIndex, ObjectRef, Search, text_at};
use crate::policy::Labels;
use crate::workload::RenderingFacts;
use crate::yaml::{self, Diagnostic};

/// A note on how a rendering may differ from the objects that are really deployed.
pub(crate) struct Caveat {
    pub(crate) note: Diagnostic,
    /// The text of the caveat without the name of the Helm release.
    pub(crate) topic: String,
}

/// The workloads that connect to each Service, and those that it selects. One pass over the workloads finds both.
struct WorkloadsByService {
    clients: ClientIndex,
    selected: ClientIndex,
}

/// The Services of a namespace that may select a Redis, as indices of documents.
#[derive(Default)]
struct NamespaceServices {
    documents: Vec<usize>,
    index: OnceLock<ListIndex>,
}

/// The names of objects by the path of their Helm template, which is `None` if it is unknown.
type NamesByTemplate = BTreeMap<Option<String>, Vec<String>>;

/// A set of Kubernetes objects that are judged together: plain manifests, one rendering, or objects of a cluster.
pub(crate) struct ManifestSet {
    /// The errors for files and documents that could not be read.
    pub(crate) diagnostics: Vec<Diagnostic>,
    /// The number of leading `diagnostics` that concern documents which may contain Redis.
    pub(crate) unread_redis_count: usize,
    /// The messages that don't fail a run, such as for a duplicate key or an assumed namespace.
    pub(crate) notes: Vec<Diagnostic>,
    /// The objects that may run Redis, but are skipped or judged under another API version.
    pub(crate) unjudged: Vec<UnjudgedObject>,
    /// The warnings about objects that are defined more than once in one folder.
    pub(crate) duplicate_warnings: Vec<Diagnostic>,
    /// The notes and warnings about objects that no Redis uses.
    pub(crate) unrelated_notes: Vec<Diagnostic>,
    /// The files that contain no Kubernetes object.
    pub(crate) other_files: Vec<PathBuf>,
    /// The number of Kubernetes objects that were read.
    pub(crate) object_count: usize,
    /// True if a path that the user named does not exist or can't be read.
    pub(crate) has_missing_path: bool,
    /// The assumptions that were made for a rendering, which may not be true in the cluster.
    pub(super) assumptions: Vec<RenderAssumption>,
    /// True if the set was rendered without one of its inputs, so any object may be missing.
    pub(super) is_partial: bool,
    /// The facts about the rendering that apply to all of its workloads.
    pub(super) facts: RenderingFacts,
    pub(crate) caveats: Vec<Caveat>,
    documents: Vec<ManifestDocument>,
    /// The documents by name. Several documents share a name if several folders contain the same application.
    by_name: NameIndex,
    namesakes: DuplicateNameIndex,
    /// The indices into `documents` for each kind, in ascending order.
    by_kind: HashMap<String, Vec<usize>>,
    /// The kinds and namespaces that were not read from a cluster; `None` for manifests, which are taken as complete.
    unseen: Option<UnseenClusterObjects>,
    /// The objects of each kind, grouped by namespace when a look-up first lists that kind.
    lists: HashMap<&'static Kind, OnceLock<ObjectsByNamespace>>,
    by_service: OnceLock<WorkloadsByService>,
    /// The indices of the Services that may select a Redis, by namespace.
    redis_service_indices: OnceLock<HashMap<String, NamespaceServices>>,
    /// The indices of the `ExternalSecret` and `SealedSecret` objects, by the name of the Secret that they may create.
    secret_makers: OnceLock<HashMap<String, Vec<usize>>>,
    by_template: OnceLock<NamesByTemplate>,
    /// The inputs of a rendering; `None` for plain manifests.
    origin: Option<Arc<RenderingOrigin>>,
}

impl ManifestSet {
    /// Reads files and folders, and standard input for `-`. Objects without a namespace get `default_namespace`.
    pub(crate) fn read_paths(paths: &[PathBuf], default_namespace: Option<&str>) -> Self {
        Self::new(
            Manifests::read_keeping_only_chosen_objects(paths, choose_how_much_of_object_to_keep),
            default_namespace,
        )
    }

    /// Builds a manifest set from documents that were already parsed.
    pub(crate) fn from_documents(documents: Vec<ManifestDocument>) -> Self {
        Self::build_indexes(Manifests { documents, ..Manifests::default() })
    }

    fn new(mut manifests: Manifests, default_namespace: Option<&str>) -> Self {
        manifests.set_or_infer_missing_namespaces(default_namespace);
        Self::build_indexes(manifests)
    }

    fn build_indexes(mut manifests: Manifests) -> Self {
        let notes = manifests.take_non_failing_warnings();
        manifests.documents.iter_mut().for_each(ManifestDocument::expand_plan_into_pod_template);
        let Manifests {
            documents,
            mut diagnostics,
            mut unrelated_notes,
            unread_redis_count: unread_redis,
            unjudged,
            other_files,
            object_count: objects,
            has_missing_path: absent,
            ..
        } = manifests;
        let (redis_diagnostics, others) = diagnostics.split_at_mut(unread_redis);
        for diagnostics in [redis_diagnostics, others] {
            diagnostics.sort_by(|first, second| file_and_line_of(first).cmp(&file_and_line_of(second)));
        }
        let by_name = NameIndex::new(documents.iter().map(|document| &document.name));
        let (repeats, unrelated) =
            split_notes_by_relevance(warn_about_duplicates_within_folder(&documents, &by_name), &documents);
        unrelated_notes.extend(unrelated);
        let shared = by_name
            .find_positions_with_duplicate_hash()
            .into_iter()
            .filter_map(|index| Some((index, documents.get(index)?)));
        let namesakes =
            DuplicateNameIndex::new(shared.map(|(index, document)| (index, &document.name, &*document.file)));
        let by_kind = index_by_kind(&documents);
        let lists = Kind::all().iter().chain([&Kind::REDIS_CANDIDATES]).map(|kind| (kind, OnceLock::new())).collect();
        Self {
            diagnostics,
            unread_redis_count: unread_redis,
            notes,
            unjudged,
            duplicate_warnings: repeats,
            unrelated_notes,
            other_files,
            object_count: objects,
            has_missing_path: absent,
            assumptions: Vec::new(),
            is_partial: false,
            facts: RenderingFacts::default(),
            caveats: Vec::new(),
            documents,
            by_name,
            namesakes,
            by_kind,
            unseen: None,
            by_service: OnceLock::new(),
            redis_service_indices: OnceLock::new(),
            secret_makers: OnceLock::new(),
            by_template: OnceLock::new(),
            lists,
            origin: None,
        }
    }

    /// Reads the files that a folder search found. `errors` are the errors of that search.
    pub(super) fn read_found_files(
        files: &[PathBuf],
        errors: Vec<Diagnostic>,
        default_namespace: Option<&str>,
        find_namespace_of_file: &dyn Fn(&Path) -> Option<String>,
    ) -> Self {
        let mut manifests = Manifests { diagnostics: errors, ..Manifests::default() }
            .read_and_append_files(files, Some(choose_how_much_of_object_to_keep));
        for documents in manifests.documents.chunk_by_mut(|document, next| document.file == next.file) {
            let Some(namespace) = documents.first().and_then(|first| find_namespace_of_file(Path::new(&*first.file)))
            else {
                continue;
            };
            for document in documents {
                document.set_namespace_if_missing(&namespace);
            }
        }
        Self::new(manifests, default_namespace)
    }

    pub(super) fn has_workload_without_namespace(&self) -> bool {
        self.redis_candidate_documents().any(|document| document.name.namespace.is_empty())
    }

    /// Parses the output of Kustomize or Helm. The user never sees that output, so messages point at the chart, overlay
    /// or release instead.
    pub(super) fn from_rendered_output(text: &str, origin: RenderingOrigin, default_namespace: Option<&str>) -> Self {
        let anchor = origin.anchor();
        let mut manifests = Manifests::parse(&anchor.file, &drop_crd_schemas(text));
        manifests.documents.iter_mut().for_each(|document| document.line = anchor.span.start.line);
        manifests.unjudged.iter_mut().for_each(|unjudged| unjudged.line = anchor.span.start.line);
        let notes = manifests.object_notes.iter_mut().map(|tied| &mut tied.note).chain(&mut manifests.notes);
        for diagnostic in manifests.diagnostics.iter_mut().chain(notes).chain(&mut manifests.skipped) {
            diagnostic.span = Some(anchor.span);
        }
        // An error that names no field would read as a syntax error in the file that it points at.
        for error in manifests.diagnostics.iter_mut().filter(|error| error.path == yaml::Path::default()) {
            error.message = format!("in the rendered output: {}", error.message);
        }
        Self { origin: Some(Arc::new(origin)), ..Self::new(manifests, default_namespace) }
    }

    /// Returns the file of the overlay, release or chart that this set was rendered from; `None` for plain manifests.
    pub(crate) fn rendering_source_file(&self) -> Option<&str> {
        Some(&self.origin.as_ref()?.anchor().file)
    }

    pub(super) fn origin(&self) -> Option<&Arc<RenderingOrigin>> {
        self.origin.as_ref()
    }

    /// Converts the set into its documents and messages. Only a rendering is sure to contain all objects that were
    /// read.
    pub(crate) fn into_manifests(self) -> Manifests {
        let notes = self.list_notes_and_rendering_caveats();
        let Self { documents, diagnostics, unrelated_notes, unjudged, object_count: objects, .. } = self;
        Manifests {
            documents,
            diagnostics,
            notes,
            unrelated_notes,
            unjudged,
            object_count: objects,
            ..Manifests::default()
        }
    }

    /// Returns the documents of a kind, in file order.
    pub(super) fn documents_of_kind(&self, kind: &str) -> impl Iterator<Item = &ManifestDocument> + use<'_> {
        let indices = self.by_kind.get(kind).map_or(&[] as &[usize], Vec::as_slice);
        indices.iter().filter_map(|index| self.documents.get(*index))
    }

    /// Lists the Services that may select a Redis Pod, without parsing the other Services again.
    pub(super) fn services_that_may_select_redis(&self) -> impl Iterator<Item = &ManifestDocument> {
        let pods = RedisPodLabels::from_workloads(self.redis_candidate_documents());
        self.documents_of_kind("Service").filter(move |service| pods.may_service_select_or_affect_redis_pods(service))
    }

    /// Lists the Services in `namespace` that may select a Redis Pod, and that `search` may want.
    pub(super) fn search_service_documents(&self, namespace: &str, search: &Search) -> Vec<&ManifestDocument> {
        let by_namespace = self.redis_service_indices.get_or_init(|| {
            let mut indices: HashMap<String, NamespaceServices> = HashMap::new();
            for service in self.services_that_may_select_redis() {
                let services = indices.entry(service.name.namespace.clone()).or_default();
                services.documents.extend(self.id_of(service).map(|id| id.0));
            }
            indices
        });
        let Some(services) = by_namespace.get(namespace) else { return Vec::new() };
        let index = services.index.get_or_init(|| {
            let documents = services.documents.iter().filter_map(|index| self.documents.get(*index));
            ListIndex::new(documents.map(|document| &**document.load_object()))
        });
        let found = index.find(search).into_iter();
        found.filter_map(|position| self.documents.get(*services.documents.get(position)?)).collect()
    }

    /// Lists the `ExternalSecret` and `SealedSecret` objects of all namespaces that may create a Secret of this name.
    pub(super) fn makers_of_secret(&self, name: &str) -> impl Iterator<Item = &ManifestDocument> + use<'_> {
        let by_name = self.secret_makers.get_or_init(|| {
            let mut indices: HashMap<String, Vec<usize>> = HashMap::new();
            for maker in self.documents_of_kind("ExternalSecret").chain(self.documents_of_kind("SealedSecret")) {
                for name in [maker.name.name.as_str(), text_at(maker.load_object(), "/spec/target/name")] {
                    indices.entry(name.to_owned()).or_default().extend(self.id_of(maker).map(|id| id.0));
                }
            }
            indices
        });
        by_name.get(name).into_iter().flatten().filter_map(|index| self.documents.get(*index))
    }

    /// Builds a set from the `objects` that were kept from a cluster. `total_objects_read` also counts the dropped
    /// objects.
    pub(crate) fn from_cluster_objects(
        objects: Vec<Arc<Value>>,
        total_objects_read: usize,
        unseen: UnseenClusterObjects,
    ) -> Self {
        Self::from_cluster_documents(
            objects.into_iter().map(ManifestDocument::from_cluster_object).collect(),
            total_objects_read,
            unseen,
        )
    }

    /// Builds a set from the documents of a cluster, which may be stored as serialized JSON to save memory.
    pub(crate) fn from_cluster_documents(
        documents: Vec<ManifestDocument>,
        object_count: usize,
        unseen: UnseenClusterObjects,
    ) -> Self {
        let unjudged = find_owning_resources_of_unsupported_operators(
            documents.iter().map(ManifestDocument::load_object_without_caching),
        );
        let set = Self::build_indexes(Manifests { documents, unjudged, object_count, ..Manifests::default() });
        Self { unseen: Some(unseen), ..set }
    }

    /// Marks the documents for which `is_affected` is true as affected by a change. Documents that are already marked
    /// stay marked.
    pub(super) fn mark_affected_by_change(&mut self, mut is_affected: impl FnMut(&ManifestDocument) -> bool) {
        for document in self.documents.iter_mut().filter(|document| !document.is_affected_by_change) {
            document.is_affected_by_change = is_affected(document);
        }
    }

    /// Frees the parsed JSON of the objects that are also stored in serialized form. They are parsed again on demand.
    pub(crate) fn free_json_that_can_be_parsed_again(&mut self) {
        self.documents.iter_mut().for_each(ManifestDocument::free_parsed_object_if_stored_as_json);
        self.lists.values_mut().filter_map(OnceLock::get_mut).for_each(ObjectsByNamespace::free_parsed_objects);
    }

    /// Treats the set as a dump of a cluster. If the dump has no object of a kind, objects of that kind are unknown
    /// instead of absent.
    pub(crate) fn treat_absent_kinds_as_unknown(self) -> Self {
        let saved: BTreeSet<&Kind> = self.documents.iter().filter_map(|document| Kind::of(&document.name)).collect();
        // ResourceQuotas still count as absent: most namespaces have none, and a dump does not record an empty kind.
        let missing = Kind::all().iter().filter(|kind| !saved.contains(kind) && **kind != Kind::RESOURCE_QUOTA);
        let kinds = missing.map(|kind| (kind, format!("no {} were saved", kind.plural))).collect();
        Self { unseen: Some(UnseenClusterObjects { kinds, namespaces: Vec::new() }), ..self }
    }

    /// Lists the namespaces of all objects in the set.
    pub(crate) fn list_used_namespaces(&self) -> BTreeSet<&str> {
        let names = self.documents.iter().map(|document| &document.name);
        names.chain(self.unjudged.iter().map(|unjudged| &unjudged.name)).map(|name| name.namespace.as_str()).collect()
    }

    /// Returns true if the objects come from a cluster, and not from the user's manifest files.
    pub(crate) fn is_from_cluster(&self) -> bool {
        self.unseen.is_some()
    }

    /// Returns all objects of a kind, in file order.
    pub(crate) fn objects_of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Value> {
        self.documents_of_kind(kind).map(|document| &**document.load_object()).filter(|object| !object.is_null())
    }

    /// Lists the Pods that may run Redis, without parsing the other Pods again.
    pub(crate) fn pods_that_may_run_redis(&self) -> impl Iterator<Item = &Arc<Value>> {
        self.redis_candidate_documents()
            .filter(|document| document.name.kind == "Pod")
            .map(ManifestDocument::load_object)
    }

    /// Returns the labels of each Namespace among the manifests, which a policy may select by.
    pub(crate) fn labels_by_namespace(&self) -> BTreeMap<String, Labels> {
        self.objects_of_kind("Namespace").filter_map(read_namespace_name_and_labels).collect()
    }

    /// Returns the workloads and operator resources that may run Redis. Their parsed JSON was kept in memory.
    pub(super) fn redis_candidate_documents(&self) -> impl Iterator<Item = &ManifestDocument> {
        let kept = self.documents.iter().filter(|document| document.is_in_memory_parsed_or_as_json());
        kept.filter(|document| {
            Kind::of(&document.name)
                .is_some_and(|kind| kind.template.is_some() || kind.is_redis_operator_custom_resource())
        })
    }

    /// Returns the names of [`Self::redis_candidate_documents`], by the Helm template that rendered them.
    pub(super) fn redis_candidates_by_template(&self) -> &NamesByTemplate {
        self.by_template.get_or_init(|| {
            let mut names = NamesByTemplate::new();
            for document in self.redis_candidate_documents() {
                names.entry(document.find_helm_template_path()).or_default().push(document.name.name.clone());
            }
            names
        })
    }

    /// Returns all documents with this name.
    pub(super) fn documents_named(&self, name: &ObjectRef) -> impl Iterator<Item = &ManifestDocument> {
        let alike = self.by_name.find_positions_by_name_hash(name).filter_map(|index| self.documents.get(index));
        alike.filter(move |document| document.name == *name)
    }

    /// Returns the document with this name that is nearest to `file` in the folder tree. On a tie, the last document
    /// wins.
    pub(super) fn find_document_nearest_to_file(&self, name: &ObjectRef, file: &str) -> Option<&ManifestDocument> {
        let mut named = self.documents_named(name);
        let first = named.next()?;
        if named.next().is_none() {
            return Some(first);
        }
        let mut near = self
            .namesakes
            .find_positions_of_name_nearest_file_first(name, file)
            .filter_map(|index| self.documents.get(index));
        near.find(|document| document.name == *name)
    }

    /// Returns the ID of the first document with this name.
    pub(crate) fn find_first_document_id(&self, name: &ObjectRef) -> Option<DocumentId> {
        self.id_of(self.documents_named(name).next()?)
    }
}

/// The index of a document in its `ManifestSet`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DocumentId(usize);

/// The methods for `plimsoll fix`, which changes objects and then reads the workloads again.
impl ManifestSet {
    /// Parses manifests from `text`. `file` is the file name in diagnostics.
    pub(crate) fn from_text(file: &str, text: &str, default_namespace: Option<&str>) -> Self {
        Self::new(Manifests::parse(file, text), default_namespace)
    }

    /// Returns a new set with the same documents and origin, for a comparison with this set.
    pub(crate) fn clone_documents_and_origin(&self) -> Self {
        let (assumptions, facts, origin) = (self.assumptions.clone(), self.facts.clone(), self.origin.clone());
        let is_partial = self.is_partial;
        Self { assumptions, is_partial, facts, origin, ..Self::from_documents(self.documents.clone()) }
    }

    /// Returns the file and the name of the resource from which Kustomize built the object `rendered`.
    pub(crate) fn find_file_and_name_of_base_resource(&self, rendered: &ObjectRef) -> Option<(Arc<str>, &ObjectRef)> {
        self.origin.as_ref()?.find_file_and_name_of_base_resource(rendered)
    }

    pub(crate) fn document(&self, id: DocumentId) -> Option<&ManifestDocument> {
        self.documents.get(id.0)
    }

    /// Lists all objects with their names.
    pub(crate) fn list_objects(&self) -> impl Iterator<Item = (&ObjectRef, &Arc<Value>)> {
        self.documents.iter().map(|document| (&document.name, document.load_object()))
    }

    pub(crate) fn documents(&self) -> &[ManifestDocument] {
        &self.documents
    }

    pub(super) fn id_of(&self, document: &ManifestDocument) -> Option<DocumentId> {
        let offset = std::ptr::from_ref(document).addr().checked_sub(self.documents.as_ptr().addr())?;
        Some(offset / size_of::<ManifestDocument>()).filter(|index| *index < self.documents.len()).map(DocumentId)
    }

    pub(crate) fn ids_of_kind(&self, kind: &str) -> impl Iterator<Item = DocumentId> {
        self.by_kind.get(kind).map_or(&[] as &[usize], Vec::as_slice).iter().copied().map(DocumentId)
    }

    /// Replaces a document's object with `object`, which must have the same name. Returns the previous object.
    pub(crate) fn replace_object_and_return_previous(
        &mut self,
        id: DocumentId,
        object: Arc<Value>,
    ) -> Option<Arc<Value>> {
        let document = self.documents.get_mut(id.0)?;
        let old = Arc::clone(document.load_object());
        document.value = OnceLock::from(object);
        document.client = None;
        if document.name.kind == "Service" {
            self.redis_service_indices.take();
        }
        for kind in Kind::of(&document.name).into_iter().chain([&Kind::REDIS_CANDIDATES]) {
            self.lists.insert(kind, OnceLock::new());
        }
        Some(old)
    }
}

fn file_and_line_of(diagnostic: &Diagnostic) -> (Option<&str>, Option<usize>) {
    (diagnostic.file.as_deref(), diagnostic.span.map(|span| span.start.line))
}

fn index_by_kind(documents: &[ManifestDocument]) -> HashMap<String, Vec<usize>> {
    let mut by_kind: HashMap<String, Vec<usize>> = HashMap::new();
    for (index, document) in documents.iter().enumerate() {
        match by_kind.get_mut(&document.name.kind) {
            Some(indices) => indices.push(index),
            None => drop(by_kind.insert(document.name.kind.clone(), vec![index])),
        }
    }
    by_kind
}
