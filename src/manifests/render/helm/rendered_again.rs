//! The Helm releases of a run, kept so that `fix` can render them again with edited sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};

use super::helm_invocation::{HelmInvocation, ValuesArgument};
use super::job::STANDALONE_CHART_TITLE;
use super::missing_values::{MissingValueWorkarounds, list_possibly_missing_value_keys_from_helm_error};
use super::public_charts::VENDOR_FOLDERS;
use crate::manifests::chart_entry::SettingsChartEntry;
use crate::manifests::files::CHART;
use crate::manifests::parallel::map_in_parallel_batches;
use crate::manifests::render::gitops::release::DeclaredRelease;
use crate::manifests::render::kustomize::overlay_chart::OverlayHelmChart;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::render::trace::origin::RenderingOrigin;
use crate::manifests::set::ManifestSet;
use crate::yaml::Location;

const DEFAULTS: &str = "values.yaml";

/// A Helm chart with the values of one release. The release may or may not have been rendered.
pub(crate) struct HelmRelease {
    pub(crate) title: String,
    /// The location of the object that installs the release, or else of the chart's `Chart.yaml`.
    pub(crate) location: Location,
    /// True if the release is only a guess: no file in the repository declares that it is deployed.
    pub(crate) is_assumed: bool,
    pub(in crate::manifests::render) invocation: HelmInvocation,
    installer: Option<YamlLayer>,
    /// The entry in a Kustomize overlay's `helmCharts`, if the release comes from such an entry.
    pub(in crate::manifests::render) in_overlay: Option<OverlayHelmChart>,
    /// False if only the release's chart is known, and its Helm values are not.
    has_values: bool,
    /// The origin of the release's rendering, which also identifies that rendering; `None` if the release was not
    /// rendered.
    origin: Option<Arc<RenderingOrigin>>,
}

/// The name, chart and installing objects that identify a Helm release.
#[derive(Clone)]
pub(crate) struct InstalledRelease {
    pub(crate) name: String,
    pub(crate) chart: String,
    pub(crate) installer: Option<Arc<Value>>,
    /// The release's Argo CD Application, which an ApplicationSet may have generated.
    pub(crate) application: Option<Arc<Value>>,
}

impl HelmRelease {
    /// Returns a `[[chart]]` entry for plimsoll.toml that sets the values which were missing when the release was
    /// judged.
    fn suggest_settings_entry_for_missing_values(
        &self,
        tools: &RenderTools,
        error: &str,
    ) -> Option<SettingsChartEntry> {
        if self.installer.is_some() || !self.invocation.tolerates_missing_values {
            return None;
        }
        let chart = self.invocation.local_chart()?;
        let missing = MissingValueWorkarounds::parse_from_last_comment_of_rendering(
            &self.invocation.run_helm_template(tools).ok()?,
        )?;
        let mut keys: BTreeSet<String> = missing.keys.into_iter().collect();
        for error in [error, missing.error.as_str()] {
            keys.extend(list_possibly_missing_value_keys_from_helm_error(error, &chart.folder.canonical));
        }
        let set: Vec<String> = keys.iter().map(|key| format!("{key}=VALUE")).collect();
        let entry = SettingsChartEntry::new(
            &chart.folder.display_name(),
            self.invocation.list_values_files().map(ReadablePath::display_name),
        );
        (!set.is_empty()).then_some(SettingsChartEntry { set, ..entry })
    }

    /// Creates a release from its declaration, such as a Flux HelmRelease; `None` if neither its Helm invocation nor
    /// its chart is known.
    pub(in crate::manifests::render) fn from_declared_release(
        title: &str,
        location: &Location,
        release: &DeclaredRelease,
        rendering: Option<&ManifestSet>,
    ) -> Option<Self> {
        let invocation = release
            .invocation
            .as_ref()
            .ok()
            .cloned()
            .or_else(|| Some(HelmInvocation::new(release.chart.clone()?, "", "")))?;
        Some(Self {
            installer: release.installer.clone(),
            origin: rendering.and_then(ManifestSet::origin).cloned(),
            ..Self::new_unrendered(title.to_owned(), location.clone(), invocation, release.invocation.is_ok())
        })
    }

    /// Creates a release that is rendered only to verify an edit of `fix`, such as a release of helmfile or Terraform.
    pub(in crate::manifests::render) fn new_unrendered(
        title: String,
        location: Location,
        invocation: HelmInvocation,
        has_values: bool,
    ) -> Self {
        Self {
            title,
            location,
            is_assumed: false,
            invocation,
            installer: None,
            in_overlay: None,
            has_values,
            origin: None,
        }
    }

    pub(in crate::manifests::render) fn from_overlay_chart(
        chart: OverlayHelmChart,
        invocation: HelmInvocation,
        rendering: Option<&ManifestSet>,
    ) -> Self {
        let title = format!("chart {}", invocation.chart.name());
        let release = Self::new_unrendered(title, chart.overlay.location.clone(), invocation, true);
        Self { in_overlay: Some(chart), origin: rendering.and_then(ManifestSet::origin).cloned(), ..release }
    }

    /// Returns the location of the `spec` of the object that installs the release. `self.location` may instead point at
    /// a Kustomize patch of that object.
    pub(crate) fn locate_spec_of_installing_object(&self) -> Location {
        let spec = self.installer.as_ref().and_then(|object| object.locate_value(&["spec".to_owned()], None));
        spec.unwrap_or_else(|| self.location.clone())
    }

    pub(in crate::manifests::render) fn to_installed_release(&self) -> InstalledRelease {
        InstalledRelease {
            name: self.invocation.release.clone(),
            chart: self.invocation.chart.name().to_owned(),
            installer: self.installer.as_ref().map(|object| Arc::clone(&object.value)),
            application: self.invocation.application.clone(),
        }
    }

    /// Returns true for a chart that is rendered by itself, and not for a file that installs it.
    pub(crate) fn is_standalone_chart(&self) -> bool {
        self.title == STANDALONE_CHART_TITLE
    }

    pub(crate) fn is_source_of_rendering(&self, set: &ManifestSet) -> bool {
        self.origin.as_ref().zip(set.origin()).is_some_and(|(own, other)| Arc::ptr_eq(own, other))
    }

    /// Returns true if the file is one of the release's values files, or is part of its chart.
    pub(crate) fn depends_on_file(&self, canonical_path: &Path) -> bool {
        let [files, folders] = self.list_values_files_and_chart_folders();
        files.iter().any(|file| file == canonical_path)
            || Self::list_possible_chart_folders_of(canonical_path)
                .any(|above| folders.iter().any(|folder| folder == above))
    }

    /// Lists the canonical paths of the release's values files, and those of the folders of its local charts.
    pub(crate) fn list_values_files_and_chart_folders(&self) -> [Vec<PathBuf>; 2] {
        let chart = self.invocation.local_chart().into_iter();
        let folders =
            chart.flat_map(|local| local.list_local_dependency_folders().into_iter().chain([local.folder.clone()]));
        let files = self.invocation.values.iter().filter_map(|input| self.find_values_file(input));
        let files = files.chain(self.in_overlay.iter().map(|chart| chart.kustomization.clone()));
        [files.map(|file| file.canonical).collect(), folders.map(|folder| folder.canonical).collect()]
    }

    /// Lists the folders above a file that it would be a part of, if they were charts.
    pub(crate) fn list_possible_chart_folders_of(file: &Path) -> impl Iterator<Item = &Path> {
        file.ancestors().filter(|folder| file.strip_prefix(folder).is_ok_and(is_chart_content_rather_than_extra_yaml))
    }

    /// Returns the entries of `texts` for the files that the release depends on.
    fn select_own_files<'a>(&self, texts: &'a BTreeMap<PathBuf, Arc<str>>) -> Vec<(&'a PathBuf, &'a Arc<str>)> {
        let [files, folders] = self.list_values_files_and_chart_folders();
        let mut own: Vec<_> = files.iter().filter_map(|file| texts.get_key_value(file)).collect();
        for folder in folders {
            let inside = texts.range(folder.clone()..).take_while(|(file, _)| file.starts_with(&folder));
            own.extend(inside.filter(|(file, _)| self.depends_on_file(file)));
        }
        own
    }

    /// Returns the name of the release's chart as the manifest writes it; `None` for a local chart.
    pub(crate) fn remote_chart_name(&self) -> Option<&str> {
        self.invocation.chart.as_remote().map(|chart| chart.name.as_str())
    }

    /// Returns the user's file that contains `values`; `None` for inline values and `--set` assignments.
    fn find_values_file(&self, values: &ValuesArgument) -> Option<ReadablePath> {
        match values {
            ValuesArgument::File(file) => Some(file.clone()),
            ValuesArgument::InChart(path, _) => self.invocation.local_chart()?.folder.join_without_leaving_folder(path),
            ValuesArgument::Inline(_) | ValuesArgument::Set(..) => None,
        }
    }

    fn to_hypothetical_release_with_values(&self, title: String, values: Vec<ValuesArgument>) -> Self {
        let mut invocation =
            HelmInvocation { values, replaces_defaults: false, post_renderers: Vec::new(), ..self.invocation.clone() };
        invocation.tolerates_missing_values = false;
        let anchor = self
            .invocation
            .local_chart()
            .map_or_else(|| self.location.clone(), |chart| chart.chart_yaml_file().first_line_location());
        Self { is_assumed: true, ..Self::new_unrendered(title, anchor, invocation, true) }
    }
}

/// Returns true if a path inside a chart's folder belongs to the chart itself. Other YAML files there are extra values
/// files or manifests.
fn is_chart_content_rather_than_extra_yaml(path_in_chart: &Path) -> bool {
    let is_yaml = path_in_chart.extension().is_some_and(|ending| ending == "yaml" || ending == "yml");
    !is_yaml
        || path_in_chart == Path::new(DEFAULTS)
        || ["templates", "files", "charts"].iter().any(|folder| path_in_chart.starts_with(folder))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValuesKind {
    /// The chart's `values.yaml`.
    Defaults,
    File,
    /// Values written inside the installing object. The number is their key in [`ReleaseEdits::inline`].
    Inline(usize),
    Set,
}

/// One source of a release's Helm values, such as a values file, inline values or a `--set` assignment.
pub(crate) struct ValuesSource {
    pub(crate) kind: ValuesKind,
    pub(crate) value: Value,
    /// The name of the user's file that contains the values; `None` if they come from the installing object, `--set` or
    /// a remote chart.
    pub(crate) file: Option<Arc<str>>,
    /// The path of keys to the Helm values in their YAML document; empty for a whole values file, and for inline values
    /// that don't exist yet.
    pub(crate) keys: Vec<String>,
    layer: Option<YamlLayer>,
}

impl ValuesSource {
    fn new(kind: ValuesKind, value: Value) -> Self {
        Self { kind, value, file: None, keys: Vec::new(), layer: None }
    }

    fn from_file(kind: ValuesKind, file: &ReadablePath, is_user_file: bool) -> Self {
        let value = YamlLayer::read_documents(file).pop().map(|layer| Value::clone(&layer.value));
        Self { file: is_user_file.then(|| file.display_name()), ..Self::new(kind, value.unwrap_or_default()) }
    }

    fn from_kustomization(chart: &OverlayHelmChart, value: Value) -> Self {
        Self {
            file: Some(chart.kustomization.display_name()),
            keys: chart.inline_keys.clone(),
            ..Self::new(ValuesKind::File, value)
        }
    }

    /// Returns the location of the Helm value at `keys`; `None` unless the values are inline in the installing object.
    pub(crate) fn locate_inline_value(&self, keys: &[String]) -> Option<Location> {
        let layer = self.layer.as_ref()?;
        layer.locate_value(if layer.value.is_string() { &[] } else { keys }, None)
    }
}

/// The folder of a release's chart.
#[derive(Clone)]
pub(crate) struct ChartFolder(ReadablePath);

impl ChartFolder {
    /// Returns the name that messages use for a file inside the chart; `None` if the file does not exist.
    pub(crate) fn display_name_if_file_exists(&self, path_in_chart: &str) -> Option<Arc<str>> {
        Some(self.0.join_without_leaving_folder(path_in_chart)?.display_name())
    }
}

/// The edits to the files and inline values of one release, with which `fix` renders the release again.
pub(crate) struct ReleaseEdits<'a> {
    pub(crate) release: usize,
    /// The edited contents of files, by canonical path.
    pub(crate) files: &'a Arc<BTreeMap<PathBuf, Arc<str>>>,
    pub(crate) inline: BTreeMap<usize, Value>,
}

pub(crate) struct HelmReleases {
    pub(in crate::manifests::render) tools: RenderTools,
    pub(in crate::manifests::render) all: Vec<HelmRelease>,
    /// The canonical paths of the folders that the user passed with `--charts`.
    pub(in crate::manifests::render) vendored: Vec<PathBuf>,
}

impl HelmReleases {
    pub(crate) fn list(&self) -> &[HelmRelease] {
        &self.all
    }

    /// Returns the position in `renderings` of each rendered release, by the index of the release.
    pub(crate) fn locate_renderings(&self, renderings: &[ManifestSet]) -> BTreeMap<usize, usize> {
        let origins = renderings.iter().enumerate().rev();
        let positions: BTreeMap<_, _> =
            origins.filter_map(|(at, set)| Some((Arc::as_ptr(set.origin()?), at))).collect();
        let locate = |release: &HelmRelease| positions.get(&Arc::as_ptr(release.origin.as_ref()?)).copied();
        self.all.iter().enumerate().filter_map(|(index, release)| Some((index, locate(release)?))).collect()
    }

    pub(crate) fn find_or_download_chart_folder(&self, release: &HelmRelease) -> Option<ChartFolder> {
        release.invocation.chart.find_or_download_chart_folder(&self.tools).ok().map(ChartFolder)
    }

    /// Returns true if the release's chart is in the repository and does not look like a copy of a third party's chart.
    pub(crate) fn is_chart_maintained_by_user(&self, release: &HelmRelease) -> bool {
        let Some(chart) = release.invocation.local_chart() else { return false };
        let ReadablePath { display_path: name, canonical: real, .. } = &chart.folder;
        let is_subchart =
            real.parent().is_some_and(|parent| parent.ends_with("charts") && parent.with_file_name(CHART).is_file());
        let is_in_vendor_folder = name.iter().any(|folder| VENDOR_FOLDERS.iter().any(|vendor| folder == *vendor));
        let is_stored = self.vendored.iter().any(|folder| real.starts_with(folder));
        let is_download = release.in_overlay.as_ref().is_some_and(|chart| chart.has_repository);
        // An edit of a published chart's source does not reach the version that the release installs.
        let is_published = !release.invocation.caveats.substitute_chart_assumptions.is_empty();
        !(is_subchart
            || is_download
            || is_published
            || is_in_vendor_folder
            || is_stored
            || chart.name == "app-template")
    }

    /// Adds the releases that a script might install from the repository's charts: one for each values file beside a
    /// chart that no release uses, and one with the default values if this run used other values.
    pub(crate) fn add_hypothetical_releases_of_local_charts(&mut self) {
        if self.all.iter().any(|release| release.is_assumed) {
            return;
        }
        let (mut assumed, mut visited) = (Vec::new(), BTreeSet::new());
        let (mut used_files, mut charts) = (BTreeSet::new(), BTreeSet::new());
        for [files, folders] in self.all.iter().map(HelmRelease::list_values_files_and_chart_folders) {
            used_files.extend(files);
            charts.extend(folders);
        }
        for release in &self.all {
            let Some(chart) =
                release.invocation.local_chart().filter(|local| visited.insert(local.folder.canonical.clone()))
            else {
                continue;
            };
            for file in list_extra_values_files_in_chart(&chart.folder) {
                if !used_files.contains(&file.canonical)
                    && !HelmRelease::list_possible_chart_folders_of(&file.canonical)
                        .any(|folder| charts.contains(folder))
                {
                    assumed.push(release.to_hypothetical_release_with_values(
                        format!("the chart with {}", file.display_name()),
                        vec![ValuesArgument::File(file)],
                    ));
                }
            }
            if release.title == STANDALONE_CHART_TITLE && !release.invocation.values.is_empty() {
                assumed.push(
                    release.to_hypothetical_release_with_values("the chart with its defaults".to_owned(), Vec::new()),
                );
            }
        }
        self.all.extend(assumed);
    }

    /// Lists the sources of a release's Helm values. A later source overrides an earlier source.
    pub(crate) fn list_values_sources(&self, release: &HelmRelease) -> Vec<ValuesSource> {
        let (invocation, is_local) = (&release.invocation, release.invocation.local_chart().is_some());
        let folder = self.find_or_download_chart_folder(release).map(|folder| folder.0);
        let defaults = folder.as_ref().and_then(|folder| folder.join_without_leaving_folder(DEFAULTS));
        let mut sources = Vec::new();
        if !invocation.replaces_defaults
            && let Some(file) = &defaults
        {
            sources.push(ValuesSource::from_file(ValuesKind::Defaults, file, is_local));
        }
        for (index, values) in invocation.values.iter().enumerate() {
            let (file, is_user_file) = match values {
                ValuesArgument::File(file) => (Some(file.clone()), true),
                ValuesArgument::InChart(path, _) => {
                    (folder.as_ref().and_then(|folder| folder.join_without_leaving_folder(path)), is_local)
                }
                ValuesArgument::Inline(layer) => {
                    let tree =
                        if layer.value.is_string() { layer.parse_embedded_yaml().pop() } else { Some(layer.clone()) };
                    let value = tree.map(|tree| Value::clone(&tree.value)).unwrap_or_default();
                    if let Some(chart) = &release.in_overlay {
                        sources.push(ValuesSource::from_kustomization(chart, value));
                        continue;
                    }
                    let (keys, layer) = (layer.key_path().to_vec(), Some(layer.clone()));
                    sources.push(ValuesSource { keys, layer, ..ValuesSource::new(ValuesKind::Inline(index), value) });
                    continue;
                }
                ValuesArgument::Set(_, _, layer) => {
                    let value =
                        layer.target.iter().rev().fold(Value::clone(&layer.value), |nested, key| json!({key: nested}));
                    sources.push(ValuesSource::new(ValuesKind::Set, value));
                    continue;
                }
            };
            let Some(file) = file else { continue };
            let is_defaults = defaults.as_ref().is_some_and(|defaults| defaults.canonical == file.canonical);
            let kind = if is_defaults { ValuesKind::Defaults } else { ValuesKind::File };
            sources.push(ValuesSource::from_file(kind, &file, is_user_file));
        }
        if let Some(chart) = &release.in_overlay {
            if sources.iter().all(|source| source.kind == ValuesKind::Defaults) {
                sources.push(ValuesSource::from_kustomization(chart, Value::Null));
            }
        } else if !sources.iter().any(|source| source.keys.first().is_some_and(|key| key == "spec")) {
            sources.push(ValuesSource::new(ValuesKind::Inline(invocation.values.len()), Value::Null));
        }
        sources.sort_by_key(|source| source.kind == ValuesKind::Set);
        sources
    }

    /// Renders the edited releases in parallel. The results are not cached, so that two renderings of one release
    /// reveal its random values.
    pub(crate) fn render_with_edits(&self, edits_per_release: &[ReleaseEdits]) -> Vec<Result<ManifestSet, String>> {
        map_in_parallel_batches(edits_per_release, 1, |edits| -> Result<ManifestSet, String> {
            let release =
                self.all.get(edits.release).filter(|release| release.has_values).ok_or("its values are not known")?;
            let anchor = release.location.clone();
            if let Some(chart) = &release.in_overlay {
                let release_files = release.select_own_files(edits.files).into_iter();
                let drafts = release_files.map(|(file, text)| (file.clone(), text.to_string())).collect();
                let origin = RenderingOrigin {
                    anchor: anchor.clone(),
                    ..release.invocation.build_origin_for_tracing_findings_to_files(anchor)
                };
                return chart
                    .build_overlay_and_keep_chart_objects(&self.tools, drafts, origin)
                    .map_err(format_render_error);
            }
            let mut invocation = HelmInvocation { edited_files: Arc::clone(edits.files), ..release.invocation.clone() };
            // An edit may change a template that would be omitted for missing values, so only a complete rendering can
            // verify the edit.
            invocation.tolerates_missing_values &= edits.files.is_empty() && edits.inline.is_empty();
            let inline = |value: Value| ValuesArgument::Inline(YamlLayer::new(Arc::new(value), None));
            for (index, values) in invocation.values.iter_mut().enumerate() {
                let text = release.find_values_file(values).and_then(|file| edits.files.get(&file.canonical));
                if let Some(value) = text.map(|text| Value::from(&**text)).or_else(|| edits.inline.get(&index).cloned())
                {
                    *values = inline(value);
                }
            }
            invocation.values.extend(edits.inline.get(&release.invocation.values.len()).cloned().map(inline));
            let text = invocation.run_helm_template(&self.tools).map_err(|render_error| {
                let error = format_render_error(render_error);
                match release.suggest_settings_entry_for_missing_values(&self.tools, &error) {
                    Some(entry) => format!(
                        "{error}. An edit needs a stand-in for what your pipeline passes: {}, or add that `set` to the entry \
                         that the chart has",
                        entry.format_advice_to_add_entry()
                    ),
                    None => error,
                }
            })?;
            let mut origin = RenderingOrigin {
                anchor: anchor.clone(),
                ..invocation.build_origin_for_tracing_findings_to_files(anchor)
            };
            origin.ignored = release.origin.iter().flat_map(|first| &first.ignored).cloned().collect();
            origin.other_names = release.origin.iter().flat_map(|first| &first.other_names).cloned().collect();
            origin.purpose = release.origin.as_ref().and_then(|first| first.purpose);
            let mut set = invocation.parse_rendering_and_add_common_metadata(&text, origin);
            set.assumptions =
                invocation.list_possible_differences_from_cluster(&self.tools, &text).substitute_chart_assumptions;
            Ok(set)
        })
    }
}

pub(in crate::manifests::render) fn format_render_error(error: RenderError) -> String {
    match error {
        RenderError::Failed(message) | RenderError::Unsupported(message) => message,
        _ => "an input is missing".to_owned(),
    }
}

/// Lists the extra values files in a chart's folder, such as `values-prod.yaml` and `values/prod.yaml`.
fn list_extra_values_files_in_chart(chart_folder: &ReadablePath) -> Vec<ReadablePath> {
    let mut files = Vec::new();
    for folder in [Some(chart_folder.clone()), chart_folder.join_existing("values")].into_iter().flatten() {
        let entries = fs::read_dir(&folder.canonical).into_iter().flatten().flatten();
        files.extend(entries.filter_map(|entry| folder.resolve_dir_entry(&entry).ok()));
    }
    files.retain(|file| {
        let path = file.canonical.strip_prefix(&chart_folder.canonical);
        file.canonical.is_file()
            && path.is_ok_and(|path| {
                !is_chart_content_rather_than_extra_yaml(path) && path.to_string_lossy().contains("values")
            })
    });
    files.sort_by(|first, second| first.canonical.cmp(&second.canonical));
    files
}
