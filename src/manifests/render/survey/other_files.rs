//! Reports Redis servers in text files that Plimsoll does not render: Jsonnet, CUE, templates, scripts and programs.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::command::{PIPE_TO_CHECK, diagnostic_with_suggested_command, quote_for_shell};
use super::inventory::{MAX_SEARCHED_FILE_BYTES, UnrenderedRedisSearch};
use super::server_lines::{RedisDefinitionLine, RedisDefinitionPatterns, ServerDefinitionKind};
use crate::kubernetes::has_redis_or_dragonfly_keyword;
use crate::manifests::files::{CHART, has_extension, parent_folder};
use crate::manifests::parallel::map_in_parallel;
use crate::manifests::read_bounded::read_file_unless_too_large;
use crate::yaml::{Diagnostic, Location, Span, decode_file};

/// The file extensions of documentation, logs, backups and other files that are not deployed.
const NON_SOURCE_EXTENSIONS: [&str; 22] = [
    "adoc", "backup", "bak", "diff", "disabled", "example", "golden", "html", "ipynb", "lock", "log", "markdown", "md",
    "mdx", "old", "org", "orig", "patch", "rst", "sample", "snap", "tfstate",
];
/// The names of folders that contain third-party code.
const LIBRARY_FOLDERS: [&str; 4] = ["cue.mod", "node_modules", "site-packages", "vendor"];
const JSONNET_EXTENSIONS: [&str; 2] = ["jsonnet", "libsonnet"];
/// Pairs a file extension with the command that prints the manifests of such a file.
const RENDER_COMMANDS: [(&str, &str); 9] = [
    ("cue", "cue export --out yaml"),
    ("dhall", "dhall-to-yaml --file"),
    ("erb", "erb"),
    ("j2", "jinja2"),
    ("jinja", "jinja2"),
    ("jinja2", "jinja2"),
    ("k", "kcl run"),
    ("ncl", "nickel export --format yaml"),
    ("pkl", "pkl eval --format yaml"),
];
/// Pairs a placeholder syntax with the command that renders a manifest template which uses that syntax.
const TEMPLATE_ENGINES: [(&str, &str); 6] = [
    (".values", "helm template CHART --show-only"),
    ("#@", "ytt -f"),
    ("{%", "jinja2"),
    ("<%", "erb"),
    ("{{", "gomplate -f"),
    ("${", "envsubst <"),
];
const GET_FROM_CLUSTER_COMMAND: &str = "kubectl get deployment,statefulset,service,configmap -n NAMESPACE -o yaml";

/// Returns a message for each text file that may define a Redis server. `unsupported_files` have extensions that
/// Plimsoll does not read. Files that `existing_messages` mention are skipped.
pub(super) fn report_redis_in_scripts_and_templates(
    context: &UnrenderedRedisSearch,
    unsupported_files: &[PathBuf],
    existing_messages: &[Diagnostic],
) -> Vec<Diagnostic> {
    let mut named: BTreeSet<&str> = existing_messages.iter().filter_map(|gap| gap.file.as_deref()).collect();
    named.extend(context.project.unjudged.list_reported_files());
    let unused = context
        .files
        .iter()
        .filter(|file| !context.used_values_files.contains(&file.canonical))
        .map(|file| &file.display_path);
    let mut files: Vec<&PathBuf> = unsupported_files.iter().chain(unused).collect();
    files.retain(|file| may_be_deployed_source_file(file) && !named.contains(&*file.to_string_lossy()));
    files.sort();
    files.dedup();
    // Most runs have no file that mentions Redis, so the regular expressions are compiled only after this filter.
    let related = map_in_parallel(&files, |file| read_small_file_lowercased_if_mentions_redis(file).map(|_| *file));
    let mut related: Vec<&PathBuf> = related.into_iter().flatten().collect();
    related.retain(|file| !belongs_to_chart(file));
    if related.is_empty() {
        return Vec::new();
    }
    let Ok(patterns) = RedisDefinitionPatterns::new() else { return Vec::new() };
    let unjudged = map_in_parallel(&related, |file| {
        let text = read_small_file_lowercased_if_mentions_redis(file)?;
        let lines = patterns.find_redis_workloads_releases_and_commands(
            &text,
            has_extension(file, &JSONNET_EXTENSIONS) || has_extension(file, &["cue"]),
        );
        let line = lines.iter().find(|line| !is_server_reported_or_judged_elsewhere(file, line, &named))?;
        let location = Location {
            file: file.display().to_string().into(),
            span: Span::from_column_to_line_end(&text, line.number, 1),
        };
        let message = "this file may define a Redis and is not judged: Plimsoll does not render it".to_owned();
        Some(diagnostic_with_suggested_command(
            &location,
            message,
            &format!("{} {PIPE_TO_CHECK}", suggest_render_command(file, &text, line.form, &related)),
        ))
    });
    unjudged.into_iter().flatten().collect()
}

fn may_be_deployed_source_file(file: &Path) -> bool {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let is_test = stem.starts_with("test_") || ["_test", ".test", ".spec"].iter().any(|end| stem.ends_with(end));
    let is_library = file.iter().any(|folder| LIBRARY_FOLDERS.iter().any(|library| folder == *library));
    !is_test && !is_library && !stem.starts_with("readme") && !has_extension(file, &NON_SOURCE_EXTENSIONS)
}

/// Returns true if a file belongs to a chart, and so is judged through the chart's rendering. A chart at the repository
/// root does not own every file below it.
fn belongs_to_chart(file: &Path) -> bool {
    let is_values = has_extension(file, &["yaml", "yml"]);
    let mut parts = file.ancestors().filter(|part| is_values || part.ends_with("files") || part.ends_with("templates"));
    parts.any(|part| part.with_file_name(CHART).is_file())
}

/// Returns the text of a file in lower case; `None` unless it is a small text file that mentions Redis.
fn read_small_file_lowercased_if_mentions_redis(file: &Path) -> Option<String> {
    fs::metadata(file).ok().filter(|metadata| metadata.is_file() && metadata.len() <= MAX_SEARCHED_FILE_BYTES)?;
    let bytes = read_file_unless_too_large(file).ok()?;
    let decoded = decode_file(&bytes);
    decoded.require_text().ok()?;
    let text = decoded.text.to_ascii_lowercase();
    has_redis_or_dragonfly_keyword(text.as_bytes()).then_some(text)
}

/// Returns true if another part of the run already reports or judges the server that `line` defines.
fn is_server_reported_or_judged_elsewhere(
    file: &Path,
    line: &RedisDefinitionLine,
    reported_files: &BTreeSet<&str>,
) -> bool {
    match line.form {
        ServerDefinitionKind::Object => false,
        ServerDefinitionKind::Release => has_extension(file, &["tf", "tofu"]),
        // A `helm` or `kubectl` command needs no message if it passes a values file that is already reported, or
        // installs a chart of the repository.
        ServerDefinitionKind::Command => {
            line.text.split([' ', '"', '\'', '=']).filter(|word| word.contains(['/', '.'])).any(|word| {
                let name = Path::new(word).file_name();
                reported_files.iter().any(|reported| Path::new(reported).file_name() == name)
                    || file.ancestors().skip(1).any(|folder| folder.join(word).join(CHART).is_file())
            })
        }
    }
}

fn suggest_render_command(
    file: &Path,
    text: &str,
    definition_kind: ServerDefinitionKind,
    files_mentioning_redis: &[&PathBuf],
) -> String {
    let name = quote_for_shell(&file.to_string_lossy());
    if has_extension(file, &JSONNET_EXTENSIONS) {
        return suggest_jsonnet_render_command(file, files_mentioning_redis);
    }
    if let Some((_, renderer)) = RENDER_COMMANDS.iter().find(|(ending, _)| has_extension(file, &[ending])) {
        return format!("{renderer} {name}");
    }
    if text.contains("cdk8s") {
        return "cdk8s synth --stdout".to_owned();
    }
    let first = text.lines().find(|line| line.starts_with(char::is_alphabetic)).unwrap_or_default();
    if definition_kind != ServerDefinitionKind::Object
        || !["apiversion:", "kind:", "metadata:"].iter().any(|key| first.starts_with(key))
    {
        return GET_FROM_CLUSTER_COMMAND.to_owned();
    }
    let engine = TEMPLATE_ENGINES.iter().find(|(mark, _)| text.contains(mark));
    format!("{} {name}", engine.map_or("cat", |(_, engine)| engine))
}

/// Returns the command that renders a Jsonnet file. A library is rendered through one of `files_mentioning_redis` that
/// imports it.
fn suggest_jsonnet_render_command(file: &Path, files_mentioning_redis: &[&PathBuf]) -> String {
    let main = if has_extension(file, &["jsonnet"]) {
        Some(file)
    } else {
        files_mentioning_redis
            .iter()
            .map(|other| other.as_path())
            .find(|other| has_extension(other, &["jsonnet"]) && imports_jsonnet_library(other, file))
    };
    match main {
        Some(main) if main.with_file_name("spec.json").is_file() => {
            format!("tk show --dangerous-allow-redirect {}", quote_for_shell(&parent_folder(main).to_string_lossy()))
        }
        Some(main) => format!("jsonnet {}", quote_for_shell(&main.to_string_lossy())),
        None => "jsonnet MAIN.jsonnet".to_owned(),
    }
}

fn imports_jsonnet_library(main_file: &Path, library: &Path) -> bool {
    let text = read_small_file_lowercased_if_mentions_redis(main_file).unwrap_or_default();
    let mut paths = text.split("import ").skip(1).filter_map(|rest| rest.split(['\'', '"']).nth(1));
    paths.any(|path| path.ends_with("sonnet") && library.ends_with(path.trim_start_matches(['.', '/'])))
}
