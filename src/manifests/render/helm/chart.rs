//! A Helm chart on disk or in a repository. Helm renders a copy, to which missing dependencies are added.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use serde_json::Value;

use super::left_out::OmittedDependency;
use crate::manifests::assumption::RenderAssumption;
use crate::manifests::files::CHART;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::paths::{ReadablePath, ResolvePathError};
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::tools::vetted_copy::{
    ChartFile, ChartFiles, RenderInputCopier, create_file_with_parents,
};
use crate::manifests::render::trace::layer::YamlLayer;

/// The maximum depth to which the dependencies of a chart are followed.
const MAX_DEPENDENCY_DEPTH: usize = 12;
/// The files and folders of a chart that determine its rendering.
const RENDERED_ENTRIES: [&str; 5] = [CHART, "values.yaml", "templates", "charts", "files"];

#[derive(Debug, Clone)]
pub(crate) enum ChartSource {
    Local(LocalChart),
    Remote(RemoteChart),
}

impl ChartSource {
    /// Returns the chart's folder, and first downloads the chart if necessary.
    pub(crate) fn find_or_download_chart_folder(&self, tools: &RenderTools) -> Result<ReadablePath, RenderError> {
        match self {
            Self::Local(chart) => Ok(chart.folder.clone()),
            Self::Remote(chart) => Ok(tools.find_or_download_chart(chart)?.folder),
        }
    }

    /// Copies the chart and all its dependencies to the folder `destination`.
    pub(crate) fn copy_with_dependencies(
        &self,
        tools: &RenderTools,
        copier: &mut RenderInputCopier,
        destination: &Path,
    ) -> Result<(), RenderError> {
        self.find_or_download_and_read_chart(tools)?.copy_with_dependencies(
            tools,
            copier,
            destination,
            MAX_DEPENDENCY_DEPTH,
        )
    }

    fn find_or_download_and_read_chart(&self, tools: &RenderTools) -> Result<LocalChart, RenderError> {
        match self {
            Self::Local(chart) => Ok(chart.clone()),
            Self::Remote(chart) => Ok(LocalChart::from_folder(tools.find_or_download_chart(chart)?.folder)),
        }
    }

    /// Makes this local chart use the entry for its folder in `caches`, so that a chart with a release in each
    /// environment has its files scanned only once.
    pub(crate) fn share_scan_cache_with_charts_of_same_folder(
        &mut self,
        caches: &mut BTreeMap<PathBuf, Arc<ChartScanCache>>,
    ) {
        if let Self::Local(chart) = self {
            chart.scan_cache = Arc::clone(caches.entry(chart.folder.canonical.clone()).or_default());
        }
    }

    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Local(chart) => &chart.name,
            Self::Remote(chart) => chart.chart_name(),
        }
    }

    pub(crate) fn as_local(&self) -> Option<&LocalChart> {
        if let Self::Local(chart) = self { Some(chart) } else { None }
    }

    pub(crate) fn as_remote(&self) -> Option<&RemoteChart> {
        if let Self::Remote(chart) = self { Some(chart) } else { None }
    }

    /// Lists the chart itself if it is remote, or else the remote dependencies of the local chart.
    pub(crate) fn list_charts_to_download(&self) -> Vec<RemoteChart> {
        match self {
            Self::Remote(chart) => vec![chart.clone()],
            Self::Local(chart) => chart.unvendored_remote_dependencies().cloned().collect(),
        }
    }

    /// Lists, for each chart that was used in place of this chart or of a dependency, the assumption that both render
    /// the same objects.
    pub(crate) fn list_assumptions_about_substitute_charts(&self, tools: &RenderTools) -> Vec<RenderAssumption> {
        let (mut assumptions, mut visited) = (Vec::new(), BTreeSet::new());
        // Each pending chart is paired with the name and aliases of the top chart's dependency that contains it.
        let mut pending = vec![(self.clone(), Vec::new())];
        while let Some((source, names)) = pending.pop() {
            let Ok(chart) = source.find_or_download_and_read_chart(tools) else { continue };
            if let Some(remote) = source.as_remote()
                && let Some(text) = tools.find_or_download_chart(remote).ok().and_then(|pulled| pulled.assumption)
            {
                // Any template may use the helpers of a library chart, so the assumption is not limited to one
                // dependency.
                let dependency = if chart.is_library { Vec::new() } else { names.clone() };
                assumptions.push(RenderAssumption {
                    dependency_names: dependency,
                    ..RenderAssumption::that_substitute_chart_renders_the_same(
                        text,
                        Some(remote.describe_way_to_get_it()),
                    )
                });
            }
            if !visited.insert(chart.folder.canonical.clone()) {
                continue;
            }
            let local = chart
                .list_local_dependency_folders()
                .into_iter()
                .map(|folder| Self::Local(LocalChart::from_folder(folder)));
            for child in local.chain(chart.unvendored_remote_dependencies().cloned().map(Self::Remote)) {
                let names =
                    if names.is_empty() { chart.list_dependency_name_and_aliases(child.name()) } else { names.clone() };
                pending.push((child, names));
            }
        }
        assumptions
    }
}

#[derive(Debug, Clone)]
pub(crate) struct LocalChart {
    pub(crate) folder: ReadablePath,
    pub(crate) name: String,
    pub(crate) is_library: bool,
    dependencies: Vec<RemoteChart>,
    scan_cache: Arc<ChartScanCache>,
}

/// The results that require reading many files of a chart. Each result is computed on first use.
#[derive(Debug, Default)]
pub(crate) struct ChartScanCache {
    redis_evidence: OnceLock<RedisLikelihood>,
    /// The names of the dependencies that are in `charts/`.
    vendored: OnceLock<BTreeSet<String>>,
}

impl LocalChart {
    /// Reads the chart's name and dependencies from `Chart.yaml`. Errors in that file are ignored here, because Helm
    /// reports them.
    pub(crate) fn from_folder(folder: ReadablePath) -> Self {
        let first = |name: &str| {
            folder.join_existing(name).and_then(|file| YamlLayer::read_documents(&file).into_iter().next())
        };
        let list = |names: [&str; 2]| -> Vec<YamlLayer> {
            names.into_iter().filter_map(first).flat_map(|file| file.list_items_at("dependencies")).collect()
        };
        let locked = list(["Chart.lock", "requirements.lock"]);
        let mut dependencies = Vec::new();
        for dependency in list([CHART, "requirements.yaml"]) {
            let (name, repository) = (dependency.scalar_text_at("name"), dependency.scalar_text_at("repository"));
            let version = locked
                .iter()
                .find(|lock| lock.scalar_text_at("name") == name)
                .unwrap_or(&dependency)
                .scalar_text_at("version");
            dependencies.push(RemoteChart { repository, name, version, is_plain_http: false });
        }
        dependencies.sort();
        dependencies.dedup();
        let (name, kind) =
            first(CHART).map(|file| (file.scalar_text_at("name"), file.scalar_text_at("type"))).unwrap_or_default();
        Self { folder, name, is_library: kind == "library", dependencies, scan_cache: Arc::default() }
    }

    /// Returns the chart's `Chart.yaml`. A finding points at this file if it has no more precise location.
    pub(crate) fn chart_yaml_file(&self) -> ReadablePath {
        self.folder.join_existing(CHART).unwrap_or_else(|| self.folder.clone())
    }

    /// Returns the folders of the `file://` dependencies.
    pub(crate) fn list_local_dependency_folders(&self) -> Vec<ReadablePath> {
        self.dependencies.iter().filter_map(|dependency| self.find_local_dependency_folder(dependency).ok()).collect()
    }

    /// Returns true if a dependency that can't be downloaded is missing on disk, or is outside the folders that may be
    /// read.
    pub(crate) fn lacks_local_dependency(&self) -> bool {
        self.dependencies.iter().any(|dependency| {
            let is_local = dependency.repository.is_empty() || dependency.repository.starts_with("file://");
            is_local
                && !self.has_vendored_dependency(&dependency.name)
                && self.find_local_dependency_folder(dependency).is_err()
        })
    }

    /// Lists the chart's own folder and the folders of its `file://` dependencies at any depth.
    pub(crate) fn list_own_and_local_dependency_folders(&self) -> Vec<ReadablePath> {
        let (mut folders, mut pending) = (vec![self.folder.clone()], self.list_local_dependency_folders());
        while let Some(folder) = pending.pop() {
            if folders.iter().all(|known| known.canonical != folder.canonical) {
                pending.extend(Self::from_folder(folder.clone()).list_local_dependency_folders());
                folders.push(folder);
            }
        }
        folders
    }

    /// Returns the dependencies that come from a chart repository and have no copy in `charts/`.
    pub(crate) fn unvendored_remote_dependencies(&self) -> impl Iterator<Item = &RemoteChart> {
        self.dependencies.iter().filter(|RemoteChart { name, repository, .. }| {
            !repository.is_empty() && !repository.starts_with("file://") && !self.has_vendored_dependency(name)
        })
    }

    /// Returns true if the chart's templates may render Argo CD Application or Flux HelmRelease objects, as an "app of
    /// apps" chart does.
    pub(crate) fn may_render_applications_or_helm_releases(&self) -> bool {
        let templates = ChartFiles::list_in_chart(&self.folder, &["templates"]).files;
        let mut texts = templates.iter().filter_map(|template| template.file.read_text());
        texts.any(|text| {
            (text.contains("argoproj.io/v1") && text.contains("Application")) || text.contains("HelmRelease")
        })
    }

    /// Lists the name of one of the chart's dependencies together with its aliases.
    fn list_dependency_name_and_aliases(&self, name: &str) -> Vec<String> {
        let declarations = read_declared_dependency_entries(self)
            .into_iter()
            .filter(|dependency| dependency.scalar_text_at("name") == name);
        declarations.map(|dependency| dependency.scalar_text_at("alias")).chain([name.to_owned()]).collect()
    }

    fn find_local_dependency_folder(&self, dependency: &RemoteChart) -> Result<ReadablePath, ResolvePathError> {
        let folder = self
            .folder
            .resolve_relative(dependency.repository.strip_prefix("file://").ok_or(ResolvePathError::Absent)?)?;
        folder.resolve_relative(CHART)?;
        Ok(folder)
    }

    /// Returns the likelihood that the chart runs Redis, estimated from its files. The result is cached.
    pub(crate) fn cached_redis_likelihood(&self) -> RedisLikelihood {
        *self.scan_cache.redis_evidence.get_or_init(|| self.estimate_redis_likelihood_from_files())
    }

    fn estimate_redis_likelihood_from_files(&self) -> RedisLikelihood {
        let names = self.dependencies.iter().map(|dependency| &dependency.name).chain([&self.name]);
        let mut evidence = names.map(|name| RedisLikelihood::from_chart_or_image_name(name)).max().unwrap_or_default();
        // Any dependency may bundle Redis, so it is faint evidence. An empty name means that `Chart.yaml` is broken, so
        // its text is searched instead.
        if !self.dependencies.is_empty() {
            evidence = evidence.max(RedisLikelihood::Faint);
        } else if self.name.is_empty() {
            evidence = RedisLikelihood::from_text(&self.chart_yaml_file().read_text().unwrap_or_default());
        }
        for folder in self.list_local_dependency_folders().iter().chain([&self.folder]) {
            let listed = ChartFiles::list_in_chart(folder, &RENDERED_ENTRIES);
            // A file that Plimsoll may not read could define a Redis server.
            if listed.refusal.is_some() {
                return RedisLikelihood::Server;
            }
            let libraries = list_library_chart_folders(&listed.files);
            for file in &listed.files {
                // A library chart such as Bitnami's `common` has Redis helpers even if the chart that uses it runs no
                // Redis.
                let file_evidence = estimate_redis_likelihood_from_chart_file(file);
                let is_helper = file_evidence == RedisLikelihood::Mention
                    && libraries.iter().any(|library| file.path.starts_with(library));
                evidence = evidence.max(if is_helper { RedisLikelihood::Faint } else { file_evidence });
            }
        }
        evidence
    }

    fn copy_with_dependencies(
        &self,
        tools: &RenderTools,
        copier: &mut RenderInputCopier,
        destination: &Path,
        remaining_depth: usize,
    ) -> Result<(), RenderError> {
        let mut pulled = Vec::new();
        for (index, dependency) in self.dependencies.iter().enumerate() {
            let RemoteChart { name, repository, .. } = dependency;
            if self.has_vendored_dependency(name) {
                continue;
            }
            let destination = destination.join(format!("charts/dependency-{index}"));
            match self.find_local_dependency_folder(dependency) {
                Ok(_) if remaining_depth == 0 => {
                    return Err(RenderError::Failed("its dependencies form a cycle".to_owned()));
                }
                Ok(folder) => Self::from_folder(folder).copy_with_dependencies(
                    tools,
                    copier,
                    &destination,
                    remaining_depth - 1,
                )?,
                Err(ResolvePathError::Outside) => {
                    return Err(RenderError::OutsideBoundary(format!("the dependency {name}")));
                }
                Err(ResolvePathError::Absent) if repository.is_empty() || repository.starts_with("file://") => {
                    return Err(RenderError::Failed(format!("the dependency {name} does not exist")));
                }
                Err(ResolvePathError::Absent) => pulled.push((
                    dependency,
                    copy_remote_dependency_or_stub_and_return_version(
                        dependency,
                        tools,
                        copier,
                        &destination,
                        remaining_depth,
                    )?,
                )),
            }
        }
        copier.copy_chart(&self.folder, destination)?;
        self.pin_dependency_versions_in_copy(&pulled, destination)
    }

    /// Rewrites the dependency versions in the copied chart to the versions that were pulled. Helm applies an alias
    /// only to a dependency whose version is in the requested range.
    fn pin_dependency_versions_in_copy(
        &self,
        pulled: &[(&RemoteChart, String)],
        destination: &Path,
    ) -> Result<(), RenderError> {
        if pulled.is_empty() {
            return Ok(());
        }
        for name in [CHART, "requirements.yaml"] {
            let Some(file) = self.folder.join_existing(name).and_then(|file| YamlLayer::read_documents(&file).pop())
            else {
                continue;
            };
            let mut fields = (*file.value).clone();
            for dependency in fields.get_mut("dependencies").and_then(Value::as_array_mut).into_iter().flatten() {
                let named = || pulled.iter().filter(|(chart, _)| dependency["name"] == chart.name);
                let pulled_chart =
                    named().find(|(chart, _)| dependency["version"] == chart.version).or_else(|| named().next());
                if let Some((_, version)) = pulled_chart {
                    dependency["version"] = version.as_str().into();
                }
            }
            fs::write(destination.join(name), fields.to_string())?;
        }
        Ok(())
    }

    /// Returns true if the chart's `charts/` folder contains a chart named `name`, as a folder or an archive.
    fn has_vendored_dependency(&self, name: &str) -> bool {
        self.scan_cache.vendored.get_or_init(|| self.list_vendored_dependency_names()).contains(name)
    }

    fn list_vendored_dependency_names(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        let Some(charts) = self.folder.join_existing("charts") else { return names };
        for entry in fs::read_dir(&charts.canonical).into_iter().flatten().flatten() {
            names.extend(charts.resolve_dir_entry(&entry).map(|folder| Self::from_folder(folder).name));
            for RemoteChart { name, .. } in &self.dependencies {
                if is_archive_of_chart(&entry.file_name().to_string_lossy(), name) {
                    names.insert(name.clone());
                }
            }
        }
        names
    }
}

fn is_archive_of_chart(file_name: &str, chart_name: &str) -> bool {
    let Some(version) = file_name.strip_prefix(chart_name).and_then(|rest| rest.strip_suffix(".tgz")) else {
        return false;
    };
    version.is_empty() || version.trim_start_matches(['-', 'v']).starts_with(|c: char| c.is_ascii_digit())
}

pub(crate) fn read_declared_dependency_entries(chart: &LocalChart) -> Vec<YamlLayer> {
    let files = [Some(chart.chart_yaml_file()), chart.folder.join_existing("requirements.yaml")];
    files
        .iter()
        .flatten()
        .flat_map(YamlLayer::read_documents)
        .flat_map(|file| file.list_items_at("dependencies"))
        .collect()
}

/// Copies a remote dependency, or writes an empty chart if the dependency is unavailable, and returns the version of
/// the copy.
fn copy_remote_dependency_or_stub_and_return_version(
    dependency: &RemoteChart,
    tools: &RenderTools,
    copier: &mut RenderInputCopier,
    destination: &Path,
    remaining_depth: usize,
) -> Result<String, RenderError> {
    match tools.find_or_download_chart(dependency) {
        Ok(_) if remaining_depth == 0 => Err(RenderError::Failed("its dependencies form a cycle".to_owned())),
        Ok(pulled) => LocalChart::from_folder(pulled.folder)
            .copy_with_dependencies(tools, copier, destination, remaining_depth - 1)
            .map(|()| pulled.version),
        Err(error @ RenderError::NeedsDownload(_)) if copier.may_leave_out => {
            for (name, text) in
                OmittedDependency::build_empty_chart_files(&dependency.name, &dependency.format_name_and_version())
            {
                create_file_with_parents(&destination.join(name))?.write_all(text.as_bytes())?;
            }
            copier.left_out.push(error);
            Ok("0.0.0".to_owned())
        }
        Err(error) => Err(error),
    }
}

/// Lists the folders of the library charts among a chart's files.
fn list_library_chart_folders(files: &[ChartFile]) -> Vec<&Path> {
    let mut folders = Vec::new();
    for ChartFile { path, file } in files.iter().filter(|file| file.path.ends_with(CHART)) {
        if YamlLayer::read_documents(file).iter().any(|fields| fields.scalar_text_at("type") == "library") {
            folders.extend(path.parent());
        }
    }
    folders
}

fn estimate_redis_likelihood_from_chart_file(ChartFile { path, file }: &ChartFile) -> RedisLikelihood {
    match path.extension().and_then(|ending| ending.to_str()) {
        Some("md" | "txt") => RedisLikelihood::Absent,
        _ if path.as_os_str() == CHART => RedisLikelihood::Absent,
        Some("tgz") => {
            RedisLikelihood::from_chart_or_image_name(&path.file_name().unwrap_or_default().to_string_lossy())
                .max(RedisLikelihood::Faint)
        }
        _ => file.read_text().map_or(RedisLikelihood::Absent, |text| RedisLikelihood::from_text(&text)),
    }
}
