//! The template in the user's repository that a rendered object came from.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use super::actions::{ACTION_MASK, masked_text_may_render_as, overwrite_go_template_actions_with_filler};
use crate::manifests::document::ManifestDocument;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::render::trace::matching::RenderedValue;
use crate::manifests::render::trace::names::NameIndex;
use crate::yaml::{Location, Span};

/// The template functions and syntax through which a line may print Helm values that the line does not name.
const INDIRECTIONS: [&str; 5] = ["include ", "template ", "tpl ", "index ", "$"];
/// A template with fewer objects is parsed again for each place, so that a run with many charts does not hold them all.
const MIN_KEPT_OBJECTS: usize = 8;

/// The templates of one rendering that have many objects, by canonical path.
#[derive(Default)]
pub(crate) struct LargeTemplates(Mutex<BTreeMap<PathBuf, Arc<ParsedTemplate>>>);

struct ParsedTemplate {
    text: String,
    objects: Vec<YamlLayer>,
    /// The objects by the longest literal part of their name, under an empty kind and namespace.
    names: NameIndex,
}

pub(crate) struct ChartTemplate {
    file: ReadablePath,
    parsed: Arc<ParsedTemplate>,
    /// The YAML document that renders the object, with its template actions masked; `None` if no such document parses.
    pub(crate) object: Option<YamlLayer>,
    /// True for a dependency's template, whose `.Values` are not those of the release.
    pub(crate) is_dependency: bool,
}

impl LargeTemplates {
    fn find_or_parse(&self, file: &ReadablePath) -> Option<Arc<ParsedTemplate>> {
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(parsed) = lock().get(&file.canonical) {
            return Some(Arc::clone(parsed));
        }
        let text = file.read_text()?;
        let objects =
            YamlLayer::parse_documents(&overwrite_go_template_actions_with_filler(&text), file.display_name());
        let mut names = NameIndex::default();
        for (position, object) in objects.iter().enumerate() {
            let name = object.scalar_text_at("metadata/name");
            names.insert("", "", name.split('_').max_by_key(|part| part.len()).unwrap_or_default(), position);
        }
        let parsed = Arc::new(ParsedTemplate { text, objects, names });
        if parsed.objects.len() >= MIN_KEPT_OBJECTS {
            lock().insert(file.canonical.clone(), Arc::clone(&parsed));
        }
        Some(parsed)
    }
}

impl ChartTemplate {
    pub(crate) fn read_for_rendered_object(
        templates: &LargeTemplates,
        template_file: ReadablePath,
        document: &ManifestDocument,
        is_dependency: bool,
    ) -> Option<Self> {
        let rendered = &document.name;
        let parsed = templates.find_or_parse(&template_file)?;
        let mut objects: Vec<&YamlLayer> =
            parsed.names.list_within("", "", &rendered.name).into_iter().map(|at| &parsed.objects[at]).collect();
        objects.retain(|object| {
            let name = object.scalar_text_at("metadata/name");
            masked_text_may_render_as(&object.scalar_text_at("kind"), &rendered.kind)
                && (name.is_empty() || masked_text_may_render_as(&name, &rendered.name))
        });
        let literal_name_length = |object: &YamlLayer| object.scalar_text_at("metadata/name").replace('_', "").len();
        // If the names of two workloads come from values, the name of the first container may still distinguish them.
        let container = "/spec/template/spec/containers/0/name";
        let is_alike =
            |object: &YamlLayer| object.value.pointer(container) == document.load_object().pointer(container);
        let object = objects.into_iter().rev().max_by_key(|object| {
            (!object.scalar_text_at("kind").contains(ACTION_MASK), literal_name_length(object), is_alike(object))
        });
        Some(Self { file: template_file, object: object.cloned(), parsed, is_dependency })
    }

    /// Lists the keys of the Helm values that the template line at `location` prints; empty if the line may also print
    /// other values.
    pub(crate) fn list_helm_value_paths_printed_at(&self, location: &Location) -> Vec<Vec<String>> {
        let line = self.parsed.text.get(location.span.start.byte..).and_then(|rest| rest.lines().next());
        let line = line.unwrap_or_default().replace("$.Values", ".Values");
        if self.is_dependency || INDIRECTIONS.iter().any(|indirection| line.contains(indirection)) {
            return Vec::new();
        }
        list_helm_value_paths_in_template(&line)
    }

    /// Returns the location of the first `kind:` line that contains `kind`, or else the start of the template file.
    pub(crate) fn locate_kind_line(&self, kind: &str) -> Location {
        let index = self.parsed.text.lines().position(|line| line.starts_with("kind:") && line.contains(kind));
        match index {
            Some(index) => Location {
                file: self.file.display_name(),
                span: Span::from_column_to_line_end(&self.parsed.text, index + 1, 1),
            },
            None => self.file.first_line_location(),
        }
    }

    /// Returns the location of a value that the template writes literally under the same keys as the rendered object;
    /// `None` unless there is exactly one match.
    pub(crate) fn locate_unique_literal_value(&self, sought: &RenderedValue) -> Option<Location> {
        if sought.text.is_empty() {
            return None;
        }
        let lines: Vec<&str> = self.parsed.text.lines().collect();
        let mut positions = Vec::new();
        for (index, line) in lines.iter().enumerate() {
            let Some(offset) =
                find_whole_word_offset(line, &sought.text).filter(|_| !line.trim_start().starts_with('#'))
            else {
                continue;
            };
            let before = line.get(..offset)?;
            let context = format!("{} {before}", list_yaml_ancestors_of_last_line(lines.get(..=index)?).join(" "));
            let is_own_line = line.trim() == sought.text;
            if is_own_line || sought.fields.iter().rev().take(2).all(|field| context.contains(field.as_str())) {
                positions.push((index + 1, before.chars().count() + 1));
            }
        }
        let [(line, column)] = positions.as_slice() else { return None };
        let start = Span::from_column_to_line_end(&self.parsed.text, *line, *column).start;
        Some(Location { file: self.file.display_name(), span: Span { start, end: start.advanced_past(&sought.text) } })
    }
}

/// Lists the path of keys in each reference of the form `.Values.a.b` in `text`.
pub(crate) fn list_helm_value_paths_in_template(text: &str) -> Vec<Vec<String>> {
    let mut key_paths = Vec::new();
    for rest in text.split(".Values.").skip(1) {
        let path = rest.split(|letter: char| !letter.is_alphanumeric() && !"._".contains(letter)).next();
        key_paths.push(path.unwrap_or_default().split('.').map(str::to_owned).collect());
    }
    key_paths
}

/// Returns the byte offset of the first occurrence of `word` in `line` that is not adjacent to a letter or digit.
fn find_whole_word_offset(line: &str, word: &str) -> Option<usize> {
    let mut starts = line.match_indices(word).map(|(offset, _)| offset);
    starts.find(|offset| {
        let (before, after) =
            (line.get(..*offset).unwrap_or_default(), line.get(offset + word.len()..).unwrap_or_default());
        !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric)
    })
}

/// Returns the lines that the last line is nested in, by indentation.
fn list_yaml_ancestors_of_last_line<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let mut parents = Vec::new();
    let mut depth = usize::MAX;
    for line in lines.iter().rev() {
        let content = line.trim_start_matches([' ', '-']);
        let indent = line.len() - content.len();
        if depth == usize::MAX {
            depth = indent;
        } else if indent < depth && !content.is_empty() && !content.starts_with("{{") {
            depth = indent;
            parents.push(content);
        }
    }
    parents
}
