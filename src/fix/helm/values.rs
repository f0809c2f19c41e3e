//! The values of one Helm release, and the YAML documents in the user's files that define them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::document::{read_values_at, set_values_at, set_values_without_changing_aliases};
use super::drafts::{EditedTexts, HelmSourceFile, SourceFileCache};
use super::tree::{
    ValueAssignment, append_keys_to_pointer, find_non_null_value, merge_helm_values, set_value_creating_parents,
};
use super::unwritable::UnwritableReason;
use crate::kubernetes::{Pointer, list_differing_fields, scalar_to_string};
use crate::manifests::{HelmRelease, ValuesKind, ValuesSource};
use crate::yaml::{Location, split_documents};

/// The Helm values in one YAML document of the user's files.
struct ValuesDocument {
    file: Rc<HelmSourceFile>,
    /// The index of the document in its file; `None` for a whole values file.
    document: Option<usize>,
    at: Pointer,
    /// The values as they are on disk.
    written: Value,
}

impl ValuesDocument {
    fn read_from_file(files: &SourceFileCache, file: &Arc<str>, line: Option<usize>, at: Pointer) -> Option<Self> {
        let file = files.read_cached(file)?;
        let parts = split_documents(file.text.as_bytes());
        let document = line.and_then(|line| parts.iter().rposition(|part| part.line <= line));
        let mut site = Self { file, document, at, written: Value::Null };
        site.written = site.parse_values_from(&site.file.text)?;
        Some(site)
    }

    fn find_byte_range_in(&self, file_text: &str) -> Option<Range<usize>> {
        let Some(document) = self.document else { return Some(0..file_text.len()) };
        split_documents(file_text.as_bytes()).get(document).map(|part| part.start..part.end)
    }

    fn parse_values_from(&self, file_text: &str) -> Option<Value> {
        read_values_at(file_text.get(self.find_byte_range_in(file_text)?)?, &self.at)
    }

    fn values_with_edits(&self, drafts: &EditedTexts) -> Value {
        drafts
            .0
            .get(&self.file.canonical_path)
            .and_then(|text| self.parse_values_from(text))
            .unwrap_or_else(|| self.written.clone())
    }

    fn write_assignments(
        &self,
        drafts: &EditedTexts,
        assignments: &[ValueAssignment],
        placement: ValuePlacement,
    ) -> Result<EditedTexts, UnwritableReason> {
        let write = if matches!(placement, ValuePlacement::NearestKeepingAliases) {
            set_values_without_changing_aliases
        } else {
            set_values_at
        };
        let text = drafts.current_text(&self.file);
        let assignments =
            &[assignments, &list_resources_preset_removals(&self.values_with_edits(drafts), assignments)].concat();
        let edited = self.find_byte_range_in(text).and_then(|range| {
            let document = write(text.get(range.clone())?, &self.at, assignments)?;
            Some([text.get(..range.start)?, &document, text.get(range.end..)?].concat())
        });
        drafts.with_file_text(&self.file, &edited.ok_or_else(|| UnwritableReason::Layout(Arc::clone(&self.file.name)))?)
    }
}

/// One source of a release's values, such as a values file or the inline values of a HelmRelease.
struct ValuesLayer {
    kind: ValuesKind,
    /// The values that Helm received, with placeholders substituted and Kustomize patches applied.
    value: Value,
    /// The document that defines the values, followed by the Kustomize patches that change it.
    documents: Vec<ValuesDocument>,
}

impl ValuesLayer {
    fn from_values_source(files: &SourceFileCache, source: &ValuesSource, release: &HelmRelease) -> Self {
        let mut layer = Self { kind: source.kind, value: source.value.clone(), documents: Vec::new() };
        layer.documents.extend(source.file.as_ref().and_then(|file| {
            ValuesDocument::read_from_file(files, file, None, append_keys_to_pointer(&Pointer::root(), &source.keys))
        }));
        if !matches!(source.kind, ValuesKind::Inline(_)) {
            return layer;
        }
        let written = Some(append_keys_to_pointer(&Pointer::root(), &source.keys)).filter(|_| !source.keys.is_empty());
        let Some(at) =
            written.or_else(|| find_path_for_new_inline_values(files, release).filter(|_| source.value.is_null()))
        else {
            return layer;
        };
        if at.is_within(&Pointer::new("/spec")) {
            layer.add_document_at_location(files, &release.locate_spec_of_installing_object(), &at);
            layer.add_document_at_location(files, &release.location, &at);
        } else if let Some(location) = source.locate_inline_value(&[]) {
            layer.add_document_at_location(files, &location, &at);
        }
        let written = layer.documents.first().map(|site| site.written.clone()).unwrap_or_default();
        for place in list_differing_fields(&written, &source.value) {
            let keys: Vec<String> = place.segments().collect();
            if let Some(location) = source.locate_inline_value(&keys) {
                layer.add_document_at_location(files, &location, &at);
            }
        }
        layer
    }

    /// Adds the document at `location`, if it is a Kubernetes object with values at `at`, or a file of a
    /// `configMapGenerator`.
    fn add_document_at_location(&mut self, files: &SourceFileCache, location: &Location, at: &Pointer) {
        let Some(root) =
            ValuesDocument::read_from_file(files, &location.file, Some(location.span.start.line), Pointer::root())
        else {
            return;
        };
        let is_object =
            root.written.get("kind").is_some() && at.segments().take(1).all(|key| !root.written[key].is_null());
        let site = if is_object {
            ValuesDocument::read_from_file(files, &location.file, Some(location.span.start.line), at.clone())
        } else {
            Some(root).filter(|root| root.written == self.value && !self.value.is_null())
        };
        let is_known = |new: &ValuesDocument| {
            self.documents
                .iter()
                .any(|known| known.file.canonical_path == new.file.canonical_path && known.document == new.document)
        };
        if let Some(site) = site.filter(|site| !is_known(site)) {
            self.documents.push(site);
        }
    }

    /// Returns true if a Kustomize patch removes values from this layer's document. The patch may then remove new
    /// values too.
    fn has_values_removed_by_patch(&self) -> bool {
        let Some(site) = self.documents.first() else { return false };
        list_differing_fields(&site.written, &self.value)
            .iter()
            .any(|at| find_non_null_value(&self.value, at).is_none())
    }

    /// Returns the layer's values with the edits in `drafts`. An edit is ignored if a patch or a substituted
    /// placeholder overrides it.
    fn values_with_edits(&self, drafts: &EditedTexts) -> Value {
        let mut value = self.value.clone();
        for (index, site) in
            self.documents.iter().enumerate().filter(|(_, site)| drafts.0.contains_key(&site.file.canonical_path))
        {
            let edited = site.values_with_edits(drafts);
            for at in list_differing_fields(&site.written, &edited) {
                let is_hidden = self
                    .documents
                    .iter()
                    .skip(index + 1)
                    .any(|patch| find_non_null_value(&patch.written, &at).is_some())
                    || (index == 0 && find_non_null_value(&self.value, &at) != find_non_null_value(&site.written, &at));
                if !is_hidden {
                    set_value_creating_parents(
                        &mut value,
                        &at,
                        find_non_null_value(&edited, &at).cloned().unwrap_or_default(),
                    );
                }
            }
        }
        value
    }
}

/// Returns the path at which to add values to a HelmRelease or an Application that has none yet.
fn find_path_for_new_inline_values(files: &SourceFileCache, release: &HelmRelease) -> Option<Pointer> {
    let Location { file, span } = &release.locate_spec_of_installing_object();
    let object = ValuesDocument::read_from_file(files, file, Some(span.start.line), Pointer::root())?.written;
    let spec = match object["kind"].as_str()? {
        "HelmRelease" => return Some(Pointer::new("/spec/values")),
        "Application" => Pointer::new("/spec"),
        "ApplicationSet" => Pointer::new("/spec/template/spec"),
        _ => return None,
    };
    let mut source = spec.key("source");
    if find_non_null_value(&object, &spec.key("sourceHydrator")).is_some() {
        source = spec.join("sourceHydrator/drySource");
    } else if let Some(sources) = find_non_null_value(&object, &spec.key("sources")).and_then(Value::as_array) {
        let mut matching = sources.iter().enumerate().filter(|(_, source)| match release.remote_chart_name() {
            Some(name) => source["chart"] == name,
            None => source["path"].is_string(),
        });
        let (index, _) = matching.next().filter(|_| matching.next().is_none())?;
        source = spec.key("sources").key(index);
    }
    // Argo CD ignores the string `helm.values` if `valuesObject` is set, so don't add that beside it.
    find_non_null_value(&object, &source.join("helm/values")).is_none().then(|| source.join("helm/valuesObject"))
}

/// The strategy for choosing the document that a new Helm value is written to.
#[derive(Clone, Copy)]
pub(super) enum ValuePlacement {
    /// Use the document that already has the longest prefix of the value's path.
    Nearest,
    /// Use the document that overrides all others.
    Last,
    /// Like `Nearest`, but YAML aliases of the changed value keep their old value.
    NearestKeepingAliases,
}

/// All values of a release. A later layer overrides an earlier one.
pub(super) struct LayeredValues {
    layers: Vec<ValuesLayer>,
    /// True if no file installs the chart. An edit of its defaults is then verified with the defaults alone too.
    is_standalone: bool,
}

/// The place for a memory limit, and for the request and the directives that follow from it.
#[derive(Clone, Copy, Default)]
pub(super) struct SizePlace {
    /// The index of the document among those of all layers. No earlier one is used, since another limit applies there.
    document: Option<usize>,
    /// True if the limit may come from values that are in no document, such as `--set`.
    bars_defaults: bool,
}

impl LayeredValues {
    pub(super) fn from_values_sources(
        files: &SourceFileCache,
        release: &HelmRelease,
        sources: &[ValuesSource],
    ) -> Self {
        let layers = sources.iter().map(|source| ValuesLayer::from_values_source(files, source, release)).collect();
        Self { layers, is_standalone: release.is_standalone_chart() }
    }

    pub(super) fn has_own_document(&self) -> bool {
        self.list_documents().any(|(layer, _)| layer.kind != ValuesKind::Defaults)
    }

    fn list_documents(&self) -> impl Iterator<Item = (&ValuesLayer, &ValuesDocument)> {
        self.layers.iter().flat_map(|layer| layer.documents.iter().map(move |document| (layer, document)))
    }

    /// Chooses the document that sets the limit at one of `limit_keys`. If the limit changes, or no key is known, it
    /// chooses the release's own document.
    pub(super) fn find_place_for_size(
        &self,
        drafts: &EditedTexts,
        limit_keys: &[Pointer],
        sets_limit: bool,
    ) -> SizePlace {
        let has_limit = |values: &Value| limit_keys.iter().any(|key| find_non_null_value(values, key).is_some());
        let needs_own = sets_limit || limit_keys.is_empty();
        let mut bars_defaults = false;
        for layer in self.layers.iter().filter(|layer| layer.kind != ValuesKind::Defaults && layer.documents.is_empty())
        {
            bars_defaults |= has_limit(&layer.value) || (needs_own && !self.is_standalone && !layer.value.is_null());
        }
        let (mut with_limit, mut own) = (None, None);
        for (index, (layer, document)) in self.list_documents().enumerate() {
            let values = document.values_with_edits(drafts);
            if has_limit(&values) {
                with_limit = Some(index);
            }
            if layer.kind != ValuesKind::Defaults {
                let is_fit = document.file.read_only_reason.is_none() && !layer.has_values_removed_by_patch();
                let is_for_secrets = document
                    .file
                    .canonical_path
                    .file_name()
                    .is_some_and(|name| name.to_string_lossy().contains("secret"));
                own = own.max(Some((is_fit, !is_for_secrets, !values.is_null(), index)));
            }
        }
        let own = own.map(|(.., index)| index);
        SizePlace { document: if needs_own || bars_defaults { own.max(with_limit) } else { with_limit }, bars_defaults }
    }

    /// Lists the canonical paths of the files that have the release's inline values.
    pub(super) fn list_files_with_inline_values(&self) -> impl Iterator<Item = &Path> {
        let inline = self.list_documents().filter(|(layer, _)| matches!(layer.kind, ValuesKind::Inline(_)));
        inline.map(|(_, site)| site.file.canonical_path.as_path())
    }

    /// Returns the values that the chart is rendered with, including its defaults.
    pub(super) fn merge_with_chart_defaults(&self, drafts: &EditedTexts) -> Value {
        merge_values_layers(self.layers.iter(), drafts)
    }

    /// Returns the values that the release sets, without the chart's defaults.
    pub(super) fn merge_without_chart_defaults(&self, drafts: &EditedTexts) -> Value {
        merge_values_layers(self.layers.iter().filter(|layer| layer.kind != ValuesKind::Defaults), drafts)
    }

    /// Returns the edited inline values, such as those in a HelmRelease, by the index of their source.
    pub(super) fn list_edited_inline_values(&self, drafts: &EditedTexts) -> BTreeMap<usize, Value> {
        let mut edited = BTreeMap::new();
        for layer in &self.layers {
            let ValuesKind::Inline(number) = layer.kind else { continue };
            let current = layer.values_with_edits(drafts);
            if current != layer.value {
                edited.insert(number, current);
            }
        }
        edited
    }

    /// Writes a value into the chart's `values.yaml`; `None` if that file is missing or can't be edited.
    pub(super) fn write_to_chart_defaults(
        &self,
        drafts: &EditedTexts,
        assignment: &ValueAssignment,
    ) -> Option<EditedTexts> {
        let defaults = self.layers.iter().find(|layer| layer.kind == ValuesKind::Defaults)?;
        defaults
            .documents
            .first()?
            .write_assignments(drafts, std::slice::from_ref(assignment), ValuePlacement::Nearest)
            .ok()
    }

    /// Returns the drafts with `leaves` written, and the name of one changed file. The chart's `values.yaml` is only
    /// edited if `may_edit_defaults`.
    pub(super) fn write_assignments(
        &self,
        drafts: &EditedTexts,
        leaves: &[ValueAssignment],
        placement: ValuePlacement,
        may_edit_defaults: bool,
        size: SizePlace,
    ) -> Result<(EditedTexts, Option<Arc<str>>), UnwritableReason> {
        let mut sites: Vec<(&ValuesDocument, Value)> = Vec::new();
        let mut beside_limit = None;
        for (index, (layer, site)) in self.list_documents().enumerate().skip(size.document.unwrap_or(0)) {
            let is_barred = layer.kind == ValuesKind::Defaults && (!may_edit_defaults || size.bars_defaults);
            if !is_barred && !layer.has_values_removed_by_patch() {
                if size.document == Some(index) {
                    beside_limit = Some(sites.len());
                }
                sites.push((site, site.values_with_edits(drafts)));
            }
        }
        let mut by_site: BTreeMap<usize, Vec<ValueAssignment>> = BTreeMap::new();
        for (at, value) in leaves {
            let mut set_layers = self.layers.iter().filter(|layer| layer.kind == ValuesKind::Set);
            if set_layers.any(|layer| find_non_null_value(&layer.value, at).is_some()) {
                return Err(UnwritableReason::Overridden(format_dotted_key(at)));
            }
            // Skip the documents before the last one that sets this value, because that one would override them.
            let first = sites.iter().rposition(|(_, values)| find_non_null_value(values, at).is_some()).unwrap_or(0);
            let chosen = sites.iter().enumerate().skip(first).max_by_key(|(index, (site, values))| {
                let known = at.ancestors().filter(|above| find_non_null_value(values, above).is_some()).count();
                (
                    site.file.read_only_reason.is_none(),
                    if matches!(placement, ValuePlacement::Last) {
                        (false, 0)
                    } else {
                        (beside_limit == Some(*index), known)
                    },
                )
            });
            let (index, _) = chosen.ok_or(if size.bars_defaults {
                UnwritableReason::NoOwnFile
            } else {
                UnwritableReason::NoFile
            })?;
            by_site.entry(index).or_default().push((at.clone(), value.clone()));
        }
        let (mut drafts, mut name) = (drafts.clone(), None);
        for ((site, _), assignments) in by_site.iter().filter_map(|(index, all)| Some((sites.get(*index)?, all))) {
            drafts = site.write_assignments(&drafts, assignments, placement)?;
            name = Some(Arc::clone(&site.file.name));
        }
        Ok((drafts, name))
    }
}

fn merge_values_layers<'a>(layers: impl Iterator<Item = &'a ValuesLayer>, drafts: &EditedTexts) -> Value {
    let mut merged = Value::Object(Map::new());
    for value in layers.map(|layer| layer.values_with_edits(drafts)).filter(Value::is_object) {
        merge_helm_values(&mut merged, &value);
    }
    merged
}

/// Reduces assignments to the leaf values that differ from `merged_values`. A list counts as one leaf, because Helm
/// replaces it as a whole.
pub(super) fn reduce_to_changed_leaf_values(
    merged_values: &Value,
    assignments: &[ValueAssignment],
) -> Option<Vec<ValueAssignment>> {
    let mut wanted = merged_values.clone();
    for (at, value) in assignments {
        set_value_creating_parents(&mut wanted, at, value.clone())?;
    }
    let mut leaves: Vec<ValueAssignment> = Vec::new();
    for at in list_differing_fields(merged_values, &wanted) {
        let list =
            at.ancestors().filter(|above| find_non_null_value(&wanted, above).is_some_and(Value::is_array)).last();
        let at = list.unwrap_or(at);
        let Some(value) = find_non_null_value(&wanted, &at) else { continue };
        let is_same = find_non_null_value(merged_values, &at)
            .is_some_and(|old| old.is_number() && scalar_to_string(old) == scalar_to_string(value));
        if !is_same && !leaves.iter().any(|(known, _)| *known == at) {
            leaves.push((at, value.clone()));
        }
    }
    Some(leaves)
}

/// Formats a path in the values as a dotted key, as `helm --set` takes it.
pub(super) fn format_dotted_key(at: &Pointer) -> String {
    at.segments().collect::<Vec<_>>().join(".")
}

/// Returns assignments that remove the `resourcesPreset` beside each newly set `resources`, which replaces the preset.
fn list_resources_preset_removals(written: &Value, assignments: &[ValueAssignment]) -> Vec<ValueAssignment> {
    let mut removals = Vec::new();
    for resources in
        assignments.iter().flat_map(|(at, _)| at.ancestors()).filter(|at| at.as_str().ends_with("/resources"))
    {
        let removal = (Pointer::new(&format!("{}Preset", resources.as_str())), Value::Null);
        if find_non_null_value(written, &removal.0).is_some_and(|preset| preset != "none")
            && !removals.contains(&removal)
        {
            removals.push(removal);
        }
    }
    removals
}
