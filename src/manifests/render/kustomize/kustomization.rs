//! Follows a kustomization to everything that it refers to, and plans the copy that Kustomize builds.
//!
//! Files that tell Kustomize what to load are written again from what was read here, so both programs see the same fields.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

use super::chart_marks::CHART_PREFIX;
use super::kustomize_options::{merge, take};
use crate::manifests::boundary::join_by_text;
use crate::manifests::excludes::is_ignored_by_git;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::gitops::fields::is_secret_plugin;
use crate::manifests::render::helm::chart::{Chart, ChartSource};
use crate::manifests::render::obstacle::{Obstacle, hide_quoted};
use crate::manifests::render::sources::paths::{Named, NotFound, normalize};
use crate::manifests::render::trace::layer::{Layer, scalar};
use crate::yaml::read_documents;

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
const FILE_KEYS: [&str; 9] =
    ["path", "paths", "files", "envs", "env", "valuesfile", "additionalvaluesfiles", "targetfilepath", "replacements"];
/// The fields that leave a folder's generators and transformers as they are written.
const PLAIN_FIELDS: [&str; 5] = ["apiversion", "kind", "metadata", "resources", "bases"];
/// The folder of the copy that holds the charts of a kustomization.
const CHART_HOME: &str = ".plimsoll-charts";
/// Bounds a chain of kustomizations.
const MAX_DEPTH: usize = 64;

/// The texts that files would have after a fix, by canonical path. A file may be new.
pub(crate) type Drafts = BTreeMap<PathBuf, String>;

/// The use that a kustomization makes of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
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
pub(crate) struct Input {
    pub(crate) file: Named,
    pub(crate) role: Role,
    /// The namespace that the outermost kustomization sets, or empty.
    pub(crate) namespace: String,
    /// The canonical folder of the kustomization that names it.
    pub(crate) owner: PathBuf,
}

/// An entry of `helmCharts`.
#[derive(Debug)]
pub(crate) struct ListedChart {
    pub(crate) source: ChartSource,
    /// The folder of its kustomization.
    pub(crate) folder: Named,
    /// Its position in that list.
    pub(crate) index: usize,
    /// Its folder in the copy.
    pub(crate) place: PathBuf,
}

/// The contents of the copy, by the absolute paths at which Kustomize looks for them.
#[derive(Debug, Default)]
pub(crate) struct CopyPlan {
    pub(crate) files: BTreeMap<PathBuf, Named>,
    /// The position of a chart here is its number.
    pub(crate) charts: Vec<ListedChart>,
    /// Kustomizations and the configurations of plugins, as JSON.
    pub(crate) rewritten: BTreeMap<PathBuf, String>,
}

/// Everything that a kustomization refers to.
#[derive(Debug, Default)]
pub(crate) struct Scan {
    /// The one with the highest precedence first.
    pub(crate) inputs: Vec<Input>,
    /// The charts of `helmCharts` that are on disk.
    pub(crate) charts: Vec<Named>,
    /// The remote bases and files.
    pub(crate) remote: Vec<String>,
    /// The resources that don't exist.
    pub(crate) missing: Vec<String>,
    /// The places of those that are kept out of git, which the build goes without.
    pub(crate) private: BTreeSet<PathBuf>,
    /// The kinds of the plugins for Secrets, which the build goes without.
    pub(crate) secret_plugins: BTreeSet<String>,
    /// The first reason not to run Kustomize at all.
    pub(crate) refusal: Option<Obstacle>,
    /// True if objects may come from a place that was not read.
    pub(crate) is_blind: bool,
    /// True if a file lies outside the folder of the kustomization that names it.
    pub(crate) has_outside_file: bool,
    pub(crate) copy: CopyPlan,
    pub(crate) drafts: Drafts,
    /// The prefix and the suffix that the outermost kustomization adds to names.
    pub(crate) affixes: [String; 2],
    /// For the folder of each kustomization, those that change its objects: its users, components and plugins.
    changers: BTreeMap<PathBuf, BTreeSet<PathBuf>>,
    /// Each folder with its namespace and the user of its plugins.
    entered: BTreeSet<(PathBuf, String, Option<PathBuf>)>,
}

/// The position of the scan.
#[derive(Clone, Copy)]
struct Scope<'a> {
    folder: &'a Named,
    namespace: &'a str,
    /// Inside a folder whose resources configure plugins: the folder of the kustomization that uses them.
    plugins_of: Option<&'a Named>,
    depth: usize,
}

impl Scan {
    /// Scans a folder's kustomization with these fields added. If they have `resources`, the folder needs none.
    pub(crate) fn of_folder(folder: &Named, added: Map<String, Value>, drafts: Drafts) -> Self {
        let mut scan = Self { drafts, ..Self::default() };
        let scope = Scope { folder, namespace: "", plugins_of: None, depth: 0 };
        if added.contains_key("resources") {
            let namespace = added.get("namespace").and_then(scalar).unwrap_or_default();
            scan.add_kustomization(merge(Map::new(), added), Scope { namespace: &namespace, depth: 1, ..scope });
        } else {
            scan.add_folder(scope, added);
        }
        scan
    }

    /// Returns the fields of each kustomization as Kustomize gets them, by its canonical folder.
    pub(crate) fn read_kustomizations(&self) -> BTreeMap<&Path, Value> {
        let own = self.copy.rewritten.iter().filter(|(place, _)| place.ends_with(KUSTOMIZATIONS[0]));
        own.filter_map(|(place, text)| Some((place.parent()?, serde_json::from_str(text).ok()?))).collect()
    }

    /// Lists the folders of the kustomizations whose fields apply to the objects of this one, itself included.
    pub(crate) fn list_changers<'a>(&'a self, folder: &'a Path) -> BTreeSet<&'a Path> {
        let (mut found, mut waiting) = (BTreeSet::new(), vec![folder]);
        while let Some(folder) = waiting.pop() {
            if found.insert(folder) {
                waiting.extend(self.changers.get(folder).into_iter().flatten().map(PathBuf::as_path));
            }
        }
        found
    }

    fn add_folder(&mut self, outer: Scope, added: Map<String, Value>) {
        let Some(file) = KUSTOMIZATIONS.iter().find_map(|name| outer.folder.join(name)) else {
            return self.refuse(Obstacle::Failed(format!("{} has no kustomization.yaml", outer.folder.label())));
        };
        if outer.depth > MAX_DEPTH {
            return self.refuse(Obstacle::Failed(format!("its bases are nested more than {MAX_DEPTH} deep")));
        }
        let user = outer.plugins_of.map(|folder| folder.real.clone());
        if !self.entered.insert((outer.folder.real.clone(), outer.namespace.to_owned(), user)) {
            return;
        }
        let text = self.drafts.get(&file.real).cloned().or_else(|| file.read()).unwrap_or_default();
        let first = Layer::of_text(&text, file.label()).into_iter().next();
        let fields = first.and_then(|first| first.value.as_object().cloned()).map(|fields| merge(fields, added));
        let own = fields.as_ref().and_then(|fields| scalar(fields.get("namespace")?)).unwrap_or_default();
        let namespace = if outer.namespace.is_empty() { own.as_str() } else { outer.namespace };
        let scope = Scope { namespace, depth: outer.depth + 1, ..outer };
        self.inputs.push(Input {
            file: file.clone(),
            role: Role::Kustomization,
            namespace: namespace.to_owned(),
            owner: outer.folder.real.clone(),
        });
        let Some(fields) = fields else {
            self.refuse(Obstacle::Failed(format!("{} is empty or is not valid YAML", file.label())));
            // Its words still show which files it was meant to use.
            for word in text.split(|c: char| c.is_whitespace() || "[]{},\"'".contains(c)) {
                self.add_guess(word, scope);
            }
            return;
        };
        self.add_kustomization(fields, scope);
    }

    fn add_kustomization(&mut self, mut fields: Map<String, Value>, scope: Scope) {
        if scope.depth == 1 {
            self.affixes = ["namePrefix", "nameSuffix"].map(|key| fields.get(key).and_then(scalar).unwrap_or_default());
        }
        self.add_fields(&mut fields, scope);
        self.copy.rewritten.insert(scope.folder.real.join(KUSTOMIZATIONS[0]), Value::Object(fields).to_string());
    }

    fn add_fields(&mut self, fields: &mut Map<String, Value>, scope: Scope) {
        self.check_keys(fields);
        for (key, value) in &*fields {
            let key = key.to_ascii_lowercase();
            if key == "helmchartinflationgenerator" {
                let why = "helmChartInflationGenerator is not supported; use helmCharts";
                self.refuse(Obstacle::Unsupported(why.to_owned()));
            } else if scope.plugins_of.is_some() && !PLAIN_FIELDS.contains(&key.as_str()) {
                let folder = scope.folder.label();
                self.refuse(Obstacle::Unsupported(format!(
                    "its generators or transformers are built by {folder}, which may have `resources` but no `{key}`"
                )));
            }
            // A misspelt field: Kustomize refuses it, and its files decide whether that matters.
            if key != "buildmetadata" && !FIELDS.iter().any(|(own, _)| key == *own) {
                for path in value.as_array().into_iter().flatten().filter_map(Value::as_str) {
                    self.add_guess(path, scope);
                }
            }
        }
        let globals = take(fields, "helmglobals").and_then(|globals| globals.as_object().cloned());
        let home = globals.and_then(|mut globals| take_text(&mut globals, "charthome"));
        fields.insert("helmGlobals".to_owned(), json!({"chartHome": CHART_HOME}));
        for (field, role) in FIELDS {
            let role = if role == Role::Resource && scope.plugins_of.is_some() { Role::Plugin } else { role };
            // Kustomize ignores the case of keys.
            for (_, value) in fields.iter_mut().filter(|(key, _)| key.eq_ignore_ascii_case(field)) {
                let entries = match value {
                    Value::Array(entries) => entries.as_mut_slice(),
                    other => std::slice::from_mut(other),
                };
                for (index, entry) in entries.iter_mut().enumerate().rev() {
                    if let (Role::Values, Value::Object(chart)) = (role, &mut *entry) {
                        self.add_chart(chart, index, home.as_deref().unwrap_or("charts"), scope);
                    }
                    self.add_entry(entry, role, scope);
                    if (field == "components" || role == Role::Plugin)
                        && let Some(used) = entry.as_str().and_then(|path| scope.folder.join(path))
                    {
                        self.changers.entry(scope.folder.real.clone()).or_default().insert(used.real);
                    }
                }
            }
        }
    }

    /// Refuses keys that are not ASCII: Go takes some letters, such as `ſ`, for others when it matches a field.
    fn check_keys(&mut self, fields: &Map<String, Value>) {
        if let Some(key) = fields.keys().find(|key| !key.is_ascii()) {
            self.is_blind = true;
            self.refuse(Obstacle::Unsupported(format!("the key {} is not ASCII", key.escape_default())));
        }
    }

    fn add_entry(&mut self, entry: &mut Value, role: Role, scope: Scope) {
        match entry {
            Value::Array(items) => items.iter_mut().for_each(|item| self.add_entry(item, role, scope)),
            Value::Object(fields) => {
                self.check_keys(fields);
                for (key, value) in fields {
                    let key = key.to_ascii_lowercase();
                    if let ("files", Value::Array(sources)) = (key.as_str(), &mut *value) {
                        // Generators take `key=path`.
                        for source in sources.iter().filter_map(scalar) {
                            self.add_path(source.split_once('=').map_or(&source, |(_, path)| path), role, scope);
                        }
                    } else if FILE_KEYS.contains(&key.as_str()) {
                        self.add_entry(value, role, scope);
                    }
                }
            }
            _ => {
                let Some(text) = scalar(entry) else { return };
                let is_inline = role == Role::Plugin && text.contains(':') && (text.contains(' ') || !is_remote(&text));
                let path =
                    if is_inline { self.add_inline_plugins(&text, scope) } else { self.add_path(&text, role, scope) };
                *entry = Value::from(path);
            }
        }
    }

    /// Adds a word that may have been meant as a resource. Kustomize will not read it.
    fn add_guess(&mut self, word: &str, scope: Scope) {
        let refusal = self.refusal.clone();
        if !word.starts_with('/') {
            self.add_path(word, Role::Resource, scope);
        }
        self.refusal = refusal;
    }

    /// Adds a file or folder, and returns its path in the copy. The text may also be an inline patch.
    fn add_path(&mut self, path: &str, role: Role, scope: Scope) -> String {
        let is_built = matches!(role, Role::Resource | Role::Plugin);
        let found =
            if path.contains("://") && !path.contains('\n') { Err(NotFound::Absent) } else { scope.folder.find(path) };
        match found {
            _ if path.is_empty() => {}
            Ok(file) if file.real.is_file() => self.add_file(file, path, role, scope),
            Ok(folder) if is_built => {
                let plugins_of = (role == Role::Plugin).then(|| scope.plugins_of.unwrap_or(scope.folder));
                self.changers.entry(folder.real.clone()).or_default().insert(scope.folder.real.clone());
                self.add_folder(Scope { folder: &folder, plugins_of, ..scope }, Map::new());
                // The copy has no links, and Kustomize would clone a folder that is named like a repository.
                return scope.folder.path_to(&folder);
            }
            Err(NotFound::Outside) => {
                self.is_blind |= is_built;
                self.refuse(Obstacle::Outside(hide_quoted(path.lines().next().unwrap_or_default())));
            }
            Err(NotFound::Absent) if !path.contains('\n') && is_remote(path) => self.remote.push(path.to_owned()),
            Err(NotFound::Absent) if role == Role::Resource && is_private(&scope.folder.real.join(path)) => {
                self.private.insert(normalize(&scope.folder.real.join(path)));
            }
            Err(NotFound::Absent) if is_built => {
                self.missing.push(path.to_owned());
                self.refuse(Obstacle::Failed(format!(
                    "{} does not exist",
                    normalize(&scope.folder.name.join(path)).display()
                )));
            }
            Ok(_) | Err(NotFound::Absent) => {}
        }
        path.to_owned()
    }

    fn add_file(&mut self, file: Named, path: &str, role: Role, scope: Scope) {
        let Some(place) = join_by_text(&scope.folder.real, Path::new(path)) else { return };
        self.has_outside_file |= !place.starts_with(&scope.folder.real);
        if role == Role::Plugin {
            self.add_plugins(&file.read().unwrap_or_default(), &file.label(), place, scope);
        } else {
            self.copy.files.insert(place, file.clone());
        }
        self.inputs.push(Input { file, role, namespace: scope.namespace.to_owned(), owner: scope.folder.real.clone() });
    }

    /// Moves plugins that are written in a kustomization to a file of the copy, and returns its name.
    fn add_inline_plugins(&mut self, text: &str, scope: Scope) -> String {
        let name = format!(".plimsoll-plugins-{}.yaml", self.copy.rewritten.len());
        self.add_plugins(text, "an inline generator or transformer", scope.folder.real.join(&name), scope);
        name
    }

    fn add_plugins(&mut self, text: &str, title: &str, place: PathBuf, scope: Scope) {
        let read = read_documents(title, text);
        if !read.errors.is_empty() {
            self.refuse(Obstacle::Failed(format!("{title} is not valid YAML")));
        }
        // A plugin's paths start at the kustomization that uses it.
        let scope = Scope { folder: scope.plugins_of.unwrap_or(scope.folder), plugins_of: None, ..scope };
        let mut documents = Vec::new();
        for mut configuration in read.objects.into_iter().map(|document| document.value) {
            let kind = configuration["kind"].as_str().unwrap_or_default().to_owned();
            let is_plain = kind.ends_with("Transformer")
                || matches!(&*kind, "ConfigMapGenerator" | "SecretGenerator" | "IAMPolicyGenerator");
            if configuration["apiVersion"] != "builtin" && is_secret_plugin(&kind) {
                self.secret_plugins.insert(kind);
                continue;
            }
            if configuration["apiVersion"] != "builtin" || !is_plain {
                self.refuse(Obstacle::Unsupported(format!("it uses the plugin {kind}, and plugins are never run")));
                continue;
            }
            self.add_entry(
                &mut configuration,
                if kind.starts_with("Patch") { Role::Patch } else { Role::Other },
                scope,
            );
            documents.push(configuration.to_string());
        }
        self.copy.rewritten.insert(place, documents.join("\n---\n"));
    }

    /// Gives a chart a folder of the copy. Kustomize makes paths of its name and version, and would download it.
    fn add_chart(&mut self, chart: &mut Map<String, Value>, index: usize, home: &str, scope: Scope) {
        let [name, version, repository] =
            ["name", "version", "repo"].map(|key| take_text(chart, key).unwrap_or_default());
        let is_pinned = !version.is_empty() && !repository.is_empty();
        let path = if is_pinned { format!("{home}/{name}-{version}/{name}") } else { format!("{home}/{name}") };
        let own_name = format!("{CHART_PREFIX}{}", self.copy.charts.len());
        let own_path = format!("{CHART_HOME}/{own_name}");
        chart.insert("name".to_owned(), own_name.into());
        // With this, Kustomize puts the whole rendering into its errors.
        take(chart, "debug");
        let source = match scope.folder.find(&path) {
            Ok(folder) => {
                self.charts.push(folder.clone());
                ChartSource::Local(Chart::read(folder))
            }
            Err(NotFound::Outside) => {
                self.is_blind = true;
                return self.refuse(Obstacle::Outside(format!("the chart {path}")));
            }
            Err(NotFound::Absent) if repository.is_empty() => {
                self.missing.push(name);
                return self.refuse(Obstacle::Failed(format!("the chart {path} does not exist, and has no repo")));
            }
            Err(NotFound::Absent) => {
                // The values may be a file of the download.
                if let Some(file) = take_text(chart, "valuesfile") {
                    chart.insert("valuesFile".to_owned(), file.replacen(&path, &own_path, 1).into());
                }
                let takes_prereleases = version.is_empty() && chart.get("devel") == Some(&Value::Bool(true));
                let version = if takes_prereleases { ">0.0.0-0".to_owned() } else { version };
                ChartSource::Remote(RemoteChart { repository, name, version, is_plain_http: false })
            }
        };
        let place = scope.folder.real.join(own_path);
        self.copy.charts.push(ListedChart { source, folder: scope.folder.clone(), index, place });
    }

    fn refuse(&mut self, obstacle: Obstacle) {
        self.refusal.get_or_insert(obstacle);
    }
}

/// Returns true if a file that does not exist seems to be kept out of git on purpose.
pub(crate) fn is_private(file: &Path) -> bool {
    names_secret(file) || is_ignored_by_git(&normalize(file))
}

pub(crate) fn names_secret(file: &Path) -> bool {
    file.extension().is_some() && file.file_name().is_some_and(|name| name.to_string_lossy().contains("secret"))
}

fn take_text(fields: &mut Map<String, Value>, name: &str) -> Option<String> {
    take(fields, name).as_ref().and_then(scalar).filter(|text| !text.is_empty())
}

/// Returns true if Kustomize would take a missing path for a URL or a git repository.
fn is_remote(path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    ["://", "?ref=", ".git//"].iter().any(|mark| path.contains(mark))
        || ["git::", "github.com/", "github.com:", "http:", "https:"].iter().any(|start| path.starts_with(start))
        || path.split_once('@').is_some_and(|(user, _)| !user.contains(['/', ' ']))
}
