//! Finds the helmfile releases that may run Redis and are not rendered. Go templates are parsed with each `{{ … }}`
//! action replaced by a placeholder.

use std::collections::BTreeSet;
use std::path::PathBuf;

use regex::Regex;
use serde_json::{Value, json};

use super::command::{PIPE, describe, quote};
use super::inventory::{Inventory, ToolRelease, parse_values, read_values};
use crate::kubernetes::json::mentions;
use crate::manifests::files::has_ending;
use crate::manifests::render::helm::actions::{MASK, may_print};
use crate::manifests::render::helm::helmfile::{ENDINGS, find_text, has_releases, list_parts, prints_lines};
use crate::manifests::render::helm::rendered_again::HelmRelease;
use crate::manifests::render::sources::paths::{Named, normalize};
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::trace::layer::Layer;
use crate::yaml::{Diagnostic, Location, Span};

/// The placeholder for `{{ .Release.Name }}`, which is later replaced by the name of each release.
const RELEASE_NAME: &str = "RELEASE.NAME";
/// The file names that helmfile reads by default.
const ENTRIES: [&str; 2] = ["helmfile.yaml", "helmfile.yaml.gotmpl"];
/// The keys of a helmfile release that change its objects, but that Plimsoll does not read.
const OTHER_INPUTS: [&str; 6] =
    ["secrets", "setString", "setTemplate", "jsonPatches", "strategicMergePatches", "transformers"];

/// Returns a message for each unrendered helmfile release that may run Redis. Adds to `unrelated` the canonical paths
/// of the values files that are read only by rendered releases or by releases without Redis.
pub(super) fn name_releases(context: &mut Inventory, unrelated: &mut BTreeSet<PathBuf>) -> Vec<Diagnostic> {
    let (mut diagnostics, mut used) = (Vec::new(), Vec::new());
    let mut readers = Vec::new();
    let mut may_read_any = false;
    for file in context.files.iter().filter(|file| has_ending(&file.name, &ENDINGS)) {
        let text = file.read().unwrap_or_default();
        if !has_releases(&text) || !(text.contains("chart:") || is_named_so(file)) {
            continue;
        }
        used.push(file.real.clone());
        let documents = parse_values(file, &unescape(&text));
        let releases: Vec<Layer> = documents.iter().flat_map(|document| document.items("releases")).collect();
        if releases.is_empty() {
            may_read_any = true;
            diagnostics.extend(name_unparsed(context, file, &text));
            readers.extend(find_unparsed_readers(context, file, &text));
        }
        for release_entry in releases {
            let parts = list_parts(&release_entry, &documents);
            let mut release = read_release(context, file, &parts);
            release.is_literal &= !prints_lines(&text);
            let is_installed = find_text(&parts, "installed") != "false";
            let is_rendered = context.project.helmfile_releases.has(file, &release_entry);
            if is_installed && !is_rendered {
                let title = format!("the helmfile release {}", find_text(&parts, "name"));
                readers.extend(context.find_reader(&release, title, file.start()));
            }
            // The values of a release may reveal a Redis even if the chart's name does not.
            if is_rendered || (is_installed && !context.is_suspect(&release)) {
                let release_files = release.files.iter().filter(|values| !is_of_environment(values, &documents));
                unrelated.extend(release_files.map(|values| values.real.clone()));
                continue;
            }
            may_read_any |=
                release.files.iter().chain([file]).filter_map(Named::read).any(|text| text.contains("readFile"));
            used.extend(release.files.iter().map(|values| values.real.clone()));
            context.tool_values.add(&release);
            if is_installed {
                let location = release_entry.locate(&[], None).unwrap_or_else(|| file.start());
                diagnostics.push(describe_release(context, file, &location, &find_text(&parts, "name")));
            }
        }
    }
    unrelated.retain(|file| !may_read_any && !used.contains(file));
    context.readers.extend(readers);
    context.used.extend(used);
    diagnostics
}

/// Returns true if a values file may also contain the values of a helmfile environment, which the templates of any
/// release can read.
fn is_of_environment(values_file: &Named, documents: &[Layer]) -> bool {
    let name = values_file.name.file_name().unwrap_or_default().to_string_lossy();
    documents.iter().any(|document| ["environments", "values"].iter().any(|key| mentions(&document.value[key], &name)))
}

fn is_named_so(file: &Named) -> bool {
    file.name.to_string_lossy().contains("helmfile")
}

/// Removes the backtick escapes around the template actions that helmfile evaluates for each release, and replaces `{{
/// .Release.Name }}` with a placeholder.
fn unescape(text: &str) -> String {
    let mut text = text.to_owned();
    for (pattern, replacement) in [(r"\{\{ *`|` *\}\}", ""), (r"\{\{ *\.Release\.Name *\}\}", RELEASE_NAME)] {
        if let Ok(pattern) = Regex::new(pattern) {
            text = pattern.replace_all(&text, replacement).into_owned();
        }
    }
    text
}

fn read_release<'a>(context: &Inventory, file: &'a Named, parts: &[Layer]) -> ToolRelease<'a> {
    let name = find_text(parts, "name");
    let chart = find_text(parts, "chart").replace(RELEASE_NAME, &name);
    let is_computed = chart.is_empty() || chart.ends_with(MASK);
    let chart = if is_computed { name.clone() } else { chart };
    let mut release = ToolRelease { file, chart, files: Vec::new(), inline: Vec::new(), is_literal: true };
    for part in parts {
        for values in [part.items("values"), part.items("valuesTemplate")].concat() {
            match values.value.as_str() {
                Some(path) => {
                    let files = find_files(context, file, &path.replace(RELEASE_NAME, &name));
                    let is_template = path.contains(MASK) || has_ending(path.as_ref(), &["gotmpl"]);
                    release.is_literal &= !is_template && files.len() == 1 && release.inline.is_empty();
                    release.files.extend(files);
                }
                None => release.inline.push(values),
            }
        }
        for set in part.items("set") {
            let value = set.value.get("value").cloned().unwrap_or_default();
            release
                .inline
                .push(set.with_value(set.text("name").rsplit('.').fold(value, |value, key| json!({key: value}))));
        }
    }
    release.is_literal &= release.inline.iter().all(|layer| !layer.value.to_string().contains(MASK));
    // Plimsoll does not model the order in which inherited values are merged.
    release.is_literal &= parts.iter().filter(|part| !part.items("values").is_empty()).count() <= 1;
    release.is_literal &= parts.iter().all(|part| OTHER_INPUTS.iter().all(|key| part.value.get(key).is_none()));
    release
}

/// Finds the releases that install a chart of the repository, in a helmfile whose `releases` can't be parsed.
fn find_unparsed_readers(context: &Inventory, file: &Named, text: &str) -> Vec<HelmRelease> {
    let mut readers = Vec::new();
    for chart in text.lines().filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix("chart:")) {
        let chart = chart.trim_matches([' ', '"', '\'']).to_owned();
        let release = ToolRelease { file, chart, files: Vec::new(), inline: Vec::new(), is_literal: false };
        readers.extend(context.find_reader(&release, "a helmfile release".to_owned(), file.start()));
    }
    readers
}

/// Finds the values files that `path` may refer to. A template action in `path` is a wildcard, because it may print any
/// environment's name.
fn find_files(context: &Inventory, helmfile: &Named, path: &str) -> Vec<Named> {
    let Some(folder) = context.folder_of(helmfile) else { return Vec::new() };
    if !path.contains(MASK) {
        return folder.join(path).into_iter().collect();
    }
    // A path whose stem is only a template action would match every file.
    if path.split('.').next().is_some_and(|stem| stem.ends_with(MASK) && stem.trim_matches('_').is_empty()) {
        return Vec::new();
    }
    let pattern = normalize(&folder.real.join(path));
    let mut files = context.files.clone();
    files.retain(|file| {
        file.real.components().count() == pattern.components().count()
            && may_print(&pattern.to_string_lossy(), &file.real.to_string_lossy())
    });
    files
}

/// Returns a message for the first line that installs a Redis chart, in a helmfile whose `releases` can't be parsed.
fn name_unparsed(context: &Inventory, file: &Named, text: &str) -> Vec<Diagnostic> {
    let is_chart = |line: &str| line.trim_start_matches([' ', '-']).starts_with("chart:");
    let index = text.lines().position(|line| is_chart(line) && Sign::from_text(line) == Sign::Server);
    let location = index.map(|index| Location { file: file.label(), span: Span::of_line(text, index + 1, 1) });
    location.map(|location| describe_release(context, file, &location, "")).into_iter().collect()
}

fn describe_release(context: &Inventory, file: &Named, location: &Location, release_name: &str) -> Diagnostic {
    let entry = find_entry(context, file);
    let mut words = vec!["helmfile".to_owned(), "-f".to_owned(), quote(&entry.label())];
    words.extend(choose_environment(context, &entry).map(|environment| format!("-e {}", quote(&environment))));
    let mut title = "a helmfile release".to_owned();
    if !release_name.is_empty() && !release_name.contains(MASK) {
        words.push(format!("-l {}", quote(&format!("name={release_name}"))));
        title = format!("the helmfile release {release_name}");
    }
    let message = format!("{title} may run Redis and is not judged: Plimsoll does not run helmfile");
    describe(location, message, &format!("{} template {PIPE}", words.join(" ")))
}

/// Returns the top-level helmfile that includes `file` and may give it values; `file` itself if there is none.
fn find_entry(context: &Inventory, file: &Named) -> Named {
    let mut entries: Vec<&Named> = context.files.iter().collect();
    entries.retain(|entry| ENTRIES.iter().any(|name| entry.name.ends_with(name)));
    entries.sort_by_key(|entry| entry.real.components().count());
    for entry in entries {
        let Some(folder) = entry.real.parent() else { continue };
        for document in read_values(entry) {
            for included in [document.items("helmfiles"), document.items("bases")].concat() {
                let path = included.value.as_str().map_or_else(|| included.text("path"), str::to_owned);
                let pattern = normalize(&folder.join(path.replace('*', MASK)));
                if may_print(&pattern.to_string_lossy(), &file.real.to_string_lossy()) {
                    return entry.clone();
                }
            }
        }
    }
    file.clone()
}

/// Chooses the production environment of a helmfile and its bases, or else the first environment. Returns `None` if
/// there is none or the choice is `default`.
fn choose_environment(context: &Inventory, entry: &Named) -> Option<String> {
    let (folder, mut documents) = (context.folder_of(entry)?, read_values(entry));
    let bases: Vec<Layer> = documents.iter().flat_map(|document| document.items("bases")).collect();
    for base in bases.iter().filter_map(|base| folder.join(base.value.as_str()?)) {
        documents.extend(read_values(&base));
    }
    let maps = documents.iter().filter_map(|document| document.value.get("environments").and_then(Value::as_object));
    let names: Vec<&String> = maps.flat_map(|map| map.keys()).filter(|name| !name.contains(MASK)).collect();
    let chosen = names.iter().find(|name| name.starts_with("prod")).or(names.first())?;
    (*chosen != "default").then(|| (*chosen).clone())
}
