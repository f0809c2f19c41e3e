//! A Helm chart on disk or in a repository. Helm renders a copy, to which missing dependencies are added.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use serde_json::Value;

use super::left_out::LeftOut;
use crate::manifests::assumption::Assumption;
use crate::manifests::files::CHART;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::{Named, NotFound};
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::tools::vetted_copy::{ChartFile, ChartFiles, Copier, create};
use crate::manifests::render::trace::layer::Layer;

/// The maximum depth to which the dependencies of a chart are followed.
const MAX_DEPENDENCY_DEPTH: usize = 12;
/// The files and folders of a chart that determine its rendering.
const RENDERED_ENTRIES: [&str; 5] = [CHART, "values.yaml", "templates", "charts", "files"];

#[derive(Debug, Clone)]
pub(crate) enum ChartSource {
    Local(Chart),
    Remote(RemoteChart),
}

impl ChartSource {
    /// Returns the chart's folder, and first downloads the chart if necessary.
    pub(crate) fn folder(&self, tools: &Tools) -> Result<Named, Obstacle> {
        match self {
            Self::Local(chart) => Ok(chart.folder.clone()),
            Self::Remote(chart) => Ok(tools.pull(chart)?.folder),
        }
    }

    /// Copies the chart and all its dependencies to the folder `destination`.
    pub(crate) fn copy(&self, tools: &Tools, copier: &mut Copier, destination: &Path) -> Result<(), Obstacle> {
        self.read(tools)?.copy(tools, copier, destination, MAX_DEPENDENCY_DEPTH)
    }

    fn read(&self, tools: &Tools) -> Result<Chart, Obstacle> {
        match self {
            Self::Local(chart) => Ok(chart.clone()),
            Self::Remote(chart) => Ok(Chart::read(tools.pull(chart)?.folder)),
        }
    }

    /// Makes all local charts of one folder share one entry of `caches`, since each environment has its own release of
    /// the same chart.
    pub(crate) fn share_facts(&mut self, caches: &mut BTreeMap<PathBuf, Arc<ChartFacts>>) {
        if let Self::Local(chart) = self {
            chart.facts = Arc::clone(caches.entry(chart.folder.real.clone()).or_default());
        }
    }

    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Local(chart) => &chart.name,
            Self::Remote(chart) => chart.chart_name(),
        }
    }

    pub(crate) fn local(&self) -> Option<&Chart> {
        if let Self::Local(chart) = self { Some(chart) } else { None }
    }

    pub(crate) fn remote(&self) -> Option<&RemoteChart> {
        if let Self::Remote(chart) = self { Some(chart) } else { None }
    }

    /// Lists the chart itself if it is remote, or else the remote dependencies of the local chart.
    pub(crate) fn list_remote(&self) -> Vec<RemoteChart> {
        match self {
            Self::Remote(chart) => vec![chart.clone()],
            Self::Local(chart) => chart.remote_dependencies().cloned().collect(),
        }
    }

    /// Lists one assumption for each chart that was substituted for this chart or for one of its dependencies.
    pub(crate) fn list_assumptions(&self, tools: &Tools) -> Vec<Assumption> {
        let (mut assumptions, mut visited) = (Vec::new(), BTreeSet::new());
        // Each pending chart is paired with the name and aliases of the top chart's dependency that contains it.
        let mut pending = vec![(self.clone(), Vec::new())];
        while let Some((source, names)) = pending.pop() {
            let Ok(chart) = source.read(tools) else { continue };
            if let Some(text) = source.remote().and_then(|remote| tools.pull(remote).ok()?.assumption) {
                // Any template may use the helpers of a library chart, so the assumption is not limited to one
                // dependency.
                let dependency = if chart.is_library { Vec::new() } else { names.clone() };
                assumptions.push(Assumption { dependency_names: dependency, ..Assumption::of_stand_in(text) });
            }
            if !visited.insert(chart.folder.real.clone()) {
                continue;
            }
            let local = chart.local_dependencies().into_iter().map(|folder| Self::Local(Chart::read(folder)));
            for child in local.chain(chart.remote_dependencies().cloned().map(Self::Remote)) {
                let names = if names.is_empty() { chart.list_aliases(child.name()) } else { names.clone() };
                pending.push((child, names));
            }
        }
        assumptions
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Chart {
    pub(crate) folder: Named,
    pub(crate) name: String,
    pub(crate) is_library: bool,
    dependencies: Vec<RemoteChart>,
    facts: Arc<ChartFacts>,
}

/// The results that require reading many files of a chart. Each result is computed on first use.
#[derive(Debug, Default)]
pub(crate) struct ChartFacts {
    sign: OnceLock<Sign>,
    /// The names of the dependencies that are in `charts/`.
    vendored: OnceLock<BTreeSet<String>>,
}

impl Chart {
    /// Reads the chart's name and dependencies from `Chart.yaml`. Errors in that file are ignored here, because Helm
    /// reports them.
    pub(crate) fn read(folder: Named) -> Self {
        let first = |name: &str| folder.join(name).and_then(|file| Layer::of_file(&file).into_iter().next());
        let list = |names: [&str; 2]| -> Vec<Layer> {
            names.into_iter().filter_map(first).flat_map(|file| file.items("dependencies")).collect()
        };
        let locked = list(["Chart.lock", "requirements.lock"]);
        let mut dependencies = Vec::new();
        for dependency in list([CHART, "requirements.yaml"]) {
            let (name, repository) = (dependency.text("name"), dependency.text("repository"));
            let version = locked.iter().find(|lock| lock.text("name") == name).unwrap_or(&dependency).text("version");
            dependencies.push(RemoteChart { repository, name, version, is_plain_http: false });
        }
        dependencies.sort();
        dependencies.dedup();
        let (name, kind) = first(CHART).map(|file| (file.text("name"), file.text("type"))).unwrap_or_default();
        Self { folder, name, is_library: kind == "library", dependencies, facts: Arc::default() }
    }

    /// Returns the chart's `Chart.yaml`. A finding points at this file if it has no more precise location.
    pub(crate) fn file(&self) -> Named {
        self.folder.join(CHART).unwrap_or_else(|| self.folder.clone())
    }

    /// Returns the folders of the `file://` dependencies.
    pub(crate) fn local_dependencies(&self) -> Vec<Named> {
        self.dependencies.iter().filter_map(|dependency| self.find_local(dependency).ok()).collect()
    }

    /// Returns true if a dependency that can't be downloaded is missing on disk, or is outside the folders that may be
    /// read.
    pub(crate) fn lacks_local_dependency(&self) -> bool {
        self.dependencies.iter().any(|dependency| {
            let is_local = dependency.repository.is_empty() || dependency.repository.starts_with("file://");
            is_local && !self.has_vendored(&dependency.name) && self.find_local(dependency).is_err()
        })
    }

    /// Lists the chart's own folder and the folders of its `file://` dependencies at any depth.
    pub(crate) fn list_local_folders(&self) -> Vec<Named> {
        let (mut folders, mut pending) = (vec![self.folder.clone()], self.local_dependencies());
        while let Some(folder) = pending.pop() {
            if folders.iter().all(|known| known.real != folder.real) {
                pending.extend(Self::read(folder.clone()).local_dependencies());
                folders.push(folder);
            }
        }
        folders
    }

    /// Returns the dependencies that come from a chart repository and have no copy in `charts/`.
    pub(crate) fn remote_dependencies(&self) -> impl Iterator<Item = &RemoteChart> {
        self.dependencies.iter().filter(|RemoteChart { name, repository, .. }| {
            !repository.is_empty() && !repository.starts_with("file://") && !self.has_vendored(name)
        })
    }

    /// Returns true if the chart's templates may render Argo CD Application or Flux HelmRelease objects, as an "app of
    /// apps" chart does.
    pub(crate) fn may_install(&self) -> bool {
        let templates = ChartFiles::list(&self.folder, &["templates"]).files;
        let mut texts = templates.iter().filter_map(|template| template.file.read());
        texts.any(|text| {
            (text.contains("argoproj.io/v1") && text.contains("Application")) || text.contains("HelmRelease")
        })
    }

    /// Lists the name of one of the chart's dependencies together with its aliases.
    fn list_aliases(&self, name: &str) -> Vec<String> {
        let declarations = list_dependencies(self).into_iter().filter(|dependency| dependency.text("name") == name);
        declarations.map(|dependency| dependency.text("alias")).chain([name.to_owned()]).collect()
    }

    fn find_local(&self, dependency: &RemoteChart) -> Result<Named, NotFound> {
        let folder = self.folder.find(dependency.repository.strip_prefix("file://").ok_or(NotFound::Absent)?)?;
        folder.find(CHART)?;
        Ok(folder)
    }

    /// Returns the strength of the evidence that the chart runs Redis. The result is cached.
    pub(crate) fn sign(&self) -> Sign {
        *self.facts.sign.get_or_init(|| self.read_sign())
    }

    fn read_sign(&self) -> Sign {
        let names = self.dependencies.iter().map(|dependency| &dependency.name).chain([&self.name]);
        let mut evidence = names.map(|name| Sign::of_name(name)).max().unwrap_or_default();
        // A dependency may bundle Redis, and a broken Chart.yaml hides the name.
        if !self.dependencies.is_empty() {
            evidence = evidence.max(Sign::Faint);
        } else if self.name.is_empty() {
            evidence = Sign::from_text(&self.file().read().unwrap_or_default());
        }
        for folder in self.local_dependencies().iter().chain([&self.folder]) {
            let listed = ChartFiles::list(folder, &RENDERED_ENTRIES);
            // A file that Plimsoll may not read could define a Redis server.
            if listed.refusal.is_some() {
                return Sign::Server;
            }
            let libraries = list_libraries(&listed.files);
            for file in &listed.files {
                // A library chart such as Bitnami's `common` has Redis helpers even if the chart that uses it runs no
                // Redis.
                let file_evidence = sign_of_file(file);
                let is_helper =
                    file_evidence == Sign::Mention && libraries.iter().any(|library| file.path.starts_with(library));
                evidence = evidence.max(if is_helper { Sign::Faint } else { file_evidence });
            }
        }
        evidence
    }

    fn copy(
        &self,
        tools: &Tools,
        copier: &mut Copier,
        destination: &Path,
        remaining_depth: usize,
    ) -> Result<(), Obstacle> {
        let mut pulled = Vec::new();
        for (index, dependency) in self.dependencies.iter().enumerate() {
            let RemoteChart { name, repository, .. } = dependency;
            if self.has_vendored(name) {
                continue;
            }
            let destination = destination.join(format!("charts/dependency-{index}"));
            match self.find_local(dependency) {
                Ok(_) if remaining_depth == 0 => {
                    return Err(Obstacle::Failed("its dependencies form a cycle".to_owned()));
                }
                Ok(folder) => Self::read(folder).copy(tools, copier, &destination, remaining_depth - 1)?,
                Err(NotFound::Outside) => return Err(Obstacle::Outside(format!("the dependency {name}"))),
                Err(NotFound::Absent) if repository.is_empty() || repository.starts_with("file://") => {
                    return Err(Obstacle::Failed(format!("the dependency {name} does not exist")));
                }
                Err(NotFound::Absent) => {
                    pulled.push((dependency, copy_remote(dependency, tools, copier, &destination, remaining_depth)?))
                }
            }
        }
        copier.copy_chart(&self.folder, destination)?;
        self.pin_versions(&pulled, destination)
    }

    /// Rewrites the dependency versions in the copied chart to the versions that were pulled. Helm applies an alias
    /// only to a dependency whose version is in the requested range.
    fn pin_versions(&self, pulled: &[(&RemoteChart, String)], destination: &Path) -> Result<(), Obstacle> {
        if pulled.is_empty() {
            return Ok(());
        }
        for name in [CHART, "requirements.yaml"] {
            let Some(file) = self.folder.join(name).and_then(|file| Layer::of_file(&file).pop()) else { continue };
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
    fn has_vendored(&self, name: &str) -> bool {
        self.facts.vendored.get_or_init(|| self.list_vendored()).contains(name)
    }

    fn list_vendored(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        let Some(charts) = self.folder.join("charts") else { return names };
        for entry in fs::read_dir(&charts.real).into_iter().flatten().flatten() {
            names.extend(charts.find_entry(&entry).map(|folder| Self::read(folder).name));
            for RemoteChart { name, .. } in &self.dependencies {
                if is_archive_of(&entry.file_name().to_string_lossy(), name) {
                    names.insert(name.clone());
                }
            }
        }
        names
    }
}

fn is_archive_of(file_name: &str, chart_name: &str) -> bool {
    let Some(version) = file_name.strip_prefix(chart_name).and_then(|rest| rest.strip_suffix(".tgz")) else {
        return false;
    };
    version.is_empty() || version.trim_start_matches(['-', 'v']).starts_with(|c: char| c.is_ascii_digit())
}

pub(crate) fn list_dependencies(chart: &Chart) -> Vec<Layer> {
    let files = [Some(chart.file()), chart.folder.join("requirements.yaml")];
    files.iter().flatten().flat_map(Layer::of_file).flat_map(|file| file.items("dependencies")).collect()
}

/// Copies a remote dependency, or writes an empty chart if the dependency is unavailable, and returns the version of
/// the copy.
fn copy_remote(
    dependency: &RemoteChart,
    tools: &Tools,
    copier: &mut Copier,
    destination: &Path,
    remaining_depth: usize,
) -> Result<String, Obstacle> {
    match tools.pull(dependency) {
        Ok(_) if remaining_depth == 0 => Err(Obstacle::Failed("its dependencies form a cycle".to_owned())),
        Ok(pulled) => {
            Chart::read(pulled.folder).copy(tools, copier, destination, remaining_depth - 1).map(|()| pulled.version)
        }
        Err(error @ Obstacle::Download(_)) if copier.may_leave_out => {
            for (name, text) in LeftOut::make_empty_chart(&dependency.name, &dependency.title()) {
                create(&destination.join(name))?.write_all(text.as_bytes())?;
            }
            copier.left_out.push(error);
            Ok("0.0.0".to_owned())
        }
        Err(error) => Err(error),
    }
}

/// Lists the folders of the library charts among a chart's files.
fn list_libraries(files: &[ChartFile]) -> Vec<&Path> {
    let mut folders = Vec::new();
    for ChartFile { path, file } in files.iter().filter(|file| file.path.ends_with(CHART)) {
        if Layer::of_file(file).iter().any(|fields| fields.text("type") == "library") {
            folders.extend(path.parent());
        }
    }
    folders
}

fn sign_of_file(ChartFile { path, file }: &ChartFile) -> Sign {
    match path.extension().and_then(|ending| ending.to_str()) {
        Some("md" | "txt") => Sign::Absent,
        _ if path.as_os_str() == CHART => Sign::Absent,
        Some("tgz") => Sign::of_name(&path.file_name().unwrap_or_default().to_string_lossy()).max(Sign::Faint),
        _ => file.read().map_or(Sign::Absent, |text| Sign::from_text(&text)),
    }
}
