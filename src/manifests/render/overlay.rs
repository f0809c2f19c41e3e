//! A kustomization and everything that it refers to. It is read before Kustomize runs, since Kustomize has no switch that
//! forbids downloads.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::chart::Chart;
use super::layer::Layer;
use super::origin::{Origin, SourceObject};
use super::paths::Named;
use super::signs::Sign;
use super::tools::{Obstacle, Tools, hide_quoted};
use crate::kubernetes::{ObjectRef, text};
use crate::manifests::files::{KUSTOMIZATIONS, folder_of};

/// The fields of a kustomization that name files, in lower case, the last to be applied first.
const FIELDS: [(&str, Role); 16] = [
    ("transformers", Role::Plugin),
    ("patchesjson6902", Role::Patch),
    ("patches", Role::Patch),
    ("patchesstrategicmerge", Role::Patch),
    ("components", Role::Resource),
    ("configmapgenerator", Role::Text),
    ("secretgenerator", Role::Other),
    ("helmcharts", Role::Values),
    ("generators", Role::Plugin),
    ("validators", Role::Plugin),
    ("replacements", Role::Other),
    ("configurations", Role::Other),
    ("crds", Role::Other),
    ("openapi", Role::Other),
    ("resources", Role::Resource),
    ("bases", Role::Resource),
];
/// The keys that name files inside those fields, and in the configuration of built-in generators and transformers.
const FILE_KEYS: [&str; 8] =
    ["path", "paths", "files", "envs", "env", "valuesfile", "additionalvaluesfiles", "targetfilepath"];
/// Bounds a chain of kustomizations.
const MAX_DEPTH: usize = 64;

/// The use that a kustomization makes of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Kustomization,
    Resource,
    Patch,
    /// The configuration of a generator, transformer or validator.
    Plugin,
    /// A file of a generated ConfigMap.
    Text,
    Values,
    Other,
}

#[derive(Debug)]
pub(super) struct Input {
    pub(super) file: Named,
    pub(super) role: Role,
    /// The namespace that the outermost kustomization sets, or empty.
    namespace: String,
}

/// A kustomization with its inputs, the one with the highest precedence first.
#[derive(Debug)]
pub(crate) struct Overlay {
    pub(super) file: Named,
    folder: Named,
    pub(super) is_component: bool,
    pub(super) inputs: Vec<Input>,
    /// The charts of `helmCharts` that are on disk.
    pub(super) charts: Vec<Named>,
    /// The remote bases, files and charts.
    remote: Vec<String>,
    /// The resources that don't exist.
    missing: Vec<String>,
    /// The first reason not to run Kustomize at all.
    refusal: Option<Obstacle>,
    uses_helm: bool,
    /// True if a file lies outside the folder of the kustomization that names it.
    has_outside_file: bool,
    entered: BTreeSet<(PathBuf, String)>,
}

/// The position of the scan.
#[derive(Clone, Copy)]
struct Scope<'a> {
    folder: &'a Named,
    namespace: &'a str,
    /// True inside a folder whose resources configure transformers.
    holds_plugins: bool,
    depth: usize,
}

impl Overlay {
    /// Reads a kustomization file; `None` if it is gone, or is another kind of object, such as Flux's Kustomization.
    pub(super) fn read(file: &Path) -> Option<Self> {
        let (folder, file) = (Named::new(&folder_of(file))?, Named::new(file)?);
        let first = Layer::of_file(&file).into_iter().next();
        let (version, kind) = first.map(|first| (first.text("apiVersion"), first.text("kind"))).unwrap_or_default();
        if !version.is_empty() && !kind.is_empty() && !version.starts_with("kustomize.config.k8s.io/") {
            return None;
        }
        let mut overlay = Self {
            file: file.clone(),
            folder: folder.clone(),
            is_component: kind == "Component",
            inputs: Vec::new(),
            charts: Vec::new(),
            remote: Vec::new(),
            missing: Vec::new(),
            refusal: None,
            uses_helm: false,
            has_outside_file: false,
            entered: BTreeSet::new(),
        };
        overlay.scan(&file, Scope { folder: &folder, namespace: "", holds_plugins: false, depth: 0 });
        Some(overlay)
    }

    fn scan(&mut self, file: &Named, outer: Scope) {
        if outer.depth > MAX_DEPTH || !self.entered.insert((outer.folder.real.clone(), outer.namespace.to_owned())) {
            return;
        }
        let first = Layer::of_file(file).into_iter().next();
        let fields = first.as_ref().and_then(|first| first.value.as_object());
        let own = first.as_ref().map(|first| first.text("namespace")).unwrap_or_default();
        let namespace = if outer.namespace.is_empty() { own.as_str() } else { outer.namespace };
        let scope = Scope { namespace, depth: outer.depth + 1, ..outer };
        self.inputs.push(Input { file: file.clone(), role: Role::Kustomization, namespace: namespace.to_owned() });
        let (Some(first), Some(fields)) = (&first, fields) else {
            // Its words still show which files it was meant to use.
            for word in file.read().unwrap_or_default().split(|c: char| c.is_whitespace() || "[]{},\"'".contains(c)) {
                self.add_path(word, Role::Resource, scope);
            }
            return self.refuse(Obstacle::Failed(format!("{} is empty or is not valid YAML", file.label())));
        };
        if get(&first.value, "helmchartinflationgenerator").is_some() {
            self.refuse(Obstacle::Unsupported("helmChartInflationGenerator is not supported; use helmCharts".into()));
        }
        for (key, value) in fields {
            // A misspelt field: Kustomize refuses it, and its files decide whether that matters.
            if value.get(0).is_some_and(Value::is_string)
                && !FIELDS.iter().any(|(own, _)| key.eq_ignore_ascii_case(own))
            {
                self.add_entry(value, Role::Resource, scope);
            }
        }
        for (field, role) in FIELDS {
            // Kustomize ignores the case of keys.
            for (_, value) in fields.iter().filter(|(key, _)| key.eq_ignore_ascii_case(field)) {
                let entries = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
                for entry in entries.iter().rev() {
                    if role == Role::Values {
                        self.add_chart(entry, get(&first.value, "helmglobals").unwrap_or(&Value::Null), scope);
                    }
                    let is_plugin = scope.holds_plugins && role == Role::Resource;
                    self.add_entry(entry, if is_plugin { Role::Plugin } else { role }, scope);
                }
            }
        }
    }

    fn add_entry(&mut self, entry: &Value, role: Role, scope: Scope) {
        match entry {
            Value::String(inline) if role == Role::Plugin && inline.contains("kind") && inline.contains(": ") => {
                self.add_plugins(&Layer::new(entry.clone().into(), None).embedded(), scope);
            }
            Value::String(path) if !path.contains('\n') => self.add_path(path, role, scope),
            Value::Array(items) => items.iter().for_each(|item| self.add_entry(item, role, scope)),
            Value::Object(fields) => {
                for (key, value) in fields {
                    let key = key.to_ascii_lowercase();
                    if FILE_KEYS.contains(&key.as_str()) || key == "replacements" {
                        self.add_entry(value, role, scope);
                    }
                }
            }
            _ => {}
        }
    }

    fn add_path(&mut self, path: &str, role: Role, scope: Scope) {
        if path.is_empty() {
            return;
        }
        // Generators take `key=path`.
        let keyed = path.split_once('=').filter(|(key, _)| !key.contains(['/', '?', ':']));
        let local = scope.folder.join(path).filter(|_| !path.contains("://"));
        let path = keyed.filter(|_| local.is_none()).map_or(path, |(_, path)| path);
        let Some(found) = local.or_else(|| scope.folder.join(path).filter(|_| !path.contains("://"))) else {
            if is_remote(path) {
                self.remote.push(path.to_owned());
            } else if role == Role::Resource {
                self.missing.push(path.to_owned());
            }
            return;
        };
        if found.real.is_file() {
            self.has_outside_file |= !found.real.starts_with(&scope.folder.real);
            if role == Role::Plugin {
                self.add_plugins(&Layer::of_file(&found), scope);
            }
            self.inputs.push(Input { file: found, role, namespace: scope.namespace.to_owned() });
        } else if matches!(role, Role::Resource | Role::Plugin)
            && let Some(file) = KUSTOMIZATIONS.iter().find_map(|name| found.join(name))
        {
            self.scan(&file, Scope { folder: &found, holds_plugins: role == Role::Plugin, ..scope });
        }
    }

    fn add_plugins(&mut self, configurations: &[Layer], scope: Scope) {
        for configuration in configurations {
            let kind = configuration.text("kind");
            if configuration.text("apiVersion") != "builtin" || kind == "HelmChartInflationGenerator" {
                self.refuse(Obstacle::Unsupported(format!("it uses the plugin {kind}, and plugins are never run")));
            } else {
                let role = if kind.starts_with("Patch") { Role::Patch } else { Role::Other };
                self.add_entry(&configuration.value, role, scope);
            }
        }
    }

    fn add_chart(&mut self, chart: &Value, globals: &Value, scope: Scope) {
        self.uses_helm = true;
        let mut strings = chart.as_object().into_iter().flatten().filter_map(|(_, value)| value.as_str());
        // Kustomize hands these to Helm as they are: they could name a program to run.
        if strings.any(|word| word.starts_with('-')) || get(globals, "confighome").is_some() {
            self.refuse(Obstacle::Unsupported("helmCharts with flags or a configHome are not rendered".into()));
        }
        let [name, version, repository] =
            ["name", "version", "repo"].map(|key| get(chart, key).and_then(Value::as_str).unwrap_or_default());
        let home = get(globals, "charthome").and_then(Value::as_str).unwrap_or("charts");
        let is_pinned = !version.is_empty() && !repository.is_empty();
        let path = if is_pinned { format!("{home}/{name}-{version}/{name}") } else { format!("{home}/{name}") };
        match scope.folder.join(path) {
            Some(folder) => {
                self.has_outside_file |= !folder.real.starts_with(&scope.folder.real);
                self.charts.push(folder);
            }
            None if repository.is_empty() => {}
            None => self.remote.push(format!("chart {name} {version}").trim().to_owned()),
        }
    }

    fn refuse(&mut self, obstacle: Obstacle) {
        self.refusal.get_or_insert(obstacle);
    }

    /// Guesses whether the build holds Redis. A release in it counts if `wants_releases`.
    pub(super) fn sign(&self, wants_releases: bool) -> Sign {
        let mut sign =
            self.remote.iter().chain(&self.missing).map(|name| Sign::of_name(name)).max().unwrap_or_default();
        if self.uses_helm || !self.remote.is_empty() || !self.missing.is_empty() {
            sign = sign.max(Sign::Faint);
        }
        for text in self.inputs.iter().filter_map(|input| input.file.read()) {
            sign = sign.max(Sign::of_text(&text));
            if wants_releases && ["kind: HelmRelease", "kind: Application"].iter().any(|kind| text.contains(kind)) {
                sign = sign.max(Sign::Faint);
            }
        }
        self.charts.iter().map(|folder| Chart::read(folder.clone()).sign()).fold(sign, Sign::max)
    }

    pub(super) fn build(&self, tools: &Tools) -> Result<String, Obstacle> {
        if let Some(refusal) = &self.refusal {
            return Err(refusal.clone());
        }
        if let Some(remote) = self.remote.first().filter(|_| !tools.allows_download) {
            return Err(Obstacle::Download(hide_quoted(remote)));
        }
        let mut flags = Vec::new();
        if self.uses_helm {
            if !tools.allows_download && self.charts.iter().any(|chart| Chart::read(chart.clone()).has_remote_schema())
            {
                return Err(Obstacle::Download("the schema that values.schema.json refers to".to_owned()));
            }
            flags.push("--enable-helm");
        }
        // Flux builds this way. It is safe while every input is known, and is in the repository.
        if self.has_outside_file && self.remote.is_empty() && self.stays_in_repository() {
            flags.push("--load-restrictor=LoadRestrictionsNone");
        }
        tools.kustomize(&self.folder.real, &flags)
    }

    fn stays_in_repository(&self) -> bool {
        let Some(top) = self.folder.repository().or_else(|| Named::new(Path::new("."))) else { return false };
        self.inputs.iter().map(|input| &input.file).chain(&self.charts).all(|file| file.real.starts_with(&top.real))
    }

    /// Reads the inputs that findings may point at.
    pub(super) fn origin(&self) -> Origin {
        let mut origin = Origin::new(self.file.start());
        for input in &self.inputs {
            match input.role {
                Role::Kustomization => {
                    for fields in Layer::of_file(&input.file) {
                        add_fields(&mut origin, &fields, input);
                    }
                }
                Role::Resource | Role::Patch => add_documents(&mut origin, Layer::of_file(&input.file), input),
                Role::Values => origin.values.extend(Layer::of_file(&input.file)),
                Role::Text => origin.texts.push(input.file.clone()),
                Role::Plugin | Role::Other => {}
            }
        }
        let defaults = self.charts.iter().filter_map(|chart| chart.join("values.yaml"));
        origin.values.extend(defaults.flat_map(|file| Layer::of_file(&file)));
        origin
    }
}

/// Adds the values that a kustomization sets itself.
fn add_fields(origin: &mut Origin, fields: &Layer, input: &Input) {
    for field in ["patchesJson6902", "patches", "patchesStrategicMerge"] {
        for patch in fields.items(field).into_iter().rev() {
            add_documents(origin, patch.below("patch").unwrap_or(patch).embedded(), input);
        }
    }
    for field in ["images", "replicas", "configMapGenerator"] {
        origin.values.extend(fields.below(field).map(|value| value.assigned_to(field, '/')));
    }
    origin.values.extend(fields.items("helmCharts").iter().filter_map(|chart| chart.below("valuesInline")));
}

fn add_documents(origin: &mut Origin, documents: Vec<Layer>, input: &Input) {
    for layer in documents.into_iter().rev() {
        if layer.value.get("op").is_some() {
            origin.values.extend(layer.below("value").map(|value| value.assigned_to(text(&layer.value, "/path"), '/')));
            continue;
        }
        let mut name = ObjectRef::of(&layer.value);
        if !input.namespace.is_empty() {
            name.namespace.clone_from(&input.namespace);
        }
        origin.objects.push(SourceObject { layer, name, is_patch: input.role != Role::Resource });
    }
}

/// Returns a field by its name in lower case.
fn get<'a>(fields: &'a Value, name: &str) -> Option<&'a Value> {
    fields.as_object()?.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

/// Returns true if Kustomize would take a missing path for a URL or a git repository.
fn is_remote(path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    ["://", "?ref=", ".git//"].iter().any(|mark| path.contains(mark))
        || ["git@", "git::", "github.com/", "github.com:", "http:", "https:"]
            .iter()
            .any(|start| path.starts_with(start))
}
