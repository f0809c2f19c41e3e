//! A Helm chart on disk or in a repository. Helm renders a copy, to which missing dependencies are added.

use std::fs;
use std::path::Path;

use super::layer::Layer;
use super::obstacle::Obstacle;
use super::paths::{Named, NotFound};
use super::signs::Sign;
use super::tools::{RemoteChart, Tools};
use super::vetted_copy::{ChartFile, ChartFiles, Copier};
use crate::manifests::files::CHART;

/// Bounds a chain of dependencies.
const MAX_DEPTH: usize = 12;
/// The entries that decide what a chart renders.
const INPUTS: [&str; 5] = [CHART, "values.yaml", "templates", "charts", "files"];

#[derive(Debug)]
pub(super) enum ChartSource {
    Local(Chart),
    Remote(RemoteChart),
}

impl ChartSource {
    /// Returns the chart's folder, after a download if it needs one.
    pub(super) fn folder(&self, tools: &Tools) -> Result<Named, Obstacle> {
        match self {
            Self::Local(chart) => Ok(chart.folder.clone()),
            Self::Remote(chart) => tools.pull(chart),
        }
    }

    /// Copies the chart with all its dependencies.
    pub(super) fn copy(&self, tools: &Tools, copier: &mut Copier, to: &Path) -> Result<(), Obstacle> {
        match self {
            Self::Local(chart) => chart.copy(tools, copier, to, MAX_DEPTH),
            Self::Remote(chart) => copier.copy_chart(&tools.pull(chart)?, to),
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Chart {
    pub(super) folder: Named,
    pub(super) name: String,
    pub(super) is_library: bool,
    dependencies: Vec<RemoteChart>,
}

impl Chart {
    /// Reads `Chart.yaml`. Helm reports the errors in it.
    pub(super) fn read(folder: Named) -> Self {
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
        Self { folder, name, is_library: kind == "library", dependencies }
    }

    /// Returns `Chart.yaml`, at which findings point that have no better place.
    pub(super) fn file(&self) -> Named {
        self.folder.join(CHART).unwrap_or_else(|| self.folder.clone())
    }

    /// Returns the folders of the `file://` dependencies.
    pub(super) fn local_dependencies(&self) -> Vec<Named> {
        self.dependencies.iter().filter_map(|dependency| self.find_local(dependency).ok()).collect()
    }

    fn find_local(&self, dependency: &RemoteChart) -> Result<Named, NotFound> {
        let folder = self.folder.find(dependency.repository.strip_prefix("file://").ok_or(NotFound::Absent)?)?;
        folder.find(CHART)?;
        Ok(folder)
    }

    /// Guesses whether the chart holds Redis.
    pub(super) fn sign(&self) -> Sign {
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
            sign = listed.files.iter().map(sign_of_file).fold(sign, Sign::max);
        }
        sign
    }

    fn copy(&self, tools: &Tools, copier: &mut Copier, to: &Path, depth: usize) -> Result<(), Obstacle> {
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
                Err(NotFound::Absent) => copier.copy_chart(&tools.pull(dependency)?, &to)?,
            }
        }
        copier.copy_chart(&self.folder, to)
    }

    /// Returns true if `charts/` holds a chart of this name, as a folder or an archive.
    fn has_vendored(&self, name: &str) -> bool {
        let Some(charts) = self.folder.join("charts") else { return false };
        for entry in fs::read_dir(&charts.real).into_iter().flatten().flatten() {
            let file = entry.file_name();
            let version = file.to_str().and_then(|file| file.strip_prefix(name)?.strip_suffix(".tgz"));
            let is_archive = version.is_some_and(|version| {
                version.is_empty() || version.trim_start_matches(['-', 'v']).starts_with(|c: char| c.is_ascii_digit())
            });
            if is_archive || charts.find_entry(&entry).is_ok_and(|folder| Self::read(folder).name == name) {
                return true;
            }
        }
        false
    }
}

fn sign_of_file(ChartFile { path, file }: &ChartFile) -> Sign {
    match path.extension().and_then(|ending| ending.to_str()) {
        Some("md" | "txt") => Sign::Absent,
        _ if path.as_os_str() == CHART => Sign::Absent,
        Some("tgz") => Sign::of_name(&path.file_name().unwrap_or_default().to_string_lossy()).max(Sign::Faint),
        _ => file.read().map_or(Sign::Absent, |text| Sign::of_text(&text)),
    }
}
