//! Follows a kustomization to every file and folder that it refers to, and plans the temporary copy that Kustomize
//! builds.
//!
//! Kustomizations and plugin configurations are regenerated in the copy from the fields that were parsed here, so that
//! Kustomize can't load a file that this scan has missed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

use super::chart_marks::CHART_PREFIX;
use super::kustomize_options::{merge_into_kustomization, remove_field_ignoring_case};
use crate::manifests::boundary::join_paths_lexically;
use crate::manifests::excludes::is_ignored_by_git;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::gitops::fields::is_named_like_secrets_plugin;
use crate::manifests::render::helm::chart::{ChartSource, LocalChart};
use crate::manifests::render::obstacle::{RenderError, redact_credentials_and_quoted_input};
use crate::manifests::render::sources::paths::{ReadablePath, ResolvePathError, normalize_path_lexically};
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};
use crate::yaml::parse_objects;

/// The fields of a kustomization that refer to files, in lower case and in the reverse of the order in which Kustomize
/// applies them.
const FILE_FIELDS: [(&str, InputRole); 16] = [
    ("transformers", InputRole::Plugin),
    ("patchesjson6902", InputRole::Patch),
    ("patches", InputRole::Patch),
    ("patchesstrategicmerge", InputRole::Patch),
    ("components", InputRole::Resource),
    ("configmapgenerator", InputRole::ConfigMapFile),
    ("secretgenerator", InputRole::Other),
    ("helmcharts", InputRole::Values),
    ("generators", InputRole::Plugin),
    ("validators", InputRole::Plugin),
    ("replacements", InputRole::Other),
    ("configurations", InputRole::Other),
    ("crds", InputRole::Other),
    ("openapi", InputRole::Other),
    ("resources", InputRole::Resource),
    ("bases", InputRole::Resource),
];
/// The nested keys that refer to files, both in a kustomization and in the configuration of built-in generators and
/// transformers.
const FILE_KEYS: [&str; 9] =
    ["path", "paths", "files", "envs", "env", "valuesfile", "additionalvaluesfiles", "targetfilepath", "replacements"];
/// The only fields allowed in a kustomization whose resources are generator or transformer configurations. Other fields
/// could modify those configurations.
const PLAIN_FIELDS: [&str; 5] = ["apiversion", "kind", "metadata", "resources", "bases"];
/// The folder in the temporary copy that contains the Helm charts of a kustomization.
const CHART_HOME: &str = ".plimsoll-charts";
/// The maximum depth to which kustomizations that include other kustomizations are followed.
const MAX_DEPTH: usize = 64;

/// The contents that files would have after a fix, by canonical path. A file may not exist on disk yet.
pub(crate) type EditedFileContents = BTreeMap<PathBuf, String>;

/// The purpose for which a kustomization refers to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum InputRole {
    Kustomization,
    Resource,
    Patch,
    /// The configuration of a generator, transformer or validator.
    Plugin,
    /// A file whose content a `configMapGenerator` puts into a ConfigMap.
    ConfigMapFile,
    Values,
    Other,
}

#[derive(Debug)]
pub(crate) struct KustomizeInput {
    pub(crate) file: ReadablePath,
    pub(crate) role: InputRole,
    /// The namespace that the outermost kustomization sets for the file's objects; empty if no kustomization sets a
    /// namespace.
    pub(crate) namespace: String,
    /// The canonical folder of the kustomization that refers to the file.
    pub(crate) kustomization_folder: PathBuf,
}

/// An entry of a kustomization's `helmCharts` list.
#[derive(Debug)]
pub(crate) struct HelmChartsEntry {
    pub(crate) source: ChartSource,
    /// The folder of the kustomization that lists the chart.
    pub(crate) folder: ReadablePath,
    /// The index of the entry in the kustomization's `helmCharts` list.
    pub(crate) index: usize,
    /// The path at which the chart is placed in the temporary copy that Kustomize builds.
    pub(crate) path_in_copy: PathBuf,
}

/// The contents of the temporary copy that Kustomize builds, by the absolute paths at which Kustomize looks for them.
#[derive(Debug, Default)]
pub(crate) struct CopyPlan {
    pub(crate) files: BTreeMap<PathBuf, ReadablePath>,
    /// The Helm charts to copy. The index of a chart in this list is the chart number that identifies its rendered
    /// objects.
    pub(crate) charts: Vec<HelmChartsEntry>,
    /// The regenerated kustomizations and plugin configurations, as JSON text by path.
    pub(crate) rewritten: BTreeMap<PathBuf, String>,
}

/// All files, folders and charts that a kustomization refers to, directly or through other kustomizations.
#[derive(Debug, Default)]
pub(crate) struct KustomizationScan {
    /// The files that the build reads, ordered from the highest precedence to the lowest.
    pub(crate) inputs: Vec<KustomizeInput>,
    /// The folders of the `helmCharts` charts that exist on disk.
    pub(crate) charts: Vec<ReadablePath>,
    /// The URLs and git addresses of the remote bases and files.
    pub(crate) remote: Vec<String>,
    /// The resources that a kustomization lists and that don't exist on disk.
    pub(crate) missing: Vec<String>,
    /// The paths of the missing resources that seem to be kept out of git on purpose. The build omits them.
    pub(crate) uncommitted_resources: BTreeSet<PathBuf>,
    /// The kinds of the Kustomize plugins that only generate Secrets. The build omits these plugins.
    pub(crate) secret_plugins: BTreeSet<String>,
    /// The first error that forbids running Kustomize on this overlay; `None` if it may be built.
    pub(crate) refusal: Option<RenderError>,
    /// True if objects may come from a file or folder that the scan could not read.
    pub(crate) has_unread_inputs: bool,
    /// True if a kustomization refers to a file outside its own folder.
    pub(crate) has_outside_file: bool,
    pub(crate) copy: CopyPlan,
    pub(crate) drafts: EditedFileContents,
    /// The `namePrefix` and the `nameSuffix` of the outermost kustomization; empty strings if unset.
    pub(crate) name_prefix_and_suffix: [String; 2],
    /// Maps each kustomization's folder to the folders that modify its objects: including kustomizations, components
    /// and plugins.
    modifying_folders: BTreeMap<PathBuf, BTreeSet<PathBuf>>,
    /// The folders that were already scanned, each with its namespace and the folder of the kustomization that uses it
    /// as a plugin.
    visited: BTreeSet<(PathBuf, String, Option<PathBuf>)>,
}

/// The folder, namespace and nesting depth that the scan of a kustomization has reached.
#[derive(Clone, Copy)]
struct ScanPosition<'a> {
    folder: &'a ReadablePath,
    namespace: &'a str,
    /// The folder of the kustomization that uses the current folder's resources as plugin configurations; `None` for
    /// ordinary resources.
    plugin_user_folder: Option<&'a ReadablePath>,
    depth: usize,
}

impl KustomizationScan {
    /// Scans the kustomization in `folder` with `extra_fields` merged in. If `extra_fields` has `resources`, the folder
    /// needs no kustomization file.
    pub(crate) fn from_folder(
        folder: &ReadablePath,
        extra_fields: Map<String, Value>,
        drafts: EditedFileContents,
    ) -> Self {
        let mut scan = Self { drafts, ..Self::default() };
        let scope = ScanPosition { folder, namespace: "", plugin_user_folder: None, depth: 0 };
        if extra_fields.contains_key("resources") {
            let namespace = extra_fields.get("namespace").and_then(scalar_to_string).unwrap_or_default();
            scan.scan_kustomization_and_add_to_copy(
                merge_into_kustomization(Map::new(), extra_fields),
                ScanPosition { namespace: &namespace, depth: 1, ..scope },
            );
        } else {
            scan.scan_folder(scope, extra_fields);
        }
        scan
    }

    /// Returns the fields of each kustomization as they are passed to Kustomize, by the kustomization's canonical
    /// folder.
    pub(crate) fn parse_kustomizations_by_folder(&self) -> BTreeMap<&Path, Value> {
        let kustomizations = self.copy.rewritten.iter().filter(|(path, _)| path.ends_with(KUSTOMIZATIONS[0]));
        kustomizations.filter_map(|(path, text)| Some((path.parent()?, serde_json::from_str(text).ok()?))).collect()
    }

    /// Lists the folders of all kustomizations whose fields apply to the objects of the kustomization in `folder`,
    /// including `folder` itself.
    pub(crate) fn list_kustomization_folders_that_modify<'a>(&'a self, folder: &'a Path) -> BTreeSet<&'a Path> {
        let (mut folders, mut pending) = (BTreeSet::new(), vec![folder]);
        while let Some(folder) = pending.pop() {
            if folders.insert(folder) {
                pending.extend(self.modifying_folders.get(folder).into_iter().flatten().map(PathBuf::as_path));
            }
        }
        folders
    }

    fn scan_folder(&mut self, parent_scope: ScanPosition, extra_fields: Map<String, Value>) {
        let Some(file) = KUSTOMIZATIONS.iter().find_map(|name| parent_scope.folder.join_existing(name)) else {
            return self.record_reason_not_to_build(RenderError::Failed(format!(
                "{} has no kustomization.yaml",
                parent_scope.folder.display_name()
            )));
        };
        if parent_scope.depth > MAX_DEPTH {
            return self.record_reason_not_to_build(RenderError::Failed(format!(
                "its bases are nested more than {MAX_DEPTH} deep"
            )));
        }
        let user = parent_scope.plugin_user_folder.map(|folder| folder.canonical.clone());
        if !self.visited.insert((parent_scope.folder.canonical.clone(), parent_scope.namespace.to_owned(), user)) {
            return;
        }
        let text = self.drafts.get(&file.canonical).cloned().or_else(|| file.read_text()).unwrap_or_default();
        let first = YamlLayer::parse_documents(&text, file.display_name()).into_iter().next();
        let fields = first
            .and_then(|first| first.value.as_object().cloned())
            .map(|fields| merge_into_kustomization(fields, extra_fields));
        let own_namespace =
            fields.as_ref().and_then(|fields| scalar_to_string(fields.get("namespace")?)).unwrap_or_default();
        let namespace = if parent_scope.namespace.is_empty() { own_namespace.as_str() } else { parent_scope.namespace };
        let scope = ScanPosition { namespace, depth: parent_scope.depth + 1, ..parent_scope };
        self.inputs.push(KustomizeInput {
            file: file.clone(),
            role: InputRole::Kustomization,
            namespace: namespace.to_owned(),
            kustomization_folder: parent_scope.folder.canonical.clone(),
        });
        let Some(fields) = fields else {
            self.record_reason_not_to_build(RenderError::Failed(format!(
                "{} is empty or is not valid YAML",
                file.display_name()
            )));
            // The words of an invalid kustomization are scanned as paths, because they still show which files it was
            // meant to use.
            for token in text.split(|c: char| c.is_whitespace() || "[]{},\"'".contains(c)) {
                self.scan_possible_resource_path(token, scope);
            }
            return;
        };
        self.scan_kustomization_and_add_to_copy(fields, scope);
    }

    fn scan_kustomization_and_add_to_copy(&mut self, mut fields: Map<String, Value>, scope: ScanPosition) {
        if scope.depth == 1 {
            self.name_prefix_and_suffix =
                ["namePrefix", "nameSuffix"].map(|key| fields.get(key).and_then(scalar_to_string).unwrap_or_default());
        }
        self.scan_kustomization_fields(&mut fields, scope);
        self.copy.rewritten.insert(scope.folder.canonical.join(KUSTOMIZATIONS[0]), Value::Object(fields).to_string());
    }

    fn scan_kustomization_fields(&mut self, fields: &mut Map<String, Value>, scope: ScanPosition) {
        self.refuse_build_if_key_is_not_ascii(fields);
        for (key, value) in &*fields {
            let key = key.to_ascii_lowercase();
            if key == "helmchartinflationgenerator" {
                let reason = "helmChartInflationGenerator is not supported; use helmCharts";
                self.record_reason_not_to_build(RenderError::Unsupported(reason.to_owned()));
            } else if scope.plugin_user_folder.is_some() && !PLAIN_FIELDS.contains(&key.as_str()) {
                let folder = scope.folder.display_name();
                self.record_reason_not_to_build(RenderError::Unsupported(format!(
                    "its generators or transformers are built by {folder}, which may have `resources` but no `{key}`"
                )));
            }
            // An unknown field may be a typo. Kustomize will reject it, and the files that it lists decide if that
            // failure affects Redis.
            if key != "buildmetadata" && !FILE_FIELDS.iter().any(|(known_field, _)| key == *known_field) {
                for path in value.as_array().into_iter().flatten().filter_map(Value::as_str) {
                    self.scan_possible_resource_path(path, scope);
                }
            }
        }
        let globals =
            remove_field_ignoring_case(fields, "helmglobals").and_then(|globals| globals.as_object().cloned());
        let home = globals.and_then(|mut globals| remove_string_field(&mut globals, "charthome"));
        fields.insert("helmGlobals".to_owned(), json!({"chartHome": CHART_HOME}));
        for (field, role) in FILE_FIELDS {
            let role = if role == InputRole::Resource && scope.plugin_user_folder.is_some() {
                InputRole::Plugin
            } else {
                role
            };
            // The field is matched case-insensitively, as Kustomize does.
            for (_, value) in fields.iter_mut().filter(|(key, _)| key.eq_ignore_ascii_case(field)) {
                let entries = match value {
                    Value::Array(entries) => entries.as_mut_slice(),
                    other => std::slice::from_mut(other),
                };
                for (index, entry) in entries.iter_mut().enumerate().rev() {
                    if let (InputRole::Values, Value::Object(chart)) = (role, &mut *entry) {
                        self.scan_and_rewrite_helm_chart_entry(
                            chart,
                            index,
                            home.as_deref().unwrap_or("charts"),
                            scope,
                        );
                    }
                    self.scan_and_rewrite_file_references(entry, role, scope);
                    if (field == "components" || role == InputRole::Plugin)
                        && let Some(used) = entry.as_str().and_then(|path| scope.folder.join_existing(path))
                    {
                        self.modifying_folders
                            .entry(scope.folder.canonical.clone())
                            .or_default()
                            .insert(used.canonical);
                    }
                }
            }
        }
    }

    /// Refuses the build if a key is not ASCII. When Go matches field names, it treats some letters, such as `ſ`, as
    /// ASCII letters.
    fn refuse_build_if_key_is_not_ascii(&mut self, fields: &Map<String, Value>) {
        if let Some(key) = fields.keys().find(|key| !key.is_ascii()) {
            self.has_unread_inputs = true;
            self.record_reason_not_to_build(RenderError::Unsupported(format!(
                "the key {} is not ASCII",
                key.escape_default()
            )));
        }
    }

    fn scan_and_rewrite_file_references(&mut self, entry: &mut Value, role: InputRole, scope: ScanPosition) {
        match entry {
            Value::Array(items) => {
                for item in items {
                    self.scan_and_rewrite_file_references(item, role, scope);
                }
            }
            Value::Object(fields) => {
                self.refuse_build_if_key_is_not_ascii(fields);
                for (key, value) in fields {
                    let key = key.to_ascii_lowercase();
                    if let ("files", Value::Array(sources)) = (key.as_str(), &mut *value) {
                        // An entry in a generator's `files` may have the form `key=path`.
                        for source in sources.iter().filter_map(scalar_to_string) {
                            self.scan_path_and_return_path_in_temp_copy(
                                source.split_once('=').map_or(&source, |(_, path)| path),
                                role,
                                scope,
                            );
                        }
                    } else if FILE_KEYS.contains(&key.as_str()) {
                        self.scan_and_rewrite_file_references(value, role, scope);
                    }
                }
            }
            _ => {
                let Some(text) = scalar_to_string(entry) else { return };
                let is_inline = role == InputRole::Plugin
                    && text.contains(':')
                    && (text.contains(' ') || !is_url_or_git_address(&text));
                let path = if is_inline {
                    self.move_inline_plugins_and_return_file_name(&text, scope)
                } else {
                    self.scan_path_and_return_path_in_temp_copy(&text, role, scope)
                };
                *entry = Value::from(path);
            }
        }
    }

    /// Scans a token that may have been meant as the path of a resource. Errors are ignored, since Kustomize will not
    /// read that path.
    fn scan_possible_resource_path(&mut self, token: &str, scope: ScanPosition) {
        let refusal = self.refusal.clone();
        if !token.starts_with('/') {
            self.scan_path_and_return_path_in_temp_copy(token, InputRole::Resource, scope);
        }
        self.refusal = refusal;
    }

    /// Scans the file or folder at `path`, and returns the path to use in the temporary copy. `path` may also be the
    /// text of an inline patch.
    fn scan_path_and_return_path_in_temp_copy(&mut self, path: &str, role: InputRole, scope: ScanPosition) -> String {
        let is_built = matches!(role, InputRole::Resource | InputRole::Plugin);
        let resolved = if path.contains("://") && !path.contains('\n') {
            Err(ResolvePathError::Absent)
        } else {
            scope.folder.resolve_relative(path)
        };
        match resolved {
            _ if path.is_empty() => {}
            Ok(file) if file.canonical.is_file() => self.add_input_file(file, path, role, scope),
            Ok(folder) if is_built => {
                let plugins_of = (role == InputRole::Plugin).then(|| scope.plugin_user_folder.unwrap_or(scope.folder));
                self.modifying_folders
                    .entry(folder.canonical.clone())
                    .or_default()
                    .insert(scope.folder.canonical.clone());
                self.scan_folder(ScanPosition { folder: &folder, plugin_user_folder: plugins_of, ..scope }, Map::new());
                // The path is rewritten because the copy has no symbolic links, and because Kustomize would clone a
                // path that looks like a git address.
                return scope.folder.relative_path_to(&folder);
            }
            Err(ResolvePathError::Outside) => {
                self.has_unread_inputs |= is_built;
                self.record_reason_not_to_build(RenderError::OutsideBoundary(redact_credentials_and_quoted_input(
                    path.lines().next().unwrap_or_default(),
                )));
            }
            Err(ResolvePathError::Absent) if !path.contains('\n') && is_url_or_git_address(path) => {
                self.remote.push(path.to_owned());
            }
            Err(ResolvePathError::Absent)
                if role == InputRole::Resource
                    && seems_deliberately_uncommitted(&scope.folder.canonical.join(path)) =>
            {
                self.uncommitted_resources.insert(normalize_path_lexically(&scope.folder.canonical.join(path)));
            }
            Err(ResolvePathError::Absent) if is_built => {
                self.missing.push(path.to_owned());
                self.record_reason_not_to_build(RenderError::Failed(format!(
                    "{} does not exist",
                    normalize_path_lexically(&scope.folder.display_path.join(path)).display()
                )));
            }
            Ok(_) | Err(ResolvePathError::Absent) => {}
        }
        path.to_owned()
    }

    fn add_input_file(&mut self, file: ReadablePath, written_path: &str, role: InputRole, scope: ScanPosition) {
        let Some(path_in_copy) = join_paths_lexically(&scope.folder.canonical, Path::new(written_path)) else { return };
        self.has_outside_file |= !path_in_copy.starts_with(&scope.folder.canonical);
        if role == InputRole::Plugin {
            self.scan_plugin_configurations(
                &file.read_text().unwrap_or_default(),
                &file.display_name(),
                path_in_copy,
                scope,
            );
        } else {
            self.copy.files.insert(path_in_copy, file.clone());
        }
        self.inputs.push(KustomizeInput {
            file,
            role,
            namespace: scope.namespace.to_owned(),
            kustomization_folder: scope.folder.canonical.clone(),
        });
    }

    /// Moves the plugin configurations that are written inline in a kustomization to a file in the temporary copy, and
    /// returns the file's name.
    fn move_inline_plugins_and_return_file_name(&mut self, text: &str, scope: ScanPosition) -> String {
        let name = format!(".plimsoll-plugins-{}.yaml", self.copy.rewritten.len());
        self.scan_plugin_configurations(
            text,
            "an inline generator or transformer",
            scope.folder.canonical.join(&name),
            scope,
        );
        name
    }

    fn scan_plugin_configurations(
        &mut self,
        text: &str,
        name_in_messages: &str,
        path_in_copy: PathBuf,
        scope: ScanPosition,
    ) {
        let read = parse_objects(name_in_messages, text);
        if !read.errors.is_empty() {
            self.record_reason_not_to_build(RenderError::Failed(format!("{name_in_messages} is not valid YAML")));
        }
        // The paths in a plugin's configuration are relative to the kustomization that uses the plugin.
        let scope = ScanPosition {
            folder: scope.plugin_user_folder.unwrap_or(scope.folder),
            plugin_user_folder: None,
            ..scope
        };
        let mut documents = Vec::new();
        for mut configuration in read.objects.into_iter().map(|document| document.value) {
            let kind = configuration["kind"].as_str().unwrap_or_default().to_owned();
            let is_plain = kind.ends_with("Transformer")
                || matches!(&*kind, "ConfigMapGenerator" | "SecretGenerator" | "IAMPolicyGenerator");
            if configuration["apiVersion"] != "builtin" && is_named_like_secrets_plugin(&kind) {
                self.secret_plugins.insert(kind);
                continue;
            }
            if configuration["apiVersion"] != "builtin" || !is_plain {
                self.record_reason_not_to_build(RenderError::Unsupported(format!(
                    "it uses the plugin {kind}, and plugins are never run"
                )));
                continue;
            }
            self.scan_and_rewrite_file_references(
                &mut configuration,
                if kind.starts_with("Patch") { InputRole::Patch } else { InputRole::Other },
                scope,
            );
            documents.push(configuration.to_string());
        }
        self.copy.rewritten.insert(path_in_copy, documents.join("\n---\n"));
    }

    /// Points a `helmCharts` entry at a numbered folder in the temporary copy. Otherwise Kustomize would build paths
    /// from the chart's name and version, and would download the chart.
    fn scan_and_rewrite_helm_chart_entry(
        &mut self,
        chart: &mut Map<String, Value>,
        index: usize,
        chart_home: &str,
        scope: ScanPosition,
    ) {
        let [name, version, repository] =
            ["name", "version", "repo"].map(|key| remove_string_field(chart, key).unwrap_or_default());
        let is_pinned = !version.is_empty() && !repository.is_empty();
        let path =
            if is_pinned { format!("{chart_home}/{name}-{version}/{name}") } else { format!("{chart_home}/{name}") };
        let own_name = format!("{CHART_PREFIX}{}", self.copy.charts.len());
        let own_path = format!("{CHART_HOME}/{own_name}");
        chart.insert("name".to_owned(), own_name.into());
        // `debug` is removed because it makes Kustomize print the whole rendering in its error messages.
        remove_field_ignoring_case(chart, "debug");
        let source = match scope.folder.resolve_relative(&path) {
            Ok(folder) => {
                self.charts.push(folder.clone());
                ChartSource::Local(LocalChart::from_folder(folder))
            }
            Err(ResolvePathError::Outside) => {
                self.has_unread_inputs = true;
                return self.record_reason_not_to_build(RenderError::OutsideBoundary(format!("the chart {path}")));
            }
            Err(ResolvePathError::Absent) if repository.is_empty() => {
                self.missing.push(name);
                return self.record_reason_not_to_build(RenderError::Failed(format!(
                    "the chart {path} does not exist, and has no repo"
                )));
            }
            Err(ResolvePathError::Absent) => {
                // `valuesFile` may point into the downloaded chart, so it is redirected to the chart's folder in the
                // copy.
                if let Some(file) = remove_string_field(chart, "valuesfile") {
                    chart.insert("valuesFile".to_owned(), file.replacen(&path, &own_path, 1).into());
                }
                let takes_prereleases = version.is_empty() && chart.get("devel") == Some(&Value::Bool(true));
                let version = if takes_prereleases { ">0.0.0-0".to_owned() } else { version };
                ChartSource::Remote(RemoteChart { repository, name, version, is_plain_http: false })
            }
        };
        let place = scope.folder.canonical.join(own_path);
        self.copy.charts.push(HelmChartsEntry { source, folder: scope.folder.clone(), index, path_in_copy: place });
    }

    fn record_reason_not_to_build(&mut self, reason: RenderError) {
        self.refusal.get_or_insert(reason);
    }
}

/// Returns true if a file that does not exist seems to be kept out of git on purpose.
pub(crate) fn seems_deliberately_uncommitted(file: &Path) -> bool {
    has_secret_in_file_name(file) || is_ignored_by_git(&normalize_path_lexically(file))
}

pub(crate) fn has_secret_in_file_name(file: &Path) -> bool {
    file.extension().is_some() && file.file_name().is_some_and(|name| name.to_string_lossy().contains("secret"))
}

fn remove_string_field(fields: &mut Map<String, Value>, name: &str) -> Option<String> {
    remove_field_ignoring_case(fields, name).as_ref().and_then(scalar_to_string).filter(|text| !text.is_empty())
}

/// Returns true if Kustomize would treat a path that does not exist as a URL or a git repository.
fn is_url_or_git_address(path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    ["://", "?ref=", ".git//"].iter().any(|marker| path.contains(marker))
        || ["git::", "github.com/", "github.com:", "http:", "https:"].iter().any(|start| path.starts_with(start))
        || path.split_once('@').is_some_and(|(user, _)| !user.contains(['/', ' ']))
}
