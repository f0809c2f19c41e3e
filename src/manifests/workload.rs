//! A Redis workload together with the manifests around it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use serde_json::Value;

use super::assumption::RenderAssumption;
use super::document::ManifestDocument;
use super::labels::report_policies_needing_unknown_namespace_labels;
use super::locate::{locate_places, locate_single_line_values};
use super::nearest::NearestFileInventory;
use super::parallel::map_in_parallel;
use super::resource::{ComponentContext, is_owning_resource_in_inventory, read_resource_components};
use super::set::{DocumentId, ManifestSet};
use crate::engine::{self, IGNORE_REASON, LateStart, OwnerRelation, with_operator_settings_unknown};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Place, Search};
use crate::operators::{Component, FieldNote};
use crate::policy::{Policies, Target, labels_of};
use crate::rules::{Context, Derivation, Door, IGNORE, Lifecycle, Scene};
use crate::workload::{ModelCache, Peer, Surroundings, Workload, find_ties};
use crate::yaml::{Diagnostic, Location};

/// The models that judging reads. All workloads share them, because neighbours and rounds of fixes read the same ones.
pub(super) static MODELS: LazyLock<ModelCache> = LazyLock::new(ModelCache::default);
/// The most workloads that are read through [`MODELS`]. More would push each other out before they are read again.
const MAX_CACHED_READS: usize = 100;

/// Returns `inventory` with the cache of models that all workloads share.
pub(crate) fn with_shared_models(inventory: &dyn Inventory) -> Surroundings<'_> {
    Surroundings::new(inventory, LazyLock::force(&MODELS))
}

/// A Redis workload among the manifests, or a component that an operator creates from a custom resource among them.
pub(crate) struct ManifestWorkload<'a> {
    /// The workload's model. It is boxed, because thousands of workloads are moved between lists.
    pub(crate) workload: Box<Workload>,
    pub(crate) owner_relation: OwnerRelation,
    pub(super) document: &'a ManifestDocument,
    pub(super) inventory: NearestFileInventory<'a>,
    /// The component that this workload is; `None` unless the document is an operator's custom resource.
    component_context: Option<Box<ComponentContext<'a>>>,
}

impl ManifestSet {
    /// Returns the Redis workloads in file order. A child, such as a Pod, is omitted if its owning workload is in the
    /// set too.
    pub(crate) fn redis_workloads(&self) -> Vec<ManifestWorkload<'_>> {
        self.redis_workloads_with_image_aliases(None)
    }

    /// Returns the Redis workloads in file order, recognising images by the `images` aliases of `policies` too.
    pub(crate) fn redis_workloads_with_image_aliases(&self, policies: Option<&Policies>) -> Vec<ManifestWorkload<'_>> {
        self.read_workloads(&self.redis_candidate_documents().collect::<Vec<_>>(), policies)
    }

    pub(super) fn read_workloads<'a>(
        &'a self,
        candidates: &[&'a ManifestDocument],
        policies: Option<&Policies>,
    ) -> Vec<ManifestWorkload<'a>> {
        let is_cached = candidates.len() <= MAX_CACHED_READS;
        let read = map_in_parallel(candidates, |document| {
            ManifestWorkload::read_from_document(self, document, policies, is_cached)
        });
        let mut workloads: Vec<ManifestWorkload> = read.into_iter().flatten().collect();
        link_workloads_to_their_sentinels(&mut workloads);
        workloads
    }

    /// Returns the ID of the document that `name` refers to from the point of view of `workload`.
    pub(crate) fn find_document_id_for_workload(
        &self,
        workload: &ManifestWorkload,
        name: &ObjectRef,
    ) -> Option<DocumentId> {
        self.id_of(workload.inventory.find_named_document_in_nearest_file(name)?)
    }
}

/// Records in each workload how it relates to the Sentinels of other workloads.
fn link_workloads_to_their_sentinels(workloads: &mut [ManifestWorkload]) {
    let peers: Vec<Peer> = workloads.iter().map(|workload| workload.workload.peer()).collect();
    let sources: Vec<_> = workloads.iter().map(|workload| (&**workload.object(), workload.inventory())).collect();
    let ties =
        find_ties(&peers, &sources, |viewer, target| name_lookup_from_viewer_finds_target(workloads, viewer, target));
    for (workload, ties) in workloads.iter_mut().zip(ties) {
        workload.workload.tie(&ties);
    }
}

/// Returns true if the workload at `viewer_index` resolves the name of the workload at `target_index` to that workload.
fn name_lookup_from_viewer_finds_target(
    workloads: &[ManifestWorkload],
    viewer_index: usize,
    target_index: usize,
) -> bool {
    workloads
        .get(viewer_index)
        .zip(workloads.get(target_index))
        .is_some_and(|(viewer, target)| viewer.name_lookup_finds_workload(target))
}

impl<'a> ManifestWorkload<'a> {
    /// Reads the workload of a document, or each component if the document is an operator's custom resource.
    fn read_from_document(
        set: &'a ManifestSet,
        document: &'a ManifestDocument,
        policies: Option<&Policies>,
        is_cached: bool,
    ) -> Vec<Self> {
        let (object, inventory) = (document.load_object(), NearestFileInventory::new(set, document));
        let aliases = policies.and_then(Policies::image_aliases);
        let surroundings =
            if is_cached { with_shared_models(&inventory) } else { Surroundings::from(&inventory as &dyn Inventory) };
        let surroundings = surroundings.with_image_aliases(aliases);
        let new = |workload, part| Self {
            workload: Box::new(workload),
            owner_relation: OwnerRelation::NoOwner,
            document,
            inventory,
            component_context: part,
        };
        if let Some(parts) = read_resource_components(object, inventory, surroundings) {
            return parts.into_iter().map(|(workload, part)| new(workload, Some(Box::new(part)))).collect();
        }
        if is_owning_resource_in_inventory(object, &inventory) {
            return Vec::new();
        }
        let Some(workload) = surroundings.read_workload(object) else { return Vec::new() };
        match OwnerRelation::for_workload(&workload, object, &inventory) {
            OwnerRelation::Child => Vec::new(),
            owner_relation => vec![Self { owner_relation, ..new(Arc::unwrap_or_clone(workload), None) }],
        }
    }

    /// Returns true if looking up the name of `target` from this workload finds `target`. The same name in another
    /// folder belongs to another environment.
    fn name_lookup_finds_workload(&self, target: &Self) -> bool {
        self.inventory
            .find_named_document_in_nearest_file(&target.document.name)
            .is_some_and(|nearest| std::ptr::eq(nearest, target.document))
    }

    /// Returns the object that the model was read from: the written workload, or the workload that an operator would
    /// create.
    pub(crate) fn object(&self) -> &Arc<Value> {
        self.component().map_or_else(|| self.written_object(), |component| &component.object)
    }

    /// Returns the object as the user wrote it: the workload, or the operator's custom resource.
    pub(crate) fn written_object(&self) -> &Arc<Value> {
        self.document.load_object()
    }

    /// Returns the name of the object that the user wrote: the workload, or the operator's custom resource.
    pub(crate) fn name(&self) -> &ObjectRef {
        self.component().map_or(&self.workload.object, |component| &component.resource)
    }

    /// Returns the component of an operator's custom resource that this workload is; `None` for a plain workload.
    pub(crate) fn component(&self) -> Option<&Component> {
        self.component_context.as_ref().map(|part| &part.component)
    }

    /// Returns the name that the operator gives this workload; `None` for a plain workload.
    pub(crate) fn operator_generated_name(&self) -> Option<String> {
        self.component_context.as_ref().map(|_| self.workload.object.name.clone())
    }

    /// Returns true for a plain workload, and for the first component of an operator's custom resource.
    pub(crate) fn is_plain_or_first_component(&self) -> bool {
        self.component_context.as_ref().is_none_or(|part| part.is_first)
    }

    /// Returns false if the operator refuses to create this component.
    pub(crate) fn is_accepted_by_operator(&self) -> bool {
        self.component_context.as_ref().is_none_or(|part| part.is_served)
    }

    /// Returns the notes about fields of the custom resource that the operator ignores; empty except for the [first
    /// component](Self::is_plain_or_first_component).
    pub(crate) fn notes_on_ignored_resource_fields(&self) -> &[FieldNote] {
        self.component_context.as_ref().map_or(&[], |part| &part.component.notes)
    }

    /// Translates a place in [`Self::object`] to the place in the object that the user wrote.
    pub(crate) fn to_place_in_written_object(&self, place: Place) -> Place {
        self.component().map(|component| component.translate_place_to_resource(&place)).unwrap_or(place)
    }

    /// Returns the model for display. A component gets its custom resource's name. For a workload that an operator has
    /// created, the settings that only the custom resource shows are unknown.
    pub(crate) fn model_for_display(&self) -> Cow<'_, Workload> {
        let mut workload = with_operator_settings_unknown(&self.workload, self.object());
        if let Some(component) = self.component() {
            component.rename_model_and_map_its_places_to_resource(workload.to_mut());
        }
        workload
    }

    /// Like [`Self::model_for_display`], but avoids a copy if the model needs no change.
    pub(crate) fn into_model_for_display(self) -> Box<Workload> {
        match self.model_for_display() {
            Cow::Owned(workload) => Box::new(workload),
            Cow::Borrowed(_) => self.workload,
        }
    }

    /// Returns `None` unless an operator makes the workload, and its Pods start without a maxmemory of their own.
    pub(crate) fn read_late_start(&self, policies: &Policies) -> Option<LateStart> {
        let (model, written) = (&*self.workload, self.written_object());
        let policy = policies.of(&Target::workload(model, written));
        let inventory = self.inventory_without_operator_objects();
        match self.component() {
            Some(component) => LateStart::for_component(policies, policy, written, component, model, inventory),
            None => LateStart::for_workload(policies, policy, written, model),
        }
    }

    pub(crate) fn is_name_guessed(&self) -> bool {
        self.manifest_set().facts.guesses_name_of(&self.workload.object)
    }

    /// Returns true if the workload comes from a rendered chart or overlay.
    pub(crate) fn is_rendered(&self) -> bool {
        self.inventory.manifest_set().origin().is_some()
    }

    /// Returns the text of the file that contains `place`; `None` unless the original text is kept in memory.
    pub(crate) fn file_text_of_place_if_in_memory(&self, place: &Place) -> Option<&'a str> {
        if self.is_rendered() {
            return None;
        }
        self.inventory.find_named_document_in_nearest_file(&place.object)?.source.in_memory_text()
    }

    /// Returns the workload's file, or the file of the overlay, chart or release that renders the workload.
    pub(crate) fn file(&self) -> &str {
        &self.document.file
    }

    /// Lists the documents of the workload, of the objects that it references, and of the Services that select it.
    pub(super) fn list_own_referenced_and_service_documents(&self) -> Vec<&ManifestDocument> {
        let mut documents = vec![self.document];
        for reference in &self.workload.references {
            if let Lookup::Object(name) = reference {
                documents.extend(self.inventory.find_named_document_in_nearest_file(name));
            }
        }
        let labels = self.workload.template.join("metadata/labels");
        let namespace = &self.document.name.namespace;
        let search = Search::selecting(namespace, labels.find(self.object()).and_then(Value::as_object));
        for service in self.manifest_set().search_service_documents(namespace, &search) {
            let selector = service.load_object().pointer("/spec/selector").and_then(Value::as_object);
            let mut pairs = selector.into_iter().flatten();
            let selects = pairs.all(|(key, value)| labels.key(key).find(self.object()) == Some(value));
            if selects && selector.is_some() {
                documents.push(service);
            }
        }
        documents
    }

    /// Lists the files of the workload, of the objects that it references, and of the Services that select it.
    pub(crate) fn list_own_referenced_and_service_files(&self) -> Vec<&str> {
        self.list_own_referenced_and_service_documents().into_iter().map(|document| &*document.file).collect()
    }

    pub(super) fn find_nearest_document(&self, name: &ObjectRef) -> Option<&'a ManifestDocument> {
        self.inventory.find_named_document_in_nearest_file(name)
    }

    /// Finds the manifest that provides the values of the Secret `secret_name`.
    pub(crate) fn find_secret_or_its_generator(&self, secret_name: &str) -> Option<&'a Value> {
        Some(self.inventory.find_secret_or_sealed_or_external_secret(secret_name)?.load_object())
    }

    /// Returns the labels of the workload object.
    pub(crate) fn labels(&self) -> BTreeMap<String, String> {
        labels_of(self.object())
    }

    /// Returns the objects that are visible to this workload: the manifests, plus any objects that its operator would
    /// create.
    pub(crate) fn inventory(&self) -> &dyn Inventory {
        match &self.component_context {
            Some(part) => &part.inventory,
            None => &self.inventory,
        }
    }

    /// Returns the model as the rules size it, which knows of replicas in other workloads.
    pub(crate) fn model_for_sizing(&self) -> Cow<'_, Workload> {
        let context = Context::new(Door::Files, Lifecycle::MayHoldData, Derivation::default());
        let scene = Scene::new(&context, &self.workload, self.object(), self.inventory());
        scene.model_with_external_replicas().map_or(Cow::Borrowed(&self.workload), Cow::Owned)
    }

    /// Returns the manifests that are visible to this workload, without the objects that an operator would create.
    pub(crate) fn inventory_without_operator_objects(&self) -> &dyn Inventory {
        &self.inventory
    }

    pub(super) fn document(&self) -> &'a ManifestDocument {
        self.document
    }

    pub(crate) fn manifest_set(&self) -> &'a ManifestSet {
        self.inventory.manifest_set()
    }

    /// Returns the file of the workload's overlay, release or chart, or else the workload's own file.
    pub(crate) fn source_file(&self) -> &str {
        self.manifest_set().rendering_source_file().unwrap_or(&self.document.file)
    }

    /// Returns the `assuming …` clause for findings; `None` unless the rendering may differ from what is deployed.
    pub(crate) fn format_rendering_assumptions(&self) -> Option<String> {
        RenderAssumption::join_into_clause_for_message(
            self.manifest_set().assumptions.iter().filter(|assumption| assumption.applies_to(self.document)),
        )
    }

    /// Returns true if the workload was rendered with a substitute for the chart that is really deployed.
    pub(crate) fn is_rendered_with_substitute_chart(&self) -> bool {
        !self.list_substitute_chart_assumptions(self.manifest_set()).is_empty()
    }

    /// Says why the rendering proves no edit of this workload, and what to do; `None` unless another chart stood in.
    pub(crate) fn explain_stand_in(&self) -> Option<String> {
        for assumption in &self.manifest_set().assumptions {
            if let Some(way) = assumption.way_to_real_chart
                && assumption.applies_to(self.document)
            {
                return Some(format!("the deployed chart may ignore the edit: it is only assumed {assumption}. {way}"));
            }
        }
        None
    }

    /// Lists the assumptions of `set` that say a substitute chart was rendered for this workload. `set` may belong to
    /// another checkout.
    pub(crate) fn list_substitute_chart_assumptions<'s>(&self, set: &'s ManifestSet) -> Vec<&'s str> {
        let stand_ins = set
            .assumptions
            .iter()
            .filter(|assumption| assumption.is_about_substitute_chart && assumption.applies_to(self.document));
        stand_ins.map(|assumption| assumption.text.as_str()).collect()
    }

    /// Returns a diagnostic for each word in the ignore annotation that is not a rule ID.
    pub(crate) fn report_unknown_rules_in_ignore_annotation(&self) -> impl Iterator<Item = Diagnostic> {
        engine::unknown_words(self.written_object()).filter(|_| self.is_plain_or_first_component()).map(|word| {
            let message = format!("{}: annotation {IGNORE} names `{word}`, which is not a rule", self.name());
            let help =
                word.contains(' ').then(|| format!("separate rules by commas; a reason goes into {IGNORE_REASON}"));
            Diagnostic { help, ..self.document.make_diagnostic_at_start(message) }
        })
    }
}

/// Returns messages about policies that select by the labels of a Namespace which is not among the manifests. In that
/// case another policy has judged the workload.
pub(crate) fn report_namespace_labels_missing_for_workloads(
    policies: &Policies,
    workloads: &[ManifestWorkload],
) -> Vec<Diagnostic> {
    let read_from =
        workloads.iter().map(|workload| (&workload.document.file, &*workload.workload, &**workload.object()));
    report_policies_needing_unknown_namespace_labels(policies, read_from)
}

/// Returns the file location of each place; `None` if the place's object is not among the manifests or comes from a
/// cluster.
pub(crate) fn locate_places_in_manifests(places: &[(&ManifestWorkload, &Place)]) -> Vec<Option<Location>> {
    let mut located = locate_in_plain_files_with(places, |known| locate_places(known).into_iter().map(Some).collect());
    for ((workload, place), location) in places.iter().zip(&mut located) {
        if let Some(origin) = workload.inventory.manifest_set().origin() {
            *location = workload
                .inventory
                .find_named_document_in_nearest_file(&place.object)
                .map(|document| origin.trace_place_to_source(document, place));
        }
    }
    located
}

/// Returns the exact location of the value at each place, so that the value can be replaced; `None` unless the value is
/// written on a single line of a file.
pub(crate) fn locate_single_line_values_in_plain_files(
    places: &[(&ManifestWorkload, &Place)],
) -> Vec<Option<Location>> {
    locate_in_plain_files_with(places, locate_single_line_values)
}

/// A function that finds the file locations of places in documents.
type LocatePlacesFn = fn(&[(&ManifestDocument, &Place)]) -> Vec<Option<Location>>;

fn locate_in_plain_files_with(places: &[(&ManifestWorkload, &Place)], locate: LocatePlacesFn) -> Vec<Option<Location>> {
    let mut documents = Vec::with_capacity(places.len());
    for (workload, place) in places {
        let is_in_file = !workload.inventory.is_from_cluster() && workload.inventory.manifest_set().origin().is_none();
        let document =
            if is_in_file { workload.inventory.find_named_document_in_nearest_file(&place.object) } else { None };
        documents.push(document.map(|document| (document, *place)));
    }
    let known: Vec<(&ManifestDocument, &Place)> = documents.iter().flatten().copied().collect();
    let mut located = locate(&known).into_iter();
    documents.iter().map(|document| document.as_ref().and_then(|_| located.next().flatten())).collect()
}
