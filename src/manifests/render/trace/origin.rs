//! Traces a place in a rendering to the user's files: to the patch, base, values file or template that holds its value,
//! or else to the nearest of these that holds its surroundings. A line of the rendering itself is never returned.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Value, json};

use super::layer::{Layer, Line, Written, child, find, scalar};
use super::matching::{Sought, find_value, find_value_at};
use crate::kubernetes::{ObjectRef, Place, Pointer};
use crate::manifests::document::Document;
use crate::manifests::locate::locate_places;
use crate::manifests::render::helm::actions::{MASK, may_print};
use crate::manifests::render::helm::environment::Environment;
use crate::manifests::render::helm::section::Subject;
use crate::manifests::render::helm::template::Template;
use crate::manifests::render::sources::paths::Named;
use crate::policy::Ignored;
use crate::purpose::Purpose;
use crate::workload::HELM_VALUES;
use crate::yaml::{Location, Span};

/// The inputs of one rendering. In each list the first has the highest precedence.
pub(crate) struct Origin {
    /// The chart, overlay or release.
    pub(in crate::manifests::render) anchor: Location,
    /// The canonical files that stand for it in the settings, besides that of the anchor.
    pub(crate) other_names: Vec<PathBuf>,
    /// Resources and strategic merge patches.
    pub(in crate::manifests::render) objects: Vec<SourceObject>,
    /// Chart values, JSON patches and the fields of kustomizations.
    pub(in crate::manifests::render) values: Vec<Layer>,
    /// Those of an overlay's `helmCharts`, by their numbers.
    pub(in crate::manifests::render) charts: Vec<Origin>,
    /// Whether `values` are those of a single chart.
    pub(in crate::manifests::render) has_one_chart: bool,
    /// The name of that chart.
    pub(in crate::manifests::render) chart_name: String,
    /// The number of `values`, from the last, that are its defaults.
    pub(in crate::manifests::render) defaults: usize,
    /// The guess that the rendering follows from.
    pub(in crate::manifests::render) environment: Option<Environment>,
    /// The files of ConfigMap generators.
    pub(in crate::manifests::render) texts: Vec<Named>,
    /// The folder of a chart that is the user's own.
    pub(in crate::manifests::render) chart: Option<Named>,
    /// The folders of its `file://` dependencies, by their names.
    pub(in crate::manifests::render) dependencies: BTreeMap<String, Named>,
    /// The rules that the release's annotation switches off.
    pub(crate) ignored: Vec<Ignored>,
    /// The purpose that the release declares.
    pub(crate) purpose: Option<Purpose>,
}

/// An object as it is written for Kustomize.
pub(crate) struct SourceObject {
    pub(crate) layer: Layer,
    /// With the namespace that its kustomizations give it.
    pub(crate) name: ObjectRef,
    pub(crate) is_patch: bool,
}

impl Origin {
    pub(in crate::manifests::render) fn new(anchor: Location) -> Self {
        Self {
            anchor,
            other_names: Vec::new(),
            objects: Vec::new(),
            values: Vec::new(),
            charts: Vec::new(),
            has_one_chart: false,
            chart_name: String::new(),
            defaults: 0,
            environment: None,
            texts: Vec::new(),
            chart: None,
            dependencies: BTreeMap::new(),
            ignored: Vec::new(),
            purpose: None,
        }
    }

    pub(crate) fn anchor(&self) -> &Location {
        &self.anchor
    }

    /// Returns the origin of the chart that has made an object of an overlay, or else itself.
    pub(crate) fn of(&self, document: &Document) -> &Self {
        self.find_chart(document).unwrap_or(self)
    }

    fn find_chart(&self, document: &Document) -> Option<&Self> {
        if self.charts.is_empty() { None } else { self.charts.get(document.find_chart_number()?) }
    }

    /// Merges the values of the release; `None` unless the rendering has exactly one.
    pub(crate) fn merge_values(&self) -> Option<Value> {
        self.merge_values_after(0)
    }

    /// Does the same without the chart's defaults.
    pub(in crate::manifests::render) fn merge_given_values(&self) -> Option<Value> {
        self.merge_values_after(self.defaults)
    }

    fn merge_values_after(&self, skipped: usize) -> Option<Value> {
        if !self.has_one_chart {
            return None;
        }
        let mut merged = json!({});
        for layer in self.values.iter().rev().skip(skipped) {
            let placed = layer.target.iter().rfold(Value::clone(&layer.value), |inner, key| json!({key: inner}));
            if placed.is_object() {
                json_patch::merge(&mut merged, &placed);
            }
        }
        Some(merged)
    }

    /// Locates a place of a rendered document. A whole object is located at the anchor, which tells renderings apart.
    pub(crate) fn trace(&self, document: &Document, place: &Place) -> Location {
        let mut keys: Vec<String> = place.at.segments().collect();
        if let [first, path @ ..] = keys.as_slice()
            && first == HELM_VALUES
        {
            return self.of(document).locate_key(path).unwrap_or_else(|| self.anchor.clone());
        }
        move_to_value(document.value(), &mut keys);
        let line = place.line.and_then(to_usize).map(|line| (line, place.column.and_then(to_usize)));
        let found = match self.find_chart(document) {
            _ if keys.is_empty() => None,
            Some(chart) => self.search_patches(document, &keys, line).or_else(|| Some(chart.trace(document, place))),
            None => self.search(document, &keys, line),
        };
        found.unwrap_or_else(|| self.anchor.clone())
    }

    /// Returns the file and the name of the resource that Kustomize made an object from.
    pub(crate) fn find_base(&self, rendered: &ObjectRef) -> Option<(Arc<str>, &ObjectRef)> {
        let base = self.sources_of(rendered).into_iter().find(|source| !source.is_patch)?;
        Some((base.layer.locate(&[], None)?.file, &base.name))
    }

    /// Finds a value that an overlay has put into the object of a chart.
    fn search_patches(&self, document: &Document, keys: &[String], line: Option<Line>) -> Option<Location> {
        let sought = Sought::new(document.value(), keys, line).filter(|_| keys != ["kind"])?;
        for patch in self.sources_of(&document.name).into_iter().filter(|source| source.is_patch) {
            let (written, value) = follow(document.value(), &patch.layer.value, keys);
            if written.len() == keys.len() && is_same(value, sought.value) {
                return patch.layer.locate(&written, line);
            }
        }
        find_value(&self.values, &sought)
    }

    fn search(&self, document: &Document, keys: &[String], line: Option<Line>) -> Option<Location> {
        let object: &Value = document.value();
        let sources = self.sources_of(&document.name);
        let path = document.find_template().unwrap_or_default();
        let template = self.find_template(&path, document);
        let sought = Sought::new(object, keys, line);
        if let Some(sought) = &sought {
            for source in &sources {
                // A patch for all objects of a kind, as in a top Flux Kustomization, is not where one of them is written.
                if keys == ["kind"] && source.is_patch && !may_name(&source.name.name, &document.name.name) {
                    continue;
                }
                let (written, value) = follow(object, &source.layer.value, keys);
                if written.len() == keys.len() && is_same(value, sought.value) {
                    return source.layer.locate(&written, line);
                }
            }
            let found = (self.texts.iter().find_map(|file| locate_in_text(file, sought, line)))
                .or_else(|| self.trace_in_template(template.as_ref()?, object, keys, sought))
                .or_else(|| find_value(&self.values, sought))
                .or_else(|| template.as_ref()?.locate_word(sought));
            if found.is_some() {
                return found;
            }
        }
        if !sources.is_empty() && path.is_empty() {
            // Kustomize may have computed a scalar.
            let is_scalar = sought.is_some_and(|sought| scalar(sought.value).is_some());
            return if is_scalar { None } else { locate_nearest(&sources, object, keys) };
        }
        // Users change a dependency by its values, and their own chart by its templates.
        let in_values = || Subject::new(object, keys, &path).locate_in(&self.values);
        let Some(template) = template else { return in_values().or_else(|| self.locate_values()) };
        let in_values = if template.is_dependency { in_values() } else { None };
        let in_template = || {
            let written = template.object.as_ref()?;
            written.locate(&follow(object, &written.value, keys).0, None)
        };
        in_values.or_else(in_template).or_else(|| Some(template.locate_kind(&document.name.kind)))
    }

    /// Locates a value at its place in a template: as a literal, or in the values that the template prints there.
    fn trace_in_template(
        &self,
        template: &Template,
        object: &Value,
        keys: &[String],
        sought: &Sought,
    ) -> Option<Location> {
        let layer = template.object.as_ref()?;
        let (written, value) = follow(object, &layer.value, keys);
        // A whole container of a dependency is changed by values, even if it has no action.
        if written.len() < keys.len() || (template.is_dependency && scalar(value).is_none()) {
            return None;
        }
        if let Some(text) = value.as_str().filter(|text| text.contains('\n')) {
            let index = text.lines().position(|line| line.trim() == sought.text && !sought.text.is_empty())?;
            return layer.locate(&written, Some((index + 1, None)));
        }
        let location = layer.locate(&written, None)?;
        if is_same(value, sought.value) {
            return Some(location);
        }
        let printed = template.list_printed_values(&location);
        let found = printed.iter().find_map(|path| find_value_at(&self.values, path, sought));
        // The items of a list may have moved, so this one need not be the sought one.
        let is_certain = !printed.is_empty() && value.is_string() && keys.last()?.parse::<usize>().is_err();
        found.or(is_certain.then_some(location))
    }

    fn locate_key(&self, path: &[String]) -> Option<Location> {
        self.values
            .iter()
            .find_map(|layer| layer.below_keys(path.strip_prefix(layer.target.as_slice())?)?.locate(&[], None))
    }

    /// Locates the values of a chart that is not the user's own.
    fn locate_values(&self) -> Option<Location> {
        let mut layers = self.values.iter().filter(|layer| self.chart.is_none() && layer.target.is_empty());
        layers.find_map(|layer| layer.locate(&[], None))
    }

    /// Returns the resource and the patches of a rendered object. Kustomize may have added a prefix and a suffix to its name.
    fn sources_of(&self, rendered: &ObjectRef) -> Vec<&SourceObject> {
        let mut sources: Vec<&SourceObject> = self.objects.iter().collect();
        sources.retain(|source| {
            let ObjectRef { kind, namespace, .. } = &source.name;
            *kind == rendered.kind
                && (namespace.is_empty() || namespace.contains("${") || *namespace == rendered.namespace)
        });
        let resources = sources.iter().filter(|source| !source.is_patch);
        let names: Vec<String> = resources.map(|source| source.name.name.clone()).collect();
        let own = names.iter().filter(|name| rendered.name.contains(name.as_str())).max_by_key(|name| name.len());
        let own =
            own.or_else(|| names.iter().filter(|name| may_name(name, &rendered.name)).max_by_key(|name| name.len()));
        // A patch with a `target` may have any name.
        sources.retain(|source| Some(&source.name.name) == own || !names.contains(&source.name.name));
        sources
    }

    /// Finds a template by the path that Helm gives it. A `file://` dependency is not in the chart's folder.
    fn find_template(&self, path: &str, rendered: &Document) -> Option<Template> {
        let (chart, (_, path)) = (self.chart.as_ref()?, path.split_once('/')?);
        let dependency = path.strip_prefix("charts/").and_then(|rest| rest.split_once('/'));
        let file = chart.join_inside(path).or_else(|| {
            let (name, path) = dependency?;
            self.dependencies.get(name)?.join_inside(path)
        });
        Template::read(file?, rendered, dependency.is_some())
    }
}

/// Returns true if a written name may become a rendered one, by affixes and by variables such as `${APP}`.
pub(crate) fn may_name(written: &str, rendered: &str) -> bool {
    let mut literals = written.split("${").map(|part| part.split_once('}').map_or(part, |(_, literal)| literal));
    !written.is_empty() && literals.all(|literal| rendered.contains(literal))
}

/// Moves from a flag to the argument after it: a patch or a value may replace that alone.
fn move_to_value(object: &Value, keys: &mut [String]) {
    let Some((last, above)) = keys.split_last_mut() else { return };
    let (Ok(index), Some(words)) = (last.parse::<usize>(), find(object, above)) else { return };
    let word = |index: usize| words.get(index).and_then(scalar);
    let is_flag = word(index).is_some_and(|flag| flag.starts_with("--") && !flag.contains([' ', '=']));
    if is_flag && word(index + 1).is_some_and(|next| !next.starts_with("--")) {
        *last = (index + 1).to_string();
    }
}

fn to_usize(number: u32) -> Option<usize> {
    usize::try_from(number).ok()
}

fn is_same(one: &Value, other: &Value) -> bool {
    one == other || scalar(one).is_some_and(|text| Some(text) == scalar(other))
}

/// Follows keys of a rendered object in one of its sources, as far as they exist there. Returns the source's own keys,
/// since lists may be in another order, and the last value.
fn follow<'a>(rendered: &Value, mut source: &'a Value, keys: &[String]) -> (Vec<String>, &'a Value) {
    let mut written = Vec::new();
    let mut rendered = Some(rendered);
    for key in keys {
        rendered = rendered.and_then(|value| child(value, key));
        let own = match (source.as_array(), rendered) {
            (Some(items), Some(item)) => find_item(items, item, key).map(|index| index.to_string()),
            _ => Some(key.clone()),
        };
        let Some((below, own)) = own.and_then(|own| Some((child(source, &own)?, own))) else { break };
        source = below;
        written.push(own);
    }
    (written, source)
}

fn find_item(items: &[Value], item: &Value, key: &str) -> Option<usize> {
    if let Some(name) = item.get("name") {
        let exact = items.iter().position(|own| own.get("name") == Some(name));
        return exact.or_else(|| items.iter().position(|own| is_printed(&own["name"], name)));
    }
    let same_index = key.parse::<usize>().ok();
    let is_kept = same_index.and_then(|index| items.get(index)).is_some_and(|own| own == item || item.is_object());
    if is_kept { same_index } else { items.iter().position(|own| own == item) }
}

/// Returns true if a scalar of a template has an action, and may print a rendered one.
fn is_printed(masked: &Value, rendered: &Value) -> bool {
    masked
        .as_str()
        .zip(rendered.as_str())
        .is_some_and(|(masked, text)| masked.contains(MASK) && may_print(masked, text))
}

/// Locates an absent or merged value in the source that has most of its path. Of equal ones, the base wins.
fn locate_nearest(sources: &[&SourceObject], object: &Value, keys: &[String]) -> Option<Location> {
    let followed = sources.iter().map(|source| (source, follow(object, &source.layer.value, keys).0));
    let (source, written) = followed.max_by_key(|(_, written)| written.len())?;
    // A patch that only shares the path to the containers says nothing about this one.
    let is_inside = written.len() == keys.len() || written.iter().any(|key| key.parse::<usize>().is_ok());
    if source.is_patch && !is_inside { None } else { source.layer.locate(&written, None) }
}

/// Locates a value that is the whole text of a file.
fn locate_in_text(file: &Named, sought: &Sought, line: Option<Line>) -> Option<Location> {
    let text = file.read().filter(|text| sought.value.as_str() == Some(text.as_str()))?;
    let (line, column) = line.unwrap_or((1, None));
    Some(Location { file: file.label(), span: Span::of_line(&text, line, column.unwrap_or(1)) })
}

/// An object among the manifests, which may itself be rendered.
struct InObject {
    document: Document,
    origin: Option<Arc<Origin>>,
}

impl Written for InObject {
    fn locate(&self, keys: &[String], line: Option<Line>) -> Option<Location> {
        // A value that was filled in, as by an ApplicationSet, is located at the string that holds the placeholder.
        let is_string = find(self.document.value(), keys).is_some_and(Value::is_string);
        let line = line.filter(|_| is_string);
        let place = Place {
            object: self.document.name.clone(),
            at: keys.iter().fold(Pointer::root(), |at, key| at.key(key)),
            line: line.and_then(|(line, _)| u32::try_from(line).ok()),
            column: line.and_then(|(_, column)| u32::try_from(column?).ok()),
        };
        match &self.origin {
            Some(origin) => Some(origin.trace(&self.document, &place)),
            None => locate_places(&[(&self.document, &place)]).pop(),
        }
    }
}

/// Makes a layer of an object, such as a HelmRelease with its values.
pub(crate) fn layer_of(document: &Document, origin: Option<&Arc<Origin>>) -> Layer {
    let value = Arc::clone(document.value());
    Layer::new(value, Some(Arc::new(InObject { document: document.clone(), origin: origin.cloned() })))
}
