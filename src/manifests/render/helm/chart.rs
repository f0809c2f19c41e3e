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

/// Bounds a chain of dependencies.
const MAX_DEPTH: usize = 12;
/// The entries that decide what a chart renders.
const INPUTS: [&str; 5] = [CHART, "values.yaml", "templates", "charts", "files"];

#[derive(Debug, Clone)]
pub(crate) enum ChartSource {
    Local(Chart),
    Remote(RemoteChart),
}

impl ChartSource {
    /// Returns the chart's folder, after a download if it needs one.
    pub(crate) fn folder(&self, tools: &Tools) -> Result<Named, Obstacle> {
        match self {
            Self::Local(chart) => Ok(chart.folder.clone()),
            Self::Remote(chart) => Ok(tools.pull(chart)?.folder),
        }
    }

    /// Copies the chart with all its dependencies.
    pub(crate) fn copy(&self, tools: &Tools, copier: &mut Copier, to: &Path) -> Result<(), Obstacle> {
        self.read(tools)?.copy(tools, copier, to, MAX_DEPTH)
    }

    fn read(&self, tools: &Tools) -> Result<Chart, Obstacle> {
        match self {
            Self::Local(chart) => Ok(chart.clone()),
            Self::Remote(chart) => Ok(Chart::read(tools.pull(chart)?.folder)),
        }
    }

    /// Makes a local chart share its facts with the `known` one of its folder. Each environment has a release of it.
    pub(crate) fn share_facts(&mut self, known: &mut BTreeMap<PathBuf, Arc<ChartFacts>>) {
        if let Self::Local(chart) = self {
            chart.facts = Arc::clone(known.entry(chart.folder.real.clone()).or_default());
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

    /// Lists the chart if it is remote, or else its remote dependencies.
    pub(crate) fn list_remote(&self) -> Vec<RemoteChart> {
        match self {
            Self::Remote(chart) => vec![chart.clone()],
            Self::Local(chart) => chart.remote_dependencies().cloned().collect(),
        }
    }

    /// Lists the assumptions about the charts that stand in for this one and for its dependencies.
    pub(crate) fn list_assumptions(&self, tools: &Tools) -> Vec<Assumption> {
        let (mut assumptions, mut seen) = (Vec::new(), BTreeSet::new());
        // Each with the names of the top chart's dependency that it is a part of.
        let mut waiting = vec![(self.clone(), Vec::new())];
        while let Some((source, names)) = waiting.pop() {
            let Ok(chart) = source.read(tools) else { continue };
            if let Some(text) = source.remote().and_then(|remote| tools.pull(remote).ok()?.assumption) {
                // Any template may use the helpers of a library.
                let dependency = if chart.is_library { Vec::new() } else { names.clone() };
                assumptions.push(Assumption { dependency, ..Assumption::of_stand_in(text) });
            }
            if !seen.insert(chart.folder.real.clone()) {
                continue;
            }
            let local = chart.local_dependencies().into_iter().map(|folder| Self::Local(Chart::read(folder)));
            for below in local.chain(chart.remote_dependencies().cloned().map(Self::Remote)) {
                let names = if names.is_empty() { chart.list_aliases(below.name()) } else { names.clone() };
                waiting.push((below, names));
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

/// The facts for which many files of a chart are read, each once it is wanted.
#[derive(Debug, Default)]
pub(crate) struct ChartFacts {
    sign: OnceLock<Sign>,
    /// The names of the dependencies that are in `charts/`.
    vendored: OnceLock<BTreeSet<String>>,
}

impl Chart {
    /// Reads `Chart.yaml`. Helm reports the errors in it.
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

    /// Returns `Chart.yaml`, at which findings point that have no better place.
    pub(crate) fn file(&self) -> Named {
        self.folder.join(CHART).unwrap_or_else(|| self.folder.clone())
    }

    /// Returns the folders of the `file://` dependencies.
    pub(crate) fn local_dependencies(&self) -> Vec<Named> {
        self.dependencies.iter().filter_map(|dependency| self.find_local(dependency).ok()).collect()
    }

    /// Returns true if a dependency that no repository has is absent, or out of reach.
    pub(crate) fn lacks_local_dependency(&self) -> bool {
        self.dependencies.iter().any(|dependency| {
            let is_local = dependency.repository.is_empty() || dependency.repository.starts_with("file://");
            is_local && !self.has_vendored(&dependency.name) && self.find_local(dependency).is_err()
        })
    }

    /// Lists its own folder, and those of its `file://` dependencies at any depth.
    pub(crate) fn list_local_folders(&self) -> Vec<Named> {
        let (mut folders, mut waiting) = (vec![self.folder.clone()], self.local_dependencies());
        while let Some(folder) = waiting.pop() {
            if folders.iter().all(|known| known.real != folder.real) {
                waiting.extend(Self::read(folder.clone()).local_dependencies());
                folders.push(folder);
            }
        }
        folders
    }

    /// Returns the dependencies that are in a repository, and not in `charts/`.
    pub(crate) fn remote_dependencies(&self) -> impl Iterator<Item = &RemoteChart> {
        self.dependencies.iter().filter(|RemoteChart { name, repository, .. }| {
            !repository.is_empty() && !repository.starts_with("file://") && !self.has_vendored(name)
        })
    }

    /// Returns true if its templates may make releases, as Argo CD's app of apps does.
    pub(crate) fn may_install(&self) -> bool {
        let templates = ChartFiles::list(&self.folder, &["templates"]).files;
        let mut texts = templates.iter().filter_map(|template| template.file.read());
        texts.any(|text| {
            (text.contains("argoproj.io/v1") && text.contains("Application")) || text.contains("HelmRelease")
        })
    }

    /// Lists the name of a dependency, and its aliases.
    fn list_aliases(&self, name: &str) -> Vec<String> {
        let own = list_dependencies(self).into_iter().filter(|dependency| dependency.text("name") == name);
        own.map(|dependency| dependency.text("alias")).chain([name.to_owned()]).collect()
    }

    fn find_local(&self, dependency: &RemoteChart) -> Result<Named, NotFound> {
        let folder = self.folder.find(dependency.repository.strip_prefix("file://").ok_or(NotFound::Absent)?)?;
        folder.find(CHART)?;
        Ok(folder)
    }

    /// Guesses whether the chart holds Redis.
    pub(crate) fn sign(&self) -> Sign {
        *self.facts.sign.get_or_init(|| self.read_sign())
    }

    fn read_sign(&self) -> Sign {
        let names = self.dependencies.iter().map(|dependency| &dependency.name).chain([&self.name]);
        let mut sign = names.map(|name| Sign::of_name(name)).max().unwrap_or_default();
        // A dependency may bundle Redis, and a broken Chart.yaml hides the name.
        if !self.dependencies.is_empty() {
            sign = sign.max(Sign::Faint);
        } else if self.name.is_empty() {
            sign = Sign::of_text(&self.file().read().unwrap_or_default());
        }
        for folder in self.local_dependencies().iter().chain([&self.folder]) {
            let listed = ChartFiles::list(folder, &INPUTS);
            // A part that may not be read may hold anything.
            if listed.refusal.is_some() {
                return Sign::Server;
            }
            let libraries = list_libraries(&listed.files);
            for file in &listed.files {
                // A library such as Bitnami's `common` has helpers for Redis, whoever uses it.
                let own = sign_of_file(file);
                let is_helper = own == Sign::Mention && libraries.iter().any(|library| file.path.starts_with(library));
                sign = sign.max(if is_helper { Sign::Faint } else { own });
            }
        }
        sign
    }

    fn copy(&self, tools: &Tools, copier: &mut Copier, to: &Path, depth: usize) -> Result<(), Obstacle> {
        let mut pulled = Vec::new();
        for (index, dependency) in self.dependencies.iter().enumerate() {
            let RemoteChart { name, repository, .. } = dependency;
            if self.has_vendored(name) {
                continue;
            }
            let to = to.join(format!("charts/dependency-{index}"));
            match self.find_local(dependency) {
                Ok(_) if depth == 0 => return Err(Obstacle::Failed("its dependencies form a cycle".to_owned())),
                Ok(folder) => Self::read(folder).copy(tools, copier, &to, depth - 1)?,
                Err(NotFound::Outside) => return Err(Obstacle::Outside(format!("the dependency {name}"))),
                Err(NotFound::Absent) if repository.is_empty() || repository.starts_with("file://") => {
                    return Err(Obstacle::Failed(format!("the dependency {name} does not exist")));
                }
                Err(NotFound::Absent) => pulled.push((dependency, copy_remote(dependency, tools, copier, &to, depth)?)),
            }
        }
        copier.copy_chart(&self.folder, to)?;
        self.pin_versions(&pulled, to)
    }

    /// Makes the copy ask for the versions that it got. Helm gives its alias only to a dependency in the wanted range.
    fn pin_versions(&self, pulled: &[(&RemoteChart, String)], to: &Path) -> Result<(), Obstacle> {
        for name in [CHART, "requirements.yaml"].into_iter().filter(|_| !pulled.is_empty()) {
            let Some(file) = self.folder.join(name).and_then(|file| Layer::of_file(&file).pop()) else { continue };
            let mut fields = (*file.value).clone();
            for written in fields.get_mut("dependencies").and_then(Value::as_array_mut).into_iter().flatten() {
                let named = || pulled.iter().filter(|(chart, _)| written["name"] == chart.name);
                let found = named().find(|(chart, _)| written["version"] == chart.version).or_else(|| named().next());
                if let Some((_, version)) = found {
                    written["version"] = version.as_str().into();
                }
            }
            fs::write(to.join(name), fields.to_string())?;
        }
        Ok(())
    }

    /// Returns true if `charts/` holds a chart of this name, as a folder or an archive.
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

fn is_archive_of(file: &str, name: &str) -> bool {
    let Some(version) = file.strip_prefix(name).and_then(|rest| rest.strip_suffix(".tgz")) else { return false };
    version.is_empty() || version.trim_start_matches(['-', 'v']).starts_with(|c: char| c.is_ascii_digit())
}

pub(crate) fn list_dependencies(chart: &Chart) -> Vec<Layer> {
    let files = [Some(chart.file()), chart.folder.join("requirements.yaml")];
    files.iter().flatten().flat_map(Layer::of_file).flat_map(|file| file.items("dependencies")).collect()
}

/// Copies a dependency, or an empty chart in its place, and returns the version of the copy.
fn copy_remote(
    dependency: &RemoteChart,
    tools: &Tools,
    copier: &mut Copier,
    to: &Path,
    depth: usize,
) -> Result<String, Obstacle> {
    match tools.pull(dependency) {
        Ok(_) if depth == 0 => Err(Obstacle::Failed("its dependencies form a cycle".to_owned())),
        Ok(pulled) => Chart::read(pulled.folder).copy(tools, copier, to, depth - 1).map(|()| pulled.version),
        Err(obstacle @ Obstacle::Download(_)) if copier.may_leave_out => {
            for (name, text) in LeftOut::make_empty_chart(&dependency.name, &dependency.title()) {
                create(&to.join(name))?.write_all(text.as_bytes())?;
            }
            copier.left_out.push(obstacle);
            Ok("0.0.0".to_owned())
        }
        Err(obstacle) => Err(obstacle),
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
        _ => file.read().map_or(Sign::Absent, |text| Sign::of_text(&text)),
    }
}
