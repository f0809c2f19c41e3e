//! Traces a place in a rendered object to the user's files: to the patch, base, values file or template that contains
//! its value, or else to the closest enclosing field in those files. A line of the rendered output is never returned.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Value, json};

use super::layer::{LineAndColumn, YamlLayer, YamlSource, child_by_key_or_index, find_value_by_keys, scalar_to_string};
use super::matching::{RenderedValue, locate_best_matching_value, locate_matching_value_at};
use super::objects::{SourceObject, SourceObjects, may_render_as_name};
use crate::kubernetes::{ObjectRef, Place, Pointer};
use crate::manifests::document::ManifestDocument;
use crate::manifests::locate::locate_places;
use crate::manifests::render::helm::actions::{ACTION_MASK, masked_text_may_render_as};
use crate::manifests::render::helm::environment::GuessedEnvironment;
use crate::manifests::render::helm::section::ValuesSectionSearch;
use crate::manifests::render::helm::template::{ChartTemplate, LargeTemplates};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::policy::IgnoredRule;
use crate::purpose::Purpose;
use crate::workload::HELM_VALUES;
use crate::yaml::{Location, Span};

/// The inputs of one Helm or Kustomize rendering, used to trace its objects back to the user's files. In each list, the
/// first item has the highest precedence.
pub(crate) struct RenderingOrigin {
    /// The location of the chart, overlay or release that was rendered.
    pub(in crate::manifests::render) anchor: Location,
    /// The canonical paths, besides the file of `anchor`, by which plimsoll.toml can refer to this rendering.
    pub(crate) other_names: Vec<PathBuf>,
    /// The Kustomize resources and strategic merge patches.
    pub(in crate::manifests::render) objects: SourceObjects,
    /// Chart values, JSON patches and the fields of kustomizations.
    pub(in crate::manifests::render) values: Vec<YamlLayer>,
    /// The origin of each `helmCharts` entry of an overlay, in order.
    pub(in crate::manifests::render) charts: Vec<RenderingOrigin>,
    /// True if this is the rendering of a single Helm chart, so that all of `values` are that chart's values.
    pub(in crate::manifests::render) has_one_chart: bool,
    /// The name of the rendered Helm chart; empty unless `has_one_chart` is true.
    pub(in crate::manifests::render) chart_name: String,
    /// The number of layers at the end of `values` that are the chart's defaults.
    pub(in crate::manifests::render) default_layer_count: usize,
    /// The guessed environment with whose values the chart was rendered, if any.
    pub(in crate::manifests::render) environment: Option<GuessedEnvironment>,
    /// The names of the files that ConfigMap generators read, by their text.
    pub(in crate::manifests::render) generator_files: BTreeMap<String, Arc<str>>,
    /// The folder of the rendered chart; `None` unless the chart is the user's own.
    pub(in crate::manifests::render) chart: Option<ReadablePath>,
    pub(in crate::manifests::render) templates: LargeTemplates,
    /// The folders of the chart's `file://` dependencies, keyed by dependency name.
    pub(in crate::manifests::render) dependencies: BTreeMap<String, ReadablePath>,
    /// The rules that the release's annotation switches off.
    pub(crate) ignored: Vec<IgnoredRule>,
    /// The Redis purpose, such as cache, that the Helm release declares; `None` if it declares none.
    pub(crate) purpose: Option<Purpose>,
}

impl RenderingOrigin {
    pub(in crate::manifests::render) fn new(anchor: Location) -> Self {
        Self {
            anchor,
            other_names: Vec::new(),
            objects: SourceObjects::default(),
            values: Vec::new(),
            charts: Vec::new(),
            has_one_chart: false,
            chart_name: String::new(),
            default_layer_count: 0,
            environment: None,
            generator_files: BTreeMap::new(),
            chart: None,
            templates: LargeTemplates::default(),
            dependencies: BTreeMap::new(),
            ignored: Vec::new(),
            purpose: None,
        }
    }

    pub(crate) fn anchor(&self) -> &Location {
        &self.anchor
    }

    /// Returns the origin of the `helmCharts` entry that rendered `document`, or `self` if no such entry did.
    pub(crate) fn origin_for_document(&self, document: &ManifestDocument) -> &Self {
        self.find_origin_of_helm_charts_entry(document).unwrap_or(self)
    }

    fn find_origin_of_helm_charts_entry(&self, document: &ManifestDocument) -> Option<&Self> {
        if self.charts.is_empty() {
            None
        } else {
            self.charts.get(document.find_number_of_helm_charts_entry_that_rendered()?)
        }
    }

    /// Merges the chart's defaults and all other values; `None` unless the rendering has exactly one chart.
    pub(crate) fn merge_chart_values(&self) -> Option<Value> {
        self.merge_values_skipping_lowest_precedence(0)
    }

    /// Merges the values without the chart's defaults; `None` unless the rendering has exactly one chart.
    pub(in crate::manifests::render) fn merge_values_without_defaults(&self) -> Option<Value> {
        self.merge_values_skipping_lowest_precedence(self.default_layer_count)
    }

    fn merge_values_skipping_lowest_precedence(&self, skipped_layers: usize) -> Option<Value> {
        if !self.has_one_chart {
            return None;
        }
        let mut merged = json!({});
        for layer in self.values.iter().rev().skip(skipped_layers) {
            let placed = layer.target.iter().rfold(Value::clone(&layer.value), |inner, key| json!({key: inner}));
            if placed.is_object() {
                json_patch::merge(&mut merged, &placed);
            }
        }
        Some(merged)
    }

    /// Returns the location in the user's files of a place in a rendered document. A whole object is located at
    /// `anchor`, which distinguishes one rendering from another.
    pub(crate) fn trace_place_to_source(&self, document: &ManifestDocument, place: &Place) -> Location {
        let mut keys: Vec<String> = place.at.segments().collect();
        if let [first, path @ ..] = keys.as_slice()
            && first == HELM_VALUES
        {
            return self
                .origin_for_document(document)
                .locate_chart_value_key(path)
                .unwrap_or_else(|| self.anchor.clone());
        }
        repoint_key_path_from_flag_to_its_value(document.load_object(), &mut keys);
        let line = place.line.and_then(to_usize).map(|line| (line, place.column.and_then(to_usize)));
        let location = match self.find_origin_of_helm_charts_entry(document) {
            _ if keys.is_empty() => None,
            Some(chart) => self
                .locate_value_in_patches(document, &keys, line)
                .or_else(|| Some(chart.trace_place_to_source(document, place))),
            None => self.locate_value_in_sources(document, &keys, line),
        };
        location.unwrap_or_else(|| self.anchor.clone())
    }

    /// Returns the file and the name of the resource from which Kustomize built the object `rendered`.
    pub(crate) fn find_file_and_name_of_base_resource(&self, rendered: &ObjectRef) -> Option<(Arc<str>, &ObjectRef)> {
        let base = self.objects.list_resource_and_patches_of(rendered).into_iter().find(|source| !source.is_patch)?;
        Some((base.layer.locate_value(&[], None)?.file, &base.name))
    }

    /// Locates a value that an overlay has patched into an object from a Helm chart.
    fn locate_value_in_patches(
        &self,
        document: &ManifestDocument,
        keys: &[String],
        line: Option<LineAndColumn>,
    ) -> Option<Location> {
        if keys == ["kind"] {
            return None;
        }
        let rendered_value = RenderedValue::new(document.load_object(), keys, line)?;
        for patch in
            self.objects.list_resource_and_patches_of(&document.name).into_iter().filter(|source| source.is_patch)
        {
            let (written, value) = follow_rendered_key_path_in_source(document.load_object(), &patch.layer.value, keys);
            if written.len() == keys.len() && are_equal_ignoring_scalar_type(value, rendered_value.value) {
                return patch.layer.locate_value(&written, line);
            }
        }
        locate_best_matching_value(&self.values, &rendered_value)
    }

    fn locate_value_in_sources(
        &self,
        document: &ManifestDocument,
        keys: &[String],
        line: Option<LineAndColumn>,
    ) -> Option<Location> {
        let object: &Value = document.load_object();
        let sources = self.objects.list_resource_and_patches_of(&document.name);
        let path = document.find_helm_template_path().unwrap_or_default();
        let template = self.read_helm_template(&path, document);
        let rendered_value = RenderedValue::new(object, keys, line);
        if let Some(rendered_value) = &rendered_value {
            for source in &sources {
                // A patch for all objects of a kind, as in a top-level Flux Kustomization, is not the definition of any
                // single object.
                if keys == ["kind"] && source.is_patch && !may_render_as_name(&source.name.name, &document.name.name) {
                    continue;
                }
                let (written, value) = follow_rendered_key_path_in_source(object, &source.layer.value, keys);
                if written.len() == keys.len() && are_equal_ignoring_scalar_type(value, rendered_value.value) {
                    return source.layer.locate_value(&written, line);
                }
            }
            let location = self
                .locate_generator_file(rendered_value, line)
                .or_else(|| self.locate_value_through_template(template.as_ref()?, object, keys, rendered_value))
                .or_else(|| locate_best_matching_value(&self.values, rendered_value))
                .or_else(|| template.as_ref()?.locate_unique_literal_value(rendered_value));
            if location.is_some() {
                return location;
            }
        }
        if !sources.is_empty() && path.is_empty() {
            // A scalar that no source contains may have been computed by Kustomize, so it gets no location.
            let is_scalar =
                rendered_value.is_some_and(|rendered_value| scalar_to_string(rendered_value.value).is_some());
            return if is_scalar { None } else { locate_closest_parent_field(&sources, object, keys) };
        }
        // Users change a dependency through its values, and their own chart through its templates.
        let in_values = || ValuesSectionSearch::new(object, keys, &path).locate_deepest_matching_section(&self.values);
        let Some(template) = template else { return in_values().or_else(|| self.locate_third_party_chart_values()) };
        let in_values = if template.is_dependency { in_values() } else { None };
        let in_template = || {
            let written = template.object.as_ref()?;
            written.locate_value(&follow_rendered_key_path_in_source(object, &written.value, keys).0, None)
        };
        in_values.or_else(in_template).or_else(|| Some(template.locate_kind_line(&document.name.kind)))
    }

    /// Locates a rendered value that equals the whole text of a generator's file.
    fn locate_generator_file(&self, rendered_value: &RenderedValue, line: Option<LineAndColumn>) -> Option<Location> {
        let (text, file) = self.generator_files.get_key_value(rendered_value.value.as_str()?)?;
        let (line, column) = line.unwrap_or((1, None));
        Some(Location { file: Arc::clone(file), span: Span::from_column_to_line_end(text, line, column.unwrap_or(1)) })
    }

    /// Locates a rendered value through its field in a Helm template: either a literal in the template, or the chart
    /// value that the template prints there.
    fn locate_value_through_template(
        &self,
        template: &ChartTemplate,
        object: &Value,
        keys: &[String],
        rendered_value: &RenderedValue,
    ) -> Option<Location> {
        let layer = template.object.as_ref()?;
        let (written, value) = follow_rendered_key_path_in_source(object, &layer.value, keys);
        // Users change a list or map in a dependency's template through values, even if it contains no template action.
        if written.len() < keys.len() || (template.is_dependency && scalar_to_string(value).is_none()) {
            return None;
        }
        if let Some(text) = value.as_str().filter(|text| text.contains('\n')) {
            let index =
                text.lines().position(|line| line.trim() == rendered_value.text && !rendered_value.text.is_empty())?;
            return layer.locate_value(&written, Some((index + 1, None)));
        }
        let location = layer.locate_value(&written, None)?;
        if are_equal_ignoring_scalar_type(value, rendered_value.value) {
            return Some(location);
        }
        let printed = template.list_helm_value_paths_printed_at(&location);
        let found = printed.iter().find_map(|path| locate_matching_value_at(&self.values, path, rendered_value));
        // The template's location is not trusted for a list item, because items may have moved during rendering.
        let is_certain = !printed.is_empty() && value.is_string() && keys.last()?.parse::<usize>().is_err();
        found.or(is_certain.then_some(location))
    }

    fn locate_chart_value_key(&self, keys: &[String]) -> Option<Location> {
        self.values.iter().find_map(|layer| {
            layer.subtree_at_keys(keys.strip_prefix(layer.target.as_slice())?)?.locate_value(&[], None)
        })
    }

    /// Returns the location of the values that the user passes to a third-party chart; `None` for the user's own chart.
    fn locate_third_party_chart_values(&self) -> Option<Location> {
        let mut layers = self.values.iter().filter(|layer| self.chart.is_none() && layer.target.is_empty());
        layers.find_map(|layer| layer.locate_value(&[], None))
    }

    /// Reads the template at `path`, as given in Helm's `# Source:` comment. A `file://` dependency lies outside the
    /// chart's folder.
    fn read_helm_template(&self, path: &str, rendered: &ManifestDocument) -> Option<ChartTemplate> {
        let (chart, (_, path)) = (self.chart.as_ref()?, path.split_once('/')?);
        let dependency = path.strip_prefix("charts/").and_then(|rest| rest.split_once('/'));
        let file = chart.join_without_leaving_folder(path).or_else(|| {
            let (name, path) = dependency?;
            self.dependencies.get(name)?.join_without_leaving_folder(path)
        });
        ChartTemplate::read_for_rendered_object(&self.templates, file?, rendered, dependency.is_some())
    }
}

/// If `keys` point at a flag in an argument list, moves them to the flag's value, because a patch or a chart value may
/// replace only that value.
fn repoint_key_path_from_flag_to_its_value(object: &Value, keys: &mut [String]) {
    let Some((last, above)) = keys.split_last_mut() else { return };
    let (Ok(index), Some(words)) = (last.parse::<usize>(), find_value_by_keys(object, above)) else { return };
    let word = |index: usize| words.get(index).and_then(scalar_to_string);
    let is_flag = word(index).is_some_and(|flag| flag.starts_with("--") && !flag.contains([' ', '=']));
    if is_flag && word(index + 1).is_some_and(|next| !next.starts_with("--")) {
        *last = (index + 1).to_string();
    }
}

fn to_usize(number: u32) -> Option<usize> {
    usize::try_from(number).ok()
}

fn are_equal_ignoring_scalar_type(first: &Value, second: &Value) -> bool {
    first == second || scalar_to_string(first).is_some_and(|text| Some(text) == scalar_to_string(second))
}

/// Follows the `keys` of a rendered object through `source`, as far as they exist there. Returns the matching keys of
/// `source`, whose lists may be in another order, and the last value reached.
fn follow_rendered_key_path_in_source<'a>(
    rendered: &Value,
    mut source: &'a Value,
    keys: &[String],
) -> (Vec<String>, &'a Value) {
    let mut written = Vec::new();
    let mut rendered = Some(rendered);
    for key in keys {
        rendered = rendered.and_then(|value| child_by_key_or_index(value, key));
        let source_key = match (source.as_array(), rendered) {
            (Some(items), Some(item)) => find_matching_item_index(items, item, key).map(|index| index.to_string()),
            _ => Some(key.clone()),
        };
        let Some((below, source_key)) =
            source_key.and_then(|source_key| Some((child_by_key_or_index(source, &source_key)?, source_key)))
        else {
            break;
        };
        source = below;
        written.push(source_key);
    }
    (written, source)
}

fn find_matching_item_index(source_items: &[Value], rendered_item: &Value, rendered_index: &str) -> Option<usize> {
    if let Some(name) = rendered_item.get("name") {
        let exact = source_items.iter().position(|candidate| candidate.get("name") == Some(name));
        return exact.or_else(|| {
            source_items.iter().position(|candidate| may_template_scalar_render_as(&candidate["name"], name))
        });
    }
    let same_index = rendered_index.parse::<usize>().ok();
    let is_kept = same_index
        .and_then(|index| source_items.get(index))
        .is_some_and(|candidate| candidate == rendered_item || rendered_item.is_object());
    if is_kept { same_index } else { source_items.iter().position(|candidate| candidate == rendered_item) }
}

/// Returns true if the template scalar `masked` contains a template action and may render as `rendered`.
fn may_template_scalar_render_as(masked: &Value, rendered: &Value) -> bool {
    masked
        .as_str()
        .zip(rendered.as_str())
        .is_some_and(|(masked, text)| masked.contains(ACTION_MASK) && masked_text_may_render_as(masked, text))
}

/// Locates an absent or merged value in the source that contains the longest prefix of its path. On a tie, the base
/// wins.
fn locate_closest_parent_field(sources: &[&SourceObject], object: &Value, keys: &[String]) -> Option<Location> {
    let followed =
        sources.iter().map(|source| (source, follow_rendered_key_path_in_source(object, &source.layer.value, keys).0));
    let (source, written) = followed.max_by_key(|(_, written)| written.len())?;
    // A patch that shares only the path to `containers` does not concern this particular container.
    let is_inside = written.len() == keys.len() || written.iter().any(|key| key.parse::<usize>().is_ok());
    if source.is_patch && !is_inside { None } else { source.layer.locate_value(&written, None) }
}

/// A YAML source that is an object among the manifests. The object may itself come from a rendering.
struct ManifestObjectSource {
    document: ManifestDocument,
    origin: Option<Arc<RenderingOrigin>>,
}

impl YamlSource for ManifestObjectSource {
    fn locate_value(&self, keys: &[String], line: Option<LineAndColumn>) -> Option<Location> {
        // A value that was substituted, as by an ApplicationSet, is located at the string that contains the
        // placeholder.
        let is_string = find_value_by_keys(self.document.load_object(), keys).is_some_and(Value::is_string);
        let line = if is_string { line } else { None };
        let place = Place {
            object: self.document.name.clone(),
            at: keys.iter().fold(Pointer::root(), |at, key| at.key(key)),
            line: line.and_then(|(line, _)| u32::try_from(line).ok()),
            column: line.and_then(|(_, column)| u32::try_from(column?).ok()),
        };
        match &self.origin {
            Some(origin) => Some(origin.trace_place_to_source(&self.document, &place)),
            None => locate_places(&[(&self.document, &place)]).pop(),
        }
    }
}

/// Returns a layer for an object among the manifests, such as a HelmRelease with its values.
pub(crate) fn layer_from_document(document: &ManifestDocument, origin: Option<&Arc<RenderingOrigin>>) -> YamlLayer {
    let value = Arc::clone(document.load_object());
    YamlLayer::new(value, Some(Arc::new(ManifestObjectSource { document: document.clone(), origin: origin.cloned() })))
}
