//! Reports Redis servers in text files that Plimsoll does not render: Jsonnet, CUE, templates, scripts and programs.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::command::{PIPE, describe, quote};
use super::inventory::{Inventory, MAX_BYTES};
use super::server_lines::{Form, Patterns, ServerLine};
use crate::kubernetes::has_redis_or_dragonfly_keyword;
use crate::manifests::files::{CHART, folder_of, has_ending};
use crate::manifests::parallel::map_in_parallel;
use crate::manifests::read_bounded::read_file;
use crate::yaml::{Diagnostic, Location, Span};

/// The file extensions of documentation, logs, backups and other files that are not deployed.
const NOT_SOURCES: [&str; 22] = [
    "adoc", "backup", "bak", "diff", "disabled", "example", "golden", "html", "ipynb", "lock", "log", "markdown", "md",
    "mdx", "old", "org", "orig", "patch", "rst", "sample", "snap", "tfstate",
];
/// The names of folders that contain third-party code.
const LIBRARIES: [&str; 4] = ["cue.mod", "node_modules", "site-packages", "vendor"];
const JSONNET: [&str; 2] = ["jsonnet", "libsonnet"];
/// Pairs a file extension with the command that prints the manifests of such a file.
const RENDERERS: [(&str, &str); 9] = [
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
const FROM_CLUSTER: &str = "kubectl get deployment,statefulset,service,configmap -n NAMESPACE -o yaml";

/// Returns a message for each text file that may define a Redis server. `unread_files` are the files with unsupported
/// extensions. Files that `reported` already mentions are skipped.
pub(super) fn name_files(context: &Inventory, unread_files: &[PathBuf], reported: &[Diagnostic]) -> Vec<Diagnostic> {
    let mut named: BTreeSet<&str> = reported.iter().filter_map(|gap| gap.file.as_deref()).collect();
    named.extend(context.project.unjudged.list_named());
    let unused = context.files.iter().filter(|file| !context.used.contains(&file.real)).map(|file| &file.name);
    let mut files: Vec<&PathBuf> = unread_files.iter().chain(unused).collect();
    files.retain(|file| is_source(file) && !named.contains(&*file.to_string_lossy()));
    files.sort();
    files.dedup();
    // Most runs have no file that mentions Redis, so the regular expressions are compiled only after this filter.
    let related = map_in_parallel(&files, |file| read_related(file).map(|_| *file));
    let mut related: Vec<&PathBuf> = related.into_iter().flatten().collect();
    related.retain(|file| !is_in_chart(file));
    if related.is_empty() {
        return Vec::new();
    }
    let Ok(patterns) = Patterns::new() else { return Vec::new() };
    let unjudged = map_in_parallel(&related, |file| {
        let text = read_related(file)?;
        let lines = patterns.find(&text, has_ending(file, &JSONNET) || has_ending(file, &["cue"]));
        let line = lines.iter().find(|line| !is_covered(file, line, &named))?;
        let location = Location { file: file.display().to_string().into(), span: Span::of_line(&text, line.number, 1) };
        let message = "this file may define a Redis and is not judged: Plimsoll does not render it".to_owned();
        Some(describe(&location, message, &format!("{} {PIPE}", choose_command(file, &text, line.form, &related))))
    });
    unjudged.into_iter().flatten().collect()
}

fn is_source(file: &Path) -> bool {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let is_test = stem.starts_with("test_") || ["_test", ".test", ".spec"].iter().any(|end| stem.ends_with(end));
    let is_library = file.iter().any(|folder| LIBRARIES.iter().any(|library| folder == *library));
    !is_test && !is_library && !stem.starts_with("readme") && !has_ending(file, &NOT_SOURCES)
}

/// Returns true if a file belongs to a chart, and so is judged through the chart's rendering. A chart at the repository
/// root does not own every file below it.
fn is_in_chart(file: &Path) -> bool {
    let is_values = has_ending(file, &["yaml", "yml"]);
    let mut parts = file.ancestors().filter(|part| is_values || part.ends_with("files") || part.ends_with("templates"));
    parts.any(|part| part.with_file_name(CHART).is_file())
}

/// Returns the text of a file in lower case; `None` unless it is a small text file that mentions Redis.
fn read_related(file: &Path) -> Option<String> {
    fs::metadata(file).ok().filter(|metadata| metadata.is_file() && metadata.len() <= MAX_BYTES)?;
    let mut bytes = read_file(file).ok().filter(|bytes| !bytes.contains(&0))?;
    bytes.make_ascii_lowercase();
    if !has_redis_or_dragonfly_keyword(&bytes) {
        return None;
    }
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns true if another part of the run already reports or judges the server that `line` defines.
fn is_covered(file: &Path, line: &ServerLine, reported_files: &BTreeSet<&str>) -> bool {
    match line.form {
        Form::Object => false,
        Form::Release => has_ending(file, &["tf", "tofu"]),
        // A command is covered if it passes a values file that is already reported, or installs a chart of the
        // repository.
        Form::Command => line.text.split([' ', '"', '\'', '=']).filter(|word| word.contains(['/', '.'])).any(|word| {
            let name = Path::new(word).file_name();
            reported_files.iter().any(|reported| Path::new(reported).file_name() == name)
                || file.ancestors().skip(1).any(|folder| folder.join(word).join(CHART).is_file())
        }),
    }
}

fn choose_command(file: &Path, text: &str, form: Form, other_files: &[&PathBuf]) -> String {
    let name = quote(&file.to_string_lossy());
    if has_ending(file, &JSONNET) {
        return choose_jsonnet_command(file, other_files);
    }
    if let Some((_, renderer)) = RENDERERS.iter().find(|(ending, _)| has_ending(file, &[ending])) {
        return format!("{renderer} {name}");
    }
    if text.contains("cdk8s") {
        return "cdk8s synth --stdout".to_owned();
    }
    let first = text.lines().find(|line| line.starts_with(char::is_alphabetic)).unwrap_or_default();
    if form != Form::Object || !["apiversion:", "kind:", "metadata:"].iter().any(|key| first.starts_with(key)) {
        return FROM_CLUSTER.to_owned();
    }
    let engine = TEMPLATE_ENGINES.iter().find(|(mark, _)| text.contains(mark));
    format!("{} {name}", engine.map_or("cat", |(_, engine)| engine))
}

/// Returns the command that renders a Jsonnet file. A library is rendered through one of `other_files` that imports it.
fn choose_jsonnet_command(file: &Path, other_files: &[&PathBuf]) -> String {
    let main = if has_ending(file, &["jsonnet"]) {
        Some(file)
    } else {
        other_files
            .iter()
            .map(|other| other.as_path())
            .find(|other| has_ending(other, &["jsonnet"]) && imports(other, file))
    };
    match main {
        Some(main) if main.with_file_name("spec.json").is_file() => {
            format!("tk show --dangerous-allow-redirect {}", quote(&folder_of(main).to_string_lossy()))
        }
        Some(main) => format!("jsonnet {}", quote(&main.to_string_lossy())),
        None => "jsonnet MAIN.jsonnet".to_owned(),
    }
}

fn imports(main: &Path, library: &Path) -> bool {
    let text = read_related(main).unwrap_or_default();
    let mut paths = text.split("import ").skip(1).filter_map(|rest| rest.split(['\'', '"']).nth(1));
    paths.any(|path| path.ends_with("sonnet") && library.ends_with(path.trim_start_matches(['.', '/'])))
}
