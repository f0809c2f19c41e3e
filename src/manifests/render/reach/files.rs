//! The changed files: those that the user names, or those that differ from another checkout.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use crate::manifests::base_checkout::BaseCheckout;
use crate::manifests::boundary::Boundary;
use crate::manifests::excludes::Excludes;
use crate::manifests::files::{CHART, folder_of, search};
use crate::manifests::read_bounded::read_file;
use crate::manifests::render::helm::chart::Chart;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, Values};
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::tools::command::{Once, make_once};
use crate::manifests::render::tools::vetted_copy::{ChartFile, ChartFiles};

/// The entries of a chart that every release of it reads.
const CHART_PARTS: [&str; 7] = [CHART, "requirements.yaml", "values.yaml", "templates", "charts", "crds", "files"];
const PROSE: [&str; 6] = ["adoc", "md", "png", "rst", "svg", "txt"];

#[derive(Debug, Default)]
pub(crate) struct ChangedFiles {
    /// `None` if the files are named.
    tops: Option<Tops>,
    /// Canonical paths. Two checkouts are searched for them only on demand.
    all: OnceLock<BTreeSet<PathBuf>>,
    /// Whether each chart's folder has changed.
    charts: Mutex<BTreeMap<PathBuf, bool>>,
    /// The renderings of unchanged inputs, which both checkouts share.
    outputs: Arc<Once<String, String>>,
}

/// The canonical folders of this checkout and of the other.
#[derive(Debug)]
struct Tops {
    here: PathBuf,
    there: PathBuf,
}

impl ChangedFiles {
    pub(crate) fn named(files: BTreeSet<PathBuf>) -> Self {
        Self { all: files.into(), ..Self::default() }
    }

    /// Returns the changes as the checked folder sees them, and as the other checkout does.
    pub(crate) fn between(checkout: &BaseCheckout) -> [Arc<Self>; 2] {
        let outputs = Arc::default();
        [[&checkout.checked, &checkout.folder], [&checkout.folder, &checkout.checked]].map(|[here, there]| {
            let tops = Some(Tops { here: here.clone(), there: there.clone() });
            Arc::new(Self { tops, outputs: Arc::clone(&outputs), ..Self::default() })
        })
    }

    pub(crate) fn are_named(&self) -> bool {
        self.tops.is_none()
    }

    /// Returns true if a file or link has changed, or anything in a folder.
    pub(crate) fn has(&self, path: &Path) -> bool {
        let real = fs::canonicalize(path).ok();
        let Some(tops) = &self.tops else { return real.is_some_and(|real| self.has_real(&real)) };
        if let Some(real) = real.as_ref().filter(|_| !path.is_symlink()) {
            return self.has_real(real);
        }
        let (Ok(folder), Some(name)) = (fs::canonicalize(folder_of(path)), path.file_name()) else { return true };
        let Some(other) = tops.find_other(&folder.join(name)) else { return true };
        match fs::read_link(path) {
            Ok(target) if fs::read_link(&other).is_ok_and(|old| old == target) => {
                real.is_some_and(|real| real.starts_with(&tops.here) && self.has_real(&real))
            }
            Ok(_) => true,
            Err(_) => other.exists(),
        }
    }

    /// The same for a canonical path.
    pub(super) fn has_real(&self, real: &Path) -> bool {
        match &self.tops {
            None => self.list().iter().any(|file| file.starts_with(real)),
            Some(tops) if real.is_dir() => tops.list_differences(real).is_none_or(|paths| !paths.is_empty()),
            Some(tops) => tops.differs(real),
        }
    }

    /// Lists all changed files. Of two checkouts, it leaves out hidden files and the folders that git ignores.
    pub(super) fn list(&self) -> &BTreeSet<PathBuf> {
        self.all.get_or_init(|| self.tops.as_ref().map(Tops::search).unwrap_or_default())
    }

    /// Returns the folder from which paths are the same in both checkouts.
    pub(super) fn top(&self) -> &Path {
        self.tops.as_ref().map_or(Path::new(""), |tops| &tops.here)
    }

    pub(in crate::manifests::render) fn shorten(&self, path: &Path) -> String {
        let real = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        real.strip_prefix(self.top()).unwrap_or(&real).display().to_string()
    }

    /// Returns true if a run of Helm reads a changed chart or values file.
    pub(super) fn reach_helm(&self, invocation: &HelmInvocation) -> bool {
        let chart = invocation.local_chart();
        let is_changed = |values: &Values| match values {
            Values::File(file) => self.has_real(&file.real),
            Values::InChart(path, _) => {
                chart.is_some_and(|chart| self.has(&chart.folder.real.join(path.trim_start_matches('/'))))
            }
            Values::Inline(_) | Values::Set(..) => false,
        };
        invocation.values.iter().any(is_changed) || chart.is_some_and(|chart| self.reach_chart(chart))
    }

    /// Returns true if a part of a chart, or of its libraries and other local dependencies, has changed.
    pub(super) fn reach_chart(&self, chart: &Chart) -> bool {
        let mut known = self.charts.lock().unwrap_or_else(PoisonError::into_inner);
        *known.entry(chart.folder.real.clone()).or_insert_with(|| {
            let folders = chart.list_local_folders();
            let mut paths = Vec::new();
            for folder in &folders {
                let Some(own) = self.list_in_chart(folder) else { return true };
                paths.extend(own);
            }
            paths.iter().any(|path| is_chart_part(path)) || (!paths.is_empty() && folders.iter().any(reads_any_file))
        })
    }

    /// Lists the changed paths in a chart's folder; `None` if they are not known.
    fn list_in_chart(&self, folder: &Named) -> Option<Vec<PathBuf>> {
        if let Some(tops) = &self.tops {
            return tops.list_differences(&folder.real);
        }
        let inside = self.list().iter().filter_map(|file| file.strip_prefix(&folder.real).ok()).map(Path::to_owned);
        let linked =
            ChartFiles::list(folder, &[]).files.into_iter().filter(|part| self.list().contains(&part.file.real));
        Some(inside.chain(linked.map(|part| part.path)).collect())
    }

    /// Runs a program once for both checkouts. `key` must name an input whose files are unchanged.
    pub(super) fn share(
        &self,
        key: String,
        run: impl FnOnce() -> Result<String, Obstacle>,
    ) -> Result<String, Obstacle> {
        if self.are_named() { run() } else { make_once(&self.outputs, key, run) }
    }
}

impl Tops {
    fn find_other(&self, real: &Path) -> Option<PathBuf> {
        Some(self.there.join(real.strip_prefix(&self.here).ok()?))
    }

    fn differs(&self, real: &Path) -> bool {
        let other = self.find_other(real).and_then(|other| fs::canonicalize(other).ok());
        !other.is_some_and(|other| other.starts_with(&self.there) && is_same(real, &other))
    }

    /// Lists the paths in a folder that differ, as Helm would read them; `None` if that can't be told.
    fn list_differences(&self, real: &Path) -> Option<Vec<PathBuf>> {
        let list = |folder: &Path, top: &PathBuf| {
            let folder = Named::new(folder, &Boundary::of_folder(top.clone())).filter(|it| it.real.starts_with(top))?;
            Some(ChartFiles::list(&folder, &[]))
        };
        let (own, other) = (list(real, &self.here)?, list(&self.find_other(real)?, &self.there)?);
        if own.refusal.is_some() || other.refusal.is_some() {
            return None;
        }
        let mut others: BTreeMap<PathBuf, Named> = other.files.into_iter().map(|part| (part.path, part.file)).collect();
        let mut paths = Vec::new();
        for ChartFile { path, file } in own.files {
            if !others.remove(&path).is_some_and(|other| is_same(&file.real, &other.real)) {
                paths.push(path);
            }
        }
        paths.extend(others.into_keys());
        Some(paths)
    }

    fn search(&self) -> BTreeSet<PathBuf> {
        let mut all = BTreeSet::new();
        for (top, other) in [(&self.here, &self.there), (&self.there, &self.here)] {
            let found = search(top, &Excludes::default(), &Boundary::of_folder(top.clone()), false);
            for file in [found.files, found.tool_files, found.unread_files].concat() {
                // One checkout may lie inside the other.
                if !(other.starts_with(top) && file.starts_with(other)) {
                    all.extend(file.strip_prefix(top).map(|path| self.here.join(path)));
                }
            }
        }
        all.retain(|file| self.differs(file));
        all
    }
}

pub(super) fn is_prose(path: &Path) -> bool {
    path.extension().is_some_and(|ending| PROSE.iter().any(|prose| ending == *prose))
}

/// Returns false for prose and for further values files.
fn is_chart_part(path: &Path) -> bool {
    let is_values = path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml");
    CHART_PARTS.iter().any(|part| path.starts_with(part))
        || path.to_string_lossy().starts_with(".argocd-source")
        || !(is_values || is_prose(path))
}

/// Returns true if a template may include a file from outside the usual parts of a chart.
fn reads_any_file(folder: &Named) -> bool {
    let parts = ChartFiles::list(folder, &["templates", "charts", "values.yaml"]).files;
    let mut texts = parts.iter().filter_map(|part| part.file.read());
    texts.any(|text| text.lines().any(|line| line.contains(".Files") && !line.contains("\"files/")))
}

/// Compares two files. Those that are too large to read are no input of anything, and count by their sizes.
fn is_same(one: &Path, other: &Path) -> bool {
    let [size, other_size] =
        [one, other].map(|file| fs::metadata(file).ok().filter(fs::Metadata::is_file).map(|it| it.len()));
    size.is_some() && size == other_size && read_file(one).ok() == read_file(other).ok()
}
