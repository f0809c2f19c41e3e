//! Follows a kustomization to every file and folder that it refers to, and plans the temporary copy that Kustomize
//! builds.
//!
//! Kustomizations and plugin configurations are regenerated in the copy from the fields that were parsed here, so that
//! Kustomize can't load a file that this scan has missed.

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

/// The fields of a kustomization that refer to files, in lower case and in the reverse of the order in which Kustomize
/// applies them.
const FILE_FIELDS: [(&str, Role); 16] = [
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
/// The nested keys that refer to files, both in a kustomization and in the configuration of built-in generators and
/// transformers.
const FILE_KEYS: [&str; 9] =
    ["path", "paths", "files", "envs", "env", "valuesfile", "additionalvaluesfiles", "targetfilepath", "replacements"];
/// The fields that a kustomization of generator or transformer configurations may have, because they don't modify those
/// configurations.
const PLAIN_FIELDS: [&str; 5] = ["apiversion", "kind", "metadata", "resources", "bases"];
/// The folder in the temporary copy that contains the Helm charts of a kustomization.
const CHART_HOME: &str = ".plimsoll-charts";
/// The maximum depth to which kustomizations that include other kustomizations are followed.
const MAX_DEPTH: usize = 64;

/// The contents that files would have after a fix, by canonical path. A file may not exist on disk yet.
pub(crate) type Drafts = BTreeMap<PathBuf, String>;

/// The purpose for which a kustomization refers to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    Kustomization,
    Resource,
    Patch,
    /// The configuration of a generator, transformer or validator.
    Plugin,
    /// A file whose content a `configMapGenerator` puts into a ConfigMap.
    Text,
    Values,
    Other,
}

#[derive(Debug)]
pub(crate) struct Input {
    pub(crate) file: Named,
    pub(crate) role: Role,
    /// The namespace that the outermost kustomization sets for the file's objects; empty if no kustomization sets a
    /// namespace.
    pub(crate) namespace: String,
    /// The canonical folder of the kustomization that refers to the file.
    pub(crate) owner: PathBuf,
}

/// An entry of a kustomization's `helmCharts` list.
#[derive(Debug)]
pub(crate) struct ListedChart {
    pub(crate) source: ChartSource,
    /// The folder of the kustomization that lists the chart.
    pub(crate) folder: Named,
    /// The index of the entry in the kustomization's `helmCharts` list.
    pub(crate) index: usize,
    /// The path at which the chart is placed in the temporary copy that Kustomize builds.
    pub(crate) place: PathBuf,
}

/// The contents of the temporary copy that Kustomize builds, by the absolute paths at which Kustomize looks for them.
#[derive(Debug, Default)]
pub(crate) struct CopyPlan {
    pub(crate) files: BTreeMap<PathBuf, Named>,
    /// The Helm charts to copy. The index of a chart in this list is the chart number that identifies its rendered
    /// objects.
    pub(crate) charts: Vec<ListedChart>,
    /// The regenerated kustomizations and plugin configurations, as JSON text by path.
    pub(crate) rewritten: BTreeMap<PathBuf, String>,
}

/// All files, folders and charts that a kustomization refers to, directly or through other kustomizations.
#[derive(Debug, Default)]
pub(crate) struct Scan {
    /// The files that the build reads, ordered from the highest precedence to the lowest.
    pub(crate) inputs: Vec<Input>,
    /// The charts of `helmCharts` that are on disk.
    pub(crate) charts: Vec<Named>,
    /// The URLs and git addresses of the remote bases and files.
    pub(crate) remote: Vec<String>,
    /// The resources that a kustomization lists and that don't exist on disk.
    pub(crate) missing: Vec<String>,
    /// The paths of the missing resources that seem to be kept out of git on purpose. The build omits them.
    pub(crate) private: BTreeSet<PathBuf>,
    /// The kinds of the Kustomize plugins that only generate Secrets. The build omits these plugins.
    pub(crate) secret_plugins: BTreeSet<String>,
    /// The first reason not to run Kustomize at all.
    pub(crate) refusal: Option<Obstacle>,
    /// True if objects may come from a file or folder that the scan could not read.
    pub(crate) is_blind: bool,
    /// True if a file lies outside the folder of the kustomization that names it.
    pub(crate) has_outside_file: bool,
    pub(crate) copy: CopyPlan,
    pub(crate) drafts: Drafts,
    /// The prefix and the suffix that the outermost kustomization adds to names.
    pub(crate) affixes: [String; 2],
    /// Maps each kustomization's folder to the folders that modify its objects: including kustomizations, components
    /// and plugins.
    changers: BTreeMap<PathBuf, BTreeSet<PathBuf>>,
    /// The folders that were already scanned, each with its namespace and the folder of the kustomization that uses it
    /// as a plugin.
    entered: BTreeSet<(PathBuf, String, Option<PathBuf>)>,
}

/// The folder, namespace and nesting depth that the scan of a kustomization has reached.
#[derive(Clone, Copy)]
struct Scope<'a> {
    folder: &'a Named,
    namespace: &'a str,
    /// The folder of the kustomization that uses the current folder's resources as plugin configurations; `None` for
    /// ordinary resources.
    plugins_of: Option<&'a Named>,
    depth: usize,
}

impl Scan {
    /// Scans the kustomization in `folder` with `extra_fields` merged in. If `extra_fields` has `resources`, the folder
    /// needs no kustomization file.
    pub(crate) fn of_folder(folder: &Named, extra_fields: Map<String, Value>, drafts: Drafts) -> Self {
        let mut scan = Self { drafts, ..Self::default() };
        let scope = Scope { folder, namespace: "", plugins_of: None, depth: 0 };
        if extra_fields.contains_key("resources") {
            let namespace = extra_fields.get("namespace").and_then(scalar).unwrap_or_default();
            scan.add_kustomization(merge(Map::new(), extra_fields), Scope { namespace: &namespace, depth: 1, ..scope });
        } else {
            scan.add_folder(scope, extra_fields);
        }
        scan
    }

    /// Returns the fields of each kustomization as they are passed to Kustomize, by the kustomization's canonical
    /// folder.
    pub(crate) fn read_kustomizations(&self) -> BTreeMap<&Path, Value> {
        let kustomizations = self.copy.rewritten.iter().filter(|(path, _)| path.ends_with(KUSTOMIZATIONS[0]));
        kustomizations.filter_map(|(path, text)| Some((path.parent()?, serde_json::from_str(text).ok()?))).collect()
    }

    /// Lists the folders of all kustomizations whose fields apply to the objects of the kustomization in `folder`,
    /// including `folder` itself.
    pub(crate) fn list_changers<'a>(&'a self, folder: &'a Path) -> BTreeSet<&'a Path> {
        let (mut folders, mut pending) = (BTreeSet::new(), vec![folder]);
        while let Some(folder) = pending.pop() {
            if folders.insert(folder) {
                pending.extend(self.changers.get(folder).into_iter().flatten().map(PathBuf::as_path));
            }
        }
        folders
    }

    fn add_folder(&mut self, parent_scope: Scope, extra_fields: Map<String, Value>) {
        let Some(file) = KUSTOMIZATIONS.iter().find_map(|name| parent_scope.folder.join(name)) else {
            return self.refuse(Obstacle::Failed(format!("{} has no kustomization.yaml", parent_scope.folder.label())));
        };
        if parent_scope.depth > MAX_DEPTH {
            return self.refuse(Obstacle::Failed(format!("its bases are nested more than {MAX_DEPTH} deep")));
        }
        let user = parent_scope.plugins_of.map(|folder| folder.real.clone());
        if !self.entered.insert((parent_scope.folder.real.clone(), parent_scope.namespace.to_owned(), user)) {
            return;
        }
        let text = self.drafts.get(&file.real).cloned().or_else(|| file.read()).unwrap_or_default();
        let first = Layer::of_text(&text, file.label()).into_iter().next();
        let fields = first.and_then(|first| first.value.as_object().cloned()).map(|fields| merge(fields, extra_fields));
        let own_namespace = fields.as_ref().and_then(|fields| scalar(fields.get("namespace")?)).unwrap_or_default();
        let namespace = if parent_scope.namespace.is_empty() { own_namespace.as_str() } else { parent_scope.namespace };
        let scope = Scope { namespace, depth: parent_scope.depth + 1, ..parent_scope };
        self.inputs.push(Input {
            file: file.clone(),
            role: Role::Kustomization,
            namespace: namespace.to_owned(),
            owner: parent_scope.folder.real.clone(),
        });
        let Some(fields) = fields else {
            self.refuse(Obstacle::Failed(format!("{} is empty or is not valid YAML", file.label())));
            // The tokens of an invalid kustomization still show which files it was meant to use.
            for token in text.split(|c: char| c.is_whitespace() || "[]{},\"'".contains(c)) {
                self.add_guess(token, scope);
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
                let reason = "helmChartInflationGenerator is not supported; use helmCharts";
                self.refuse(Obstacle::Unsupported(reason.to_owned()));
            } else if scope.plugins_of.is_some() && !PLAIN_FIELDS.contains(&key.as_str()) {
                let folder = scope.folder.label();
                self.refuse(Obstacle::Unsupported(format!(
                    "its generators or transformers are built by {folder}, which may have `resources` but no `{key}`"
                )));
            }
            // An unknown field may be a typo. Kustomize will reject it, and the files that it lists decide if that
            // failure affects Redis.
            if key != "buildmetadata" && !FILE_FIELDS.iter().any(|(known_field, _)| key == *known_field) {
                for path in value.as_array().into_iter().flatten().filter_map(Value::as_str) {
                    self.add_guess(path, scope);
                }
            }
        }
        let globals = take(fields, "helmglobals").and_then(|globals| globals.as_object().cloned());
        let home = globals.and_then(|mut globals| take_text(&mut globals, "charthome"));
        fields.insert("helmGlobals".to_owned(), json!({"chartHome": CHART_HOME}));
        for (field, role) in FILE_FIELDS {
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

    /// Refuses the build if a key is not ASCII. When Go matches field names, it treats some letters, such as `ſ`, as
    /// ASCII letters.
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
                        // An entry in a generator's `files` may have the form `key=path`.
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

    /// Scans a token that may have been meant as the path of a resource. Errors are ignored, since Kustomize will not
    /// read that path.
    fn add_guess(&mut self, token: &str, scope: Scope) {
        let refusal = self.refusal.clone();
        if !token.starts_with('/') {
            self.add_path(token, Role::Resource, scope);
        }
        self.refusal = refusal;
    }

    /// Scans the file or folder at `path`, and returns the path to use in the temporary copy. `path` may also be the
    /// text of an inline patch.
    fn add_path(&mut self, path: &str, role: Role, scope: Scope) -> String {
        let is_built = matches!(role, Role::Resource | Role::Plugin);
        let resolved =
            if path.contains("://") && !path.contains('\n') { Err(NotFound::Absent) } else { scope.folder.find(path) };
        match resolved {
            _ if path.is_empty() => {}
            Ok(file) if file.real.is_file() => self.add_file(file, path, role, scope),
            Ok(folder) if is_built => {
                let plugins_of = (role == Role::Plugin).then(|| scope.plugins_of.unwrap_or(scope.folder));
                self.changers.entry(folder.real.clone()).or_default().insert(scope.folder.real.clone());
                self.add_folder(Scope { folder: &folder, plugin_user_folder: plugins_of, ..scope }, Map::new());
                // The path is rewritten because the copy has no symbolic links, and because Kustomize would clone a
                // path that looks like a git address.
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
        let Some(path_in_copy) = join_by_text(&scope.folder.real, Path::new(path)) else { return };
        self.has_outside_file |= !path_in_copy.starts_with(&scope.folder.real);
        if role == Role::Plugin {
            self.add_plugins(&file.read().unwrap_or_default(), &file.label(), path_in_copy, scope);
        } else {
            self.copy.files.insert(path_in_copy, file.clone());
        }
        self.inputs.push(Input { file, role, namespace: scope.namespace.to_owned(), owner: scope.folder.real.clone() });
    }

    /// Moves the plugin configurations that are written inline in a kustomization to a file in the temporary copy, and
    /// returns the file's name.
    fn add_inline_plugins(&mut self, text: &str, scope: Scope) -> String {
        let name = format!(".plimsoll-plugins-{}.yaml", self.copy.rewritten.len());
        self.add_plugins(text, "an inline generator or transformer", scope.folder.real.join(&name), scope);
        name
    }

    fn add_plugins(&mut self, text: &str, title: &str, path_in_copy: PathBuf, scope: Scope) {
        let read = read_documents(title, text);
        if !read.errors.is_empty() {
            self.refuse(Obstacle::Failed(format!("{title} is not valid YAML")));
        }
        // The paths in a plugin's configuration are relative to the kustomization that uses the plugin.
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
        self.copy.rewritten.insert(path_in_copy, documents.join("\n---\n"));
    }

    /// Points a `helmCharts` entry at a numbered folder in the temporary copy. Otherwise Kustomize would build paths
    /// from the chart's name and version, and would download the chart.
    fn add_chart(&mut self, chart: &mut Map<String, Value>, index: usize, chart_home: &str, scope: Scope) {
        let [name, version, repository] =
            ["name", "version", "repo"].map(|key| take_text(chart, key).unwrap_or_default());
        let is_pinned = !version.is_empty() && !repository.is_empty();
        let path =
            if is_pinned { format!("{chart_home}/{name}-{version}/{name}") } else { format!("{chart_home}/{name}") };
        let own_name = format!("{CHART_PREFIX}{}", self.copy.charts.len());
        let own_path = format!("{CHART_HOME}/{own_name}");
        chart.insert("name".to_owned(), own_name.into());
        // `debug` is removed because it makes Kustomize print the whole rendering in its error messages.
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
                // `valuesFile` may point into the downloaded chart, so it is redirected to the chart's folder in the
                // copy.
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

    fn refuse(&mut self, reason: Obstacle) {
        self.refusal.get_or_insert(reason);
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

/// Returns true if Kustomize would treat a path that does not exist as a URL or a git repository.
fn is_remote(path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    ["://", "?ref=", ".git//"].iter().any(|marker| path.contains(marker))
        || ["git::", "github.com/", "github.com:", "http:", "https:"].iter().any(|start| path.starts_with(start))
        || path.split_once('@').is_some_and(|(user, _)| !user.contains(['/', ' ']))
}
