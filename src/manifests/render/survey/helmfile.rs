//! Finds the helmfile releases that may run Redis and are not rendered. Go templates are parsed with each `{{ … }}`
//! action replaced by a placeholder.

use std::collections::BTreeSet;
use std::path::PathBuf;

use regex::Regex;
use serde_json::{Value, json};

use super::command::{PIPE_TO_CHECK, diagnostic_with_suggested_command, quote_for_shell};
use super::inventory::{
    HelmfileOrTerraformRelease, UnrenderedRedisSearch, parse_values_with_template_syntax_masked,
    read_values_with_template_syntax_masked,
};
use crate::kubernetes::json::mentions;
use crate::manifests::files::has_extension;
use crate::manifests::render::helm::actions::{ACTION_MASK, masked_text_may_render_as};
use crate::manifests::render::helm::helmfile::{
    HELMFILE_EXTENSIONS, find_first_nonempty_field, has_releases_key, list_release_and_inherited_templates,
    template_may_add_or_hide_lines,
};
use crate::manifests::render::helm::rendered_again::HelmRelease;
use crate::manifests::render::sources::paths::{ReadablePath, normalize_path_lexically};
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::yaml::{Diagnostic, Location, Span};

/// The placeholder for `{{ .Release.Name }}`, which is later replaced by the name of each release.
const RELEASE_NAME_PLACEHOLDER: &str = "RELEASE.NAME";
/// The file names that helmfile reads by default.
const DEFAULT_HELMFILE_NAMES: [&str; 2] = ["helmfile.yaml", "helmfile.yaml.gotmpl"];
/// The keys of a helmfile release that change its objects, but that Plimsoll does not read.
const UNSUPPORTED_RELEASE_KEYS: [&str; 6] =
    ["secrets", "setString", "setTemplate", "jsonPatches", "strategicMergePatches", "transformers"];

/// Returns a message for each unrendered helmfile release that may run Redis. Adds to `irrelevant_values_files` the
/// canonical paths that only rendered releases or releases without Redis read.
pub(super) fn report_unrendered_helmfile_releases(
    context: &mut UnrenderedRedisSearch,
    irrelevant_values_files: &mut BTreeSet<PathBuf>,
) -> Vec<Diagnostic> {
    let (mut diagnostics, mut used) = (Vec::new(), Vec::new());
    let mut readers = Vec::new();
    let mut may_read_any = false;
    for file in context.files.iter().filter(|file| has_extension(&file.display_path, &HELMFILE_EXTENSIONS)) {
        let text = file.read_text().unwrap_or_default();
        if !has_releases_key(&text) || !(text.contains("chart:") || path_contains_word_helmfile(file)) {
            continue;
        }
        used.push(file.canonical.clone());
        let documents = parse_values_with_template_syntax_masked(file, &unescape_actions_and_mask_release_name(&text));
        let releases: Vec<YamlLayer> =
            documents.iter().flat_map(|document| document.list_items_at("releases")).collect();
        if releases.is_empty() {
            may_read_any = true;
            diagnostics.extend(report_redis_chart_in_unparsable_helmfile(context, file, &text));
            readers.extend(find_local_chart_releases_in_unparsable_helmfile(context, file, &text));
        }
        for release_entry in releases {
            let parts = list_release_and_inherited_templates(&release_entry, &documents);
            let mut release = read_helmfile_release(context, file, &parts);
            release.is_literal &= !template_may_add_or_hide_lines(&text);
            let is_installed = find_first_nonempty_field(&parts, "installed") != "false";
            let is_rendered = context.project.helmfile_releases.contains_release(file, &release_entry);
            if is_installed && !is_rendered {
                let title = format!("the helmfile release {}", find_first_nonempty_field(&parts, "name"));
                readers.extend(context.to_helm_release_if_chart_is_local(&release, title, file.first_line_location()));
            }
            // The values of a release may reveal a Redis even if the chart's name does not.
            if is_rendered || (is_installed && !context.may_run_redis(&release)) {
                let release_files =
                    release.files.iter().filter(|values| !may_be_environment_values(values, &documents));
                irrelevant_values_files.extend(release_files.map(|values| values.canonical.clone()));
                continue;
            }
            may_read_any |= release
                .files
                .iter()
                .chain([file])
                .filter_map(ReadablePath::read_text)
                .any(|text| text.contains("readFile"));
            used.extend(release.files.iter().map(|values| values.canonical.clone()));
            context.tool_values.add_values_files_of(&release);
            if is_installed {
                let location = release_entry.locate_value(&[], None).unwrap_or_else(|| file.first_line_location());
                diagnostics.push(describe_unjudged_release(
                    context,
                    file,
                    &location,
                    &find_first_nonempty_field(&parts, "name"),
                ));
            }
        }
    }
    irrelevant_values_files.retain(|file| !may_read_any && !used.contains(file));
    context.local_chart_releases.extend(readers);
    context.used_values_files.extend(used);
    diagnostics
}

/// Returns true if a values file may also contain the values of a helmfile environment, which the templates of any
/// release can read.
fn may_be_environment_values(values_file: &ReadablePath, helmfile_documents: &[YamlLayer]) -> bool {
    let name = values_file.display_path.file_name().unwrap_or_default().to_string_lossy();
    helmfile_documents
        .iter()
        .any(|document| ["environments", "values"].iter().any(|key| mentions(&document.value[key], &name)))
}

fn path_contains_word_helmfile(file: &ReadablePath) -> bool {
    file.display_path.to_string_lossy().contains("helmfile")
}

/// Removes the backtick escapes around the template actions that helmfile evaluates for each release, and replaces `{{
/// .Release.Name }}` with a placeholder.
fn unescape_actions_and_mask_release_name(text: &str) -> String {
    let mut text = text.to_owned();
    for (pattern, replacement) in [(r"\{\{ *`|` *\}\}", ""), (r"\{\{ *\.Release\.Name *\}\}", RELEASE_NAME_PLACEHOLDER)]
    {
        if let Ok(pattern) = Regex::new(pattern) {
            text = pattern.replace_all(&text, replacement).into_owned();
        }
    }
    text
}

fn read_helmfile_release<'a>(
    context: &UnrenderedRedisSearch,
    file: &'a ReadablePath,
    release_and_templates: &[YamlLayer],
) -> HelmfileOrTerraformRelease<'a> {
    let name = find_first_nonempty_field(release_and_templates, "name");
    let chart = find_first_nonempty_field(release_and_templates, "chart").replace(RELEASE_NAME_PLACEHOLDER, &name);
    let is_computed = chart.is_empty() || chart.ends_with(ACTION_MASK);
    let chart = if is_computed { name.clone() } else { chart };
    let mut release =
        HelmfileOrTerraformRelease { file, chart, files: Vec::new(), inline: Vec::new(), is_literal: true };
    for part in release_and_templates {
        for values in [part.list_items_at("values"), part.list_items_at("valuesTemplate")].concat() {
            match values.value.as_str() {
                Some(path) => {
                    let files =
                        find_values_files_matching_path(context, file, &path.replace(RELEASE_NAME_PLACEHOLDER, &name));
                    let is_template = path.contains(ACTION_MASK) || has_extension(path.as_ref(), &["gotmpl"]);
                    release.is_literal &= !is_template && files.len() == 1 && release.inline.is_empty();
                    release.files.extend(files);
                }
                None => release.inline.push(values),
            }
        }
        for set in part.list_items_at("set") {
            let value = set.value.get("value").cloned().unwrap_or_default();
            release.inline.push(
                set.with_value(set.scalar_text_at("name").rsplit('.').fold(value, |value, key| json!({key: value}))),
            );
        }
    }
    release.is_literal &= release.inline.iter().all(|layer| !layer.value.to_string().contains(ACTION_MASK));
    // A release with `values` in several inherited templates is not literal, because Plimsoll does not model their
    // merge order.
    release.is_literal &=
        release_and_templates.iter().filter(|part| !part.list_items_at("values").is_empty()).count() <= 1;
    release.is_literal &= release_and_templates
        .iter()
        .all(|part| UNSUPPORTED_RELEASE_KEYS.iter().all(|key| part.value.get(key).is_none()));
    release
}

/// Finds the releases that install a chart of the repository, in a helmfile whose `releases` can't be parsed.
fn find_local_chart_releases_in_unparsable_helmfile(
    context: &UnrenderedRedisSearch,
    file: &ReadablePath,
    text: &str,
) -> Vec<HelmRelease> {
    let mut readers = Vec::new();
    for chart in text.lines().filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix("chart:")) {
        let chart = chart.trim_matches([' ', '"', '\'']).to_owned();
        let release =
            HelmfileOrTerraformRelease { file, chart, files: Vec::new(), inline: Vec::new(), is_literal: false };
        readers.extend(context.to_helm_release_if_chart_is_local(
            &release,
            "a helmfile release".to_owned(),
            file.first_line_location(),
        ));
    }
    readers
}

/// Finds the values files that `path` may refer to. A template action in `path` is a wildcard, because it may print any
/// environment's name.
fn find_values_files_matching_path(
    context: &UnrenderedRedisSearch,
    helmfile: &ReadablePath,
    path: &str,
) -> Vec<ReadablePath> {
    let Some(folder) = context.parent_folder_of(helmfile) else { return Vec::new() };
    if !path.contains(ACTION_MASK) {
        return folder.join_existing(path).into_iter().collect();
    }
    // A path whose stem is only a template action would match every file.
    if path.split('.').next().is_some_and(|stem| stem.ends_with(ACTION_MASK) && stem.trim_matches('_').is_empty()) {
        return Vec::new();
    }
    let pattern = normalize_path_lexically(&folder.canonical.join(path));
    let mut files = context.files.clone();
    files.retain(|file| {
        file.canonical.components().count() == pattern.components().count()
            && masked_text_may_render_as(&pattern.to_string_lossy(), &file.canonical.to_string_lossy())
    });
    files
}

/// Returns a message for the first line that installs a Redis chart, in a helmfile whose `releases` can't be parsed.
fn report_redis_chart_in_unparsable_helmfile(
    context: &UnrenderedRedisSearch,
    file: &ReadablePath,
    text: &str,
) -> Vec<Diagnostic> {
    let is_chart = |line: &str| line.trim_start_matches([' ', '-']).starts_with("chart:");
    let index =
        text.lines().position(|line| is_chart(line) && RedisLikelihood::from_text(line) == RedisLikelihood::Server);
    let location = index
        .map(|index| Location { file: file.display_name(), span: Span::from_column_to_line_end(text, index + 1, 1) });
    location.map(|location| describe_unjudged_release(context, file, &location, "")).into_iter().collect()
}

fn describe_unjudged_release(
    context: &UnrenderedRedisSearch,
    file: &ReadablePath,
    location: &Location,
    release_name: &str,
) -> Diagnostic {
    let entry = find_top_level_helmfile(context, file);
    let mut words = vec!["helmfile".to_owned(), "-f".to_owned(), quote_for_shell(&entry.display_name())];
    words.extend(
        choose_production_or_first_environment(context, &entry)
            .map(|environment| format!("-e {}", quote_for_shell(&environment))),
    );
    let mut title = "a helmfile release".to_owned();
    if !release_name.is_empty() && !release_name.contains(ACTION_MASK) {
        words.push(format!("-l {}", quote_for_shell(&format!("name={release_name}"))));
        title = format!("the helmfile release {release_name}");
    }
    let message = format!("{title} may run Redis and is not judged: Plimsoll does not run helmfile");
    diagnostic_with_suggested_command(location, message, &format!("{} template {PIPE_TO_CHECK}", words.join(" ")))
}

/// Returns the top-level helmfile that includes `file` and may give it values; `file` itself if there is none.
fn find_top_level_helmfile(context: &UnrenderedRedisSearch, file: &ReadablePath) -> ReadablePath {
    let mut entries: Vec<&ReadablePath> = context.files.iter().collect();
    entries.retain(|entry| DEFAULT_HELMFILE_NAMES.iter().any(|name| entry.display_path.ends_with(name)));
    entries.sort_by_key(|entry| entry.canonical.components().count());
    for entry in entries {
        let Some(folder) = entry.canonical.parent() else { continue };
        for document in read_values_with_template_syntax_masked(entry) {
            for included in [document.list_items_at("helmfiles"), document.list_items_at("bases")].concat() {
                let path = included.value.as_str().map_or_else(|| included.scalar_text_at("path"), str::to_owned);
                let pattern = normalize_path_lexically(&folder.join(path.replace('*', ACTION_MASK)));
                if masked_text_may_render_as(&pattern.to_string_lossy(), &file.canonical.to_string_lossy()) {
                    return entry.clone();
                }
            }
        }
    }
    file.clone()
}

/// Chooses the production environment of a helmfile and its bases, or else the first environment. Returns `None` if
/// there is none or the choice is `default`.
fn choose_production_or_first_environment(context: &UnrenderedRedisSearch, helmfile: &ReadablePath) -> Option<String> {
    let (folder, mut documents) =
        (context.parent_folder_of(helmfile)?, read_values_with_template_syntax_masked(helmfile));
    let bases: Vec<YamlLayer> = documents.iter().flat_map(|document| document.list_items_at("bases")).collect();
    for base in bases.iter().filter_map(|base| folder.join_existing(base.value.as_str()?)) {
        documents.extend(read_values_with_template_syntax_masked(&base));
    }
    let maps = documents.iter().filter_map(|document| document.value.get("environments").and_then(Value::as_object));
    let names: Vec<&String> = maps.flat_map(|map| map.keys()).filter(|name| !name.contains(ACTION_MASK)).collect();
    let chosen = names.iter().find(|name| name.starts_with("prod")).or(names.first())?;
    (*chosen != "default").then(|| (*chosen).clone())
}
