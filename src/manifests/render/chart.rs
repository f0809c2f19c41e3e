//! A Helm chart on disk. Missing dependencies are added to a temporary copy, never to the user's folder.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::layer::Layer;
use super::paths::Named;
use super::signs::Sign;
use super::tools::{Obstacle, RemoteChart, Tools};
use crate::manifests::files::CHART;

/// Bounds nested folders and chains of dependencies; links may form a cycle.
const MAX_DEPTH: usize = 12;
/// The entries that decide what a chart renders.
const INPUTS: [&str; 4] = ["values.yaml", "templates", "charts", "files"];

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
        self.dependencies.iter().filter_map(|dependency| self.find_local(dependency)).collect()
    }

    fn find_local(&self, dependency: &RemoteChart) -> Option<Named> {
        let folder = self.folder.join(dependency.repository.strip_prefix("file://")?)?;
        folder.real.join(CHART).is_file().then_some(folder)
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
            for file in INPUTS.iter().flat_map(|input| list_all(&folder.real.join(input), 0)) {
                sign = sign.max(sign_of_file(&file));
            }
        }
        sign
    }

    /// Returns true if validating the values would fetch a schema.
    pub(super) fn has_remote_schema(&self) -> bool {
        let schemas = list_all(&self.folder.real, 0).into_iter().filter(|file| file.ends_with("values.schema.json"));
        let mut texts = schemas.filter_map(|file| Named::new(&file)?.read());
        texts.any(|text| {
            text.split("\"$ref\"").skip(1).any(|rest| rest.trim_start_matches([':', ' ']).starts_with("\"http"))
        })
    }

    /// Returns a folder that holds the chart with all its dependencies.
    pub(super) fn complete(&self, tools: &Tools) -> Result<PathBuf, Obstacle> {
        self.complete_within(tools, MAX_DEPTH)
    }

    fn complete_within(&self, tools: &Tools, depth: usize) -> Result<PathBuf, Obstacle> {
        let mut missing = Vec::new();
        for dependency in self.dependencies.iter().filter(|dependency| !self.has_vendored(&dependency.name)) {
            missing.push(match self.find_local(dependency) {
                Some(_) if depth == 0 => return Err(Obstacle::Failed("its dependencies form a cycle".to_owned())),
                Some(folder) => Self::read(folder).complete_within(tools, depth - 1)?,
                None if dependency.repository.is_empty() || dependency.repository.starts_with("file://") => {
                    return Err(Obstacle::Failed(format!("the dependency {} does not exist", dependency.name)));
                }
                None => tools.pull(dependency)?,
            });
        }
        if missing.is_empty() {
            return Ok(self.folder.real.clone());
        }
        let copy = tools.new_folder()?;
        copy_all(&self.folder.real, &copy)?;
        for (index, dependency) in missing.iter().enumerate() {
            copy_all(dependency, &copy.join(format!("charts/dependency-{index}")))?;
        }
        Ok(copy)
    }

    /// Returns true if `charts/` holds a chart of this name, as a folder or an archive.
    fn has_vendored(&self, name: &str) -> bool {
        for entry in fs::read_dir(self.folder.real.join("charts")).into_iter().flatten().flatten() {
            let file = entry.file_name();
            let version = file.to_str().and_then(|file| file.strip_prefix(name)?.strip_suffix(".tgz"));
            let is_archive = version.is_some_and(|version| {
                version.is_empty() || version.trim_start_matches(['-', 'v']).starts_with(|c: char| c.is_ascii_digit())
            });
            if is_archive || Named::new(&entry.path()).is_some_and(|folder| Self::read(folder).name == name) {
                return true;
            }
        }
        false
    }
}

fn sign_of_file(file: &Path) -> Sign {
    match file.extension().and_then(|ending| ending.to_str()) {
        Some("md" | "txt") => Sign::Absent,
        Some("tgz") => Sign::of_name(&file.file_name().unwrap_or_default().to_string_lossy()).max(Sign::Faint),
        _ => Named::new(file).and_then(|file| file.read()).map_or(Sign::Absent, |text| Sign::of_text(&text)),
    }
}

/// Lists a file, or all files under a folder.
fn list_all(path: &Path, depth: usize) -> Vec<PathBuf> {
    if path.is_file() {
        return vec![path.to_owned()];
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path).into_iter().flatten().flatten() {
        // A link to a folder above would repeat everything.
        let leads_up = fs::canonicalize(entry.path()).is_ok_and(|real| path.starts_with(real));
        if depth < MAX_DEPTH && !leads_up && entry.file_name() != ".git" {
            files.extend(list_all(&entry.path(), depth + 1));
        }
    }
    files
}

fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    for file in list_all(from, 0) {
        let Ok(relative) = file.strip_prefix(from) else { continue };
        let copy = to.join(relative);
        fs::create_dir_all(copy.parent().unwrap_or(to))?;
        fs::copy(&file, copy)?;
    }
    Ok(())
}
