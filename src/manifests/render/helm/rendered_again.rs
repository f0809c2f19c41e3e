//! The Helm releases of a run, kept so that `fix` can render them again with edited sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};

use super::helm_invocation::{HelmInvocation, Values};
use super::job::CHART_TITLE;
use super::missing_values::{MissingValues, list_keys};
use super::public_charts::VENDOR_FOLDERS;
use crate::manifests::chart_entry::ChartEntry;
use crate::manifests::files::CHART;
use crate::manifests::parallel::map_in_batches;
use crate::manifests::render::gitops::release::Release;
use crate::manifests::render::kustomize::overlay_chart::OverlayChart;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::trace::layer::Layer;
use crate::manifests::render::trace::origin::Origin;
use crate::manifests::set::ManifestSet;
use crate::yaml::Location;

const DEFAULTS: &str = "values.yaml";

/// A chart with its values, whether it was rendered or not.
pub(crate) struct HelmRelease {
    pub(crate) title: String,
    /// The object that installs it, or its `Chart.yaml`.
    pub(crate) anchor: Location,
    /// True if nothing in the repository says that it is deployed.
    pub(crate) is_assumed: bool,
    pub(in crate::manifests::render) invocation: HelmInvocation,
    installer: Option<Layer>,
    /// Set for one of an overlay's `helmCharts`.
    pub(in crate::manifests::render) in_overlay: Option<OverlayChart>,
    /// False if only its chart is known.
    has_values: bool,
    /// That of its rendering.
    origin: Option<Arc<Origin>>,
}

/// The facts by which a deployer tells one release from another.
#[derive(Clone)]
pub(crate) struct InstalledRelease {
    pub(crate) name: String,
    pub(crate) chart: String,
    pub(crate) installer: Option<Arc<Value>>,
    /// Its Application, which an ApplicationSet may have generated.
    pub(crate) application: Option<Arc<Value>>,
}

impl HelmRelease {
    /// Returns the entry of plimsoll.toml that sets the values without which the release was judged.
    fn draft_entry(&self, tools: &Tools, error: &str) -> Option<ChartEntry> {
        if self.installer.is_some() || !self.invocation.may_lack_values {
            return None;
        }
        let chart = self.invocation.local_chart()?;
        let missing = MissingValues::read(&self.invocation.render(tools).ok()?)?;
        let mut keys: BTreeSet<String> = missing.keys.into_iter().collect();
        for error in [error, missing.error.as_str()] {
            keys.extend(list_keys(error, &chart.folder.real));
        }
        let set: Vec<String> = keys.iter().map(|key| format!("{key}=VALUE")).collect();
        let entry = ChartEntry::new(&chart.folder.label(), self.invocation.list_files().map(Named::label));
        (!set.is_empty()).then_some(ChartEntry { set, ..entry })
    }

    /// Returns `None` if not even the chart is known.
    pub(in crate::manifests::render) fn new(
        title: &str,
        anchor: &Location,
        release: &Release,
        set: Option<&ManifestSet>,
    ) -> Option<Self> {
        let invocation = release
            .invocation
            .as_ref()
            .ok()
            .cloned()
            .or_else(|| Some(HelmInvocation::new(release.chart.clone()?, "", "")))?;
        Some(Self {
            installer: release.installer.clone(),
            origin: set.and_then(ManifestSet::origin).cloned(),
            ..Self::unrendered(title.to_owned(), anchor.clone(), invocation, release.invocation.is_ok())
        })
    }

    /// Makes a release that is rendered only to prove an edit, such as one of helmfile or Terraform.
    pub(in crate::manifests::render) fn unrendered(
        title: String,
        anchor: Location,
        invocation: HelmInvocation,
        has_values: bool,
    ) -> Self {
        Self {
            title,
            anchor,
            is_assumed: false,
            invocation,
            installer: None,
            in_overlay: None,
            has_values,
            origin: None,
        }
    }

    pub(in crate::manifests::render) fn of_overlay(
        chart: OverlayChart,
        invocation: HelmInvocation,
        set: Option<&ManifestSet>,
    ) -> Self {
        let title = format!("chart {}", invocation.chart.name());
        let release = Self::unrendered(title, chart.overlay.anchor.clone(), invocation, true);
        Self { in_overlay: Some(chart), origin: set.and_then(ManifestSet::origin).cloned(), ..release }
    }

    /// Locates the object that installs it. The anchor may be a Kustomize patch of that object.
    pub(crate) fn locate_base(&self) -> Location {
        let spec = self.installer.as_ref().and_then(|object| object.locate(&["spec".to_owned()], None));
        spec.unwrap_or_else(|| self.anchor.clone())
    }

    pub(in crate::manifests::render) fn describe(&self) -> InstalledRelease {
        InstalledRelease {
            name: self.invocation.release.clone(),
            chart: self.invocation.chart.name().to_owned(),
            installer: self.installer.as_ref().map(|object| Arc::clone(&object.value)),
            application: self.invocation.application.clone(),
        }
    }

    pub(crate) fn has_made(&self, set: &ManifestSet) -> bool {
        self.origin.as_ref().zip(set.origin()).is_some_and(|(own, other)| Arc::ptr_eq(own, other))
    }

    /// Returns true if a file is one of its values files, or a part of its chart. `real` is canonical.
    pub(crate) fn reads(&self, real: &Path) -> bool {
        let chart = self.invocation.local_chart();
        let folders = chart.into_iter().flat_map(|it| it.local_dependencies().into_iter().chain([it.folder.clone()]));
        let mut inside = folders.filter_map(|folder| real.strip_prefix(folder.real).ok());
        inside.any(is_part_of_chart)
            || self.in_overlay.as_ref().is_some_and(|chart| chart.kustomization.real == real)
            || self.invocation.values.iter().any(|it| self.find_file(it).is_some_and(|it| it.real == real))
    }

    /// Returns the name of a remote chart as the release writes it.
    pub(crate) fn remote_name(&self) -> Option<&str> {
        self.invocation.chart.remote().map(|chart| chart.name.as_str())
    }

    /// Returns the user's file that values are in.
    fn find_file(&self, values: &Values) -> Option<Named> {
        match values {
            Values::File(file) => Some(file.clone()),
            Values::InChart(path, _) => self.invocation.local_chart()?.folder.join_inside(path),
            Values::Inline(_) | Values::Set(..) => None,
        }
    }

    fn assume(&self, title: String, values: Vec<Values>) -> Self {
        let mut invocation =
            HelmInvocation { values, replaces_defaults: false, post_renderers: Vec::new(), ..self.invocation.clone() };
        invocation.may_lack_values = false;
        let anchor = self.invocation.local_chart().map_or_else(|| self.anchor.clone(), |chart| chart.file().start());
        Self { is_assumed: true, ..Self::unrendered(title, anchor, invocation, true) }
    }
}

/// Other YAML files in a chart's folder are values or manifests.
fn is_part_of_chart(path: &Path) -> bool {
    let is_yaml = path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml");
    !is_yaml || path == Path::new(DEFAULTS) || ["templates", "files", "charts"].iter().any(|it| path.starts_with(it))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValuesKind {
    /// The chart's `values.yaml`.
    Defaults,
    File,
    /// Values in an object, with their number in [`ReleaseEdits::inline`].
    Inline(usize),
    Set,
}

/// Values that Helm is given together.
pub(crate) struct ValuesSource {
    pub(crate) kind: ValuesKind,
    pub(crate) value: Value,
    /// The user's file that holds them under `keys`, unless they are in an object.
    pub(crate) file: Option<Arc<str>>,
    /// The keys to them in their object; empty for those that the release's object could have, and has not.
    pub(crate) keys: Vec<String>,
    layer: Option<Layer>,
}

impl ValuesSource {
    fn new(kind: ValuesKind, value: Value) -> Self {
        Self { kind, value, file: None, keys: Vec::new(), layer: None }
    }

    fn of_file(kind: ValuesKind, file: &Named, is_users: bool) -> Self {
        let value = Layer::of_file(file).pop().map(|layer| Value::clone(&layer.value));
        Self { file: is_users.then(|| file.label()), ..Self::new(kind, value.unwrap_or_default()) }
    }

    fn of_kustomization(chart: &OverlayChart, value: Value) -> Self {
        Self {
            file: Some(chart.kustomization.label()),
            keys: chart.inline_keys.clone(),
            ..Self::new(ValuesKind::File, value)
        }
    }

    /// Locates a value that is written in an object.
    pub(crate) fn locate(&self, keys: &[String]) -> Option<Location> {
        let layer = self.layer.as_ref()?;
        layer.locate(if layer.value.is_string() { &[] } else { keys }, None)
    }
}

/// The folder of a release's chart.
#[derive(Clone)]
pub(crate) struct ChartFolder(Named);

impl ChartFolder {
    /// Returns the name by which a file of the chart is read.
    pub(crate) fn find(&self, path: &str) -> Option<Arc<str>> {
        Some(self.0.join_inside(path)?.label())
    }
}

/// A release with edited sources.
pub(crate) struct ReleaseEdits<'a> {
    pub(crate) release: usize,
    /// Texts by the canonical paths of their files.
    pub(crate) files: &'a BTreeMap<PathBuf, Arc<str>>,
    pub(crate) inline: BTreeMap<usize, Value>,
}

pub(crate) struct HelmReleases {
    pub(in crate::manifests::render) tools: Tools,
    pub(in crate::manifests::render) all: Vec<HelmRelease>,
    /// The canonical folders of `--charts`.
    pub(in crate::manifests::render) vendored: Vec<PathBuf>,
}

impl HelmReleases {
    pub(crate) fn list(&self) -> &[HelmRelease] {
        &self.all
    }

    pub(crate) fn find_chart(&self, release: &HelmRelease) -> Option<ChartFolder> {
        release.invocation.chart.folder(&self.tools).ok().map(ChartFolder)
    }

    /// Returns true for a chart in the repository that does not look like a copy of somebody else's.
    pub(crate) fn has_own_chart(&self, release: &HelmRelease) -> bool {
        let Some(chart) = release.invocation.local_chart() else { return false };
        let Named { name, real, .. } = &chart.folder;
        let is_subchart = real.parent().is_some_and(|it| it.ends_with("charts") && it.with_file_name(CHART).is_file());
        let is_in_vendor_folder = name.iter().any(|folder| VENDOR_FOLDERS.iter().any(|vendor| folder == *vendor));
        let is_stored = self.vendored.iter().any(|folder| real.starts_with(folder));
        let is_download = release.in_overlay.as_ref().is_some_and(|chart| chart.has_repository);
        !(is_subchart || is_download || is_in_vendor_folder || is_stored || chart.name == "app-template")
    }

    /// Adds the ways in which a script may deploy the repository's charts: with each values file that lies beside a chart
    /// and that no release names, and with the defaults if the run gave other values.
    pub(crate) fn add_assumed(&mut self) {
        let (mut assumed, mut seen) = (Vec::new(), BTreeSet::new());
        for release in &self.all {
            let Some(chart) = release.invocation.local_chart().filter(|it| seen.insert(it.folder.real.clone())) else {
                continue;
            };
            for file in list_values_files(&chart.folder) {
                if !self.all.iter().any(|other| other.reads(&file.real)) {
                    assumed.push(release.assume(format!("the chart with {}", file.label()), vec![Values::File(file)]));
                }
            }
            if release.title == CHART_TITLE && !release.invocation.values.is_empty() {
                assumed.push(release.assume("the chart with its defaults".to_owned(), Vec::new()));
            }
        }
        self.all.extend(assumed);
    }

    /// Lists the values of a release. A later source overrides an earlier one.
    pub(crate) fn list_values(&self, release: &HelmRelease) -> Vec<ValuesSource> {
        let (invocation, is_local) = (&release.invocation, release.invocation.local_chart().is_some());
        let folder = self.find_chart(release).map(|folder| folder.0);
        let defaults = folder.as_ref().and_then(|folder| folder.join_inside(DEFAULTS));
        let mut sources = Vec::new();
        if let Some(file) = defaults.as_ref().filter(|_| !invocation.replaces_defaults) {
            sources.push(ValuesSource::of_file(ValuesKind::Defaults, file, is_local));
        }
        for (index, values) in invocation.values.iter().enumerate() {
            let (file, is_users) = match values {
                Values::File(file) => (Some(file.clone()), true),
                Values::InChart(path, _) => (folder.as_ref().and_then(|folder| folder.join_inside(path)), is_local),
                Values::Inline(layer) => {
                    let tree = if layer.value.is_string() { layer.embedded().pop() } else { Some(layer.clone()) };
                    let value = tree.map(|tree| Value::clone(&tree.value)).unwrap_or_default();
                    if let Some(chart) = &release.in_overlay {
                        sources.push(ValuesSource::of_kustomization(chart, value));
                        continue;
                    }
                    let (keys, layer) = (layer.keys().to_vec(), Some(layer.clone()));
                    sources.push(ValuesSource { keys, layer, ..ValuesSource::new(ValuesKind::Inline(index), value) });
                    continue;
                }
                Values::Set(_, _, layer) => {
                    let value = layer.target.iter().rev().fold(Value::clone(&layer.value), |it, key| json!({key: it}));
                    sources.push(ValuesSource::new(ValuesKind::Set, value));
                    continue;
                }
            };
            let Some(file) = file else { continue };
            let is_defaults = defaults.as_ref().is_some_and(|defaults| defaults.real == file.real);
            let kind = if is_defaults { ValuesKind::Defaults } else { ValuesKind::File };
            sources.push(ValuesSource::of_file(kind, &file, is_users));
        }
        if let Some(chart) = &release.in_overlay {
            if sources.iter().all(|source| source.kind == ValuesKind::Defaults) {
                sources.push(ValuesSource::of_kustomization(chart, Value::Null));
            }
        } else if !sources.iter().any(|source| source.keys.first().is_some_and(|key| key == "spec")) {
            sources.push(ValuesSource::new(ValuesKind::Inline(invocation.values.len()), Value::Null));
        }
        sources.sort_by_key(|source| source.kind == ValuesKind::Set);
        sources
    }

    /// Renders releases side by side. Helm runs each time, so that two renderings of one release show its random values.
    pub(crate) fn render(&self, jobs: &[ReleaseEdits]) -> Vec<Result<ManifestSet, String>> {
        map_in_batches(jobs, 1, |edits| -> Result<ManifestSet, String> {
            let release = self.all.get(edits.release).filter(|it| it.has_values).ok_or("its values are not known")?;
            let anchor = release.anchor.clone();
            if let Some(chart) = &release.in_overlay {
                let own = edits.files.iter().filter(|(file, _)| release.reads(file));
                let drafts = own.map(|(file, text)| (file.clone(), text.to_string())).collect();
                let origin = Origin { anchor: anchor.clone(), ..release.invocation.origin(anchor) };
                return chart.render(&self.tools, drafts, origin).map_err(explain);
            }
            let mut invocation = HelmInvocation { edited: edits.files.clone(), ..release.invocation.clone() };
            // An edit may change a template that is left out, so only a whole rendering proves it.
            invocation.may_lack_values &= edits.files.is_empty() && edits.inline.is_empty();
            let inline = |value: Value| Values::Inline(Layer::new(Arc::new(value), None));
            for (index, values) in invocation.values.iter_mut().enumerate() {
                let text = release.find_file(values).and_then(|file| edits.files.get(&file.real));
                if let Some(value) = text.map(|text| Value::from(&**text)).or_else(|| edits.inline.get(&index).cloned())
                {
                    *values = inline(value);
                }
            }
            invocation.values.extend(edits.inline.get(&release.invocation.values.len()).cloned().map(inline));
            let text = invocation.render(&self.tools).map_err(|obstacle| {
                let error = explain(obstacle);
                match release.draft_entry(&self.tools, &error) {
                    Some(entry) => format!(
                        "{error}. An edit needs a stand-in for what your pipeline passes: {}, or add that `set` to the entry \
                         that the chart has",
                        entry.advise()
                    ),
                    None => error,
                }
            })?;
            let mut origin = Origin { anchor: anchor.clone(), ..invocation.origin(anchor) };
            origin.ignored = release.origin.iter().flat_map(|first| &first.ignored).cloned().collect();
            origin.other_names = release.origin.iter().flat_map(|first| &first.other_names).cloned().collect();
            origin.purpose = release.origin.as_ref().and_then(|first| first.purpose);
            let mut set = invocation.read(&text, origin);
            set.assumptions = invocation.list_caveats(&self.tools, &text).stand_ins;
            Ok(set)
        })
    }
}

pub(in crate::manifests::render) fn explain(obstacle: Obstacle) -> String {
    match obstacle {
        Obstacle::Failed(why) | Obstacle::Unsupported(why) => why,
        _ => "an input is missing".to_owned(),
    }
}

/// Lists the files such as `values-prod.yaml` and `values/prod.yaml` in a chart's folder.
fn list_values_files(chart: &Named) -> Vec<Named> {
    let mut files = Vec::new();
    for folder in [Some(chart.clone()), chart.join("values")].into_iter().flatten() {
        let entries = fs::read_dir(&folder.real).into_iter().flatten().flatten();
        files.extend(entries.filter_map(|entry| folder.find_entry(&entry).ok()));
    }
    files.retain(|file| {
        let path = file.real.strip_prefix(&chart.real);
        file.real.is_file()
            && path.is_ok_and(|path| !is_part_of_chart(path) && path.to_string_lossy().contains("values"))
    });
    files.sort_by(|one, other| one.real.cmp(&other.real));
    files
}
